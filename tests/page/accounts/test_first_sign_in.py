"""Set up a new `serve` server from its own prompts alone, lose its data folder, and get every file back.

Screenshots of the main steps are saved in the test's temporary folder.
"""

import re
import shlex
import shutil
from pathlib import Path

import pytest
from playwright.sync_api import expect

from support.clients.browser_tab import BrowserTab
from support.clients.console_tab import ConsoleTab
from support.servers.served import RUNNING, served_server

pytestmark = [pytest.mark.slow, pytest.mark.linux]


def test_first_sign_in_leads_to_recovery_code_that_brings_every_file_back(chromium, tmp_path):
    def open_tab(url, screen, kind=BrowserTab):
        tab = kind(chromium, None, screen, base_url=server.url)
        tab.page.goto(url)
        return tab

    def review(tab, name):
        tab.page.screenshot(path=tmp_path / f"{name}.png")
        tab.assert_accessible()

    (letter := tmp_path / "letter.txt").write_text("Dear Lea")
    with served_server(tmp_path, [tmp_path / "disk"]) as server:
        server.start(confirms_code=False)
        owner = open_tab(server.wait_for(r"http://\S+/signin#\S+(?=\n)"), "phone")
        owner.press("Open my files")
        key_path = owner.page.locator(".recovery-code-step code").first.inner_text()
        review(owner, "owner")

        child = open_tab(server.admin("sign-in-link", "lea")["url"], "phone")
        child.press("Open my files")
        child.sees("You can upload files once the admin has finished setting up this server.")
        assert key_path not in child.page.content()
        child.give(letter)
        child.sees("This server isn't ready for files yet. Ask the admin to confirm its recovery code, then try again.")
        review(child, "child")

        console_url = owner.page.get_by_role("link", name="Get recovery code").get_attribute("href")
        console = open_tab(console_url, "desktop", ConsoleTab)
        console.enter(Path(key_path).read_text().strip())
        console.sees("One step left: write down your recovery code.")
        review(console, "console")
        console.press("Get recovery code")
        console.press("Show code")
        groups = console.page.locator(".recovery-code li")
        expect(groups).to_have_count(7)
        code = " ".join(groups.all_inner_texts())
        console.press("I've written it down")
        console.page.locator("[name=typed]").fill(code)
        console.press("Confirm code")

        for tab in (owner, child):
            expect(tab.page.locator(".recovery-code-step")).to_have_count(0)
        owner.give(letter)
        owner.lists(letter.name)
        for tab in (owner, child, console):
            tab.context.close()

        server.stop()
        shutil.rmtree(server.data)
        server.start(until="is missing that server's keys")
        command = re.search(r"run:  .* serve (.*--recover.*)", server.output)[1]
        server.run("serve", *shlex.split(command), typed=code)
        server.wait_for(RUNNING)
        key = server.sign_in(server.admin("sign-in-link", "anna@example.org")["url"])
        assert server.request_file("GET", letter.name, key).text == "Dear Lea"
        assert server.request_file("PUT", "next.txt", key, b"next").ok
        server.stop()
