"""Tests that a phone loads only the translations it needs, and that the web app works without them."""

from __future__ import annotations

import re

import pytest
from playwright.sync_api import expect

from support.clusters.settings import IDLE
from support.processes.program import free_port

pytestmark = pytest.mark.slow


def loaded_parts(tab):
    addresses = tab.page.evaluate("performance.getEntriesByType('resource').map((one) => one.name).join()")
    return re.findall(r"messages-([\w-]+)\.js", addresses)


@pytest.mark.parametrize(("language", "parts"), [("en", []), ("de", []), ("fr", ["fr-first"])])
def test_first_visit_loads_only_initial_messages_for_its_language(visit, user, language, parts):
    tab = visit(user, "/", "phone", language)
    tab.sees("Welcome")
    assert loaded_parts(tab) == parts


def test_translations_are_fetched_without_waiting_for_app_script(visit, idle_cluster):
    tab = visit(idle_cluster, "about:blank", "phone", "fr-CM")
    tab.context.route("**/app.js?*", lambda route: route.abort())
    with tab.page.expect_request("**/messages-fr-first.js?v=*"):
        tab.page.goto("/")


def test_web_app_falls_back_to_english_until_translations_load(visit, user):
    tab = visit(user, "about:blank", "phone", "fr", service_workers="block")
    tab.context.route("**/messages-*", lambda route: route.abort())
    tab.page.goto("/")
    expect(tab.page.get_by_text("Welcome")).to_be_visible()
    tab.context.unroute("**/messages-*")
    tab.page.locator("nav a[href='/photos']").tap()
    tab.sees("No photos yet")
    tab.sees("Files")


def test_interrupted_download_of_translations_is_retried(visit, idle_cluster):
    tab = visit(idle_cluster, "about:blank", "phone", "fr", service_workers="block")
    tab.context.route(lambda url: "/messages-" in url and "try=" not in url, lambda route: route.abort())
    tab.page.goto("/")
    tab.sees("Send me a code")


def test_language_chosen_after_install_works_offline(visit, user):
    tab = visit(user, "/", "phone")
    tab.page.evaluate("navigator.serviceWorker.ready")
    tab.press("Account menu")
    tab.press("Français", "menuitem")
    is_installed = (
        "navigator.serviceWorker.getRegistration().then(({ active }) => active.scriptURL.includes('fr-later'))"
    )
    tab.cluster.wait(lambda: tab.page.evaluate(is_installed), what="the French service worker")
    tab.devtools.send("Network.clearBrowserCache")
    tab.context.set_offline(True)
    tab.page.goto("/backup")
    expect(tab.page.get_by_role("button", name="Choisir des photos")).to_be_visible()


def test_sign_in_page_shows_admin_text_in_visitors_language(visit, console, make_cluster):
    cluster = make_cluster(nodes=0, web_port=free_port(), **IDLE)
    admin_tab = console(cluster, "/settings")
    admin_tab.change("Sign-in page text")
    admin_tab.answer("Save", {"English": "Members only", "Français": "Réservé aux membres"})
    admin_tab.sees("Members only")
    for language, text in (("fr", "Réservé aux membres"), ("de", "Members only")):
        expect(visit(cluster, "/", "phone", language).page.locator(".welcome")).to_have_text(text)
