"""Every page fits on computer and phone screens. Takes screenshots of all pages."""

import json
import struct
import zlib
from datetime import datetime

import pytest
from botocore.exceptions import ClientError
from playwright.sync_api import expect

from conftest import SCREENSHOTS, sign_in, switch_on
from harness.clients import boto
from harness.server import ROOT_KEYS

# Tabs of an object, each with a button that appears once the tab has loaded.
OBJECT_TABS = {"Versions": "Restore", "Share": "Copy link", "Tags": "Save tags", "Lock": "Save"}
# Dialogs, each with the button that opens it.
DIALOGS = {"role-create": "Create role", "volume-quota": "Set the quota of s3v"}
PAGES = {
    "buckets": "buckets",
    "objects": "buckets/photos",
    "object": "buckets/photos",
    **{f"object-{tab.lower()}": "buckets/photos" for tab in OBJECT_TABS},
    "versions": "buckets/photos",
    "settings": "buckets/photos/settings",
    "access": "buckets/photos/settings/access",
    "lifecycle": "buckets/photos/settings/lifecycle",
    "cors": "buckets/photos/settings/cors",
    "notifications": "buckets/photos/settings/notifications",
    "users": "identities/users",
    "user": "identities/users/dana",
    "groups": "identities/groups",
    "group": "identities/groups/editors",
    "roles": "identities/roles",
    "role": "identities/roles/backup",
    "policies": "identities/policies",
    "policy": "identities/policies?arn=new",
    "role-create": "identities/roles",
    "accounts": "accounts",
    "volume-quota": "accounts",
    "cluster": "cluster",
    "metrics": "metrics",
    "refusals": "refusals",
}


def png(width, height):
    """Returns an image with a gradient."""

    def chunk(kind, data):
        return (
            struct.pack(">I", len(data)) + kind + data + struct.pack(">I", zlib.crc32(kind + data))
        )

    rows = b"".join(
        b"\0"
        + b"".join(
            bytes((40 + 150 * y // height, 90 + 120 * x // width, 190)) for x in range(width)
        )
        for y in range(height)
    )
    head = struct.pack(">IIBBBBB", width, height, 8, 2, 0, 0, 0)
    return (
        b"\x89PNG\r\n\x1a\n"
        + chunk(b"IHDR", head)
        + chunk(b"IDAT", zlib.compress(rows))
        + chunk(b"IEND", b"")
    )


@pytest.fixture(scope="module")
def content(server, root):
    """Creates buckets, objects and identities, so that the pages are not empty.

    Returns the pages whose paths contain the ids of what it created.
    """
    iam = boto(server.endpoint, ROOT_KEYS, service="iam")
    for bucket in ("backups", "web-assets"):
        root.create_bucket(Bucket=bucket)
    # Object lock also enables versioning.
    root.create_bucket(Bucket="photos", ObjectLockEnabledForBucket=True)
    for _ in range(2):
        root.put_object(
            Bucket="photos", Key="sunrise.png", Body=png(480, 270), ContentType="image/png"
        )
    for key in (
        "2025/june.txt",
        "2026/july.txt",
        "notes.txt",
        "a-rather-long-name-of-a-report-for-the-third-quarter.csv",
    ):
        root.put_object(Bucket="photos", Key=key, Body=b"day,visitors\n1,17\n" * 9000)
    root.delete_object(Bucket="photos", Key="notes.txt")
    root.put_object_tagging(
        Bucket="photos",
        Key="sunrise.png",
        Tagging={"TagSet": [{"Key": "place", "Value": "harbor"}]},
    )
    root.put_object_retention(
        Bucket="photos",
        Key="sunrise.png",
        Retention={"Mode": "GOVERNANCE", "RetainUntilDate": datetime(2040, 1, 1)},
    )
    root.put_bucket_lifecycle_configuration(
        Bucket="photos",
        LifecycleConfiguration={
            "Rules": [
                {
                    "ID": "old versions",
                    "Status": "Enabled",
                    "Filter": {"Prefix": ""},
                    "NoncurrentVersionExpiration": {"NoncurrentDays": 30},
                }
            ]
        },
    )
    root.put_bucket_cors(
        Bucket="photos",
        CORSConfiguration={
            "CORSRules": [
                {
                    "AllowedOrigins": ["https://app.example.com"],
                    "AllowedMethods": ["GET", "PUT"],
                    "AllowedHeaders": ["*"],
                }
            ]
        },
    )
    iam.create_group(GroupName="editors")
    for user in ("dana", "eli"):
        iam.create_user(UserName=user)
        iam.add_user_to_group(GroupName="editors", UserName=user)
    iam.attach_user_policy(
        UserName="dana", PolicyArn="arn:aws:iam::aws:policy/AmazonS3ReadOnlyAccess"
    )
    policy = iam.create_policy(
        PolicyName="writes-backups",
        PolicyDocument=document(
            Effect="Allow",
            Action=["s3:GetObject", "s3:PutObject"],
            Resource="arn:aws:s3:::backups/*",
        ),
    )["Policy"]["Arn"]
    iam.attach_group_policy(GroupName="editors", PolicyArn=policy)
    dana = iam.get_user(UserName="dana")["User"]["Arn"]
    iam.create_role(
        RoleName="backup",
        AssumeRolePolicyDocument=document(
            Effect="Allow", Principal={"AWS": dana}, Action="sts:AssumeRole"
        ),
    )
    iam.attach_role_policy(RoleName="backup", PolicyArn=policy)
    key = iam.create_access_key(UserName="dana")["AccessKey"]
    denied = refused_request(server, (key["AccessKeyId"], key["SecretAccessKey"]))
    return {
        "policy-details": f"identities/policies?arn={policy}",
        "refusal-policy": f"refusals?id={denied}",
        "refusal-signature": f"refusals?id={refused_request(server, (key['AccessKeyId'], 'wrong'))}",
    }


def document(**statement):
    return json.dumps({"Version": "2012-10-17", "Statement": statement})


def refused_request(server, keys):
    """Sends a request that the server refuses, and returns the request id."""
    with pytest.raises(ClientError) as refused:
        boto(server.endpoint, keys).put_object(Bucket="photos", Key="sunset.png", Body=b"")
    return refused.value.response["ResponseMetadata"]["RequestId"]


def prepare(page, name, root):
    """Opens the dialogs and fills the charts that the screenshot should show."""
    if name.startswith("object") and name != "objects":
        page.get_by_role("button", name="sunrise.png", exact=True).click()
        expect(page.get_by_role("img", name="sunrise.png")).to_be_visible()
    for tab, button in OBJECT_TABS.items():
        if name == f"object-{tab.lower()}":
            page.get_by_role("tab", name=tab).click()
            expect(page.get_by_role("button", name=button, exact=True)).to_be_visible()
    if name in DIALOGS:
        page.get_by_role("button", name=DIALOGS[name]).click()
        expect(page.get_by_role("dialog")).to_be_visible()
    if name == "policy-details":
        expect(page.get_by_role("textbox", name="Policy", exact=True)).to_be_visible()
    if name.startswith("refusal-"):
        expect(page.get_by_test_id("reason")).to_be_visible()
    if name == "versions":
        switch_on(page.get_by_label("Old versions"))
        expect(page.get_by_text("deleted", exact=True)).to_be_visible()
    if name == "metrics":
        # Send requests, so that the charts have data.
        for number in range(60):
            root.get_object(Bucket="photos", Key="sunrise.png")
            page.wait_for_timeout(50 + 5 * abs(30 - number))


@pytest.mark.parametrize(
    "width,height,scheme", [(1440, 900, "light"), (390, 844, "light"), (1440, 900, "dark")]
)
def test_every_page_fits(open_page, content, root, width, height, scheme):
    SCREENSHOTS.mkdir(parents=True, exist_ok=True)
    page = open_page(width, height, color_scheme=scheme)
    page.goto("/_console/")
    expect(page.get_by_role("button", name="Sign in", exact=True)).to_be_visible()
    page.screenshot(path=SCREENSHOTS / f"sign-in-{width}-{scheme}.png")
    sign_in(page)
    for name, path in (PAGES | content).items():
        page.goto(f"/_console/#/{path}")
        expect(page.get_by_role("heading", level=1)).to_be_visible()
        expect(page.get_by_label("Loading")).to_have_count(0)
        prepare(page, name, root)
        # Wait until dialogs have opened.
        page.wait_for_timeout(400)
        has_dialog = page.get_by_role("dialog").count() > 0
        page.screenshot(path=SCREENSHOTS / f"{name}-{width}-{scheme}.png", full_page=not has_dialog)
        assert page.evaluate("document.documentElement.scrollWidth <= innerWidth"), (
            f"{name} is too wide"
        )
        # Close dialogs, which would cover the next page.
        page.keyboard.press("Escape")
        expect(page.get_by_role("dialog")).to_have_count(0)
    if width < 600:
        page.goto("/_console/#/buckets")
        page.get_by_role("button", name="Navigation").click()
        page.wait_for_timeout(400)
        page.screenshot(path=SCREENSHOTS / f"navigation-{width}-{scheme}.png")


def test_the_console_can_be_used_with_the_keyboard(page, content):
    page.locator("body").press("Tab")
    for _ in range(40):
        focused = page.evaluate("document.activeElement.textContent")
        if focused == "photos":
            break
        page.keyboard.press("Tab")
    page.keyboard.press("Enter")
    expect(page.get_by_role("heading", name="photos")).to_be_visible()
