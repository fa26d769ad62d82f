"""Test what a folder transfer does to files and access, and what can happen while it runs."""

from __future__ import annotations

import asyncio
from functools import partial

import pytest

from cloudgrpc.core.accounts.access_keys import AccessKeyOptions
from cloudgrpc.errors import (
    ContentTakenDown,
    CopyInterrupted,
    FolderOfferUnknown,
    FolderTransferRunning,
    InvitationStopped,
    LinkEnded,
    Missing,
    QuotaExceeded,
    ShareUnknown,
)
from cloudgrpc.gateway.meta.accounts import access_keys, account_admin, accounts, closed_accounts
from cloudgrpc.gateway.meta.accounts.overcommit import OvercommitPolicy
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.files import auto_free, changes, copying, favourites, files, folder_copies, trash, tree
from cloudgrpc.gateway.meta.links import access_check, albums, invitation_links, links, reports, visits
from cloudgrpc.gateway.meta.photos import hidden_photos, timeline
from cloudgrpc.gateway.meta.sharing import contacts, folder_offers, folder_transfers, sharing
from cloudgrpc.gateway.meta.transfers import revoked_uploads
from cloudgrpc.gateway.meta.webdav import properties
from photos.test_received_photos_meta import list_searchable, receive
from support.metadata.meta_database import HOUR, LIMITS, put_file, session, visitor
from support.metadata.office import HANDOVER, LINK_POLICY

pytestmark = pytest.mark.quick


def erase(office, person):
    office.db.run(account_admin.remove, person.email, person.email, "boss", visitor(), is_permanent=True)
    office.db.sweep()
    office.db.sql(f"DELETE FROM account WHERE account_id = '{person.account_id}'")


def test_transfer_moves_newest_versions_with_authors_and_shares_chunks(office, database):
    owner, editor = office.owner, office.editor
    author = office.add_member(office.clients, "write")
    database.put(author, "quote.txt", 30, parent_id=office.mbarga)
    database.run(favourites.mark, office.viewer, office.quote, is_favourite=True)
    database.run(properties.change, office.quote, {"{urn:x}colour": "<colour/>"})
    database.run(changes.trash, owner, database.put(owner, "deleted.txt", 5, parent_id=office.clients))
    dates = "SELECT made_by, version.created_at, modified_at FROM entry JOIN version USING (version_id) WHERE entry."
    before = database.rows(f"{dates}entry_id = '{office.quote}'")

    offer_id = office.offer()
    folder = office.accept(offer_id)

    quote = office.find(editor, "/Clients/Mbarga/quote.txt")
    assert quote.is_own
    assert database.rows(f"{dates}entry_id = '{quote.entry_id}'") == before
    assert before[0][0] == author.email
    assert set(database.chunks_of(quote.entry_id)) < set(database.chunks_of(office.quote))
    assert (database.used(editor.account_id), database.used(owner.account_id)) == ((30, 0), (135, 0))
    assert database.read(favourites.filter_ids, office.viewer, [quote.entry_id]) == {quote.entry_id}
    assert database.read(properties.load, quote.entry_id) == {"{urn:x}colour": "<colour/>"}
    assert database.read(tree.find_trashed_root, owner, office.quote) == office.clients
    assert office.received(owner) == [(editor.email, "Clients", "write")]
    assert office.accept(offer_id) == folder, "a retry must return the same folder"
    database.check_consistency(owner, editor)


def test_transfer_keeps_ids_and_terms_of_shares_and_links(office, database):
    inner = database.enroll()
    office.share(office.mbarga, inner, "write", until_at=database.run(now) + HOUR)
    office.share(office.quote, office.viewer, "write")
    office.share(office.mbarga, office.editor)
    suspended = office.add_member(office.clients)
    database.sql(f"UPDATE share SET is_suspended = TRUE WHERE email = '{suspended.email}'")
    public = office.link(office.quote, password_hash="secret", max_downloads=3, until_at=database.run(now) + HOUR)
    request, expired, paused = (office.link(office.mbarga, access=access) for access in ("drop", "read", "read"))
    database.sql(f"UPDATE link SET until_at = 1 WHERE link_id = '{expired}'")
    database.sql(f"UPDATE link SET is_suspended = TRUE WHERE link_id = '{paused}'")
    others = f"email NOT IN ('{office.owner.email}', '{office.editor.email}')"
    queries = (
        f"SELECT share_id, email, permission, until_at, is_suspended FROM share WHERE {others} ORDER BY 1",
        "SELECT link_id, digest, access, password_hash, max_downloads, until_at FROM link ORDER BY 1",
    )
    before = [database.rows(query) for query in queries]

    office.transfer()

    new_owner = office.editor
    assert [database.rows(query) for query in queries] == before
    assert office.link_states(new_owner) == {
        public: "active",
        request: "active",
        expired: "expired",
        paused: "suspended",
    }
    assert (
        database.read(visits.find, public).guest.root_id == office.find(new_owner, "Clients/Mbarga/quote.txt").entry_id
    )
    assert office.received(inner) == [(new_owner.email, "Mbarga", "write")]
    assert office.received(office.viewer) == [
        (new_owner.email, "Clients", "read"),
        (new_owner.email, "quote.txt", "write"),
    ]
    assert office.received(suspended) == office.received(new_owner) == []
    assert database.rows(f"SELECT 1 FROM share WHERE email = '{new_owner.email}'") == []
    assert office.notifications(inner) == ["shared_folder_transferred"]
    assert "Clients" not in str(database.rows(f"SELECT facts FROM notice WHERE email = '{inner.email}'"))


def test_original_restored_from_trash_has_no_shares_links_or_keys(office, database):
    owner = office.owner
    above = office.add_member(office.parent)
    invitation, _ = office.link(office.clients, access="join_write"), office.link(office.mbarga)
    album_link = office.link(album_id=database.run(albums.create, owner, "Best", [office.quote]).album_id)
    for name, folder in (("inside", ("Office", "Clients", "Mbarga")), ("wider", ("Office",))):
        database.run(access_keys.create, owner.email, AccessKeyOptions(name, folder), name, LIMITS)

    folder = office.transfer()

    for person in (above, database.read(visits.find, album_link).guest):
        for entry_id in (office.quote, folder.entry_id):
            with pytest.raises(Missing):
                database.read(tree.resolve_entry, person, entry_id)
    assert office.notifications(above) == ["folder_left_share"]
    with pytest.raises(LinkEnded):
        database.run(invitation_links.join, above, invitation)
    assert database.rows("SELECT name FROM access_key") == [("wider",)]

    database.run(trash.restore, owner, office.clients, trash.RestoreTarget(""), LIMITS)
    assert list(office.link_states(owner)) == [album_link]
    for member in (office.editor, office.viewer):
        with pytest.raises(Missing):
            database.read(tree.resolve_entry, member, office.quote)


def test_original_restored_from_trash_does_not_return_to_albums_or_their_links(office, database):
    owner = office.owner
    outside = database.put(owner, "outside.txt", 1, parent_id=office.parent)
    members = [office.clients, office.mbarga, office.quote, outside]
    # An album without a name is the selection behind a link to several items.
    album_ids = [database.run(albums.create, owner, name, members).album_id for name in ("Best", "")]
    link_ids = [office.link(album_id=album_id) for album_id in album_ids]

    office.transfer()
    database.run(trash.restore, owner, office.clients, trash.RestoreTarget(""), LIMITS)

    for link_id in link_ids:
        guest = database.read(visits.find, link_id).guest
        assert database.read(tree.resolve_entry, guest, outside)
        with pytest.raises(Missing):
            database.read(tree.resolve_entry, guest, office.quote)
    assert database.rows("SELECT entry_id FROM album_member") == [(outside,)] * 2


def test_next_holder_of_former_owners_address_gets_no_access_after_account_is_closed(office, database):
    owner = office.owner
    folder = office.transfer()
    database.run(closed_accounts.close, owner, database.verify_email(owner.email), -HOUR, visitor())
    assert database.run(closed_accounts.remove, owner.account_id)

    proof, policy = database.verify_email(owner.email), OvercommitPolicy(100, 1, 1.0)
    newcomer = database.run(accounts.enroll, owner.email, "Newcomer", proof, session(), policy)

    with pytest.raises(Missing):
        database.read(tree.resolve_entry, newcomer, folder.entry_id)
    assert database.read(tree.resolve_entry, office.viewer, folder.entry_id)


def test_old_path_is_kept_for_sync_apps_without_saying_that_access_ended(office, database):
    database.run(access_keys.create, office.viewer.email, AccessKeyOptions("laptop"), "digest", LIMITS)
    database.sql("UPDATE access_key SET client = 'mirall/3.16', last_used_at = 1")
    folder = office.transfer()
    asyncio.run(office.actions._sharing.delete_expired())
    for member in (office.viewer, office.editor):
        assert [(one.owner, one.name) for one in database.read(sharing.list_ended, member)] == [
            (office.owner.email, "Clients")
        ]
    assert office.notifications(office.viewer) == ["shared_folder_transferred"]

    database.run(sharing.unshare_with, office.editor, folder.entry_id, office.viewer.email)
    assert len(database.read(sharing.list_ended, office.viewer)) == 2, "the new path needs a tombstone too"


def test_blocks_survive_transfer_in_both_directions(office, database):
    blocked, blocker = office.add_member(office.clients, "write"), office.add_member(office.clients)
    pending = database.enroll()
    database.run(sharing.share, office.owner, office.clients, pending.email, sharing.Terms("read", None))
    database.run(sharing.respond, office.editor, blocked.email, "block")
    database.run(sharing.respond, blocker, office.editor.email, "block")

    folder = office.transfer()

    with pytest.raises(Missing):
        database.read(tree.resolve_entry, blocked, folder.entry_id)
    assert database.read(contacts.list_blocked, office.editor.email) == [blocked.email]
    for person in (blocked, blocker, pending):
        assert office.received(person) == office.notifications(person) == []


def test_folder_that_does_not_fit_changes_nothing(office, database):
    database.sql(f"UPDATE account SET quota_bytes = 99 WHERE account_id = '{office.editor.account_id}'")
    offer_id = office.offer()
    destination = office.preview(office.editor).destination
    assert (destination.fits, destination.free_bytes) == (False, 99)
    before = database.digest()
    with pytest.raises(QuotaExceeded):
        office.accept(offer_id)
    assert database.digest() == before

    database.sql(f"UPDATE account SET quota_bytes = 100 WHERE account_id = '{office.editor.account_id}'")
    assert office.preview(office.editor).destination.fits
    office.accept(offer_id)


def test_auto_free_deletes_nothing_for_transfer_that_fails(office, database):
    editor = office.editor
    database.run(changes.trash, editor, database.put(editor, "old.txt", 50))
    database.run(auto_free.set_enabled, editor, is_on=True)
    database.sql(f"UPDATE account SET quota_bytes = 99 WHERE account_id = '{editor.account_id}'")
    offer_id = office.offer()
    before = database.digest()
    with pytest.raises(QuotaExceeded):
        office.accept(offer_id)
    assert database.digest() == before

    # The folder would fit without the trash, but then the quota is lowered while it's being copied.
    database.sql(f"UPDATE account SET quota_bytes = 100 WHERE account_id = '{editor.account_id}'")
    run, draft = office.copy_without_finishing(offer_id)
    database.sql(f"UPDATE account SET quota_bytes = 99 WHERE account_id = '{editor.account_id}'")
    with pytest.raises(QuotaExceeded):
        database.run(folder_transfers.finish, run, LIMITS, HANDOVER, draft)
    database.run(folder_copies.discard, draft.top_id)
    database.sweep()
    assert database.used(editor.account_id) == (50, 0)


@pytest.mark.parametrize("name", ["Clients", "shared"])
def test_folder_is_numbered_if_recipient_uses_its_name(office, database, name):
    database.mkdir(office.editor, "Clients")
    database.run(changes.move, office.owner, office.clients, changes.MoveTarget(None, name), LIMITS)
    offer_id = office.offer()
    assert office.preview(office.editor).destination.name == f"{name} (2)"
    assert office.accept(offer_id).path == f"/{name} (2)"


def test_folder_can_be_transferred_back(office):
    folder = office.transfer()
    offered = office.db.run(folder_transfers.offer, office.editor, folder.entry_id, office.owner.email, "")
    office.accept(offered.offer.offer_id, person=office.owner)
    # The first name still belongs to the tombstone.
    assert office.received(office.viewer) == [(office.owner.email, "Clients (2)", "read")]
    office.db.check_consistency(office.owner, office.editor)


def test_hidden_photos_stay_out_of_new_owners_timeline(office, database):
    owner = office.owner
    for name in ("Marked", "@eaDir", "Scans"):
        folder_id = database.mkdir(owner, name, office.clients)
        database.put(owner, f"{name}.jpg", 10, parent_id=folder_id)
    database.run(
        hidden_photos.set_hidden, owner, [office.find(owner, "Marked", office.clients).entry_id], is_hidden=True
    )
    database.put(owner, ".nomedia", 1, parent_id=folder_id)
    database.put(owner, "shown.jpg", 10, parent_id=office.clients)
    private = database.mkdir(owner, "Private")
    database.put(owner, ".nomedia", 1, parent_id=private)
    inner = database.mkdir(owner, "Inner", private)
    database.put(owner, "inner.jpg", 10, parent_id=inner)
    office.share(inner, office.editor, "write")

    office.transfer()
    office.accept(office.offer(inner))

    assert sum(count for _, count in database.read(timeline.list_months, office.editor, timeline.PhotoFilter())) == 1


def test_takedown_outlives_transfer_and_former_owner_until_admin_lifts_it(office, database):
    taken_down, folder_link = office.link(office.quote), office.link(office.clients)
    office.moderate(taken_down, "take_down")
    office.transfer()
    erase(office, office.owner)

    quote = database.read(
        files.find_file, office.editor, office.find(office.editor, "Clients/Mbarga/quote.txt").entry_id
    )
    guest = database.read(visits.find, folder_link).guest
    assert office.link_states(office.editor)[taken_down] == "taken_down"
    with pytest.raises(ContentTakenDown):
        database.read(access_check.authorise, guest, quote)
    office.moderate(taken_down, "restore")
    database.read(access_check.authorise, guest, quote)


def test_takedown_from_link_outside_folder_can_be_lifted_after_former_owner_is_erased(office, database):
    taken_down = office.link(database.put(office.owner, "private name.txt", 100))
    folder_link = office.link(office.clients)
    office.moderate(taken_down, "take_down")
    office.transfer()
    erase(office, office.owner)

    quote_id = office.find(office.editor, "Clients/Mbarga/quote.txt").entry_id
    quote = database.read(files.find_file, office.editor, quote_id)
    guest = database.read(visits.find, folder_link).guest
    with pytest.raises(ContentTakenDown):
        database.read(access_check.authorise, guest, quote)
    listed = database.read(reports.list_reports, office.editor.email)
    assert [(one.report.link_id, one.report.name) for one in listed] == [(taken_down, "/Clients/Mbarga/quote.txt")]
    office.moderate(taken_down, "restore")
    database.read(access_check.authorise, guest, quote)


@pytest.mark.parametrize("is_erased", [False, True])
def test_report_from_before_transfer_can_still_be_taken_down(office, database, is_erased):
    link_id = office.link(office.clients)
    database.run(reports.add, link_id, "/Mbarga/quote.txt", "fraud", [])
    office.transfer()
    if is_erased:
        database.run(account_admin.remove, office.owner.email, office.owner.email, "boss", visitor(), is_permanent=True)
    office.moderate(link_id, "take_down")
    assert database.rows("SELECT account_id, size_bytes FROM taken_down") == [(office.editor.account_id, 100)]


def test_links_that_admin_suspended_cannot_be_resumed_by_new_owner(office, database):
    link_id, invitation = office.link(office.clients), office.link(office.clients, access="join_read")
    guest = database.enroll()
    database.run(invitation_links.join, guest, invitation)
    office.moderate(link_id, "suspend")
    folder = office.transfer()

    database.run(links.change, office.editor, link_id, {"label": "mine"}, LINK_POLICY)
    assert office.link_states(office.editor) == {link_id: "taken_down"}
    with pytest.raises(InvitationStopped):
        database.read(access_check.get_archive_payers, guest, [folder.entry_id])
    office.moderate(link_id, "restore")
    assert office.link_states(office.editor) == {link_id: "active"}


def test_running_transfer_rejects_changes_but_keeps_uploads_open(office, database):
    owner, editor = office.owner, office.editor
    outside = database.put(owner, "outside.txt", 1)
    deleted = database.put(owner, "deleted.txt", 1, parent_id=office.clients)
    database.put(owner, "quote.txt", 7, parent_id=office.mbarga)
    link_id = office.link(office.clients, password_hash="secret")
    invitation = office.link(office.clients, access="join_read")
    database.run(changes.trash, owner, deleted)
    upload_id = database.begin(editor, "late.txt", 0, parent_id=office.clients)
    inner_offer_id = office.offer(office.mbarga)
    stranger = database.enroll()
    attempts = [
        partial(put_file, editor, "new.txt", 1, parent_id=office.mbarga),
        partial(changes.make_folder, editor, office.clients, "New", LIMITS),
        partial(changes.move, owner, office.quote, changes.MoveTarget(""), LIMITS),
        partial(changes.move, owner, outside, changes.MoveTarget(office.mbarga), LIMITS),
        partial(changes.move, owner, office.clients, changes.MoveTarget(None, "Renamed"), LIMITS),
        partial(copying.copy, owner, outside, copying.CopyTarget(office.clients), LIMITS, 10),
        partial(changes.trash, editor, office.quote),
        partial(changes.purge, owner, office.clients),
        partial(trash.restore, owner, deleted, trash.RestoreTarget(None), LIMITS),
        partial(sharing.share, owner, office.mbarga, stranger.email, sharing.Terms("read", None)),
        partial(sharing.share, owner, office.clients, office.viewer.email, sharing.Terms("write", None)),
        partial(invitation_links.join, stranger, invitation),
        partial(links.create, owner, links.LinkTarget(office.quote), {}, LINK_POLICY, digest="", sealed_token=""),
        partial(links.change, owner, link_id, {"password_hash": ""}, LINK_POLICY),
        partial(folder_transfers.begin, editor, inner_offer_id, ""),
    ]
    with office.transferring() as offer_id:
        for attempt in [*attempts, partial(folder_transfers.begin, editor, offer_id, "")]:
            with pytest.raises(FolderTransferRunning):
                database.run(attempt)
        with pytest.raises(FolderTransferRunning):
            database.commit(upload_id)
        database.run(revoked_uploads.clean_up, owner.account_id)
        assert database.rows(f"SELECT state FROM upload WHERE upload_id = '{upload_id}'") == [("open",)]
        database.put(owner, "elsewhere.txt", 1, parent_id=office.parent)
        assert database.read(files.find_file, editor, office.quote).size_bytes == 7
    database.put(owner, "new.txt", 1, parent_id=office.find(editor, "Clients").entry_id)


def test_access_removed_during_transfer_stays_removed(office, database):
    demoted = office.add_member(office.clients, "write")
    disabled, protected = office.link(office.clients), office.link(office.quote)
    with office.transferring():
        database.run(sharing.unshare, office.owner, office.viewer_share)
        office.share(office.clients, demoted, "read")
        database.run(links.disable, office.owner, disabled)
        database.run(links.change, office.owner, protected, {"password_hash": "new"}, LINK_POLICY)
    assert office.received(office.viewer) == []
    assert office.received(demoted) == [(office.editor.email, "Clients", "read")]
    assert database.rows("SELECT link_id, password_hash FROM link") == [(protected, "new")]


@pytest.mark.parametrize("cause", ["recipient removed", "withdrawn", "parent deleted"])
def test_transfer_stops_if_offer_ends_while_it_runs(office, database, cause):
    offer_id = office.offer()
    run, draft = office.copy_without_finishing(offer_id)
    if cause == "recipient removed":
        database.run(sharing.unshare, office.owner, office.editor_share)
    elif cause == "withdrawn":
        database.run(folder_offers.withdraw, office.owner.account_id, offer_id)
    else:
        database.run(changes.trash, office.owner, office.parent)
    with pytest.raises(FolderOfferUnknown):
        database.run(folder_transfers.finish, run, LIMITS, HANDOVER, draft)


def test_crash_between_steps_leaves_old_state_and_offer_can_be_accepted_again(office, database):
    offer_id = office.offer()
    run, draft = office.copy_without_finishing(offer_id)
    assert office.received(office.viewer) == [(office.owner.email, "Clients", "read")]
    with pytest.raises(Missing):
        office.find(office.editor, "Clients")

    database.age("folder_offer", "running_until_at", folder_copies.ABANDONED_US)
    stranger = office.add_member(office.clients)
    # A gateway that was only stalled must not hand over a share that the recipient never saw.
    with pytest.raises(CopyInterrupted):
        database.run(folder_transfers.finish, run, LIMITS, HANDOVER, draft)

    database.age("job", "due_at", folder_copies.ABANDONED_US)
    asyncio.run(office.actions._large_operations.round())
    assert database.used(office.editor.account_id) == (0, 0)
    office.accept(offer_id)
    assert office.received(stranger) == [(office.editor.email, "Clients", "read")]
    database.check_consistency(office.owner, office.editor)


@pytest.mark.both_databases
def test_concurrent_accepts_start_one_transfer(office, database):
    accept = partial(folder_transfers.begin, office.editor, office.offer(), "")
    outcomes = database.race([accept] * 3)
    assert sorted(type(outcome).__name__ for outcome in outcomes) == [
        "FolderTransferRun",
        *["FolderTransferRunning"] * 2,
    ]


def test_removal_that_was_planned_before_transfer_is_not_reported_as_done(office, database):
    office.transfer()
    with pytest.raises(ShareUnknown):
        database.run(sharing.unshare_many, office.owner, [office.viewer_share])


def test_transfer_revokes_every_key_and_invitation_at_or_below_the_folder(office, database):
    for entry_id, path in ((office.clients, ("Office", "Clients")), (office.mbarga, ("Office", "Clients", "Mbarga"))):
        for access in ("join_read", "join_write"):
            office.link(entry_id, access=access)
            options = AccessKeyOptions(f"{path[-1]} {access}", path, is_read_only=access == "join_read")
            database.run(access_keys.create, office.owner.email, options, options.name, LIMITS)

    office.transfer()

    assert database.rows("SELECT name FROM access_key") == []
    assert office.link_states(office.owner) == {}
    assert database.rows("SELECT 1 FROM link WHERE digest = link_id") == [], "no old URL may work"


def test_photo_from_file_request_stays_searchable_after_transfer(office, database):
    receive(database, office.owner, office.clients)
    office.transfer()
    assert "homework.jpg" in list_searchable(database, office.editor)
