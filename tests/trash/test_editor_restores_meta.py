"""Test that an editor is asked, and the owner notified, when a restore shows something to new readers."""

from __future__ import annotations

import json
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.core.sharing.audience import ReaderCounts
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.files import changes, trash, tree, versions
from cloudgrpc.gateway.meta.sharing import access_reports, sharing
from support.metadata.meta_database import KEEP, LIMITS, Meta
from trash.test_rewind_audiences_meta import ANYWHERE, publish

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.accounts.accounts import Caller

pytestmark = pytest.mark.quick


@pytest.fixture
def office(database: Meta, alice: Caller, bob: Caller) -> str:
    """Alice's folder, which Bob can edit."""
    folder_id = database.mkdir(alice, "office")
    database.run(sharing.share, alice, folder_id, bob.email, sharing.Terms("write", None))
    database.run(sharing.respond, bob, alice.email, "accept")
    return folder_id


def list_emailed_paths(database: Meta, owner: Caller) -> list[str]:
    query = f"SELECT facts FROM notice WHERE kind = 'restored_by_editor' AND email = '{owner.email}'"
    return sorted(json.loads(facts)["path"] for (facts,) in database.rows(query))


def list_unpublished(database: Meta, person: Caller, file_id: str) -> list[int]:
    listed, _ = database.read(versions.list_page, person, file_id, None, 9)
    return [version.version for version in listed if version.is_unpublished]


@pytest.mark.parametrize(("way", "counts"), [("link", (0, 1, 0)), ("invitation", (0, 0, 1)), ("share", (1, 0, 0))])
def test_editor_restore_after_wider_sharing_is_counted_and_reported(
    database: Meta, alice: Caller, bob: Caller, office: str, way: str, counts: tuple[int, int, int]
) -> None:
    file_id = database.put(alice, "salaries", 1, parent_id=office)
    database.run(changes.trash, bob, file_id)
    publish(database, alice, office, way)
    for entry_ids in ([file_id], []):
        gained = database.read(access_reports.preview_restore, bob, entry_ids).gained
        assert (gained.counts, gained.listed) == (ReaderCounts(*counts), [])
    later = database.read(access_reports.preview_restore, bob, [], since_at=database.run(now) + 1)
    assert later.gained.counts == ReaderCounts(0, 0, 0)
    database.run(trash.restore_since, bob, 0, None, 9, LIMITS, reveals=True)
    assert list_emailed_paths(database, alice) == ["/office/salaries"]


def test_editor_restore_for_same_readers_is_not_reported(
    database: Meta, alice: Caller, bob: Caller, office: str
) -> None:
    publish(database, alice, office)
    file_id = database.put(alice, "menu", 1, parent_id=office)
    database.run(changes.trash, bob, file_id)
    database.run(trash.restore, bob, file_id, ANYWHERE, LIMITS)
    assert list_emailed_paths(database, alice) == []


def test_editor_restore_that_revives_link_inside_is_counted_and_reported(
    database: Meta, alice: Caller, bob: Caller, office: str
) -> None:
    folder_id = database.mkdir(alice, "old", office)
    publish(database, alice, database.put(alice, "quote", 1, parent_id=folder_id))
    database.run(changes.trash, bob, folder_id)
    assert database.read(access_reports.preview_restore, bob, [folder_id]).gained.counts.public_links == 1
    database.run(trash.restore, bob, folder_id, ANYWHERE, LIMITS)
    assert list_emailed_paths(database, alice) == ["/office/old"]


def test_editor_restore_into_public_folder_is_counted_and_reported(
    database: Meta, alice: Caller, bob: Caller, office: str
) -> None:
    public_id = database.mkdir(alice, "public", office)
    publish(database, alice, public_id)
    file_id = database.put(alice, "salaries", 1, parent_id=office)
    database.run(changes.trash, bob, file_id)
    assert database.read(access_reports.preview_restore, bob, [file_id], public_id).gained.counts.public_links == 1
    database.run(trash.restore, bob, file_id, trash.RestoreTarget(public_id, reveals=True), LIMITS)
    assert list_emailed_paths(database, alice) == ["/office/public/salaries"]


def test_file_does_not_follow_its_restored_folder_to_new_readers(
    database: Meta, alice: Caller, bob: Caller, office: str
) -> None:
    folder_id = database.mkdir(alice, "team", office)
    file_id = database.put(alice, "salaries", 1, parent_id=folder_id)
    database.run(changes.trash, bob, file_id)
    publish(database, alice, folder_id, "share")
    database.run(changes.trash, bob, folder_id)
    for entry_id in (file_id, folder_id):
        database.run(trash.restore, bob, entry_id, ANYWHERE, LIMITS)
    assert database.read(tree.get_owner_path, file_id) == "/office/salaries"


def test_restore_preview_tells_former_editor_nothing(database: Meta, alice: Caller, bob: Caller, office: str) -> None:
    file_id = database.put(alice, "salaries", 1, parent_id=office)
    database.run(changes.trash, bob, file_id)
    database.run(sharing.unshare_with, alice, office, bob.email)
    publish(database, alice, office)
    assert database.read(access_reports.preview_restore, bob, [file_id]).gained.counts == ReaderCounts(0, 0, 0)


def test_unpublished_version_is_flagged_for_editor_and_its_restore_is_reported(
    database: Meta, alice: Caller, bob: Caller, office: str
) -> None:
    database.put(alice, "plan", 1, parent_id=office)
    file_id = database.put(alice, "plan", 2, parent_id=office)
    publish(database, alice, office)
    database.put(alice, "plan", 3, parent_id=office)
    # The test uploads all have one digest, which would make a restore do nothing.
    database.sql("UPDATE version SET digest = version_id")
    assert list_unpublished(database, bob, file_id) == [1]
    database.run(versions.restore, bob, file_id, 2, None, 9 * KEEP)
    assert list_emailed_paths(database, alice) == []
    database.run(versions.restore, bob, file_id, 1, None, 9 * KEEP, reveals=True)
    assert list_emailed_paths(database, alice) == ["/office/plan"]
    database.run(sharing.share, alice, office, bob.email, sharing.Terms("read", None))
    assert list_unpublished(database, bob, file_id) == []


def test_version_stays_unpublished_when_its_successor_is_deleted(
    database: Meta, alice: Caller, bob: Caller, office: str
) -> None:
    database.put(alice, "plan", 1, parent_id=office)
    file_id = database.put(alice, "plan", 2, parent_id=office)
    publish(database, alice, office)
    database.put(alice, "plan", 3, parent_id=office)
    database.run(versions.delete, alice, file_id, 2)
    assert list_unpublished(database, bob, file_id) == [1]
