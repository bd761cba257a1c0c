"""Compares the OM's responses with those that a real Ozone 2.2.0 gave to the same requests.

`recorded.txt` has the requests and responses. `differences.toml` names every difference, with the
reason.
"""

import ast
import collections
import pathlib
import re
import string
import tomllib

import pytest

from conftest import new_name
from harness.ozone_messages import OpenFile, encode, token_of

HERE = pathlib.Path(__file__).parent
DIFFERENCES = tomllib.loads((HERE / "differences.toml").read_text())
# Times, ids, addresses and error messages differ in every run, so the tests do not compare them.
VOLATILE = re.compile(
    r"^(cmdType|success|traceID|message)$|\.(pipeline|token)\.|(Time|ID|Id|hostname|errorMsg|servicePorts.value)$"
)
# Clients do not distinguish a missing field from one with these values.
DEFAULTS = {"0", "false", '""'}
# The start of a message, its end, or a field.
PART = re.compile(r'(\w+) \{|\}|(\w+): ("(?:\\.|[^"\\])*"|\S+)')


def recorded():
    """Returns the name, the request and the response of each recorded call."""
    text = re.sub(r"^#.*\n", "", (HERE / "recorded.txt").read_text(), flags=re.MULTILINE)
    return [call.split("\n") for call in text.strip().split("\n\n")]


def fields(text):
    """Returns the path and value of each field of a message in protobuf's text format."""
    path, found = [], []
    for message, name, value in PART.findall(text):
        if message:
            path.append(message)
        elif name:
            found.append((".".join([*path, name]), value))
        else:
            path.pop()
    return found


def facts(text):
    """Returns the fields that can be compared, and how often each occurs."""
    return collections.Counter(
        field
        for field in fields(text)
        if not VOLATILE.search(field[0]) and field[1] not in DEFAULTS
    )


class Written(OpenFile):
    """A file that a recorded request opened. The constructor writes `size` bytes to it."""

    def __init__(self, address, response, size):
        values = {path.partition("Response.")[2]: value for path, value in fields(response)}
        self.address, self.session = address, int(values["ID"])
        token = "keyInfo.keyLocationList.keyLocations.token."
        # Text format has the same escape sequences as Python.
        parts = [
            ast.literal_eval("b" + values[token + name])
            for name in ("identifier", "password", "kind", "service")
        ]
        self.token = token_of({6: encode(dict(enumerate(parts, 1)))})
        if size > 0:
            assert (self.write(0, 0, b"x" * size), self.put_block(0, size)) == (1, 1)

    def location(self, size):
        return f"blockID {{ containerBlockID {{ containerID: {self.session} localID: 0 }} }} offset: 0 length: {size}"


@pytest.fixture(scope="module")
def responses(admin, server):
    """The server's responses to all recorded requests, by name."""
    file, found = None, {}
    for name, request, _ in recorded():
        size = int((re.search(r"dataSize: (\d+)", request) or "00")[1])
        if file is not None:
            request = string.Template(request).substitute(
                session=file.session, location=file.location(size)
            )
        found[name] = admin.message(request)
        if re.search(r"Response \{\s*keyInfo \{.*\sID: ", found[name], re.DOTALL):
            file = Written(server.data_port, found[name], size)
    return found


def test_responses_differ_only_where_the_list_says_so(responses):
    unexpected, used = [], set()
    for name, _, expected in recorded():
        missing, added = (
            facts(expected) - facts(responses[name]),
            facts(responses[name]) - facts(expected),
        )
        if name in DIFFERENCES["responses"] and (missing or added):
            used.add(name)
            status = (
                re.match(r"([A-Z_]+): |", DIFFERENCES["responses"][name])[1]
                or dict(fields(expected))["status"]
            )
            missing, added = {("status", status)} - set(fields(responses[name])), ()
        for sign, (path, value) in [
            *(("-", field) for field in missing),
            *(("+", field) for field in added),
        ]:
            entry = next(
                (entry for entry in DIFFERENCES["fields"] if re.search(rf"\b{entry}\b", path)), None
            )
            used.add(entry)
            if entry is None:
                unexpected.append(f"{name}: {sign} {path}: {value}")
    assert not unexpected, "\n".join(unexpected)
    unused = {*DIFFERENCES["responses"], *DIFFERENCES["fields"]} - used
    assert not unused, (
        f"these responses do not differ any more; remove them from differences.toml: {unused}"
    )


@pytest.mark.parametrize("layout", ["fso", "flat"])
def test_short_listings_have_names_and_sizes(admin, buckets, s3, layout):
    """Clients send these requests only to a newer OM."""
    bucket, folder = buckets[layout], new_name("listed")
    for name, size in (("a", 3), ("b", 1)):
        s3.put_object(Bucket=bucket, Key=f"{folder}/{name}", Body=b"x" * size)

    def names_and_sizes(request):
        return re.findall(r'keyName: "(.*/\w)"\s+dataSize: (\d+)', admin.message(request))

    place = f'volumeName: "s3v" bucketName: "{bucket}"'
    expected = [(f"{folder}/a", "3"), (f"{folder}/b", "1")]
    assert (
        names_and_sizes(
            f'cmdType: ListKeysLight listKeysRequest {{ {place} prefix: "{folder}/" count: 10 }}'
        )
        == expected
    )
    arguments = (
        f'keyArgs {{ {place} keyName: "{folder}" }} recursive: false startKey: "" numEntries: 10'
    )
    assert (
        names_and_sizes(f"cmdType: ListStatusLight listStatusRequest {{ {arguments} }}") == expected
    )
