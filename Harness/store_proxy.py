"""An HTTP proxy on loopback, in front of an S3 server. It counts requests, and adds latency and faults."""

import contextlib
import http.client
import socket
import ssl
import threading
import time
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import BinaryIO, Self

from Harness.ports import free_ports


@dataclass
class Request:
    method: str
    target: str
    headers: http.client.HTTPMessage
    body: bytes


@dataclass
class Response:
    status: int
    body: bytes = b""
    headers: dict[str, str] = field(default_factory=dict)

    @classmethod
    def error(cls, status: int, code: str, message: str = "") -> Self:
        return cls(status, f'<?xml version="1.0"?>\n<Error><Code>{code}</Code><Message>{message}</Message></Error>'.encode())

    def encode(self) -> bytes:
        lines = "".join(f"{name}: {value}\r\n" for name, value in {"Content-Length": len(self.body), **self.headers}.items())
        return f"HTTP/1.1 {self.status} Status\r\n{lines}\r\n".encode() + self.body


def cut(connection: socket.socket) -> None:
    """Also wakes the thread that waits on it."""
    with contextlib.suppress(OSError):
        socket.socket.shutdown(connection, socket.SHUT_RDWR)


class StoreProxy:
    """A fault lasts until `heal`. Responses are copied without parsing, which keeps the proxy cheap."""

    def __init__(self, server_port: int, latency: float = 0, tls: ssl.SSLContext | None = None) -> None:
        self.server_port, self.tls = server_port, tls
        # Seconds added to each request.
        self.latency = latency
        # Bytes per second, for all request bodies together.
        self.uplink: float | None = None
        self._uplink_free_at = 0.0
        self.uplink_bytes = 0
        # Requests by method.
        self.counts: Counter[str] = Counter()
        self.connection_count = 0
        # Responds instead of the server, unless it returns None. An OSError closes the connection.
        self.intercept: Callable[[Request], Response | None] = lambda _: None
        [self.port] = free_ports(1)
        self.endpoint = f"{'https' if tls else 'http'}://127.0.0.1:{self.port}"
        self._listener: socket.socket | None = None
        self._clients: set[socket.socket] = set()
        self._lock, self._flowing = threading.Lock(), threading.Event()

    def __enter__(self) -> Self:
        self.heal()
        return self

    def __exit__(self, *_: object) -> None:
        self.go_down()
        self._flowing.set()

    def heal(self) -> None:
        self.intercept = lambda _: None
        self._flowing.set()
        if not self._listener:
            self._listener = socket.create_server(("127.0.0.1", self.port))
            threading.Thread(target=self._accept, args=[self._listener], daemon=True).start()

    def go_down(self) -> None:
        """Cuts all connections and refuses new ones."""
        listener, self._listener = self._listener, None
        for connection in [*([listener] if listener else []), *self._clients.copy()]:
            cut(connection)

    def hang(self) -> None:
        """Holds requests. They reach the server after `heal`, even if their client has given up."""
        self._flowing.clear()

    def throttle(self) -> None:
        self.intercept = lambda _: Response.error(503, "SlowDown", "Please reduce your request rate.")

    def deny(self) -> None:
        self.intercept = lambda _: Response.error(403, "AccessDenied", "Access Denied")

    def _accept(self, listener: socket.socket) -> None:
        with listener, contextlib.suppress(OSError):
            while True:
                client, _ = listener.accept()
                self.connection_count += 1
                threading.Thread(target=self._serve, args=[client], daemon=True).start()

    def _serve(self, client: socket.socket) -> None:
        with contextlib.suppress(OSError), contextlib.ExitStack() as stack:
            client = stack.enter_context(self.tls.wrap_socket(client, server_side=True) if self.tls else client)
            self._clients.add(client)
            stack.callback(self._clients.discard, client)
            server = stack.enter_context(socket.create_connection(("127.0.0.1", self.server_port)))
            copier = threading.Thread(target=self._copy, args=[server, client], daemon=True)
            copier.start()
            stack.callback(copier.join)
            for connection in (client, server):
                stack.callback(cut, connection)
                connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            reader = stack.enter_context(client.makefile("rb"))
            while self._listener and (line := reader.readline()).endswith(b" HTTP/1.1\r\n"):
                method, target, _ = line.decode().split()
                headers = http.client.parse_headers(reader)
                request = Request(method, target, headers, self._receive(reader, int(headers.get("Content-Length", 0))))
                with self._lock:
                    self.counts[method] += 1
                time.sleep(self.latency)
                self._flowing.wait()
                if response := self.intercept(request):
                    client.sendall(response.encode())
                else:
                    server.sendall(line + "".join(f"{name}: {value}\r\n" for name, value in headers.items()).encode() + b"\r\n")
                    server.sendall(request.body)

    def _receive(self, reader: BinaryIO, count: int) -> bytes:
        body = bytearray()
        while (rate := self.uplink) and (chunk := reader.read(min(count - len(body), 16_384))):
            body += chunk
            with self._lock:
                self.uplink_bytes += len(chunk)
                due = self._uplink_free_at = max(self._uplink_free_at, time.monotonic() - 0.01) + len(chunk) / rate
            time.sleep(max(0, due - time.monotonic()))
        return bytes(body) + reader.read(count - len(body))

    @staticmethod
    def _copy(server: socket.socket, client: socket.socket) -> None:
        buffer = memoryview(bytearray(1 << 20))
        with contextlib.suppress(OSError):
            while count := server.recv_into(buffer):
                client.sendall(buffer[:count])
        cut(client)
