"""What `Docker/chaos` says without a bed, and how its random runs are made up."""

import itertools
import os
import socket
from types import SimpleNamespace

import pytest

from bed.campaign import HOLD, steps
from bed.commands import Refusal
from bed.faults import FAULTS, make, milliseconds, percent
from bed.menu import check_advertised
from beds import Bed


@pytest.fixture
def no_bed(tmp_path):
    return Bed({"BED_DIRECTORY": str(tmp_path / "none"), "COMPOSE_PROJECT_NAME": f"apus-none-{os.getpid()}"})


@pytest.mark.parametrize("command", [["status"], ["kill", "apus-1"], ["heal"], ["run"]])
def test_without_a_bed(no_bed, command):
    assert "no test bed is up: `Docker/chaos up`" in no_bed.refusal(*command)
    assert "no test bed is up" in no_bed.chaos("down")


def test_without_an_engine(no_bed):
    no_bed.environment["DOCKER"] = "no-such-engine"
    assert "no-such-engine is not installed" in no_bed.refusal("up")


def test_what_there_is_none_of(no_bed):
    assert "invalid choice: 'explode' (choose from" in no_bed.chaos("explode", "apus-1", expect=64)
    assert "required: NODE" in no_bed.chaos("kill", expect=64)


def test_a_directory_of_somebody_else_is_left_alone(no_bed, tmp_path):
    no_bed.environment["BED_DIRECTORY"] = str(tmp_path)
    (tmp_path / "precious").touch()
    refusal = no_bed.refusal("up", "--local")
    assert f"{tmp_path} exists but is not a test bed" in refusal or "cannot start a test bed without Docker" in refusal
    assert (tmp_path / "precious").exists()


@pytest.mark.parametrize("read, text", [(milliseconds, "5"), (milliseconds, "fast"), (percent, "0%"), (percent, "101%"), (percent, "-1")])
def test_amounts_that_say_nothing(read, text):
    with pytest.raises(Refusal, match="use a value .*such as"):
        read(text)


@pytest.mark.parametrize("command", [[], ["loss"]])
def test_help_shows_a_percentage_default(no_bed, command):
    assert "10%)" in no_bed.chaos(*command, "--help")


def test_a_fault_without_an_amount_takes_none():
    with pytest.raises(Refusal, match="kill does not accept --by"):
        make("kill", [], "3s")


def test_an_advertised_address_that_nobody_reaches_is_named():
    with socket.socket() as held:
        held.bind(("127.0.0.1", 0))
        # Bound, but it does not listen.
        node = SimpleNamespace(name="apus-1", reached_at=held.getsockname())
        with pytest.raises(Refusal, match=rf"apus-1 advertises 127.0.0.1:{held.getsockname()[1]}, .*advertised.listeners"):
            check_advertised(SimpleNamespace(nodes={"apus-1": node}))


def test_a_random_run_breaks_one_node_or_one_way_at_a_time_and_comes_again():
    def first(seed):
        return list(itertools.islice(steps(seed, list(FAULTS), ["apus-1", "apus-2", "apus-3"]), 200))

    assert first(5) == first(5) != first(6)
    assert {fault for _, fault, _, _ in first(5)} == set(FAULTS)
    for _, fault, nodes, hold in first(5):
        assert len(set(nodes)) == len(nodes) == (2 if fault == "partition" else 1) and HOLD[0] <= hold <= HOLD[1]
