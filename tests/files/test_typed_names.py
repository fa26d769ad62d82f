"""Names with direction marks and unusual spaces are preserved, and can be found by typing them as they appear."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from cloudgrpc.errors import InvalidField
from support.clients.file_transfers import new_user
from support.clients.grpc_user import rejected, small_file
from support.clients.shell_user import ShellUser
from support.clients.terminal_screen import TerminalScreen

if TYPE_CHECKING:
    from pathlib import Path

    from support.clients.grpc_user import GrpcUser
    from support.clusters.cluster import LocalCluster

pytestmark = pytest.mark.slow

FOLDER, SCREENSHOT = "\u200f\u202bשלג\u202c", "Shot 9.41\u202fAM.png"


@pytest.fixture
def user(any_db_cluster: LocalCluster) -> GrpcUser:
    return new_user(any_db_cluster)


@pytest.fixture
def person(user: GrpcUser, tmp_path: Path) -> ShellUser:
    person = ShellUser(user.cluster, tmp_path)
    person.use_session(user)
    return person


def test_name_can_be_typed_as_displayed(user: GrpcUser, person: ShellUser) -> None:
    folder = user.mkdir(FOLDER)
    user.upload(SCREENSHOT, b"a", folder=folder)
    displayed = "/שלג/Shot 9.41 AM.png"
    assert user.search(name="41 am") == [f"/{FOLDER}/{SCREENSHOT}"]
    assert displayed in person.run_in_process("stat", displayed)
    assert displayed in person.run_in_process("stat", "של*/Shot 9.41 A*")
    with rejected("NOT_FOUND"):
        user.resolve(displayed)
    person.run_in_process("rm", displayed)
    person.run_in_process("restore", displayed)
    assert user.names(folder) == [SCREENSHOT]
    person.run_in_process("mv", displayed, displayed)
    assert user.names(folder) == ["Shot 9.41 AM.png"]


def test_exact_name_wins_and_ambiguous_lookalikes_are_rejected(user: GrpcUser, person: ShellUser) -> None:
    for name in ("a b", "a\u00a0b", "a\u202fb"):
        user.upload(name, b"")
    person.run_in_process("rm", "a b")
    assert "2 items have a name that looks like a b" in person.run_in_process(
        "rm", "a b", exit_code=InvalidField.exit_code
    )
    assert user.names() == ["a\u00a0b", "a\u202fb"]


def test_shell_completes_typed_space_shows_modes_and_asks_about_ambiguous_date(
    idle_cluster: LocalCluster, tmp_path: Path
) -> None:
    user, person = new_user(idle_cluster), ShellUser(idle_cluster, tmp_path)
    person.use_session(user)
    user.upload_small(small_file(SCREENSHOT, b"a", attributes={"mode": 0o600}))
    screen = TerminalScreen(person.terminal())
    screen.wait("/>")
    screen.type("ls -l Shot\\ 9.41\\ A\t", "AM.png")
    screen.enter("-rw-------")
    screen.terminal.send("share bob@example.org 'Shot 9.41 AM.png' --until '03/04/2099 12:00'\r")
    screen.wait("Your choice")
    screen.terminal.send("2")
    screen.enter("2099-03-04 12:00")
    assert screen.terminal.send_eof_and_wait() == 0
