"""Tests for the web app's help guide and the admin's contact details."""

from __future__ import annotations

import re

import pytest
from playwright.sync_api import expect

from cloudgrpc.base.languages.folders import FOLDER
from support.clients.admin_cli import admin
from support.clients.browser_tab import SOURCES, load_translations
from support.clusters.settings import IDLE
from support.processes.program import free_port

pytestmark = pytest.mark.slow

CONTACTS = {
    "aide@example.cm": "mailto:aide@example.cm",
    "233 42 00 00": "tel:233420000",
    "WhatsApp": "https://wa.me/237670000000",
}


@pytest.fixture(scope="module")
def help_cluster(make_shared_cluster):
    cluster = make_shared_cluster(nodes=1, web_port=free_port(), site_contact_email="aide@example.cm", **IDLE)
    admin(cluster, "site", "set", "--contact-phone", "233 42 00 00", "--contact-whatsapp", "+237 670 00 00 00", "--yes")
    return cluster


def expect_contacts(tab):
    for name, address in CONTACTS.items():
        expect(tab.page.get_by_role("link", name=name)).to_have_attribute("href", address)


def loaded_urls(tab):
    return " ".join(tab.page.evaluate("performance.getEntriesByType('resource').map((one) => one.name)"))


@pytest.mark.parametrize("language", ["en", "fr"])
def test_visitor_reads_guide_and_loads_only_opened_topics(visit, help_cluster, language):
    tab = visit(help_cluster, "/trash#secret", "phone", language)
    expect_contacts(tab)
    assert not re.search("help|later", loaded_urls(tab))
    tab.press("Help", "link")
    topics = tab.page.locator("details")
    expect(topics).to_have_count(7)
    assert ".webp" not in loaded_urls(tab)
    for topic in topics.all():
        topic.locator("summary").tap()
        if tab.say("Find a file") not in topic.locator("summary").inner_text():
            expect(topic.locator(f"img[src$='-{language}.webp']")).to_have_js_property("naturalWidth", 432)
    expect_contacts(tab)
    tab.assert_accessible()
    tab.press("Sign in", "link")
    expect(tab.page).to_have_url(f"{tab.address}/trash#secret")


def test_account_page_links_to_contact_details_and_guide(visit, help_cluster):
    tab = visit(help_cluster.enroll("aicha@example.cm"), "/account", "phone")
    expect_contacts(tab)
    tab.press("Help", "link")
    tab.sees("Recover your files")
    with tab.page.expect_popup() as opened:
        tab.press("Software licences", "link")
    expect(opened.value.locator("body")).to_contain_text("preact (MIT)")


def test_page_that_refers_users_to_admin_shows_contact_details(visit, help_cluster):
    tab = visit(help_cluster.enroll("buyer@example.cm"), "/buy", "phone")
    tab.sees("Ask the admin for more storage.")
    expect_contacts(tab)


def test_guide_quotes_only_labels_that_exist_in_web_app():
    texts = load_translations(FOLDER / "fr")
    guide = (SOURCES / "features" / "help" / "guide.ts").read_text(encoding="utf-8")
    steps = [(english, french) for english, french in texts.items() if english in guide]
    bold = re.compile("<b>(.*?)</b>")
    quoted = [pair for step in steps for pair in zip(*map(bold.findall, step), strict=True)]
    assert len(quoted) > 20
    assert [(english, french) for english, french in quoted if texts.get(english) != french] == []
