"""Test an open folder's header, the public mark and the Shared page's menus in a real browser."""

from __future__ import annotations

import pytest
from playwright.sync_api import expect

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.sharing_tab import new_person

pytestmark = pytest.mark.slow

PUBLIC_NOTE = "Anyone with the link will see your changes."
DROP_FILE = """row => {
  const dataTransfer = new DataTransfer();
  dataTransfer.items.add(new File(["x"], "dropped.txt"));
  row.dispatchEvent(new DragEvent("drop", { dataTransfer, bubbles: true }));
}"""


def test_editor_sees_what_is_public_and_manages_the_open_folder(visit, idle_cluster):
    alice, boris = new_person(idle_cluster, "Alice Ndi"), new_person(idle_cluster, "Boris Etoa")
    clients = alice.mkdir("Clients")
    mbarga, quote = alice.mkdir("Mbarga", clients), alice.upload("Quote.txt", b"80", folder=clients).file_id
    alice.link(quote)
    request = {"file_id": clients, "share_with_email": boris.email, "permission": "write", "notify": True}
    idle_cluster.change(f"UPDATE account SET created_at = 1 WHERE email = '{alice.email}'")
    idle_cluster.files.ShareFile(pb.ShareFileRequest(session_token=alice.token, **request))
    boris.answer(alice.email)

    tab = visit(boris, "/notices")
    tab.page.get_by_role("link", name="Alice Ndi shared Clients").click()
    expect(tab.row("Quote.txt")).to_contain_text("Public")
    expect(tab.row("Mbarga")).not_to_contain_text("Public")
    with tab.page.expect_file_chooser() as chooser:
        tab.menu("Quote.txt", "Upload new version")
    chooser.value.set_files({"name": "Quote.txt", "mimeType": "", "buffer": b"our floor is 60"})
    tab.sees(PUBLIC_NOTE)
    tab.press("Cancel")

    tab.row("Mbarga").evaluate(DROP_FILE)
    idle_cluster.wait(lambda: alice.names(mbarga) == ["dropped.txt"])
    assert alice.download(quote) == b"80"
    tab.link("Mbarga").click()
    tab.lists("dropped.txt")
    idle_cluster.files.RenameFile(pb.RenameFileRequest(session_token=alice.token, file_id=mbarga, new_name="Mballa"))
    expect(tab.page.locator("h1")).to_have_text("Mballa")
    tab.page.goto(f"/shared/{clients}/Mballa")
    tab.press("Folder options")
    tab.press("Rename", "menuitem")
    tab.field("Name").fill("Manga")
    tab.keys("Enter")
    expect(tab.page.locator("h1")).to_have_text("Manga")
    tab.press("Folder options")
    assert tab.download(lambda: tab.press("Download", "menuitem"))[0] == "Manga.zip"
    tab.press("Folder options")
    tab.press("Delete", "menuitem")
    tab.lists("Quote.txt")
    tab.page.goto(f"/edit/{quote}")
    tab.sees(PUBLIC_NOTE)

    owner = visit(alice, "/trash")
    owner.sees("Deleted by Boris Etoa")
    owner.page.goto("/shared?by=me")
    owner.menu("Clients", "Stop sharing…")
    owner.press("Stop sharing")
    expect(owner.page.locator("main .file")).to_have_text(["Quote.txt"])
