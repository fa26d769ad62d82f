"""Test editing text files in a real browser. Neither the user's changes nor anyone else's may be lost."""

from __future__ import annotations

import pytest
from playwright.sync_api import expect

from support.clients.file_transfers import new_user

pytestmark = pytest.mark.slow

# Transactions run in order, so this read waits for the last write.
READ_DRAFTS = """() => new Promise((done) => indexedDB.open("cloudgrpc-drafts").onsuccess = ({target}) =>
    target.result.transaction("drafts").objectStore("drafts").getAll().onsuccess = ({target}) =>
        done(target.result.map(({text}) => text)))"""


def write(tab, text):
    tab.field("Text").fill(text)
    tab.sees("Not saved yet. A draft is stored on this device.")


def save(tab, version):
    tab.press("Save")
    tab.sees("Saved as version {n}", n=version)


def contents(user, folder=""):
    return {file.filename: user.download(file.file_id) for file in user.ls(folder).files}


def test_new_text_file_is_saved_as_versions_and_never_overwrites(visit, user):
    user.upload("Notes.txt", b"old")
    tab = visit(user, "/", "phone", "fr")
    tab.lists("Notes.txt")
    tab.press("Add")
    tab.press("New text file", "menuitem")
    tab.press("Create")
    tab.sees("“{name}” already exists in this folder. Choose a different name.", name="Notes.txt")
    tab.field("Name").fill("Cours.md")
    tab.press("Create")
    write(tab, "# Leçon\n")
    tab.assert_accessible()
    save(tab, 2)
    write(tab, "# Leçon 2\n")
    tab.keys("Control+s")
    tab.sees("Saved as version {n}", n=3)
    tab.press("Close")
    expect(tab.page.get_by_role("heading", name="Leçon 2")).to_be_visible()
    assert contents(user) == {"Cours.md": "# Leçon 2\n".encode(), "Notes.txt": b"old"}
    assert tab.page.evaluate(READ_DRAFTS) == []


def test_editor_keeps_encoding_and_line_endings_until_utf8_is_needed(visit, user):
    file_id = user.upload("a.csv", "Dépôt;5 €\r\n".encode("cp1252")).file_id
    tab = visit(user, f"/preview/{file_id}")
    tab.press("Edit")
    expect(tab.field("Text")).to_have_value("Dépôt;5 €\n")
    write(tab, "Dépôt;5 €\nŒufs;2 €\n")
    save(tab, 2)
    assert user.download(file_id) == "Dépôt;5 €\r\nŒufs;2 €\r\n".encode("cp1252")
    write(tab, "Ŋgɔ\n")
    tab.press("Save")
    tab.sees("“Ŋ” can't be saved in this file's encoding (windows-1252)")
    tab.press("Save as UTF-8")
    tab.sees("Saved as version 3")
    assert user.download(file_id) == "Ŋgɔ\r\n".encode("utf-8-sig")


def test_editor_asks_before_overwriting_concurrent_change(visit, user):
    folder, member = user.mkdir("Office"), new_user(user.cluster)
    file_id = user.upload("a.txt", b"first", folder=folder).file_id
    user.share(folder, member.email, "write")
    tab = visit(member, f"/edit/{file_id}")
    write(tab, "mine")
    user.upload("a.txt", b"theirs", folder=folder)
    tab.press("Save")
    tab.sees("Test Person saved version 2")
    assert user.download(file_id) == b"theirs"
    tab.press("Replace")
    tab.sees("Saved as version 3")
    assert user.download(file_id) == b"mine"

    write(tab, "mine again")
    user.upload("a.txt", b"theirs again", folder=folder)
    tab.press("Save")
    tab.press("Keep both")
    expect(tab.page.locator("h1")).to_have_text("a (2).txt")
    assert contents(user, folder) == {"a.txt": b"theirs again", "a (2).txt": b"mine again"}


def test_editor_follows_renamed_file_and_keeps_text_after_deletion(visit, user):
    file_id = user.upload("a.txt", b"first").file_id
    tab = visit(user, f"/edit/{file_id}")
    write(tab, "second")
    user.move(file_id, name="b.txt")
    user.upload("a.txt", b"another")
    save(tab, 2)
    assert contents(user) == {"a.txt": b"another", "b.txt": b"second"}
    write(tab, "third")
    user.delete(file_id)
    tab.press("Save")
    tab.press("Save as new file")
    tab.sees("Your text was saved as “a (2).txt”.")
    assert contents(user) == {"a.txt": b"another", "a (2).txt": b"third"}


def test_draft_survives_closing_reload_and_lost_response(visit, user):
    file_id = user.upload("a.txt", b"first").file_id
    tab = visit(user, f"/edit/{file_id}")
    write(tab, "second")
    tab.press("Close")
    tab.press("Continue editing", "link")
    expect(tab.field("Text")).to_have_value("second")

    def lose_the_answer(route):
        user.upload("a.txt", route.request.post_data_buffer)
        route.abort()

    tab.context.route("**/files?*", lose_the_answer, times=1)
    tab.press("Save")
    tab.sees("Your changes weren't saved.")
    write(tab, "third")
    assert tab.page.evaluate(READ_DRAFTS) == ["third"]
    tab.page.reload()
    expect(tab.field("Text")).to_have_value("third")
    save(tab, 3)
    assert user.download(file_id) == b"third"

    write(tab, "fourth")
    tab.press("Discard")
    tab.page.get_by_role("dialog").get_by_role("button", name="Discard").click()
    expect(tab.page.locator("article")).to_have_text("third")
    assert tab.page.evaluate(READ_DRAFTS) == []


def test_editor_does_not_open_for_viewers_or_files_it_would_damage(visit, user):
    owner = new_user(user.cluster)
    shared = owner.upload("a.txt", b"words").file_id
    owner.share(shared, user.email, "read")
    tab = visit(user, f"/preview/{shared}")
    tab.sees("words")
    expect(tab.page.get_by_role("button", name="Edit", exact=True)).to_have_count(0)
    refused = {
        shared: "You can view this file, but you can't edit it.",
        user.upload("long.txt", b"a\n" * 140_000).file_id: "only supports text files up to",
        user.upload("faulty.txt", b"\xef\xbb\xbfcaf\xe9").file_id: "saving changes would damage the file",
        user.upload("program", bytes(range(256))).file_id: "it isn't a text file",
    }
    for file_id, message in refused.items():
        tab.page.goto(f"/edit/{file_id}")
        tab.sees(message)
        expect(tab.page.locator("textarea")).to_have_count(0)


def test_sign_out_asks_before_deleting_draft(visit, user):
    tab = visit(user, f"/edit/{user.upload('a.txt', b'first').file_id}")
    write(tab, "second")
    assert tab.page.evaluate(READ_DRAFTS) == ["second"]
    tab.page.goto("/account")
    tab.page.get_by_role("button", name="Sign out: ").first.click()
    tab.sees("you'll lose your unsaved changes to: a.txt")
    tab.press("Cancel")
    assert tab.page.evaluate(READ_DRAFTS) == ["second"]
    tab.page.get_by_role("button", name="Sign out: ").first.click()
    tab.page.get_by_role("dialog").get_by_role("button", name="Sign out").click()
    tab.field("Email address").wait_for()
    assert tab.page.evaluate(READ_DRAFTS) == []


def test_draft_survives_another_account_on_full_phone(visit, user):
    file_id = user.upload("a.txt", b"first").file_id
    colleague = new_user(user.cluster)
    user.share(file_id, colleague.email, "write")
    tab = visit(user, "/")
    tab.lists("a.txt")
    tab.page.wait_for_function("() => localStorage.getItem('cached-account')")
    tab.page.goto(f"/edit/{file_id}")
    write(tab, "second")
    tab.page.add_init_script(
        "IDBObjectStore.prototype.put = () => { throw new DOMException('', 'QuotaExceededError') }"
    )
    for person, text in [(colleague, "first"), (user, "second")]:
        tab.sign_in_as(person)
        tab.page.goto(f"/edit/{file_id}")
        expect(tab.page.locator("textarea")).to_have_value(text)


def test_draft_is_kept_for_its_author_when_session_ends_and_someone_else_signs_in(visit, user):
    file_id = user.upload("a.txt", b"first").file_id
    colleague = new_user(user.cluster)
    user.share(file_id, colleague.email, "write")
    tab = visit(user, f"/edit/{file_id}")
    write(tab, "second")
    tab.page.context.clear_cookies()
    tab.press("Save")
    tab.sees("Sign in again to continue")
    tab.page.get_by_role("dialog").get_by_role("button", name="Sign out").click()
    tab.field("Email address").wait_for()

    for person, text, typed in [
        (colleague, "first", "third"),
        (user, "second", "fourth"),
        (colleague, "third", "fifth"),
    ]:
        tab.sign_in_as(person)
        tab.page.goto(f"/edit/{file_id}")
        expect(tab.page.locator("textarea")).to_have_value(text)
        write(tab, typed)
    tab.cluster.wait(lambda: sorted(tab.page.evaluate(READ_DRAFTS)) == ["fifth", "fourth"])
