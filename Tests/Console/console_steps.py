"""What the browser tests do again and again."""

import json

from playwright.sync_api import expect


def rows(page, caption):
    return page.locator("table", has=page.locator("caption", has_text=caption)).locator("tbody tr")


def press(parent, name):
    parent.get_by_role("button", name=name, exact=True).click()


def fill(parent, **fields):
    for name, value in fields.items():
        field = parent.locator(f"[name={name}]")
        if field.evaluate("field => field.matches('select')"):
            field.select_option(value)
        else:
            field.fill(value)


def preview(page, button, **fields):
    """Opens a dialog, submits its fields if any are given, and returns its effects."""
    press(page, button)
    if fields:
        fill(page.locator("dialog"), **fields)
        press(page.locator("dialog"), "Preview")
    return page.locator("dialog .effects")


def confirm(page, action, **fields):
    dialog = page.locator("dialog")
    fill(dialog, **fields)
    press(dialog, action)
    expect(dialog).to_be_hidden()


def export(page, kind):
    with page.expect_download() as download:
        press(page, f"Export {kind}")
    return download.value.path()


def tab_to(page, target):
    target.wait_for()
    for _ in range(60):
        if target.evaluate("target => target === document.activeElement"):
            return
        page.keyboard.press("Tab")
    raise AssertionError(f"the Tab key does not reach {target}")


def next_poll(page, route):
    """Returns once the page has drawn another response of the route."""
    with page.expect_request_finished(lambda request: f"/api/{route}" in request.url):
        pass
    page.evaluate("new Promise(resolve => requestAnimationFrame(() => requestAnimationFrame(resolve)))")


def ask(cluster, *command):
    return json.loads(cluster.apus(*command, "--json").stdout)
