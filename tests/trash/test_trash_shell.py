"""Tests for the `trash`, `restore` and `versions` shell commands, against a real gateway."""

from __future__ import annotations

import json
import re
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.client.session import Gateway
from cloudgrpc.client.shell.prompt.completer import Completer
from cloudgrpc.client.shell.shell import Shell
from cloudgrpc.errors import Exit
from support.clients.shell_user import ShellUser
from support.clusters.settings import IDLE

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from support.clients.grpc_user import GrpcUser
    from support.clusters.cluster import LocalCluster

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def shared_cluster(make_shared_cluster: Callable[..., LocalCluster]) -> LocalCluster:
    return make_shared_cluster(nodes=1, drive_new_account_mb=1, limits_resend_s=0.001, **IDLE)


@pytest.fixture
def alice_user(shared_cluster: LocalCluster, tmp_path: Path) -> GrpcUser:
    return shared_cluster.enroll(f"alice-{tmp_path.name}@example.org")


@pytest.fixture
def alice(alice_user: GrpcUser, tmp_path: Path) -> ShellUser:
    """A shell that is signed in as a new user with an empty drive."""
    person = ShellUser(alice_user.cluster, tmp_path)
    person.use_session(alice_user)
    person.environment["NO_COLOR"] = "1"  # otherwise colour codes would follow the prompt that the tests wait for
    return person


def trashed_paths(alice: ShellUser) -> list[str]:
    """Return the original paths of everything in the trash, newest first."""
    return [entry["path"] for entry in json.loads(alice.run_in_process("trash", "--json"))]


# The trash


def test_trash_lists_original_paths_and_expiry_dates(alice: ShellUser, alice_user: GrpcUser) -> None:
    folder = alice_user.mkdir("photos")
    inner = alice_user.mkdir("2026", folder)
    file_id = alice_user.upload("a.jpg", b"x" * 1500, folder=folder).file_id
    alice_user.delete(file_id)
    alice_user.delete(inner)
    output = alice.script("trash", "trash --json")
    table, _, listed = output.partition("[\n")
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
    assert "is empty" in alice.script("trash rm a.jpg 2026 --yes", "trash")
    assert alice.run_in_process("trash", "--json") == "[]\n"


def test_trash_rm_deletes_permanently_by_name_path_or_id(alice: ShellUser, alice_user: GrpcUser) -> None:
    ids = [alice_user.upload(name, b"x").file_id for name in ("by-name", "by-path", "by-id", "kept")]
    for file_id in ids:
        alice_user.delete(file_id)
    output = alice.run_in_process(
        "trash", "rm", "by-name", "/by-path", ids[2][:8], "nothing", "--yes", exit_code=Exit.NOT_FOUND
    )
    assert "Permanently deleted /by-id." in output
    assert "nothing isn't in the trash." in output
    assert trashed_paths(alice) == ["/kept"]


def test_trash_empty_with_yes_skips_prompt_and_reports_freed_space(alice: ShellUser, alice_user: GrpcUser) -> None:
    for name in ("a", "b"):
        alice_user.delete(alice_user.upload(name, b"x" * 1000).file_id)
    alice_user.upload("kept", b"x")
    output = alice.script_in_process("trash empty --yes", "trash empty")
    assert "Permanently deleted 2 files and folders and freed 2.0 KB." in output
    assert "The trash is empty." in output
    assert alice_user.names() == ["kept"]
    assert alice_user.storage().used_bytes == 1


def test_trash_empty_in_terminal_asks_for_confirmation(alice: ShellUser, alice_user: GrpcUser) -> None:
    alice_user.delete(alice_user.upload("a", b"x" * 1000).file_id)
    prompt = alice.terminal()
    for answer in ("n", ""):
        prompt.give("trash empty")
        prompt.expect(r"Permanently delete 1 file in the trash \(1000 B\)\? .*be undone\. \[y/N\]")
        prompt.sendline(answer)
        prompt.expect_exact("Nothing was deleted.")
    assert trashed_paths(alice) == ["/a"]
    prompt.give("trash empty --yes")
    prompt.expect_exact("Permanently deleted 1 file or folder and freed 1000 B.")
    prompt.give("exit")
    assert prompt.wait_for_exit() == Exit.OK
    assert trashed_paths(alice) == []


def test_trash_rm_spares_file_restored_during_confirmation(alice: ShellUser, alice_user: GrpcUser) -> None:
    ids = [alice_user.upload(name, b"x").file_id for name in ("a", "b")]
    for file_id in ids:
        alice_user.delete(file_id)
    terminal = alice.terminal("trash", "rm", "a", "b")
    terminal.expect_exact("Permanently delete 2 files (2 B)? This can't be undone. [y/N]")
    alice.run_in_process("restore", "a")
    terminal.sendline("y")
    terminal.expect_exact("Permanently deleted /b.")
    terminal.expect_exact("/a isn't in the trash.")
    assert terminal.wait_for_exit() == Exit.NOT_FOUND
    assert alice_user.names() == ["a"]


def test_trash_empty_asks_again_if_trash_changed(alice: ShellUser, alice_user: GrpcUser) -> None:
    alice_user.delete(alice_user.upload("a", b"x" * 100).file_id)
    terminal = alice.terminal("trash", "empty")
    terminal.expect_exact("1 file in the trash (100 B)")
    alice_user.delete(alice_user.upload("unseen", b"x" * 200).file_id)
    terminal.sendline("y")
    terminal.expect_exact("2 files in the trash (300 B)")
    assert len(trashed_paths(alice)) == 2
    terminal.sendline("y")
    assert terminal.wait_for_exit() == Exit.OK
    assert trashed_paths(alice) == []


def test_rm_permanent_spares_folder_that_changed_during_confirmation(alice: ShellUser, alice_user: GrpcUser) -> None:
    busy_id = alice_user.mkdir("busy")
    alice_user.upload("nested", b"x" * 100, folder=alice_user.mkdir("idle"))
    terminal = alice.terminal("rm", "-r", "--permanent", "busy", "idle/nested", "idle")
    terminal.expect_exact("(1 file in total, 100 B)")
    alice_user.upload("unseen", b"x", folder=busy_id)
    terminal.sendline("y")
    assert terminal.wait_for_exit() == Exit.CONFLICT
    assert alice_user.names(busy_id) == ["unseen"]
    assert alice_user.storage().used_bytes == 1


def test_versions_rm_asks_again_if_file_was_overwritten(alice: ShellUser, alice_user: GrpcUser) -> None:
    alice_user.upload("plan", b"x" * 100)
    alice_user.upload("plan", b"x" * 200)
    terminal = alice.terminal("versions", "rm", "/", "--older")
    terminal.expect_exact("1 previous version in / (100 B)")
    alice_user.upload("plan", b"?")
    terminal.sendline("y")
    terminal.expect_exact("2 previous versions in / (300 B)")
    terminal.sendline("n")
    assert terminal.wait_for_exit() == Exit.OK
    assert alice_user.storage().used_bytes == 301


def test_rewind_shows_new_preview_if_folder_changed(alice: ShellUser, alice_user: GrpcUser) -> None:
    alice_user.upload("seen", b"x")
    terminal = alice.terminal("rewind", "/", "--to", "1h")
    terminal.expect_exact("[y/N]")
    alice_user.upload("unseen", b"x")
    terminal.sendline("y")
    terminal.expect_exact("/unseen")
    terminal.expect_exact("[y/N]")
    assert alice_user.names() == ["seen", "unseen"]
    terminal.sendline("y")
    assert terminal.wait_for_exit() == Exit.OK
    assert alice_user.names() == []


# Restoring


def test_restore_by_name_path_or_id(alice: ShellUser, alice_user: GrpcUser) -> None:
    folder = alice_user.mkdir("photos")
    first = alice_user.upload("a.jpg", b"x", folder=folder).file_id
    second = alice_user.upload("b.jpg", b"x", folder=folder).file_id
    third = alice_user.upload("été 1", b"x", folder=folder).file_id
    fourth = alice_user.upload("d.jpg", b"x", folder=folder).file_id
    for file_id in (first, second, third, fourth):
        alice_user.delete(file_id)
    output = alice.script_in_process(
        "restore a.jpg /photos/b.jpg", "cd photos", "restore './e\u0301te\u0301 1' " + fourth[:8]
    )
    assert output.splitlines()[-4:] == [f"Restored /photos/{name}" for name in ("a.jpg", "b.jpg", "été 1", "d.jpg")]
    assert alice_user.names(folder) == ["a.jpg", "b.jpg", "d.jpg", "été 1"]
    for argument in ("a.jpg", "", "/", "\udcff", "x\udcff/y", "dead"):
        alice.run_in_process("restore", argument, exit_code=Exit.NOT_FOUND)
    message = alice.run_in_process("restore", "a.jpg", exit_code=Exit.NOT_FOUND)
    assert "a.jpg isn't in the trash." in message
    assert "trash" in message.splitlines()[1]


def test_restore_of_folder_includes_its_contents(alice: ShellUser, alice_user: GrpcUser) -> None:
    folder = alice_user.mkdir("photos")
    alice_user.upload("a.jpg", b"x", folder=folder)
    alice.run_in_process("rm", "-r", "photos")
    message = alice.run_in_process("restore", "/photos/a.jpg", exit_code=Exit.NOT_FOUND)
    assert "may be inside /photos, which is in the trash" in message
    output = alice.script_in_process("mkdir there", "restore photos --to there --as pictures")
    assert "Restored /photos/ as /there/pictures/" in output
    assert alice_user.names(folder) == ["a.jpg"]


def test_restore_of_ambiguous_name_fails_in_script(alice: ShellUser, alice_user: GrpcUser) -> None:
    old = alice_user.upload("a.txt", b"old").file_id
    alice_user.delete(old)
    new = alice_user.upload("a.txt", b"new").file_id
    alice_user.delete(new)
    message = alice.run_in_process("restore", "a.txt", exit_code=Exit.USAGE)
    assert re.search(
        rf"2 items named a.txt in the trash \(newest first\): {new[:8]}  /a.txt, .*; {old[:8]}  /a.txt, ", message
    )
    assert len(message.splitlines()) == 2
    assert alice_user.names() == []
    alice.run_in_process("restore", old[:8])
    assert alice_user.download(old) == b"old"
    assert alice_user.names() == ["a.txt"]


def test_restore_of_ambiguous_name_prompts_in_terminal(alice: ShellUser, alice_user: GrpcUser) -> None:
    old = alice_user.upload("a.txt", b"old").file_id
    alice_user.delete(old)
    new = alice_user.upload("a.txt", b"new").file_id
    alice_user.delete(new)
    prompt = alice.terminal()
    for answer in ("3\n", "\x04"):
        prompt.give("restore a.txt")
        prompt.expect_exact("2 items in the trash are named a.txt (newest first):")
        prompt.expect(rf"1  {new[:8]}  /a\.txt, deleted ")
        prompt.expect(rf"2  {old[:8]}  /a\.txt, deleted ")
        prompt.expect_exact("3  none of these")
        prompt.expect_exact("Your choice [1]: ")
        prompt.send(answer)
    assert alice_user.names() == []
    prompt.give("restore a.txt")
    for answer in ("0", "4", "two", "2"):
        prompt.expect_exact("Your choice [1]: ")
        prompt.sendline(answer)
    prompt.expect_exact("Restored /a.txt")
    prompt.give("exit")
    assert prompt.wait_for_exit() == Exit.OK
    assert alice_user.ls().files[0].file_id == old


def test_restore_name_conflict_needs_option_in_script(alice: ShellUser, alice_user: GrpcUser) -> None:
    alice_user.delete(alice_user.upload("a.txt", b"old").file_id)
    alice_user.upload("a.txt", b"new")
    message = alice.run_in_process("restore", "a.txt", exit_code=Exit.EXISTS)
    assert "a.txt already exists. Add --anyway" in message
    assert trashed_paths(alice) == ["/a.txt"]
    output = alice.script_in_process("restore a.txt --anyway", "rm 'a (2).txt'", "restore 'a (2).txt' --as b.txt")
    assert "Restored /a.txt as /a (2).txt" in output
    assert alice_user.names() == ["a.txt", "b.txt"]


def test_restore_name_conflict_prompts_in_terminal(alice: ShellUser, alice_user: GrpcUser) -> None:
    ids = [alice_user.upload("a.txt", b"first").file_id]
    for content in (b"second", b"third"):
        alice_user.delete(ids[-1])
        ids.append(alice_user.upload("a.txt", content).file_id)
    prompt = alice.terminal()
    for file_id, answers, message in (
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
        prompt.expect_exact(message)
    prompt.give("exit")
    assert prompt.wait_for_exit() == Exit.OK
    assert alice_user.names() == ["a (2).txt", "a.txt", "b.txt"]


def test_restore_to_deleted_folder_needs_option_in_script(alice: ShellUser, alice_user: GrpcUser) -> None:
    alice.script_in_process("mkdir -p a b")
    folders = {entry.folder_name: entry.folder_id for entry in alice_user.ls().folders}
    alice_user.upload("1.txt", b"x", folder=folders["a"])
    alice_user.upload("2.txt", b"x", folder=folders["a"])
    alice.script_in_process("rm a/1.txt a/2.txt", "rm a")
    message = alice.run_in_process("restore", "1.txt", exit_code=Exit.NOT_NOW)
    assert "--anyway" in message
    alice.run_in_process("restore", "1.txt", "--to", "/missing", exit_code=Exit.NOT_FOUND)
    output = alice.script_in_process("restore 1.txt --anyway", "restore /a/2.txt --to b")
    assert "Restored /a/1.txt as /1.txt\nRestored /a/2.txt as /b/2.txt" in output
    assert alice_user.names(folders["b"]) == ["2.txt"]


def test_restore_to_deleted_folder_prompts_in_terminal(alice: ShellUser, alice_user: GrpcUser) -> None:
    alice.script_in_process("mkdir a b")
    alice_user.upload("1.txt", b"x", folder=alice_user.ls().folders[0].folder_id)
    alice.script_in_process("rm a/1.txt", "rm --permanent a --yes")
    terminal = alice.terminal("restore", "1.txt")
    terminal.expect_exact("no longer exists.")
    terminal.expect_exact("1  restore it to the root folder")
    terminal.expect_exact("Your choice [1]: ")
    terminal.sendline("2")
    terminal.expect_exact("Folder: ")
    terminal.sendline("/b")
    terminal.expect_exact("Restored /a/1.txt as /b/1.txt")
    assert terminal.wait_for_exit() == Exit.OK


def test_tab_completes_trashed_names_and_both_forms_of_versions(alice: ShellUser, alice_user: GrpcUser) -> None:
    for name in ("a.txt", "a.txt", "ab c", "b.txt", "rmdir"):
        alice_user.delete(alice_user.upload(name, b"x").file_id)
    alice_user.upload("report", b"x")
    with Gateway(alice.cluster.address) as gateway:
        shell = Shell(gateway, alice.store)

        def offered(line: str) -> list[str]:
            return sorted({each.name for each in Completer(shell.commands, shell.places).complete(line)})

        assert offered("restore a") == ["a.txt", "ab c"]
        assert offered("trash rm b") == ["b.txt"]
        assert offered("versions re") == ["report", "restore"]
        assert offered("versions restore re") == ["report"]


def test_restore_as_rejects_multiple_items_and_invalid_name(alice: ShellUser, alice_user: GrpcUser) -> None:
    for name in ("a", "b"):
        alice_user.delete(alice_user.upload(name, b"x").file_id)
    alice.run_in_process("restore", "a", "b", "--as", "c", exit_code=Exit.USAGE)
    alice.run_in_process("restore", "a", "--as", "c/d", exit_code=Exit.BAD_INPUT)
    assert alice_user.names() == []


# Versions


def test_versions_can_be_listed_restored_and_deleted(alice: ShellUser, alice_user: GrpcUser) -> None:
    for content in (b"one", b"second", b"the third"):
        file_id = alice_user.upload("plan", content).file_id
    output = alice.script_in_process(
        "versions plan", "versions restore plan 1", "versions rm plan 2 3 2", "versions --json plan"
    )
    lines = output.splitlines()
    assert re.fullmatch(r"Version +Size +Created +By", lines[0])
    assert re.fullmatch(rf" +3 +9 B +[-\d]+ [:\d]+  {alice_user.email}  \(latest\)", lines[1])
    assert re.fullmatch(rf" +1 +3 B +[-\d]+ [:\d]+  {alice_user.email}", lines[3])
    assert "Restored version 1 of /plan as version 4" in output
    assert "Permanently deleted version 2 of /plan.\nPermanently deleted version 3 of /plan.\n" in output
    listed = json.loads("[" + output.partition("[\n")[2])
    assert [(entry["version"], entry["size"], entry["is_newest"]) for entry in listed] == [(4, 3, True), (1, 3, False)]
    assert listed[0]["made_by"] == alice_user.email
    assert listed[0]["checksum"].startswith("blake3:")
    assert alice_user.download(file_id) == b"one"
    assert "/plan is already identical to version 4." in alice.run_in_process("versions", "restore", "plan", "4")


def test_versions_reports_missing_version_and_bad_arguments(alice: ShellUser, alice_user: GrpcUser) -> None:
    file_id = alice_user.upload("plan", b"one").file_id
    alice_user.upload("plan", b"two")
    alice_user.mkdir("folder")
    for args in (["versions", "restore", "plan", "7"], ["versions", "rm", "plan", "7"]):
        message = alice.run_in_process(*args, exit_code=Exit.NOT_FOUND)
        assert "Version 7 of plan doesn't exist." in message
        assert message.endswith("versions PATH\n")
    args = ["download", "plan", "--version", "7", "-o", str(alice.folder / "plan")]
    assert alice.run_in_process(*args, exit_code=Exit.NOT_FOUND).endswith("versions PATH\n")
    alice.run_in_process("versions", "restore", "plan", "1", "--if-version", "1", exit_code=Exit.CONFLICT)
    message = alice.run_in_process("versions", "rm", "plan", "2", "7", "1", exit_code=Exit.NOT_NOW)
    assert "2 of 3 couldn't be deleted." in message
    assert "only files have versions" in alice.run_in_process("versions", "folder", exit_code=Exit.USAGE)
    assert "all isn't a valid version number" in alice.run_in_process(
        "versions", "rm", "plan", "all", exit_code=Exit.USAGE
    )
    for args in ([], ["restore", "plan"], ["rm"], ["plan", "1"]):
        alice.run_in_process("versions", *args, exit_code=Exit.USAGE)
    alice.run_in_process("versions", "missing", exit_code=Exit.NOT_FOUND)
    assert alice_user.download(file_id) == b"two"


def test_versions_accepts_file_named_like_subcommand(alice: ShellUser, alice_user: GrpcUser) -> None:
    alice_user.upload("rm", b"one")
    alice_user.upload("list", b"1234")
    assert "3 B" in alice.run_in_process("versions", "./rm")
    assert "4 B" in alice.run_in_process("versions", "list", "list")
