"""Test every way of uploading files in the web app, and interrupting uploads."""

from __future__ import annotations

import copy
import os

import pytest
from playwright.sync_api import expect

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.file_transfers import CHUNK, MIB, content
from support.servers.tcp_proxy import TcpProxy

pytestmark = pytest.mark.slow

FILM = content(3 * CHUNK + 5)


@pytest.fixture
def film(tmp_path):
    (tmp_path / "film.bin").write_bytes(FILM)
    return tmp_path / "film.bin"


@pytest.fixture
def proxy(idle_cluster):
    with TcpProxy(idle_cluster.settings["web_port"]) as line:
        yield line


@pytest.fixture
def stalled_tab(visit, user, proxy, film):
    """A tab whose connection has stalled while uploading the film's third chunk."""
    tab = visit(user, base_url=f"http://{proxy.address}")
    proxy.up.hold_after(2 * CHUNK + MIB)
    tab.give(film)
    proxy.up.wait_held()
    return tab


def stored_files(user, folder=""):
    return {file.filename: (file.version, user.download(file.file_id)) for file in user.ls(folder).files}


def test_dropped_folders_and_pasted_files_are_uploaded(visit, user, tmp_path):
    (tmp_path / "trip" / "empty").mkdir(parents=True)
    (tmp_path / "trip" / "a.txt").write_text("a")
    tab = visit(user)
    tab.sees("Welcome")
    data = {"items": [], "files": [str(tmp_path / "trip")], "dragOperationsMask": 1}
    for step in ("dragEnter", "dragOver", "drop"):
        tab.devtools.send("Input.dispatchDragEvent", {"type": step, "x": 600, "y": 500, "data": data})
    tab.sees("1 file uploaded")
    tab.link("trip").click()
    tab.lists("empty", "a.txt")
    tab.page.evaluate("""() => {
        const clipboardData = new DataTransfer();
        clipboardData.items.add(new File(["b"], "b.txt"));
        document.body.dispatchEvent(new ClipboardEvent("paste", {clipboardData, bubbles: true}));
    }""")
    tab.lists("empty", "a.txt", "b.txt")
    assert stored_files(user, user.resolve("/trip").folder.folder_id) == {"a.txt": (1, b"a"), "b.txt": (1, b"b")}


@pytest.mark.parametrize(
    ("choice", "wanted"),
    [
        ("Save as new versions", {"a.txt": (2, b"new")}),
        ("Keep both", {"a.txt": (1, b"old"), "a (2).txt": (1, b"new")}),
        ("Skip them", {"a.txt": (1, b"old")}),
    ],
)
def test_upload_asks_how_to_resolve_name_conflicts(visit, user, tmp_path, choice, wanted):
    user.upload("a.txt", b"old")
    for name in ("a.txt", "b.txt"):
        (tmp_path / name).write_text("new")
    tab = visit(user)
    tab.give(tmp_path / "a.txt", tmp_path / "b.txt")
    tab.page.get_by_role("radio", name=choice).check()
    tab.press("Upload")
    tab.sees("1 file uploaded" if choice == "Skip them" else "2 files uploaded")
    assert stored_files(user) == {**wanted, "b.txt": (1, b"new")}


@pytest.mark.parametrize("data", [b"tiny", content(MIB), FILM], ids=["in a batch", "alone", "in parts"])
def test_uploading_identical_content_creates_no_version(visit, user, tmp_path, data):
    user.upload("a.bin", data)
    (tmp_path / "a.bin").write_bytes(data)
    (tmp_path / "b.txt").write_text("new")
    tab = visit(user)
    tab.give(tmp_path / "a.bin", tmp_path / "b.txt")
    tab.page.get_by_role("radio", name="Save as new versions").check()
    tab.press("Upload")
    tab.sees("2 files uploaded")
    assert stored_files(user) == {"a.bin": (1, data), "b.txt": (1, b"new")}


def test_upload_after_reload_sends_only_remaining_data(stalled_tab, user, proxy, film):
    stalled_tab.page.goto("about:blank")
    proxy.cut()
    stalled_tab.page.goto("/")
    stalled_tab.sees("1 upload was interrupted")
    assert stalled_tab.page.locator(".note").bounding_box()["height"] < 50
    stalled_tab.press("Storage", "link")
    expect(stalled_tab.page.get_by_text("was interrupted")).to_have_count(0)
    stalled_tab.press("Files", "link")
    stalled_tab.press("View")
    expect(stalled_tab.page.get_by_role("dialog")).to_contain_text("film.bin")
    before = proxy.up.count
    with stalled_tab.page.expect_file_chooser() as chooser:
        stalled_tab.press("Choose files")
    chooser.value.set_files(film)
    stalled_tab.sees("1 file uploaded")
    assert proxy.up.count - before < len(FILM) - MIB
    assert stored_files(user) == {"film.bin": (1, FILM)}


def test_interrupted_upload_repeated_in_second_tab_stores_file_once(stalled_tab, user, proxy, film):
    stalled_tab.context.set_offline(True)
    proxy.cut()
    stalled_tab.sees("Waiting for connection")
    stalled_tab.press("Pause all")
    stalled_tab.context.set_offline(False)
    second = copy.copy(stalled_tab)
    second.page = stalled_tab.context.new_page()
    second.page.goto("/")
    second.give(film)
    stalled_tab.press("Resume all")
    for tab in (stalled_tab, second):
        tab.sees("1 file uploaded")
    assert stored_files(user) == {"film.bin": (1, FILM)}


def test_upload_resumes_after_signing_in_again(stalled_tab, user, proxy):
    def end_session():
        user.cluster.auth.Logout(pb.LogoutRequest(session_token=user.token))
        proxy.cut()

    stalled_tab.enter_code(user.email, end_session)
    stalled_tab.sees("1 file uploaded")
    assert stored_files(user.cluster.login(user.email)) == {"film.bin": (1, FILM)}


def test_file_modified_during_upload_is_never_stored_with_mixed_content(stalled_tab, user, proxy, film):
    stalled_tab.press("Pause all")
    proxy.cut()
    film.write_bytes(FILM[::-1])
    os.utime(film, (1e9, 1e9))
    stalled_tab.press("Resume all")
    stalled_tab.sees("The file changed while it was uploading.")
    assert not stored_files(user)
    with stalled_tab.page.expect_file_chooser() as chooser:
        stalled_tab.press("Try again: film.bin")
    chooser.value.set_files(film)
    stalled_tab.sees("1 file uploaded")
    assert stored_files(user) == {"film.bin": (1, FILM[::-1])}


def test_upload_waits_for_storage_and_resumes_when_trash_is_emptied(visit, user, tmp_path):
    user.cluster.change(f"UPDATE account SET quota_bytes = {3 * MIB} WHERE account_id = '{user.user_id}'")
    user.delete(user.upload("old", content(2 * MIB)).file_id)
    (tmp_path / "new").write_bytes(content(2 * MIB))
    tab = visit(user, "/", "desktop", "fr")
    tab.give(tmp_path / "new")
    tab.sees("Not enough storage")  # a third is still free, so the message doesn't say "full"
    tab.press("Trash", "link")
    tab.press("Empty trash")
    tab.sees("This can't be undone.")
    tab.press("Empty trash")
    tab.sees("Done")
    assert user.names() == ["new"]


def test_modification_time_is_sent_by_every_upload_method_and_shown(visit, user, tmp_path):
    sizes = {"a.txt": 1, "\u202bb\u202c.txt": 2, "c.bin": MIB, "d.bin": 2 * CHUNK + 1}
    modified_ns = -14_182_940_000_000_000
    for name, size in sizes.items():
        (tmp_path / name).write_bytes(FILM[:size])
        os.utime(tmp_path / name, ns=(0, modified_ns))
    tab = visit(user)
    tab.give(*(tmp_path / name for name in sizes))
    tab.lists("a.txt", "b.txt", "c.bin", "d.bin")
    assert {file.filename: file.attributes.modified_ns for file in user.ls().files} == dict.fromkeys(sizes, modified_ns)
    assert "Jul 1969" in tab.row("b.txt").inner_text()
