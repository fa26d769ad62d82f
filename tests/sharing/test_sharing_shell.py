"""Test the shell commands `share`, `unshare`, `shares` and `shared` with two users against a real gateway."""

from __future__ import annotations

import io
import json
import re
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.errors import Exit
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
    return make_shared_cluster(
        nodes=1, drive_new_account_mb=1, web_public_url="http://drive.example.org", limits_resend_s=0.001, **CALM
    )


@pytest.fixture
def hers(shared_cluster: Cluster, tmp_path: Path) -> User:
    return shared_cluster.enroll(f"alice-{tmp_path.name}@example.org")


@pytest.fixture
def his(shared_cluster: Cluster, tmp_path: Path) -> User:
    return shared_cluster.enroll(f"bob-{tmp_path.name}@example.org")


@pytest.fixture
def alice(hers: User, tmp_path: Path) -> Person:
    return at_shell(hers, tmp_path / "alice")


@pytest.fixture
def bob(his: User, tmp_path: Path) -> Person:
    return at_shell(his, tmp_path / "bob")


def at_shell(user: User, folder: Path) -> Person:
    folder.mkdir()
    person = Person(user.cluster, folder)
    person.is_signed_in_as(user)
    return person


def token_in(told: str) -> str:
    (token,) = re.findall(r"Token (\S+)", told)
    return str(token)


def test_a_share_is_told_to_both_with_the_path_to_type(alice: Person, hers: User, bob: Person, his: User) -> None:
    folder = hers.mkdir("our trip")
    hers.upload("map.pdf", b"x" * 1500, folder=folder)
    plan = hers.upload("plan", b"x").file_id
    said = alice.script(
        f"share {his.email} 'our trip' --write --until '2099-12-31 18:00'",
        f"share {his.email} plan",
        "shares",
        "shares plan",
    )
    assert f"Shared /our trip/ with {his.email} (can edit) until 2099-12-31 18:00\nToken " in said
    assert f"Shared /plan with {his.email} (can view)\nToken " in said
    assert re.search(rf"\n{his.email}  write   2099-12-31 18:00  /our trip/\n", said)
    assert len(re.findall(rf"\n{his.email}  read    -+ +/plan\n", said)) == 2  # in both lists
    said = bob.script("shared", f"ls 'shared:{hers.email}/our trip'", f"stat 'shared:{hers.email}/our trip/map.pdf'")
    assert re.search(rf"\n +write   2099-12-31 18:00  shared:{hers.email}/our trip/\n", said)
    assert re.search(rf"\n +1 B  read    -  +shared:{hers.email}/plan\n", said)
    assert "map.pdf" in said
    mine = json.loads(alice.here("shares", "--json"))
    assert {(share["path"], share["kind"], share["with"], share["permission"]) for share in mine} == {
        ("/our trip", "folder", his.email, "write"),
        ("/plan", "file", his.email, "read"),
    }
    (of_plan,) = json.loads(alice.here("shares", "plan", "--json"))
    assert (of_plan["id"], of_plan["until"]) == (plan, None)
    theirs = json.loads(bob.here("shared", "--json"))
    assert {(share["path"], share["owner"], share["size"], share["token"]) for share in theirs} == {
        (
            f"shared:{hers.email}/our trip",
            hers.email,
            None,
            mine[0]["token"] if mine[0]["kind"] == "folder" else mine[1]["token"],
        ),
        (f"shared:{hers.email}/plan", hers.email, 1, of_plan["token"]),
    }


def test_who_may_use_a_file_through_the_folders_above_it_is_told(alice: Person, hers: User, his: User) -> None:
    name = ("\u00e9t\u00e9", "e\u0301te\u0301")
    folder = hers.mkdir(name[0])
    inner = hers.mkdir("trip", folder)
    plan = hers.upload("plan", b"x", folder=inner).file_id
    hers.mkdir("trip 2", folder)
    for shared_id, permission in ((folder, "write"), (inner, "read"), (plan, "read")):
        hers.share(shared_id, his.email, permission, "2099-12-31T18:00:00Z" if shared_id == inner else "")
    paths = (f"/{name[1]}/trip/plan", f"/{name[0]}/trip", "/", f"/{name[0]}/trip 2")
    facts = json.loads(alice.here("stat", "--json", *paths))
    assert [[(share["permission"], share["through"]) for share in each["shared_with"]] for each in facts] == [
        [("read", None), ("read", f"/{name[0]}/trip"), ("write", f"/{name[0]}")],
        [("read", None), ("write", f"/{name[0]}")],
        [],
        [("write", f"/{name[0]}")],
    ]
    assert facts[0]["shared_with"][1]["until"] == "2099-12-31T18:00:00.000Z"
    told = alice.here("stat", paths[0])
    assert f"{his.email} can view\n" in told
    assert f"{his.email} can edit, inherited from /{name[0]}\n" in told
    assert re.search(rf"{his.email} can view, until 2099-12-31 ..:.., inherited from /{name[0]}/trip\n", told)


def test_a_token_is_opened_by_whom_it_was_given_to_alone(alice: Person, hers: User, bob: Person, his: User) -> None:
    hers.mkdir("trip")
    token = token_in(alice.here("share", his.email, "trip"))
    said = bob.here("shared", "open", token)
    assert f"shared:{hers.email}/trip/ is shared with you (can view)" in said
    assert json.loads(bob.here("shared", "open", token, "--json"))["path"] == f"shared:{hers.email}/trip"
    alice.here("shared", "open", token, exit_code=Exit.NOT_FOUND)
    for word in ("f" * 32, "no token"):
        told = bob.here("shared", "open", word, exit_code=Exit.NOT_FOUND)
        assert f"Share {word} doesn't exist." in told
        assert "cloudgrpc shell shared (shared with you)" in told


def test_a_share_ends_by_its_owner_by_its_token_and_by_its_guest(
    alice: Person, hers: User, bob: Person, his: User
) -> None:
    for name in ("a", "b", "c", "d"):
        hers.upload(name, b"x")
    alice.script_here(*(f"share {his.email} {name}" for name in ("a", "b", "c", "d")))
    tokens = {share["path"]: share["token"] for share in json.loads(alice.here("shares", "--json"))}
    said = alice.script_here(f"unshare {his.email} a", f"unshare {tokens['/b']}")
    assert f"Stopped sharing /a with {his.email}" in said
    said = bob.script_here(f"unshare shared:{hers.email}/c", f"unshare {tokens['/d']}", "shared")
    assert f"shared:{hers.email}/c is no longer shared with you." in said
    assert "Nothing is shared with you." in said
    assert "You aren't sharing anything." in alice.here("shares")
    told = alice.here("unshare", his.email, "a", exit_code=Exit.NOT_FOUND)
    assert f"/a isn't shared with {his.email}." in told
    assert "List shares with: cloudgrpc shell shares (shared by you)" in told
    alice.here("unshare", his.email, exit_code=Exit.USAGE)
    alice.here("unshare", his.email, "/", exit_code=Exit.USAGE)
    alice.here("unshare", tokens["/b"], exit_code=Exit.NOT_FOUND)
    alice.here("unshare", "no token", exit_code=Exit.NOT_FOUND)


def test_a_guest_leaves_only_the_whole_of_what_was_shared(alice: Person, hers: User, bob: Person, his: User) -> None:
    hers.upload("a", b"x", folder=hers.mkdir("trip"))
    alice.here("share", his.email, "trip")
    bob.here("unshare", f"shared:{hers.email}/trip/a", exit_code=Exit.USAGE)
    bob.here("unshare", f"shared:{hers.email}/other", exit_code=Exit.NOT_FOUND)
    assert len(json.loads(bob.here("shared", "--json"))) == 1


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
def test_what_cannot_be_shared_is_told_and_nothing_is(
    alice: Person, hers: User, words: list[str], exit_code: int, told: str
) -> None:
    hers.upload("plan", b"x")
    said = alice.here("share", *words, exit_code=exit_code)
    assert told in said
    assert alice.here("shares", "--json") == "[]\n"


def test_who_shares_with_themselves_is_told_in_words(alice: Person, hers: User) -> None:
    hers.upload("plan", b"x")
    assert alice.here("share", hers.email.upper(), "plan", exit_code=Exit.BAD_INPUT).startswith(
        f"{hers.email.upper()} is your own email address.\n"
    )
    assert "share_with_email" not in alice.here("share", "bob@", "plan", exit_code=Exit.BAD_INPUT)


def test_somebody_without_an_account_sees_it_once_they_have_one(
    shared_cluster: Cluster, alice: Person, hers: User, tmp_path: Path
) -> None:
    hers.upload("plan", b"x")
    email = f"carol-{tmp_path.name}@example.org"
    alice.here("share", email, "plan")
    carol = at_shell(shared_cluster.enroll(email), tmp_path / "carol")
    assert f"shared:{hers.email}/plan" in carol.here("shared")


def test_a_reader_may_copy_but_change_nothing_and_not_share_on(
    alice: Person, hers: User, bob: Person, his: User
) -> None:
    folder = hers.mkdir("trip")
    hers.upload("map", b"x", folder=folder)
    hers.upload("alone", b"x")
    alice.script_here(f"share {his.email} trip", f"share {his.email} alone --write")
    trip = f"shared:{hers.email}/trip"
    for words in (
        ["mkdir", f"{trip}/new"],
        ["rm", f"{trip}/map"],
        ["mv", f"{trip}/map", f"{trip}/plan"],
        ["rm", "-r", trip],
        ["share", "dora@example.org", trip],
    ):
        bob.here(*words, exit_code=Exit.NOT_ALLOWED)
    told = bob.here("cp", "--replace", f"{trip}/map", f"shared:{hers.email}/alone", exit_code=Exit.USAGE)
    assert "shared without its parent folder" in told
    assert hers.names(folder) == ["map"]
    assert f"Copied {trip}/ to /mine/ (1 file, 1 folder, 1 B)" in bob.here("cp", "-r", trip, "mine")
    assert his.names(his.ls().folders[0].folder_id) == ["map"]


def test_a_writer_changes_what_is_shared_and_the_owner_restores_it(
    alice: Person, hers: User, bob: Person, his: User
) -> None:
    folder = hers.mkdir("trip")
    hers.upload("map", b"x", folder=folder)
    his.upload("photo", b"x")
    alice.here("share", his.email, "trip", "--write")
    trip = f"shared:{hers.email}/trip"
    said = bob.script_here(
        f"mkdir -p {trip}/day/one", f"cp photo {trip}/day", f"cd {trip}", "mv map plan", "rm day/photo"
    )
    assert f"Moved {trip}/map to {trip}/plan" in said
    assert "to its owner's trash" in said
    assert hers.names(folder) == ["plan"]
    bob.here("rm", "--permanent", f"{trip}/plan", exit_code=Exit.NOT_ALLOWED)
    bob.here("mv", "photo", trip, exit_code=Exit.NOT_ALLOWED)
    assert "Restored /trip/day/photo" in alice.here("restore", "photo")


def test_a_list_is_shared_with_and_what_is_unclear_fails_the_command(alice: Person, hers: User) -> None:
    hers.mkdir("class")
    alice.here("share", '"Ndi, A." <a@example.org>, b@example.org', "class")
    said = alice.shell("share", "-", "class", said="Eto\tc@example.org\ncarl@gmail\n", exit_code=Exit.BAD_INPUT)
    assert "No email address found in: carl@gmail" in said
    assert sorted(one.shared_with_email for one in hers.shares()) == [f"{name}@example.org" for name in "abc"]


@pytest.mark.parametrize("encoding", ["utf-16", "cp1252"])
def test_a_list_is_read_as_excel_saved_it(alice: Person, hers: User, encoding: str) -> None:
    hers.mkdir("class")
    with alice.start("share", "-", "class") as process:
        assert isinstance(process.stdin, io.TextIOWrapper)
        process.stdin.buffer.write("Aïcha\taïcha@example.org\r\n".encode(encoding))
        process.communicate(timeout=60)
    assert [one.shared_with_email for one in hers.shares()] == ["aïcha@example.org"]


def test_the_rest_of_a_script_is_not_taken_for_a_list(alice: Person, hers: User) -> None:
    hers.mkdir("class")
    said = alice.shell(said="share - class\nunshare eve@example.org other\n", exit_code=Exit.USAGE)
    assert "< list.txt" in said
    assert not hers.shares()


def test_a_member_joins_by_a_link_restores_a_deletion_and_reads_the_history(
    alice: Person, hers: User, bob: Person, his: User
) -> None:
    hers.upload("map", b"x", folder=hers.mkdir("trip"))
    url, trip = json.loads(alice.here("link", "trip", "--join-write", "--json"))["url"], f"shared:{hers.email}/trip"
    assert f"{trip}/ (can edit)" in bob.here("shared", "join", url)
    bob.here("rm", f"{trip}/map")
    bob.here("trash", "rm", "map", exit_code=Exit.NOT_ALLOWED)
    assert "shared folders are still in the trash" in bob.here("trash", "empty")
    assert f"Restored {trip}/map" in bob.here("restore", f"{trip}/map")
    events = json.loads(bob.here("history", trip, "--json"))
    assert [(one["message"], one["by"]) for one in events[1:]] == [
        (f"{trip}/map was deleted", his.email),
        (f"{trip}/map was added", hers.email),
    ]
    assert "1 joined" in alice.here("links")
    alice.here("links", "end", url)
    bob.here("shared", "join", url, exit_code=Exit.NOT_FOUND)


def test_a_guest_answers_waiting_shares_and_removes_an_ended_one(hers: User, bob: Person, his: User) -> None:
    folder, who = hers.mkdir("trip"), hers.email
    hers.share(folder, his.email)
    assert f"shared:{who}/trip/\nPending shares from: {who}\n" in bob.script("shared")
    assert "Nothing is shared" in bob.script(f"shared decline {who}", "shared")
    assert f"Blocked {who}.\n{who}\n" in bob.script(f"shared block {who}", "shared blocked")
    token = hers.share(folder, his.email)
    assert "Pending" not in bob.script(f"shared unblock {who}", f"shared accept {who}", "shared")
    hers.unshare(token)
    assert f"shared:{who}/trip/" in bob.script("shared ended")
    assert "don't have copies of anything" in bob.script(f"unshare shared:{who}/trip", "shared ended")


def test_two_shares_of_one_name_are_told_apart(alice: Person, hers: User, bob: Person, his: User) -> None:
    first, second = hers.mkdir("first"), hers.mkdir("second")
    hers.upload("a.txt", b"1", folder=first)
    hers.upload("a.txt", b"22", folder=second)
    alice.script_here(f"share {his.email} /first/a.txt", f"share {his.email} /second/a.txt")
    said = bob.script_here(
        "shared", f"cp 'shared:{hers.email}/a (2).txt' mine", f"unshare 'shared:{hers.email}/a (2).txt'"
    )
    assert f"shared:{hers.email}/a (2).txt" in said
    assert his.ls().files[0].file_size == 2
    assert [share["path"] for share in json.loads(alice.here("shares", "--json"))] == ["/first/a.txt"]


def test_sharing_again_changes_what_they_may_do(alice: Person, hers: User, bob: Person, his: User) -> None:
    hers.upload("plan", b"x")
    said = alice.script_here(f"share {his.email} plan --write", f"share {his.email} plan --until 7d")
    assert len(set(re.findall(r"Token (\S+)", said))) == 1
    (share,) = json.loads(bob.here("shared", "--json"))
    assert share["permission"] == "read"
    assert share["until"]
