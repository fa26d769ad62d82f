"""A real browser for the tests of the page."""

from __future__ import annotations

import pytest

from support.clients.browser_tab import PROGRAMS, Tab, launched
from support.installed import installed


# Not for the session: Playwright's event loop would be in the way of every later `asyncio.run`.
@pytest.fixture(scope="module")
def chromium():
    installed(*PROGRAMS)
    with launched() as browser:
        yield browser


@pytest.fixture
def visit(chromium):
    """A function that opens the page: `visit(user, "/trash", "phone", "fr")`, or `visit(cluster)` as a stranger."""
    tabs = []

    def open_tab(who, path="/", *how, **options):
        tab = Tab(chromium, getattr(who, "cluster", who), *how, **options)
        tabs.append(tab)
        if who is not tab.cluster:
            tab.sign_in_as(who)
        tab.page.goto(path)
        return tab

    yield open_tab
    for tab in tabs:
        tab.context.close()
    assert not [fault for tab in tabs for fault in tab.faults]
