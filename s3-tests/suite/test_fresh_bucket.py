"""The configuration of a new bucket: every read operation returns the same response as AWS.

Tools such as Terraform read the whole configuration before they change anything.
"""

import botocore.session
import pytest

from conftest import new_name
from harness.clients import boto
from harness.server import ALICE
from harness.wire import Request, path_of
from support import assert_error, refused

OWNER = {"ID": ALICE.id, "DisplayName": ALICE.display_name}

# Expected response of each read operation for a new bucket: a document, or the error code of a 404
# response.
DOCUMENTS = {
    "GetBucketAbac": {"AbacStatus": {"Status": "Disabled"}},
    "GetBucketAccelerateConfiguration": {},
    "GetBucketAcl": {
        "Owner": OWNER,
        "Grants": [{"Grantee": {**OWNER, "Type": "CanonicalUser"}, "Permission": "FULL_CONTROL"}],
    },
    "GetBucketLocation": {"LocationConstraint": None},
    "GetBucketLogging": {},
    "GetBucketNotificationConfiguration": {},
    "GetBucketPolicyStatus": {"PolicyStatus": {"IsPublic": False}},
    "GetBucketRequestPayment": {"Payer": "BucketOwner"},
    "GetBucketVersioning": {},
    "ListBucketAnalyticsConfigurations": {"IsTruncated": False},
    "ListBucketIntelligentTieringConfigurations": {"IsTruncated": False},
    "ListBucketInventoryConfigurations": {"IsTruncated": False},
    "ListBucketMetricsConfigurations": {"IsTruncated": False},
}
ERRORS = {
    "GetBucketAnalyticsConfiguration": "NoSuchConfiguration",
    "GetBucketCors": "NoSuchCORSConfiguration",
    "GetBucketEncryption": "ServerSideEncryptionConfigurationNotFoundError",
    "GetBucketIntelligentTieringConfiguration": "NoSuchConfiguration",
    "GetBucketInventoryConfiguration": "NoSuchConfiguration",
    "GetBucketLifecycleConfiguration": "NoSuchLifecycleConfiguration",
    "GetBucketMetadataConfiguration": "MetadataConfigurationNotFound",
    "GetBucketMetadataTableConfiguration": "MetadataConfigurationNotFound",
    "GetBucketMetricsConfiguration": "NoSuchConfiguration",
    "GetBucketOwnershipControls": "OwnershipControlsNotFoundError",
    "GetBucketPolicy": "NoSuchBucketPolicy",
    "GetBucketReplication": "ReplicationConfigurationNotFoundError",
    "GetBucketTagging": "NoSuchTagSet",
    "GetBucketWebsite": "NoSuchWebsiteConfiguration",
    "GetObjectLockConfiguration": "ObjectLockConfigurationNotFoundError",
    "GetPublicAccessBlock": "NoSuchPublicAccessBlockConfiguration",
}
# Deprecated names of operations that are already in the tables. They send the same requests.
DEPRECATED = {"GetBucketLifecycle", "GetBucketNotification"}
NEEDS_ID = {
    "GetBucketAnalyticsConfiguration",
    "GetBucketIntelligentTieringConfiguration",
    "GetBucketInventoryConfiguration",
    "GetBucketMetricsConfiguration",
}
MODEL = botocore.session.get_session().get_service_model("s3")


def ask(client, operation, bucket, **more):
    arguments = {"Bucket": bucket, **({"Id": "any"} if operation in NEEDS_ID else {}), **more}
    answer = client._make_api_call(operation, arguments)
    assert answer.pop("ResponseMetadata")["HTTPStatusCode"] == 200
    return answer


def test_the_tables_contain_every_operation_that_reads_configuration():
    def is_about_a_bucket(name):
        members = (
            MODEL.operation_model(name).input_shape.members
            if MODEL.operation_model(name).input_shape
            else {}
        )
        reads = MODEL.operation_model(name).http["method"] == "GET"
        return (
            reads
            and "Bucket" in members
            and "Key" not in members
            and "?" in MODEL.operation_model(name).http["requestUri"]
        )

    lists = {"ListObjectsV2", "ListObjectVersions", "ListMultipartUploads"}
    wanted = (
        {name for name in MODEL.operation_names if is_about_a_bucket(name)}
        - DEPRECATED
        - lists
        - {"CreateSession"}
    )
    assert wanted == DOCUMENTS.keys() | ERRORS.keys()


@pytest.mark.parametrize("operation", sorted(DOCUMENTS))
def test_a_fresh_bucket_answers_with_a_document(s3, bucket, operation):
    assert ask(s3, operation, bucket) == DOCUMENTS[operation]


@pytest.mark.parametrize("operation", sorted(ERRORS))
def test_a_fresh_bucket_answers_with_an_error(s3, bucket, operation):
    with refused(ERRORS[operation], 404):
        ask(s3, operation, bucket)


@pytest.mark.parametrize("operation", sorted(DOCUMENTS.keys() | ERRORS.keys()))
def test_only_the_owner_can_read_the_configuration(s3, bobs, bucket, operation):
    with refused("AccessDenied", 403):
        ask(bobs, operation, bucket)
    with refused("NoSuchBucket", 404):
        ask(s3, operation, bucket + "-absent")
    with refused("AccessDenied", 403):
        ask(s3, operation, bucket, ExpectedBucketOwner="somebody-else")


def test_an_administrator_can_read_the_configuration(root, bucket):
    assert ask(root, "GetBucketRequestPayment", bucket) == {"Payer": "BucketOwner"}


@pytest.mark.parametrize(
    "query, root",
    [
        ("analytics", "ListBucketAnalyticsConfigurationResult"),
        ("inventory", "ListInventoryConfigurationsResult"),
        ("metrics", "ListMetricsConfigurationsResult"),
        ("intelligent-tiering", "ListBucketIntelligentTieringConfigurationsOutput"),
        ("logging", "BucketLoggingStatus"),
        ("notification", "NotificationConfiguration"),
        ("accelerate", "AccelerateConfiguration"),
        ("requestPayment", "RequestPaymentConfiguration"),
        ("acl", "AccessControlPolicy"),
    ],
)
def test_documents_have_the_root_elements_of_s3(send, bucket, query, root):
    """Some clients check the name of the root element."""
    assert (
        send(Request("GET", path_of(bucket), query)).xml.tag
        == "{http://s3.amazonaws.com/doc/2006-03-01/}" + root
    )


# Configuration that has no effect in Trioxide. It is refused, not stored.
REFUSED = [
    ("PUT", "abac", b"<AbacStatus><Status>Enabled</Status></AbacStatus>"),
    ("PUT", "analytics&id=a", b"<AnalyticsConfiguration/>"),
    ("PUT", "intelligent-tiering&id=a", b"<IntelligentTieringConfiguration/>"),
    ("PUT", "inventory&id=a", b"<InventoryConfiguration/>"),
    ("PUT", "metrics&id=a", b"<MetricsConfiguration/>"),
    ("PUT", "replication", b"<ReplicationConfiguration/>"),
    ("POST", "metadataConfiguration", b"<MetadataConfiguration/>"),
    ("POST", "metadataTable", b"<MetadataTableConfiguration/>"),
    (
        "PUT",
        "accelerate",
        b"<AccelerateConfiguration><Status>Enabled</Status></AccelerateConfiguration>",
    ),
]


@pytest.mark.parametrize("method, query, body", REFUSED)
def test_configuration_without_effect_is_refused(send, bucket, method, query, body):
    assert_error(send(Request(method, path_of(bucket), query, body=body)), 501, "NotImplemented")


def test_a_recreated_bucket_has_no_configuration(server):
    """Deleting a bucket also deletes its configuration."""
    client = boto(server.endpoint, (ALICE.access_key, ALICE.secret_key))
    name = new_name("again")
    client.create_bucket(Bucket=name)
    client.put_bucket_tagging(Bucket=name, Tagging={"TagSet": [{"Key": "k", "Value": "v"}]})
    client.put_bucket_request_payment(
        Bucket=name, RequestPaymentConfiguration={"Payer": "Requester"}
    )
    client.delete_bucket(Bucket=name)
    client.create_bucket(Bucket=name)
    with refused("NoSuchTagSet", 404):
        client.get_bucket_tagging(Bucket=name)
    assert client.get_bucket_request_payment(Bucket=name)["Payer"] == "BucketOwner"
