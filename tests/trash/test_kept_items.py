"""Test that an owner can undo a backup key's mistake through the shell and the library, and what erases its items."""

from __future__ import annotations

import json
from dataclasses import replace
from datetime import UTC, datetime, timedelta

import pytest

from cloudgrpc import Drive
from cloudgrpc.errors import Exit, QuotaExceeded
from support.clients.admin_cli import admin
from support.clients.dav_client import DavClient
from support.clients.file_transfers import CHUNK, content, count_versions, limit_quota, new_user
from support.clients.shell_user import ShellUser
from support.faults.backdating import execute
from support.faults.wrong_clock import wait_for_clock_checks


@pytest.fixture
def ada(idle_cluster):
    return new_user(idle_cluster)


@pytest.fixture
def shell(ada, tmp_path):
    person = ShellUser(ada.cluster, tmp_path)
    person.use_session(ada)
    return person


@pytest.fixture
def drive(ada):
    with Drive(ada.cluster.address, key=ada.add_key("library").key) as opened:
        yield opened


@pytest.fixture
def mistake(ada):
    """Let a backup key delete /deleted and replace /replaced."""
    for name in ("deleted", "replaced"):
        ada.upload(name, f"my {name} photo".encode())
    dav = DavClient(ada, for_backups=True)
    dav("DELETE", "/deleted", 204)
    dav("PUT", "/replaced", 204, "x")


@pytest.mark.usefixtures("mistake")
def test_shell_lists_and_restores_kept_items(ada, shell, drive):
    assert json.loads(shell.run_in_process("trash", "--json")) == []
    listed = json.loads(shell.run_in_process("trash", "--kept", "--json"))
    assert [(item["path"], item["replaced"]) for item in listed] == [("/replaced", True), ("/deleted", False)]
    shell.run_in_process("restore", "deleted", exit_code=Exit.NOT_FOUND)
    assert "Restored /deleted" in shell.run_in_process("restore", "--kept", "deleted")
    assert "Restored 1 file" in shell.run_in_process("restore", "--kept", "--since", "1h")
    assert [drive.read_bytes(path) for path in ("/deleted", "/replaced")] == [b"my deleted photo", b"my replaced photo"]
    assert ada.storage().used_bytes == 34


@pytest.mark.usefixtures("mistake")
@pytest.mark.parametrize("what", ["deleted", "--since=1h"])
def test_failed_restore_does_not_suggest_erasing_kept_items(ada, shell, what):
    limit_quota(ada, 2)
    output = shell.run_in_process("restore", "--kept", what, exit_code=QuotaExceeded.exit_code)
    assert "trash empty" not in output
    assert "Don't empty the trash" in output


@pytest.mark.usefixtures("mistake")
def test_library_lists_and_restores_kept_items(drive):
    replaced, deleted = drive.trash(kept=True)
    assert (replaced.is_replaced, deleted.expires_at - deleted.deleted_at) == (True, timedelta(days=7))
    assert drive.restore(replaced, "/old") == "/old"
    assert drive.restore_since(datetime(2000, 1, 1, tzinfo=UTC)) == 0
    assert drive.restore_since(datetime(2000, 1, 1, tzinfo=UTC), kept=True) == 1
    assert [drive.read_bytes(path) for path in ("/old", "/replaced")] == [b"my replaced photo", b"x"]


@pytest.mark.usefixtures("mistake")
def test_trash_rm_and_empty_trash_erase_kept_items(shell, drive):
    shell.run_in_process("trash", "--kept", "empty", exit_code=Exit.USAGE)
    shell.run_in_process("trash", "rm", "--kept", "deleted")
    assert [item.path for item in drive.trash(kept=True)] == ["/replaced"]
    assert "backup keys" in shell.run_in_process("trash", "empty", "--yes")
    assert list(drive.trash(kept=True)) == []
    assert "backup keys" not in shell.run_in_process("trash", "empty", "--yes")


def test_client_is_told_when_an_overwrite_deletes_versions(ada, shell):
    limit_quota(ada, 100)
    for size in (40, 41):
        ada.upload("a", bytes(size))
    assert ada.upload("a", bytes(42)).dropped_versions == 1
    assert DavClient(ada)("PUT", "/a", 204, "b" * 43).headers["X-Dropped-Versions"] == "1"
    shell.write("local/a", b"c" * 44)
    assert "1 previous version of" in shell.shell("sync", "local", "drive:/")
    assert count_versions(ada, "a") == 2


def test_kept_items_yield_to_the_pool_and_never_outlast_the_trash(make_cluster):
    settings = {"drive_new_account_mb": 100, "drive_overcommit": 100, "drive_trash_days": 2}
    cluster = make_cluster(nodes=2, capacity_gb=18 / 1024, **settings)
    ada, bob = cluster.enroll("ada@example.org"), cluster.enroll("bob@example.org")
    program = replace(ada, token=ada.add_key(for_backups=True).key)
    for name, size in (("old", CHUNK), ("new", 1000)):
        program.delete(ada.upload(name, content(size)).file_id)
    kept = "SELECT name FROM entry WHERE kept_bytes IS NOT NULL"
    bob.upload("film", content(CHUNK * 7 // 4))
    cluster.wait(lambda: cluster.rows(kept) == [("new",)])

    # After a mistyped limit, erasing the rest wouldn't make enough room.
    for node in ("node1", "node2"):
        admin(cluster, "node", "limit", node, "1MB", "--yes")
    cluster.wait(lambda: not cluster.rows(f"SELECT 1 FROM node WHERE capacity_bytes > {CHUNK}"))
    wait_for_clock_checks(cluster, 3)
    cluster.run_round("reclaiming")
    assert cluster.rows(kept) == [("new",)]

    execute(cluster, f"UPDATE entry SET kept_at = kept_at - {2 * 86_400_000_000}")
    cluster.run_round("old trash")
    assert cluster.rows(kept) == []
