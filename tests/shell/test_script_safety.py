"""Test that a script can't lose or reveal what a person would be asked about, and is told who has access."""

from __future__ import annotations

import json
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.errors import Exit
from support.clients.file_transfers import new_user
from support.clients.shell_user import ShellUser

if TYPE_CHECKING:
    from pathlib import Path

    from support.clients.grpc_user import GrpcUser
    from support.clusters.cluster import LocalCluster


@pytest.fixture
def alice_api(idle_cluster: LocalCluster) -> GrpcUser:
    return new_user(idle_cluster)


@pytest.fixture
def alice(alice_api: GrpcUser, tmp_path: Path) -> ShellUser:
    shell = ShellUser(alice_api.cluster, tmp_path)
    shell.use_session(alice_api)
    return shell


def test_script_needs_yes_to_destroy_or_give_access(alice: ShellUser, alice_api: GrpcUser) -> None:
    alice_api.link(alice_api.mkdir("public"))
    for name in ("gone", "old", "older"):
        alice_api.upload("a", b"1", folder=alice_api.mkdir(name))
    for content in (b"1", b"2"):
        alice_api.upload("plan", content)
    alice.run_in_process(said="rm -r old older")
    for line in (
        "rm -r --permanent gone",
        "trash rm old",
        "trash empty",
        "versions rm plan --older",
        "cp plan public/copy",
        "mv plan public",
        "rewind / --to 1h",
    ):
        before = alice_api.history()
        assert "add --yes" in alice.run_in_process(said=line, exit_code=Exit.USAGE)
        assert alice_api.history() == before
        alice.run_in_process(said=f"{line} --yes")


def test_script_needs_reveal_to_restore_what_visitors_never_saw(alice: ShellUser, alice_api: GrpcUser) -> None:
    public = alice_api.mkdir("public")
    for content in (b"draft", b"final"):
        alice_api.upload("offer", content, folder=public)
    alice_api.delete(alice_api.upload("salaries", b"1").file_id)
    alice_api.link(public)
    for line, flag in (("versions restore public/offer 1", "--yes"), ("restore salaries --to public", "--reveal")):
        assert "--reveal" in alice.run_in_process(said=line, exit_code=Exit.NOT_NOW)
        alice.run_in_process(said=f"{line} {flag}")


def test_shares_stat_and_unshare_mention_links_and_inherited_access(alice: ShellUser, alice_api: GrpcUser) -> None:
    editor, office = new_user(alice.cluster), alice_api.mkdir("office")
    link = alice_api.link(alice_api.upload("plan", b"1", folder=alice_api.mkdir("team", office)).file_id)
    assert "Items inside it are shared with anyone with a public link" in alice.run_in_process(said="shares office")
    alice_api.share(office, editor.email, "write")
    for command in ("shares", "stat"):
        output = alice.run_in_process(command, "office/team/plan")
        assert editor.email in output
        assert f"public link to plan (ID {link.link_id[:8]})" in output
    rows = json.loads(alice.run_in_process(said="shares office/team/plan --json"))
    assert [(row["with"], row["token"], row["link_id"]) for row in rows] == [
        (editor.email, None, None),
        (None, None, link.link_id),
    ]
    output = alice.run_in_process("unshare", editor.email, "office/team/plan", exit_code=Exit.NOT_FOUND)
    assert "through the shared folder office" in output

    alice.use_session(editor)
    assert "anyone with a public link" in alice.run_in_process("stat", link.file_id)
