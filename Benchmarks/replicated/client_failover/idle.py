"""Connections that only exist, for `--idle-connections`."""

import resource
import socket
from contextlib import ExitStack

from Harness.raw import header

API_VERSIONS = 18


def open_idle(address: str, count: int, stack: ExitStack) -> None:
    """Each has had a response, so the broker has accepted it."""
    host, port = address.rsplit(":", 1)
    request = header(API_VERSIONS, 0)
    for _ in range(count):
        connection = stack.enter_context(socket.create_connection((host, int(port)), 30))
        connection.sendall(len(request).to_bytes(4) + request)
        if not connection.recv(4096):
            raise ConnectionError(f"{address} closed an idle connection")


def allow_many_files() -> None:
    _, limit = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (limit, limit))
