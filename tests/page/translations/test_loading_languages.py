"""Tests that a phone loads only the translations it needs, and that the web app works without them."""

from __future__ import annotations

import re

import pytest
from playwright.sync_api import expect

from support.program import free_port
from support.settings import CALM

pytestmark = pytest.mark.slow


def loaded_parts(tab):
    addresses = tab.page.evaluate("performance.getEntriesByType('resource').map((one) => one.name).join()")
    return re.findall(r"messages-([\w-]+)\.js", addresses)


@pytest.mark.parametrize(("language", "parts"), [("en", []), ("de", []), ("fr", ["fr-first"])])
def test_a_first_visit_loads_only_the_first_messages_of_its_own_language(visit, user, language, parts):
    tab = visit(user, "/", "phone", language)
    tab.sees("Welcome")
    assert loaded_parts(tab) == parts


def test_the_browser_fetches_its_language_without_waiting_for_the_script(visit, calm):
    tab = visit(calm, "about:blank", "phone", "fr-CM")
    tab.context.route("**/app.js?*", lambda route: route.abort())
    with tab.page.expect_request("**/messages-fr-first.js?v=*"):
        tab.page.goto("/")


def test_the_page_is_english_while_its_language_cannot_be_loaded_and_then_recovers(visit, user):
    tab = visit(user, "about:blank", "phone", "fr", service_workers="block")
    tab.context.route("**/messages-*", lambda route: route.abort())
    tab.page.goto("/")
    expect(tab.page.get_by_text("Welcome")).to_be_visible()
    tab.context.unroute("**/messages-*")
    tab.page.locator("nav a[href='/photos']").tap()
    tab.sees("No photos yet")
    tab.sees("Files")


def test_a_language_that_she_chose_after_the_page_was_installed_works_offline(visit, user):
    tab = visit(user, "/", "phone")
    tab.page.evaluate("navigator.serviceWorker.ready")
    tab.press("Français")
    is_installed = (
        "navigator.serviceWorker.getRegistration().then(({ active }) => active.scriptURL.includes('fr-later'))"
    )
    tab.cluster.wait(lambda: tab.page.evaluate(is_installed), what="the French service worker")
    tab.devtools.send("Network.clearBrowserCache")
    tab.context.set_offline(True)
    tab.page.goto("/backup")
    expect(tab.page.get_by_role("button", name="Choisir des photos")).to_be_visible()


def test_the_sign_in_page_has_the_operators_text_in_the_visitors_language(visit, console, make_cluster):
    drive = make_cluster(nodes=0, web_port=free_port(), **CALM)
    operator = console(drive, "/settings")
    operator.change("Sign-in page text")
    operator.answer("Save", {"English": "Members only", "Français": "Réservé aux membres"})
    operator.sees("Members only")
    for language, text in (("fr", "Réservé aux membres"), ("de", "Members only")):
        expect(visit(drive, "/", "phone", language).page.locator(".welcome")).to_have_text(text)
