import shutil

import pytest
from playwright.sync_api import expect, sync_playwright

from Harness.cluster import STEADY, Cluster, free_ports
from Harness.secure_cluster import SecureCluster, password_of

CHROMIUM = shutil.which("chromium") or shutil.which("chromium-browser") or shutil.which("google-chrome")
# Others may be busy on this machine.
expect.set_options(timeout=60_000)


@pytest.fixture(scope="module")
def browser():
    """Not for the whole run: while Playwright is open, its event loop runs in this thread and `asyncio.run` fails."""
    if not CHROMIUM:
        pytest.skip("there is no Chromium to open the pages in")
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=CHROMIUM, args=["--no-sandbox", "--js-flags=--expose-gc"])
        yield browser
        browser.close()


@pytest.fixture
def open_page(browser):
    """Opens a page of a console; nothing may go wrong in it until the test ends."""
    opened, errors = [], []

    def open_page(url, address="", width=1280, scheme="light", login=None, **more):
        page = browser.new_context(viewport={"width": width, "height": 900}, color_scheme=scheme, **more).new_page()
        page.set_default_timeout(60_000)
        page.on("pageerror", lambda error: errors.append(str(error)))
        page.on("console", lambda message: errors.append(f"{message.text} {message.location}") if message.type == "error" else None)
        # Whatever harms from outside leaves this behind.
        page.on("dialog", lambda dialog: errors.append(f"a dialog: {dialog.message}"))
        opened.append(page)
        if login:
            assert page.request.post(f"{url}/api/login", data=login, headers={"X-Apus-Console": "1"}).ok
        page.goto(f"{url}/{address}")
        return page

    # What a test asks for in vain, the browser notes as an error.
    open_page.expects_refusals = False
    yield open_page
    harmed = [page.url for page in opened if page.evaluate("window.harmed")]
    for page in opened:
        page.context.close()
    # This is no refusal. Tests/Plugins/failures.py needs its name to repeat the file.
    assert not any("net::ERR_NETWORK_CHANGED" in error for error in errors), "net::ERR_NETWORK_CHANGED"
    if open_page.expects_refusals:
        errors = [error for error in errors if "Failed to load resource" not in error]
    assert not errors and not harmed


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    """Three brokers with something in them; `cluster.console` is the address of a console that may write."""
    settings = {**STEADY, "min.insync.replicas": 2, "offsets.topic.num.partitions": 1, "http.listener": ""}
    settings["share.coordinator.state.topic.num.partitions"] = 1
    port = free_ports(1)[0]
    console = {"http.listener": f"127.0.0.1:{port}", "console.writes.enable": "true"}
    with Cluster(tmp_path_factory.mktemp("console"), 3, settings, per_node={1: console}) as cluster:
        cluster.apus("topic", "create", "orders", "--partitions", 6, "--config", "retention.ms=86400000")
        cluster.wait_replicated("orders")
        cluster.console = f"http://127.0.0.1:{port}"
        yield cluster


@pytest.fixture(scope="module")
def secured(tmp_path_factory):
    """One broker with logins and ACLs, whose console may write."""
    address = f"127.0.0.1:{free_ports(1)[0]}"
    settings = STEADY | {
        "http.listener": address, "console.writes.enable": "true", "console.history.interval.ms": 200, "offsets.topic.num.partitions": 1,
    }
    with SecureCluster(tmp_path_factory.mktemp("secured"), settings=settings, protocol="SASL_PLAINTEXT") as cluster:
        cluster.console = f"http://{address}"
        yield cluster


@pytest.fixture
def visit(secured, open_page):
    """Opens a page of `secured` as a user."""
    def visit(address, user="admin", **more):
        login = {"username": user, "password": password_of(user)}
        return open_page(secured.console, address, login=login, **more)

    return visit
