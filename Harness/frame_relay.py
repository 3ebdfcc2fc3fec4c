"""A relay in front of one broker, which a test advertises in its place."""

import contextlib
import socket
import socketserver
import threading
from collections.abc import Callable, Iterator
from typing import Any


def frames(connection: socket.socket) -> Iterator[bytes]:
    with contextlib.suppress(OSError), connection.makefile("rb") as stream:
        while len(size := stream.read(4)) == 4:
            yield size + stream.read(int.from_bytes(size))


class FrameRelay(socketserver.ThreadingTCPServer):
    """Each response of the API with this key goes through `change`, with its size and header. An empty result drops it."""

    daemon_threads = True

    def __init__(self, broker: str, api_key: int, change: Callable[[bytes], bytes]) -> None:
        super().__init__(("127.0.0.1", 0), socketserver.BaseRequestHandler)
        self.broker, self.api_key, self.change = broker, api_key, change
        self.address = f"127.0.0.1:{self.server_address[1]}"
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def server_close(self) -> None:
        self.shutdown()
        super().server_close()

    def respond(self, request: bytes, response: bytes) -> bytes:
        return self.change(response) if int.from_bytes(request[4:6]) == self.api_key else response

    def pass_on(self, request: bytes) -> bytes:
        return request

    def finish_request(self, client: Any, _: Any) -> None:
        requests = {}

        def forward(broker: socket.socket) -> None:
            with contextlib.suppress(OSError):
                for frame in frames(client):
                    requests[frame[8:12]] = frame
                    broker.sendall(self.pass_on(frame))
                broker.shutdown(socket.SHUT_RDWR)

        host, port = self.broker.rsplit(":", 1)
        with contextlib.suppress(OSError), socket.create_connection((host, int(port))) as broker:
            threading.Thread(target=forward, args=(broker,), daemon=True).start()
            for frame in frames(broker):
                client.sendall(self.respond(requests.pop(frame[4:8]), frame))
