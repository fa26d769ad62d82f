"""Fixtures that provide a real browser for the web app tests."""

from __future__ import annotations

import pytest

from support.clients.admin_cli import admin_key
from support.clients.browser_tab import CHROMIUM_PROGRAMS, BrowserTab, launch_browser
from support.clients.console_tab import ConsoleTab
from support.processes.installed_programs import installed


# Not session-scoped, because Playwright's event loop would break every later `asyncio.run`.
@pytest.fixture(scope="module")
def chromium():
    installed(*CHROMIUM_PROGRAMS)
    with launch_browser() as browser:
        yield browser


@pytest.fixture
def visit(chromium):
    """A function that opens the web app: `visit(user, "/trash", "phone", "fr")`, or `visit(cluster)` as a visitor."""
    tabs = []

    def open_tab(who, path="/", *how, **options):
        tab = BrowserTab(chromium, getattr(who, "cluster", who), *how, **options)
        tabs.append(tab)
        if who is not tab.cluster:
            tab.sign_in_as(who)
        tab.page.goto(path)
        return tab

    yield open_tab
    for tab in tabs:
        tab.context.close()
    assert not [fault for tab in tabs for fault in tab.faults]


@pytest.fixture
def console(chromium):
    """A function that opens the admin console and signs in: `console(cluster, "/claims", "phone", "fr")`."""
    tabs = []

    def open_console(cluster, path="", *how):
        tab = ConsoleTab(chromium, cluster, *how, permissions=["clipboard-read", "clipboard-write"])
        tabs.append(tab)
        tab.page.goto(f"/admin{path}")
        tab.enter(admin_key(cluster))
        return tab

    yield open_console
    for tab in tabs:
        tab.context.close()
    assert not [fault for tab in tabs for fault in tab.faults]
