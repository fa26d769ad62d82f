"""Names with direction marks and unusual spaces are preserved, and can be found by typing them as they appear."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from cloudgrpc.errors import InvalidField
from support.clients.file_transfers import someone
from support.clients.grpc_user import refused, small_file
from support.clients.shell_user import Person
from support.clients.terminal_screen import Screen

if TYPE_CHECKING:
    from pathlib import Path

    from support.clients.grpc_user import User
    from support.cluster import Cluster

pytestmark = pytest.mark.slow

FOLDER, SHOT = "\u200f\u202bשלג\u202c", "Shot 9.41\u202fAM.png"


@pytest.fixture
def user(calm_on_either: Cluster) -> User:
    return someone(calm_on_either)


@pytest.fixture
def person(user: User, tmp_path: Path) -> Person:
    person = Person(user.cluster, tmp_path)
    person.is_signed_in_as(user)
    return person


def test_a_name_is_found_as_it_is_shown(user: User, person: Person) -> None:
    folder = user.mkdir(FOLDER)
    user.upload(SHOT, b"a", folder=folder)
    seen = "/שלג/Shot 9.41 AM.png"
    assert user.search(name="41 am") == [f"/{FOLDER}/{SHOT}"]
    assert seen in person.here("stat", seen)
    assert seen in person.here("stat", "של*/Shot 9.41 A*")
    with refused("NOT_FOUND"):
        user.resolve(seen)
    person.here("rm", seen)
    person.here("restore", seen)
    assert user.names(folder) == [SHOT]
    person.here("mv", seen, seen)
    assert user.names(folder) == ["Shot 9.41 AM.png"]


def test_the_exact_name_comes_first_and_two_lookalikes_are_refused(user: User, person: Person) -> None:
    for name in ("a b", "a\u00a0b", "a\u202fb"):
        user.upload(name, b"")
    person.here("rm", "a b")
    assert "2 items have a name that looks like a b" in person.here("rm", "a b", exit_code=InvalidField.exit_code)
    assert user.names() == ["a\u00a0b", "a\u202fb"]


def test_a_terminal_completes_a_typed_space_shows_modes_and_asks_which_day(calm: Cluster, tmp_path: Path) -> None:
    user, person = someone(calm), Person(calm, tmp_path)
    person.is_signed_in_as(user)
    user.upload_small(small_file(SHOT, b"a", attributes={"mode": 0o600}))
    screen = Screen(person.terminal())
    screen.wait("/>")
    screen.type("ls -l Shot\\ 9.41\\ A\t", "AM.png")
    screen.enter("-rw-------")
    screen.terminal.send("share bob@example.org 'Shot 9.41 AM.png' --until '03/04/2099 12:00'\r")
    screen.wait("Your choice")
    screen.terminal.send("2")
    screen.enter("2099-03-04 12:00")
    assert screen.terminal.leave() == 0
