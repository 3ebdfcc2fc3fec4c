"""Runs a page's `sh example` blocks, which need more than a plain broker. The test sets the stage for each:

    with Examples("Docs/zones.md", tmp_path, cluster.bootstrap, {"kafka-1:9093": cluster.bootstrap}) as page:
        page.run()

Leaving the `with` checks that every block ran.
"""

import os
import re
import signal
import subprocess
import tempfile
from contextlib import ExitStack, suppress

import pytest

from Harness.apus_process import BINARY
from Harness.ports import is_free
from Harness.waiting import wait_until
from manual import check_block, with_output

# No test may reach these.
ELSEWHERE = re.compile(r"s3://|(example\.com|kafka-1|shop-1|\ba):\d")


def skip_if_in_use(*ports):
    """Examples with fixed ports must not reach a cluster that is already running."""
    for port in ports:
        if not is_free(port):
            pytest.skip(f"port {port} is in use")


class Examples:
    def __init__(self, page, directory, bootstrap=None, names=None, **variables):
        """`names` maps the page's addresses and paths to the test's. The blocks run in `directory`, which is also their home."""
        self.page, self.directory, self.names = page, directory, dict(names or {})
        self.remaining, self.stack = with_output(page, "sh example"), ExitStack()
        self.variables = {name: value for name, value in os.environ.items() if name not in ("APUS_BOOTSTRAP", "XDG_CONFIG_HOME")}
        self.variables |= {"PATH": f"{BINARY.parent}:{os.environ['PATH']}", "HOME": directory}
        self.variables |= ({"APUS_BOOTSTRAP": bootstrap} if bootstrap else {}) | variables

    def __enter__(self):
        return self

    def __exit__(self, kind, *_):
        self.stack.close()
        assert kind or not self.remaining, f"{self.page} has blocks that did not run: {self.remaining}"

    def run(self, until=None, **variables):
        """Runs the next block, checks the `output` block after it, and returns its stdout and stderr.

        Every command must succeed. A block that starts a server keeps running once it has printed `until`.
        """
        commands, expected = self.remaining.pop(0)
        for name, value in self.names.items():
            commands = commands.replace(name, str(value))
        assert not ELSEWHERE.search(commands), commands
        log = self.stack.enter_context(tempfile.TemporaryFile("a+"))  # noqa: SIM115 - the stack closes it
        shell = subprocess.Popen(
            ["bash", "-euo", "pipefail", "-c", commands], cwd=self.directory, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
            env={name: str(value) for name, value in (self.variables | variables).items()}, start_new_session=True)
        self.stack.callback(self.end, shell)

        def printed():
            log.seek(0)
            return log.read()

        wait_until(lambda: shell.poll() is not None or until and until in printed(), f"the end of {commands}", 180)
        output = printed()
        print(f"{commands}{output}")
        assert shell.returncode == (None if until else 0), f"exit {shell.returncode}"
        check_block(self.page, commands, expected, output)
        return output

    @staticmethod
    def end(shell):
        with suppress(ProcessLookupError):
            os.killpg(shell.pid, signal.SIGKILL)
        shell.wait()
