"""An identity provider that signs in every visitor as Ada, without asking."""

import base64
import hashlib
import json
import pathlib
from urllib.parse import parse_qs, urlencode, urlsplit

import rsa

from harness.issuer import Issuer


class Provider(Issuer):
    """Adds the authorization code flow with PKCE for browsers."""

    CLIENT = "store"

    def __init__(self):
        self.codes = {}
        # Load an existing key, because generating one takes half a minute on a busy machine.
        super().__init__(
            rsa.PrivateKey.load_pkcs1(pathlib.Path(__file__).with_name("provider.key").read_bytes())
        )

    def document(self, path):
        found = super().document(path)
        if found and "jwks_uri" in found:
            return found | {
                "authorization_endpoint": f"{self.url}/authorize",
                "token_endpoint": f"{self.url}/token",
            }
        return found

    def handler(self):
        provider = self

        class Handler(super().handler()):
            def do_GET(self):
                url = urlsplit(self.path)
                if url.path != "/realm/authorize":
                    return super().do_GET()
                asked = {name: values[0] for name, values in parse_qs(url.query).items()}
                assert (
                    asked["code_challenge_method"] == "S256"
                    and asked["client_id"] == provider.CLIENT
                )
                code = f"code-{len(provider.codes)}"
                provider.codes[code] = asked["code_challenge"]
                self.send_response(302)
                self.send_header(
                    "location",
                    f"{asked['redirect_uri']}?{urlencode({'code': code, 'state': asked['state']})}",
                )
                self.end_headers()

            def do_POST(self):
                form = {
                    name: values[0]
                    for name, values in parse_qs(
                        self.rfile.read(int(self.headers["content-length"])).decode()
                    ).items()
                }
                digest = hashlib.sha256(form["code_verifier"].encode()).digest()
                # Each code works once, and only for the browser that has the verifier.
                is_right = (
                    provider.codes.pop(form["code"], None)
                    == base64.urlsafe_b64encode(digest).rstrip(b"=").decode()
                )
                answer = (
                    {"id_token": provider.token()}
                    if is_right
                    else {"error_description": "wrong code"}
                )
                self.send_response(200 if is_right else 400)
                self.end_headers()
                self.wfile.write(json.dumps(answer).encode())

            def end_headers(self):
                self.send_header("access-control-allow-origin", "*")
                super().end_headers()

        return Handler
