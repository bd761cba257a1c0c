"""User workflows in the web console."""

import json
import re
import urllib.request
from concurrent.futures import ThreadPoolExecutor

import pytest
from botocore.exceptions import ClientError
from playwright.sync_api import expect

from conftest import SCREENSHOTS, sign_in, switch_on
from harness.clients import boto
from harness.server import ALICE, ROOT_KEYS
from harness.sigv4 import Signer
from harness.wire import Request, exchange

GIB = 1 << 30

# Drops files into the page, as if the user had dragged them from the desktop.
DROP = """(zone, names) => {
    const data = new DataTransfer();
    for (const name of names) data.items.add(new File([`This is ${name}.`], name, {type: 'text/plain'}));
    for (const type of ['dragover', 'drop']) {
        zone.dispatchEvent(new DragEvent(type, {dataTransfer: data, bubbles: true, cancelable: true}));
    }
}"""


def create_bucket(page, name, versioned=False):
    page.goto("/_console/#/buckets")
    page.get_by_role("button", name="Create bucket").first.click()
    dialog = page.get_by_role("dialog")
    dialog.get_by_role("textbox", name="Name").fill(name)
    if versioned:
        switch_on(dialog.get_by_label("Keep old versions"))
    dialog.get_by_role("button", name="Create bucket").click()
    expect(page.get_by_role("heading", name=name)).to_be_visible()


def test_only_valid_keys_open_the_console_and_they_stay_in_the_tab(open_page):
    page = open_page()
    page.goto("/")
    page.get_by_label("Access key").fill(ROOT_KEYS[0])
    page.get_by_label("Secret key").fill("wrong")
    page.get_by_role("button", name="Sign in", exact=True).click()
    expect(page.get_by_role("alert")).to_contain_text("The secret key is wrong.")

    urls = []
    page.on("request", lambda request: urls.append(request.url))
    sign_in(page)
    page.reload()
    expect(page.get_by_role("heading", name="Buckets")).to_be_visible()
    assert not page.context.cookies() and page.evaluate("localStorage.length") <= 1
    assert not [url for url in urls if ROOT_KEYS[0] in url or "X-Amz" in url]
    page.get_by_role("button", name="Your account").click()
    page.get_by_role("menuitem", name="Sign out").click()
    expect(page.get_by_label("Secret key")).to_be_visible()
    assert page.evaluate("sessionStorage.length") == 0


def test_temporary_credentials_open_the_console(server, open_page):
    found = boto(server.endpoint, ROOT_KEYS, service="sts").get_session_token()["Credentials"]
    page = open_page()
    page.goto("/")
    page.get_by_label("Access key").fill(found["AccessKeyId"])
    page.get_by_label("Secret key").fill(found["SecretAccessKey"])
    switch_on(page.get_by_label("Temporary credentials"))
    page.get_by_label("Session token").fill(found["SessionToken"])
    page.get_by_role("button", name="Sign in", exact=True).click()
    expect(page.get_by_role("heading", name="Buckets")).to_be_visible()


def test_an_identity_provider_opens_the_console(open_page, role):
    page = open_page()
    page.goto("/")
    page.get_by_role("button", name=re.compile("Continue with 127.0.0.1")).click()
    expect(page.get_by_role("heading", name="Buckets")).to_be_visible()
    assert "code" not in page.url
    page.get_by_role("button", name="Your account").click()
    expect(page.get_by_text("assumed-role/web")).to_be_visible()


def test_a_hundred_files_are_uploaded_shared_deleted_and_restored(page, root):
    create_bucket(page, "holiday", versioned=True)
    names = [f"photo-{number:03}.txt" for number in range(100)]
    page.get_by_test_id("drop-zone").evaluate(DROP, names)
    expect(page.get_by_role("status")).to_contain_text("100 files uploaded")
    assert root.list_objects_v2(Bucket="holiday")["KeyCount"] == 100

    page.get_by_role("button", name="photo-007.txt", exact=True).click()
    dialog = page.get_by_role("dialog")
    expect(dialog.get_by_text("This is photo-007.txt.")).to_be_visible()
    dialog.get_by_role("tab", name="Share").click()
    link = dialog.get_by_label("Link", exact=True).input_value()
    assert urllib.request.urlopen(link).read() == b"This is photo-007.txt."

    dialog.get_by_role("button", name="Delete", exact=True).click()
    expect(page.get_by_role("button", name="photo-007.txt", exact=True)).to_have_count(0)
    switch_on(page.get_by_label("Old versions"))
    page.get_by_role("button", name="photo-007.txt", exact=True).first.click()
    page.get_by_role("dialog").get_by_role("button", name="Restore").click()
    expect(page.get_by_text("Restored photo-007.txt.")).to_be_visible()
    assert (
        root.get_object(Bucket="holiday", Key="photo-007.txt")["Body"].read()
        == b"This is photo-007.txt."
    )

    with page.expect_download() as download:
        page.get_by_role("dialog").get_by_role("button", name="Download").first.click()
    assert download.value.suggested_filename == "photo-007.txt"
    assert download.value.path().read_bytes() == b"This is photo-007.txt."


def test_a_large_file_is_uploaded_in_parts(page, root, tmp_path):
    with open(tmp_path / "film.bin", "wb") as file:
        file.write(b"begin")
        file.truncate(GIB)
    create_bucket(page, "films")
    # While any route is set, Playwright intercepts and copies every request, so remove all routes
    # before the large upload.
    page.context.unroute_all()
    with page.expect_file_chooser() as chooser:
        page.get_by_role("button", name="Upload", exact=True).click()
    chooser.value.set_files(tmp_path / "film.bin")
    expect(page.get_by_role("status")).to_contain_text(
        re.compile(r"[1-9][\d.]* [MG]iB of 1\.0 GiB")
    )
    expect(page.get_by_role("status")).to_contain_text("1 file uploaded", timeout=150_000)
    found = root.head_object(Bucket="films", Key="film.bin", PartNumber=1)
    assert (found["PartsCount"], found["ContentLength"]) == (64, 16 << 20)
    assert root.head_object(Bucket="films", Key="film.bin")["ContentLength"] == GIB


def test_a_listing_loads_one_page_at_a_time(page, root):
    root.create_bucket(Bucket="many")
    with ThreadPoolExecutor(16) as pool:
        list(
            pool.map(
                lambda number: root.put_object(Bucket="many", Key=f"logs/{number:04}"), range(450)
            )
        )
    page.goto("/_console/#/buckets/many")
    page.get_by_role("link", name="logs/").click()
    rows = page.get_by_role("table", name="Objects").locator("tbody tr")
    expect(rows).to_have_count(200)
    page.get_by_role("button", name="Next").click()
    expect(page.get_by_role("button", name="0200", exact=True)).to_be_visible()
    page.get_by_role("button", name="Next").click()
    expect(rows).to_have_count(50)
    expect(page.get_by_role("button", name="Next")).to_be_disabled()
    # The slash key moves the focus to the search field.
    page.locator("body").press("/")
    page.keyboard.type("031")
    expect(rows).to_have_count(10)


def test_a_legal_hold_can_be_turned_off_and_on_again(page, root):
    root.create_bucket(Bucket="contracts", ObjectLockEnabledForBucket=True)
    root.put_object(Bucket="contracts", Key="lease.txt", ObjectLockLegalHoldStatus="ON")
    page.goto("/_console/#/buckets/contracts")
    page.get_by_role("button", name="lease.txt", exact=True).click()
    dialog = page.get_by_role("dialog")
    dialog.get_by_role("tab", name="Lock").click()
    for status in ("OFF", "ON"):
        dialog.get_by_label("Legal hold").click(force=True)
        with page.expect_response(re.compile("legal-hold")):
            dialog.get_by_role("button", name="Save").click()
        assert root.get_object_legal_hold(Bucket="contracts", Key="lease.txt")["LegalHold"] == {
            "Status": status
        }


def test_saved_notifications_keep_rules_for_topics_and_functions(page, root):
    root.create_bucket(Bucket="inbox")
    topic = {
        "Id": "t",
        "TopicArn": "arn:trioxide:sns::audit:webhook",
        "Events": ["s3:ObjectTagging:*"],
    }
    function = {
        "Id": "f",
        "LambdaFunctionArn": "arn:trioxide:lambda::audit:webhook",
        "Events": ["s3:ObjectRemoved:*"],
    }
    root.put_bucket_notification_configuration(
        Bucket="inbox",
        NotificationConfiguration={
            "TopicConfigurations": [topic],
            "LambdaFunctionConfigurations": [function],
        },
    )
    page.goto("/_console/#/buckets/inbox/settings/notifications")
    page.get_by_role("button", name="Add rule").click()
    page.get_by_role("textbox", name="Webhook").fill("audit")
    page.get_by_role("button", name="Save rules").click()
    expect(page.get_by_text("Saved the rules.")).to_be_visible()
    found = root.get_bucket_notification_configuration(Bucket="inbox")
    assert found["TopicConfigurations"] == [topic] and found["LambdaFunctionConfigurations"] == [
        function
    ]
    assert [rule["QueueArn"] for rule in found["QueueConfigurations"]] == [
        "arn:trioxide:sqs::audit:webhook"
    ]


def test_a_user_gets_a_policy_and_its_refusal_is_explained(page, open_page, root):
    root.create_bucket(Bucket="reports")
    page.goto("/_console/#/identities/users")
    page.get_by_role("button", name="Create user").click()
    dialog = page.get_by_role("dialog")
    dialog.get_by_role("textbox", name="Name").fill("carol")
    dialog.get_by_label("Policies").first.click()
    page.get_by_role("option", name="AmazonS3ReadOnlyAccess").click()
    dialog.get_by_role("textbox", name="Name").click()
    dialog.get_by_role("button", name="Create user").click()
    keys = [
        dialog.get_by_label(label, exact=True).input_value()
        for label in ("Access key", "Secret key")
    ]

    carols = sign_in(open_page(), keys)
    expect(carols.get_by_role("link", name="Cluster")).to_have_count(0)
    carols.get_by_role("link", name="reports").click()
    carols.get_by_role("button", name="New folder").click()
    carols.get_by_role("dialog").get_by_role("textbox", name="Name").fill("2026")
    carols.get_by_role("dialog").get_by_role("button", name="Create folder").click()
    request_id = carols.get_by_test_id("request-id").text_content()

    page.goto("/_console/#/refusals")
    page.get_by_label("Request id").fill(request_id)
    page.get_by_role("button", name="Explain").click()
    expect(page.get_by_test_id("reason")).to_contain_text(
        "s3:PutObject: no identity policy allows it"
    )
    expect(page.get_by_text('"Action": "s3:PutObject"')).to_be_visible()
    page.screenshot(path=SCREENSHOTS / "refusal-policy.png")


def test_a_role_is_created_and_edited(page, server):
    iam = boto(server.endpoint, ROOT_KEYS, service="iam")
    page.goto("/_console/#/identities/roles")
    page.get_by_role("button", name="Create role").click()
    dialog = page.get_by_role("dialog")
    dialog.get_by_role("textbox", name="Name").fill("nightly")
    dialog.get_by_label("Policies").first.click()
    page.get_by_role("option", name="AmazonS3ReadOnlyAccess").click()
    dialog.get_by_role("textbox", name="Name").click()
    dialog.get_by_role("button", name="Create role").click()
    page.get_by_role("link", name="nightly").click()
    expect(page.get_by_role("link", name="AmazonS3ReadOnlyAccess")).to_be_visible()
    created = iam.get_role(RoleName="nightly")["Role"]
    account = created["Arn"].split(":")[4]
    assert created["AssumeRolePolicyDocument"]["Statement"] == [
        {
            "Effect": "Allow",
            "Principal": {"AWS": f"arn:aws:iam::{account}:root"},
            "Action": "sts:AssumeRole",
        }
    ]

    trust = {
        "Effect": "Allow",
        "Principal": {"AWS": f"arn:aws:iam::{ALICE.account}:root"},
        "Action": "sts:AssumeRole",
    }
    editor = page.get_by_role("textbox", name="Policy", exact=True)
    editor.fill(json.dumps({"Version": "2012-10-17", "Statement": trust | {"Resource": "*"}}))
    expect(page.get_by_text('Remove "Resource"')).to_be_visible()
    editor.fill(json.dumps({"Version": "2012-10-17", "Statement": trust}))
    page.get_by_role("button", name="Save policy").click()
    expect(page.get_by_text("Saved the trust policy.")).to_be_visible()
    page.get_by_role("combobox", name="Maximum duration").click()
    page.get_by_role("option", name="12 hours").click()
    expect(page.get_by_text("Saved the session duration.")).to_be_visible()
    edited = iam.get_role(RoleName="nightly")["Role"]
    assert (edited["AssumeRolePolicyDocument"]["Statement"], edited["MaxSessionDuration"]) == (
        trust,
        12 * 3600,
    )


def test_the_quota_of_a_volume_limits_its_buckets(page, server):
    page.goto("/_console/#/accounts")
    page.get_by_role("button", name="Create account").click()
    dialog = page.get_by_role("dialog")
    dialog.get_by_role("textbox", name="Id").fill("tenant")
    dialog.get_by_role("textbox", name="Volume").fill("tenant")
    dialog.get_by_role("button", name="Create account").click()
    keys = [
        dialog.get_by_label(label, exact=True).input_value()
        for label in ("Access key", "Secret key")
    ]
    dialog.get_by_role("button", name="Done").click()

    page.get_by_role("button", name="Set the quota of tenant").click()
    dialog.get_by_role("textbox", name="Size").fill("2 KiB")
    dialog.get_by_role("button", name="Save quota").click()
    row = page.get_by_role("table", name="Volumes").get_by_role("row", name="tenant")
    expect(row).to_contain_text("2.0 KiB")

    tenant = boto(server.endpoint, keys)
    for bucket in ("one", "two"):
        tenant.create_bucket(Bucket=bucket)
    tenant.put_object(Bucket="one", Key="half", Body=bytes(1500))
    with pytest.raises(ClientError, match="QuotaExceeded"):
        tenant.put_object(Bucket="two", Key="half", Body=bytes(1500))


def test_the_statement_that_refused_a_request_is_shown(page, root, server):
    root.create_bucket(Bucket="vault")
    page.goto("/_console/#/buckets/vault/settings/access")
    editor = page.get_by_role("textbox", name="Policy", exact=True)
    editor.fill('{"Version": "2012-10-17", "Statement": {"Effect": "Perhaps"}}')
    expect(page.get_by_text('"Effect" must be "Allow" or "Deny".')).to_be_visible()
    expect(page.get_by_role("button", name="Save policy")).to_be_disabled()
    editor.fill("")
    page.get_by_role("combobox", name="Add a statement").click()
    page.get_by_role("option", name="Refuse requests without TLS").click()
    page.get_by_role("button", name="Save policy").click()
    expect(page.get_by_text("Saved the policy.")).to_be_visible()

    alice = Signer(ALICE.access_key, ALICE.secret_key)
    answer = exchange(server.endpoint, alice.sign(Request("GET", "/vault"), server.endpoint))
    page.goto(f"/_console/#/refusals?id={answer.header('x-amz-request-id')}")
    expect(page.get_by_test_id("reason")).to_contain_text(
        "explicitly denied by statement 1 (OnlyTls)"
    )
    expect(page.get_by_text('"aws:SecureTransport": "false"')).to_be_visible()


def test_a_changed_host_is_found(page, server):
    """The most common cause of signature mismatches is a proxy that replaces the Host header."""
    request = Signer(*ROOT_KEYS).sign(Request("GET", "/photos"), "http://s3.example.com")
    request.set("host", server.endpoint.removeprefix("http://")).set(
        "x-forwarded-host", "s3.example.com"
    )
    answer = exchange(server.endpoint, request)
    page.goto(f"/_console/#/refusals?id={answer.header('x-amz-request-id')}")
    expect(page.get_by_test_id("reason")).to_contain_text(
        "The signature is correct for the host s3.example.com"
    )
    arrived = page.get_by_role("table", name="Canonical request")
    expect(arrived).to_contain_text(server.endpoint.removeprefix("http://"))
    hash_of_nothing = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"
    page.get_by_label("The canonical request that your client signed").fill(
        f"GET\n/photos\n\nhost:s3.example.com\nx-amz-content-sha256:{hash_of_nothing}\n\nhost\n{hash_of_nothing}"
    )
    expect(page.get_by_text("A proxy changed the Host header.")).to_be_visible()
    page.screenshot(path=SCREENSHOTS / "refusal-signature.png", full_page=True)
