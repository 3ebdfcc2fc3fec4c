"""A survivor takes over a lost broker's address, and resets its connections."""

import subprocess
from pathlib import Path

import pytest
from confluent_kafka import Producer

from floating import FloatingCluster, hosts, only_with
from Harness.lab import run
from Harness.probe import read_all
from Harness.raw import api_versions
from Harness.waiting import wait_until


@pytest.fixture
def lab():
    with hosts(3) as made:
        yield made


def set_lost(cluster, node, fault, is_lost):
    lab = cluster.lab
    if fault == "freeze":
        (cluster.nodes[node].pause if is_lost else cluster.nodes[node].resume)()
    elif fault == "unplug":
        run("ip", "-n", lab.name("sw"), "link", "set", f"p{node}", *(["nomaster"] if is_lost else ["master", "br0"]))
    else:
        others = ",".join(lab.address(other) for other in cluster.nodes if other != node)
        for chain, side in ("INPUT", "-s"), ("OUTPUT", "-d"):
            run(*lab.inside(node), "iptables", "-w", "-A" if is_lost else "-D", chain, side, others, "-j", "DROP")


@pytest.mark.parametrize(
    "fault, is_controller, ipv6", [("unplug", True, False), ("freeze", False, True), ("only clients reach it", False, False)]
)
def test_only_the_lost_brokers_connections_are_reset(tmp_path, lab, fault, is_controller, ipv6):
    def send(number):
        producer.produce("t", str(number), on_delivery=lambda error, _: errors.append(error))
        assert producer.flush(90) == 0

    with FloatingCluster(tmp_path, lab, {"client.prompt.enable": "false"}, ipv6) as cluster:
        lost = cluster.controller() if is_controller else cluster.controller() % 3 + 1
        heir, third = lost % 3 + 1, (lost + 1) % 3 + 1
        cluster.apus("topic", "create", "t", "--replica-assignment", f"{lost}:{heir}:{third}")
        doomed, spared = [cluster.idle_connection(lost) for _ in range(250)], [cluster.idle_connection(node) for node in (heir, third)]
        bootstrap, errors = ",".join(cluster.endpoints.values()), []
        producer = Producer({"bootstrap.servers": bootstrap, "enable.idempotence": True, "socket.timeout.ms": 300_000})
        send(0)
        cluster.let_heirs_copy()
        set_lost(cluster, lost, fault, True)
        send(1)
        for connection in doomed:
            with connection, pytest.raises(ConnectionResetError):
                connection.socket.recv(1)
        cluster.wait_for_heir(lost, heir)
        assert all(map(api_versions, spared)) and cluster.placement(lost, heir) == (heir, "held")
        set_lost(cluster, lost, fault, False)
        cluster.wait_healthy(90)
        cluster.idle_connection(lost).close()
        assert cluster.holders(lost) == [lost] and errors == [None, None] and read_all(bootstrap, "t", 0) == [(0, 0), (1, 1)]
        story = cluster.apus("cluster", "explain", "t", 0).stdout
        steps = [f"{cluster.ips[lost]} of broker {lost} moves to broker {holder}" for holder in (heir, lost)]
        assert story.index(steps[0]) < story.rindex(steps[1]) < story.rindex(f"broker {lost} was unfenced")


def test_a_restart_beside_an_heir_and_of_the_whole_cluster(tmp_path, lab):
    with FloatingCluster(tmp_path, lab, {"metadata.log.max.record.bytes.between.snapshots": 100}) as cluster:
        assert cluster.nodes[1].stop() == 0
        cluster.wait_for_heir(1, 2)
        assert launch(cluster.nodes[1], "config", "check").returncode == 0
        cluster.start(1)
        cluster.idle_connection(1).close()
        cluster.nodes[1].kill()
        cluster.wait_for_heir(1, 2)
        cluster.end()
        for node in [cluster.nodes[number].spawn() for number in (1, 3)]:
            node.wait_until_ready(90)
        # Whichever was unfenced first.
        cluster.wait_for_heir(2, wait_until(lambda: set(cluster.holders(2)) - {2}, "the missing broker has an heir", 60).pop())
        cluster.idle_connection(1).close()
        twin = cluster.nodes[2]
        twin.settings = {key: str(value).replace(cluster.ips[2], cluster.ips[1]) for key, value in twin.settings.items()}
        expect_refusal(twin, "it belongs to broker 1")


@pytest.mark.long
def test_the_second_heir_takes_over_from_one_that_is_lost_too(tmp_path):
    with hosts(5) as lab, FloatingCluster(tmp_path, lab) as cluster:
        connection = cluster.idle_connection(1)
        cluster.let_heirs_copy()
        for node in 1, 2:
            set_lost(cluster, node, "unplug", True)
        with pytest.raises(ConnectionResetError):
            connection.socket.recv(1)
        for owner in 1, 2:
            cluster.wait_for_heir(owner, 3)


def test_a_command_moves_the_address_and_is_tried_again(tmp_path, lab):
    script, behaviour, calls = tmp_path / "move; it", tmp_path / "behaviour", tmp_path / "calls"
    script.write_text(f"#!/bin/sh\n. {behaviour}\necho $@ $(ip -br link show $2) $(grep CapEff /proc/self/status) >>{calls}\n")
    script.chmod(0o755)
    behaviour.write_text("")
    with FloatingCluster(tmp_path, lab, {"floating.address.command": script, "floating.address.command.timeout.ms": 2000}) as cluster:
        connection = cluster.idle_connection(1)
        cluster.let_heirs_copy()
        behaviour.write_text(f"sleep 600 & echo $! >>{tmp_path}/children; wait")
        set_lost(cluster, 1, "unplug", True)
        wait_until(lambda: "was killed after 2000 ms" in cluster.nodes[2].log_text(), "the command is killed", 60)
        child = Path("/proc", (tmp_path / "children").read_text().split()[0], "fd/0")
        behaviour.write_text("echo no permission >&2; exit 3")
        wait_until(lambda: "exited with 3: no permission" in cluster.nodes[2].log_text(), "its failure is logged", 60)
        assert cluster.placement(1, 2) == (2, "assigned") and not child.exists()
        calls.write_text("")
        behaviour.write_text("")
        call = wait_until(lambda: [line for line in calls.read_text().splitlines() if cluster.ips[1] in line], "it is tried again", 60)
        address, interface, _, _, mac, *_, capabilities = call[0].split()
        assert int(capabilities, 16) == 0
        # What a cloud's network would do.
        run("ip", "-n", lab.name(4), "neigh", "replace", address, "lladdr", mac, "dev", interface)
        with pytest.raises(ConnectionResetError):
            connection.socket.recv(1)
        wait_until(lambda: cluster.placement(1, 2) == (2, "held"), "the heir confirms", 60)


def launch(node, *command):
    arguments = [f"--set={key}={value}" for key, value in node.settings.items()]
    whole = [*node.wrapper, node.binary, *command, "--data", node.data, *arguments]
    return subprocess.run(whole, capture_output=True, text=True, timeout=90, check=False)


def expect_refusal(node, cause):
    for command in ["config", "check"], ["start"]:
        done = launch(node, *command)
        assert done.returncode > 0 and cause in done.stdout + done.stderr, done


def test_a_setting_that_cannot_work_is_refused(tmp_path, lab):
    node = FloatingCluster(tmp_path, lab).nodes[1]
    good = node.settings | {"floating.address.command": "/bin/true"}
    for old, new, cause in [
        ("/24", "", "with the prefix length"),
        (".101/", ".102/", "must have an entry with this IP address"),
        (".101", ".255", "cannot float"),
        (".7.101", ".8.101", "no interface of this host"),
        ("CONTROLLER://198.18.7.1:", "CONTROLLER://:", "would also accept connections to a lost broker's address"),
        (".1:9092", ".101:9092", "must stay on a fixed address"),
        ("/bin/true", "true", "absolute path"),
        ("/bin/true", "/bin/true --force", "No such file"),
    ]:
        node.settings = {key: str(value).replace(old, new) for key, value in good.items()}
        expect_refusal(node, cause)
    for key, value, cause in [
        ("advertised.listeners", good["advertised.listeners"].replace(".101", ".102"), "sends its clients to 198.18.7.102"),
        ("http.listener", "198.18.7.101:9644", "give it a fixed address"),
        ("schema.registry.listener", "198.18.7.101:8081", "give it a fixed address"),
    ]:
        node.settings = good | {key: value}
        expect_refusal(node, cause)
    node.settings = good
    run("ip", "-n", lab.name(1), "addr", "add", "198.18.7.101/32", "dev", "eth0")
    expect_refusal(node, "a fixed address of this host")
    for present, missing in ("+net_raw", "CAP_NET_ADMIN"), ("+net_admin", "CAP_NET_RAW"):
        node.wrapper = lab.inside(1) + only_with(present)
        expect_refusal(node, f"lacks {missing}")
    assert not node.data.exists()


def test_a_missing_heir_is_reported_and_a_listener_needs_its_setting(tmp_path):
    with hosts(1) as lab, FloatingCluster(tmp_path, lab) as cluster:
        assert "198.18.7.101 of broker 1 has no heir" in cluster.apus("cluster", "status").stdout
        del cluster.nodes[1].settings["floating.address"]
        expect_refusal(cluster.nodes[1], "or set floating.address again")


@pytest.mark.parametrize("ipv6", [False, pytest.param(True, marks=pytest.mark.long)])
def test_an_address_in_use_is_refused(tmp_path, lab, ipv6):
    node = FloatingCluster(tmp_path, lab, ipv6=ipv6).nodes[1]
    run("ip", "-n", lab.name(4), "addr", "add", node.settings["floating.address"], "dev", "eth0", *["nodad"] * ipv6)
    expect_refusal(node, "in use on another host")
