"""Tests that the main screens show the common actions, with everything else one tap away."""

from __future__ import annotations

import pytest
from playwright.sync_api import expect

from support.clients.cookie_client import CookieClient
from support.files.media_files import jpeg

pytestmark = pytest.mark.slow


def list_controls(part):
    """Return the names of the visible buttons, links and collapsible sections in part of the page."""
    visible = part.locator("button, a, summary").filter(visible=True)
    return visible.evaluate_all("(all) => all.map((one) => one.ariaLabel ?? one.innerText.trim())")


def test_empty_drive_shows_only_welcome_and_still_links_to_trash(visit, user):
    tab = visit(user, "/", "phone")
    tab.sees("Welcome")
    assert list_controls(tab.page.locator("main")) == ["Folder options", "Back up this phone", "Add files"]
    tab.press("Folder options")
    tab.sees("Rewind…")
    assert list_controls(tab.page.get_by_role("menu")) == ["Recent", "Favourites", "Trash", "Rewind…"]
    tab.press("Trash", "menuitem")
    tab.sees("Your trash is empty")

    # A user who has deleted their last file can get it back without opening a menu.
    user.delete(user.upload("a.txt", b"mine").file_id)
    tab.page.goto("/")
    tab.sees("Welcome")
    tab.press("Trash", "link")
    tab.sees("a.txt")


def test_album_is_shown_as_gallery_and_menus_start_with_common_actions(visit, user):
    photos = [user.upload(f"{number}.jpg", jpeg(seed=number)).file_id for number in range(2)]
    with CookieClient(user) as browser:
        # Creating the thumbnail sets the photo's date, so the menu then offers to change it.
        browser.get(f"/thumbnails/{photos[0]}").raise_for_status()
    album = user.album("Kribi", *photos, user.upload("menu.txt", b"fish").file_id)
    tab = visit(user, f"/albums/{album.album_id}")
    first = tab.row("0.jpg").locator(".look").bounding_box()
    second = tab.row("1.jpg").locator(".look").bounding_box()
    assert first["height"] == pytest.approx(first["width"], abs=1)
    assert second["x"] - first["x"] == pytest.approx(first["width"], abs=3)
    expect(tab.row("0.jpg").locator(".label-row")).to_have_css("opacity", "0")
    expect(tab.row("menu.txt").locator(".label-row")).to_have_css("opacity", "1")

    items = tab.page.get_by_role("menuitem")
    tab.row("0.jpg").click(button="right")
    expect(items).to_have_text(
        ["Share", "Remove from album", "Download", "Add to favourites", "DeleteDel", "More options"]
    )
    tab.press("More options", "menuitem")
    expect(items).to_have_text(
        [
            *("Add to album", "Upload new version", "Show in folder", "RenameF2", "Move", "Copy"),
            *("Change date", "Hide from Photos", "Details and versions", "Select all"),
        ]
    )
    tab.press("Rename", "menuitem")
    tab.field("Name").fill("beach.jpg")
    tab.keys("Enter")

    # The viewer has buttons for the common actions, so its menu starts with the remaining ones.
    tab.link("beach.jpg").click()
    tab.page.locator(".preview header").get_by_role("button", name="More").click()
    expect(items).to_have_text(
        [
            "Print",
            "Add to album",
            "Remove from album",
            "Upload new version",
            "RenameF2",
            "Move",
            "Copy",
            "Change date",
            "Hide from Photos",
        ]
    )


def test_share_panel_has_few_controls_and_always_shows_who_has_access(visit, user):
    user.mkdir("Private")
    user.share(user.mkdir("Club"), "friend@example.org")
    tab = visit(user, "/", "phone")
    tab.menu("Private", "Share")
    tab.sees("Off · for people without an account")
    options = [name for name in list_controls(tab.page.get_by_role("dialog")) if name not in ("Close", "Other apps")]
    assert [" ".join(name.split()) for name in options] == [
        "Add people",
        "Create Public link",
        "Send public link on WhatsApp",
        "Create Invitation link",
        "Create File request",
    ]
    tab.press("Close")
    tab.menu("Club", "Share")
    tab.sees("friend@example.org")


def test_account_page_is_barely_taller_than_phone_screen(visit, user):
    tab = visit(user, "/account", "phone", "fr")
    tab.sees("This device")
    tab.page.locator(".history").wait_for(state="attached")
    assert tab.page.evaluate("document.documentElement.scrollHeight / innerHeight") < 1.25
