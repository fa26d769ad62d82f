"""Test that files which are deleted or rewound together need few queries, and lose none of their side effects."""

from __future__ import annotations

import asyncio
import logging
from dataclasses import replace
from itertools import product
from typing import TYPE_CHECKING

import pytest

from cloudgrpc import config
from cloudgrpc.core.accounts.access_keys import KeyScope
from cloudgrpc.core.event_kinds import EntryRestored, EntryTrashed
from cloudgrpc.gateway.actions.files.rewinds import Rewinds
from cloudgrpc.gateway.actions.jobs import Jobs
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.files import changes, holds, rewinding, trash
from cloudgrpc.gateway.meta.s3 import write_operations
from cloudgrpc.gateway.meta.s3.lookup import ObjectRequest
from cloudgrpc.gateway.meta.sharing import sharing
from support.metadata.large_folder import clone_statements
from support.metadata.meta_database import LIMITS
from trash.test_rewind_meta import rewind

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from support.metadata.meta_database import Meta

pytestmark = pytest.mark.quick

FILES_PER_FOLDER = 50
KEYS = [f"{folder}/clone-{number}.jpg" for folder, number in product("ab", range(FILES_PER_FOLDER))]
LIVE_FILES = "SELECT entry_id, parent_id, name FROM entry WHERE kind = 'file' AND parent_id IS NOT NULL ORDER BY 1"


@pytest.fixture
def bucket_id(database: Meta, alice: Caller) -> str:
    """Create a bucket with `KEYS`."""
    bucket_id = database.mkdir(alice, "data")
    file_id = database.put(alice, "original", 1)
    for name in "ab":
        for statement in clone_statements(file_id, [database.mkdir(alice, name, bucket_id)], FILES_PER_FOLDER):
            database.sql(statement)
    return bucket_id


def delete(database: Meta, person: Caller, keys: list[str]) -> None:
    device = replace(person, key=KeyScope("key", "sync", is_confined=False, is_read_only=False))
    requests = [ObjectRequest(device, "data", key) for key in keys]
    assert database.run(write_operations.delete_objects, requests) == [None] * len(keys)


def list_trash(database: Meta, person: Caller) -> list[str]:
    return sorted(item.path for item in database.read(trash.list_page, person, None, 1000)[0])


def count_events(database: Meta, code: str) -> int:
    return len(database.rows(f"SELECT 1 FROM event WHERE code = '{code}'"))


@pytest.mark.usefixtures("bucket_id")
def test_s3_batch_deletion_needs_few_queries_per_key(database, alice, caplog):
    with caplog.at_level(logging.DEBUG, "peewee"):
        delete(database, alice, KEYS)
    assert 0 < len(caplog.records) < 3 * len(KEYS)
    assert list_trash(database, alice) == sorted(f"/data/{key}" for key in KEYS)
    assert count_events(database, EntryTrashed.code) == len(KEYS)


def test_s3_batch_deletion_holds_the_drive_and_withdraws_each_file_once(database, alice, bob, bucket_id):
    database.run(sharing.share, alice, bucket_id, bob.email, sharing.Terms("read", None))
    delete(database, alice, [KEYS[0], KEYS[1], KEYS[0], "a/missing", KEYS[2]])
    trashed = database.rows("SELECT entry_id, trashed_at FROM entry WHERE trashed_at IS NOT NULL ORDER BY 1")
    assert len(trashed) == count_events(database, EntryTrashed.code) == 3
    assert database.read(holds.list_timestamps, alice.account_id) == [min(at for _, at in trashed)]
    assert database.rows("SELECT entry_id FROM revocation ORDER BY 1") == [(entry_id,) for entry_id, _ in trashed]


def test_s3_batch_deletion_with_backup_key_keeps_each_file_once(database, alice):
    bucket_id = database.mkdir(alice, "data")
    file_ids = [database.put(alice, name, 1, parent_id=bucket_id) for name in "abc"]
    app = replace(alice, key=KeyScope("key", "restic", is_confined=False, is_read_only=False, is_for_backups=True))
    requests = [ObjectRequest(app, "data", key) for key in "aab"]
    assert database.run(write_operations.delete_objects, requests) == [None] * len(requests)
    assert database.rows(LIVE_FILES) == [(file_ids[2], bucket_id, "c")]
    assert database.rows("SELECT name FROM entry WHERE kept_at IS NOT NULL ORDER BY 1") == [("a",), ("b",)]
    database.check_totals()


@pytest.mark.usefixtures("bucket_id")
def test_rewind_of_deletions_and_its_undo_need_few_queries_per_file(database, alice, caplog):
    rewinds = Rewinds(database.database, config.Drive(), Jobs(database.database))
    before, restore_point = database.rows(LIVE_FILES), database.run(now)
    delete(database, alice, KEYS)

    with caplog.at_level(logging.DEBUG, "peewee"):
        result = asyncio.run(rewinds.rewind(alice, "", restore_point))
    assert 0 < len(caplog.records) < 5 * len(KEYS)
    assert database.rows(LIVE_FILES) == before
    assert count_events(database, EntryRestored.code) == len(KEYS)

    caplog.clear()
    with caplog.at_level(logging.DEBUG, "peewee"):
        asyncio.run(rewinds.rewind(alice, "", result.rewind_id))
    assert 0 < len(caplog.records) < 3 * len(KEYS)
    assert list_trash(database, alice) == sorted(f"/data/{key}" for key in KEYS)
    database.check_consistency(alice)


def test_rewind_of_overwrites_in_a_share_is_checked_with_one_load(database, alice, bob, caplog):
    folder_id = database.mkdir(alice, "shared")
    database.run(sharing.share, alice, folder_id, bob.email, sharing.Terms("read", None))
    for name in "abcde":
        database.put(alice, name, 1, parent_id=folder_id)
    restore_point = database.run(now)
    for name in "abcde":
        database.put(alice, name, 2, parent_id=folder_id)
    plan = database.read(rewinding.plan, database.read(rewinding.prepare_job, alice, "", restore_point))
    with caplog.at_level(logging.DEBUG, "peewee"):
        assert database.run(rewinding.apply_steps, plan, plan.steps, LIMITS).taken_count == 5
    assert sum('FROM "arrival"' in str(record.msg) for record in caplog.records) == 1


def test_rewind_trashes_files_of_neighbouring_folders_with_their_own_paths(database, alice):
    folder_ids = [database.mkdir(alice, name) for name in "ab"]
    restore_point = database.run(now)
    for folder_id, name in product(folder_ids, "xy"):
        database.put(alice, name, 1, parent_id=folder_id)
    rewind(database, alice, "", restore_point)
    assert list_trash(database, alice) == ["/a/x", "/a/y", "/b/x", "/b/y"]


@pytest.mark.parametrize("change", ["name taken", "purged"])
def test_rewind_restores_the_neighbours_of_a_file_that_changed_after_planning(database, alice, change):
    file_ids = [database.put(alice, name, 1) for name in "abc"]
    restore_point = database.run(now)
    for file_id in file_ids:
        database.run(changes.trash, alice, file_id)
    plan = database.read(rewinding.plan, database.read(rewinding.prepare_job, alice, "", restore_point))
    if change == "purged":
        database.run(changes.purge, alice, file_ids[1])
    else:
        database.mkdir(alice, "b")

    progress = database.run(rewinding.apply_steps, plan, plan.steps, LIMITS)
    assert (progress.taken_count, progress.needs_new_plan) == (1, True)
    assert progress.failed_id == ("" if change == "purged" else file_ids[1])
    assert [name for _, _, name in database.rows(LIVE_FILES)] == ["a"]
