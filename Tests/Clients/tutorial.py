"""Follows Docs/tutorial.md in one shell, and checks the output that the page shows."""

import os
import signal
import subprocess
from contextlib import suppress

from examples import skip_if_in_use
from manual import check_output, script

PAGE, MARKER = "Docs/tutorial.md", "sh tutorial"


def follow_tutorial(apus, directory):
    skip_if_in_use(*range(9092, 9098), *range(9644, 9647))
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
