"""Helpers for browser tests of the sharing screens."""

from __future__ import annotations

from typing import TYPE_CHECKING
from urllib.parse import unquote

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.file_transfers import new_user

if TYPE_CHECKING:
    from playwright.sync_api import Locator

    from support.clients.browser_tab import BrowserTab
    from support.clients.grpc_user import GrpcUser
    from support.clusters.cluster import LocalCluster

CAPTURE_WHATSAPP = "() => void (window.open = (url) => (window.opened = url, {}))"


def new_person(cluster: LocalCluster, name: str) -> GrpcUser:
    person = new_user(cluster)
    cluster.auth.ChangeName(pb.ChangeNameRequest(session_token=person.token, full_name=name))
    return person


def sent_on_whatsapp(tab: BrowserTab) -> str:
    # Playwright evaluates a bare expression again at each poll, which the Content Security Policy forbids.
    message = tab.page.wait_for_function("() => window.opened").json_value()
    return unquote(message.partition("text=")[2])


def panel(tab: BrowserTab) -> Locator:
    """Return the Share panel's current view."""
    return tab.page.locator(".share-panel:not([hidden])")


def panel_row(tab: BrowserTab, text: str) -> Locator:
    return panel(tab).get_by_role("listitem").filter(has_text=text)


def open_row(tab: BrowserTab, sentence: str, **facts: object) -> None:
    tab.touch(panel(tab).locator("button.entry").filter(has_text=tab.say(sentence, **facts)))


def create_link(tab: BrowserTab, kind: str = "Public link") -> None:
    tab.touch(panel(tab).get_by_role("button", name=f"{tab.say('Create')} {tab.say(kind)}"))


def link_url(tab: BrowserTab) -> str:
    return panel(tab).locator(".link-address").input_value()


def enter_people(tab: BrowserTab, text: str) -> None:
    tab.press("Add people")
    tab.field("Names or email addresses").fill(text)


def choose_for(tab: BrowserTab, name: str, choice: str) -> None:
    """Choose from a member's role menu."""
    tab.touch(panel_row(tab, name).locator(".role-button"))
    tab.touch(tab.page.get_by_role("menu").locator("button").filter(has_text=tab.say(choice)))


def open_history(tab: BrowserTab) -> None:
    tab.press("Folder options")
    tab.press("History", "menuitem")


def open_shared_row(tab: BrowserTab, text: str) -> None:
    """Open a person or an offer on the Shared page."""
    tab.touch(tab.page.locator("main button.entry").filter(has_text=text))
