"""Upper bounds for the server's CPU time per request, for any request and any configuration of the
bucket.

The limits allow for debug builds, which take about ten times as long as release builds.
"""

import base64
import contextlib
import hashlib
import json
import os
import pathlib

from conftest import new_name
from harness.clients import boto
from harness.wire import Request, exchange, path_of

# An expensive pattern: each variable inserts the value of a header, which the client chooses.
VARIABLES = "*${aws:UserAgent}*${aws:referer}?"
LONG_HEADERS = [("user-agent", "a" * 14_000), ("referer", "a" * 100)]


def cpu_seconds(server):
    """Returns the CPU time that the server's process has used since its start."""
    fields = pathlib.Path(f"/proc/{server.pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


@contextlib.contextmanager
def costs_at_most(server, seconds):
    before = cpu_seconds(server)
    yield
    used = cpu_seconds(server) - before
    assert used <= seconds, f"used {used:.2f} s of CPU time, the limit is {seconds} s"


def send(server, request):
    host = ("host", server.endpoint.removeprefix("http://"))
    return exchange(
        server.endpoint,
        Request(
            request.method, request.path, request.query, [host, *request.headers], request.body
        ),
    )


def statement(action, resource, patterns, **more):
    """Returns a policy that allows the user agent "honest".

    The policy lists many expensive patterns first, so the server must evaluate all of them before
    it finds the match.
    """
    condition = {"StringLike": {"aws:UserAgent": [VARIABLES] * patterns + ["honest"]}}
    document = {
        "Effect": "Allow",
        "Action": action,
        "Resource": resource,
        "Condition": condition,
    } | more
    return json.dumps({"Version": "2012-10-17", "Statement": [document]}, separators=(",", ":"))


def delete_objects(bucket, keys, headers=()):
    body = "<Delete>" + "".join(f"<Object><Key>{key}</Key></Object>" for key in keys) + "</Delete>"
    md5 = base64.b64encode(hashlib.md5(body.encode()).digest()).decode()
    more = [("content-md5", md5), ("content-length", str(len(body))), *headers]
    return Request("POST", path_of(bucket), "delete=", more, body.encode())


def test_a_bucket_policy_with_variables_is_not_expanded_for_each_key(server, s3, bucket):
    policy = statement("s3:DeleteObject", f"arn:aws:s3:::{bucket}/*", 500, Principal="*")
    s3.put_bucket_policy(Bucket=bucket, Policy=policy)
    with costs_at_most(server, 2):
        response = send(server, delete_objects(bucket, range(1000), LONG_HEADERS))
    assert response.status == 200 and response.body.count(b"AccessDenied") == 1000, response
    # With headers of normal length, the same policy allows the same deletions.
    response = send(
        server, delete_objects(bucket, range(1000), [("user-agent", "honest"), ("referer", "r")])
    )
    assert response.status == 200 and response.body.count(b"<Deleted>") == 1000, response


def test_the_cost_of_a_user_s_policies_is_bounded(server, iam, s3, bucket, user):
    name, keys = user
    s3.put_object(Bucket=bucket, Key="k", Body=b"x")
    groups = [new_name("group") for _ in range(2)]
    for group in groups:
        iam.create_group(GroupName=group)
        iam.add_user_to_group(GroupName=group, UserName=name)
        for number in range(10):
            made = iam.create_policy(
                PolicyName=f"{group}-{number}", PolicyDocument=statement("s3:GetObject", "*", 140)
            )
            iam.attach_group_policy(GroupName=group, PolicyArn=made["Policy"]["Arn"])
    client = boto(server.endpoint, keys, user_agent="a" * 14_000)
    with costs_at_most(server, 1):
        try:
            client.get_object(Bucket=bucket, Key="k")
            raise AssertionError("the server evaluated policies beyond the limit for a request")
        except client.exceptions.ClientError as refused:
            answer = refused.response
    assert answer["Error"]["Code"] == "AccessDenied"
    why = json.loads(
        server.admin_command("explain", answer["ResponseMetadata"]["RequestId"]).stdout
    )["why"]
    assert "take too long to evaluate" in why


def test_the_cost_of_a_preflight_is_bounded(server, s3, bucket):
    rule = {
        "AllowedOrigins": ["*"],
        "AllowedMethods": ["GET"],
        "AllowedHeaders": [f"q{n}" for n in range(1800)] + ["z*"],
    }
    s3.put_bucket_cors(Bucket=bucket, CORSConfiguration={"CORSRules": [rule]})

    def preflight(names):
        asked = [
            ("origin", "http://x"),
            ("access-control-request-method", "GET"),
            ("access-control-request-headers", ",".join(names)),
        ]
        return send(server, Request("OPTIONS", path_of(bucket, "k"), headers=asked))

    with costs_at_most(server, 1):
        for _ in range(5):
            assert preflight(["z"] * 7000).status == 200
            assert preflight([f"z{n}" for n in range(100)]).status == 200
            assert preflight([f"z{n}" for n in range(2000)]).status == 400
