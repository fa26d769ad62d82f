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
from cloudgrpc.client.shell.shell import Shell
from cloudgrpc.client.trusted_gateways import KnownGateways
from cloudgrpc.errors import Exit
from support.clients.admin_cli import admin, admin_args, admin_json
from support.clients.shell_user import ShellUser
from support.processes import forked
from support.processes.program import HOST, PATIENCE_S, free_port

if TYPE_CHECKING:
    from pathlib import Path

    from support.clients.grpc_user import GrpcUser
    from support.clusters.cluster import LocalCluster

pytestmark = pytest.mark.slow


@pytest.fixture
def person(idle_cluster: LocalCluster, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> ShellUser:
    person = ShellUser(idle_cluster, tmp_path)
    monkeypatch.chdir(tmp_path)
    for name in ("HOME", "XDG_CONFIG_HOME"):
        monkeypatch.setenv(name, person.environment[name])
    return person


@pytest.fixture
def alice_api(idle_cluster: LocalCluster) -> GrpcUser:
    return idle_cluster.enroll(f"{uuid.uuid4().hex}@example.org")


@pytest.fixture
def alice(person: ShellUser, alice_api: GrpcUser) -> ShellUser:
    person.use_session(alice_api)
    return person


def sh(person: ShellUser, line: str, exit_code: int = Exit.OK, **variables: str) -> subprocess.CompletedProcess[str]:
    """Run `cloudgrpc LINE` in the system shell."""
    result = subprocess.run(
        ["sh", "-c", f"{shlex.quote(sys.executable)} -m cloudgrpc {line}"],
        env=person.environment | variables,
        input="",
        capture_output=True,
        text=True,
        timeout=PATIENCE_S,
        check=False,
    )
    assert result.returncode == exit_code, result.stdout + result.stderr
    return result


# Command lines


def test_ls_accepts_common_flags_and_counts_folders(alice: ShellUser) -> None:
    alice.run_in_process("mkdir", "-p", "top/a", "top/b")
    assert "2 folders " in alice.run_in_process("ls")
    assert alice.script_in_process("cd top", "cd ~", "pwd") == "/\n"
    assert "0 files" not in alice.run_in_process("ls")
    assert alice.run_in_process("ls", "-la") == alice.run_in_process("ls", "-lah") == alice.run_in_process("ls", "-l")


def test_shell_operators_are_rejected_and_create_nothing(alice: ShellUser, alice_api: GrpcUser) -> None:
    for rest in (" && cd a", "&&cd a", "; cd a", " || b", " | less", " > out", " 2>/dev/null", " &"):
        assert "doesn't support" in alice.run_in_process(said=f"mkdir a{rest}", exit_code=Exit.USAGE)
    assert not alice_api.ls().folders
    alice.script_in_process(r"""mkdir '&&' "a | b" \> R&D a;b ~""")
    assert {folder.folder_name for folder in alice_api.ls().folders} == {"&&", "a | b", ">", "R&D", "a;b", "~"}


def test_prompt_pipes_and_redirects_output(alice: ShellUser, alice_api: GrpcUser) -> None:
    for name in ("a > b", "|"):
        alice_api.mkdir(name)
    alice_api.upload("large", bytes(1_000_000))
    alice.write("kept", b"old")
    alice.write("list", b"old" * 1000)
    alice.environment["NO_COLOR"] = "1"
    terminal = alice.terminal()
    for line in (
        "ls | grep -c 'a > b' > count",
        "cat large | head -c 1 > first",
        "pwd>list",
        "stat '|' >> list",
        "ls missing > kept",
        "mv large > new",
        "rm large > two words",
        "cat large > ~/copy",
    ):
        terminal.give(line)
        terminal.expect_exact("\n")
    terminal.give("exit")
    assert terminal.wait_for_exit() == Exit.OK
    saved = {name: (alice.folder / name).read_bytes() for name in ("count", "first", "kept", "home/copy")}
    assert saved == {"count": b"1\n", "first": b"\0", "kept": b"old", "home/copy": bytes(1_000_000)}
    listed = (alice.folder / "list").read_text()
    assert listed.startswith("/\n")
    assert "/|" in listed
    assert not (alice.folder / "new").exists()


def test_drive_prefix_is_accepted_unless_an_item_has_that_name(alice: ShellUser, alice_api: GrpcUser) -> None:
    alice.write("plan.txt", b"plan")
    alice.script_in_process("mkdir -p drive:/x/y", "upload plan.txt drive:/x/y", "cd drive:x", "mv y/plan.txt drive:")
    assert "plan.txt" in alice.run_in_process("stat", "drive:/x/*.txt")
    assert alice.run_in_process("ls", "drive:/x") == alice.run_in_process("ls", "/x")
    for command in (["rm", "-rf"], ["delete"]):
        assert "If you meant /x," in alice.run_in_process(*command, "drive:/x", exit_code=Exit.NOT_FOUND)
    alice.script_in_process("rm /x/plan.txt", "restore drive:/x/plan.txt")

    alice.script_in_process("mkdir ./drive:", "cp /x/plan.txt drive:", "stat /drive:/plan.txt", "rm -r drive:")
    alice.run_in_process("rm", "-r", "drive:", exit_code=Exit.NOT_FOUND)
    assert [folder.folder_name for folder in alice_api.ls().folders] == ["x"]


def test_du_sync_and_rm_accept_common_flags(alice: ShellUser, alice_api: GrpcUser) -> None:
    alice.write("top/inner/a", b"abc")
    alice.run_in_process("sync", "-n", "top", "drive:/top")
    assert not alice_api.ls().folders
    alice.run_in_process("sync", "top", "drive:/top")
    assert alice.run_in_process("du", "-sh", "top") == alice.run_in_process("du", "-d", "0", "top")
    assert "/top/inner" in alice.run_in_process("du", "-h", "top")
    assert alice.run_in_process("rm", "-f", "missing", "*.tmp") == ""
    assert alice.run_in_process("rm", "-f", "top", exit_code=None) == alice.run_in_process("rm", "top", exit_code=None)
    terminal = alice.terminal("rm", "-rf", "--permanent", "top")
    terminal.expect_exact("[y/N]")
    terminal.sendline("n")
    terminal.wait_for_exit()
    alice.script_in_process("rm -rf missing top", "restore top")


def test_link_hides_locations_by_default(alice: ShellUser, alice_api: GrpcUser) -> None:
    alice_api.mkdir("trip")
    for options in ("script", "shown --no-hide-position", "invitation --join"):
        alice.run_in_process(said=f"link trip --name {options}")
    hidden = {link.label: link.hide_position for link in alice_api.links()}
    assert hidden == {"script": True, "shown": False, "invitation": False}


def test_lpwd_and_lcd_show_and_change_local_folder(alice: ShellUser, alice_api: GrpcUser) -> None:
    folder = alice.write("home/my docs/old", b"").parent
    output = alice.script_in_process('lcd "~/my docs"', "!echo x > new && true", "upload new", "lpwd", "lcd -", "lpwd")
    assert {str(folder), str(alice.folder)} <= set(output.splitlines())
    assert alice_api.names() == ["new"]
    assert "No such file" in alice.run_in_process(said="lcd nowhere", exit_code=Exit.NOT_NOW)
    assert "use lcd" in alice.run_in_process(said="!cd home", exit_code=Exit.USAGE)
    assert "exit code 3" in alice.run_in_process(said="!exit 3\nrm new", exit_code=Exit.FAILED)
    assert alice_api.names() == ["new"]


def test_tilde_is_expanded_in_script_line_but_not_in_argv(alice: ShellUser) -> None:
    for word in ("~$budget.json", "./~nobody-here"):
        alice.run_in_process("account", "export", word)
        assert (alice.folder / word).is_file()
    alice.script_in_process("account export ~/me.json")
    assert (alice.folder / "home" / "me.json").is_file()


def test_tilde_in_flag_is_not_expanded_twice(person: ShellUser) -> None:
    for word, expected in {"./~root": "~root", "~$data": "~$data", "~/data": "home/data"}.items():
        args = cli.parse_arguments(["gateway", "--data-dir", word])
        args.invocation = cli.Invocation()
        assert cli._load_config(args).data_folder == person.folder / expected
    assert cli.parse_arguments(["certs", "init", "--backup=~/b"]).words[-1] == f"--backup={person.folder}/home/b"


def test_literal_name_with_brackets_takes_precedence_over_pattern(alice: ShellUser, alice_api: GrpcUser) -> None:
    exact, other = alice_api.mkdir("trip [12]"), alice_api.mkdir("trip 1")
    alice_api.upload("a.txt", b"", folder=exact)
    alice_api.upload("b.txt", b"", folder=other)
    alice.run_in_process("rm", "trip [12]/b.txt", exit_code=Exit.NOT_FOUND)
    assert "trip [12]" in alice.run_in_process("find", "trip [12]")
    assert "b.txt" in alice.run_in_process("ls", "trip [13]/*")
    alice.script_in_process("cd 'trip [12]'", "rm *.txt")
    assert alice_api.names(exact) == []
    alice.run_in_process(said="cd 'trip [12]'\nrm -r '/trip [12]'\nrm *.txt", exit_code=Exit.NOT_FOUND)
    assert alice_api.names(other) == ["b.txt"]


def test_short_command_forms_work_or_suggest_full_command(
    idle_cluster: LocalCluster, capsys: pytest.CaptureFixture[str]
) -> None:
    assert admin_json(idle_cluster, "status").keys() == admin_json(idle_cluster, "--status").keys()
    for short, long in {
        "ls -l --tls": "shell --tls ls -l",
        "--gateway h:1 ls": "shell --gateway h:1 ls",
        "admin user a@b.org --json": "admin --user a@b.org --json",
    }.items():
        assert cli.parse_arguments(short.split()) == cli.parse_arguments(long.split())
    with pytest.raises(SystemExit, match="2"):
        cli.parse_arguments(["status"])
    assert "did you mean: cloudgrpc admin status" in capsys.readouterr().err


# Signing in


def test_login_enrolls_with_same_code_and_remembers_gateway(person: ShellUser) -> None:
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
    assert terminal.send_eof_and_wait() == Exit.OK
    assert len(person.codes(email)) == 1
    del person.environment["GRPC_SERVER_PORT"]
    assert "Ada Ndi" in sh(person, "whoami").stdout


def test_last_used_gateway_never_overrides_settings_or_redirects_script(person: ShellUser) -> None:
    del person.environment["GRPC_SERVER_PORT"]
    person.store.remember_last(person.cluster.address)
    # This command prints the selected gateway without contacting it.
    assert "127.0.0.1:50051" in sh(person, "gateways forget", Exit.NOT_FOUND, GRPC_SERVER_PORT="50051").stderr
    person.store.remember("127.0.0.1:50051", SignIn("a@example.org", "token"))
    assert "Removed 127.0.0.1:50051" in sh(person, "gateways forget").stdout


def test_wrong_port_is_not_reported_as_missing_sign_in(alice: ShellUser, capsys: pytest.CaptureFixture[str]) -> None:
    for port in (free_port(), alice.cluster.settings["web_port"], alice.cluster.node_port("node1")):
        for args in (["ls"], ["login", "a@example.org"]):
            with Gateway(f"{HOST}:{port}") as gateway:
                Shell(gateway, alice.store).run(args)
            assert f"Can't reach a gateway at {HOST}:{port}" in capsys.readouterr().err


def test_gateway_that_stopped_using_tls_can_be_forgotten(alice: ShellUser, alice_api: GrpcUser) -> None:
    address = alice.cluster.address
    KnownGateways(alice.folder / "home" / ".config" / "cloudgrpc").remember(address, "")
    listed = json.loads(alice.run_in_process("gateways", "--json"))
    assert listed == [{"address": address, "tls": "system", "email": alice_api.email, "is_last": False}]
    sh(alice, sh(alice, "ls", Exit.NOT_NOW).stderr.partition("run: cloudgrpc ")[2])
    assert "No gateways are saved" in alice.run_in_process("gateways")
    sh(alice, "ls", Exit.NOT_SIGNED_IN)


def test_disabled_account_is_reported_without_asking_for_new_code(alice: ShellUser, alice_api: GrpcUser) -> None:
    admin(alice.cluster, "user", "disable", alice_api.email, "--yes")
    assert "admin disabled this account" in alice.run_in_process("ls", exit_code=Exit.NOT_SIGNED_IN)
    terminal = alice.terminal("ls")
    terminal.expect("Contact the admin")
    assert terminal.wait_for_exit() == Exit.NOT_SIGNED_IN
    admin(alice.cluster, "user", "enable", alice_api.email, "--yes")
    assert "To sign in, run" in alice.run_in_process("ls", exit_code=Exit.NOT_SIGNED_IN)


# Output


@pytest.mark.parametrize(
    ("line", "reason"),
    [
        ("shell cat a > /dev/full", "No space left on device"),
        ("--help > /dev/full", "No space left on device"),
        ("shell ls >&- <&-", "standard output is closed"),
    ],
)
def test_unwritable_output_gives_one_plain_error(alice: ShellUser, alice_api: GrpcUser, line: str, reason: str) -> None:
    alice_api.upload("a", bytes(100_000))
    assert sh(alice, line, Exit.FAILED).stderr.splitlines()[:-1] == [f"Couldn't write the output: {reason}."]


def test_upload_json_reports_single_files_folders_and_failures(alice: ShellUser) -> None:
    alice.write("a.txt", b"abc")
    first = json.loads(alice.output("upload", "a.txt", "--json"))
    (stored,) = json.loads(alice.output("ls", "--json"))
    counts = {"files": 1, "bytes": 3, "folders": 0, "same": 0, "failures": []}
    counts |= dict.fromkeys(["replaced", "renamed", "skipped", "excluded", "growing"], 0)
    assert first == {"path": "/a.txt", "id": stored["id"], "version": 1, **counts}
    assert json.loads(alice.output("upload", "a.txt", "--json")) == first | {"files": 0, "bytes": 0, "same": 1}

    alice.write("trip/b.txt", b"abc")
    alice.write("taken", b"abc")
    alice.run_in_process("mkdir", "taken")
    process = alice.start("upload", "-r", "trip", "a.txt", "taken", "--to", "/", "--json")
    several = json.loads(process.communicate(timeout=PATIENCE_S)[0])
    assert process.returncode != Exit.OK
    assert "taken" in several["failures"].pop()
    assert several == counts | {"path": "/", "id": None, "version": None, "folders": 1, "same": 1}


def test_clients_work_beside_another_projects_settings(alice: ShellUser, idle_cluster: LocalCluster) -> None:
    alice.write("config.toml", b'title = "Blog"\n[database]\nurl = "sqlite://"\n')
    alice.write(".env", b"DB_PORT=\n")
    alice.shell("ls")
    for words in (["pay", "--gateway", idle_cluster.address, "history"], admin_args(idle_cluster, "--nodes")):
        forked.run(words, cwd=alice.folder, env=alice.environment).check_returncode()
    reset = forked.run(["admin", "reset-database"], cwd=alice.folder, env=alice.environment)
    assert b"DB_PORT" in reset.stderr


def test_json_output_is_escaped_in_ascii_locale(alice: ShellUser, alice_api: GrpcUser) -> None:
    alice_api.mkdir("été 写真 🙂")
    result = sh(alice, "shell ls --json", PYTHONIOENCODING="ascii")
    assert json.loads(result.stdout)[0]["name"] == "été 写真 🙂"
    assert result.stderr.count("use a UTF-8 locale") == 1


def test_links_command_works_without_shell_prefix(alice: ShellUser) -> None:
    assert sh(alice, "links").stdout == alice.run_in_process("links")
