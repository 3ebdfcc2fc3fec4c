"""The bed without Docker: three processes, each in a network namespace of its own, on the bridge of Harness/lab.py. This machine
is the client: it has an interface on the same bridge, the only thing of its own network that is touched."""

import contextlib
import json
import os
import shutil
import signal
import subprocess
from pathlib import Path

from bed.commands import Refusal, run
from Harness import lab

ROOT = Path(__file__).resolve().parents[2]
DIRECTORY = Path(os.environ.get("BED_DIRECTORY", ROOT / "apus-bed"))
BINARY = Path(os.environ.get("BROKER_BINARY", ROOT / ".build/release/apus")).absolute()
LIBRARY = ROOT / ".build/image/faults.so"
DISK = "1g"
SECURITY = DIRECTORY.absolute() / "security"


class Node:
    has_own_disk = True

    def __init__(self, number, network, secure=False, zones=False):
        self.name, self.network = f"apus-{number}", network
        self.address = network.address(number)
        self.inside = network.inside(number)
        self.disk = DIRECTORY / self.name
        self.pid_file, self.log_file = (DIRECTORY / f"{self.name}.{suffix}" for suffix in ["pid", "log"])
        voters = ",".join(f"{node}@{network.address(node)}:9093" for node in range(1, network.count + 1))
        self.environment = {
            "APUS_PROCESS_ROLES": "broker,controller", "APUS_NODE_ID": str(number), "APUS_CONTROLLER_QUORUM_VOTERS": voters,
            "APUS_CONTROLLER_LISTENER_NAMES": "CONTROLLER",
            "APUS_LISTENERS": f"PLAINTEXT://{self.address}:9092,CONTROLLER://{self.address}:9093",
            "APUS_DEFAULT_REPLICATION_FACTOR": "3", "APUS_MIN_INSYNC_REPLICAS": "2",
            "APUS_LOG_DIRS": str(self.disk), "FAULTS": str(DIRECTORY / f"{self.name}.faults"),
        }
        if zones:
            self.environment |= {
                "BED_ZONES": "1", "APUS_BROKER_RACK": "abc"[number - 1], "APUS_MIN_INSYNC_RACKS": "2", "APUS_LEADER_RACKS": "a,b"}
        self.arguments = ["--config", str(SECURITY / f"node-{number}/server.properties")] if secure else []
        if secure:
            del self.environment["APUS_LISTENERS"]

    @property
    def reached_at(self):
        return self.address, 9092

    @property
    def process(self):
        """Its number, or None. That of an earlier run may belong to somebody else by now."""
        try:
            pid = int(self.pid_file.read_text())
            return pid if os.readlink(f"/proc/{pid}/cwd") == str(self.disk) else None
        except OSError:
            return None

    @property
    def state(self):
        if not (pid := self.process):
            return "stopped"
        try:
            # The state stands behind the name, which is in brackets.
            letter = Path(f"/proc/{pid}/stat").read_text().rsplit(") ", 1)[1][0]
        except OSError:
            # It has ended just now.
            return "stopped"
        return {"T": "paused", "Z": "stopped"}.get(letter, "running")

    def shell(self, script, *arguments):
        return run(*self.inside, "sh", "-euc", script, "sh", *arguments, environment={**os.environ, **self.environment}).stdout

    def on_disk(self, script):
        return run("sh", "-euc", f"cd '{self.disk}'; {script}").stdout

    def kill(self):
        os.kill(self.process, signal.SIGKILL)

    def pause(self):
        os.kill(self.process, signal.SIGSTOP)

    def resume(self):
        os.kill(self.process, signal.SIGCONT)

    def start(self):
        inherited = {key: value for key, value in os.environ.items() if not key.startswith("APUS_")}
        # Gone after a restart, as in a container.
        Path(self.environment["FAULTS"]).unlink(missing_ok=True)
        with open(self.log_file, "a") as log:
            process = subprocess.Popen(
                [*self.inside, str(BINARY), "start", *self.arguments], cwd=self.disk, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                start_new_session=True, env={**inherited, **self.environment, "LD_PRELOAD": str(LIBRARY)})
        self.pid_file.write_text(str(process.pid))

    def log(self):
        return "\n".join(self.log_file.read_text().splitlines()[-5:])


class Processes:
    def __init__(self, about):
        self.network = lab.Lab(3, about["prefix"], about["network"])
        self.secure = about.get("secure", False)
        self.nodes = {node.name: node for node in (Node(number, self.network, self.secure, about.get("zones")) for number in (1, 2, 3))}

    @classmethod
    def find(cls):
        """The bed that is up, or None."""
        about = DIRECTORY / "bed.json"
        return cls(json.loads(about.read_text())) if about.exists() else None

    def client(self, *command):
        """The command as it is to be run to reach the cluster."""
        bootstrap = ",".join(f"{node.address}:9092" for node in self.nodes.values())
        login = [f"APUS_COMMAND_CONFIG={SECURITY}/client.properties"] if self.secure else []
        return ["env", f"APUS_BOOTSTRAP={bootstrap}", *login, f"PATH={BINARY.parent}:{os.environ['PATH']}", *command]

    @classmethod
    def up(cls, secure=False, zones=False):
        if reason := lab.unavailable():
            raise Refusal(f"cannot start a test bed without Docker on this machine: {reason}")
        if not BINARY.exists():
            raise Refusal(f"{BINARY} is missing: build it with `make build`")
        run(ROOT / "Docker/stage", environment={**os.environ, "BROKER_BINARY": str(BINARY)})
        if DIRECTORY.exists():
            raise Refusal(f"{DIRECTORY} exists but is not a test bed: remove it, or set another path in BED_DIRECTORY")
        DIRECTORY.mkdir(parents=True)
        about = {"prefix": f"apusbed{os.getpid()}-", "network": lab.free_network(), "secure": secure, "zones": zones}
        (DIRECTORY / "bed.json").write_text(json.dumps(about))
        bed = cls(about)
        try:
            bed.begin()
        except BaseException as error:
            bed.down()
            raise Refusal(str(error)) if isinstance(error, RuntimeError) else error
        return bed

    def begin(self):
        self.network.up()
        self.network.join()
        if self.secure:
            run(BINARY, "security", "init", SECURITY, *(f"--node={node.address}" for node in self.nodes.values()))
        for node in self.nodes.values():
            node.disk.mkdir()
            run("mount", "-t", "tmpfs", "-o", f"size={DISK}", "apus-bed", node.disk)
            node.start()
        with open(DIRECTORY / "client.log", "w") as log:
            client = subprocess.Popen(
                self.client(str(ROOT / "Docker/bed/orders")), stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True)
        (DIRECTORY / "client.pid").write_text(str(client.pid))

    def down(self):
        with contextlib.suppress(OSError):
            os.killpg(int((DIRECTORY / "client.pid").read_text()), signal.SIGKILL)
        for number, node in enumerate(self.nodes.values(), 1):
            # The node, and what delays its packets.
            for process in run("ip", "netns", "pids", self.network.name(number), check=False).stdout.split():
                os.kill(int(process), signal.SIGKILL)
            if os.path.ismount(node.disk):
                run("umount", "--lazy", node.disk)
        self.network.down()
        shutil.rmtree(DIRECTORY)

    @property
    def login(self):
        """The command that gives this machine the admin's credentials for a secured bed."""
        return f"export APUS_COMMAND_CONFIG={SECURITY}/client.properties"

    @property
    def orders(self):
        """What shows the orders that flow."""
        return f"tail --follow --lines 5 {DIRECTORY / 'client.log'}"
