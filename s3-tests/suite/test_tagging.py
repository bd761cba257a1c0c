"""Tags of objects and buckets."""

import pytest

from harness.wire import Request, path_of
from support import keys_in, refused


def test_tags_belong_to_a_version_and_are_sorted_by_key(s3, bucket):
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    version = s3.put_object(Bucket=bucket, Key="k", Body=b"x", Tagging="b=2&a=1%20%2B")["VersionId"]
    assert s3.get_object_tagging(Bucket=bucket, Key="k")["TagSet"] == [
        {"Key": "a", "Value": "1 +"},
        {"Key": "b", "Value": "2"},
    ]
    before = s3.head_object(Bucket=bucket, Key="k")
    assert before["TagCount"] == 2
    s3.put_object(Bucket=bucket, Key="k", Body=b"y")
    assert s3.get_object_tagging(Bucket=bucket, Key="k")["TagSet"] == []
    tags = [{"Key": "c", "Value": ""}]
    assert (
        s3.put_object_tagging(Bucket=bucket, Key="k", VersionId=version, Tagging={"TagSet": tags})[
            "VersionId"
        ]
        == version
    )
    assert s3.get_object_tagging(Bucket=bucket, Key="k", VersionId=version)["TagSet"] == tags
    after = s3.head_object(Bucket=bucket, Key="k", VersionId=version)
    assert (after["LastModified"], after["ETag"]) == (before["LastModified"], before["ETag"])
    s3.delete_object_tagging(Bucket=bucket, Key="k", VersionId=version)
    assert "TagCount" not in s3.head_object(Bucket=bucket, Key="k", VersionId=version)


def test_a_copy_keeps_or_replaces_the_tags(s3, bucket):
    s3.put_object(Bucket=bucket, Key="k", Body=b"x", Tagging="a=1")
    s3.copy_object(Bucket=bucket, Key="same", CopySource=f"{bucket}/k")
    s3.copy_object(
        Bucket=bucket,
        Key="other",
        CopySource=f"{bucket}/k",
        TaggingDirective="REPLACE",
        Tagging="b=2",
    )
    s3.copy_object(
        Bucket=bucket,
        Key="new-metadata",
        CopySource=f"{bucket}/k",
        MetadataDirective="REPLACE",
        Metadata={"m": "1"},
    )
    for key, tag in (("same", ("a", "1")), ("other", ("b", "2")), ("new-metadata", ("a", "1"))):
        assert s3.get_object_tagging(Bucket=bucket, Key=key)["TagSet"] == [
            {"Key": tag[0], "Value": tag[1]}
        ], key


@pytest.mark.parametrize(
    "tags",
    [
        "&".join(f"k{n}=" for n in range(11)),
        "k" * 129 + "=v",
        "k=" + "v" * 257,
        "a=1&a=2",
        "aws:a=1",
    ],
)
def test_an_object_with_invalid_tags_is_not_stored(s3, bucket, tags):
    with refused("InvalidTag", 400):
        s3.put_object(Bucket=bucket, Key="k", Body=b"x", Tagging=tags)
    assert keys_in(s3.list_objects_v2(Bucket=bucket)) == []


def test_a_tag_can_omit_its_value(send, s3, bucket):
    s3.put_object(Bucket=bucket, Key="k", Body=b"x")
    body = b"<Tagging><TagSet><Tag><Key>a</Key></Tag></TagSet></Tagging>"
    assert send(Request("PUT", path_of(bucket, "k"), "tagging", body=body)).status == 200
    assert s3.get_object_tagging(Bucket=bucket, Key="k")["TagSet"] == [{"Key": "a", "Value": ""}]


def test_s3_control_changes_some_tags_of_a_bucket(send, s3, bucket):
    """Terraform's AWS provider changes the tags of buckets with these requests."""

    def control(method, query="", body=b""):
        path = f"/v20180820/tags/arn:aws:s3:::{bucket}"
        return send(
            Request(method, path, query, headers=[("x-amz-account-id", "123456789012")], body=body)
        )

    def tags():
        return {tag["Key"]: tag["Value"] for tag in s3.get_bucket_tagging(Bucket=bucket)["TagSet"]}

    assert b"<Tags" in control("GET").body
    s3.put_bucket_tagging(
        Bucket=bucket, Tagging={"TagSet": [{"Key": "a", "Value": "1"}, {"Key": "b", "Value": "2"}]}
    )
    change = b"<TagResourceRequest><Tags><Tag><Key>b</Key><Value>3</Value></Tag><Tag><Key>c</Key><Value>4</Value></Tag></Tags></TagResourceRequest>"
    assert control("POST", body=change).status == 204
    assert tags() == {"a": "1", "b": "3", "c": "4"}
    assert b"<Key>c</Key><Value>4</Value>" in control("GET").body
    assert control("DELETE", "tagKeys=a&tagKeys=b").status == 204
    assert tags() == {"c": "4"}
    many = "".join(f"<Tag><Key>{n}</Key><Value/></Tag>" for n in range(50))
    refusal = control(
        "POST", body=f"<TagResourceRequest><Tags>{many}</Tags></TagResourceRequest>".encode()
    )
    assert (refusal.status, refusal.code) == (400, "InvalidTag"), refusal
    assert tags() == {"c": "4"}
