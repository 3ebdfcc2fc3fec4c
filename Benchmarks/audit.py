"""Measures what the audit log costs, with access to topics included.

Two brokers with otherwise default settings take turns, under the load of `validation`. Each turn has a new connection, and so a line.
"""

import tempfile

from Benchmarks import conditions
from Benchmarks.validation import parse_options, throughput
from Harness.cluster import Cluster

AUDITED = {"audit.log.enable": "true", "audit.log.topic.access.enable": "true"}


def main() -> None:
    options = parse_options(__doc__, "audit.md")
    root = conditions.data_root(options.directory, needs_disk=True)
    with (
        tempfile.TemporaryDirectory(dir=root) as directory,
        Cluster(f"{directory}/off", 1) as off,
        Cluster(f"{directory}/on", 1, AUDITED) as on,
    ):
        for cluster in off, on:
            cluster.apus("topic", "create", "t", "--partitions", 1)
        lines = throughput(off, on, options.rounds)
        if "topic:t" not in on.apus("audit", "--kind", "access").stdout:
            raise RuntimeError("the audit log did not record the load")
    print("\n".join(lines))
    options.output.write_text("\n".join(conditions.header("Audit log", conditions.own_command(), root) + lines) + "\n")


if __name__ == "__main__":
    main()
