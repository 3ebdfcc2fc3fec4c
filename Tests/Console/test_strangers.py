"""What comes to the console's port that is no page of its own."""

import http.client
import json
import os
import resource
import socket
import time

import pytest

from Harness.apus_process import Apus, apus


def get(cluster, path, **headers):
    connection = http.client.HTTPConnection(cluster.console.removeprefix("http://"), timeout=20)
    connection.putrequest("GET", path, skip_host="Host" in headers)
    for name, value in headers.items():
        connection.putheader(name, value)
    connection.endheaders()
    answer = connection.getresponse()
    body = answer.read().decode()
    connection.close()
    return answer.status, body


@pytest.mark.parametrize("path", ["/../../etc/passwd", "/%2e%2e/%2e%2e/etc/passwd", "/..%2f..%2fetc%2fpasswd", "//etc/passwd", "/index.html/..", "/app.js%00.html",
                                  "/api/../metrics/x", "/api/", "/api/nothing", "/" + "a" * 5000])
def test_paths_lead_nowhere_else(cluster, path):
    status, body = get(cluster, path)
    assert status in (400, 404) and "root:" not in body, (status, body)


def test_names_that_strangers_could_have(cluster):
    """A page of theirs, whose name they let lead here, would read what this console knows."""
    status, body = get(cluster, "/api/topics", Host="strangers.example")
    assert status == 421 and "console.hosts" in body
    assert get(cluster, "/api/topics", Host="localhost:1")[0] == 200


def test_pages_of_others_get_nothing(cluster):
    """They could not read the answers, but have the broker make them."""
    for path in ["/api/topics", "/flight", "/api/records?topic=orders&partition=0"]:
        status, body = get(cluster, path, **{"Sec-Fetch-Site": "cross-site"})
        assert status == 403 and "cross-site requests" in body
    # A link may lead here.
    assert get(cluster, "/", **{"Sec-Fetch-Site": "cross-site"})[0] == 200


def test_head_has_no_body(cluster):
    """One would be taken for the beginning of the next answer."""
    connection = http.client.HTTPConnection(cluster.console.removeprefix("http://"), timeout=20)
    for method in ["HEAD", "GET"]:
        connection.request(method, "/healthz")
        answer = connection.getresponse()
        body = answer.read()
        assert answer.status == 200 and (json.loads(body)["ready"] if method == "GET" else not body)
    connection.close()


def test_one_question_costs_no_more_than_some_megabytes(cluster):
    cluster.apus("topic", "create", "large", "--partitions", 1)
    cluster.wait_for_metadata()
    cluster.apus("produce", "large", input="".join(f"{number:03}{'x' * 65000}\n" for number in range(200)))
    offset = seen = 0
    while seen < 200:
        status, body = get(cluster, f"/api/records?topic=large&partition=0&limit=1000&offset={offset}")
        answer = json.loads(body)
        assert status == 200 and len(body) < 10 << 20 and answer["records"][0]["offset"] == offset
        seen, offset = seen + len(answer["records"]), answer["next"]
    assert offset == 200
    # Beyond the end there is nothing, and not the beginning again.
    assert json.loads(get(cluster, "/api/records?topic=large&partition=0&limit=10&offset=5000")[1])["records"] == []


def test_a_port_that_is_taken_is_found_before_the_data_is_touched(tmp_path):
    data = tmp_path / "data"
    with Apus(data, {"http.listener": ""}) as node:
        assert node.stop() == 0
    with socket.create_server(("127.0.0.1", 0)) as taken:
        # The command line's own variables are none of the broker's.
        done = apus("start", "--data", data, "--listen", "127.0.0.1:0", "--set", f"http.listener=127.0.0.1:{taken.getsockname()[1]}",
                    check=False, environment={"APUS_CONTEXT": "shop", "APUS_CONTEXTS": str(tmp_path / "none")})
    assert done.returncode == 69 and "http.listener" in done.stderr, done.stderr
    assert (data / ".kafka_cleanshutdown").exists()


def test_ten_thousand_connections(cluster):
    """They take nothing from Kafka's clients, only a bounded number of descriptors, and nothing for good."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    if hard < 11_000:
        pytest.skip(f"this process may have only {hard} files open")
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    host, port = cluster.console.removeprefix("http://").split(":")
    node, strangers = cluster.nodes[1], []
    before = len(os.listdir(f"/proc/{node.pid}/fd"))
    try:
        for _ in range(10_000):
            stranger = socket.socket()
            stranger.setblocking(False)
            stranger.connect_ex((host, int(port)))
            strangers.append(stranger)
        cluster.apus("produce", "orders", input="still here\n", bootstrap=node.address)
        assert len(os.listdir(f"/proc/{node.pid}/fd")) < before + 400
    finally:
        for stranger in strangers:
            stranger.close()
        resource.setrlimit(resource.RLIMIT_NOFILE, (soft, hard))
    deadline = time.monotonic() + 60
    while True:
        try:
            assert get(cluster, "/readyz")[0] == 200
            return
        except OSError:
            assert time.monotonic() < deadline, "the console did not come back"
