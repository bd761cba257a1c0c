"""Users of ceph/s3-tests, as in its sample configuration, and the two files that list them: the
server's `trioxide.toml` and the suite's own configuration."""

import configparser
import json

MAIN = {
    "user_id": "testid",
    "display_name": "M. Tester",
    "email": "tester@ceph.com",
    "access_key": "0555b35654ad1656d804",
    "secret_key": "h7GhxuBLTrlhVUyxSPUKUV8r/2EI4ngqJxD7iBdBYLhwluN30JaT3Q==",
}
ALT = {
    "user_id": "56789abcdef0123456789abcdef0123456789abcdef0123456789abcdef01234",
    "display_name": "john.doe",
    "email": "john.doe@example.com",
    "access_key": "NOPQRSTUVWXYZABCDEFG",
    "secret_key": "nopqrstuvwxyzabcdefghijklmnabcdefghijklm",
}
TENANT = {
    "user_id": "testx$9876543210abcdef0123456789abcdef0123456789abcdef0123456789abcdef",
    "display_name": "testx$tenanteduser",
    "email": "tenanteduser@example.com",
    "access_key": "HIJKLMNOPQRSTUVWXYZA",
    "secret_key": "opqrstuvwxyzabcdefghijklmnopqrstuvwxyzab",
}
IAM = {
    "user_id": "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef",
    "display_name": "youruseridhere",
    "email": "s3@example.com",
    "access_key": "ABCDEFGHIJKLMNOPQRST",
    "secret_key": "abcdefghijklmnopqrstuvwxyzabcdefghijklmn",
}
ROOT = {
    "user_id": "RGW11111111111111111",
    "display_name": "account 1",
    "email": "account1@ceph.com",
    "access_key": "AAAAAAAAAAAAAAAAAAaa",
    "secret_key": "a" * 40,
}
ALT_ROOT = {
    "user_id": "RGW22222222222222222",
    "display_name": "account 2",
    "email": "account2@ceph.com",
    "access_key": "BBBBBBBBBBBBBBBBBBbb",
    "secret_key": "b" * 40,
}

SECTIONS = {
    "s3 main": MAIN,
    "s3 alt": ALT,
    "s3 tenant": TENANT,
    "iam": IAM,
    "iam root": ROOT,
    "iam alt root": ALT_ROOT,
}
# Users that own the suite's buckets. The runner deletes these buckets.
OWNERS = (MAIN, ALT, TENANT)


# Volume of the tenant's buckets.
VOLUME = "testx"

# KMS keys that the suite uses by default. Some of its cases contain these names.
KMS_KEYS = ["testkey-1", "testkey-2"]


def server_config(more="", lc_day=None, storage_classes=()):
    """Returns the server's configuration: `more`, the settings below, and the suite's users."""
    # The suite signs its forms, and some of its headers, with Signature Version 2.
    more = with_setting(more, "gateway", "sigv2 = true")
    # The suite uses plain HTTP, even with SSE-C.
    more = with_setting(more, "gateway", "sse_c_over_http = true")
    # The suite expects this interval between log objects, and Ceph's operation names in them.
    more = with_setting(more, "gateway", 'access_log_roll = "5s"')
    more = with_setting(more, "gateway", 'access_log_names = "rgw"')
    # The suite attaches policies to its users through IAM. Those users are accounts in Trioxide, so
    # this setting is needed to treat them as IAM users.
    more = with_setting(more, "om", "accounts_as_users = true")
    if lc_day is not None:
        more = with_setting(more, "om", f'lifecycle_day = "{lc_day}s"')
    if storage_classes:
        # The suite's objects have only a few bytes, and lifecycle rules do not transition such
        # small objects by default.
        more = with_setting(more, "om", "move_small_objects = true")
    for name in storage_classes:
        more = with_setting(more, "storage_classes", f'{name} = "default"')
    return more + "\n" + identities_config()


def identities_config():
    """Returns the part of the configuration that declares the suite's users and KMS keys."""
    lines = ["[kms]", f"keys = {json.dumps(KMS_KEYS)}", ""]
    for user in SECTIONS.values():
        # The suite's IAM user must be an administrator, because it sets policies on the other
        # users.
        user = (
            user
            | ({"admin": True} if user is IAM else {})
            | ({"volume": VOLUME} if user is TENANT else {})
        )
        lines += (
            ["[[user]]"]
            + [
                f"{'id' if key == 'user_id' else key} = {json.dumps(value)}"
                for key, value in user.items()
            ]
            + [""]
        )
    return "\n".join(lines)


def with_setting(config, section, setting):
    """Adds a line to a section of the TOML text, and the section itself if it is missing."""
    head = f"[{section}]\n"
    return (
        config.replace(head, f"{head}{setting}\n", 1)
        if head in config
        else f"{config}\n{head}{setting}\n"
    )


def suite_config(host, port, lc_day=None, storage_classes=()):
    """Returns the suite's own configuration. The suite finds the file through the variable
    S3TEST_CONF."""
    config = configparser.RawConfigParser()
    config["DEFAULT"] = {
        "host": host,
        "port": str(port),
        "is_secure": "False",
        "ssl_verify": "False",
    }
    config["fixtures"] = {
        "bucket prefix": "trioxide-{random}-",
        "iam name prefix": "s3-tests-",
        "iam path prefix": "/s3-tests/",
    }
    for section, user in SECTIONS.items():
        config[section] = dict(user)
    # The server accepts only this location for a bucket.
    config["s3 main"]["api_name"] = "us-east-1"
    config["s3 main"]["kms_keyid"], config["s3 main"]["kms_keyid2"] = KMS_KEYS
    config["s3 tenant"]["tenant"] = VOLUME
    if lc_day is not None:
        config["s3 main"]["lc_debug_interval"] = str(lc_day)
    if storage_classes:
        config["s3 main"]["storage_classes"] = ", ".join(storage_classes)
    return config
