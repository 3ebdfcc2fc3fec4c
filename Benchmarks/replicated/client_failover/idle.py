"""Connections that only exist, for `--idle-connections`."""

import resource
import socket
import ssl
from contextlib import ExitStack

from Harness.certificates import Authority
from Harness.raw import header

API_VERSIONS = 18


def open_idle(address: str, count: int, authority: Authority | None, stack: ExitStack) -> None:
    """Each has had a response, so the broker has accepted it."""
    host, port = address.rsplit(":", 1)
    request = header(API_VERSIONS, 0)
    tls = ssl.create_default_context(cafile=authority.certificate) if authority else None
    for _ in range(count):
        connection = stack.enter_context(socket.create_connection((host, int(port)), 30))
        if tls:
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            connection = stack.enter_context(tls.wrap_socket(connection, server_hostname=host))
        connection.sendall(len(request).to_bytes(4) + request)
        if not connection.recv(4096):
            raise ConnectionError(f"{address} closed an idle connection")


def allow_many_files() -> None:
    _, limit = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (limit, limit))
