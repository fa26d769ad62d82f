"""Test the shell commands `mkdir`, `mv`, `cp`, `rm` and `delete` against a real gateway."""

from __future__ import annotations

import re
import shlex
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.errors import Exit
from support.clients.file_transfers import new_user
from support.clients.shell_user import ShellUser
from support.clusters.settings import IDLE

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from support.clients.grpc_user import GrpcUser
    from support.clusters.cluster import LocalCluster

pytestmark = pytest.mark.slow

ODD_NAMES = [
    "it is",
    'it\'s a > b; c|d "e" #1',
    "-r",
    "--help",
    "été, 研究 👩‍🚀",
    "0123456789abcdef0123456789abcdef",
    "shared:bob@example.org",
    "*",
    "[ab]?.txt",
    "~",
    "back\\slash",
    "restore",
    "...",
]


@pytest.fixture(scope="module")
def shared_cluster(make_shared_cluster: Callable[..., LocalCluster]) -> LocalCluster:
    return make_shared_cluster(nodes=1, drive_new_account_mb=1, limits_resend_s=0.001, **IDLE)


@pytest.fixture
def alice_api(shared_cluster: LocalCluster, tmp_path: Path) -> GrpcUser:
    return shared_cluster.enroll(f"alice-{tmp_path.name}@example.org")


@pytest.fixture
def alice(alice_api: GrpcUser, tmp_path: Path) -> ShellUser:
    """A shell that is signed in as a new user with an empty drive."""
    person = ShellUser(alice_api.cluster, tmp_path)
    person.use_session(alice_api)
    person.environment["NO_COLOR"] = "1"  # otherwise colour codes would follow the prompt that the tests wait for
    return person


def list_paths(user: GrpcUser, folder: str = "", prefix: str = "/") -> list[str]:
    """Return the paths of everything in the drive except the trash. Folders end with a slash."""
    listing = user.ls(folder)
    result = [prefix + file.filename for file in listing.files]
    for inner in listing.folders:
        path = f"{prefix}{inner.folder_name}/"
        result += [path, *list_paths(user, inner.folder_id, path)]
    return sorted(result)


# mkdir


def test_mkdir_creates_relative_paths_and_parents(alice: ShellUser, alice_api: GrpcUser) -> None:
    output = alice.script_in_process(
        "mkdir /a b", "mkdir -p /c/d/e c/f /a", "cd c", "mkdir ../b/g here", "mkdir -p ./x/../y/"
    )
    assert list_paths(alice_api) == ["/a/", "/b/", "/b/g/", "/c/", "/c/d/", "/c/d/e/", "/c/f/", "/c/here/", "/c/y/"]
    assert re.search(r"Created /c/here/, ID [0-9a-f]{32}", output)
    assert output.count("Created ") == 9


def test_mkdir_continues_after_failed_folder(alice: ShellUser, alice_api: GrpcUser) -> None:
    alice_api.upload("file", b"x")
    output = alice.run_in_process("mkdir", "/no/parent", "good", "/file/in-a-file", exit_code=Exit.NOT_FOUND)
    assert "/no doesn't exist" in output
    assert "2 of 3 couldn't be created." in output
    assert alice.run_in_process("mkdir", "good", exit_code=Exit.EXISTS).startswith("/good already exists.\n")
    alice.run_in_process("mkdir", "-p", "file", exit_code=Exit.USAGE)
    alice.run_in_process("mkdir", "-p", "/", "good/", "good/.")
    for wrong in ("/", "..", "good/..", "bad\nname", "x" * 256):
        alice.run_in_process("mkdir", wrong, exit_code=Exit.BAD_INPUT)
    assert list_paths(alice_api) == ["/file", "/good/"]


def test_odd_names_survive_mkdir_mv_cp_rm_and_restore(alice: ShellUser, alice_api: GrpcUser) -> None:
    lines = ["mkdir in"]
    for name in ODD_NAMES:
        here, there = shlex.quote(f"./{name}"), shlex.quote(f"in/{name}")
        lines += [f"mkdir {here}", f"mv {here} in", f"cp -r {there} .", f"mv {here} {there}/{shlex.quote(name)}"]
    alice.script(*lines)
    moved = list_paths(alice_api)
    assert moved == sorted(["/in/", *(f"/in/{name}/" for name in ODD_NAMES), *(f"/in/{n}/{n}/" for n in ODD_NAMES)])
    all_paths = " ".join(shlex.quote(f"/in/{name}") for name in ODD_NAMES)
    alice.script(f"rm -r {all_paths}", f"restore {all_paths}", "mkdir -- -p", "rm -- -p", "restore -- -p")
    assert list_paths(alice_api) == sorted([*moved, "/-p/"])


# mv


def test_mv_moves_into_folders_and_renames(alice: ShellUser, alice_api: GrpcUser) -> None:
    for name in ("a.jpg", "b.jpg", "c.txt", "d.txt"):
        alice_api.upload(name, b"x")
    output = alice.script_in_process(
        "mkdir photos texts",
        "mv *.jpg photos",
        "mv c.txt texts/see.txt",
        "mv photos pictures",
        "mv d.txt texts pictures",
    )
    assert "Moved /a.jpg to /photos/a.jpg\nMoved /b.jpg to /photos/b.jpg\n" in output
    assert "Moved /texts/ to /pictures/texts/" in output
    assert list_paths(alice_api) == [
        "/pictures/",
        "/pictures/a.jpg",
        "/pictures/b.jpg",
        "/pictures/d.txt",
        "/pictures/texts/",
        "/pictures/texts/see.txt",
    ]


def test_mv_never_overwrites_and_reports_conflict(alice: ShellUser, alice_api: GrpcUser) -> None:
    alice_api.upload("a", b"mine")
    alice_api.upload("b", b"other")
    folder = alice_api.mkdir("folder")
    alice_api.upload("a", b"third", folder=folder)
    before = list_paths(alice_api)
    for args in (["a", "b"], ["a", "folder"], ["a", "/folder/a"]):
        assert "already exists" in alice.run_in_process("mv", *args, exit_code=Exit.EXISTS)
    assert "is a file, not a folder" in alice.run_in_process("mv", "a", "folder", "b", exit_code=Exit.USAGE)
    alice.run_in_process("mv", "a", "b", "missing", exit_code=Exit.NOT_FOUND)
    alice.run_in_process("mv", "a", "missing/", exit_code=Exit.NOT_FOUND)
    alice.run_in_process("mv", "folder", "folder/inside", exit_code=Exit.NOT_NOW)
    assert "root folder" in alice.run_in_process("mv", "/", "folder", exit_code=Exit.USAGE)
    assert list_paths(alice_api) == before
    output = alice.run_in_process("mv", "missing", "b", "*.none", "folder", exit_code=Exit.NOT_FOUND)
    assert "Moved /b to /folder/b" in output
    assert "2 of 3 couldn't be moved." in output


def test_mv_accepts_ids(alice: ShellUser, alice_api: GrpcUser) -> None:
    file_id = alice_api.upload("a", b"x").file_id
    folder = alice_api.mkdir("folder")
    alice.run_in_process("mv", file_id, folder.upper())
    assert list_paths(alice_api) == ["/folder/", "/folder/a"]
    alice.run_in_process("mv", file_id, "f" * 32, exit_code=Exit.NOT_FOUND)


def test_mv_can_change_unicode_form_or_case(alice: ShellUser, alice_api: GrpcUser) -> None:
    alice_api.upload("cafe\u0301", b"x")
    alice_api.mkdir("re\u0301sume\u0301")
    alice.script_in_process(
        "mv cafe\u0301 caf\u00e9", "mv r\u00e9sum\u00e9 r\u00e9sum\u00e9", "mv r\u00e9sum\u00e9 R\u00e9sum\u00e9"
    )
    assert list_paths(alice_api) == ["/R\u00e9sum\u00e9/", "/caf\u00e9"]


def test_if_version_rejects_outdated_version(alice: ShellUser, alice_api: GrpcUser) -> None:
    alice_api.upload("a", b"first")
    alice_api.upload("a", b"second")
    alice_api.upload("c", b"other")
    alice_api.mkdir("folder")
    for args in (["mv", "a", "b"], ["rm", "a"], ["cp", "--replace", "c", "a"]):
        error = alice.run_in_process(*args, "--if-version", "1", exit_code=Exit.CONFLICT)
        assert "current version is 2, not 1" in error
    for args in (["mv", "a", "c", "folder"], ["rm", "-r", "folder"], ["rm", "a", "c"], ["cp", "c", "folder"]):
        alice.run_in_process(*args, "--if-version", "2", exit_code=Exit.USAGE)
    for number in ("0", "-1", "x", "2147483648"):
        alice.run_in_process("rm", "a", "--if-version", number, exit_code=Exit.USAGE)
    assert list_paths(alice_api) == ["/a", "/c", "/folder/"]
    alice.script_in_process("mv a b --if-version 2", "rm b --if-version 2")
    assert list_paths(alice_api) == ["/c", "/folder/"]


# cp


def test_cp_copies_everything_and_reports_size(alice: ShellUser, alice_api: GrpcUser) -> None:
    folder = alice_api.mkdir("folder")
    alice_api.mkdir("inner", folder)
    alice_api.upload("a", b"12345", folder=folder)
    alice_api.upload("b", b"1234567", folder=folder)
    alice_api.upload("plan", b"my plan")
    output = alice.script_in_process(
        "cp plan plan-2", "cp -r folder copy", "cp -r folder /copy", "cp folder/[ab] plan copy/inner"
    )
    assert "Copied /plan to /plan-2 (7 B)" in output
    assert "Copied /folder/ to /copy/ (2 files, 2 folders, 12 B)" in output
    copied = [
        "/copy/",
        "/copy/a",
        "/copy/b",
        "/copy/folder/",
        "/copy/folder/a",
        "/copy/folder/b",
        "/copy/folder/inner/",
    ]
    copied += ["/copy/inner/", "/copy/inner/a", "/copy/inner/b", "/copy/inner/plan"]
    assert list_paths(alice_api) == [
        *copied,
        "/folder/",
        "/folder/a",
        "/folder/b",
        "/folder/inner/",
        "/plan",
        "/plan-2",
    ]
    (copy,) = (file for file in alice_api.ls().files if file.filename == "plan-2")
    assert alice_api.download(copy.file_id) == b"my plan"


def test_cp_overwrites_only_with_replace_and_creates_new_version(alice: ShellUser, alice_api: GrpcUser) -> None:
    alice_api.upload("a", b"new")
    old = alice_api.upload("b", b"old").file_id
    folder = alice_api.mkdir("folder")
    alice_api.upload("a", b"other", folder=folder)
    for target in ("b", "folder", old):
        error = alice.run_in_process("cp", "a", target, exit_code=Exit.EXISTS)
        assert "Add --replace" in error
    assert "add -r" in alice.run_in_process("cp", "folder", "elsewhere", exit_code=Exit.USAGE)
    alice.run_in_process("cp", "-r", "folder", "folder/in-itself", exit_code=Exit.NOT_NOW)
    assert alice_api.download(old) == b"old"
    alice.script_in_process("cp --replace a b", "cp --replace a folder")
    assert alice_api.download(old) == b"new"
    assert alice_api.metadata(old).file.version == 2
    alice.run_in_process("cp", "--replace", "b", old, exit_code=Exit.EXISTS)
    assert list_paths(alice_api) == ["/a", "/b", "/folder/", "/folder/a"]


def test_cp_over_quota_copies_nothing(alice: ShellUser, alice_api: GrpcUser) -> None:
    alice_api.upload("large", b"x" * 600_000)
    alice.run_in_process("cp", "large", "again", exit_code=Exit.LIMIT)
    assert list_paths(alice_api) == ["/large"]


# rm and delete


def test_rm_moves_to_trash_and_continues_after_errors(alice: ShellUser, alice_api: GrpcUser) -> None:
    for name in ("a.tmp", "b.tmp", "keep"):
        alice_api.upload(name, b"x")
    alice_api.upload("c", b"x", folder=alice_api.mkdir("full"))
    alice_api.mkdir("empty")
    output = alice.run_in_process("rm", "*.tmp", "missing", "full", "empty", "/", exit_code=Exit.NOT_FOUND)
    assert "Moved /a.tmp to the trash\nMoved /b.tmp to the trash\nMoved /empty/ to the trash" in output
    assert "folder full isn't empty." in output
    assert "the root folder can't be" in output
    assert "3 of 6 couldn't be deleted." in output
    assert "rm -r PATH" in alice.run_in_process("rm", "full", exit_code=Exit.NOT_NOW)
    assert list_paths(alice_api) == ["/full/", "/full/c", "/keep"]
    alice.script_in_process("rm -r full", "restore full", "rm --permanent -r full --yes", "delete keep --permanent")
    assert list_paths(alice_api) == []
    assert alice.run_in_process("trash", "--json").count('"id"') == 3


def test_delete_by_id_works_on_trashed_file(alice: ShellUser, alice_api: GrpcUser) -> None:
    file_id = alice_api.upload("a", b"x").file_id
    output = alice.script_in_process(f"delete {file_id}", f"delete --permanent {file_id.upper()}", "trash")
    assert f"Moved {file_id} to the trash, ID {file_id}" in output
    assert "The trash is empty." in output
    alice.run_in_process("delete", file_id, exit_code=Exit.NOT_FOUND)
    alice.run_in_process("delete", "--permanent", file_id, exit_code=Exit.NOT_FOUND)
    assert "root folder" in alice.run_in_process("delete", "/", exit_code=Exit.USAGE)


def test_permanent_delete_of_folder_needs_yes_in_script(alice: ShellUser, alice_api: GrpcUser) -> None:
    folder_id = alice_api.mkdir("folder")
    for target in ("folder", folder_id):
        assert "add --yes" in alice.run_in_process("delete", "--permanent", target, exit_code=Exit.USAGE)
    alice.run_in_process("delete", "folder")
    assert "add --yes" in alice.run_in_process("delete", "--permanent", folder_id, exit_code=Exit.USAGE)
    assert "Permanently deleted" in alice.run_in_process("delete", "--permanent", "--yes", folder_id)


def test_permanent_rm_of_folder_or_several_files_asks_for_confirmation(alice: ShellUser, alice_api: GrpcUser) -> None:
    for name in ("a", "b", "c", "d"):
        alice_api.upload(name, b"x")
    alice_api.mkdir("folder")
    everything = list_paths(alice_api)
    prompt = alice.terminal()
    for answer in ("\n", "n\n", "maybe\n", "\x04"):
        prompt.give("rm -r --permanent a b folder")
        prompt.expect_exact("Permanently delete 2 files and 1 folder and its contents (2 files in total, 2 B)?")
        prompt.send(answer)
        prompt.expect_exact("Nothing was deleted.")
    assert list_paths(alice_api) == everything
    prompt.give("rm -r --permanent folder")
    prompt.expect_exact("Permanently delete /folder/ and its contents (0 files in total, 0 B)? This can't be undone.")
    prompt.sendline("yes")
    for args, last in (("rm --permanent a", "/a"), ("rm --yes --permanent b c", "/c"), ("delete d --permanent", "/d")):
        prompt.give(args)
        prompt.expect_exact(f"Permanently deleted {last}.")
    prompt.give("exit")
    assert prompt.wait_for_exit() == Exit.OK
    assert list_paths(alice_api) == []


def test_mv_and_cp_ask_at_prompt_before_changing_who_has_access(alice: ShellUser, alice_api: GrpcUser) -> None:
    alice_api.share(alice_api.mkdir("office"), "bob@example.org")
    alice_api.share(alice_api.mkdir("team"), "cleo@example.org")
    alice_api.upload("pay", b"x")
    prompt = alice.terminal()
    for command, note, answer, outcome in (
        ("cp pay team", "Gains access: cleo@example.org", "n", "Nothing was changed."),
        ("mv pay office", "Gains access: bob@example.org", "y", "Moved /pay to /office/pay"),
        ("mv office/pay /", "Loses access: bob@example.org", "n", "Nothing was changed."),
    ):
        prompt.give(command)
        prompt.expect_exact(note)
        prompt.expect_exact("Change who has access?")
        prompt.sendline(answer)
        prompt.expect_exact(outcome)
    prompt.give("mv office/pay office/salary")
    prompt.expect_exact("Moved /office/pay to /office/salary")
    prompt.give("exit")
    assert prompt.wait_for_exit() == Exit.OK
    assert list_paths(alice_api) == ["/office/", "/office/salary", "/team/"]


def test_restore_asks_editor_at_terminal_before_publishing(alice: ShellUser, alice_api: GrpcUser) -> None:
    owner = new_user(alice_api.cluster)
    folder_id = owner.mkdir("office")
    owner.share(folder_id, alice_api.email, "write")
    alice_api.answer(owner.email)
    for name in ("pay", "plan", "piped"):
        alice_api.delete(owner.upload(name, b"x", folder=folder_id).file_id)
    owner.share(folder_id, "cleo@example.org")
    prompt = alice.terminal()
    for answer, outcome in (("n", "Nothing was changed."), ("y", "Restored")):
        prompt.give("restore pay")
        prompt.expect_exact("visible to new people")
        prompt.expect_exact("Restore it?")
        prompt.sendline(answer)
        prompt.expect_exact(outcome)
    prompt.give("exit")
    assert prompt.wait_for_exit() == Exit.OK
    for line in ("restore plan", "restore --since 1h"):
        assert "--reveal" in alice.run_in_process(said=line, exit_code=Exit.NOT_NOW)
    assert owner.names(folder_id) == ["pay"]
    alice.script_in_process("restore plan --reveal", "restore --since 1h --reveal")
    assert owner.names(folder_id) == ["pay", "piped", "plan"]


def test_rm_at_prompt_shows_restore_command(alice: ShellUser, alice_api: GrpcUser) -> None:
    for name in ("it is", "it's", "plain"):
        alice_api.upload(name, b"x")
    prompt = alice.terminal()
    for args, hint in (
        ("rm 'it is'", "restore '/it is'"),
        ('delete "it\'s"', 'restore "/it\'s"'),
        ("rm plain", "restore /plain"),
    ):
        prompt.give(args)
        prompt.expect(r"To restore it before \d{4}-\d\d-\d\d \d\d:\d\d, run: (restore [^\r\x1b]+)")
        assert isinstance(prompt.match, re.Match)
        assert prompt.match[1] == hint
        prompt.give(hint)
        prompt.expect_exact("Restored /")
    prompt.give("exit")
    assert prompt.wait_for_exit() == Exit.OK
    assert list_paths(alice_api) == ["/it is", "/it's", "/plain"]


@pytest.mark.parametrize("word", ["", "\udcff", "bad\udcff/x", "\x1b[2J", "x" * 256])
def test_invalid_path_is_rejected_before_any_change(alice: ShellUser, alice_api: GrpcUser, word: str) -> None:
    alice_api.upload("a", b"x")
    alice_api.mkdir("folder")
    for args in (
        ["mkdir", word],
        ["mkdir", "-p", word],
        ["mv", "a", word],
        ["mv", word, "folder"],
        ["cp", "a", word],
        ["rm", "-r", word],
        ["delete", word],
        ["versions", word],
        ["share", "bob@example.org", word],
    ):
        error = alice.run_in_process(*args, exit_code=Exit.BAD_INPUT)
        assert "\x1b" not in error
        assert len(error.splitlines()) == 2
    assert list_paths(alice_api) == ["/a", "/folder/"]
