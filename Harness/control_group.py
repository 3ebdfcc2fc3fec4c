"""A new cgroup in every hierarchy. Needs root."""

import os
import secrets
from pathlib import Path
from typing import Self

from Harness.waiting import wait_until

MOUNT = Path("/sys/fs/cgroup")
IS_VERSION_2 = (MOUNT / "cgroup.controllers").exists()


class ControlGroup:
    """It is below this process's own. With version 2 it is beside it, because a group with processes cannot limit its children."""

    def __init__(self) -> None:
        name = f"apus-{secrets.token_hex(4)}"
        self.paths: list[Path] = []
        for line in Path("/proc/self/cgroup").read_text().splitlines():
            _, controllers, own = line.split(":", 2)
            root = MOUNT if IS_VERSION_2 else MOUNT / (controllers.removeprefix("name=") or "unified")
            parent = root / (os.path.dirname(own) if IS_VERSION_2 else own)[1:]
            if parent.is_dir():
                self.paths.append(parent / name)
        moves = "".join(f"echo $$ >'{path}/cgroup.procs'; " for path in self.paths)
        # What a command begins with to run in it.
        self.inside = ["sh", "-ec", f'{moves}exec "$@"', "sh"]

    def files(self, *names: str) -> list[Path]:
        return [path / name for path in self.paths for name in names if (path / name).exists()]

    def __enter__(self) -> Self:
        for path in self.paths:
            path.mkdir()
        for file in [] if IS_VERSION_2 else self.files("cpuset.cpus", "cpuset.mems"):
            file.write_text((file.parents[1] / file.name).read_text())
        return self

    def __exit__(self, *_: object) -> None:
        wait_until(self.remove, "the cgroup's processes have ended")

    def remove(self) -> bool:
        try:
            for path in self.paths:
                for directory, _, _ in os.walk(path, topdown=False):
                    os.rmdir(directory)
        except OSError:
            return False
        return True
