"""The web app and admin console only destroy what they showed, and refresh lists when the user returns."""

from __future__ import annotations

import re

import pytest
from playwright.sync_api import expect

from cloudgrpc.errors import PreconditionFailed
from support.clients.file_transfers import new_user

pytestmark = pytest.mark.slow

HOW = ("phone", "en")


def restore_in_other_tab(visit, user):
    tab = visit(user, "/trash", *HOW)
    tab.press("Restore")
    expect(tab.page.locator(".trash")).to_have_count(0)


def sees_rejection(tab, name=""):
    tab.sees(str(PreconditionFailed(name=name)))


@pytest.mark.parametrize("is_dialog_open", [False, True])
def test_delete_permanently_spares_folder_restored_meanwhile(visit, user, is_dialog_open):
    folder_id = user.mkdir("Accounts")
    user.upload("march.txt", b"x" * 100, folder=folder_id)
    user.delete(folder_id)
    tab = visit(user, "/trash", *HOW)
    tab.press("Select {name}", "checkbox", name="Accounts")
    if is_dialog_open:
        tab.press("Delete permanently")
        expect(tab.page.get_by_role("dialog")).to_contain_text("1 file (100")

    restore_in_other_tab(visit, user)
    user.upload("april.txt", b"a day's work", folder=folder_id)
    tab.press("Delete permanently")
    expect(tab.page.locator(".toast")).to_be_visible()
    expect(tab.page.locator(".trash")).to_have_count(0)
    assert user.names(folder_id) == ["april.txt", "march.txt"]


def test_empty_trash_shows_new_items_instead_of_deleting_them(visit, user):
    user.delete(user.upload("seen", b"x" * 100).file_id)
    tab = visit(user, "/trash", *HOW)
    tab.press("Empty trash")
    user.delete(user.upload("unseen", b"x" * 200).file_id)
    tab.press("Empty trash")
    sees_rejection(tab)
    expect(tab.page.locator(".trash li")).to_have_count(2)

    tab.press("Empty trash")
    expect(tab.page.get_by_role("dialog")).to_contain_text("2 files (300")
    tab.press("Empty trash")
    expect(tab.page.locator(".trash")).to_have_count(0)
    assert user.storage().used_bytes == 0


def test_trash_refreshes_on_focus_and_on_reconnection(visit, user):
    user.delete(user.upload("a", b"x").file_id)
    tab = visit(user, "/trash", *HOW)
    rows = tab.page.locator(".trash li")
    expect(rows).to_have_count(1)
    user.delete(user.upload("b", b"x").file_id)
    tab.page.evaluate("dispatchEvent(new Event('focus'))")
    expect(rows).to_have_count(2)

    tab.context.set_offline(True)
    user.delete(user.upload("c", b"x").file_id)
    tab.context.set_offline(False)
    expect(rows).to_have_count(3)


def test_histories_and_share_dialog_refresh_on_focus(visit, user, idle_cluster):
    folder_id = user.mkdir("Team")
    user.share(folder_id, new_user(idle_cluster).email)
    link = user.link(folder_id)
    tab = visit(user, "/", "desktop", "en")
    tab.menu("Team", "Share")
    tab.sees("Anyone with the link can download")
    user.end_link(link.link_id)
    tab.page.evaluate("dispatchEvent(new Event('focus'))")
    tab.sees("Off · for people without an account")

    tab.page.goto("/files/Team")
    tab.press("History")
    expect(tab.page.get_by_role("dialog")).to_contain_text(re.compile("Added|No recent changes"))
    user.mkdir("March", folder_id)
    tab.page.evaluate("dispatchEvent(new Event('focus'))")
    tab.sees("Added: {path}", path="March")

    tab.page.goto("/account")
    tab.expand("History")
    expect(tab.page.locator(".history")).to_contain_text("March")
    user.mkdir("April", folder_id)
    tab.page.evaluate("dispatchEvent(new Event('focus'))")
    expect(tab.page.locator(".history")).to_contain_text("April")


def test_delete_previous_versions_spares_file_overwritten_meanwhile(visit, user):
    user.upload("plan", b"x" * 100)
    user.upload("plan", b"x" * 200)
    tab = visit(user, "/storage", *HOW)
    tab.press("Delete previous versions")
    expect(tab.page.get_by_role("dialog")).to_contain_text("1 previous version (100")
    user.upload("plan", b"?")
    tab.press("Delete permanently")
    sees_rejection(tab)
    assert user.storage().used_bytes == 301


def test_rewind_shows_new_preview_if_files_changed(visit, user):
    user.delete(user.upload("gone", b"x").file_id)
    user.upload("seen", b"x")
    tab = visit(user, "/trash", *HOW)
    tab.press("Rewind…")
    tab.page.locator("#moment").fill(tab.page.evaluate("new Date(Date.now() - 2 * 864e5).toISOString().slice(0, 16)"))
    submit = tab.page.locator(".rewind [type=submit]")
    expect(submit).to_contain_text("1 file")
    user.upload("unseen", b"x")
    submit.tap()
    sees_rejection(tab)
    expect(submit).to_contain_text("2 files")
    assert user.names() == ["seen", "unseen"]
    submit.tap()
    expect(submit).to_have_count(0)
    assert user.names() == []


def test_console_keeps_account_that_changed_during_confirmation(console, idle_cluster):
    user = new_user(idle_cluster)
    tab = console(idle_cluster, f"/people/{user.email}", *HOW)
    tab.press("Remove account")
    user.upload("unseen", b"x")
    tab.answer("Remove account")
    expect(tab.page.locator(".toast")).to_contain_text(user.email)
    assert user.names() == ["unseen"]
