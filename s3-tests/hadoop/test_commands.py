"""Every common `hdfs dfs` command, with both releases, schemes and bucket layouts.

Each test compares exit codes, output and bytes. `conftest.py` lists the combinations.
"""

import calendar
import time

import pytest

from conftest import SERVICE, new_name

MIB = 1 << 20


def test_a_listing_shows_size_and_time(place):
    place.write("file", "abc")
    place.hdfs("-mkdir", place / "sub")
    head, *lines = place.hdfs("-ls", place.url).lines
    assert head == "Found 2 items"
    rows = [line.split(maxsplit=7) for line in lines]
    # Columns 2 and 3 are the owner and the group.
    assert [(row[0], row[1], row[4], row[7]) for row in rows] == [
        ("-rw-rw-rw-", "1", "3", place / "file"),
        ("drwxrwxrwx", "-", "0", place / "sub"),
    ]
    for row in rows:
        shown = calendar.timegm(time.strptime(f"{row[5]} {row[6]}", "%Y-%m-%d %H:%M"))
        assert abs(time.time() - shown) < 180, row
    assert place.hdfs("-ls", place / "file").output.split() == lines[0].split()
    assert "No such file or directory" in place.hdfs("-ls", place / "none", code=1).errors


def test_volumes_and_buckets_are_listed_as_directories(clients, buckets):
    for client in clients.values():
        root = f"ofs://{SERVICE}"
        assert f"{root}/s3v" in client.hdfs("-ls", "-C", f"{root}/").lines
        assert {f"{root}/s3v/{bucket}" for bucket in buckets.values()} <= set(
            client.hdfs("-ls", "-C", f"{root}/s3v").lines
        )


def test_mkdir_creates_missing_volumes_and_buckets(clients):
    for client in clients.values():
        root = f"ofs://{SERVICE}/{new_name('volume')}"
        client.hdfs("-mkdir", "-p", f"{root}/bucket/a/b")
        assert client.hdfs("-ls", "-C", root).lines == [f"{root}/bucket"]
        assert client.hdfs("-ls", "-R", "-C", f"{root}/bucket").lines == [
            f"{root}/bucket/a",
            f"{root}/bucket/a/b",
        ]


def test_directories_are_created_and_removed(place):
    place.hdfs("-mkdir", place / "a")
    assert "File exists" in place.hdfs("-mkdir", place / "a", code=1).errors
    assert "No such file or directory" in place.hdfs("-mkdir", place / "none/b", code=1).errors
    place.hdfs("-mkdir", "-p", place / "b/c/d")
    place.hdfs("-mkdir", "-p", place / "b/c/d")
    assert place.tree() == ["a", "b", "b/c", "b/c/d"]
    assert "not empty" in place.hdfs("-rmdir", place / "b", code=1).errors
    place.hdfs("-rmdir", place / "a", place / "b/c/d")
    assert place.tree() == ["b", "b/c"]


@pytest.mark.parametrize("size", [0, 1, 70_000, 41 * MIB + 7])
def test_a_file_comes_back_byte_for_byte(place, size):
    data = bytes(range(251)) * (size // 251 + 1)
    place.write("file", data[:size])
    assert place.read("file") == data[:size]


def test_put_replaces_a_file_only_if_told_to(place):
    place.write("file", "one")
    source = place.local / "source"
    source.write_text("two")
    assert "File exists" in place.hdfs("-put", source, place / "file", code=1).errors
    assert place.hdfs("-cat", place / "file").output == "one"
    place.hdfs("-put", "-f", source, place / "file")
    assert place.hdfs("-cat", place / "file").output == "two"
    assert place.tree() == ["file"]


def test_directories_are_copied_in_both_directions(place):
    local = place.local / "tree"
    (local / "deep").mkdir(parents=True)
    files = {"a": "1", "deep/with space ü": "2"}
    for name, text in files.items():
        (local / name).write_text(text)
    place.hdfs("-put", local, place.url)
    assert place.tree() == ["tree", "tree/a", "tree/deep", "tree/deep/with space ü"]
    place.hdfs("-get", place / "tree", place.local / "back")
    assert {name: (place.local / "back" / name).read_text() for name in files} == files


def test_parts_of_a_file_are_printed(place):
    text = "".join(f"line {number}\n" for number in range(1000))
    place.write("file", text)
    assert place.hdfs("-cat", place / "file").output == text
    assert place.hdfs("-text", place / "file").output == text
    assert place.hdfs("-head", place / "file").output == text[:1024]
    assert place.hdfs("-tail", place / "file").output == text[-1024:]


def test_files_and_directories_are_renamed(place):
    place.write("old/file", "1")
    place.write("old/sub/file", "2")
    place.write("other", "3")
    place.hdfs("-mv", place / "old", place / "new")
    assert place.tree() == ["new", "new/file", "new/sub", "new/sub/file", "other"]
    assert place.read("new/sub/file") == b"2"
    assert "File exists" in place.hdfs("-mv", place / "new/file", place / "other", code=1).errors
    assert (
        "No such file or directory" in place.hdfs("-mv", place / "none", place / "x", code=1).errors
    )
    place.hdfs("-mv", place / "new", place / "new/sub/inside", code=1)
    # The target is a directory, so the file moves into it.
    place.hdfs("-mv", place / "other", place / "new")
    assert place.tree() == ["new", "new/file", "new/other", "new/sub", "new/sub/file"]
    assert place.read("new/other") == b"3"


def test_files_and_directories_are_deleted(place):
    for path in ("a", "b", "dir/a", "dir/sub/a"):
        place.write(path, path)
    assert place.hdfs("-rm", place / "a").output == f"Deleted {place / 'a'}\n"
    assert "No such file or directory" in place.hdfs("-rm", place / "a", code=1).errors
    place.hdfs("-rm", "-f", place / "a")
    assert "Is a directory" in place.hdfs("-rm", place / "dir", code=1).errors
    assert place.tree() == ["b", "dir", "dir/a", "dir/sub", "dir/sub/a"]
    assert place.hdfs("-rm", "-r", place / "dir").output == f"Deleted {place / 'dir'}\n"
    assert place.tree() == ["b"]


def test_deleted_files_go_to_the_trash_if_the_client_has_one(place):
    place.write("file", "kept")
    place.hdfs("-rm", place / "file", settings={"fs.trash.interval": 60})
    assert place.tree() == []
    trash = f"{place.root}/.Trash/{place.client.user}/Current"
    found = [
        path
        for path in place.hdfs("-ls", "-R", "-C", trash).lines
        if path.endswith(f"/{place.name}/file")
    ]
    assert len(found) == 1 and place.hdfs("-cat", found[0]).output == "kept"


def test_sizes_and_numbers_are_added_up(place):
    place.write("file", "abc")
    place.write("sub/file", "defg")
    assert [line.split() for line in place.hdfs("-du", place.url).lines] == [
        ["3", "3", place / "file"],
        ["4", "4", place / "sub"],
    ]
    assert place.hdfs("-du", "-s", place.url).output.split() == ["7", "7", place.url]
    # Directories, files, bytes.
    assert place.hdfs("-count", place.url).output.split() == ["2", "2", "7", place.url]
    assert place.hdfs("-stat", "%n %b %F", place / "file").output == "file 3 regular file\n"
    assert place.hdfs("-stat", "%n %b %F", place / "sub").output == "sub 0 directory\n"


def test_a_path_can_be_tested(place):
    place.write("full", "x")
    place.write("empty", "")
    place.hdfs("-mkdir", place / "dir")
    codes = {
        "-e": (0, 0, 0, 1),
        "-f": (0, 0, 1, 1),
        "-d": (1, 1, 0, 1),
        "-z": (1, 0, 0, 1),
        "-s": (0, 1, 1, 1),
    }
    for option, expected in codes.items():
        for path, code in zip(("full", "empty", "dir", "none"), expected):
            place.hdfs("-test", option, place / path, code=code)


def test_touch_creates_files_and_sets_times(place):
    place.hdfs("-touchz", place / "a")
    place.hdfs("-touch", place / "b")
    place.write("full", "x")
    assert place.tree() == ["a", "b", "full"]
    assert place.hdfs("-cat", place / "a", place / "b").output == ""
    assert "Not a zero-length file" in place.hdfs("-touchz", place / "full", code=1).errors
    place.hdfs("-touch", "-t", "20200102:030405", place / "full")
    assert place.hdfs("-stat", "%y", place / "full").output == "2020-01-02 03:04:05\n"
    assert place.hdfs("-cat", place / "full").output == "x"


def test_files_are_copied_and_merged(place):
    place.write("a", "1")
    place.write("b", "2")
    place.hdfs("-mkdir", place / "copies")
    place.hdfs("-cp", place / "a", place / "b", place / "copies")
    assert place.tree() == ["a", "b", "copies", "copies/a", "copies/b"]
    place.hdfs("-getmerge", place / "copies", place.local / "merged")
    assert (place.local / "merged").read_text() == "12"


def test_patterns_select_files(place):
    for name in ("a1.txt", "a2.txt", "b1.txt"):
        place.write(name, name)
    assert place.hdfs("-cat", place / "a*.txt").output == "a1.txta2.txt"
    assert place.hdfs("-ls", "-C", place / "{a1,b*}.txt").lines == [
        place / "a1.txt",
        place / "b1.txt",
    ]


def test_modes_and_owners_stay_as_they_are(place):
    place.write("file", "x")
    before = place.hdfs("-ls", place.url).output
    place.hdfs("-chmod", "600", place / "file")
    place.hdfs("-chown", "nobody:nogroup", place / "file")
    assert place.hdfs("-ls", place.url).output == before
    assert f"# file: {place / 'file'}" in place.hdfs("-getfacl", place / "file").lines
    # The client itself refuses to change ACLs this way.
    place.hdfs("-setfacl", "-m", "user:nobody:r--", place / "file", code=255)


def test_a_file_cannot_be_appended_to(place):
    place.write("file", "x")
    place.hdfs("-appendToFile", place.local / "source", place / "file", code=255)
    assert place.hdfs("-cat", place / "file").output == "x"


def test_a_checksum_does_not_depend_on_blocks(place):
    from awscrt.checksums import crc32c

    place.write("file", "x" * 3_000_000)
    crc = crc32c(b"x" * 3_000_000)
    assert place.hdfs("-checksum", place / "file").output.split() == [
        place / "file",
        "COMPOSITE-CRC32C",
        f"{crc:08x}",
    ]


def test_commands_that_are_not_supported_fail_at_once(place):
    began = time.monotonic()
    place.hdfs("-createSnapshot", f"{place.root}/", "now", code=1)
    assert time.monotonic() - began < 10
