"""Tests that the web app runs in old browsers, and shows a message in browsers that are too old."""

from __future__ import annotations

import subprocess

import pytest
from playwright.sync_api import expect

from support.processes.program import ROOT

WEB = ROOT / "cloudgrpc" / "web"
AS_CHROME_88 = """
for (const name of ["at", "findLast", "findLastIndex"]) delete Array.prototype[name];
delete String.prototype.at, delete Object.hasOwn;
delete AbortSignal.timeout, delete AbortSignal.prototype.throwIfAborted;
"""


def test_bundles_use_only_features_of_oldest_supported_browsers():
    check = [ROOT / ".venv" / "bin" / "deno", "run", "--quiet", "--allow-read", "--config", WEB / "deno.json"]
    bundles = sorted((WEB / "static").glob("*.js"))
    result = subprocess.run(
        [*check, ROOT / "tests" / "support" / "page" / "script_level.ts", *bundles],
        capture_output=True,
        text=True,
        check=False,
    )
    assert (result.returncode, result.stdout) == (0, ""), result.stderr


@pytest.mark.slow
def test_web_app_polyfills_functions_missing_from_old_browsers(visit, user, tmp_path):
    tab = visit(user, "/robots.txt")
    tab.context.add_init_script(AS_CHROME_88)
    tab.page.goto("/")
    (tmp_path / "a.md").write_text("# Title\n\n- one\n- two\n")
    tab.give(tmp_path / "a.md")
    tab.link("a.md").click()
    expect(tab.page.locator("article li")).to_have_text(["one", "two"])
    expect(tab.page.locator(".too-old")).to_have_count(0)


@pytest.mark.slow
def test_unsupported_browser_shows_message_in_its_language(visit, idle_cluster):
    def without_has(route):
        route.fulfill(content_type="text/css", body=route.fetch().text().replace(":has(", ":unknown("))

    tab = visit(idle_cluster, "/robots.txt", language="fr")
    tab.context.route("**/*.js?*", lambda route: route.abort())
    tab.page.goto("/")
    expect(tab.page.locator(".too-old")).to_be_hidden()  # like a modern browser on a slow connection
    tab.context.route("**/style.css?*", without_has)
    tab.page.reload()
    expect(tab.page.get_by_text("votre navigateur est trop ancien")).to_be_visible()
    expect(tab.page.get_by_text("son propre nom")).to_be_hidden()


@pytest.mark.slow
def test_web_app_under_a_path_asks_for_own_hostname_instead_of_newer_browser(visit, idle_cluster):
    tab = visit(idle_cluster, "/robots.txt")
    # A proxy that only forwards /drive/ has nothing at /static/.
    tab.context.route("**/static/**", lambda route: route.fulfill(status=404))
    tab.page.goto("/drive/")
    expect(tab.page.get_by_text("its own hostname")).to_be_visible()
    expect(tab.page.get_by_text("your browser is out of date")).to_be_hidden()
