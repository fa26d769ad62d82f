"""Test rewinds and restores to before a folder transfer."""

from __future__ import annotations

import asyncio
import io

import pytest

from cloudgrpc.errors import FolderTransferRunning, Missing
from cloudgrpc.gateway.meta.backups import restored_access, revocation_replay
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.files import changes, rewinding, tree
from cloudgrpc.gateway.meta.links import links
from cloudgrpc.gateway.meta.sharing import folder_offers, folder_transfers, sharing
from support.metadata.backup_keys import add_backup_key
from support.metadata.backups import another_database, back_up, find_faults, journal_records, restore
from support.metadata.meta_database import LIMITS

pytestmark = pytest.mark.quick


def rewind(database, person, folder_id, moment):
    """Run a rewind, and return the paths that its preview said it would change."""
    job = database.read(rewinding.prepare_job, person, folder_id, moment)
    previewed, _, _ = database.read(rewinding.preview, job)
    plan = database.read(rewinding.plan, job)
    database.run(rewinding.apply_steps, plan, plan.steps, LIMITS)
    database.run(rewinding.finish, job, is_complete=True)
    return sorted(change.path for change in previewed if change.action not in {"lost", "backup"})


@pytest.mark.parametrize("is_purged", [False, True])
def test_rewind_does_not_bring_original_back_to_former_owner(office, database, is_purged):
    owner = office.owner
    deleted = database.put(owner, "deleted.txt", 1, parent_id=office.clients)
    moment = database.run(now)
    database.run(changes.trash, owner, deleted)
    database.put(owner, "quote.txt", 5, parent_id=office.mbarga)
    database.put(owner, "mistake.txt", 1)
    office.transfer()
    if is_purged:
        database.run(changes.purge, owner, office.clients)

    assert rewind(database, owner, "", moment) == ["/mistake.txt"]
    with pytest.raises(Missing):
        office.find(owner, "Office/Clients")


@pytest.mark.parametrize(("is_whole_drive", "is_backup"), [(False, False), (True, False), (True, True)])
def test_rewind_returns_received_folder_to_how_it_arrived(office, database, is_whole_drive, is_backup):
    editor = office.editor
    if is_backup:
        database.run(changes.purge, office.owner, office.quote)
        database.put(add_backup_key(database, office.owner), "quote.txt", 100, parent_id=office.mbarga)
    own = database.put(editor, "own.txt", 1)
    before = database.run(now)
    folder_id = office.transfer().entry_id
    arrived = office.find(editor, "Clients/Mbarga/quote.txt")
    database.put(editor, "quote.txt", 5, parent_id=arrived.parent_id)
    database.run(changes.move, editor, arrived.entry_id, changes.MoveTarget(folder_id, "quote.locked"), LIMITS)
    database.run(changes.move, editor, own, changes.MoveTarget(folder_id, "own.txt"), LIMITS)
    database.put(office.owner, "ransom.txt", 1, parent_id=folder_id)

    top_id = "" if is_whole_drive else folder_id
    previewed, _, _ = database.read(rewinding.preview, database.read(rewinding.prepare_job, editor, top_id, before))
    assert {change.received_path for change in previewed if change.action != "backup"} == {"/Clients"}
    assert set(rewind(database, editor, top_id, before)) == {
        "/Clients/Mbarga/quote.txt",
        "/Clients/ransom.txt",
        "/own.txt",
    }
    assert office.find(office.viewer, "Mbarga/quote.txt", folder_id).version_id == arrived.version_id
    assert office.find(editor, "own.txt")
    rewind(database, editor, "", moment=None)
    assert office.find(editor, "Clients/quote.locked")


@pytest.mark.parametrize("fate", ["trashed", "purged", "passed on"])
def test_rewind_brings_received_folder_back_only_from_trash(office, database, fate):
    editor = office.editor
    before = database.run(now)
    folder_id = office.transfer().entry_id
    database.put(editor, "quote.txt", 5, parent_id=office.find(editor, "Clients/Mbarga").entry_id)
    if fate == "passed on":
        offered = database.run(folder_transfers.offer, editor, folder_id, office.owner.email, "")
        office.accept(offered.offer.offer_id, person=office.owner)
    else:
        database.run(changes.trash if fate == "trashed" else changes.purge, editor, folder_id)
    assert rewind(database, editor, "", before) == (
        ["/Clients", "/Clients/Mbarga/quote.txt"] if fate == "trashed" else []
    )


def test_rewind_waits_for_running_transfer(office, database):
    moment = database.run(now)
    database.put(office.owner, "quote.txt", 5, parent_id=office.mbarga)
    with office.transferring(), pytest.raises(FolderTransferRunning):
        rewind(database, office.owner, "", moment)


@pytest.mark.lengthy
@pytest.mark.parametrize("source", ["journal", "later backup"])
def test_restore_to_before_transfer_keeps_later_revocations_and_suspends_links(
    office, database, request, tmp_path, source
):
    owner, editor = office.owner, office.editor
    demoted = office.add_member(office.mbarga, "write")
    public, disabled = office.link(office.clients), office.link(office.mbarga)
    file_request = office.link(office.mbarga, access="drop")
    office.link(office.clients, access="join_read")
    taken_down = office.link(database.put(owner, "fraud.txt", 9, parent_id=office.clients))
    offer_id = office.offer()
    data = back_up(database)

    office.accept(offer_id)
    mbarga = office.find(editor, "Clients/Mbarga").entry_id
    database.run(changes.trash, editor, office.find(editor, "quote.txt", mbarga).entry_id)
    database.run(sharing.unshare, editor, office.viewer_share)
    database.run(sharing.share, editor, mbarga, demoted.email, sharing.Terms("read", None))
    database.run(links.disable, editor, disabled)
    office.moderate(taken_down, "take_down")
    records = journal_records(database)
    later = restored_access.read_later_backup(io.BytesIO(back_up(database)))

    with another_database(request, "postgres" if database.is_postgres else "sqlite", tmp_path) as restored:
        restore(restored, data)
        if source == "journal":
            restored.run(revocation_replay.replay, records)
            assert restored.read(tree.resolve_entry, editor, office.clients).permission == "write"
        else:
            restored.run(restored_access.apply_later_backup, later, "boss")
        assert restored.read(tree.resolve_entry, owner, office.quote).is_own
        assert office.link_states(owner, restored) == {
            public: "suspended",
            file_request: "suspended",
            taken_down: "taken_down",
        }
        assert (owner.account_id, 9) in restored.rows("SELECT account_id, size_bytes FROM taken_down")
        assert restored.read(tree.resolve_entry, demoted, office.quote).permission == "read"
        with pytest.raises(Missing):
            restored.read(tree.resolve_entry, office.viewer, office.quote)
        assert restored.read(folder_offers.list_pending, editor) == []
        assert not find_faults(restored)


@pytest.mark.lengthy
def test_restore_keeps_takedown_when_new_owner_is_newer_than_backup(office, database, request, tmp_path):
    owner = office.owner
    link_id = office.link(database.put(owner, "fraud.txt", 9, parent_id=office.clients))
    data = back_up(database)

    newcomer = office.add_member(office.clients, "write")
    office.accept(office.offer(recipient=newcomer), person=newcomer)
    office.moderate(link_id, "take_down")
    records = journal_records(database)

    with another_database(request, "postgres" if database.is_postgres else "sqlite", tmp_path) as restored:
        restore(restored, data)
        restored.run(revocation_replay.replay, records)
        assert office.link_states(owner, restored) == {link_id: "taken_down"}
        assert restored.rows("SELECT account_id, size_bytes FROM taken_down") == [(owner.account_id, 9)]
        assert not find_faults(restored)


@pytest.mark.lengthy
@pytest.mark.parametrize("path", ["Clients", "Clients/Mbarga"])
def test_restore_does_not_readmit_recipient_who_passed_folder_on_and_was_removed(
    office, database, request, tmp_path, path
):
    owner, editor = office.owner, office.editor
    other = database.mkdir(owner, "Other")
    office.share(other, editor, "write")
    data = back_up(database)

    office.transfer()
    office.accept(office.offer(other))
    # The retired shares must survive a replay too.
    transferred = journal_records(database)
    database.sql("DELETE FROM retired_share")
    database.run(revocation_replay.replay, transferred)
    offered = database.run(folder_transfers.offer, editor, office.find(editor, path).entry_id, owner.email, "")
    returned = office.accept(offered.offer.offer_id, person=owner)
    database.run(sharing.unshare_with, owner, returned.entry_id, editor.email)
    records = journal_records(database)

    with another_database(request, "postgres" if database.is_postgres else "sqlite", tmp_path) as restored:
        restore(restored, data)
        restored.run(revocation_replay.replay, records)
        with pytest.raises(Missing):
            restored.read(tree.resolve_entry, editor, office.quote)
        assert restored.read(tree.resolve_entry, editor, other).permission == "write"


@pytest.mark.lengthy
def test_restore_does_not_bring_back_share_that_transfer_ended(office, database, request, tmp_path):
    blocked = office.add_member(office.clients)
    database.run(sharing.respond, office.editor, blocked.email, "block")
    data = back_up(database)

    office.transfer()
    records = journal_records(database)

    with another_database(request, "postgres" if database.is_postgres else "sqlite", tmp_path) as restored:
        restore(restored, data)
        restored.run(revocation_replay.replay, records)
        with pytest.raises(Missing):
            restored.read(tree.resolve_entry, blocked, office.quote)
        assert restored.read(tree.resolve_entry, office.viewer, office.quote).permission == "read"


def test_replay_deletes_withdrawn_offer_from_rolled_back_database(office, database):
    offer_id = office.offer()
    database.sql("CREATE TABLE earlier_offer AS SELECT * FROM folder_offer")
    asyncio.run(office.actions.answer(office.owner, offer_id, "withdraw", ""))
    records = journal_records(database)
    database.sql("INSERT INTO folder_offer SELECT * FROM earlier_offer")
    database.sql("DROP TABLE earlier_offer")
    database.sql("DELETE FROM revocation")
    assert office.offer_ids(office.editor) == [offer_id]

    database.run(revocation_replay.replay, records)
    assert office.offer_ids(office.editor) == []
