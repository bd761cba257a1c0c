"""When the data port rejects a request, clients resend the data in a new block."""

import collections
import concurrent.futures
import random

import grpc
import pytest

from conftest import SERVICE
from harness.ozone_messages import PUT_BLOCK, SEND, WRITE_CHUNK, decode, encode
from harness.server import ROOT_KEYS, OzoneServer
from ozone import Client, settings, write_token

MIB = 1 << 20
# Result code that a datanode returns for a write to a closed container.
CLOSED_CONTAINER_IO = 39


class Proxy(grpc.GenericRpcHandler):
    """Forwards the requests of clients to the data port, and can refuse one of them."""

    def __init__(self, address):
        self.forward = grpc.insecure_channel(
            address, options=[("grpc.max_receive_message_length", -1)]
        ).stream_stream(SEND)
        self.refuse(None, 0)

    def refuse(self, command, number):
        """Refuses the nth request with this command, where n is `number`."""
        self.refused, self.seen = (command, number), collections.Counter()

    def service(self, _):
        return grpc.stream_stream_rpc_method_handler(self._answer)

    def _answer(self, requests, _):
        for request in requests:
            command = decode(request)[1]
            self.seen[command] += 1
            if (command, self.seen[command]) == self.refused:
                yield encode({1: command, 3: CLOSED_CONTAINER_IO, 4: "refused by the test"})
            else:
                yield from self.forward(iter([request]))


@pytest.fixture(scope="module")
def refusing(tmp_path_factory):
    """A server, and the proxy through which clients reach its data port."""
    # The proxy listens on the same port as the server, but on a different address.
    server = OzoneServer(tmp_path_factory.mktemp("refusing"), ozone='data_host = "127.0.0.2"')
    server.start().wait_ready()
    proxy = Proxy(server.data_port)
    listener = grpc.server(
        concurrent.futures.ThreadPoolExecutor(16),
        handlers=[proxy],
        options=[("grpc.max_receive_message_length", -1)],
    )
    listener.add_insecure_port(server.data_port.replace("127.0.0.1", "127.0.0.2"))
    listener.start()
    yield server, proxy
    listener.stop(None)
    server.stop_cleanly()


@pytest.mark.parametrize("release", ["2.2.0", "1.4.1"])
@pytest.mark.parametrize(
    "command, number",
    [(WRITE_CHUNK[0], 3), (PUT_BLOCK[0], 1), (PUT_BLOCK[0], 3)],
    ids=["a-chunk", "the-first-commit", "the-last-commit"],
)
def test_a_file_is_complete_although_a_request_was_refused(
    refusing, driver, tmp_path, release, command, number
):
    server, proxy = refusing
    token = write_token(server.binary, ROOT_KEYS, [server.rpc], tmp_path / "token")
    client = Client(driver, settings([server.rpc]), release, token=token)
    source, target, url = tmp_path / "source", tmp_path / "target", f"ofs://{SERVICE}/s3v/refused"
    source.write_bytes(random.Random(number).randbytes(41 * MIB + 7))
    client.hdfs("-mkdir", "-p", url)
    proxy.refuse(command, number)
    client.hdfs("-put", "-f", source, f"{url}/file")
    assert proxy.seen[command] > number, proxy.seen
    client.hdfs("-get", f"{url}/file", target)
    assert target.read_bytes() == source.read_bytes()
