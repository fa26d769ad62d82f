"""Test the shell as a single command, as a script on stdin and interactively, against a real gateway and nodes."""

from __future__ import annotations

import os
import re
import shlex
import signal
import subprocess
import sys
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.errors import Exit
from support.clients.shell_user import ShellUser
from support.clusters.settings import IDLE

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from support.clusters.cluster import LocalCluster

pytestmark = pytest.mark.slow

EMAIL = "alice@example.org"
NAME_THAT_NEEDS_QUOTES = 'it\'s a > b; c|d "e" #1.txt'


@pytest.fixture(scope="module")
def shared_cluster(make_shared_cluster: Callable[..., LocalCluster]) -> LocalCluster:
    return make_shared_cluster(nodes=2, limits_resend_s=0.001, **IDLE)


@pytest.fixture(scope="module")
def alice(shared_cluster: LocalCluster, tmp_path_factory: pytest.TempPathFactory) -> ShellUser:
    """A signed-in user. All tests in this module share her drive, and each uses its own folder."""
    person = ShellUser(shared_cluster, tmp_path_factory.mktemp("alice"))
    output = person.sign_in("enroll", EMAIL, "Alice", "Ndi", attempts=2)
    assert "The code must be 6 digits" in output
    assert "Attempts left: 3" in output
    assert f"signed in as {EMAIL}" in output
    return person


@pytest.fixture
def visitor(shared_cluster: LocalCluster, tmp_path: Path) -> ShellUser:
    return ShellUser(shared_cluster, tmp_path)


def test_session_is_saved_between_runs_in_private_file(alice: ShellUser) -> None:
    assert f"Alice Ndi <{EMAIL}>" in alice.shell("whoami")
    sessions_file = alice.folder / "home" / ".config" / "cloudgrpc" / "sessions.json"
    assert sessions_file.stat().st_mode & 0o777 == 0o600


def test_signed_out_user_is_told_how_to_sign_in(visitor: ShellUser) -> None:
    assert "To sign in, run: cloudgrpc shell login" in visitor.shell("ls", exit_code=Exit.NOT_SIGNED_IN)


def test_cancelling_at_code_prompt_changes_nothing(visitor: ShellUser) -> None:
    output = visitor.shell("enroll", "leaves@example.org", "Someone", exit_code=Exit.NOT_SIGNED_IN)
    assert "cancelled before a valid code was entered" in output


def test_logout_ends_session_and_user_can_log_in_but_not_enrol_again(visitor: ShellUser) -> None:
    visitor.sign_in("enroll", "bob@example.org", "Bob")
    assert "Signed out of bob@example.org" in visitor.shell("logout")
    visitor.shell("whoami", exit_code=Exit.NOT_SIGNED_IN)
    assert "signed in as bob@example.org" in visitor.sign_in("login", "bob@example.org")
    assert "already has an account" in get_reenrol_error(visitor)


def get_reenrol_error(person: ShellUser) -> str:
    with pytest.raises(AssertionError) as excinfo:
        person.sign_in("enroll", "bob@example.org", "Bob")
    return str(excinfo.value)


def test_file_with_name_that_needs_quoting_round_trips(alice: ShellUser, tmp_path: Path) -> None:
    data = os.urandom((5 << 20) + 7)
    alice.write(NAME_THAT_NEEDS_QUOTES, data)
    output = alice.shell("upload", NAME_THAT_NEEDS_QUOTES)
    file_id = re.findall("ID ([0-9a-f]{32})", output)[0]
    quoted = shlex.quote(NAME_THAT_NEEDS_QUOTES)
    output = alice.script("ls", f"download {quoted} {tmp_path}", f"download {file_id} {tmp_path}/by-id")
    assert NAME_THAT_NEEDS_QUOTES in output
    assert (tmp_path / NAME_THAT_NEEDS_QUOTES).read_bytes() == data
    assert (tmp_path / "by-id").read_bytes() == data
    assert len(list(tmp_path.iterdir())) == 2


def test_recursive_upload_skips_symlinks_and_special_files(alice: ShellUser) -> None:
    for number in range(20):
        alice.write(f"tree/inner/{number}.txt", b"x" * number)
    (alice.folder / "tree" / "passwd").symlink_to("/etc/passwd")
    os.mkfifo(alice.folder / "tree" / "pipe")
    output = alice.script("mkdir trees", "upload -r tree /trees")
    assert "Uploaded 20 files" in output
    assert "passwd is a symlink and was skipped" in output
    assert "pipe is not a regular file and was skipped" in output
    output = alice.script("upload -r tree --to /trees", "ls /trees/tree/inner")
    assert "Uploaded 0 files to /trees; 20 files were already there" in output
    assert len(re.findall(r"\d+\.txt", output)) == 20
    assert "add -r" in alice.shell("upload", "tree", exit_code=Exit.USAGE)


def test_upload_reports_failed_files_and_continues(alice: ShellUser) -> None:
    alice.write("partly/good.txt", b"good")
    alice.write("partly/bad\nname.txt", b"bad")
    output = alice.shell("upload", "-r", "partly", exit_code=Exit.NOT_NOW)
    assert "Uploaded 1 file" in output
    assert "name.txt: can't be uploaded; its name" in output
    assert "1 file or folder is missing" in output


def test_upload_accepts_several_files(alice: ShellUser) -> None:
    for name in ("one.txt", "two.txt", "three.txt"):
        alice.write(name, name.encode())
    output = alice.script("mkdir several", "upload one.txt two.txt three.txt --to several", "ls several")
    assert re.findall(r"\w+\.txt", output) == ["one.txt", "three.txt", "two.txt"]
    # If both arguments are local files, both are uploaded. The last argument is only treated as the target folder if no
    # such file exists.
    assert "Uploaded 2 files" in alice.shell("upload", "one.txt", "two.txt")
    alice.shell("upload", "one.txt", "nowhere", exit_code=Exit.NOT_FOUND)


def test_delete_moves_file_to_trash_and_permanent_delete_removes_it(alice: ShellUser) -> None:
    alice.write("gone.txt", b"x")
    output = alice.script(
        "mkdir trash", "upload gone.txt trash", "delete trash/gone.txt", "ls trash", "ls trash --deleted"
    )
    assert output.count("This folder is empty.") == 1
    assert "gone.txt  (in the trash)" in output
    alice.shell("delete", "trash/gone.txt", exit_code=Exit.NOT_FOUND)
    file_id = re.findall("/gone.txt .*ID ([0-9a-f]{32})", output)[0]
    output = alice.script(f"delete --permanent {file_id}", "ls trash --deleted", "storage")
    assert "Permanently deleted" in output
    assert "This folder is empty." in output
    assert "used" in output


@pytest.mark.parametrize(
    ("words", "exit_code", "told"),
    [
        (["frobnicate"], Exit.USAGE, "Unknown command frobnicate"),
        (["upload"], Exit.USAGE, "required: PATH"),
        (["upload", "missing.txt"], Exit.NOT_NOW, "missing.txt: No such file"),
        (["download", "/missing"], Exit.NOT_FOUND, "/missing doesn't exist"),
        (["download", "0" * 32], Exit.NOT_FOUND, "doesn't exist"),
        (["mkdir", "/no/parent"], Exit.NOT_FOUND, "/no doesn't exist"),
        (["mkdir", "/.."], Exit.BAD_INPUT, ".."),
        (["delete", "/"], Exit.USAGE, "root folder"),
        (["shell", "true"], Exit.USAGE, "Unknown command shell"),
    ],
)
def test_errors_are_two_lines_with_matching_exit_code(
    alice: ShellUser, words: list[str], exit_code: int, told: str
) -> None:
    output = alice.shell(*words, exit_code=exit_code)
    assert told in output
    assert len(output.splitlines()) == 2


def test_unreachable_gateway_error_suggests_what_to_start(alice: ShellUser) -> None:
    assert "must be HOST:PORT" in alice.shell("--gateway", "nonsense", "ls", exit_code=Exit.USAGE)
    assert "demo-cluster" in alice.shell("--gateway", "127.0.0.1:1", "login", "a@b.org", exit_code=Exit.UNAVAILABLE)


def test_help_lists_every_command_and_command_help_has_examples(alice: ShellUser) -> None:
    output = alice.shell("help")
    account = ("enroll", "login", "logout", "whoami", "sessions", "account")
    for command in (*account, "upload", "download", "ls", "mkdir", "delete", "storage"):
        assert f"\n  {command} " in output
    for unwanted in ("macro", "run_script", "alias", "edit"):
        assert unwanted not in output
    assert "examples:" in alice.shell("download", "--help")
    assert "upload -r ~/photos" in alice.shell("help", "upload")


def test_script_stops_at_first_error_with_its_exit_code(alice: ShellUser) -> None:
    output = alice.shell(said="# a comment\n\nmkdir /script\nls /missing\nmkdir /never\n", exit_code=Exit.NOT_FOUND)
    assert "Created /script/" in output
    assert "never" not in output
    alice.shell(said='whoami\nls "unclosed\n', exit_code=Exit.USAGE)
    alice.shell(said="exit\nls /missing\n")


def test_broken_pipe_is_not_an_error(alice: ShellUser) -> None:
    command = f"{sys.executable} -m cloudgrpc shell --gateway {alice.cluster.address} help | true"
    run = subprocess.run(["sh", "-c", command], env=alice.environment, capture_output=True, check=False, timeout=60)
    assert (run.returncode, run.stderr) == (0, b"")


def test_ctrl_c_interrupts_transfer_with_one_line_message(alice: ShellUser) -> None:
    alice.write("large.bin", b"\0" * (64 << 20))
    nodes = ("node1", "node2")
    # The gateway can't finish the upload while its nodes are paused, so Ctrl-C always interrupts it.
    alice.cluster.pause(*nodes)
    try:
        process = alice.start("upload", "large.bin")
        alice.cluster.wait(lambda: alice.cluster.used_bytes(EMAIL)[1], what="the upload under way")
        process.send_signal(signal.SIGINT)
        out, err = process.communicate(timeout=60)
    finally:
        alice.cluster.resume(*nodes)
    assert process.returncode == Exit.INTERRUPTED, out + err
    assert err.strip() == "Interrupted."
    assert "large.bin" not in alice.shell("ls")


def test_interactive_session_signs_in_uploads_and_exits(visitor: ShellUser) -> None:
    visitor.write("hello.txt", b"hello")
    seen = len(visitor.codes())
    terminal = visitor.terminal()
    terminal.expect("not signed in>")
    terminal.sendline("ls /")
    terminal.expect("To sign in, run: login")
    terminal.sendline('enroll carol@example.org "Carol Che"')
    terminal.expect("Code: ")
    terminal.sendline(visitor.codes()[seen])
    terminal.expect("Welcome, Carol Che")
    terminal.expect("carol@example.org.*/.*>")
    terminal.sendline("upload hello.txt")
    terminal.expect("Uploaded /hello.txt")
    terminal.sendline('ls "unclosed')
    terminal.expect("No closing quotation")
    terminal.sendline("ls")
    terminal.expect(r"5 B .* hello\.txt")
    terminal.expect("carol@example.org.*/.*>")
    assert terminal.send_eof_and_wait() == Exit.OK


def test_upload_survives_gateway_restart(alice: ShellUser) -> None:
    alice.write("outlives.bin", os.urandom(24 << 20))
    nodes = ("node1", "node2")
    alice.cluster.pause(*nodes)
    process = alice.start("upload", "outlives.bin")
    alice.cluster.wait(lambda: alice.cluster.used_bytes(EMAIL)[1], what="the upload under way")
    alice.cluster.kill_gateway()
    alice.cluster.resume(*nodes)
    # The upload retries for about as long as a restart takes. A busy machine may need longer, so pause the upload.
    process.send_signal(signal.SIGSTOP)
    alice.cluster.start_gateway()
    process.send_signal(signal.SIGCONT)
    out, err = process.communicate(timeout=60)
    assert process.returncode == Exit.OK, out + err
    output = alice.script("ls", "download outlives.bin back.bin")
    assert output.count("outlives.bin") == 1
    assert (alice.folder / "back.bin").read_bytes() == (alice.folder / "outlives.bin").read_bytes()
