"""Ports for nodes that must know their address before they start, and keep it across restarts."""

import itertools
import socket

# Below the kernel's ephemeral range, so that no outgoing connection takes the port of a stopped node.
FIRST, END, BLOCK = 10_000, 32_000, 500


def claim_block() -> tuple[socket.socket, range]:
    """Reserves a block of ports among concurrent test processes, by holding its first port."""
    for first in range(FIRST, END, BLOCK):
        try:
            return socket.create_server(("127.0.0.1", first)), range(first + 1, first + BLOCK)
        except OSError:
            continue
    raise RuntimeError(f"no free block of ports between {FIRST} and {END}")


_claim, _block = claim_block()
_candidates = itertools.cycle(_block)


def is_free(port: int) -> bool:
    try:
        socket.create_server(("127.0.0.1", port)).close()
    except OSError:
        return False
    return True


def free_ports(count: int) -> list[int]:
    """Unused ports. A port is handed out again only after all others of this process's block."""
    ports = list(itertools.islice(filter(is_free, itertools.islice(_candidates, len(_block))), count))
    assert len(ports) == count, f"fewer than {count} free ports in {_block}"
    return ports
