import itertools

import pytest

from Harness.apus_process import BINARY, Apus
from engine import NoEngine, find_engine, why_prebuilt_does_not_run


def pytest_sessionstart(session):
    if not BINARY.exists():
        pytest.exit(f"{BINARY} is missing: build it with `make build-tests`", returncode=3)


def pytest_itemcollected(item):
    quick = item.get_closest_marker("long_except")
    if quick and item.callspec.id not in quick.args:
        item.add_marker("long")


@pytest.fixture(scope="module")
def broker(tmp_path_factory):
    """One broker with default settings, except that large records are let in, shared by a file's tests that only need their own topics."""
    settings = {"message.max.bytes": 32 << 20, "socket.request.max.bytes": 128 << 20}
    with Apus(tmp_path_factory.mktemp("broker") / "data", settings) as running:
        yield running
        assert running.process.poll() is None, f"the broker died during the tests:\n{running.log_text()}"
        assert running.stop() == 0, running.log_text()


@pytest.fixture(scope="session")
def engine():
    """A container engine with the images `apus-test` and `apus-bed-test`; skipped where there is none."""
    if reason := why_prebuilt_does_not_run():
        pytest.skip(reason)
    try:
        found = find_engine()
    except NoEngine as reason:
        pytest.skip(str(reason))
    try:
        found.build("apus", "apus-test")
        found.build("bed", "apus-bed-test")
        # What is wrong with the binary is to be said once. A debug build, for one, needs libraries that are not in the image.
        found.docker("run", "--rm", "apus-test", "--version")
        yield found
        found.docker("image", "rm", "--force", "apus-test", "apus-bed-test", check=False)
    finally:
        found.close()


@pytest.fixture
def start(tmp_path):
    """Starts brokers with settings of the test's own; all are gone at its end."""
    started = []

    def start(settings=None, name="data", **more):
        process = Apus(tmp_path / name, settings, **more)
        started.append(process)
        return process.start()

    yield start
    for process in started:
        if process.process and process.process.poll() is None:
            process.kill()


_numbers = itertools.count()


@pytest.fixture
def topic(request):
    """A topic name that no other test uses."""
    name = "".join(c if c.isalnum() else "-" for c in request.node.name)[:80]
    return f"{name}-{next(_numbers)}"
