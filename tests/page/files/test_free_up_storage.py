"""Test freeing up storage and restoring from the trash in the web app."""

from __future__ import annotations

import re
from datetime import UTC, datetime, timedelta

import pytest
from playwright.sync_api import expect

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.dav_client import DavClient
from support.clients.file_transfers import count_versions, limit_quota, new_user
from support.clusters.settings import LOGGED, UNHURRIED
from support.processes.program import free_port
from trash.test_retention import save, trash_paths, upload_and_trash

pytestmark = pytest.mark.slow

REWIND_URL = "**/*HistoryService/Rewind"
ON_PHONE_AND_DESKTOP = pytest.mark.parametrize("look", [("phone", "fr"), ("desktop", "en")], ids=" ".join)


def yesterday() -> str:
    return (datetime.now(UTC) - timedelta(days=1)).strftime("%Y-%m-%dT%H:%M")


@pytest.mark.sample
@ON_PHONE_AND_DESKTOP
def test_rewind_shows_preview_and_can_be_undone(visit, user, look):
    upload_and_trash(user, "a.txt", 1)
    user.upload("b.txt", b"b")
    folder = user.mkdir("Work")
    for name in "cd":
        user.upload(name, b"c", folder=folder)
    tab = visit(user, "/", *look)
    tab.press("Folder options")
    tab.press("Rewind…", "menuitem")
    dialog = tab.page.get_by_role("dialog")
    expect(tab.field("Undo all changes since")).to_have_value("")
    expect(dialog.locator("[type=submit]")).to_be_disabled()
    tab.field("Undo all changes since").fill("2999-01-01T00:00")
    expect(dialog.get_by_role("alert")).to_contain_text("30")
    expect(dialog.locator("[type=submit]")).to_be_disabled()
    tab.field("Undo all changes since").fill(yesterday())
    expect(dialog.locator(".trashed summary")).to_contain_text("3 fi")
    tab.assert_accessible()
    tab.press("Move {n} files to trash", n=3)
    tab.sees("Rewind complete.")
    assert user.names() == []
    tab.press("Undo")
    expect(tab.page.get_by_role("row").filter(has_text="b.txt")).to_be_visible()
    assert trash_paths(user) == ["/a.txt"]


def choose_yesterday(tab):
    tab.press("Folder options")
    tab.press("Rewind…", "menuitem")
    tab.field("Undo all changes since").fill(yesterday())


def drop_response(route):
    route.fetch()
    route.abort()


def assert_only_failure_dialog(tab):
    tab.sees("The rewind may be incomplete")
    dialog = tab.page.get_by_role("dialog")
    expect(dialog).to_have_count(1)
    expect(dialog.locator("p").first).to_have_text(tab.say("The server didn't respond."))
    expect(dialog.get_by_role("button")).to_have_text([tab.say("Close")])


@ON_PHONE_AND_DESKTOP
def test_rewind_needs_new_preview_and_consent_after_lost_response(visit, user, look):
    consent = "Also move new photos and videos to the trash"
    device = DavClient(user)
    for name in "ab":
        device("PUT", f"/{name}.jpg", 201, "photo")
    tab = visit(user, "/", *look)
    choose_yesterday(tab)
    tab.field(consent).check()
    tab.page.route(REWIND_URL, drop_response)
    tab.press("Move {n} files to trash", n=2)
    assert_only_failure_dialog(tab)
    tab.assert_accessible()

    device("PUT", "/baby.jpg", 201, "saved meanwhile")
    tab.press("Close")
    choose_yesterday(tab)
    expect(tab.page.locator(".kept")).to_contain_text("/baby.jpg")
    expect(tab.field(consent)).not_to_be_checked()
    assert user.names() == ["baby.jpg"]


def test_rewind_undo_with_lost_response_warns_it_may_be_incomplete(visit, user):
    for name in "ab":
        user.upload(name, b"added")
    tab = visit(user, "/")
    choose_yesterday(tab)
    tab.press("Move {n} files to trash", n=2)
    tab.sees("Rewind complete.")

    tab.page.route(REWIND_URL, drop_response)
    tab.press("Undo")
    assert_only_failure_dialog(tab)
    assert user.names() == ["a", "b"]


def test_rewind_undo_failure_is_reported_after_dialog_is_closed(visit, user):
    user.upload("a", b"added")
    user.cluster.history.Rewind(pb.RewindRequest(session_token=user.token, moment=f"{yesterday()}:00Z"))
    tab = visit(user, "/trash")
    tab.press("Rewind…")
    tab.page.get_by_role("button", name="Undo last rewind").click()

    def close_and_fail(route):
        tab.press("Close")
        route.abort()

    tab.page.route(REWIND_URL, close_and_fail)
    tab.press("Rewind to this point")
    assert_only_failure_dialog(tab)
    assert user.names() == []
    # A user who happens to be typing mustn't dismiss the dialog by accident.
    tab.page.keyboard.type("my notes")
    assert_only_failure_dialog(tab)


def test_trash_shows_that_it_is_busy_until_a_slow_restore_finishes(visit, user):
    for name in ("a.txt", "b.txt"):
        upload_and_trash(user, name, 1)
    tab = visit(user, "/trash", "phone")
    held = []
    tab.page.route("**/RestoreFile", lambda route: held.append(route), times=1)  # noqa: PLW0108 - Playwright needs a function
    first, second = (
        tab.page.get_by_role("listitem").filter(has_text=name).get_by_role("button", name="Restore")
        for name in ("a.txt", "b.txt")
    )
    first.tap()
    tab.cluster.wait(lambda: second.is_visible() and held, what="the first restore")
    assert second.is_disabled()
    held[0].continue_()
    second.tap()
    tab.sees("Your trash is empty")
    assert user.names() == ["a.txt", "b.txt"]


def test_rewind_closes_preview_even_if_refresh_fails(visit, user):
    for name in "ab":
        user.upload(name, b"added")
    tab = visit(user, "/")
    choose_yesterday(tab)
    expect(tab.page.locator(".trashed")).to_be_visible()

    def break_the_refresh(route):
        tab.page.route("**/*StorageService/GetStorageInfo", lambda refresh: refresh.fulfill(status=500), times=1)
        route.continue_()

    tab.page.route(REWIND_URL, break_the_refresh)
    tab.press("Move {n} files to trash", n=2)
    tab.sees("Rewind complete.")
    expect(tab.page.get_by_role("dialog")).to_have_count(0)


def test_failed_rewind_preview_can_be_retried(visit, user):
    user.upload("a", b"added")
    tab = visit(user, "/")
    # A visible tab also retries automatically, which could remove the button before it's pressed.
    tab.page.evaluate("void Object.defineProperty(document, 'hidden', { value: true })")
    tab.page.route("**/*HistoryService/PreviewRewind", lambda route: route.abort())
    choose_yesterday(tab)
    tab.sees("Try again")
    tab.page.unroute_all()
    tab.press("Try again")
    expect(tab.page.locator(".trashed")).to_contain_text("/a")


def test_trash_lists_rewound_files_after_reconnecting(visit, user):
    upload_and_trash(user, "old.txt", 1)
    for name in ("a.txt", "b.txt"):
        user.upload(name, b"added")
    tab = visit(user, "/trash")
    tab.press("Rewind…")
    tab.field("Undo all changes since").fill(yesterday())

    def lose_the_line(route):
        route.fetch()
        tab.page.context.set_offline(True)
        route.abort()

    tab.page.route(REWIND_URL, lose_the_line)
    # Wait until the web app has given up reloading the trash, at which point it requests the storage usage.
    with tab.page.expect_request("**/*StorageService/GetStorageInfo"):
        tab.press("Move {n} files to trash", n=2)
    tab.press("Close")
    tab.page.context.set_offline(False)
    expect(tab.page.locator(".trash li")).to_have_count(3)


@ON_PHONE_AND_DESKTOP
def test_rewind_includes_photos_and_private_files_only_if_ticked(visit, user, look):
    device = DavClient(user)
    trip = user.mkdir("Trip")
    device("PUT", "/Trip/passport.pdf", 201, "private")
    with user.cluster.transaction("rw") as cursor:
        cursor.execute(f"UPDATE entry SET created_at = 1 WHERE account_id = '{user.user_id}'")
    device("DELETE", "/Trip/passport.pdf", 204)
    user.link(trip)
    device("PUT", "/new.jpg", 201, "photo")
    device("PUT", "/notes.txt", 201, "text")
    tab = visit(user, "/trash", *look)
    tab.press("Rewind…")
    tab.field("Undo all changes since").fill(yesterday())
    dialog = tab.page.get_by_role("dialog")
    expect(dialog.locator(".withheld")).to_contain_text("/Trip/passport.pdf")
    expect(dialog.locator(".kept")).to_contain_text("/new.jpg")
    tab.assert_accessible()
    tab.field("Also rewind private files").check()
    tab.field("Also move new photos and videos to the trash").check()
    expect(dialog.locator(".restored")).to_contain_text("/Trip/passport.pdf")
    tab.press("Rewind and trash {n} files", n=2)
    tab.sees("Rewind complete.")
    assert (user.names(), user.names(trip)) == ([], ["passport.pdf"])


@pytest.mark.sample
def test_restoring_version_never_shown_by_link_asks_for_confirmation(visit, user):
    file_id = save(user, "plan.txt", 1, 2)
    user.link(file_id)
    tab = visit(user, "/", "desktop", "en")
    tab.menu("plan.txt", "Details and versions")
    tab.press("Restore")
    tab.sees("Let others see version {n}?", n=1)
    assert count_versions(user, "plan.txt") == 2
    tab.press("Restore and show")
    tab.sees("Version {n} restored.", n=1)


def test_mass_overwrite_by_device_can_be_rewound_or_dismissed(visit, make_cluster):
    cluster = make_cluster(nodes=1, web_port=free_port(), **UNHURRIED, **LOGGED)
    user = new_user(cluster)
    device = DavClient(user)
    for number in range(12):
        save(user, f"{number}.txt", 5)
    for table in ("entry", "version"):
        with cluster.transaction("rw") as cursor:
            cursor.execute(f"UPDATE {table} SET created_at = created_at - 3600000000")

    def overwrite() -> None:
        for number in range(12):
            device("PUT", f"/{number}.txt", 204, "encrypted")
        device("PUT", "/READ ME.txt", 201, "pay")
        cluster.change("UPDATE job SET due_at = 0 WHERE kind = 'mass_change'")
        cluster.wait(lambda: user.storage().mass_deletions, what="the report")

    overwrite()
    tab = visit(user, "/", "phone", "fr")
    expect(tab.page.locator(".note")).to_contain_text("a écrasé 12 fichiers")
    tab.page.locator(".note .main").click()
    expect(tab.page.locator(".reverted summary")).to_contain_text("12 fichiers")
    tab.page.get_by_role("dialog").locator("[type=submit]").click()
    expect(tab.page.locator(".note")).to_have_count(0)
    assert {len(device.read(f"/{number}.txt")) for number in range(12)} == {5}
    overwrite()
    tab = visit(user, "/", "desktop", "en")
    tab.press("I meant to do this")
    expect(tab.page.locator(".note")).to_have_count(0)
    assert not user.storage().mass_deletions


def test_mass_move_into_share_says_where_files_went_and_offers_no_restore(visit, user, tmp_path):
    teacher = new_user(user.cluster)
    teacher.share(teacher.mkdir("Class"), user.email, "write")
    device, folder = DavClient(user), user.mkdir("Photos")
    for number in range(12):
        user.upload(f"{number}.txt", bytes(1000), folder=folder)
    device("MOVE", "/Photos", 201, to=f"/shared/{teacher.email}/Class/Photos")
    user.cluster.change("UPDATE job SET due_at = 0 WHERE kind = 'mass_change'")
    user.cluster.run_round("rewinds")
    for screen in ("phone", "desktop"):
        tab = visit(user, "/", screen)
        note = tab.page.locator(".mass-change")
        expect(note).to_contain_text(re.compile("moved 13 files and folders to .*Class.*, under Shared"))
        expect(note.get_by_role("button")).to_have_text(["I meant to do this"])
        tab.page.screenshot(path=tmp_path / f"{screen}.png")


def test_mass_deletion_by_device_is_restored_after_asking_about_its_link(visit, make_cluster):
    cluster = make_cluster(nodes=1, web_port=free_port(), **UNHURRIED, **LOGGED)
    user = new_user(cluster)
    device, folder = DavClient(user), user.mkdir("Photos")
    for number in range(12):
        user.upload(f"{number}.txt", bytes(1000), folder=folder)
    upload_and_trash(user, "by hand.txt", 1)
    user.link(folder)
    device("DELETE", "/Photos", 204)
    cluster.change("UPDATE job SET due_at = 0 WHERE kind = 'mass_change'")
    cluster.wait(lambda: f"{device.key_name}: 13 files and folders" in cluster.gateway.out.read_text(), what="the mail")
    tab = visit(user, "/", "phone", "fr")
    expect(tab.page.locator(".note")).to_contain_text("13 éléments")
    tab.assert_accessible()
    tab.press("Restore them")
    tab.sees("Who will get access")
    tab.press("Cancel")
    assert user.names() == []
    tab.press("Restore them")
    tab.page.get_by_role("dialog").get_by_role("button", name=tab.say("Restore")).click()
    expect(tab.page.locator(".note")).to_have_count(0)
    expect(tab.page.get_by_role("row").filter(has_text="Photos")).to_contain_text("11,7\u00a0ko")
    assert (len(user.names(folder)), trash_paths(user)) == (12, ["/by hand.txt"])


@ON_PHONE_AND_DESKTOP
def test_full_drive_shows_what_uses_storage_and_offers_to_free_it(visit, user, tmp_path, look):
    upload_and_trash(user, "old.txt", 500)
    save(user, "plan.txt", 200, 300)
    limit_quota(user, 1000)
    (tmp_path / "new.txt").write_bytes(bytes(600))
    tab = visit(user, "/", *look)
    tab.give(tmp_path / "new.txt")
    past = tab.page.locator(".queue .past a")
    expect(past).to_contain_text("500")
    past.click()
    tab.sees("Delete previous versions")
    tab.assert_accessible()
    tab.press("Delete previous versions")
    tab.press("Delete permanently")
    user.cluster.wait(lambda: count_versions(user, "plan.txt") == 1)
    assert trash_paths(user) == ["/old.txt"]
    # Wait for the web app to load two new figures. Either could move or clear the checkbox during the click.
    expect(tab.page.locator(".figure b")).to_contain_text("800")
    expect(tab.page.get_by_role("button", name=tab.say("Delete previous versions"))).to_have_count(0)
    tab.field("Free up space automatically").check()
    user.cluster.wait(lambda: "new.txt" in user.names())  # the waiting upload resumes
    assert trash_paths(user) == []
    tab.page.reload()
    expect(tab.field("Free up space automatically")).to_be_checked()


@ON_PHONE_AND_DESKTOP
def test_access_key_for_backup_app_can_be_created(visit, user, look):
    tab = visit(user, "/account", *look)
    tab.expand("Access keys")
    tab.press("New key")
    tab.field("What's this key for?").fill("restic")
    tab.field("Use with a backup app").check()
    tab.press("Create key")
    expect(tab.page.locator(".access-keys")).to_contain_text(tab.say("skips the trash"))


@ON_PHONE_AND_DESKTOP
def test_what_a_backup_app_deleted_can_be_restored_from_the_trash_page(visit, user, look):
    for name in ("deleted.txt", "replaced.txt"):
        user.upload(name, b"mine")
    dav = DavClient(user, for_backups=True)
    dav("DELETE", "/deleted.txt", 204)
    dav("PUT", "/replaced.txt", 204, "x")
    tab = visit(user, "/trash", *look)
    tab.sees("Your trash is empty")
    tab.page.get_by_role("link", name=tab.say("Deleted by backup apps")).click()
    expect(tab.page.locator(".trash li")).to_have_count(2)
    tab.assert_accessible()
    tab.press("Restore all")
    tab.sees("Nothing to restore")
    assert [dav("GET", path, 200).content for path in ("/deleted.txt", "/replaced.txt")] == [b"mine", b"mine"]
