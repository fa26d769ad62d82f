"""Use the admin console in a real Chromium."""

from __future__ import annotations

from typing import Any

from support.clients.browser_tab import BrowserTab


class ConsoleTab(BrowserTab):
    def enter(self, key: str) -> None:
        self.field("Admin key").fill(key)
        self.press("Sign in")

    def answer(self, button: str, fields: dict[str, str] | None = None, **facts: Any) -> None:
        """Fill in the topmost dialog, press its button, and wait until it has closed."""
        form = self.page.locator("dialog form").last
        handle = form.element_handle()
        for label, text in (fields or {}).items():
            form.get_by_label(self.say(label, **facts), exact=True).first.fill(text)
        self.press(button, **facts)
        handle.wait_for_element_state("hidden")

    def press_and_read_clipboard(self, button: str) -> Any:
        self.press(button)
        return self.page.evaluate("navigator.clipboard.readText()")

    def change(self, setting: str) -> None:
        row = self.page.get_by_role("listitem").filter(has_text=setting)
        row.get_by_role("button", name=self.say("Change")).click()
