"""The JSON of /readyz, which probes and scripts read."""

import json
import time
import urllib.error
import urllib.request

from Harness.apus_process import Apus
from Harness.ports import free_ports


def readiness(port):
    deadline = time.monotonic() + 30
    while True:
        try:
            response = urllib.request.urlopen(f"http://127.0.0.1:{port}/readyz", timeout=20)
        except urllib.error.HTTPError as error:
            response = error
        except OSError:
            assert time.monotonic() < deadline, "the HTTP listener did not open"
            time.sleep(0.05)
            continue
        with response:
            report = json.load(response)
            return response.status, report["state"], report["message"]


def test_a_ready_node(start):
    (port,) = free_ports(1)
    start({"http.listener": f"127.0.0.1:{port}"})
    assert readiness(port) == (200, "serves", "ready")


def test_a_node_without_a_quorum(tmp_path):
    http, client, controller, absent = free_ports(4)
    settings = {
        "node.id": 1,
        "http.listener": f"127.0.0.1:{http}",
        "listeners": f"PLAINTEXT://127.0.0.1:{client},CONTROLLER://127.0.0.1:{controller}",
        "controller.listener.names": "CONTROLLER",
        "controller.quorum.voters": f"1@127.0.0.1:{controller},2@127.0.0.1:{absent}",
    }
    node = Apus(tmp_path, settings, listen=None).spawn()
    try:
        assert readiness(http) == (503, "waits for a majority of the controllers", "waiting for the controller quorum")
    finally:
        node.kill()
