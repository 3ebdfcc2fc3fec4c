"""What only the bed in containers has: data that stay, ports that may be taken, and volumes that cannot be written to."""

import os
import subprocess
import sys

import pytest

from beds import in_containers

pytestmark = [pytest.mark.timeout(900), pytest.mark.serial]
LISTEN = "import socket, time; held = socket.create_server(('127.0.0.1', int(input()))); print('listens', flush=True); time.sleep(600)"


@pytest.fixture
def bed(engine):
    project = f"apus-kept-{os.getpid()}"
    found = in_containers(engine, COMPOSE_PROJECT_NAME=project)
    yield found
    found.chaos("down")
    for volume in engine.docker("volume", "ls", "--quiet", "--filter", f"name={project}").stdout.split():
        engine.docker("volume", "rm", volume)


def test_data_stay(bed):
    bed.up("--keep")
    bed.apus("topic", "create", "kept")
    bed.apus("produce", "kept", input="a record\n")
    assert "must not be filled" in bed.refusal("fill-disk", "apus-1")
    bed.chaos("down")
    bed.up("--keep")
    assert bed.apus("consume", "kept", "--from-beginning", "--exit-at-end") == "a record\n"


def test_a_port_that_is_taken(bed):
    port = bed.environment["HTTP_PORT_2"]
    with subprocess.Popen([*bed.inside, sys.executable, "-c", LISTEN], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as listener:
        listener.stdin.write(f"{port}\n")
        listener.stdin.flush()
        assert listener.stdout.readline() == "listens\n"
        refusal = bed.refusal("up")
        listener.kill()
    assert f"port {port} is in use on this machine" in refusal
    assert "no test bed is up" in bed.refusal("status"), "nothing is left of it"


def test_a_volume_that_cannot_be_written_to(bed, engine):
    volume = f"{bed.environment['COMPOSE_PROJECT_NAME']}_apus-1"
    # An empty one would be given the owner that the directory has in the image.
    engine.docker("run", "--rm", "--user", "root", "--volume", f"{volume}:/held", "--entrypoint", "sh", "apus-bed-test", "-c",
                  "touch /held/somebody-elses; chown root /held; chmod 755 /held")
    refusal = bed.refusal("up", "--keep")
    assert "apus-1 is crash-looping" in refusal and "cannot open /var/lib/apus/.lock: permission denied" in refusal
