"""Test each condition that a photo must meet before a phone is told that it's safe to delete."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING

import pytest

from cloudgrpc import config
from cloudgrpc.gateway.actions.transfers.deduplication import Deduplication
from cloudgrpc.gateway.meta.backups import node_backups, recent_backups
from cloudgrpc.gateway.meta.backups.backup import BackupResult
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.files import changes
from cloudgrpc.gateway.meta.transfers import originals
from cloudgrpc.gateway.meta.transfers.originals import DeviceFile, FileBackupState
from support.metadata.meta_database import HOUR, SECOND, Meta
from support.metadata.transfers import Gateway

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.accounts.accounts import Caller

pytestmark = pytest.mark.quick

PHOTO = DeviceFile("mark", size_bytes=30, digest="blake3:00")
LAST_CHUNK = "chunk_id IN (SELECT chunk_id FROM extent WHERE position = 1)"
# A row with this timestamp may have been committed too late for the backup.
JUST_BEFORE_BACKUP = f"(SELECT began_at - {SECOND} FROM node_backup)"

RISKS = {
    "local node is distrusted": "UPDATE node SET distrusted_at = 1 WHERE node_id = 'local1'",
    "remote node is distrusted": "UPDATE node SET distrusted_at = 1 WHERE node_id = 'remote1'",
    "local node is offline": "UPDATE node SET is_online = FALSE WHERE node_id = 'local1'",
    "one copy is bad": f"UPDATE copy SET state = 'bad' WHERE node_id = 'local1' AND {LAST_CHUNK}",
    "one copy is being deleted": f"UPDATE copy SET state = 'doomed' WHERE node_id = 'local1' AND {LAST_CHUNK}",
    "one chunk is only local": f"UPDATE copy SET node_id = 'local2' WHERE node_id = 'remote1' AND {LAST_CHUNK}",
    "only one node will remain": "UPDATE node SET draining_at = 1 WHERE node_id != 'remote1'",
    "file is too new": f"UPDATE entry SET created_at = {JUST_BEFORE_BACKUP}",
    "version is too new": f"UPDATE version SET created_at = {JUST_BEFORE_BACKUP}",
    "one chunk is too new": f"UPDATE chunk SET created_at = {JUST_BEFORE_BACKUP} WHERE {LAST_CHUNK}",
    "backup is unfinished": "UPDATE node_backup SET number = NULL",
    "backup failed its test": "UPDATE node_backup SET failure = 'unreadable'",
    "backup never left the server": "UPDATE node_backup SET is_elsewhere = FALSE",
    "backup is only on local nodes": "UPDATE node_backup SET node_ids = 'local1,local2'",
    "backup is on an offline node": "UPDATE node SET is_online = FALSE WHERE node_id = 'remote2'",
    "backup is on a distrusted node": "UPDATE node SET distrusted_at = 1 WHERE node_id = 'remote2'",
    "backup is dated in the future": f"UPDATE node_backup SET began_at = began_at + {HOUR}",
}


@pytest.fixture
def photo_id(database: Meta, alice: Caller) -> str:
    """Store a photo of two chunks on local1 and remote1, and a later backup without a change log on remote2."""
    database.sql("DELETE FROM node")
    for node_id in ("local1", "local2", "remote1", "remote2"):
        database.add_node(node_id)
    file_id = database.put(alice, "photo", 20, 10, on=["local1", "remote1"])
    for table in ("entry", "version", "chunk"):
        database.age(table, "created_at", HOUR)
    name = database.run(node_backups.begin, is_last=True).name
    hold_id = database.run(recent_backups.begin)
    result = BackupResult(database.run(now), {}, 1)
    database.run(node_backups.finish, name, hold_id, result, ["remote2"], is_elsewhere=True)
    assert is_safe_to_delete(database, alice)
    return file_id


def is_safe_to_delete(
    database: Meta, person: Caller, file: DeviceFile = PHOTO, *, is_key_unsaved: bool = False
) -> bool:
    actions = Deduplication(
        database.database,
        config.Drive(),
        Gateway(database, {}).nodes,
        is_local=lambda node: node.node_id.startswith("local"),
        is_key_unsaved=lambda: is_key_unsaved,
        makes_backups=True,
    )
    required = asyncio.run(actions.get_durability_requirement())
    (result,) = asyncio.run(actions.check_backup(person, [file], required))
    return result.is_durable


@pytest.mark.parametrize("risk", RISKS)
def test_photo_at_risk_is_not_safe_to_delete(database: Meta, alice: Caller, photo_id: str, risk: str) -> None:
    database.sql(RISKS[risk])
    assert not is_safe_to_delete(database, alice)


def test_safe_to_delete_needs_same_content_same_owner_and_saved_key(
    database: Meta, alice: Caller, bob: Caller, photo_id: str
) -> None:
    assert is_safe_to_delete(database, alice, DeviceFile(PHOTO.mark, PHOTO.size_bytes))
    for other in (
        DeviceFile(PHOTO.mark, PHOTO.size_bytes, "blake3:11"),
        DeviceFile(PHOTO.mark, PHOTO.size_bytes + 1),
        DeviceFile("another mark", PHOTO.size_bytes),
    ):
        assert not is_safe_to_delete(database, alice, other)
    assert not is_safe_to_delete(database, bob)
    assert not is_safe_to_delete(database, alice, is_key_unsaved=True)


@pytest.mark.parametrize("change", ["trashed", "overwritten", "offline"])
def test_unavailable_photo_no_longer_counts_as_backed_up(
    database: Meta, alice: Caller, photo_id: str, change: str
) -> None:
    if change == "trashed":
        database.run(changes.trash, alice, photo_id)
    elif change == "overwritten":
        database.put(alice, "photo", 1, on=["local1"])
    else:
        database.set_offline("local1")
        database.set_offline("remote1")
    for file in (PHOTO, DeviceFile(PHOTO.mark, PHOTO.size_bytes)):
        (result,), _ = database.read(originals.check, alice, [file], None)
        assert result.state is (FileBackupState.UNREACHABLE if change == "offline" else FileBackupState.DELETED)
        assert not is_safe_to_delete(database, alice, file)


def test_digest_claimed_by_another_user_does_not_make_photo_safe_to_delete(
    database: Meta, alice: Caller, bob: Caller, photo_id: str
) -> None:
    database.sql("DELETE FROM original")  # the fixture's check recorded a match while the digest was still trusted
    database.sql(f"UPDATE version SET claimed_by = '{bob.account_id}'")
    assert not is_safe_to_delete(database, alice)
