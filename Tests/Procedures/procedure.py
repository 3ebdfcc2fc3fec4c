"""Runs one section of Docs/procedures.md against real nodes, while `apus verify` writes to them.

A section marks its commands as `sh procedure` blocks. Its test calls `run` once for each block, and does the physical steps in between:

    with Cluster(tmp_path, 4) as cluster, Procedure("Decommission a broker", cluster, NODE=4) as procedure:
        procedure.run()
        cluster.nodes[4].stop()
        procedure.run()

Leaving the `with` checks that every block ran, that the cluster accepts writes, and that `apus verify` found every acknowledged record.
"""

import json
import os
import subprocess
import tempfile
from contextlib import ExitStack
from pathlib import Path

from Harness.apus_process import BINARY, apus
from manual import section_blocks

PAGE = "Docs/procedures.md"
MARKER = "sh procedure"
TOPIC = "apus-verify"


class Procedure:
    def __init__(self, heading, cluster, verify=(), bootstrap=None, tolerates=(), **variables):
        """
        verify: more arguments for `apus verify`, such as ["--replication-factor", 1].
        bootstrap: the servers for the commands and for `apus verify`; by default, all nodes of the cluster.
        tolerates: counts in the report of `apus verify` that may be above 0, such as "failed". Check them in `report`.
        variables: shell variables for the blocks.
        """
        self.heading, self.cluster, self.tolerates = heading, cluster, set(tolerates)
        self.verify_arguments = [str(argument) for argument in verify]
        self.remaining = section_blocks(PAGE, heading, MARKER)
        assert self.remaining, f"{PAGE} has no `{MARKER}` block under {heading!r}"
        self.variables = {
            **os.environ, "PATH": f"{BINARY.parent}:{os.environ['PATH']}", "APUS_BOOTSTRAP": bootstrap or cluster.bootstrap, **variables
        }
        self.report = None

    def __enter__(self):
        with ExitStack() as stack:
            self.directory = Path(stack.enter_context(tempfile.TemporaryDirectory()))
            self.variables["APUS_CONTEXTS"] = self.directory / "contexts.json"
            self.verify_log = self.directory / "verify.log"
            command = [BINARY, "verify", TOPIC, "--json", "--partitions", "4", "--rate", "40", "--duration", "1h", "--timeout", "3m"]
            command += ["--bootstrap", self.variables["APUS_BOOTSTRAP"], *self.verify_arguments]
            log = stack.enter_context(self.verify_log.open("w"))
            self.verify = stack.enter_context(subprocess.Popen(command, stdout=subprocess.PIPE, stderr=log, text=True))
            stack.callback(self.verify.kill)
            self.wait_for_writes()
            self.stack = stack.pop_all()
        return self

    def __exit__(self, kind, *_):
        with self.stack:
            if kind is None:
                assert not self.remaining, f"{self.heading!r} has blocks that did not run: {self.remaining}"
                if self.report is None:
                    self.finish_verify()

    def run(self, timeout=180, **variables):
        """Runs the next block and returns its stdout and stderr. Every command must succeed. Variables carry over to later blocks."""
        assert self.remaining, f"{self.heading!r} has no more blocks"
        block, saved = self.remaining.pop(0), self.directory / "variables"
        environment = {name: str(value) for name, value in (self.variables | variables).items()}
        done = subprocess.run(
            ["bash", "-aeuo", "pipefail", "-c", f"{block}env -0 >'{saved}'"], cwd=self.directory, env=environment, text=True,
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=timeout, check=False)
        assert done.returncode == 0, f"exit {done.returncode} of:\n{block}\n{done.stdout}\n{self.cluster.logs()}"
        self.variables = dict(entry.split("=", 1) for entry in saved.read_text().split("\0") if entry)
        return done.stdout

    def end_offsets(self):
        """{partition: offset} of the topic of `apus verify`; empty while a partition is unavailable."""
        done = apus("topic", "offsets", TOPIC, "--json", "--timeout", "5s", "--bootstrap", self.variables["APUS_BOOTSTRAP"], check=False)
        return {} if done.returncode else {each["partition"]: each["end"] for each in json.loads(done.stdout)}

    def wait_for_writes(self):
        """Returns when every partition has committed a record of `apus verify` since this call."""
        before = {}

        def has_advanced():
            assert self.verify.poll() is None, f"apus verify exited with {self.verify.returncode}:\n{self.verify_log.read_text()}"
            now = self.end_offsets()
            return bool(now) and all([offset > before.setdefault(partition, offset) for partition, offset in now.items()])

        self.cluster.wait_until(has_advanced, "apus verify writes to every partition", timeout=120)

    def finish_verify(self):
        """Stops `apus verify`, checks its report and returns it. Call this early if the procedure ends the cluster that it writes to."""
        self.wait_for_writes()
        self.verify.terminate()
        output = self.verify.communicate(timeout=240)[0]
        assert output, f"apus verify exited with {self.verify.returncode}:\n{self.verify_log.read_text()}"
        self.report = json.loads(output)
        faults = {key for key in ("failed", "lost", "duplicated", "reordered", "unread") if self.report[key]}
        details = f"{self.report}\n{self.verify_log.read_text()}\n{self.cluster.logs()}"
        assert self.report["acknowledged"] > 0 and faults <= self.tolerates, details
        assert self.verify.returncode == 0 or faults - {"failed"}, details
        return self.report
