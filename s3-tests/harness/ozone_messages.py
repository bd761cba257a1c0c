"""A client that sends individual messages of Ozone's protocols, including messages that the
released clients never send. A message is a dictionary that maps field numbers to values."""

import base64
import os
import socket
import struct
import subprocess

PROTOCOL = "org.apache.hadoop.ozone.om.protocol.OzoneManagerProtocol"
SEND = "/hadoop.hdds.datanode.XceiverClientProtocolService/send"
# Commands of the OM.
CREATE_VOLUME, INFO_VOLUME = 11, 14
CREATE_BUCKET, INFO_BUCKET, SET_BUCKET_PROPERTY, LIST_BUCKETS = 21, 22, 23, 25
CREATE_KEY, COMMIT_KEY, ALLOCATE_BLOCK, DELETE_KEYS, SERVICE_LIST = 31, 36, 37, 38, 51
RENAME_KEY, DELETE_KEY, GET_FILE_STATUS = 33, 34, 70
CREATE_FILE, LOOKUP_FILE, GET_ACL = 72, 73, 78
# Datanode commands, each with the number of its request field.
PUT_BLOCK, READ_CHUNK, WRITE_CHUNK = (6, 12), (10, 16), (12, 17)


def varint(number):
    number %= 2**64
    encoded = bytearray()
    while number > 127:
        encoded.append(number & 127 | 128)
        number >>= 7
    return bytes([*encoded, number])


def encode(fields):
    encoded = b""
    for tag, values in fields.items():
        for value in values if isinstance(values, list) else [values]:
            if isinstance(value, int):
                encoded += varint(tag << 3) + varint(value)
            else:
                value = (
                    encode(value)
                    if isinstance(value, dict)
                    else value.encode()
                    if isinstance(value, str)
                    else value
                )
                encoded += varint(tag << 3 | 2) + with_length(value)
    return encoded


def with_length(message):
    return varint(len(message)) + message


def take_varint(data):
    """Decodes the varint at the start of `data`. Returns it and the remaining bytes."""
    number = 0
    for at, byte in enumerate(data):
        number |= (byte & 127) << 7 * at
        if byte < 128:
            return number, data[at + 1 :]
    raise EOFError


def decode_all(data):
    """Decodes a message. Returns a list of values for each field."""
    fields = {}
    while data:
        key, data = take_varint(data)
        value, data = take_varint(data)
        if key & 7 == 2:
            value, data = data[:value], data[value:]
        fields.setdefault(key >> 3, []).append(value)
    return fields


def decode(data):
    """Decodes a message. Returns the first value of each field."""
    return {tag: values[0] for tag, values in decode_all(data).items()}


class Om:
    """A connection to the command port, by a user without a token.

    A connection with the `client_id` of an earlier one repeats the call ids of that connection.
    """

    def __init__(self, address, user, client_id=None):
        self.client_id = client_id or os.urandom(16)
        host, port = address.split(":")
        self.socket = socket.create_connection((host, int(port)), timeout=30)
        self.socket.sendall(b"hrpc\x09\0\0")
        # The call id −3 (5 in zigzag encoding) marks the message that describes the connection.
        self._send(5, {2: {1: user}, 3: PROTOCOL})
        self.calls = 0

    def _send(self, call_id, *messages):
        header = {1: 2, 2: 0, 3: call_id, 4: self.client_id}
        frame = b"".join(with_length(encode(message)) for message in (header, *messages))
        self.socket.sendall(struct.pack(">I", len(frame)) + frame)

    def _receive(self, length):
        data = b""
        while len(data) < length:
            data += self.socket.recv(length - len(data)) or self._ended()
        return data

    def _ended(self):
        raise EOFError("the server closed the connection")

    def call(self, command, request, read=decode):
        """Returns the status of the response and the command's reply, decoded by `read`."""
        self.calls += 1
        self._send(
            2 * self.calls,
            {1: "submitRequest", 2: PROTOCOL, 3: 1},
            {1: command, 3: "test", command: request},
        )
        frame = self._receive(struct.unpack(">I", self._receive(4))[0])
        length, frame = take_varint(frame)
        _, response = take_varint(frame[length:])
        fields = decode(response)
        return fields[5], read(fields.get(command, b""))


def token_of(location):
    """Returns a block's token in the form that datanodes expect."""
    fields = decode(location[6])

    def field(data):
        # Hadoop encodes a length of up to 127 in one byte, and a larger one as a byte count and the
        # bytes.
        size = (len(data).bit_length() + 7) // 8
        return (
            bytes([len(data)])
            if len(data) < 128
            else bytes([144 - size]) + len(data).to_bytes(size, "big")
        ) + data

    return base64.urlsafe_b64encode(b"".join(field(fields[tag]) for tag in (1, 2, 3, 4))).decode()


def request_unread_chunks(om, data_address, bucket, key, length, count):
    """Requests the first bytes of a file `count` times on one connection, but reads none of the
    responses. Returns the connection."""
    status, found = om.call(LOOKUP_FILE, {1: {1: "s3v", 2: bucket, 3: key}})
    assert status == 1, status
    location = decode(decode(decode(found[1])[7])[2])
    block = decode(decode(location[1])[1])
    request = {1: block, 2: {1: "chunk", 2: 0, 3: length, 5: {1: 1, 2: 0}}}
    message = encode(
        {1: READ_CHUNK[0], 3: "1", 4: "datanode", 23: token_of(location), READ_CHUNK[1]: request}
    )

    def frame(kind, flags, stream, payload):
        return (
            struct.pack(">I", len(payload))[1:]
            + bytes([kind, flags])
            + struct.pack(">I", stream)
            + payload
        )

    def header(name, value):
        return b"\0" + bytes([len(name)]) + name + bytes([len(value)]) + value

    head = b"".join(
        header(*field)
        for field in [
            (b":method", b"POST"),
            (b":scheme", b"http"),
            (b":path", SEND.encode()),
            (b":authority", b"datanode"),
            (b"content-type", b"application/grpc"),
            (b"te", b"trailers"),
        ]
    )
    host, port = data_address.split(":")
    connection = socket.create_connection((host, int(port)), timeout=30)
    # HTTP/2 setting 4 is the initial flow-control window: how many bytes the client accepts for
    # each response.
    connection.sendall(
        b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
        + frame(4, 0, 0, struct.pack(">HI", 4, 0))
        + frame(4, 1, 0, b"")
    )
    for stream in range(1, 2 * count, 2):
        data = struct.pack(">BI", 0, len(message)) + message
        connection.sendall(frame(1, 4, stream, head) + frame(0, 1, stream, data))
    return connection


class OpenFile:
    """A file that is being written."""

    def __init__(self, om, data_address, bucket, key):
        self.om, self.address = om, data_address
        self.args = {1: "s3v", 2: bucket, 3: key}
        status, created = om.call(CREATE_FILE, {1: self.args, 2: 1, 3: 1})
        assert status == 1, status
        self.session = created[2]
        locations = decode(decode(created[1])[7])
        self.token = token_of(decode(locations[2]))

    def block(self, number):
        return {1: self.session, 2: number}

    def ask(self, command, request, timeout=30):
        """Sends a request to the data port. Returns the result code, or `None` if the request times
        out."""
        kind, field = command
        message = encode({1: kind, 3: self.session, 4: "datanode", 23: self.token, field: request})
        words = [
            "--http2-prior-knowledge",
            "--max-time",
            str(timeout),
            "--data-binary",
            "@-",
            "-H",
            "content-type: application/grpc",
            "-H",
            "te: trailers",
        ]
        done = subprocess.run(
            ["curl", "--silent", *words, f"http://{self.address}{SEND}"],
            input=struct.pack(">BI", 0, len(message)) + message,
            capture_output=True,
        )
        return decode(done.stdout[5:])[3] if done.returncode == 0 and len(done.stdout) > 5 else None

    def write(self, block, offset, data, **more):
        chunk = {1: "chunk", 2: offset, 3: len(data), 5: {1: 1, 2: 0}}
        return self.ask(WRITE_CHUNK, {1: self.block(block), 2: chunk, 3: data}, **more)

    def put_block(self, block, length):
        chunk = {1: "chunk", 2: 0, 3: length, 5: {1: 1, 2: 0}}
        return self.ask(PUT_BLOCK, {1: {1: self.block(block), 4: chunk}})

    def allocate(self):
        """Allocates the next block of the file, and returns the status."""
        status, allocated = self.om.call(ALLOCATE_BLOCK, {1: self.args, 2: self.session})
        if status == 1:
            self.token = token_of(decode(allocated[2]))
        return status

    def commit(self, *lengths):
        """Closes the file with these block lengths, and returns the status."""
        locations = [
            {1: {1: self.block(number)}, 3: 0, 4: length} for number, length in enumerate(lengths)
        ]
        return self.om.call(
            COMMIT_KEY, {1: self.args | {4: sum(lengths), 7: locations}, 2: self.session}
        )[0]
