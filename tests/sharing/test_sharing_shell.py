"""Test the shell commands `share`, `unshare`, `shares` and `shared` with two users against a real gateway."""

from __future__ import annotations

import io
import json
import re
from typing import TYPE_CHECKING

import pytest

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
    return make_shared_cluster(
        nodes=1, drive_new_account_mb=1, web_public_url="http://drive.example.org", limits_resend_s=0.001, **IDLE
    )


@pytest.fixture
def alice_api(shared_cluster: LocalCluster, tmp_path: Path) -> GrpcUser:
    return shared_cluster.enroll(f"alice-{tmp_path.name}@example.org")


@pytest.fixture
def bob_api(shared_cluster: LocalCluster, tmp_path: Path) -> GrpcUser:
    return shared_cluster.enroll(f"bob-{tmp_path.name}@example.org")


@pytest.fixture
def alice(alice_api: GrpcUser, tmp_path: Path) -> ShellUser:
    return signed_in_shell(alice_api, tmp_path / "alice")


@pytest.fixture
def bob(bob_api: GrpcUser, tmp_path: Path) -> ShellUser:
    return signed_in_shell(bob_api, tmp_path / "bob")


def signed_in_shell(user: GrpcUser, folder: Path) -> ShellUser:
    folder.mkdir()
    person = ShellUser(user.cluster, folder)
    person.use_session(user)
    return person


def extract_token(output: str) -> str:
    (token,) = re.findall(r"Token (\S+)", output)
    return str(token)


def test_share_is_shown_to_both_users_with_usable_path(
    alice: ShellUser, alice_api: GrpcUser, bob: ShellUser, bob_api: GrpcUser
) -> None:
    folder = alice_api.mkdir("our trip")
    alice_api.upload("map.pdf", b"x" * 1500, folder=folder)
    plan = alice_api.upload("plan", b"x").file_id
    output = alice.script(
        f"share {bob_api.email} 'our trip' --write --until '2099-12-31 18:00'",
        f"share {bob_api.email} plan",
        "shares",
        "shares plan",
    )
    assert f"Shared /our trip/ with {bob_api.email} (can edit) until 2099-12-31 18:00\nToken " in output
    assert f"Shared /plan with {bob_api.email} (can view)\nToken " in output
    assert re.search(rf"\n{bob_api.email}  write   2099-12-31 18:00  /our trip/\n", output)
    assert len(re.findall(rf"\n{bob_api.email}  read    -+ +/plan\n", output)) == 2  # in both lists
    output = bob.script(
        "shared", f"ls 'shared:{alice_api.email}/our trip'", f"stat 'shared:{alice_api.email}/our trip/map.pdf'"
    )
    assert re.search(rf"\n +write   2099-12-31 18:00  shared:{alice_api.email}/our trip/\n", output)
    assert re.search(rf"\n +1 B  read    -  +shared:{alice_api.email}/plan\n", output)
    assert "map.pdf" in output
    mine = json.loads(alice.run_in_process("shares", "--json"))
    assert {(share["path"], share["kind"], share["with"], share["permission"]) for share in mine} == {
        ("/our trip", "folder", bob_api.email, "write"),
        ("/plan", "file", bob_api.email, "read"),
    }
    (plan_share,) = json.loads(alice.run_in_process("shares", "plan", "--json"))
    assert (plan_share["id"], plan_share["until"]) == (plan, None)
    theirs = json.loads(bob.run_in_process("shared", "--json"))
    assert {(share["path"], share["owner"], share["size"], share["token"]) for share in theirs} == {
        (
            f"shared:{alice_api.email}/our trip",
            alice_api.email,
            None,
            mine[0]["token"] if mine[0]["kind"] == "folder" else mine[1]["token"],
        ),
        (f"shared:{alice_api.email}/plan", alice_api.email, 1, plan_share["token"]),
    }


def test_stat_shows_access_inherited_from_parent_folders(
    alice: ShellUser, alice_api: GrpcUser, bob_api: GrpcUser
) -> None:
    name = ("\u00e9t\u00e9", "e\u0301te\u0301")
    folder = alice_api.mkdir(name[0])
    inner = alice_api.mkdir("trip", folder)
    plan = alice_api.upload("plan", b"x", folder=inner).file_id
    alice_api.mkdir("trip 2", folder)
    for shared_id, permission in ((folder, "write"), (inner, "read"), (plan, "read")):
        alice_api.share(shared_id, bob_api.email, permission, "2099-12-31T18:00:00Z" if shared_id == inner else "")
    paths = (f"/{name[1]}/trip/plan", f"/{name[0]}/trip", "/", f"/{name[0]}/trip 2")
    entries = json.loads(alice.run_in_process("stat", "--json", *paths))
    assert [[(share["permission"], share["through"]) for share in entry["shared_with"]] for entry in entries] == [
        [("read", None), ("read", f"/{name[0]}/trip"), ("write", f"/{name[0]}")],
        [("read", None), ("write", f"/{name[0]}")],
        [],
        [("write", f"/{name[0]}")],
    ]
    assert entries[0]["shared_with"][1]["until"] == "2099-12-31T18:00:00.000Z"
    output = alice.run_in_process("stat", paths[0])
    assert f"{bob_api.email} can view\n" in output
    assert f"{bob_api.email} can edit, inherited from /{name[0]}\n" in output
    assert re.search(rf"{bob_api.email} can view, until 2099-12-31 ..:.., inherited from /{name[0]}/trip\n", output)


def test_shared_open_only_works_for_recipient(
    alice: ShellUser, alice_api: GrpcUser, bob: ShellUser, bob_api: GrpcUser
) -> None:
    alice_api.mkdir("trip")
    token = extract_token(alice.run_in_process("share", bob_api.email, "trip"))
    output = bob.run_in_process("shared", "open", token)
    assert f"shared:{alice_api.email}/trip/ is shared with you (can view)" in output
    assert json.loads(bob.run_in_process("shared", "open", token, "--json"))["path"] == f"shared:{alice_api.email}/trip"
    alice.run_in_process("shared", "open", token, exit_code=Exit.NOT_FOUND)
    for word in ("f" * 32, "no token"):
        error = bob.run_in_process("shared", "open", word, exit_code=Exit.NOT_FOUND)
        assert f"Share {word} doesn't exist." in error
        assert "cloudgrpc shell shared (shared with you)" in error


def test_unshare_works_for_owner_and_recipient_by_path_or_token(
    alice: ShellUser, alice_api: GrpcUser, bob: ShellUser, bob_api: GrpcUser
) -> None:
    for name in ("a", "b", "c", "d"):
        alice_api.upload(name, b"x")
    alice.script_in_process(*(f"share {bob_api.email} {name}" for name in ("a", "b", "c", "d")))
    tokens = {share["path"]: share["token"] for share in json.loads(alice.run_in_process("shares", "--json"))}
    output = alice.script_in_process(f"unshare {bob_api.email} a", f"unshare {tokens['/b']}")
    assert f"Stopped sharing /a with {bob_api.email}" in output
    output = bob.script_in_process(f"unshare shared:{alice_api.email}/c", f"unshare {tokens['/d']}", "shared")
    assert f"shared:{alice_api.email}/c is no longer shared with you." in output
    assert "Nothing is shared with you." in output
    assert "You aren't sharing anything." in alice.run_in_process("shares")
    error = alice.run_in_process("unshare", bob_api.email, "a", exit_code=Exit.NOT_FOUND)
    assert f"/a isn't shared with {bob_api.email}." in error
    assert "List shares with: cloudgrpc shell shares (shared by you)" in error
    alice.run_in_process("unshare", bob_api.email, exit_code=Exit.USAGE)
    alice.run_in_process("unshare", bob_api.email, "/", exit_code=Exit.USAGE)
    alice.run_in_process("unshare", tokens["/b"], exit_code=Exit.NOT_FOUND)
    alice.run_in_process("unshare", "no token", exit_code=Exit.NOT_FOUND)


def test_unshare_says_what_access_remains_and_can_remove_it(
    alice: ShellUser, alice_api: GrpcUser, bob_api: GrpcUser
) -> None:
    clients, who = alice_api.mkdir("Clients"), bob_api.email
    for folder in (clients, alice_api.mkdir("Mbarga", clients), alice_api.mkdir("Bills")):
        alice_api.share(folder, who)
    link = alice_api.link(clients, access="join_read")
    output = alice.run_in_process("unshare", who, "Clients/Mbarga")
    assert f"{who} still has access to /Clients." in output
    assert f"can join Clients if they have its invitation link (ID {link.link_id})" in output
    assert alice.run_in_process("unshare", "-r", who, "Clients") == f"Stopped sharing /Clients/ with {who}\n"
    alice.run_in_process("unshare", "--all", who, "Clients", exit_code=Exit.USAGE)
    assert [share.path for share in alice_api.shares()] == ["/Bills"]
    assert f"Stopped sharing 1 item with {who}" in alice.run_in_process("unshare", "--all", who)
    assert alice_api.shares() == []


def test_recipient_can_only_leave_whole_share(
    alice: ShellUser, alice_api: GrpcUser, bob: ShellUser, bob_api: GrpcUser
) -> None:
    alice_api.upload("a", b"x", folder=alice_api.mkdir("trip"))
    alice.run_in_process("share", bob_api.email, "trip")
    bob.run_in_process("unshare", f"shared:{alice_api.email}/trip/a", exit_code=Exit.USAGE)
    bob.run_in_process("unshare", f"shared:{alice_api.email}/other", exit_code=Exit.NOT_FOUND)
    assert len(json.loads(bob.run_in_process("shared", "--json"))) == 1


@pytest.mark.parametrize(
    ("words", "exit_code", "told"),
    [
        (["bob@example.org", "/"], Exit.USAGE, "share the files and folders inside it"),
        (["bob@example.org", "shared:"], Exit.USAGE, "share the files and folders inside it"),
        (["bob@example.org", "missing"], Exit.NOT_FOUND, "doesn't exist"),
        (["plan", "bob@example.org"], Exit.BAD_INPUT, "WHO"),
        (["bob@", "plan"], Exit.BAD_INPUT, "bob@ isn't a valid email address."),
        (["bob\udcff@example.org", "plan"], Exit.BAD_INPUT, "WHO"),
        (["bob@example.org", "plan", "--until", "2020-01-01"], Exit.USAGE, "in the past"),
        (["bob@example.org", "plan", "--until", "soon"], Exit.USAGE, "such as 2026-12-31"),
    ],
)
def test_invalid_share_command_shows_error_and_shares_nothing(
    alice: ShellUser, alice_api: GrpcUser, words: list[str], exit_code: int, told: str
) -> None:
    alice_api.upload("plan", b"x")
    output = alice.run_in_process("share", *words, exit_code=exit_code)
    assert told in output
    assert alice.run_in_process("shares", "--json") == "[]\n"


def test_sharing_with_self_shows_friendly_error(alice: ShellUser, alice_api: GrpcUser) -> None:
    alice_api.upload("plan", b"x")
    assert alice.run_in_process("share", alice_api.email.upper(), "plan", exit_code=Exit.BAD_INPUT).startswith(
        f"{alice_api.email.upper()} is your own email address.\n"
    )
    assert "share_with_email" not in alice.run_in_process("share", "bob@", "plan", exit_code=Exit.BAD_INPUT)


def test_share_with_unregistered_email_appears_after_sign_up(
    shared_cluster: LocalCluster, alice: ShellUser, alice_api: GrpcUser, tmp_path: Path
) -> None:
    alice_api.upload("plan", b"x")
    email = f"carol-{tmp_path.name}@example.org"
    alice.run_in_process("share", email, "plan")
    carol = signed_in_shell(shared_cluster.enroll(email), tmp_path / "carol")
    assert f"shared:{alice_api.email}/plan" in carol.run_in_process("shared")


def test_reader_can_copy_but_not_change_or_reshare(
    alice: ShellUser, alice_api: GrpcUser, bob: ShellUser, bob_api: GrpcUser
) -> None:
    folder = alice_api.mkdir("trip")
    alice_api.upload("map", b"x", folder=folder)
    alice_api.upload("alone", b"x")
    alice.script_in_process(f"share {bob_api.email} trip", f"share {bob_api.email} alone --write")
    trip = f"shared:{alice_api.email}/trip"
    for args in (
        ["mkdir", f"{trip}/new"],
        ["rm", f"{trip}/map"],
        ["mv", f"{trip}/map", f"{trip}/plan"],
        ["rm", "-r", trip],
        ["share", "dora@example.org", trip],
    ):
        bob.run_in_process(*args, exit_code=Exit.NOT_ALLOWED)
    error = bob.run_in_process(
        "cp", "--replace", f"{trip}/map", f"shared:{alice_api.email}/alone", exit_code=Exit.USAGE
    )
    assert "shared without its parent folder" in error
    assert alice_api.names(folder) == ["map"]
    assert f"Copied {trip}/ to /mine/ (1 file, 1 folder, 1 B)" in bob.run_in_process("cp", "-r", trip, "mine")
    assert bob_api.names(bob_api.ls().folders[0].folder_id) == ["map"]


def test_writer_can_change_shared_folder_and_owner_can_restore(
    alice: ShellUser, alice_api: GrpcUser, bob: ShellUser, bob_api: GrpcUser
) -> None:
    folder = alice_api.mkdir("trip")
    alice_api.upload("map", b"x", folder=folder)
    bob_api.upload("photo", b"x")
    alice.run_in_process("share", bob_api.email, "trip", "--write")
    trip = f"shared:{alice_api.email}/trip"
    output = bob.script_in_process(
        f"mkdir -p {trip}/day/one", f"cp photo {trip}/day --yes", f"cd {trip}", "mv map plan", "rm day/photo"
    )
    assert f"Moved {trip}/map to {trip}/plan" in output
    assert "to its owner's trash" in output
    assert alice_api.names(folder) == ["plan"]
    bob.run_in_process("rm", "--permanent", f"{trip}/plan", exit_code=Exit.NOT_ALLOWED)
    bob.run_in_process("mv", "photo", trip, exit_code=Exit.NOT_ALLOWED)
    assert "Restored /trip/day/photo" in alice.run_in_process("restore", "photo")


def test_share_with_list_shares_valid_addresses_and_fails_on_unclear_ones(
    alice: ShellUser, alice_api: GrpcUser
) -> None:
    alice_api.mkdir("class")
    alice.run_in_process("share", '"Ndi, A." <a@example.org>, b@example.org', "class")
    output = alice.shell("share", "-", "class", said="Eto\tc@example.org\ncarl@gmail\n", exit_code=Exit.BAD_INPUT)
    assert "No email address found in: carl@gmail" in output
    assert sorted(item.shared_with_email for item in alice_api.shares()) == [f"{name}@example.org" for name in "abc"]


def test_shell_names_members_left_unchanged_and_shared_items_in_trash(alice: ShellUser, alice_api: GrpcUser) -> None:
    folder = alice_api.mkdir("class")
    alice_api.share(folder, "a@example.org", "write")
    output = alice.run_in_process("share", "a@example.org, b@example.org", "class")
    assert "haven't changed: a@example.org" in output
    assert "with a@example.org" not in output
    alice.run_in_process("delete", "--yes", "class")
    assert "class/ (in the trash)" in alice.run_in_process("shares")


@pytest.mark.parametrize("encoding", ["utf-16", "cp1252"])
def test_share_reads_address_list_in_excel_encodings(alice: ShellUser, alice_api: GrpcUser, encoding: str) -> None:
    alice_api.mkdir("class")
    with alice.start("share", "-", "class") as process:
        assert isinstance(process.stdin, io.TextIOWrapper)
        process.stdin.buffer.write("Aïcha\taïcha@example.org\r\n".encode(encoding))
        process.communicate(timeout=60)
    assert [item.shared_with_email for item in alice_api.shares()] == ["aïcha@example.org"]


def test_share_does_not_read_rest_of_script_as_address_list(alice: ShellUser, alice_api: GrpcUser) -> None:
    alice_api.mkdir("class")
    output = alice.shell(said="share - class\nunshare eve@example.org other\n", exit_code=Exit.USAGE)
    assert "< list.txt" in output
    assert not alice_api.shares()


def test_member_joins_by_link_restores_file_and_reads_history(
    alice: ShellUser, alice_api: GrpcUser, bob: ShellUser, bob_api: GrpcUser
) -> None:
    alice_api.upload("map", b"x", folder=alice_api.mkdir("trip"))
    url, trip = (
        json.loads(alice.run_in_process("link", "trip", "--join-write", "--json"))["url"],
        f"shared:{alice_api.email}/trip",
    )
    assert f"{trip}/ (can edit)" in bob.run_in_process("shared", "join", url)
    bob.run_in_process("rm", f"{trip}/map")
    bob.run_in_process("trash", "rm", "map", exit_code=Exit.NOT_ALLOWED)
    assert "shared folders are still in the trash" in bob.run_in_process("trash", "empty", "--yes")
    assert f"Restored {trip}/map" in bob.run_in_process("restore", f"{trip}/map")
    events = json.loads(bob.run_in_process("history", trip, "--json"))
    assert [(item["message"], item["by"]) for item in events[1:]] == [
        (f"{trip}/map was deleted", bob_api.email),
        (f"{trip}/map was added", alice_api.email),
    ]
    assert "1 joined" in alice.run_in_process("links")
    alice.run_in_process("links", "end", url)
    bob.run_in_process("shared", "join", url, exit_code=Exit.NOT_FOUND)


def test_recipient_responds_to_pending_shares_and_removes_ended_share(
    alice_api: GrpcUser, bob: ShellUser, bob_api: GrpcUser
) -> None:
    folder, who = alice_api.mkdir("trip"), alice_api.email
    alice_api.share(folder, bob_api.email)
    assert f"shared:{who}/trip/\nPending shares from: {who}\n" in bob.script("shared")
    assert "Nothing is shared" in bob.script(f"shared decline {who}", "shared")
    assert f"Blocked {who}.\n{who}\n" in bob.script(f"shared block {who}", "shared blocked")
    token = alice_api.share(folder, bob_api.email)
    assert "Pending" not in bob.script(f"shared unblock {who}", f"shared accept {who}", "shared")
    alice_api.unshare(token)
    assert f"shared:{who}/trip/" in bob.script("shared ended")
    assert "don't have copies of anything" in bob.script(f"unshare shared:{who}/trip", "shared ended")


def test_shares_with_same_name_are_numbered(
    alice: ShellUser, alice_api: GrpcUser, bob: ShellUser, bob_api: GrpcUser
) -> None:
    first, second = alice_api.mkdir("first"), alice_api.mkdir("second")
    alice_api.upload("a.txt", b"1", folder=first)
    alice_api.upload("a.txt", b"22", folder=second)
    alice.script_in_process(f"share {bob_api.email} /first/a.txt", f"share {bob_api.email} /second/a.txt")
    output = bob.script_in_process(
        "shared", f"cp 'shared:{alice_api.email}/a (2).txt' mine", f"unshare 'shared:{alice_api.email}/a (2).txt'"
    )
    assert f"shared:{alice_api.email}/a (2).txt" in output
    assert bob_api.ls().files[0].file_size == 2
    assert [share["path"] for share in json.loads(alice.run_in_process("shares", "--json"))] == ["/first/a.txt"]


def test_sharing_again_updates_permission(
    alice: ShellUser, alice_api: GrpcUser, bob: ShellUser, bob_api: GrpcUser
) -> None:
    alice_api.upload("plan", b"x")
    output = alice.script_in_process(f"share {bob_api.email} plan --write", f"share {bob_api.email} plan --until 7d")
    assert len(set(re.findall(r"Token (\S+)", output))) == 1
    (share,) = json.loads(bob.run_in_process("shared", "--json"))
    assert share["permission"] == "read"
    assert share["until"]


def test_sharing_a_file_requests_folder_needs_confirmation(
    alice: ShellUser, alice_api: GrpcUser, bob_api: GrpcUser
) -> None:
    request = alice_api.link(alice_api.mkdir("homework"), access="drop")
    for words in (
        ("share", bob_api.email, "homework"),
        ("share", f"{bob_api.email}, carol@example.org", "homework"),
        ("link", "homework"),
        ("links", "change", request.link_id, "--upload"),
    ):
        assert "add --yes" in alice.run_in_process(*words, exit_code=Exit.USAGE)
    alice.script_in_process("link homework --upload-only", f"links change {request.link_id} --until 7d")
    assert (alice_api.shares(), {link.access for link in alice_api.links()}) == ([], {"drop"})

    alice.script_in_process(f"share {bob_api.email} homework --yes", f"share {bob_api.email} homework --write")
    assert [share.permission for share in alice_api.shares()] == ["write"]
