"""Scenario: a new user accepts the terms, in French."""

from __future__ import annotations

import pytest
from playwright.sync_api import expect

from support.clients.admin_cli import admin
from support.program import free_port
from support.settings import CALM

pytestmark = pytest.mark.slow


@pytest.fixture
def drive(make_cluster):
    return make_cluster(nodes=1, web_port=free_port(), site_seller_name="Ndi <b>SARL", **CALM)


def test_a_newcomer_reads_the_terms_and_gets_no_account_without_accepting(drive, visit):
    admin(drive, "site", "set", "--server-countries", "Cameroun", "--yes")
    her, email = visit(drive, "/", "phone", "fr"), "aicha@example.org"
    her.field("Email address").fill(email)
    her.enter_code(email, lambda: her.press("Send me a code"))
    her.field("Your name").fill("Aïcha")
    her.press("Open my files")
    expect(her.page.locator("input[name=version]")).to_be_focused()
    assert not drive.rows("SELECT email FROM account")
    her.is_accessible()
    with her.context.expect_page() as opened:
        her.page.locator("label a").click()
    for part in ("Un juriste doit le relire", "Ndi <b>SARL", "Cameroun", "après 30 jours"):
        expect(opened.value.locator("main")).to_contain_text(part)
    expect(opened.value.get_by_role("heading", name="Vos données", exact=True)).to_be_visible()
    opened.value.close()
    her.page.locator("input[name=version]").check()
    her.press("Open my files")
    her.sees("Welcome")
    assert len(drive.rows("SELECT version FROM acceptance")) == 1
