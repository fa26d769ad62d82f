"""Tests for the web app's help guide and the admin's contact details."""

from __future__ import annotations

import re

import pytest
from playwright.sync_api import expect

from cloudgrpc.languages.folders import FOLDER
from support.clients.admin_cli import admin
from support.clients.browser_tab import SOURCES, translations_in
from support.program import free_port
from support.settings import CALM

pytestmark = pytest.mark.slow

CONTACTS = {
    "aide@example.cm": "mailto:aide@example.cm",
    "233 42 00 00": "tel:233420000",
    "WhatsApp": "https://wa.me/237670000000",
}


@pytest.fixture(scope="module")
def drive(make_shared_cluster):
    cluster = make_shared_cluster(nodes=1, web_port=free_port(), site_contact_email="aide@example.cm", **CALM)
    admin(cluster, "site", "set", "--contact-phone", "233 42 00 00", "--contact-whatsapp", "+237 670 00 00 00", "--yes")
    return cluster


def shows_contact(tab):
    for name, address in CONTACTS.items():
        expect(tab.page.get_by_role("link", name=name)).to_have_attribute("href", address)


def loaded(tab):
    return " ".join(tab.page.evaluate("performance.getEntriesByType('resource').map((one) => one.name)"))


@pytest.mark.parametrize("language", ["en", "fr"])
def test_a_stranger_reads_the_guide_and_loads_only_what_she_opens(visit, drive, language):
    tab = visit(drive, "/trash#secret", "phone", language)
    shows_contact(tab)
    assert not re.search("help|later", loaded(tab))
    tab.press("Help", "link")
    topics = tab.page.locator("details")
    expect(topics).to_have_count(6)
    assert ".webp" not in loaded(tab)
    for topic in topics.all():
        topic.locator("summary").tap()
        expect(topic.locator(f"img[src$='-{language}.webp']")).to_have_js_property("naturalWidth", 432)
    shows_contact(tab)
    tab.is_accessible()
    tab.press("Sign in", "link")
    expect(tab.page).to_have_url(f"{tab.address}/trash#secret")


def test_the_account_has_the_contact_and_the_guide(visit, drive):
    tab = visit(drive.enroll("aicha@example.cm"), "/account", "phone")
    shows_contact(tab)
    tab.press("Help", "link")
    tab.sees("Recover your files")
    with tab.page.expect_popup() as opened:
        tab.press("Software licences", "link")
    expect(opened.value.locator("body")).to_contain_text("preact (MIT)")


def test_a_page_that_sends_people_to_the_operator_has_the_contact(visit, drive):
    tab = visit(drive.enroll("buyer@example.cm"), "/buy", "phone")
    tab.sees("Ask the admin for more storage.")
    shows_contact(tab)


def test_the_guide_quotes_only_words_that_the_page_has():
    texts = translations_in(FOLDER / "fr")
    guide = (SOURCES / "features" / "help" / "guide.ts").read_text(encoding="utf-8")
    steps = [(english, french) for english, french in texts.items() if english in guide]
    bold = re.compile("<b>(.*?)</b>")
    quoted = [pair for step in steps for pair in zip(*map(bold.findall, step), strict=True)]
    assert len(quoted) > 20
    assert [(english, french) for english, french in quoted if texts.get(english) != french] == []
