"""Attacks on users of the web console."""

import re
from urllib.parse import urlsplit

import pytest
from playwright.sync_api import expect

from conftest import sign_in
from harness.server import ROOT_KEYS
from harness.sigv4 import Signer
from harness.wire import Request, exchange

ATTACK = b"<script>document.title = 'attacked by ' + sessionStorage.getItem('trioxide.credentials')</script><p>Hello</p>"


def ask(server, path, method="GET", **headers):
    request = Request(method, path)
    for name, value in headers.items():
        request.set(name.replace("_", "-"), value)
    if request.header("host") is None:
        request.set("host", urlsplit(server.console).netloc)
    return exchange(server.console, request)


def test_a_page_in_a_bucket_runs_no_scripts_in_the_origin_of_the_console(page, root, open_page):
    root.create_bucket(Bucket="attack")
    root.put_object(Bucket="attack", Key="page.html", Body=ATTACK, ContentType="text/html")
    root.put_bucket_policy(
        Bucket="attack",
        Policy="""{"Version": "2012-10-17", "Statement": {
        "Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::attack/*"}}""",
    )
    visited = page.context.new_page()
    visited.goto("/attack/page.html")
    expect(visited.get_by_text("Hello")).to_be_visible()
    assert "attacked" not in visited.title()
    # The preview shows the page's source code instead of running it.
    page.goto("/_console/#/buckets/attack")
    page.get_by_role("button", name="page.html", exact=True).click()
    expect(page.get_by_role("dialog").get_by_text("<script>")).to_be_visible()
    assert "attacked" not in page.title()


def test_the_page_has_a_strict_policy_with_a_new_nonce_each_time(server):
    found = [ask(server, "/_console/") for _ in range(2)]
    policies = [answer.header("content-security-policy") for answer in found]
    assert policies[0] != policies[1]
    for answer, policy in zip(found, policies):
        nonce = re.search("script-src 'nonce-([0-9a-f]{32})'", policy)[1]
        assert f'nonce="{nonce}"'.encode() in answer.body and b"__NONCE__" not in answer.body
        assert (
            "default-src 'none'" in policy
            and "frame-ancestors 'none'" in policy
            and "unsafe" not in policy
        )


def test_other_responses_forbid_scripts(server):
    for path in (
        "/",
        "/attack/missing",
        "/_console/api/admin/v1/status",
        "/_console/config",
        "/_console/console.js",
    ):
        answer = ask(server, path)
        assert answer.header("content-security-policy") == "sandbox", path
        assert answer.header("x-content-type-options") == "nosniff", path


def test_only_known_host_names_reach_the_console(server):
    """In a DNS rebinding attack, the Host header contains the attacker's host name."""
    for path in ("/", "/_console/", "/_console/api/metrics"):
        answer = ask(server, path, host="evil.example")
        assert answer.status == 421 and b"console.hosts" in answer.body
    assert ask(server, "/_console/", host="localhost").status == 200


@pytest.mark.parametrize(
    "path", ["/metrics", "/admin/v1/status", "/serviceList", "/secret", "/admin/v1/accounts"]
)
def test_administration_needs_a_signature_for_this_path(server, path):
    assert ask(server, f"/_console/api{path}").status == 403
    root = Signer(*ROOT_KEYS)
    signed = root.sign(Request("GET", path), server.console)
    signed.path = f"/_console/api{path}"
    assert exchange(server.console, signed).status == 403
    if path != "/secret":
        assert (
            exchange(
                server.console, root.sign(Request("GET", f"/_console/api{path}"), server.console)
            ).status
            == 200
        )


def test_an_s3_request_for_the_console_is_not_an_administration_request(server):
    """`DELETE /secret` deletes the bucket `secret` here. On the admin listener, it would revoke
    keys."""
    request = Signer(*ROOT_KEYS).sign(Request("DELETE", "/secret"), server.console)
    answer = exchange(server.admin, request)
    assert answer.status == 403 and b"signed for the S3 endpoint" in answer.body


def test_a_browser_finds_the_console_and_an_s3_client_its_buckets(server, open_page):
    page = open_page()
    page.goto("/")
    assert urlsplit(page.url).path == "/_console/"
    signed = Signer(*ROOT_KEYS).sign(Request("GET", "/"), server.console)
    assert b"ListAllMyBucketsResult" in exchange(server.console, signed).body


def test_the_console_contacts_no_other_server(server, open_page):
    page = open_page()
    urls = []
    page.on("request", lambda request: urls.append(request.url))
    sign_in(page)
    for name in ("Cluster", "Metrics", "Accounts"):
        page.get_by_role("link", name=name).click()
        expect(page.get_by_role("heading", name=name, level=1)).to_be_visible()
    assert urls and all(url.startswith((server.console, "blob:", "data:")) for url in urls)
