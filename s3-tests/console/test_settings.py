"""The forms for the settings of a bucket show what is stored, and store what they show."""

from playwright.sync_api import expect

from conftest import switch_on


def save(page, button, message):
    page.get_by_role("button", name=button).click()
    expect(page.get_by_text(message)).to_be_visible()


def test_the_general_settings_are_saved(page, root, server):
    server.admin_command("kms", "create", "payroll")
    root.create_bucket(Bucket="salaries")
    default = {"SSEAlgorithm": "aws:kms", "KMSMasterKeyID": "payroll"}
    root.put_bucket_encryption(
        Bucket="salaries",
        ServerSideEncryptionConfiguration={
            "Rules": [{"ApplyServerSideEncryptionByDefault": default}]
        },
    )
    page.goto("/_console/#/buckets/salaries/settings")

    switch_on(page.get_by_label("Keep old versions"))
    assert root.get_bucket_versioning(Bucket="salaries")["Status"] == "Enabled"

    page.get_by_role("button", name="Add tag").click()
    page.get_by_label("Tag name").fill("team")
    page.get_by_label("Tag value").fill("finance")
    save(page, "Save tags", "Saved the tags.")
    tags = root.get_bucket_tagging(Bucket="salaries")["TagSet"]
    assert tags == [{"Key": "team", "Value": "finance"}]

    save(page, "Save encryption", "Saved the encryption settings.")
    stored = root.get_bucket_encryption(Bucket="salaries")["ServerSideEncryptionConfiguration"]
    assert stored["Rules"][0]["ApplyServerSideEncryptionByDefault"] == default
    expect(page.get_by_label("Key name")).to_have_value("payroll")


def test_lifecycle_and_cors_rules_are_saved(page, root):
    root.create_bucket(Bucket="scratch")
    # The form cannot show this filter, and must keep it.
    tagged = {
        "ID": "tagged",
        "Status": "Enabled",
        "Expiration": {"Days": 1},
        "Filter": {"Tag": {"Key": "keep", "Value": "no"}},
    }
    root.put_bucket_lifecycle_configuration(
        Bucket="scratch", LifecycleConfiguration={"Rules": [tagged]}
    )
    page.goto("/_console/#/buckets/scratch/settings/lifecycle")
    page.get_by_role("button", name="Add rule").click()
    page.get_by_label("Only keys that begin with").fill("logs/")
    page.get_by_label("Delete objects after").fill("30")
    save(page, "Save rules", "Saved the rules.")
    old, new = root.get_bucket_lifecycle_configuration(Bucket="scratch")["Rules"]
    assert (old, new["Filter"], new["Expiration"]) == (tagged, {"Prefix": "logs/"}, {"Days": 30})

    page.goto("/_console/#/buckets/scratch/settings/cors")
    # Reloading removes the previous message.
    page.reload()
    page.get_by_role("button", name="Add rule").click()
    page.get_by_placeholder("https://app.example.com").fill("https://a.example")
    page.keyboard.press("Enter")
    save(page, "Save rules", "Saved the rules.")
    [rule] = root.get_bucket_cors(Bucket="scratch")["CORSRules"]
    assert rule["AllowedOrigins"] == ["https://a.example"]
