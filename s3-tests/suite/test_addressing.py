"""Path-style and virtual-hosted-style requests, and attempts to confuse the two."""

import urllib.request

import pytest

from conftest import DOMAIN, keys_of, new_name
from harness.clients import boto
from harness.server import ALICE
from harness.wire import Request, exchange, path_of
from support import assert_error, body_of, keys_in, refused


@pytest.fixture
def ask(server, signer):
    """Signs a request for any host name and sends it to the server without DNS."""

    def ask(method, host, path="/", query="", body=b"", headers=()):
        request = Request(method, path, query, [("host", host), *headers], body)
        return exchange(server.endpoint, signer.sign(request, server.endpoint))

    return ask


def test_a_bucket_may_be_a_virtual_host(ask, s3, bucket):
    host = f"{bucket}.{DOMAIN}"
    assert ask("PUT", host, "/dir/k", body=b"virtual").status == 200
    assert body_of(s3, bucket, "dir/k") == b"virtual"
    assert ask("GET", host, "/dir/k").body == b"virtual"
    assert ask("GET", f"{host}:80", "/dir/k").body == b"virtual"
    assert ask("GET", host.upper().replace(bucket.upper(), bucket), "/dir/k").body == b"virtual"
    assert b"<Key>dir/k</Key>" in ask("GET", host, "/", "list-type=2").body
    assert ask("HEAD", host).status == 200
    assert ask("DELETE", host, "/dir/k").status == 204
    assert_error(ask("GET", host, "/dir/k"), 404, "NoSuchKey")


def test_the_domain_itself_is_the_service(ask, bucket):
    assert b"ListAllMyBucketsResult" in ask("GET", DOMAIN).body
    assert ask("HEAD", DOMAIN, path_of(bucket)).status == 200


def test_a_bucket_can_be_created_through_its_host(ask, s3):
    name = new_name("virtual")
    assert ask("PUT", f"{name}.{DOMAIN}").status == 200
    s3.head_bucket(Bucket=name)
    assert ask("DELETE", f"{name}.{DOMAIN}").status == 204


def test_the_path_never_overrides_the_host(ask, s3, bucket):
    other = new_name()
    s3.create_bucket(Bucket=other)
    s3.put_object(Bucket=other, Key="k", Body=b"of the other")
    # The host name already selects the bucket, so the other bucket's name in the path is part of
    # the key.
    assert_error(ask("GET", f"{bucket}.{DOMAIN}", path_of(other, "k")), 404, "NoSuchKey")
    assert ask("PUT", f"{bucket}.{DOMAIN}", path_of(other, "k"), body=b"mine").status == 200
    assert body_of(s3, other, "k") == b"of the other"
    assert body_of(s3, bucket, f"{other}/k") == b"mine"


def test_a_host_that_only_resembles_our_domain_is_not_ours(ask, bucket):
    # The server may be reachable under any host name, for example through a proxy. A host outside
    # the configured domains selects no bucket, so the path contains the bucket.
    assert ask("HEAD", f"evil{DOMAIN}", path_of(bucket)).status == 200
    assert ask("HEAD", f"{DOMAIN}.evil.example", path_of(bucket)).status == 200


@pytest.mark.parametrize("domain", ["s3.unknown.example", "minio.unknown.example"])
def test_an_upload_to_a_bucket_in_an_unknown_host_creates_no_bucket(ask, s3, bucket, domain):
    name = new_name("cat")
    response = ask("PUT", f"{bucket}.{domain}", f"/{name}")
    assert "gateway.domains" in assert_error(response, 400, "InvalidRequest").findtext("Message")
    with refused("404", 404):
        s3.head_bucket(Bucket=name)


def test_the_key_of_an_object_in_an_unknown_host_is_not_taken_for_a_bucket(ask, s3, bucket):
    other = new_name("backups")
    s3.create_bucket(Bucket=other)
    s3.put_object(Bucket=other, Key="a", Body=b"kept")
    for method, body in [("PUT", b"new"), ("DELETE", b"")]:
        response = ask(method, f"{bucket}.s3.unknown.example", f"/{other}/a", body=body)
        assert "gateway.domains" in assert_error(response, 400, "InvalidRequest").findtext(
            "Message"
        )
    assert body_of(s3, other, "a") == b"kept"
    assert ask("PUT", "storage.s3.unknown.example", f"/{other}/a", body=b"new").status == 200


def test_buckets_can_be_created_through_any_host_name(ask, s3, bucket):
    name = new_name()
    assert ask("PUT", "storage.unknown.example", path_of(name)).status == 200
    # Many programs create their bucket at every start. This works even if the host name starts with
    # the name of another bucket.
    assert ask("PUT", f"{bucket}.unknown.example", path_of(name)).status == 200
    assert ask("PUT", f"{bucket}.unknown.example", path_of(bucket)).status == 200


def test_boto3_can_use_virtual_hosts(server, bucket):
    """The client uses the endpoint as its proxy, so the host name does not have to resolve."""
    client = boto(
        f"http://{DOMAIN}",
        keys_of(ALICE),
        s3={"addressing_style": "virtual"},
        proxies={"http": server.endpoint},
    )
    client.put_object(Bucket=bucket, Key="k", Body=b"x")
    assert body_of(client, bucket, "k") == b"x"
    assert client.list_objects_v2(Bucket=bucket)["KeyCount"] == 1


@pytest.mark.parametrize(
    "hosts, status",
    [
        ([], 400),
        (["a.example", "b.example"], 400),
        ([""], 400),
        (["a b"], 400),
        (["a\x01b"], 400),
        (["a/b"], 400),
        (["a@b"], 400),
    ],
)
def test_a_missing_invalid_or_repeated_host_is_refused(server, bucket, hosts, status):
    request = Request("GET", path_of(bucket), headers=[("host", host) for host in hosts])
    response = exchange(server.endpoint, request)
    assert response.status in (400, 403) and response.status == status, str(response)


# --- paths ---

PATHS = [
    "/{b}/../{o}/k",
    "/{b}/%2e%2e/{o}/k",
    "/{b}/..%2f{o}%2fk",
    "/{b}/%252e%252e/{o}/k",
    "/{b}/..%5c{o}%5ck",
    "/{b}//../{o}/k",
    "/{b}/./{o}/k",
    "/{b}/%2f..%2f{o}%2fk",
    "/{b}/%2e/k",
    "/{b};/../{o}/k",
]


@pytest.mark.parametrize("path", PATHS)
def test_no_path_leads_out_of_its_bucket(server, signer, s3, bucket, path):
    other = new_name()
    s3.create_bucket(Bucket=other)
    s3.put_object(Bucket=other, Key="k", Body=b"secret of the other")
    request = Request("GET", path.format(b=bucket, o=other))
    response = exchange(server.endpoint, signer.sign(request, server.endpoint))
    assert b"secret" not in response.body
    assert (response.status, response.code) in (
        (404, "NoSuchKey"),
        (400, "InvalidURI"),
        (400, "InvalidBucketName"),
        (404, "NoSuchBucket"),
    ), str(response)


def test_a_plus_sign_in_a_path_is_a_space(server, signer, s3, bucket):
    """Old S3 consoles created links with a plus sign for a space. A literal plus sign is sent as
    `%2B`."""
    sent = exchange(
        server.endpoint,
        signer.sign(Request("PUT", f"/{bucket}/hello+world%2B", body=b"x"), server.endpoint),
    )
    assert sent.status == 200 and keys_in(s3.list_objects_v2(Bucket=bucket)) == ["hello world+"]
    url = s3.generate_presigned_url("get_object", Params={"Bucket": bucket, "Key": "hello world+"})
    assert urllib.request.urlopen(url).read() == b"x"


def test_a_path_is_decoded_once(server, signer, s3, bucket):
    s3.put_object(Bucket=bucket, Key="a%2Fb", Body=b"percent")
    s3.put_object(Bucket=bucket, Key="a/b", Body=b"slash")
    s3.put_object(Bucket=bucket, Key="a+b", Body=b"plus")
    s3.put_object(Bucket=bucket, Key="a b", Body=b"space")
    for path, body in (
        ("a%252Fb", b"percent"),
        ("a/b", b"slash"),
        ("a%2Bb", b"plus"),
        ("a%20b", b"space"),
    ):
        response = exchange(
            server.endpoint, signer.sign(Request("GET", f"/{bucket}/{path}"), server.endpoint)
        )
        assert response.body == body, path


@pytest.mark.parametrize(
    "path", ["%zz", "%", "%4", "%ff", "%c3%28", "a%00b", "%ed%a0%80", "%c0%ae", "%f8%88%80%80%80"]
)
def test_a_path_that_is_not_valid_text_is_refused(server, signer, bucket, path):
    request = Request("GET", f"/{bucket}/{path}")
    assert_error(
        exchange(server.endpoint, signer.sign(request, server.endpoint)), 400, "InvalidURI"
    )


@pytest.mark.parametrize("query", ["a=%zz", "prefix=%ff", "prefix=%00"])
def test_a_query_that_is_not_valid_text_is_refused(server, signer, bucket, query):
    response = exchange(
        server.endpoint, signer.sign(Request("GET", path_of(bucket), query), server.endpoint)
    )
    assert response.status in (400, 403) and response.code in (
        "InvalidURI",
        "InvalidArgument",
        "SignatureDoesNotMatch",
    ), str(response)


@pytest.mark.parametrize("name", ["admin", "metrics", "health", "secret", "status", "minio"])
def test_a_bucket_may_have_the_name_of_a_route(s3, name):
    s3.create_bucket(Bucket=name)
    s3.put_object(Bucket=name, Key="live", Body=b"an object")
    assert body_of(s3, name, "live") == b"an object"
    s3.delete_object(Bucket=name, Key="live")
    s3.delete_bucket(Bucket=name)


def test_the_s3_port_has_no_routes_of_the_admin_port(server):
    for path in ("/metrics", "/status", "/secret", "/health/other"):
        response = exchange(server.endpoint, Request("GET", path, headers=[("host", "h")]))
        assert response.status in (403, 404) and response.code in (
            "AccessDenied",
            "NoSuchBucket",
        ), str(response)
