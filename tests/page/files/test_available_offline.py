"""Test keeping files, folders and albums on a phone, and opening them when requests get no answer."""

from __future__ import annotations

import os
import re
from contextlib import contextmanager
from pathlib import Path
from types import SimpleNamespace

import pytest
from playwright.sync_api import expect

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.browser_tab import FLAGS, BrowserTab, find_chromium
from support.clients.file_transfers import new_user
from support.files.media_files import coloured_pdf, jpeg
from support.servers.tcp_proxy import TcpProxy

pytestmark = pytest.mark.slow

LETTER = Path(__file__).with_name("office") / "letter.docx"
EVICT_CONTENT = """async () => {
    const cache = await caches.open("offline");
    for (const key of await cache.keys()) if (key.url.includes("/files/")) await cache.delete(key);
}"""


@pytest.fixture
def connection(idle_cluster):
    with TcpProxy(idle_cluster.settings["web_port"]) as proxy:
        yield proxy


@pytest.fixture
def start_phone(chromium, user, connection, tmp_path):
    """A context manager that runs a browser whose profile outlives it."""

    def launch(**options):
        return chromium.browser_type.launch_persistent_context(
            tmp_path / "profile", executable_path=find_chromium(), args=FLAGS, **options
        )

    @contextmanager
    def start(path):
        browser = SimpleNamespace(new_context=launch)
        tab = BrowserTab(browser, user.cluster, "phone", base_url=f"http://{connection.address}")
        with tab.context:
            tab.sign_in_as(user)
            tab.page.goto(path, wait_until="commit")
            yield tab
        assert not tab.faults

    return start


def keep(tab, name):
    """Keep the item whose menu is open."""
    tab.press("Available offline", "menuitemcheckbox")
    tab.sees("This will download about")
    tab.press("Download")
    expect(tab.page.locator(".toast")).to_have_text(re.compile(f"{name}.* is available offline"))
    tab.expire_toast()


def expect_loaded(image):
    image.scroll_into_view_if_needed()
    expect(image).not_to_have_js_property("naturalWidth", 0)


def open_kept(tab, name):
    tab.page.locator(".items a", has_text=name).click()


def has_copies(tab):
    return tab.page.evaluate("caches.has('offline')")


def test_pupil_opens_lesson_and_album_on_silent_network(start_phone, user, connection):
    teacher = new_user(user.cluster)
    maths = teacher.mkdir("Maths")
    lesson = teacher.mkdir("Lesson", maths)
    pdf = coloured_pdf(5)
    teacher.upload("Fractions.pdf", pdf, folder=lesson)
    homework = teacher.mkdir("Homework", lesson)
    teacher.upload("letter.docx", LETTER.read_bytes(), folder=homework)
    teacher.upload("notes.md", b"# Monday", folder=homework)
    teacher.share(maths, user.email, "read")
    photos = {"small.jpg": jpeg(), "large.jpg": jpeg(size=(1600, 1200), seed=1, grain=40)}
    ids = [user.upload(name, content).file_id for name, content in photos.items()]
    user.cluster.sharing.CreateAlbum(pb.CreateAlbumRequest(session_token=user.token, name="Kribi", file_ids=ids))

    with start_phone(f"/shared/{maths}/Lesson") as tab:
        tab.press("Folder options")
        keep(tab, "Lesson")
        tab.page.goto("/albums")
        tab.page.get_by_text("Kribi").tap()
        tab.press("More")
        keep(tab, "Kribi")
        tab.devtools.send("Network.clearBrowserCache")

    connection.up.hold_after(0)
    with start_phone("/") as tab:
        tab.press("View offline files", "link")
        expect(tab.page.locator(".mark.offline")).to_have_count(2)
        tab.assert_accessible()
        open_kept(tab, "Kribi")
        for name in photos:
            expect_loaded(tab.row(name).locator("img"))
            tab.link(name).tap()
            expect_loaded(tab.page.locator(".zoom img:not([src^='/thumbnails'])"))
            tab.press("Back to folder", "link")
        for path, name in {"/albums": "Kribi", "/shared": "Lesson"}.items():
            tab.page.goto(path, wait_until="commit")
            expect(tab.page.locator(".items a b")).to_have_text([name])
        tab.page.goto(f"/files?id={lesson}", wait_until="commit")
        tab.link("Fractions.pdf").tap()
        for number in range(1, 6):
            expect_loaded(tab.page.get_by_alt_text(f"Page {number}"))
        tab.sees("Offline copy · ")
        expect(tab.page.locator(".tools")).to_have_count(0)
        assert tab.download(lambda: tab.press("Download"))[1].read_bytes() == pdf
        tab.press("Back to folder", "link")
        tab.link("Homework").tap()
        tab.link("letter.docx").tap()
        expect(tab.page.locator(".office .formatted")).to_be_visible()
        tab.press("Next")
        expect(tab.page.get_by_role("heading", name="Monday")).to_be_visible()
        tab.press("Back to folder", "link")

        teacher.upload("answers.txt", b"42", folder=homework)
        connection.up.release()
        expect(tab.row("answers.txt").get_by_role("img", name="Available offline")).to_be_visible()


def test_offline_copy_stays_until_replaced_or_unshared(visit, user, connection):
    teacher = new_user(user.cluster)
    folder = teacher.mkdir("Class")
    teacher.upload("a.txt", b"first draft", folder=folder)
    share = teacher.share(folder, user.email, "read")
    tab = visit(user, f"/shared/{folder}", base_url=f"http://{connection.address}")
    tab.menu("a.txt")
    keep(tab, "a.txt")

    teacher.upload("a.txt", b"final text\n" * 600_000, folder=folder)
    tab.page.goto("/offline")
    update = tab.page.get_by_role("button", name="Update (")
    update.wait_for()
    tab.context.route(
        "**/files/*/a.txt?version=2", lambda route: route.fulfill(status=500, json={"error": "data_lost"})
    )
    update.click()
    tab.sees("Try again")
    open_kept(tab, "a.txt")
    tab.sees("Couldn't load this content")
    connection.drop()
    tab.page.reload()
    tab.sees("first draft")
    tab.context.unroute_all()
    connection.is_down = False
    tab.sees("final text")
    tab.page.goto("/offline")
    expect(tab.page.locator(".mark.offline")).to_be_visible()

    tab.page.evaluate(EVICT_CONTENT)
    tab.page.goto("/offline")
    tab.sees("Not fully downloaded")
    expect(tab.page.locator(".mark.offline")).to_have_count(0)

    teacher.unshare(share)
    tab.page.reload()
    user.cluster.wait(lambda: not has_copies(tab), what="the copy's removal")


@pytest.mark.parametrize("failure", ["lost file", "lost connection"])
def test_unfinished_folder_opens_files_that_arrived(visit, user, connection, failure):
    folder = user.mkdir("Class")
    for name in "abc":
        user.upload(f"{name}.txt", f"lesson {name}".encode(), folder=folder)
    tab = visit(user, "/files/Class", base_url=f"http://{connection.address}")
    if failure == "lost file":
        tab.context.route("**/a.txt?version=1", lambda route: route.fulfill(status=500, json={"error": "data_lost"}))
    else:
        tab.context.route("**/c.txt?version=1", lambda route: route.abort())
    tab.press("Folder options")
    tab.press("Available offline", "menuitemcheckbox")
    tab.press("Download")
    expect(tab.page.locator("[data-id]:has(.mark.offline)")).to_have_count(2)
    connection.drop()
    tab.page.goto("/offline")
    tab.sees("Not fully downloaded")
    open_kept(tab, "Class")
    tab.link("b.txt").click()
    tab.sees("lesson b")


def test_large_original_waits_for_consent_if_preview_fails(visit, user):
    user.upload("a.jpg", jpeg() + bytes(6 << 20))
    tab = visit(user)
    tab.context.route("**/previews/*", lambda route: route.fulfill(status=404, json={"error": "not_found"}))
    tab.menu("a.jpg")
    tab.press("Available offline", "menuitemcheckbox")
    tab.press("Download")
    tab.sees("Not fully downloaded")
    tab.page.goto("/offline")
    tab.page.get_by_role("button", name="Update (6").click()
    expect(tab.page.locator(".mark.offline")).to_be_visible()


@pytest.mark.sample
@pytest.mark.parametrize("ending", ["revoked", "other account", "sign out"])
def test_offline_copies_end_with_session(visit, user, ending):
    user.upload("a.txt", b"private")
    tab = visit(user)
    tab.menu("a.txt")
    keep(tab, "a.txt")
    assert has_copies(tab)
    # The web app may reload, so look at its storage from another page.
    observer = tab.context.new_page()
    observer.goto("/static/licences.txt")
    if ending == "revoked":
        user.cluster.auth.Logout(pb.LogoutRequest(session_token=user.token))
    elif ending == "other account":
        tab.sign_in_as(new_user(user.cluster))
    tab.page.goto("/account")
    if ending == "sign out":
        tab.page.get_by_role("button", name="Sign out: ").first.click()
        tab.sees("1 offline file will be removed from this device.")
        assert has_copies(tab)
        tab.press("Sign out")
    user.cluster.wait(lambda: not observer.evaluate("caches.has('offline')"), what="the copy's removal")


def test_offline_readers_survive_new_service_worker(visit, user, connection):
    user.upload("letter.docx", LETTER.read_bytes())
    tab = visit(user, base_url=f"http://{connection.address}")
    tab.menu("letter.docx")
    keep(tab, "letter.docx")
    [old_cache] = [name for name in tab.page.evaluate("caches.keys()") if name.startswith("page ")]
    # Like an upgrade, another language installs a new service worker with a new cache.
    tab.press("Account menu")
    tab.press("Français", "menuitem")
    user.cluster.wait(lambda: old_cache not in tab.page.evaluate("caches.keys()"), what="a new service worker")
    connection.drop()
    tab.link("letter.docx").click()
    expect(tab.page.locator(".office .formatted")).to_be_visible()


def test_full_device_puts_waiting_files_before_offline_copies(visit, user, tmp_path):
    user.upload("a.bin", os.urandom(8 << 20))
    tab = visit(user)
    tab.menu("a.bin")
    keep(tab, "a.bin")
    tab.devtools.send("Storage.overrideQuotaForOrigin", {"origin": tab.address, "quotaSize": 11 << 20})
    scan = tmp_path / "scan.bin"
    scan.write_bytes(os.urandom(6 << 20))
    tab.add_share_form()
    tab.share(scan)
    assert tab.page.url.endswith("/save")
    tab.page.goto("/offline")
    tab.sees("Not fully downloaded")
    tab.page.get_by_role("button", name="Update (").click()
    tab.sees("This device is full.")


def test_offline_folder_follows_transfer_and_says_when_it_is_gone(visit, user):
    owner = new_user(user.cluster)
    folder = owner.mkdir("Clients")
    owner.upload("a.txt", b"prices", folder=folder)
    owner.share(folder, user.email, "write")
    user.answer(owner.email)
    tab = visit(user, "/shared")
    tab.menu("Clients")
    keep(tab, "Clients")

    received = user.answer_offer(owner.offer_folder(folder, user.email).offer_id)
    tab.page.goto("/offline")
    tab.sees("is available offline")
    user.delete(received.folder_id)
    tab.page.reload()
    tab.sees("is no longer available offline")
