"""Tests for the `trash`, `restore` and `versions` shell commands, against a real gateway."""

from __future__ import annotations

import json
import re
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.client.session import Gateway
from cloudgrpc.errors import Exit
from cloudgrpc.shell.prompt.completer import Completer
from cloudgrpc.shell.shell import Shell
from support.clients.shell_user import Person
from support.settings import CALM

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from support.clients.grpc_user import User
    from support.cluster import Cluster

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def shared_cluster(make_shared_cluster: Callable[..., Cluster]) -> Cluster:
    return make_shared_cluster(nodes=1, drive_new_account_mb=1, limits_resend_s=0.001, **CALM)


@pytest.fixture
def hers(shared_cluster: Cluster, tmp_path: Path) -> User:
    return shared_cluster.enroll(f"alice-{tmp_path.name}@example.org")


@pytest.fixture
def alice(hers: User, tmp_path: Path) -> Person:
    """A shell that is signed in as a new user with an empty drive."""
    person = Person(hers.cluster, tmp_path)
    person.is_signed_in_as(hers)
    person.environment["NO_COLOR"] = "1"  # otherwise colour codes would follow the prompt that the tests wait for
    return person


def trashed(alice: Person) -> list[str]:
    """Return the original paths of everything in the trash, newest first."""
    return [entry["path"] for entry in json.loads(alice.here("trash", "--json"))]


# The trash


def test_the_trash_is_shown_with_where_things_were_and_when_they_go(alice: Person, hers: User) -> None:
    folder = hers.mkdir("photos")
    inner = hers.mkdir("2026", folder)
    file_id = hers.upload("a.jpg", b"x" * 1500, folder=folder).file_id
    hers.delete(file_id)
    hers.delete(inner)
    said = alice.script("trash", "trash --json")
    table, _, listed = said.partition("[\n")
    lines = table.splitlines()
    assert re.fullmatch(r"ID +Size +Deleted +Expires +Path", lines[0])
    assert re.fullmatch(rf"{inner[:8]} +[-\d]+ [:\d]+  [-\d]+  /photos/2026/", lines[1])
    assert re.fullmatch(rf"{file_id[:8]} +1\.5 KB  [-\d]+ [:\d]+  [-\d]+  /photos/a\.jpg", lines[2])
    entries = json.loads(f"[{listed}")
    assert [(e["id"], e["kind"], e["name"], e["path"], e["size"]) for e in entries] == [
        (inner, "folder", "2026", "/photos/2026", None),
        (file_id, "file", "a.jpg", "/photos/a.jpg", 1500),
    ]
    assert all(entry["deleted_at"] < entry["ends_at"] for entry in entries)
    assert "is empty" in alice.script("trash rm a.jpg 2026", "trash")
    assert alice.here("trash", "--json") == "[]\n"


def test_some_of_the_trash_goes_for_good_by_any_of_its_names(alice: Person, hers: User) -> None:
    ids = [hers.upload(name, b"x").file_id for name in ("by-name", "by-path", "by-id", "kept")]
    for file_id in ids:
        hers.delete(file_id)
    said = alice.here("trash", "rm", "by-name", "/by-path", ids[2][:8], "nothing", exit_code=Exit.NOT_FOUND)
    assert "Permanently deleted /by-id." in said
    assert "nothing isn't in the trash." in said
    assert trashed(alice) == ["/kept"]


def test_a_script_empties_the_trash_unasked_and_is_told_what_is_free(alice: Person, hers: User) -> None:
    for name in ("a", "b"):
        hers.delete(hers.upload(name, b"x" * 1000).file_id)
    hers.upload("kept", b"x")
    said = alice.script_here("trash empty", "trash empty")
    assert "Permanently deleted 2 files and folders and freed 2.0 KB." in said
    assert "The trash is empty." in said
    assert hers.names() == ["kept"]
    assert hers.storage().used_bytes == 1


def test_a_person_is_asked_before_the_trash_is_emptied(alice: Person, hers: User) -> None:
    hers.delete(hers.upload("a", b"x" * 1000).file_id)
    prompt = alice.terminal()
    for answer in ("n", ""):
        prompt.give("trash empty")
        prompt.expect(r"Permanently delete 1 file in the trash \(1000 B\)\? .*be undone\. \[y/N\]")
        prompt.sendline(answer)
        prompt.expect_exact("Nothing was deleted.")
    assert trashed(alice) == ["/a"]
    prompt.give("trash empty --yes")
    prompt.expect_exact("Permanently deleted 1 file or folder and freed 1000 B.")
    prompt.give("exit")
    assert prompt.left() == Exit.OK
    assert trashed(alice) == []


def test_what_was_restored_while_a_person_was_asked_is_not_deleted(alice: Person, hers: User) -> None:
    ids = [hers.upload(name, b"x").file_id for name in ("a", "b")]
    for file_id in ids:
        hers.delete(file_id)
    terminal = alice.terminal("trash", "rm", "a", "b")
    terminal.expect_exact("Permanently delete 2 files (2 B)? This can't be undone. [y/N]")
    alice.here("restore", "a")
    terminal.sendline("y")
    terminal.expect_exact("Permanently deleted /b.")
    terminal.expect_exact("/a isn't in the trash.")
    assert terminal.left() == Exit.NOT_FOUND
    assert hers.names() == ["a"]


def test_trash_empty_asks_again_if_trash_changed(alice: Person, hers: User) -> None:
    hers.delete(hers.upload("a", b"x" * 100).file_id)
    terminal = alice.terminal("trash", "empty")
    terminal.expect_exact("1 file in the trash (100 B)")
    hers.delete(hers.upload("unseen", b"x" * 200).file_id)
    terminal.sendline("y")
    terminal.expect_exact("2 files in the trash (300 B)")
    assert len(trashed(alice)) == 2
    terminal.sendline("y")
    assert terminal.left() == Exit.OK
    assert trashed(alice) == []


def test_rm_permanent_spares_folder_that_changed_during_confirmation(alice: Person, hers: User) -> None:
    busy_id = hers.mkdir("busy")
    hers.upload("nested", b"x" * 100, folder=hers.mkdir("idle"))
    terminal = alice.terminal("rm", "-r", "--permanent", "busy", "idle/nested", "idle")
    terminal.expect_exact("(1 file in total, 100 B)")
    hers.upload("unseen", b"x", folder=busy_id)
    terminal.sendline("y")
    assert terminal.left() == Exit.CONFLICT
    assert hers.names(busy_id) == ["unseen"]
    assert hers.storage().used_bytes == 1


def test_versions_rm_asks_again_if_file_was_overwritten(alice: Person, hers: User) -> None:
    hers.upload("plan", b"x" * 100)
    hers.upload("plan", b"x" * 200)
    terminal = alice.terminal("versions", "rm", "/", "--older")
    terminal.expect_exact("1 previous version in / (100 B)")
    hers.upload("plan", b"?")
    terminal.sendline("y")
    terminal.expect_exact("2 previous versions in / (300 B)")
    terminal.sendline("n")
    assert terminal.left() == Exit.OK
    assert hers.storage().used_bytes == 301


def test_rewind_shows_new_preview_if_folder_changed(alice: Person, hers: User) -> None:
    hers.upload("seen", b"x")
    terminal = alice.terminal("rewind", "/", "--to", "1h")
    terminal.expect_exact("[y/N]")
    hers.upload("unseen", b"x")
    terminal.sendline("y")
    terminal.expect_exact("/unseen")
    terminal.expect_exact("[y/N]")
    assert hers.names() == ["seen", "unseen"]
    terminal.sendline("y")
    assert terminal.left() == Exit.OK
    assert hers.names() == []


# Restoring


def test_things_come_back_by_name_by_path_and_by_id(alice: Person, hers: User) -> None:
    folder = hers.mkdir("photos")
    first = hers.upload("a.jpg", b"x", folder=folder).file_id
    second = hers.upload("b.jpg", b"x", folder=folder).file_id
    third = hers.upload("été 1", b"x", folder=folder).file_id
    fourth = hers.upload("d.jpg", b"x", folder=folder).file_id
    for file_id in (first, second, third, fourth):
        hers.delete(file_id)
    said = alice.script_here("restore a.jpg /photos/b.jpg", "cd photos", "restore './e\u0301te\u0301 1' " + fourth[:8])
    assert said.splitlines()[-4:] == [f"Restored /photos/{name}" for name in ("a.jpg", "b.jpg", "été 1", "d.jpg")]
    assert hers.names(folder) == ["a.jpg", "b.jpg", "d.jpg", "été 1"]
    for word in ("a.jpg", "", "/", "\udcff", "x\udcff/y", "dead"):
        alice.here("restore", word, exit_code=Exit.NOT_FOUND)
    told = alice.here("restore", "a.jpg", exit_code=Exit.NOT_FOUND)
    assert "a.jpg isn't in the trash." in told
    assert "trash" in told.splitlines()[1]


def test_a_folder_comes_back_with_all_it_held(alice: Person, hers: User) -> None:
    folder = hers.mkdir("photos")
    hers.upload("a.jpg", b"x", folder=folder)
    alice.here("rm", "-r", "photos")
    told = alice.here("restore", "/photos/a.jpg", exit_code=Exit.NOT_FOUND)
    assert "may be inside /photos, which is in the trash" in told
    said = alice.script_here("mkdir there", "restore photos --to there --as pictures")
    assert "Restored /photos/ as /there/pictures/" in said
    assert hers.names(folder) == ["a.jpg"]


def test_of_several_of_one_name_a_script_must_name_one(alice: Person, hers: User) -> None:
    old = hers.upload("a.txt", b"old").file_id
    hers.delete(old)
    new = hers.upload("a.txt", b"new").file_id
    hers.delete(new)
    told = alice.here("restore", "a.txt", exit_code=Exit.USAGE)
    assert re.search(
        rf"2 items named a.txt in the trash \(newest first\): {new[:8]}  /a.txt, .*; {old[:8]}  /a.txt, ", told
    )
    assert len(told.splitlines()) == 2
    assert hers.names() == []
    alice.here("restore", old[:8])
    assert hers.download(old) == b"old"
    assert hers.names() == ["a.txt"]


def test_of_several_of_one_name_a_person_chooses(alice: Person, hers: User) -> None:
    old = hers.upload("a.txt", b"old").file_id
    hers.delete(old)
    new = hers.upload("a.txt", b"new").file_id
    hers.delete(new)
    prompt = alice.terminal()
    for answer in ("3\n", "\x04"):
        prompt.give("restore a.txt")
        prompt.expect_exact("2 items in the trash are named a.txt (newest first):")
        prompt.expect(rf"1  {new[:8]}  /a\.txt, deleted ")
        prompt.expect(rf"2  {old[:8]}  /a\.txt, deleted ")
        prompt.expect_exact("3  none of these")
        prompt.expect_exact("Your choice [1]: ")
        prompt.send(answer)
    assert hers.names() == []
    prompt.give("restore a.txt")
    for answer in ("0", "4", "two", "2"):
        prompt.expect_exact("Your choice [1]: ")
        prompt.sendline(answer)
    prompt.expect_exact("Restored /a.txt")
    prompt.give("exit")
    assert prompt.left() == Exit.OK
    assert hers.ls().files[0].file_id == old


def test_where_its_name_is_taken_a_script_says_what_to_do(alice: Person, hers: User) -> None:
    hers.delete(hers.upload("a.txt", b"old").file_id)
    hers.upload("a.txt", b"new")
    told = alice.here("restore", "a.txt", exit_code=Exit.EXISTS)
    assert "a.txt already exists. Add --anyway" in told
    assert trashed(alice) == ["/a.txt"]
    said = alice.script_here("restore a.txt --anyway", "rm 'a (2).txt'", "restore 'a (2).txt' --as b.txt")
    assert "Restored /a.txt as /a (2).txt" in said
    assert hers.names() == ["a.txt", "b.txt"]


def test_where_its_name_is_taken_a_person_is_asked(alice: Person, hers: User) -> None:
    ids = [hers.upload("a.txt", b"first").file_id]
    for content in (b"second", b"third"):
        hers.delete(ids[-1])
        ids.append(hers.upload("a.txt", content).file_id)
    prompt = alice.terminal()
    for file_id, answers, told in (
        (ids[0], ["3"], "Left /a.txt in the trash."),
        (ids[0], ["2", ""], "Left /a.txt in the trash."),
        (ids[0], [""], "Restored /a.txt as /a (2).txt"),
        (ids[1], ["2", "a.txt", "2", "b.txt"], "Restored /a.txt as /b.txt"),
    ):
        prompt.give(f"restore {file_id}")
        prompt.expect_exact("a.txt already exists.")
        for answer in answers:
            prompt.expect("(Your choice .*|New name): ")
            prompt.sendline(answer)
        prompt.expect_exact(told)
    prompt.give("exit")
    assert prompt.left() == Exit.OK
    assert hers.names() == ["a (2).txt", "a.txt", "b.txt"]


def test_where_its_folder_is_gone_a_script_says_what_to_do(alice: Person, hers: User) -> None:
    alice.script_here("mkdir -p a b")
    folders = {entry.folder_name: entry.folder_id for entry in hers.ls().folders}
    hers.upload("1.txt", b"x", folder=folders["a"])
    hers.upload("2.txt", b"x", folder=folders["a"])
    alice.script_here("rm a/1.txt a/2.txt", "rm a")
    told = alice.here("restore", "1.txt", exit_code=Exit.NOT_NOW)
    assert "--anyway" in told
    alice.here("restore", "1.txt", "--to", "/missing", exit_code=Exit.NOT_FOUND)
    said = alice.script_here("restore 1.txt --anyway", "restore /a/2.txt --to b")
    assert "Restored /a/1.txt as /1.txt\nRestored /a/2.txt as /b/2.txt" in said
    assert hers.names(folders["b"]) == ["2.txt"]


def test_where_its_folder_is_gone_a_person_is_asked(alice: Person, hers: User) -> None:
    alice.script_here("mkdir a b")
    hers.upload("1.txt", b"x", folder=hers.ls().folders[0].folder_id)
    alice.script_here("rm a/1.txt", "rm --permanent a")
    terminal = alice.terminal("restore", "1.txt")
    terminal.expect_exact("no longer exists.")
    terminal.expect_exact("1  restore it to the root folder")
    terminal.expect_exact("Your choice [1]: ")
    terminal.sendline("2")
    terminal.expect_exact("Folder: ")
    terminal.sendline("/b")
    terminal.expect_exact("Restored /a/1.txt as /b/1.txt")
    assert terminal.left() == Exit.OK


def test_tab_offers_what_lies_in_the_trash_and_both_forms_of_versions(alice: Person, hers: User) -> None:
    for name in ("a.txt", "a.txt", "ab c", "b.txt", "rmdir"):
        hers.delete(hers.upload(name, b"x").file_id)
    hers.upload("report", b"x")
    with Gateway(alice.cluster.address) as gateway:
        shell = Shell(gateway, alice.store)

        def offered(line: str) -> list[str]:
            return sorted({each.name for each in Completer(shell.commands, shell.places).complete(line)})

        assert offered("restore a") == ["a.txt", "ab c"]
        assert offered("trash rm b") == ["b.txt"]
        assert offered("versions re") == ["report", "restore"]
        assert offered("versions restore re") == ["report"]


def test_one_name_for_several_things_is_refused(alice: Person, hers: User) -> None:
    for name in ("a", "b"):
        hers.delete(hers.upload(name, b"x").file_id)
    alice.here("restore", "a", "b", "--as", "c", exit_code=Exit.USAGE)
    alice.here("restore", "a", "--as", "c/d", exit_code=Exit.BAD_INPUT)
    assert hers.names() == []


# Versions


def test_versions_are_shown_restored_and_deleted(alice: Person, hers: User) -> None:
    for content in (b"one", b"second", b"the third"):
        file_id = hers.upload("plan", content).file_id
    said = alice.script_here(
        "versions plan", "versions restore plan 1", "versions rm plan 2 3 2", "versions --json plan"
    )
    lines = said.splitlines()
    assert re.fullmatch(r"Version +Size +Created +By", lines[0])
    assert re.fullmatch(rf" +3 +9 B +[-\d]+ [:\d]+  {hers.email}  \(latest\)", lines[1])
    assert re.fullmatch(rf" +1 +3 B +[-\d]+ [:\d]+  {hers.email}", lines[3])
    assert "Restored version 1 of /plan as version 4" in said
    assert "Permanently deleted version 2 of /plan.\nPermanently deleted version 3 of /plan.\n" in said
    listed = json.loads("[" + said.partition("[\n")[2])
    assert [(entry["version"], entry["size"], entry["is_newest"]) for entry in listed] == [(4, 3, True), (1, 3, False)]
    assert listed[0]["made_by"] == hers.email
    assert listed[0]["checksum"].startswith("blake3:")
    assert hers.download(file_id) == b"one"
    assert "/plan is already identical to version 4." in alice.here("versions", "restore", "plan", "4")


def test_a_version_that_cannot_be_had_is_told(alice: Person, hers: User) -> None:
    file_id = hers.upload("plan", b"one").file_id
    hers.upload("plan", b"two")
    hers.mkdir("folder")
    for words in (["versions", "restore", "plan", "7"], ["versions", "rm", "plan", "7"]):
        told = alice.here(*words, exit_code=Exit.NOT_FOUND)
        assert "Version 7 of plan doesn't exist." in told
        assert told.endswith("versions PATH\n")
    words = ["download", "plan", "--version", "7", "-o", str(alice.folder / "plan")]
    assert alice.here(*words, exit_code=Exit.NOT_FOUND).endswith("versions PATH\n")
    alice.here("versions", "restore", "plan", "1", "--if-version", "1", exit_code=Exit.CONFLICT)
    told = alice.here("versions", "rm", "plan", "2", "7", "1", exit_code=Exit.NOT_NOW)
    assert "2 of 3 couldn't be deleted." in told
    assert "only files have versions" in alice.here("versions", "folder", exit_code=Exit.USAGE)
    assert "all isn't a valid version number" in alice.here("versions", "rm", "plan", "all", exit_code=Exit.USAGE)
    for words in ([], ["restore", "plan"], ["rm"], ["plan", "1"]):
        alice.here("versions", *words, exit_code=Exit.USAGE)
    alice.here("versions", "missing", exit_code=Exit.NOT_FOUND)
    assert hers.download(file_id) == b"two"


def test_a_file_may_be_called_like_an_action(alice: Person, hers: User) -> None:
    hers.upload("rm", b"one")
    hers.upload("list", b"1234")
    assert "3 B" in alice.here("versions", "./rm")
    assert "4 B" in alice.here("versions", "list", "list")
