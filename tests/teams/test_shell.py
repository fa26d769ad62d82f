"""Teams in the shell: their paths, the `team` command and the --team option."""

import json
import re
from datetime import UTC, datetime, timedelta

import pytest
import requests

from cloudgrpc.client.session import Gateway
from cloudgrpc.client.shell.command_table import TEAM_COMMANDS
from cloudgrpc.client.shell.prompt.completer import Completer
from cloudgrpc.client.shell.shell import Shell
from cloudgrpc.errors import Exit
from support.clients.file_transfers import new_user
from support.clients.shell_user import ShellUser
from support.clients.team_client import call, create_team, is_link_open


class Person:
    """Someone with their own shell."""

    def __init__(self, user, folder):
        folder.mkdir()
        self.user, self.email, self.shell = user, user.email, ShellUser(user.cluster, folder)
        self.shell.use_session(user)

    def __call__(self, line, exit_code=Exit.OK):
        output = self.shell.run_in_process(said=line, exit_code=exit_code)
        assert "--json" in line or "team.invalid" not in output
        return output

    def json(self, line):
        return json.loads(self(f"{line} --json"))

    def ls(self, path="/"):
        return [entry["name"] for entry in self.json(f"ls '{path}'")]


@pytest.fixture
def team(user):
    return create_team(user)


@pytest.fixture
def top(team, user):
    """The team folder's path."""
    (membership,) = call(user, "ListTeams").teams
    return f"shared:{team.short_name}/{membership.share_name}"


@pytest.fixture
def manager(user, tmp_path):
    return Person(user, tmp_path / "manager")


@pytest.fixture
def ben(user, tmp_path):
    return Person(new_user(user.cluster), tmp_path / "ben")


def test_member_joins_works_and_leaves_by_short_name(team, top, manager, ben):
    name = team.short_name
    manager(f"team add {name} {ben.email} new@example.org")
    assert "editor (invited)" in ben("team")
    assert "managers can see who opens" in ben(f"shared accept {name}")
    local = ben.shell.write("plan.txt", b"plan")
    ben(f"upload {local} '{top}'")
    assert ben.shell.output("cat", f"/shared/{top.removeprefix('shared:')}/plan.txt") == b"plan"
    assert (
        ben.json(f"stat {manager.user.resolve('/plan.txt', team.folder_id).file.file_id}")[0]["path"]
        == f"{top}/plan.txt"
    )
    for line in ("shared", "ls shared:", f"stat '{top}'", f"history '{top}'", f"shares '{top}'", "history"):
        ben(line)
    roles = {each["email"]: (each["role"], each["is_waiting"]) for each in manager.json(f"team members {name}")}
    assert roles == {
        manager.email: ("manager", False),
        ben.email: ("editor", False),
        "new@example.org": ("editor", True),
    }
    with Gateway(ben.user.cluster.address) as gateway:
        shell = Shell(gateway, ben.shell.store)
        for line in ("ls shared:", "trash --team "):
            assert [each.rest.strip("/ ") for each in Completer(shell.commands, shell.places).complete(line)] == [name]

    ben(f"shared block {name}")
    assert ben("shared blocked") == f"{name}\n"
    ben(f"shared unblock {name}")
    ben("shared accept nobody", Exit.NOT_FOUND)
    team.add(ben.user)
    ben(f"team leave {name} --yes")
    assert ben.json("team list") == []


def test_team_option_takes_and_prints_the_same_paths_after_a_rename(team, top, manager):
    as_team = f"--team {team.short_name}"
    manager(f"team rename {team.short_name} Studio")
    for content in (b"one", b"two"):
        manager.user.upload("plan.txt", content, folder=team.folder_id)
    path = f"{top}/plan.txt"
    manager(
        f"versions restore '{path}' 1 {as_team}\nshare guest@example.org '{path}' {as_team}\nlink '{path}' {as_team}"
    )
    assert path in [share["path"] for share in manager.json(f"shares {as_team}")]
    assert [link["path"] for link in manager.json(f"links {as_team}")] == [path]
    assert manager.json(f"keys add job --folder '{top}/Out' {as_team}")["folder"] == f"{top}/Out"
    manager(f"cd '{top}'\nlinks end plan.txt {as_team}\nunshare guest@example.org plan.txt {as_team}\nrm plan.txt")
    assert [item["path"] for item in manager.json(f"trash {as_team}")] == [path]
    assert manager(f"restore '{path}' {as_team} --reveal") == f"Restored {path}\n"
    assert manager.shell.output("cat", path) == b"one"
    assert path in manager(f"rewind '{top}' --to 1h --dry-run {as_team}")
    assert "one at a time" in manager(f"rewind shared:{team.short_name} --to 1h --yes {as_team}", Exit.NOT_ALLOWED)
    assert manager.email in manager(f"history {as_team}")
    manager(f"storage {as_team}\nrm --permanent --yes '{path}' {as_team}")
    assert manager.ls(top) == ["Out"]


def test_team_option_never_falls_back_to_the_persons_drive(team, top, manager, ben):
    name = team.short_name
    team.add(ben.user)
    for person in (manager, ben):
        person.user.delete(person.user.upload("mine.txt", b"mine").file_id)
    manager.user.delete(manager.user.upload("theirs.txt", b"theirs", folder=team.folder_id).file_id)
    assert "aren't a manager" in ben(f"trash empty --yes --team {name}", Exit.NOT_ALLOWED)
    assert "aren't a manager" in ben(f"versions '{top}/x' --team {name}", Exit.NOT_ALLOWED)
    assert "add --team" in manager(f"share guest@example.org '{top}'", Exit.NOT_ALLOWED)
    assert "add --team" not in ben(f"share guest@example.org '{top}'", Exit.NOT_ALLOWED)
    manager("trash empty --yes --team ''", Exit.BAD_INPUT)
    with Gateway(manager.user.cluster.address) as gateway:
        for command in set(Shell(gateway, manager.shell.store).commands) - TEAM_COMMANDS:
            assert "doesn't take --team" in manager(f"{command} x --team={name}", Exit.NOT_ALLOWED)
    assert f"cloudgrpc shell trash --team {name}" in manager(f"restore mine.txt --team {name}", Exit.NOT_FOUND)
    # The option lasts for one command, even in a script.
    assert "/mine.txt" in manager(f"trash --team {name} empty --yes\ntrash")
    assert manager.json(f"trash --team {name}") == []
    assert [[item["name"] for item in person.json("trash")] for person in (manager, ben)] == [["mine.txt"]] * 2


def test_hint_at_a_terminal_keeps_the_team_option(team, manager):
    manager.user.delete(manager.user.upload("old.txt", b"old", folder=team.folder_id).file_id)
    terminal = manager.shell.terminal("trash", "--team", team.short_name)
    terminal.expect_exact(f"run: trash empty --team {team.short_name}")
    assert terminal.wait_for_exit() == Exit.OK


@pytest.mark.parametrize("keeps_links", [False, True])
def test_removing_member_names_their_keys_and_links(team, top, manager, ben, keeps_links):
    name = team.short_name
    team.add(ben.user)
    manager(f"team role {name} {ben.email} manager")
    ben(f"keys add nightly --folder '{top}' --team {name}\nlink '{top}'")
    (link,) = call(team.owner, "ListLinks").links
    manager(f"team remove {name} {ben.email}", Exit.USAGE)
    output = manager(f"team remove {name} {ben.email} --yes{' --keep-links' * keeps_links}")
    assert "nightly" in output
    assert link.link_id[:8] in output
    assert (team.role_of(ben.user), is_link_open(link)) == (None, keeps_links)
    if not keeps_links:
        manager(re.findall("To turn one back on, run: (.*)", output)[0].replace("ID", link.link_id))
        assert is_link_open(link)


def test_manager_turns_a_link_and_a_key_back_on_after_a_move_to_managers_only(team, top, manager):
    as_team, private = f"--team {team.short_name}", f"shared:{team.short_name}/Managers only"
    manager(f"keys add scanner --folder '{top}/Pay' {as_team}\nlink '{top}/Pay'\nmv '{top}/Pay' '{private}' --yes")
    (link,) = call(team.owner, "ListLinks").links
    assert "moved to Managers only" in manager(f"keys {as_team}")
    assert f"It opens {private}/Pay." in manager(f"keys resume scanner {as_team}")
    assert "moved to Managers only" in manager(f"links {as_team}")
    terminal = manager.shell.terminal("links", "change", link.link_id, "--team", team.short_name)
    for text in (f"{private}/Pay", f"created by {manager.email}", "Turn this link back on?"):
        terminal.expect_exact(text)
    assert not is_link_open(link)
    terminal.sendline("y")
    assert (terminal.wait_for_exit(), is_link_open(link)) == (Exit.OK, True)


def test_invitation_link_says_that_managers_see_downloads(team, ben):
    assert "managers can see who opens" in ben(f"shared join {team.owner.link(team.folder_id, access='join_read').url}")


def test_move_previews_who_gains_access_and_needs_confirmation(team, top, manager, ben):
    team.add(ben.user, "viewer")
    manager.user.upload("first.txt", b"1", folder=team.folder_id)
    manager.user.upload("quote.txt", b"quote", folder=manager.user.mkdir("Clients"))
    move = f"team move {team.short_name} /Clients"
    manager(move, Exit.USAGE)
    manager(f"{move} --to / --yes", Exit.USAGE)
    assert f"Gaining access: {ben.email}" in manager(f"{move} --dry-run")
    assert manager.ls() == ["Clients"]
    assert f"Moved /Clients to {top}/Clients" in manager(f"{move} --yes")
    assert ben.json(f"stat '{top}/Clients/quote.txt'")[0]["size"] == 5


def test_move_at_a_terminal_says_who_loses_access_and_asks(team, manager, ben):
    user = manager.user
    work_id = user.mkdir("Work")
    folder_id = user.mkdir("Clients", work_id)
    user.share(work_id, ben.email, "write")
    ben.user.answer(user.email)
    user.link(folder_id, access="join_read")
    user.link(folder_id)
    call(user, "CreateLink", file_id=user.mkdir("Inbox"), for_folder_id=folder_id, options={"access": "drop"})
    terminal = manager.shell.terminal("team", "move", team.short_name, "/Work/Clients", "--add-parent-members")
    terminal.expect_exact("[y/N]")
    preview = terminal.before
    assert "will become the team folder" in preview
    assert f"{ben.email}: through a parent folder (will be added directly instead)" in preview
    terminal.sendline("y")
    terminal.expect(r"  (team move .*')\r")
    command = terminal.match[1]
    assert terminal.wait_for_exit() == Exit.OK
    manager(f"{command} --yes")
    assert (team.role_of(ben.user), manager.ls(f"shared:{team.short_name}/Managers only")) == ("editor", ["Inbox"])


def test_create_close_and_reopen(manager):
    created = manager.json("team create Class 5B")
    name = created["team"]
    assert (created["path"], created["quota_bytes"]) == (f"shared:{name}/Class 5B", 0)
    manager.user.upload("a.txt", b"a", folder=manager.user.mkdir("Work"))
    assert "doesn't have room" in manager(f"team move {name} /Work --yes", Exit.LIMIT)
    assert f"team reopen {name}" in manager.shell.sign_in("team", "close", name)
    assert "closed" in manager("team")
    assert manager.json("whoami")["closes_at"] is None
    manager(f"team reopen {name}\nls '{created['path']}'")


@pytest.mark.parametrize("is_team_key", [False, True])
def test_link_key_uploads_and_sends_a_link_unattended(team, top, manager, ben, is_team_key):
    folder = f"'{top}/Reports' --team {team.short_name}" if is_team_key else "/Reports"
    script = ben
    script.shell.environment["CLOUDGRPC_KEY"] = manager.json(f"keys add job --links --folder {folder}")["key"]
    script(f"mkdir /May\nupload {script.shell.write('report.txt', b'report')} /May")
    link = script.json("link /May")
    assert timedelta(days=6) < datetime.fromisoformat(link["until"]) - datetime.now(UTC) <= timedelta(days=7)
    with requests.Session() as visitor:
        visitor.trust_env = False
        assert "report.txt" in visitor.get(link["url"], timeout=30).text
    assert "must expire" in script("link /May --until never", Exit.BAD_INPUT)
    script("mkdir /In\nlink /In --upload-only")
    assert "file request" in script("link /In", Exit.USAGE)
    script("links end /May")
    assert [each["path"] for each in script.json("links")] == ["/In"]
    script(f"links --team {team.short_name}", Exit.NOT_ALLOWED)


def test_shared_folder_spelling_never_creates_a_private_folder(team, top, manager):
    local = manager.shell.write("in/a.txt", b"a")
    manager.user.upload("b.txt", b"b")
    for target in ("shared/nobody@example.org/Data", f"/shared/{team.short_name}/Typo", "shared/nobody"):
        for line in (
            f"mkdir -p {target}/x",
            f"upload {local} {target}/",
            f"sync {local.parent} drive:{target}",
            f"cp b.txt {target}",
            f"keys add job --folder /{target.lstrip('/')}",
        ):
            assert manager.shell.run_in_process(said=line, exit_code=None).startswith("line 1: "), line
    spelt = top.replace("shared:", "shared/")
    manager(f"mkdir -p '{spelt}/x/y'\nsync {local.parent} 'drive:{spelt}/x/y'")
    assert (manager("cd shared\npwd"), manager.ls(f"{top}/x/y")) == ("shared:\n", ["a.txt"])
    assert manager.ls() == ["b.txt"]

    manager(f"mkdir /shared\nmkdir -p '{spelt}/own'\nrm -r /shared\nrestore /shared")
    assert manager.json(f"stat '{spelt}/own'")[0]["path"] == f"/{spelt}/own"


def test_share_takes_several_people_but_only_one_path(manager):
    manager("mkdir /Design /Private\nshare a@example.org b@example.org /Design")
    for extra in ("Design", "/Design", "-"):
        assert manager.shell.run_in_process(said=f"share a@example.org {extra} /Private", exit_code=None).startswith(
            "line"
        )
    shares = sorted((share["with"], share["path"]) for share in manager.json("shares"))
    assert shares == [("a@example.org", "/Design"), ("b@example.org", "/Design")]
