"""Test the text and JSON views of `cloudgrpc admin` against a real gateway."""

from __future__ import annotations

import json
import os
import signal
import subprocess
import sys
from contextlib import suppress
from typing import TYPE_CHECKING, Any

import pytest

from cloudgrpc.errors import Exit
from support.clients.admin_cli import admin, admin_args, admin_exit_code, admin_json
from support.clusters.settings import UNHURRIED

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from support.clients.grpc_user import GrpcUser
    from support.clusters.cluster import LocalCluster

pytestmark = pytest.mark.slow

MB = 1 << 20


@pytest.fixture(scope="module")
def server(make_shared_cluster: Callable[..., LocalCluster]) -> LocalCluster:
    """Start a cluster with two users and some files."""
    cluster = make_shared_cluster(nodes=2, **UNHURRIED)
    alice = cluster.enroll("alice@example.org", "Alice Miller")
    cluster.enroll("bob@example.org", "Bob Baker")
    alice.upload("a.bin", os.urandom(5 * MB))
    alice.delete(alice.upload("b.bin", os.urandom(MB)).file_id)
    alice.mkdir("photos")
    cluster.wait(lambda: len(list_events(cluster, "-n", "0")) >= cluster.rows("SELECT COUNT(*) FROM event")[0][0])
    return cluster


def list_events(cluster: LocalCluster, *words: str) -> list[dict[str, Any]]:
    output: list[dict[str, Any]] = admin_json(cluster, "--events", *words)
    return output


def types(cluster: LocalCluster, *words: str) -> set[str]:
    return {event["type"] for event in list_events(cluster, *words)}


# Status


def test_status_json_matches_database_counts(server: LocalCluster) -> None:
    newest = list_events(server)[-1]["event_id"]
    output = admin_json(server, "--status")
    assert output["state"] == "healthy"
    assert output["mode"] == "open"
    assert output["can_write"] is True
    assert output["nodes"] == {"total": 2, "online": 2}
    assert output["chunks"]["whole"] == server.rows("SELECT COUNT(*) FROM chunk")[0][0] == 3
    assert output["chunks"]["missing"] == output["chunks"]["lost"] == output["repair"]["copies"] == 0
    assert output["users"] == output["sessions"] == 2
    assert output["pool"]["promised_bytes"] == server.rows("SELECT SUM(quota_bytes) FROM account")[0][0]
    assert output["pool"]["capacity_bytes"] == 2 * (2 << 30)
    assert output["last_event_id"] >= newest


def test_status_text_fits_80_columns(server: LocalCluster) -> None:
    output = admin(server, "--status")
    assert max(map(len, output.splitlines())) <= 80
    for words in (
        "healthy",
        server.address,
        "2 online",
        "3 complete, 0 with too few copies, 0 lost",
        "2 users, 2 sessions",
    ):
        assert words in output, words


def test_status_has_distinct_exit_codes_for_missing_copies_and_lost_data(
    make_cluster: Callable[..., LocalCluster],
) -> None:
    cluster = make_cluster(nodes=2)
    cluster.enroll("alice@example.org").upload("a.bin", os.urandom(5 * MB))

    def leaves_with(code: int) -> Callable[[], bool]:
        return lambda: admin_exit_code(cluster, "--status") == code

    cluster.wait(leaves_with(Exit.OK), what="a healthy cluster")
    cluster.take_offline("node2")
    cluster.wait(leaves_with(Exit.MISSING), what="copies that are missing")
    output = admin(cluster, "--status", exit_code=Exit.MISSING)
    warnings, _, figures = output.partition("\n\n")
    assert "! node2 is offline" in warnings, "what is wrong comes first"
    assert figures.startswith("Cluster")
    assert "1 online, 1 offline" in output
    assert "2 copies" in output
    assert "offline for" in admin(cluster, "--nodes")
    for node in ("node1", "node2"):
        for path in cluster.chunk_files_and_pieces(node).values():
            path.unlink()
    cluster.start_node("node2")
    cluster.wait(leaves_with(Exit.LOST), what="data that is lost")

    def lost() -> int:
        output = admin_json(cluster, "--status", exit_code=Exit.LOST)
        assert output["state"] == "lost"
        return int(output["chunks"]["lost"])

    cluster.wait(lambda: lost() == 2, what="all of it")


# Users and nodes


def test_nodes_view_shows_node_statistics(server: LocalCluster) -> None:
    first, second = admin_json(server, "--nodes")
    assert (first["node_id"], second["node_id"]) == ("node1", "node2")
    assert first["status"] == "online"
    assert first["address"] == f"127.0.0.1:{server.node_port('node1')}"
    assert first["capacity_bytes"] == 2 << 30
    server.wait(
        lambda: admin_json(server, "--nodes")[0]["chunks"] == len(server.chunk_files_and_pieces("node1")),
        what="a heartbeat",
    )
    output = admin(server, "--nodes")
    assert max(map(len, output.splitlines())) <= 80
    assert "node1" in output
    assert "of 2.0 GB" in output


def test_users_view_lists_and_searches_by_email_or_name(server: LocalCluster) -> None:
    assert {user["email"] for user in admin_json(server, "--users")} == {"alice@example.org", "bob@example.org"}
    (alice,) = admin_json(server, "--users", "--search", "miller")
    assert alice["used_bytes"] == 6 * MB
    assert alice["sessions"] == 1
    output = admin(server, "--users", "--search", "bob@")
    assert "Bob Baker" in output
    assert "alice" not in output
    assert "No accounts match zoe" in admin(server, "--users", "--search", "zoe")


def test_user_view_shows_account_details(server: LocalCluster) -> None:
    output = admin(server, "--user", "alice@example.org")
    for words in ("Alice Miller", "6.0 MB of 1.0 GB", "1.0 MB in the trash", "a.bin", "127.0.0.1", "file.uploaded"):
        assert words in output, words
    facts = admin_json(server, "--user", "alice@example.org")
    assert facts["trash_bytes"] == MB
    assert {file["name"] for file in facts["newest_files"]} >= {"a.bin"}
    assert admin_json(server, "--user", facts["user_id"])["email"] == "alice@example.org"
    output = admin(server, "--user", "nobody@example.org", exit_code=Exit.NOT_FOUND)
    assert "admin --users --search" in output, "an operator looks on, and enrolls nobody"


# Events


def test_events_are_listed_oldest_first(server: LocalCluster) -> None:
    all_events = list_events(server, "-n", "0")
    ids = [event["event_id"] for event in all_events]
    assert ids == sorted(set(ids))
    assert {"node.joined", "account.enrolled", "file.uploaded", "entry.trashed", "folder.made"} <= {
        event["type"] for event in all_events
    }
    assert list_events(server, "-n", "3") == all_events[-3:]
    assert list_events(server, "--since", str(ids[-4])) == all_events[-3:]
    assert list_events(server, "--since", "1h") == all_events
    assert list_events(server, "--since", "1h", "-n", "2") == all_events[-2:]
    lines = admin(server, "--events", "-n", "2").splitlines()
    assert [line.split()[0] for line in lines[:2]] == [str(event_id) for event_id in ids[-2:]], "what --since takes"


def test_events_are_filtered_by_type_and_account(server: LocalCluster) -> None:
    assert types(server, "--type", "node.joined") == {"node.joined"}
    assert types(server, "--type", "node.joined", "--type", "file.") == {"node.joined", "file.uploaded"}
    assert len(list_events(server, "--type", "node.joined", "-n", "1")) == 1
    assert types(server, "--user", "bob@example.org") <= {"account.enrolled", "session.started"}
    assert "file.uploaded" in types(server, "--user", "alice@example.org")
    assert "No events found" in admin(server, "--events", "--type", "node.removed")
    assert "nonsense" in admin(server, "--events", "--type", "nonsense", exit_code=Exit.BAD_INPUT)


def test_monitor_loses_no_events_across_gateway_crash_and_exits_on_ctrl_c(
    make_cluster: Callable[..., LocalCluster], tmp_path: Path
) -> None:
    cluster = make_cluster(nodes=1)
    alice = cluster.enroll("alice@example.org")
    out, err = tmp_path / "out", tmp_path / "err"
    with out.open("wb") as output, err.open("wb") as err_file:
        monitor = subprocess.Popen(
            [sys.executable, "-m", "cloudgrpc", *admin_args(cluster, "--monitor", "--since", "0", "--json")],
            cwd=tmp_path,
            env=cluster.environment(),
            stdout=output,
            stderr=err_file,
        )
    try:

        def seen() -> list[dict[str, Any]]:
            with suppress(json.JSONDecodeError):  # the last line may be only partly written
                return [json.loads(line) for line in out.read_text().splitlines()]
            return []

        def has_folders(count: int) -> Callable[[], bool]:
            return lambda: sum(event["type"] == "folder.made" for event in seen()) == count

        _make_folders(alice, "before")
        cluster.wait(has_folders(3), what="what happened before")
        cluster.kill_gateway()
        cluster.wait(lambda: "Can't reach a gateway" in err.read_text(), what="that the gateway is gone")
        cluster.start_gateway()
        _make_folders(alice, "after")
        cluster.wait(has_folders(6), what="what happened after")
        assert "Reconnected" in err.read_text()
        ids = [event["event_id"] for event in seen()]
        assert ids == list(range(1, len(ids) + 1)), "none is lost, none comes twice"
        monitor.send_signal(signal.SIGINT)
        assert monitor.wait(20) == Exit.INTERRUPTED
    finally:
        monitor.kill()
        monitor.wait()
    assert "Traceback" not in err.read_text()


def _make_folders(person: GrpcUser, name: str) -> None:
    for number in range(3):
        person.mkdir(f"{name}-{number}")


# Rejected commands


@pytest.mark.parametrize(
    "view", ["--status", "--users", "--nodes", "--user=alice@example.org", "--events", "--monitor"]
)
def test_views_require_valid_admin_key(server: LocalCluster, view: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("ADMIN_KEY", "another-key-of-another-gateway")
    output = admin(server, view, exit_code=Exit.NOT_SIGNED_IN)
    assert output.splitlines()[0] == "This admin key isn't valid."


def test_dashboard_without_terminal_fails_and_suggests_flags(server: LocalCluster) -> None:
    output = admin(server, exit_code=Exit.USAGE)
    assert "requires a terminal" in output
    assert "--status" in output


def test_invalid_view_arguments_are_rejected(server: LocalCluster) -> None:
    assert "--payments" in admin(server, "--status", "failed", exit_code=Exit.USAGE)
    admin(server, "--users", "--nodes", exit_code=Exit.USAGE)
    admin(server, "--events", "--since", "soon", exit_code=Exit.USAGE)
    admin(server, "--events", "-n", "-1", exit_code=Exit.USAGE)
    admin(server, "--status", "check", exit_code=Exit.USAGE)
