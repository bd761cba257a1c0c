"""Opens the web console of a real server in Chromium."""

import gzip
import json
import os
import pathlib
import shutil

import pytest

from harness.clients import boto
from harness.server import ALICE, ROOT, ROOT_KEYS, Server, free_port
from harness.tools import is_missing

if is_missing("chromium"):
    pytest.exit(
        "The tests of the web console are SKIPPED, because chromium is missing (Debian: apt install chromium)",
        returncode=0,
    )

from playwright.sync_api import expect, sync_playwright  # noqa: E402

from provider import Provider  # noqa: E402

# The machine may be busy with other tests.
expect.set_options(timeout=30_000)

ROLE = f"arn:aws:iam::{ALICE.account}:role/web"
# Set this variable to test a new build of the console without recompiling the server.
BUILD = os.environ.get("CONSOLE_DIST")
SCREENSHOTS = pathlib.Path(os.environ.get("SCREENSHOTS") or ROOT / "target" / "console")


@pytest.fixture(scope="session")
def provider():
    provider = Provider()
    yield provider
    provider.server.shutdown()


@pytest.fixture(scope="session")
def server(tmp_path_factory, provider):
    port = free_port()
    config = f"""
[console]
addr = "127.0.0.1:{port}"
oidc_client = "{Provider.CLIENT}"
oidc_role = "{ROLE}"
[oidc]
issuers = ["{provider.url}"]
[notifications.audit]
url = "http://127.0.0.1:9/"
"""
    server = Server(tmp_path_factory.mktemp("server"), config=config)
    server.console = f"http://127.0.0.1:{port}"
    server.start().wait_ready()
    yield server
    server.stop_cleanly()


@pytest.fixture(scope="session")
def root(server):
    """S3 client of the administrator."""
    return boto(server.endpoint, ROOT_KEYS)


@pytest.fixture(scope="session")
def role(server, provider):
    """The role that the provider's users assume in the console."""
    iam = boto(server.endpoint, (ALICE.access_key, ALICE.secret_key), service="iam")
    arn = iam.create_open_id_connect_provider(
        Url=provider.url, ClientIDList=[Provider.CLIENT], ThumbprintList=["a" * 40]
    )["OpenIDConnectProviderArn"]
    trust = {
        "Effect": "Allow",
        "Principal": {"Federated": arn},
        "Action": "sts:AssumeRoleWithWebIdentity",
        "Condition": {"StringEquals": {f"{provider.url.removeprefix('http://')}:sub": "ada"}},
    }
    iam.create_role(
        RoleName="web",
        AssumeRolePolicyDocument=json.dumps({"Version": "2012-10-17", "Statement": [trust]}),
    )
    iam.attach_role_policy(RoleName="web", PolicyArn="arn:aws:iam::aws:policy/AmazonS3FullAccess")


@pytest.fixture(scope="session")
def browser():
    # Chromium refuses to run its sandbox as root, which is the user in most containers.
    options = ["--no-sandbox"] if os.geteuid() == 0 else []
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=shutil.which("chromium"), args=options)
        yield browser
        browser.close()


@pytest.fixture
def open_page(server, browser):
    """Opens pages. A script error or a violation of the Content Security Policy fails the test."""
    contexts, problems = [], []

    def note(message):
        # Ignore responses such as 403, which the browser also logs as errors. The tests provoke
        # them on purpose.
        if message.type == "error" and "Failed to load resource" not in message.text:
            problems.append(message.text)

    def make(width=1440, height=900, **options):
        context = browser.new_context(
            viewport={"width": width, "height": height}, base_url=server.console, **options
        )
        context.set_default_timeout(30_000)
        contexts.append(context)
        for name, kind in (
            {"console.js": "text/javascript", "console.css": "text/css"}.items() if BUILD else ()
        ):
            body = gzip.decompress((pathlib.Path(BUILD) / f"{name}.gz").read_bytes())
            context.route(
                f"**/_console/{name}",
                lambda route, *, body=body, kind=kind: route.fulfill(body=body, content_type=kind),
            )
        page = context.new_page()
        page.on("console", note)
        page.on("pageerror", lambda error: problems.append(str(error)))
        return page

    yield make
    for context in contexts:
        context.close()
    assert not problems, problems


def sign_in(page, keys=ROOT_KEYS):
    page.goto("/")
    page.get_by_label("Access key").fill(keys[0])
    page.get_by_label("Secret key").fill(keys[1])
    page.get_by_role("button", name="Sign in", exact=True).click()
    expect(page.get_by_role("heading", name="Buckets")).to_be_visible()
    return page


def switch_on(switch):
    """Clicks a switch and waits until the page shows its new state."""
    switch.click(force=True)
    expect(switch).to_be_checked()


@pytest.fixture
def page(open_page):
    """The console, with the administrator signed in."""
    return sign_in(open_page())
