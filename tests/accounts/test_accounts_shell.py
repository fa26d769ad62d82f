"""Test the shell's account commands: signing up and in, sessions, expired sessions and account settings."""

from __future__ import annotations

import json
import re
from pathlib import Path
from typing import TYPE_CHECKING

import pytest

from cloudgrpc import __version__
from cloudgrpc.client.session import client_words
from cloudgrpc.client.shell.commands.account import _check_target
from cloudgrpc.client.shell.commands.sessions import _find_session
from cloudgrpc.errors import Exit, LocalFile, Missing, UsageWrong
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.grpc_user import CALL_S, rejected
from support.clients.shell_user import ShellTerminal, ShellUser, wrong_code
from support.clusters.cluster import LocalCluster
from support.clusters.settings import IDLE
from support.processes.program import HOST, free_port

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from support.clients.grpc_user import GrpcUser

pytestmark = pytest.mark.slow

CODE_PROMPT = "Code: "


def run_cluster(cluster: LocalCluster) -> Iterator[LocalCluster]:
    try:
        yield cluster.start()
    finally:
        cluster.close()


@pytest.fixture(scope="module")
def fast_resend_cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[LocalCluster]:
    """Start a gateway that sends a new code on every request."""
    folder = tmp_path_factory.mktemp("hasty")
    yield from run_cluster(LocalCluster(folder, nodes=1, drive_new_account_mb=1, limits_resend_s=0.001, **IDLE))


@pytest.fixture(scope="module")
def throttled_cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[LocalCluster]:
    """Start a gateway that limits how often codes are sent and allows three attempts per hour."""
    folder = tmp_path_factory.mktemp("patient")
    yield from run_cluster(
        LocalCluster(folder, nodes=1, drive_new_account_mb=1, limits_resend_s=30, limits_tries_per_hour=3, **IDLE)
    )


@pytest.fixture
def person(fast_resend_cluster: LocalCluster, tmp_path: Path) -> ShellUser:
    return ShellUser(fast_resend_cluster, tmp_path)


@pytest.fixture
def throttled(throttled_cluster: LocalCluster, tmp_path: Path) -> ShellUser:
    return ShellUser(throttled_cluster, tmp_path)


@pytest.fixture
def alice(person: ShellUser) -> GrpcUser:
    """Create a user and sign them in to this shell."""
    user = person.cluster.enroll(f"alice-{person.folder.name}@example.org", "Alice Ndi")
    person.use_session(user)
    return user


def enter_code(terminal: ShellTerminal, typed: str) -> None:
    terminal.expect_exact(CODE_PROMPT)
    terminal.sendline(typed)


def sign_out_remotely(user: GrpcUser) -> None:
    user.cluster.auth.EndSession(
        pb.EndSessionRequest(session_token=user.cluster.login(user.email).token, others=True), timeout=CALL_S
    )


# Signing up and in


def test_enter_or_resend_sends_new_code_and_spent_code_is_replaced(person: ShellUser) -> None:
    email = "many-codes@example.org"
    terminal = person.terminal("enroll", email, "Many Codes")
    enter_code(terminal, "")
    terminal.expect_exact("6-digit code was printed in its terminal or log")
    enter_code(terminal, "resend")
    terminal.expect_exact("6-digit code was printed in its terminal or log")
    for attempt in range(5):
        enter_code(terminal, wrong_code(person.codes(email)[-1]))
        terminal.expect_exact(f"Attempts left: {4 - attempt}.")
    enter_code(terminal, person.codes(email)[-1])
    terminal.expect_exact("no valid code")
    terminal.expect_exact("6-digit code was printed in its terminal or log")
    assert len(person.codes(email)) == 4
    enter_code(terminal, person.codes(email)[-1])
    terminal.expect_exact("Welcome, Many Codes")
    assert terminal.wait_for_exit() == Exit.OK


def test_early_resend_shows_wait_and_existing_code_still_works(throttled: ShellUser) -> None:
    terminal = throttled.terminal("enroll", "hasty@example.org", "Hasty")
    enter_code(terminal, "")
    terminal.expect(r"another code in \d+ s. In the meantime, you can still use your most recent code")
    enter_code(terminal, throttled.codes("hasty@example.org")[-1])
    terminal.expect_exact("Welcome, Hasty")
    assert terminal.wait_for_exit() == Exit.OK


def test_enroll_accepts_code_requested_elsewhere(throttled: ShellUser) -> None:
    code = throttled.cluster.send_code("elsewhere@example.org")
    output = throttled.shell("enroll", "elsewhere@example.org", "Somebody", said=f"{code}\n")
    assert re.search(r"another code in \d+ s. If you already have an unused code, you can still use it", output)
    assert "Welcome, Somebody" in output
    assert "a moment ago" in output
    assert "Too many" not in output
    assert throttled.cluster.login("elsewhere@example.org")  # once a code is used, there's no wait for the next


def test_known_shell_gets_own_code_and_accepts_code_requested_elsewhere(throttled: ShellUser) -> None:
    email, cluster = "regular@example.org", throttled.cluster
    throttled.shell("enroll", email, "Regular", said=f"{cluster.send_code(email)}\n")
    throttled.shell("logout")
    elsewhere = cluster.send_code(email)  # an unknown device would now have to wait 30 s for a code
    output = throttled.shell("login", email, said=f"{elsewhere}\n")
    assert f"You're signed in as {email}" in output
    assert "a moment ago" not in output
    assert len(throttled.codes(email)) == 3


def test_email_change_verifies_both_addresses_and_shell_remembers_new_one(person: ShellUser, alice: GrpcUser) -> None:
    person.run_in_process("account", "email", alice.email.upper(), exit_code=Exit.BAD_INPUT)
    terminal = person.terminal("account", "email", "Moved@example.org")
    for email in (alice.email, "moved@example.org"):
        terminal.expect_exact(CODE_PROMPT)
        terminal.sendline(person.codes(email)[-1])
    terminal.expect_exact("address is now moved@example.org.")
    assert terminal.wait_for_exit() == Exit.OK
    assert "Signed out of moved@example.org" in person.run_in_process("logout")


def test_too_many_attempts_exit_script_but_prompt_again_in_terminal(throttled: ShellUser) -> None:
    email = "guesses@example.org"
    wrong = wrong_code(throttled.cluster.send_code(email))
    output = throttled.shell("login", email, said=f"{wrong}\n" * 9, exit_code=Exit.LIMIT)
    assert output.count("Attempts left:") == 3
    terminal = throttled.terminal("login", email)
    enter_code(terminal, wrong)
    terminal.expect("Try again in [0-9]+ s")
    enter_code(terminal, "quit")
    assert terminal.wait_for_exit() == Exit.NOT_SIGNED_IN


@pytest.mark.parametrize("typed", [" QUIT\n", ""])
def test_quit_or_end_of_input_cancels_sign_in(person: ShellUser, typed: str) -> None:
    output = person.shell("login", "leaves@example.org", said=typed, exit_code=Exit.NOT_SIGNED_IN)
    assert "Sign-in was cancelled" in output


def test_sign_in_fails_if_code_cannot_be_emailed(make_cluster: Callable[..., LocalCluster], tmp_path: Path) -> None:
    mail = {"mail_host": HOST, "mail_port": free_port(), "mail_user": "sender@example.org", "mail_password": "secret"}
    person = ShellUser(make_cluster(nodes=0, **mail), tmp_path)
    output = person.shell("login", "alice@example.org", said="123456\n", exit_code=Exit.UNAVAILABLE)
    assert "Couldn't email the code" in output
    assert len(output.splitlines()) == 2


# Sessions


def test_sessions_command_lists_and_ends_sessions(person: ShellUser) -> None:
    output = person.sign_in("enroll", "many@example.org", "Many Places")
    assert "signed in as many@example.org" in output
    phone, tablet, desk = (person.cluster.login("many@example.org") for _ in range(3))
    output = person.script("sessions", "sessions --json")
    table, _, listed = output.partition("[\n")
    sessions = json.loads(f"[{listed}")
    assert len(sessions) == 4
    (own,) = (session for session in sessions if session["is_current"])
    assert own["client"].startswith(f"shell {__version__} on ")
    (line,) = (line for line in table.splitlines() if "(this one)" in line)
    assert line.startswith(own["session_id"][:8] + " ")
    assert HOST in line
    assert own["client"] in line
    newest = sessions[0]["session_id"]
    output = person.shell("sessions", "end", newest[:8])
    assert f"Signed out of session {newest[:8]}." in output
    person.shell("sessions", "end", newest, exit_code=Exit.NOT_FOUND)
    assert "Signed out of 2 other sessions." in person.shell("sessions", "end", "--others")
    for user in (phone, tablet, desk):
        with rejected("UNAUTHENTICATED", "session_ended"):
            user.ls()
    output = person.shell("sessions", "end", own["session_id"])
    assert "you're now signed out" in output
    assert person.store.known(person.cluster.address) is None


def test_signing_out_other_sessions_lists_remaining_sync_apps(person: ShellUser, alice: GrpcUser) -> None:
    alice.add_key("old laptop", for_device=True)
    alice.add_key("nightly")
    terminal = person.terminal("sessions", "end", "--others")
    terminal.expect(r"still connected and can open your files:\s+old laptop\s+To disconnect one")
    assert terminal.wait_for_exit() == Exit.OK


@pytest.mark.parametrize("words", [["end"], ["end", "abc", "--others"]])
def test_sessions_command_with_invalid_arguments_ends_no_session(
    person: ShellUser, alice: GrpcUser, words: list[str]
) -> None:
    person.shell("sessions", *words, exit_code=Exit.USAGE)
    assert alice.names() == []


def test_session_is_selected_by_unique_id_prefix() -> None:
    sessions = [pb.SessionInfo(session_id=session_id) for session_id in ("abcd", "abef")]
    assert _find_session("abe", sessions).session_id == "abef"
    for ambiguous in ("a", "ab"):
        with pytest.raises(UsageWrong, match="2 session IDs"):
            _find_session(ambiguous, sessions)
    for unknown in ("x", "abefg", ""):
        with pytest.raises(Missing):
            _find_session(unknown, sessions)


@pytest.mark.parametrize(("host", "words"), [("desk", "desk"), ("büro\n\x1b[2J.local", "bro[2J.local"), ("研究室", "")])
def test_client_name_is_printable_ascii(host: str, words: str) -> None:
    assert client_words(host) == f"shell {__version__} on {words}".strip()


# Expired sessions


def test_ended_session_prompts_for_sign_in_and_then_runs_command(person: ShellUser, alice: GrpcUser) -> None:
    sign_out_remotely(alice)
    seen = len(person.codes(alice.email))
    terminal = person.terminal()
    terminal.expect(f"{alice.email}.*/.*>")
    terminal.sendline("mkdir /made")
    terminal.expect_exact("You've been signed out. Sign in again to continue.")
    terminal.expect_exact(CODE_PROMPT)
    assert len(person.codes(alice.email)) == seen + 1
    terminal.sendline(person.codes(alice.email)[-1])
    terminal.expect_exact("Created /made/")
    terminal.expect(f"{alice.email}.*/.*>")
    terminal.sendline("ls")
    terminal.expect(r"0 files .*made/")
    terminal.expect(f"{alice.email}.*/.*>")
    assert terminal.send_eof_and_wait() == Exit.OK


def test_cancelling_sign_in_after_ended_session_exits_not_signed_in(person: ShellUser, alice: GrpcUser) -> None:
    sign_out_remotely(alice)
    terminal = person.terminal("whoami")
    enter_code(terminal, "exit")
    assert terminal.wait_for_exit() == Exit.NOT_SIGNED_IN


def test_ended_session_without_terminal_fails_but_remembers_email(person: ShellUser, alice: GrpcUser) -> None:
    sign_out_remotely(alice)
    seen = len(person.codes(alice.email))
    output = person.shell(said="mkdir /made\nwhoami\n", exit_code=Exit.NOT_SIGNED_IN)
    assert len(output.splitlines()) == 2
    assert len(person.codes(alice.email)) == seen, "no code was sent"
    assert f"signed in as {alice.email}" in person.sign_in("login")


# Account settings


def test_account_name_is_changed_and_shown(person: ShellUser, alice: GrpcUser) -> None:
    output = person.script('account name "Alice Ndi Che"', "account", "whoami")
    assert "Your name is now Alice Ndi Che." in output
    assert output.count(f"Alice Ndi Che <{alice.email}>") == 2
    assert "closed" not in output
    person.shell("account", "name", "x" * 201, exit_code=Exit.BAD_INPUT)


def test_whoami_and_account_print_same_json(person: ShellUser, alice: GrpcUser) -> None:
    output = [json.loads(person.run_in_process(command, "--json")) for command in ("whoami", "account")]
    assert output[0] == output[1]
    me = output[0]
    assert (me["email"], me["user_id"], me["closes_at"]) == (alice.email, alice.user_id, None)
    assert me["created_at"] < me["session_expires_at"]
    assert me["gateway"] == person.cluster.address
    assert me["full_name"]


def test_export_is_complete_private_and_overwrites_only_with_force(person: ShellUser, alice: GrpcUser) -> None:
    alice.mkdir("photos")
    printed = person.start("account", "export").communicate(timeout=60)[0]
    assert "photos" in str(json.loads(printed))
    person.shell("account", "export", "me.json")
    export_file = person.folder / "me.json"
    assert json.loads(export_file.read_bytes()).keys() == json.loads(printed).keys()
    assert export_file.stat().st_mode & 0o777 == 0o600
    export_file.write_text("mine")
    output = person.shell("account", "export", "me.json", exit_code=Exit.EXISTS)
    assert "--force" in output
    assert export_file.read_text() == "mine"
    person.shell("account", "export", "me.json", "--force")
    assert "photos" in str(json.loads(export_file.read_bytes()))
    person.shell("account", "export", "no/where.json", exit_code=Exit.NOT_NOW)
    assert {path.name for path in person.folder.iterdir()} == {"home", "me.json"}


def test_export_never_overwrites_non_regular_file(tmp_path: Path) -> None:
    for path in (tmp_path, Path("/dev/null")):
        with pytest.raises(LocalFile, match="isn't a regular file"):
            _check_target(path, may_replace=True)


def test_rejected_export_leaves_no_file(person: ShellUser, alice: GrpcUser) -> None:
    sign_out_remotely(alice)
    person.shell("account", "export", "me.json", exit_code=Exit.NOT_SIGNED_IN)
    assert {path.name for path in person.folder.iterdir()} == {"home"}


def test_account_is_closed_with_code_and_can_be_reopened(person: ShellUser, alice: GrpcUser) -> None:
    phone = person.cluster.login(alice.email)
    alice.share(alice.mkdir("Team"), "colleague@example.org")
    terminal = person.terminal("account", "close")
    terminal.expect_exact(f"close the account for {alice.email}")
    terminal.expect_exact("account reopen")
    terminal.expect_exact("Other people will immediately lose the items below")
    terminal.expect_exact(CODE_PROMPT)
    terminal.sendline(person.codes(alice.email)[-1])
    terminal.expect(r"Your account is closed. Your files will be deleted on (\d{4}-\d\d-\d\d)")
    assert isinstance(terminal.match, re.Match)
    day = terminal.match[1]
    assert terminal.wait_for_exit() == Exit.OK
    with rejected("UNAUTHENTICATED", "session_ended"):
        phone.ls()
    output = person.script("whoami", "account", "sessions")
    assert output.count(f"closed: your files will be deleted on {day}") == 2
    assert "account reopen" in person.shell("ls", exit_code=Exit.NOT_NOW)
    assert day in person.shell("account", "close", exit_code=Exit.NOT_NOW)
    assert "has been reopened" in person.script("account reopen", "ls")


def test_account_stays_open_if_close_is_cancelled_at_code_prompt(person: ShellUser, alice: GrpcUser) -> None:
    person.shell("account", "close", said="exit\n", exit_code=Exit.NOT_SIGNED_IN)
    assert alice.names() == []
