"""Tests for listing, restoring and deleting file versions, and for the version limit."""

from __future__ import annotations

import asyncio
import json
from functools import partial
from typing import TYPE_CHECKING

import pytest

from cloudgrpc import config
from cloudgrpc.errors import Missing, OwnerOnly, ReadOnlyShare, VersionMoved, VersionNewest
from cloudgrpc.gateway.actions.files.versions import FileVersions
from cloudgrpc.gateway.meta.events.models import Event
from cloudgrpc.gateway.meta.files import changes, chunk_lists, copying, files, versions
from cloudgrpc.gateway.meta.files.changes import MoveTarget
from cloudgrpc.gateway.meta.files.copying import CopyTarget
from cloudgrpc.gateway.meta.sharing import sharing
from cloudgrpc.gateway.meta.sharing.sharing import Terms
from cloudgrpc.gateway.meta.transfers import upload_commit
from support.metadata.meta_database import KEEP, LIMITS, Meta

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from cloudgrpc.gateway.meta.files.versions import ListedVersion

pytestmark = pytest.mark.quick

ROUNDS = 6  # repetitions of each race


@pytest.fixture
def alice(database: Meta) -> Caller:
    return database.enroll(quota=1000)


def put(database: Meta, person: Caller, name: str, *sizes: int, parent_id: str = "", keep: int = KEEP) -> str:
    """Upload one version of a file per size, each with a different digest, and return the file's id.

    `parent_id` can also be the id of the file itself.
    """
    file_id = ""
    for size in sizes:
        upload_id = database.begin(person, name, size, parent_id=parent_id)
        database.send(upload_id, 0, size)
        file_id = database.run(upload_commit.commit, upload_id, [], f"blake3:{upload_id}", 1, keep).file_id
    return file_id


def list_versions(database: Meta, person: Caller, file_id: str, limit: int = 1000) -> list[ListedVersion]:
    listed, before = database.read(versions.list_page, person, file_id, None, limit)
    while before is not None:
        more, before = database.read(versions.list_page, person, file_id, before, limit)
        assert len(more) <= limit
        listed += more
    return listed


def version_sizes(database: Meta, person: Caller, file_id: str) -> dict[int, int]:
    return {content.version: content.size_bytes for content in list_versions(database, person, file_id)}


def counted_sizes(database: Meta, file_id: str) -> dict[int, int]:
    """Like `version_sizes`, but without the extra versions."""
    return dict(database.rows(f"SELECT number, size_bytes FROM version WHERE entry_id = '{file_id}' AND NOT is_extra"))


@pytest.mark.lengthy
@pytest.mark.parametrize("limit", [1, 2, 3, 100])
def test_version_pagination_lists_everything_newest_first(
    database: Meta, alice: Caller, bob: Caller, limit: int
) -> None:
    file_id = put(database, alice, "file", 1, 2, 3)
    put(database, alice, "other", 9)
    database.run(sharing.share, alice, file_id, bob.email, Terms("write", None))
    upload_id = database.begin(bob, "any name", 4, parent_id=file_id)
    database.send(upload_id, 0, 4)
    database.run(upload_commit.commit, upload_id, [], "blake3:04", 1, KEEP)
    listed = list_versions(database, alice, file_id, limit)
    assert [(content.version, content.size_bytes, content.is_newest) for content in listed] == [
        (4, 4, True),
        (3, 3, False),
        (2, 2, False),
        (1, 1, False),
    ]
    assert [content.made_by for content in listed] == [bob.email, *[alice.email] * 3]
    seen_by_bob = [(content.version, content.made_by) for content in list_versions(database, bob, file_id, limit)]
    assert seen_by_bob == [(4, bob.email), (3, alice.email)], "the others are from before the share"


def test_restore_adds_new_version_that_reuses_chunks(database: Meta, alice: Caller) -> None:
    file_id = put(database, alice, "file", 10, 20, 30)
    chunks = database.chunks_of(file_id)
    assert database.run(versions.restore, alice, file_id, 1, 3, KEEP) == 4
    assert version_sizes(database, alice, file_id) == {1: 10, 2: 20, 3: 30, 4: 10}
    assert sorted(set(database.chunks_of(file_id))) == sorted(chunks)
    file = database.read(files.find_file, alice, file_id)
    assert (file.version, file.size_bytes) == (4, 10)
    assert file.digest == database.read(files.find_file, alice, file_id, 1).digest
    assert database.used(alice.account_id) == (70, 0)
    database.check_consistency(alice)


def test_restore_retry_adds_no_extra_version(database: Meta, alice: Caller) -> None:
    file_id = put(database, alice, "file", 10, 20)
    assert [database.run(versions.restore, alice, file_id, number, None, KEEP) for number in (2, 1, 1, 3)] == [
        2,
        3,
        3,
        3,
    ]
    assert version_sizes(database, alice, file_id) == {1: 10, 2: 20, 3: 10}
    assert database.events("version.restored") == 1


def test_restore_of_oldest_version_works_while_it_is_pruned(database: Meta, alice: Caller) -> None:
    file_id = put(database, alice, "file", 9, 1, 2, 3, keep=3)
    assert database.run(versions.restore, alice, file_id, 2, None, 3) == 5
    assert counted_sizes(database, file_id) == {3: 2, 4: 3, 5: 1}
    database.check_consistency(alice)
    assert database.read(chunk_lists.list_chunks, database.read(files.find_file, alice, file_id).version_id, -1, 9)


@pytest.mark.both_databases
def test_concurrent_restores_never_exceed_quota(database: Meta) -> None:
    carol = database.enroll(quota=100)
    ids = [put(database, carol, name, 20, 5) for name in ("a", "b", "c")]
    results = database.race([partial(versions.restore, carol, file_id, 1, None, KEEP) for file_id in ids])
    assert results == [3, 3, 3]
    assert sorted(len(version_sizes(database, carol, file_id)) for file_id in ids) == [
        2,
        2,
        3,
    ]  # two had to delete a version to fit
    assert database.used(carol.account_id) == (95, 0)
    database.check_consistency(carol)


def test_deleting_version_frees_its_space_and_keeps_others(database: Meta, alice: Caller) -> None:
    file_id = put(database, alice, "file", 10, 20, 30)
    chunks = database.chunks_of(file_id)
    database.run(versions.delete, alice, file_id, 2)
    assert version_sizes(database, alice, file_id) == {1: 10, 3: 30}
    assert database.used(alice.account_id) == (40, 0)
    database.check_consistency(alice)
    assert len(set(chunks) - set(database.chunks_of(file_id))) == 1
    with pytest.raises(Missing):
        database.run(versions.delete, alice, file_id, 2)
    assert database.read(files.find_file, alice, file_id, 1).size_bytes == 10
    with pytest.raises(Missing):
        database.read(files.find_file, alice, file_id, 2)
    assert put(database, alice, "file", 40) == file_id
    assert version_sizes(database, alice, file_id) == {1: 10, 3: 30, 4: 40}, "a number is never used again"


def test_rejected_version_delete_or_restore_changes_nothing(database: Meta, alice: Caller, bob: Caller) -> None:
    reader = database.enroll()
    file_id, folder = put(database, alice, "file", 10, 20), database.mkdir(alice, "folder")
    database.run(sharing.share, alice, file_id, bob.email, Terms("write", None))
    database.run(sharing.share, alice, file_id, reader.email, Terms("read", None))
    before = database.digest()
    for error, work in (
        (VersionNewest, partial(versions.delete, alice, file_id, 2)),
        (Missing, partial(versions.delete, alice, file_id, 3)),
        (Missing, partial(versions.delete, alice, folder, 1)),
        (OwnerOnly, partial(versions.delete, bob, file_id, 1)),
        (OwnerOnly, partial(versions.delete, reader, file_id, 1)),
        (Missing, partial(versions.restore, alice, file_id, 0, None, KEEP)),
        (Missing, partial(versions.restore, alice, folder, 1, None, KEEP)),
        (VersionMoved, partial(versions.restore, alice, file_id, 1, 1, KEEP)),
        (ReadOnlyShare, partial(versions.restore, reader, file_id, 1, None, KEEP)),
    ):
        with pytest.raises(error):
            database.run(work)
        assert database.digest() == before


def test_restore_by_share_editor_is_charged_to_owner(database: Meta, alice: Caller, bob: Caller) -> None:
    file_id = put(database, alice, "file", 10)
    database.run(sharing.share, alice, file_id, bob.email, Terms("write", None))
    put(database, alice, "file", 20)
    assert database.run(versions.restore, bob, file_id, 1, 2, KEEP) == 3
    assert (database.used(alice.account_id), database.used(bob.account_id)) == ((40, 0), (0, 0))
    assert list_versions(database, alice, file_id)[0].made_by == bob.email
    event = database.run(lambda: Event.get(Event.kind == "version.restored"))
    assert (event.account_id, event.actor_id) == (alice.account_id, bob.account_id)


@pytest.mark.both_databases
def test_concurrent_restore_and_upload_each_add_a_version(database: Meta, alice: Caller) -> None:
    for number in range(ROUNDS):
        name = f"file{number}"
        file_id = put(database, alice, name, 1, 2)
        upload_id = database.begin(alice, name, 5)
        database.send(upload_id, 0, 5)
        database.race(
            [
                partial(versions.restore, alice, file_id, 1, None, KEEP),
                partial(upload_commit.commit, upload_id, [], "blake3:55", 1, KEEP),
            ]
        )
        by_version = version_sizes(database, alice, file_id)
        assert (by_version[1], by_version[2], {by_version[3], by_version[4]}) == (1, 2, {1, 5})
    database.check_consistency(alice)


def overwrite_as_guest(database: Meta, alice: Caller, bob: Caller) -> str:
    """Upload two versions as the owner, then three as another user with a version limit of two.

    Return the file's id.
    """
    file_id = put(database, alice, "file", 1, 2)
    database.run(sharing.share, alice, file_id, bob.email, Terms("write", None))
    put(database, bob, "file", 3, 4, 5, parent_id=file_id, keep=2)
    return file_id


def test_pruning_keeps_owners_newest_version_when_others_write(database: Meta, alice: Caller, bob: Caller) -> None:
    file_id = overwrite_as_guest(database, alice, bob)
    assert counted_sizes(database, file_id) == {2: 2, 4: 4, 5: 5}
    assert database.run(versions.restore, bob, file_id, 4, None, 2) == 6
    assert counted_sizes(database, file_id) == {2: 2, 5: 5, 6: 4}
    source = put(database, bob, "source", 7)
    folder = database.mkdir(alice, "folder")
    database.run(changes.move, alice, file_id, MoveTarget(folder), LIMITS)
    database.run(sharing.share, alice, folder, bob.email, Terms("write", None))
    database.run(copying.copy, bob, source, CopyTarget(folder, "file", replace=True), LIMITS, 2)
    assert counted_sizes(database, file_id) == {2: 2, 6: 4, 7: 7}
    over_limit, _ = database.read(versions.find_over_limit, "", 2, 100)
    assert database.run(versions.prune_over_limit, over_limit, 2) == 0
    assert counted_sizes(database, file_id) == {2: 2, 6: 4, 7: 7}
    assert put(database, alice, "file", 8, parent_id=file_id, keep=2) == file_id
    assert counted_sizes(database, file_id) == {7: 7, 8: 8}, "a newer one of the owner's takes its place"
    database.check_consistency(alice, bob)


def test_pruning_previous_versions_records_event(database: Meta, alice: Caller, bob: Caller) -> None:
    folder = database.mkdir(alice, "folder")
    file_id = put(database, alice, "file", 9, 1, 2, 3, parent_id=folder, keep=2)
    database.run(versions.restore, alice, file_id, 3, None, 2)
    source = put(database, alice, "source", 7)
    database.run(copying.copy, alice, source, CopyTarget(folder, "file", replace=True), LIMITS, 2)
    events = database.run(lambda: list(Event.select().where(Event.kind == "versions.ended").order_by(Event.event_id)))
    assert [(event.account_id, event.message) for event in events] == [
        (
            alice.account_id,
            "previous versions of /folder/file were deleted to stay within the version limit (1 in total)",
        )
    ] * 3
    assert [json.loads(event.details) for event in events] == [
        {"path": "/folder/file", "file_id": file_id, "versions": 1, "bytes": size, "by": ""} for size in (1, 2, 3)
    ]
    overwrite_as_guest(database, bob, alice)
    assert database.events("versions.ended") == 3 + 1, "of what another's writing ended too"


def test_lowering_version_limit_prunes_previous_versions(database: Meta, alice: Caller, bob: Caller) -> None:
    many, few = put(database, alice, "many", 1, 2, 3, 4), put(database, alice, "few", 1, 2)
    trashed, purged = put(database, bob, "trashed", 1, 2, 3, 4), put(database, bob, "purged", 1, 2, 3, 4)
    folder = database.mkdir(bob, "folder")
    database.run(changes.trash, bob, trashed)
    database.run(changes.move, bob, purged, MoveTarget(folder), LIMITS)
    over_limit, _ = database.read(versions.find_over_limit, "", 2, 100)
    assert {file_id for file_id, _ in over_limit} == {many, trashed, purged}
    database.run(changes.purge, bob, folder)  # between the search and the pruning
    assert database.run(versions.prune_over_limit, over_limit, 2) == 2
    assert counted_sizes(database, many) == {3: 3, 4: 4}
    assert counted_sizes(database, few) == {1: 1, 2: 2}
    assert counted_sizes(database, trashed) == {3: 3, 4: 4}
    assert (database.used(alice.account_id), database.used(bob.account_id)) == ((10, 0), (7, 0))
    assert database.events("versions.ended") == 2
    database.check_consistency(alice, bob)
    assert database.run(versions.prune_over_limit, over_limit, 2) == 0


@pytest.mark.lengthy
@pytest.mark.parametrize("at_once", [1, 3, 4])
def test_lower_version_limit_reaches_all_files_over_several_runs(
    database: Meta, alice: Caller, monkeypatch: pytest.MonkeyPatch, at_once: int
) -> None:
    monkeypatch.setattr("cloudgrpc.gateway.actions.files.versions.EXAMINED_AT_ONCE", at_once)
    file_ids = sorted(put(database, alice, name, 1, 2, 3, 4) for name in "abc")
    maintenance = FileVersions(database.database, config.Drive(keep_versions=2))
    asyncio.run(maintenance.prune_excess())
    assert [len(counted_sizes(database, file_id)) for file_id in file_ids] == [2, 4, 4]
    for _ in range(5):  # each file's deleted versions may take up a run too
        asyncio.run(maintenance.prune_excess())
    assert [len(counted_sizes(database, file_id)) for file_id in file_ids] == [2, 2, 2]
    database.check_consistency(alice)
