"""Follows Docs/tutorial.md in one shell, and checks the output that the page shows."""

import os
import signal
import socket
import subprocess
from contextlib import suppress

import pytest

from manual import check_output, script

PAGE, MARKER = "Docs/tutorial.md", "sh tutorial"


def follow_tutorial(apus, directory):
    # The ports are fixed, and the commands must not reach a cluster that is already running.
    for port in [*range(9092, 9098), *range(9644, 9647)]:
        try:
            socket.create_server(("127.0.0.1", port)).close()
        except OSError:
            pytest.skip(f"port {port} of the tutorial is in use")
    command = ["bash", "-euxo", "pipefail", "-c", script(PAGE, MARKER)]
    environment = {"PATH": f"{apus.parent}:/usr/bin:/bin", "HOME": str(directory)}
    with subprocess.Popen(
        command, cwd=directory, env=environment, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True, start_new_session=True
    ) as shell:
        try:
            output, _ = shell.communicate(timeout=240)
        finally:
            # A failed step leaves its nodes running.
            with suppress(ProcessLookupError):
                os.killpg(shell.pid, signal.SIGKILL)
    assert shell.returncode == 0, output
    check_output(PAGE, MARKER, output)
