"""Starts a node, stalls clients against it, and prints the node's peak memory for each kind of stall."""

import argparse
import sys
import tempfile
from pathlib import Path

from Harness import apus_process
from Harness.stalled_clients import KILL_ABOVE_MIB, STALLS, peak_mib


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--binary", type=Path, default=apus_process.BINARY, help="the apus executable")
    parser.add_argument("--clients", type=int, default=25, help="the number of stalled clients")
    parser.add_argument("--seconds", type=float, default=10, help="how long the clients stay after another client was served")
    arguments = parser.parse_args()
    if not arguments.binary.is_file():
        sys.exit(f"{arguments.binary} is missing: build it with `make build`")
    apus_process.BINARY = apus_process.Apus.binary = arguments.binary.resolve()
    for kind in STALLS:
        with tempfile.TemporaryDirectory() as directory:
            peak = peak_mib(Path(directory) / "data", kind, arguments.clients, arguments.seconds)
        note = f" (stopped above {KILL_ABOVE_MIB} MiB)" if peak > KILL_ABOVE_MIB else ""
        print(f"{kind}: {arguments.clients} clients, peak RSS {peak} MiB{note}", flush=True)


if __name__ == "__main__":
    main()
