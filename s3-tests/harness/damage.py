"""Finds and damages the bytes of objects in the container files of a datanode."""

import contextlib


def find(data, content):
    """Returns the first container file below `data` that has the content, and the offset in it.

    Returns `None` if no file has it.
    """
    for path in sorted((data / "blocks/containers").glob("*.data")):
        # A running datanode may delete or replace the file.
        with contextlib.suppress(FileNotFoundError):
            if (at := path.read_bytes().find(content)) >= 0:
                return path, at
    return None


def flip_bit(data, content):
    """Flips one bit of the content in the first container file that has it. Returns the path."""
    found = find(data, content)
    assert found, f"no container file in {data} has the content"
    path, at = found
    with open(path, "r+b") as file:
        file.seek(at + 2)
        file.write(bytes([content[2] ^ 1]))
    return path
