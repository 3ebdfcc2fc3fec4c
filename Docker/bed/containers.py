"""The bed of compose.yml: what `Docker/chaos` finds by its labels, whichever project and file it was started by."""

import json
import os
import re
import shutil
from pathlib import Path

from bed.commands import Refusal, run

DIRECTORY = Path(__file__).resolve().parents[1]
DOCKER = os.environ.get("DOCKER", "docker")
IMAGE = os.environ.get("BED_IMAGE", "apus-bed")


def compose(project, files, *arguments):
    """Compose of either generation."""
    plugin = run(DOCKER, "compose", "version", check=False).returncode == 0
    options = [option for file in files for option in ("-f", file)]
    return run(*([DOCKER, "compose"] if plugin else ["docker-compose"]), "-p", project, *options, *arguments)


class Node:
    def __init__(self, about, disks):
        self.id, self.disks = about["Id"], disks
        self.name = about["Config"]["Labels"]["com.docker.compose.service"]
        self.environment = dict(pair.split("=", 1) for pair in about["Config"]["Env"])

    @property
    def address(self):
        """Asked for each time: a container that was started again may have another."""
        return run(DOCKER, "inspect", "--format", "{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}", self.id).stdout.strip()

    @property
    def has_own_disk(self):
        return self.disks is not None

    @property
    def reached_at(self):
        """Where clients of this machine are told to come to; None for a controller, which has none."""
        found = re.search(r"HOST://([^:,]*):(\d+)", self.environment.get("APUS_ADVERTISED_LISTENERS", ""))
        return found and (found[1], int(found[2]))

    @property
    def state(self):
        found = run(DOCKER, "inspect", "--format", "{{.State.Status}}", self.id).stdout.strip()
        return {"exited": "stopped", "created": "stopped", "restarting": "crash-looping"}.get(found, found)

    def shell(self, script, *arguments):
        """Runs it as root where the node is: on its network, and with its environment."""
        return run(DOCKER, "exec", "--user", "root", self.id, "sh", "-euc", script, "sh", *arguments).stdout

    def on_disk(self, script):
        """Runs it in the directory of the node's data, whether the node runs or not."""
        if not self.has_own_disk:
            raise Refusal(f"{self.name} uses the host's disk, which must not be filled: "
                          "`Docker/chaos down` and `Docker/chaos up` give each node its own small disk")
        return run(DOCKER, "exec", "--user", "root", self.disks, "sh", "-euc", f"cd /disks/{self.name}; {script}").stdout

    def kill(self):
        run(DOCKER, "kill", self.id)

    def pause(self):
        run(DOCKER, "pause", self.id)

    def resume(self):
        run(DOCKER, "unpause", self.id)

    def start(self):
        # Not `start`, which leaves alone what Docker itself starts again, ever later the oftener it ended.
        run(DOCKER, "restart", self.id)

    def log(self):
        done = run(DOCKER, "logs", "--tail", "5", self.id, check=False)
        return (done.stdout + done.stderr).strip()


class Containers:
    def __init__(self, found):
        by_role = {about["Config"]["Labels"]["apus.bed"]: about for about in found}
        disks = by_role["disks"]["Id"] if "disks" in by_role else None
        nodes = [Node(about, disks) for about in found if about["Config"]["Labels"]["apus.bed"] == "node"]
        self.nodes = {node.name: node for node in sorted(nodes, key=lambda node: node.name)}
        self.client_id = by_role["client"]["Id"]
        labels = by_role["client"]["Config"]["Labels"]
        self.project, self.files = (labels[f"com.docker.compose.project{suffix}"] for suffix in ["", ".config_files"])

    @classmethod
    def find(cls):
        """The bed that is up, or None."""
        if not shutil.which(DOCKER):
            return None
        project = os.environ.get("COMPOSE_PROJECT_NAME")
        label = ["--filter", f"label=com.docker.compose.project={project}"] if project else []
        # Without an engine that answers there is none, either.
        listed = run(DOCKER, "ps", "--all", "--quiet", "--filter", "label=apus.bed", *label, check=False).stdout.split()
        found = json.loads(run(DOCKER, "inspect", *listed).stdout) if listed else []
        projects = {about["Config"]["Labels"]["com.docker.compose.project"] for about in found}
        if len(projects) > 1:
            raise Refusal(f"several test beds are up: select one with COMPOSE_PROJECT_NAME={' or '.join(sorted(projects))}")
        return cls(found) if found else None

    @classmethod
    def up(cls, keep=False, secure=False, floating=False, zones=False):
        """`keep`: with the data in volumes that stay, not on small disks."""
        if run(DOCKER, "info", check=False).returncode != 0:
            raise Refusal("cannot reach a container engine: start Docker, or run without it using `Docker/chaos up --local`")
        if run(DOCKER, "image", "inspect", IMAGE, check=False).returncode != 0:
            raise Refusal(f"image {IMAGE} not found: `make image` builds it")
        project = os.environ.get("COMPOSE_PROJECT_NAME", "apus")
        files = [DIRECTORY / "compose.yml", *([] if keep else [DIRECTORY / "small-disks.yml"])]
        if secure:
            files.append(DIRECTORY / "secure.yml")
        if floating:
            files.append(DIRECTORY / "floating.yml")
        if zones:
            files.append(DIRECTORY / "zones.yml")
        try:
            compose(project, files, "up", "--detach", "--no-build")
        except Refusal as refusal:
            compose(project, files, "down", "--timeout", "0")
            if taken := re.search(r":(\d+): bind: address already in use|:(\d+) failed: port is already allocated", str(refusal)):
                raise Refusal(f"port {taken[1] or taken[2]} is in use on this machine: free it or choose another port; "
                              "Docker/compose.yml names the variables (BROKER_PORT_1, HTTP_PORT_1, ...)") from None
            raise
        return cls.find()

    def down(self):
        # A clean stop serves only data that stay.
        quick = ["--timeout", "0"] if all(node.has_own_disk for node in self.nodes.values()) else []
        compose(self.project, self.files.split(","), "--profile", "observe", "--profile", "s3", "down", *quick)

    def client(self, *command):
        """The command as it is to be run to reach the cluster."""
        return [DOCKER, "exec", "--interactive", self.client_id, *command]

    @property
    def login(self):
        """The commands that give this machine the admin's credentials for a secured bed."""
        cat = f"{DOCKER} exec {self.client_id[:12]} cat /etc/apus/security"
        return (f"{cat}/ca.crt > bed-ca.crt\n"
                f"  export APUS_TLS_CA=$PWD/bed-ca.crt APUS_USERNAME=admin APUS_PASSWORD=$({cat}/admin.password)")

    @property
    def orders(self):
        """What shows the orders that flow."""
        return f"{DOCKER} logs --follow --tail 5 {self.client_id[:12]}"
