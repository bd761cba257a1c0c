"""A small OpenID Connect provider for tests."""

import base64
import hmac
import json
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import rsa


def b64(data):
    data = data if isinstance(data, bytes) else json.dumps(data).encode()
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


class Issuer:
    """A small OpenID Connect provider: discovery, keys, tokens."""

    def __init__(self, key=None):
        self.public, self.key = (rsa.PublicKey(key.n, key.e), key) if key else rsa.newkeys(2048)
        self.server = ThreadingHTTPServer(("127.0.0.1", 0), self.handler())
        self.url = f"http://127.0.0.1:{self.server.server_port}/realm"
        threading.Thread(target=self.server.serve_forever, daemon=True).start()

    def handler(self):
        """Returns the class that handles the provider's requests."""
        issuer = self

        class Handler(BaseHTTPRequestHandler):
            def do_GET(self):
                document = issuer.document(self.path)
                self.send_response(200 if document else 404)
                self.end_headers()
                self.wfile.write(json.dumps(document).encode())

            def log_message(self, *_):
                pass

        return Handler

    def document(self, path):
        number = lambda value: b64(value.to_bytes((value.bit_length() + 7) // 8, "big"))
        if path == "/realm/.well-known/openid-configuration":
            return {"issuer": self.url, "jwks_uri": f"{self.url}/keys"}
        if path == "/realm/keys":
            return {
                "keys": [
                    {
                        "kty": "RSA",
                        "kid": "one",
                        "alg": "RS256",
                        "use": "sig",
                        "n": number(self.public.n),
                        "e": number(self.public.e),
                    }
                ]
            }
        return None

    def token(self, key=None, headers=None, secret=None, **claims):
        now = int(time.time())
        claims = {
            "iss": self.url,
            "sub": "ada",
            "aud": "store",
            "iat": now,
            "exp": now + 600,
        } | claims
        claims = {name: value for name, value in claims.items() if value is not None}
        head = {"alg": "HS256" if secret else "RS256", "typ": "JWT", "kid": "one"} | (headers or {})
        signed = f"{b64(head)}.{b64(claims)}"
        if secret:
            return f"{signed}.{b64(hmac.digest(secret, signed.encode(), 'sha256'))}"
        return f"{signed}.{b64(rsa.sign(signed.encode(), key or self.key, 'SHA-256'))}"
