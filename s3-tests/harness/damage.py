"""Finds and damages the bytes of objects in the container files of a datanode."""

import contextlib
import errno
import os


def extents(data):
    """Yields the path, offset and bytes of everything but the holes in the container files."""
    for path in sorted((data / "blocks/containers").glob("*.data")):
        # A running datanode may delete or replace the file.
        with contextlib.suppress(FileNotFoundError), open(path, "rb", buffering=0) as file:
            end = 0
            try:
                while True:
                    start = file.seek(end, os.SEEK_DATA)
                    end = file.seek(start, os.SEEK_HOLE)
                    yield path, start, os.pread(file.fileno(), end - start, start)
            except OSError as error:
                if error.errno != errno.ENXIO:
                    raise


def find(data, content):
    """Returns the first container file below `data` that has the content, and the offset in it.

    Returns `None` if no file has it.
    """
    for path, start, stored in extents(data):
        if (at := stored.find(content)) >= 0:
            return path, start + at
    return None


def count_copies(folders, contents):
    """Returns for each content the number of these datanodes that have it in a container file."""
    copies = dict.fromkeys(contents, 0)
    for data in folders:
        found = {one for *_, stored in extents(data) for one in copies if one in stored}
        for content in found:
            copies[content] += 1
    return copies


def overwrite(path, at, content):
    with open(path, "r+b") as file:
        file.seek(at)
        file.write(content)


def flip_bit(data, content):
    """Flips one bit of the content in the first container file that has it. Returns the path."""
    found = find(data, content)
    assert found, f"no container file in {data} has the content"
    path, at = found
    overwrite(path, at + 2, bytes([content[2] ^ 1]))
    return path
