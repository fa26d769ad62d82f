"""Tests that the web app runs in old browsers, and shows a message in browsers that are too old."""

from __future__ import annotations

import subprocess

import pytest
from playwright.sync_api import expect

from support.program import ROOT

WEB = ROOT / "cloudgrpc" / "web"
AS_CHROME_88 = """
for (const name of ["at", "findLast", "findLastIndex"]) delete Array.prototype[name];
delete String.prototype.at, delete Object.hasOwn;
delete AbortSignal.timeout, delete AbortSignal.prototype.throwIfAborted;
"""


def test_the_bundles_use_nothing_that_the_oldest_supported_browsers_lack():
    check = [ROOT / ".venv" / "bin" / "deno", "run", "--quiet", "--allow-read", "--config", WEB / "deno.json"]
    bundles = sorted((WEB / "static").glob("*.js"))
    ran = subprocess.run(
        [*check, ROOT / "tests" / "support" / "script_level.ts", *bundles], capture_output=True, text=True, check=False
    )
    assert (ran.returncode, ran.stdout) == (0, ""), ran.stderr


@pytest.mark.slow
def test_the_page_supplies_the_functions_that_old_browsers_lack(visit, user, tmp_path):
    tab = visit(user, "/robots.txt")
    tab.context.add_init_script(AS_CHROME_88)
    tab.page.goto("/")
    (tmp_path / "a.md").write_text("# Title\n\n- one\n- two\n")
    tab.give(tmp_path / "a.md")
    tab.link("a.md").click()
    expect(tab.page.locator("article li")).to_have_text(["one", "two"])
    expect(tab.page.locator(".too-old")).to_have_count(0)


@pytest.mark.slow
def test_a_browser_that_cannot_run_the_page_gets_a_sentence_in_its_language(visit, calm):
    def without_has(route):
        route.fulfill(content_type="text/css", body=route.fetch().text().replace(":has(", ":unknown("))

    tab = visit(calm, "/robots.txt", language="fr")
    tab.context.route("**/*.js?*", lambda route: route.abort())
    tab.page.goto("/")
    expect(tab.page.locator(".too-old")).to_be_hidden()  # like a modern browser on a slow connection
    tab.context.route("**/style.css?*", without_has)
    tab.page.reload()
    expect(tab.page.get_by_text("votre navigateur est trop ancien")).to_be_visible()
