"""Free storage and restore the trash in the page."""

from __future__ import annotations

import pytest
from playwright.sync_api import expect

from support.clients.dav_client import Dav
from support.clients.file_transfers import limit_quota, someone, versions_of
from support.cluster import UNHURRIED
from support.program import free_port
from trash.test_retention import discard, save, trash

pytestmark = pytest.mark.slow

LOOKS = pytest.mark.parametrize("look", [("phone", "fr"), ("desktop", "en")], ids=" ".join)


@LOOKS
def test_a_person_restores_all_since_a_moment(visit, user, look):
    for name in ("a.txt", "b.txt"):
        discard(user, name, 1)
    tab = visit(user, "/trash", *look)
    tab.sees("Empty the trash")
    tab.press("Restore all since…")
    tab.field("Deleted since").fill("2999-01-01T00:00")
    tab.is_accessible()
    tab.page.get_by_role("dialog").locator("[type=submit]").click()
    tab.sees("Nothing was deleted since then.")
    tab.press("Restore all since…")
    tab.page.get_by_role("dialog").locator("[type=submit]").click()
    tab.sees("Nothing is in the trash.")
    assert user.names() == ["a.txt", "b.txt"]


def test_one_button_brings_back_what_a_device_has_deleted(visit, make_cluster):
    cluster = make_cluster(nodes=1, web_port=free_port(), **UNHURRIED)
    user = someone(cluster)
    device, folder = Dav(user), user.mkdir("Photos")
    for number in range(12):
        user.upload(f"{number}.txt", bytes(1000), folder=folder)
    discard(user, "by hand.txt", 1)
    device("DELETE", "/Photos", 204)
    cluster.change("UPDATE deleting_key SET check_at = 0")
    cluster.wait(lambda: f"{device.key_name}: 13 files and folders" in cluster.gateway.out.read_text(), what="the mail")
    hiding, tab = visit(user, "/", "desktop", "en"), visit(user, "/", "phone", "fr")
    expect(tab.page.locator(".note")).to_contain_text("13 fichiers et dossiers")
    tab.is_accessible()
    hiding.press("It was intended")
    expect(hiding.page.locator(".note")).to_have_count(0)
    tab.press("Bring them back")
    expect(tab.page.locator(".note")).to_have_count(0)
    expect(tab.page.get_by_role("row").filter(has_text="Photos")).to_contain_text("12")  # its size, in kB
    assert (len(user.names(folder)), trash(user)) == (12, ["/by hand.txt"])


@LOOKS
def test_a_person_with_a_full_drive_learns_what_fills_it_and_makes_room(visit, user, tmp_path, look):
    discard(user, "old.txt", 500)
    save(user, "plan.txt", 200, 300)
    limit_quota(user, 1000)
    (tmp_path / "new.txt").write_bytes(bytes(600))
    tab = visit(user, "/", *look)
    tab.give(tmp_path / "new.txt")
    past = tab.page.locator(".queue .past a")
    expect(past).to_contain_text("500")
    past.click()
    tab.sees("Delete older versions")
    tab.is_accessible()
    tab.press("Delete older versions")
    tab.press("Delete permanently")
    user.cluster.wait(lambda: versions_of(user, "plan.txt") == 1)
    assert trash(user) == ["/old.txt"]
    # The page reads two new figures. Each would move the checkbox or clear it during the click.
    expect(tab.page.locator(".figure b")).to_contain_text("800")
    expect(tab.page.get_by_role("button", name=tab.say("Delete older versions"))).to_have_count(0)
    tab.field("Make room automatically").check()
    user.cluster.wait(lambda: "new.txt" in user.names())  # the waiting upload continues
    assert trash(user) == []
    tab.page.reload()
    expect(tab.field("Make room automatically")).to_be_checked()


@LOOKS
def test_a_person_creates_a_key_for_backups(visit, user, look):
    tab = visit(user, "/account", *look)
    tab.press("New key")
    tab.field("What is it for?").fill("restic")
    tab.field("For a backup program").check()
    tab.press("Create the key")
    expect(tab.page.locator(".access-keys")).to_contain_text(tab.say("deletes permanently"))
