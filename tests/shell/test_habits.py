"""Test commands that people type out of habit, and output that can't be written, against a real gateway."""

from __future__ import annotations

import json
import shlex
import subprocess
import sys
import uuid
from typing import TYPE_CHECKING

import pytest

from cloudgrpc import cli
from cloudgrpc.client.session import Gateway, SignIn
from cloudgrpc.client.trusted_gateways import KnownGateways
from cloudgrpc.errors import Exit
from cloudgrpc.shell.shell import Shell
from support.clients.admin_cli import admin, admin_json
from support.clients.shell_user import Person
from support.program import HOST, PATIENCE_S, free_port

if TYPE_CHECKING:
    from pathlib import Path

    from support.clients.grpc_user import User
    from support.cluster import Cluster

pytestmark = pytest.mark.slow


@pytest.fixture
def person(calm: Cluster, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Person:
    person = Person(calm, tmp_path)
    monkeypatch.chdir(tmp_path)
    for name in ("HOME", "XDG_CONFIG_HOME"):
        monkeypatch.setenv(name, person.environment[name])
    return person


@pytest.fixture
def hers(calm: Cluster) -> User:
    return calm.enroll(f"{uuid.uuid4().hex}@example.org")


@pytest.fixture
def alice(person: Person, hers: User) -> Person:
    person.is_signed_in_as(hers)
    return person


def sh(person: Person, line: str, exit_code: int = Exit.OK, **variables: str) -> subprocess.CompletedProcess[str]:
    """Run `cloudgrpc LINE` in the system shell."""
    ran = subprocess.run(
        ["sh", "-c", f"{shlex.quote(sys.executable)} -m cloudgrpc {line}"],
        env=person.environment | variables,
        input="",
        capture_output=True,
        text=True,
        timeout=PATIENCE_S,
        check=False,
    )
    assert ran.returncode == exit_code, ran.stdout + ran.stderr
    return ran


# Command lines


def test_ls_takes_the_usual_letters_and_counts_folders(alice: Person) -> None:
    alice.here("mkdir", "-p", "top/a", "top/b")
    assert "2 folders " in alice.here("ls")
    assert alice.script_here("cd top", "cd ~", "pwd") == "/\n"
    assert "0 files" not in alice.here("ls")
    assert alice.here("ls", "-la") == alice.here("ls", "-lah") == alice.here("ls", "-l")


def test_an_operator_is_refused_and_creates_nothing(alice: Person, hers: User) -> None:
    for rest in (" && cd a", "&&cd a", "; cd a", " || b", " | less", " > out", " 2>/dev/null", " &"):
        assert "doesn't support" in alice.here(said=f"mkdir a{rest}", exit_code=Exit.USAGE)
    assert not hers.ls().folders
    alice.script_here(r"""mkdir '&&' "a | b" \> R&D a;b ~""")
    assert {each.folder_name for each in hers.ls().folders} == {"&&", "a | b", ">", "R&D", "a;b", "~"}


def test_the_local_folder_can_be_seen_and_changed(alice: Person, hers: User) -> None:
    folder = alice.write("home/my docs/old", b"").parent
    told = alice.script_here('lcd "~/my docs"', "!echo x > new && true", "upload new", "lpwd", "lcd -", "lpwd")
    assert {str(folder), str(alice.folder)} <= set(told.splitlines())
    assert hers.names() == ["new"]
    assert "No such file" in alice.here(said="lcd nowhere", exit_code=Exit.NOT_NOW)
    assert "use lcd" in alice.here(said="!cd home", exit_code=Exit.USAGE)
    assert "exit code 3" in alice.here(said="!exit 3\nrm new", exit_code=Exit.FAILED)
    assert hers.names() == ["new"]


def test_a_tilde_is_expanded_in_a_line_and_never_in_an_argument(alice: Person) -> None:
    for word in ("~$budget.json", "./~nobody-here"):
        alice.here("account", "export", word)
        assert (alice.folder / word).is_file()
    alice.script_here("account export ~/me.json")
    assert (alice.folder / "home" / "me.json").is_file()


def test_a_tilde_in_a_flag_is_expanded_at_most_once(person: Person) -> None:
    for word, meant in {"./~root": "~root", "~$data": "~$data", "~/data": "home/data"}.items():
        args = cli.parsed(["gateway", "--data-dir", word])
        args.invocation = cli.Invocation()
        assert cli._load_config(args).data_folder == person.folder / meant
    assert cli.parsed(["certs", "init", "--backup=~/b"]).words[-1] == f"--backup={person.folder}/home/b"


def test_brackets_are_a_name_before_they_are_a_pattern(alice: Person, hers: User) -> None:
    exact, other = hers.mkdir("trip [12]"), hers.mkdir("trip 1")
    hers.upload("a.txt", b"", folder=exact)
    hers.upload("b.txt", b"", folder=other)
    alice.here("rm", "trip [12]/b.txt", exit_code=Exit.NOT_FOUND)
    assert "trip [12]" in alice.here("find", "trip [12]")
    assert "b.txt" in alice.here("ls", "trip [13]/*")
    alice.script_here("cd 'trip [12]'", "rm *.txt")
    assert hers.names(exact) == []
    alice.here(said="cd 'trip [12]'\nrm -r '/trip [12]'\nrm *.txt", exit_code=Exit.NOT_FOUND)
    assert hers.names(other) == ["b.txt"]


def test_short_forms_work_or_suggest_the_right_words(calm: Cluster, capsys: pytest.CaptureFixture[str]) -> None:
    assert admin_json(calm, "status").keys() == admin_json(calm, "--status").keys()
    for short, long in {
        "ls -l --tls": "shell --tls ls -l",
        "--gateway h:1 ls": "shell --gateway h:1 ls",
        "admin user a@b.org --json": "admin --user a@b.org --json",
    }.items():
        assert cli.parsed(short.split()) == cli.parsed(long.split())
    with pytest.raises(SystemExit, match="2"):
        cli.parsed(["status"])
    assert "did you mean: cloudgrpc admin status" in capsys.readouterr().err


# Signing in


def test_login_enrolls_with_the_same_code_and_the_gateway_is_remembered(person: Person) -> None:
    email = "first-login@example.org"
    terminal = person.terminal()
    terminal.expect("not signed in>")
    terminal.sendline(f"login {email}")
    terminal.expect("Code: ")
    assert "doesn't send email" in str(terminal.before)
    assert "account" not in str(terminal.before)
    terminal.sendline(person.codes(email)[0])
    for name in ("x" * 201, "Ada Ndi"):
        terminal.expect("Your name: ")
        terminal.sendline(name)
    terminal.expect(f"signed in as {email}.*>")
    terminal.sendline("!echo $((6 * 7))th # it's local")
    terminal.expect("42th.*>")
    assert terminal.leave() == Exit.OK
    assert len(person.codes(email)) == 1
    del person.environment["GRPC_SERVER_PORT"]
    assert "Ada Ndi" in sh(person, "whoami").stdout


def test_the_last_sign_in_yields_to_settings_and_never_redirects_a_script(person: Person) -> None:
    del person.environment["GRPC_SERVER_PORT"]
    person.store.remember_last(person.cluster.address)
    # This command prints the selected gateway without contacting it.
    assert "127.0.0.1:50051" in sh(person, "gateways forget", Exit.NOT_FOUND, GRPC_SERVER_PORT="50051").stderr
    person.store.remember("127.0.0.1:50051", SignIn("a@example.org", "token"))
    assert "Removed 127.0.0.1:50051" in sh(person, "gateways forget").stdout


def test_a_wrong_port_is_not_taken_for_a_missing_sign_in(alice: Person, capsys: pytest.CaptureFixture[str]) -> None:
    for port in (free_port(), alice.cluster.settings["web_port"], alice.cluster.node_port("node1")):
        for words in (["ls"], ["login", "a@example.org"]):
            with Gateway(f"{HOST}:{port}") as gateway:
                Shell(gateway, alice.store).run(words)
            assert f"Can't reach a gateway at {HOST}:{port}" in capsys.readouterr().err


def test_a_gateway_that_gave_up_tls_can_be_forgotten(alice: Person, hers: User) -> None:
    address = alice.cluster.address
    KnownGateways(alice.folder / "home" / ".config" / "cloudgrpc").remember(address, "")
    listed = json.loads(alice.here("gateways", "--json"))
    assert listed == [{"address": address, "tls": "system", "email": hers.email, "is_last": False}]
    sh(alice, sh(alice, "ls", Exit.NOT_NOW).stderr.partition("run: cloudgrpc ")[2])
    assert "No gateways are saved" in alice.here("gateways")
    sh(alice, "ls", Exit.NOT_SIGNED_IN)


def test_a_disabled_account_is_told_so_without_a_new_code(alice: Person, hers: User) -> None:
    admin(alice.cluster, "user", "disable", hers.email, "--yes")
    assert "admin disabled this account" in alice.here("ls", exit_code=Exit.NOT_SIGNED_IN)
    terminal = alice.terminal("ls")
    terminal.expect("Contact the admin")
    assert terminal.left() == Exit.NOT_SIGNED_IN
    admin(alice.cluster, "user", "enable", hers.email, "--yes")
    assert "To sign in, run" in alice.here("ls", exit_code=Exit.NOT_SIGNED_IN)


# Output


@pytest.mark.parametrize(
    ("line", "reason"),
    [
        ("shell cat a > /dev/full", "No space left on device"),
        ("--help > /dev/full", "No space left on device"),
        ("shell ls >&- <&-", "standard output is closed"),
    ],
)
def test_output_that_cannot_be_written_is_one_plain_error(alice: Person, hers: User, line: str, reason: str) -> None:
    hers.upload("a", bytes(100_000))
    assert sh(alice, line, Exit.FAILED).stderr.splitlines()[:-1] == [f"Couldn't write the output: {reason}."]


def test_a_narrow_locale_gets_escapes_that_json_understands(alice: Person, hers: User) -> None:
    hers.mkdir("été 写真 🙂")
    ran = sh(alice, "shell ls --json", PYTHONIOENCODING="ascii")
    assert json.loads(ran.stdout)[0]["name"] == "été 写真 🙂"
    assert ran.stderr.count("use a UTF-8 locale") == 1


def test_links_needs_no_role_before_it(alice: Person) -> None:
    assert sh(alice, "links").stdout == alice.here("links")
