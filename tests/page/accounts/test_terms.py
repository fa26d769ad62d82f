"""Scenario: a new user accepts the terms, in French."""

from __future__ import annotations

import pytest
from playwright.sync_api import expect

from support.clients.admin_cli import admin
from support.clusters.settings import IDLE
from support.processes.program import free_port

pytestmark = pytest.mark.slow


@pytest.fixture
def site(make_cluster):
    return make_cluster(nodes=1, web_port=free_port(), site_seller_name="Ndi <b>SARL", **IDLE)


def test_new_user_can_read_terms_and_must_accept_them(site, visit):
    admin(site, "site", "set", "--server-countries", "Cameroun", "--yes")
    tab, email = visit(site, "/", "phone", "fr"), "aicha@example.org"
    tab.field("Email address").fill(email)
    tab.enter_code(email, lambda: tab.press("Send me a code"))
    tab.field("Your name").fill("Aïcha")
    tab.press("Open my files")
    expect(tab.page.locator("input[name=version]")).to_be_focused()
    assert not site.rows("SELECT email FROM account")
    tab.assert_accessible()
    with tab.context.expect_page() as opened:
        tab.page.locator("label a").click()
    for part in ("vérifier par un juriste", "Ndi <b>SARL", "Cameroun", "au bout de 30 jours"):
        expect(opened.value.locator("main")).to_contain_text(part)
    expect(opened.value.get_by_role("heading", name="Vos données", exact=True)).to_be_visible()
    opened.value.close()
    tab.page.locator("input[name=version]").check()
    tab.press("Open my files")
    tab.sees("Welcome")
    assert len(site.rows("SELECT version FROM acceptance")) == 1
