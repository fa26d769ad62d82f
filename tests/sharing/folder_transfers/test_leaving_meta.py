"""Test what others would lose with an account, and what a transfer leaves at the folder's old location."""

from __future__ import annotations

from functools import partial

import pytest

from cloudgrpc.core.accounts.access_keys import AccessKeyOptions
from cloudgrpc.core.accounts.notifications import from_stored
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.files.attributes import NO_ATTRIBUTES
from cloudgrpc.errors import DavRefused, Missing, ShareEnded
from cloudgrpc.gateway.meta.accounts import access_keys, account_admin, closed_accounts, notification_lists
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.files import changes, favourites, file_search, tree
from cloudgrpc.gateway.meta.sharing import dependent_folders, folder_transfers, past_transfers, sharing
from cloudgrpc.gateway.meta.webdav import write_operations
from cloudgrpc.gateway.meta.webdav.path_lookup import DavRequest
from support.metadata.backups import another_database, back_up, restore
from support.metadata.meta_database import LIMITS, visitor
from support.metadata.migrations import backdate_backup

pytestmark = pytest.mark.quick


def list_items(office):
    return [
        (item.kind, item.path) for item in office.db.read(dependent_folders.list_for, office.owner.account_id).items
    ]


def read_notifications(database, person):
    listed = database.read(notification_lists.list_all, person.account_id)
    return "\n".join(str(from_stored(row.kind, row.facts)) for row in listed)


def test_dependent_items_are_what_no_transfer_would_save(office, database):
    owner = office.owner
    budget, deleted = (database.put(owner, name, 1) for name in ("Budget.xlsx", "deleted.txt"))
    for file_id in (budget, deleted, office.quote):
        office.share(file_id, office.editor, "write")
        office.link(file_id)
    database.run(changes.trash, owner, deleted)
    office.link(database.mkdir(owner, "Homework"), access="drop")
    office.link(database.mkdir(owner, "Unused"), access="join_read")
    database.run(
        sharing.share, owner, database.mkdir(owner, "New"), database.enroll().email, sharing.Terms("write", None)
    )
    shared = [("file", "/Budget.xlsx"), ("folder", "/New")]
    assert list_items(office) == [*shared, ("file_request", "/Homework"), ("link", "/Budget.xlsx")]
    database.sql("UPDATE link SET until_at = 1")
    assert list_items(office) == shared


def test_only_current_members_learn_that_disabled_owners_folder_is_unavailable(office, database):
    def is_unavailable(person, entry_id):
        with pytest.raises(Missing) as raised:
            database.read(tree.resolve_entry, person, entry_id)
        return raised.value.facts.get("is_unavailable", False)

    deleted = database.put(office.owner, "deleted.txt", 1, parent_id=office.clients)
    database.run(changes.trash, office.owner, deleted)
    database.run(sharing.unshare, office.owner, office.editor_share)
    database.run(account_admin.disable, office.owner.email, "", "boss", visitor())
    assert is_unavailable(office.viewer, office.clients)
    assert is_unavailable(office.viewer, office.quote)
    assert not is_unavailable(office.viewer, office.parent)
    assert not is_unavailable(office.viewer, deleted)
    assert not is_unavailable(office.editor, office.clients)
    database.sql("UPDATE share SET until_at = 1")
    assert not is_unavailable(office.viewer, office.clients)


def test_disabled_owners_share_is_listed_on_request_and_can_be_left(office, database):
    def list_shares(person):
        shares, _ = database.read(partial(sharing.list_received, with_unavailable=True), person, None, 10)
        return [(share.name, share.is_unavailable) for share in shares]

    stranger = database.enroll()
    database.run(sharing.share, office.owner, office.clients, stranger.email, sharing.Terms("read", None))
    assert list_shares(office.viewer) == list_shares(stranger) == [("Clients", False)]
    database.run(account_admin.disable, office.owner.email, "", "boss", visitor())
    assert list_shares(office.viewer) == list_shares(office.editor) == [("Clients", True)]
    assert office.received(office.viewer) == list_shares(stranger) == []

    database.run(sharing.unshare, office.editor, office.editor_share)
    assert list_shares(office.editor) == []
    database.sql("UPDATE account SET closes_at = 1 WHERE disabled_at IS NOT NULL")
    assert list_shares(office.viewer) == []


def test_bookmark_leads_to_transferred_folder_only_for_those_who_can_open_it(office, database):
    def find(person, folder_id, *names):
        found = database.read(past_transfers.find_new_entry, person, folder_id, names)
        return found and found.entry_id

    inner, above = office.add_member(office.mbarga), office.add_member(office.parent)
    clients = office.transfer().entry_id
    mbarga = office.find(office.editor, "Clients/Mbarga").entry_id
    assert find(office.editor, office.clients) == clients
    assert find(office.owner, "", "Office", "Clients", "Mbarga") == find(inner, office.mbarga) == mbarga
    database.mkdir(office.owner, "Clients", office.parent)
    assert find(office.owner, "", "Office", "Clients", "Mbarga") == mbarga
    assert find(inner, office.quote) == office.find(office.editor, "Clients/Mbarga/quote.txt").entry_id
    assert find(above, office.quote) is None
    assert find(inner, office.clients) is None
    assert find(above, office.parent, "Clients") is None
    assert find(office.viewer, office.clients, "Unknown") is None
    with pytest.raises(Missing):
        office.find(office.viewer, "Mbarga", office.clients)

    database.run(changes.purge, office.owner, office.clients)
    database.sweep()
    offered = database.run(folder_transfers.offer, office.editor, clients, office.owner.email, "")
    returned = office.accept(offered.offer.offer_id, person=office.owner)
    assert find(office.viewer, office.clients) == returned.entry_id


def find_by_bookmarks(database, office):
    """Return where the former owner's bookmarks of the folder's ID and of its path lead."""
    bookmarks = [(office.clients, []), ("", ["Office", "Clients"])]
    folders = [database.read(past_transfers.find_new_entry, office.owner, *bookmark) for bookmark in bookmarks]
    return [folder and folder.entry_id for folder in folders]


def test_bookmarks_work_after_events_have_expired(office, database):
    folder_id = office.transfer().entry_id
    database.sql("DELETE FROM event")
    database.age("folder_transfer", "transferred_at", 400 * DAY_US)
    assert find_by_bookmarks(database, office) == [folder_id, folder_id]


def test_bookmarks_follow_the_latest_transfer_of_a_folder(office, database):
    folder_id = office.transfer().entry_id
    database.sql(
        "INSERT INTO folder_transfer SELECT 'earlier', new_owner_id, former_owner_id, original_id, "
        "original_parent_id, original_name, transferred_at - 1 FROM folder_transfer"
    )
    assert find_by_bookmarks(database, office) == [folder_id, folder_id]


def test_folder_created_over_a_year_after_transfer_is_not_reported_as_unsynced(office, database):
    office.transfer()
    database.age("folder_transfer", "transferred_at", 400 * DAY_US)
    request = DavRequest(office.owner, ("Office", "Clients"), is_by_app=True)
    database.run(write_operations.make_folder, request, NO_ATTRIBUTES, LIMITS)
    database.put(office.owner, "new.txt", 1, parent_id=office.find(office.owner, "Office/Clients").entry_id)
    assert "unsynced" not in read_notifications(database, office.owner)
    assert list_items(office) == []


def test_erasing_former_owner_forgets_folder_name_but_keeps_members_bookmarks(office, database):
    folder_id = office.transfer().entry_id
    database.run(lambda: closed_accounts.erase(Account.get_by_id(office.owner.account_id)))
    database.sweep()
    assert database.rows("SELECT original_parent_id, original_name FROM folder_transfer") == [("", "")]
    assert database.read(past_transfers.find_new_entry, office.viewer, office.clients, []).entry_id == folder_id


@pytest.mark.lengthy
@pytest.mark.parametrize("history", ["complete", "trimmed", "erased"])
def test_restoring_0_9_0_backup_copies_transfers_from_events(office, database, request, tmp_path, history):
    folder_id = office.transfer().entry_id
    if history == "trimmed":
        database.sql(f"DELETE FROM event WHERE account_id = '{office.owner.account_id}'")
    if history == "erased":
        database.run(lambda: closed_accounts.erase(Account.get_by_id(office.owner.account_id)))
    query = "SELECT folder_id, new_owner_id, original_id, original_parent_id, original_name FROM folder_transfer"
    transfers = database.rows(query)
    data = backdate_backup(back_up(database), "0027_places")
    with another_database(request, "postgres" if database.is_postgres else "sqlite", tmp_path / "new") as restored:
        restore(restored, data)
        assert restored.rows(query) == transfers
        if history != "erased":
            restored.sql("DELETE FROM event")
            assert find_by_bookmarks(restored, office) == [folder_id, folder_id]
            assert restored.rows("SELECT former_owner_id FROM folder_transfer") == [(office.owner.account_id,)]


def test_deleting_old_copy_removes_only_that_users_tombstone(office, database):
    def delete(person, *names):
        database.run(write_operations.delete, DavRequest(person, ("shared", *names), is_by_app=True), LIMITS)

    removed = database.enroll()
    database.run(sharing.unshare, office.owner, office.share(office.clients, removed))
    with pytest.raises(ShareEnded):
        delete(removed, office.owner.email, "Clients", "Mbarga")

    folder = office.transfer()
    delete(office.viewer, office.owner.email, "Clients", "Mbarga")
    assert database.read(sharing.list_ended, office.viewer), "other files may have unsynced changes"
    with pytest.raises(DavRefused):
        delete(office.viewer)
    delete(office.viewer, office.owner.email, "Clients")
    assert not database.read(sharing.list_ended, office.viewer)
    assert database.read(sharing.list_ended, office.editor)
    delete(office.editor, office.owner.email)
    assert not database.read(sharing.list_ended, office.editor)
    assert office.find(office.viewer, "Mbarga/quote.txt", folder.entry_id)


def test_unsynced_changes_are_reported_to_former_owner_and_listed(office, database):
    office.transfer()
    for name in ("Other", "Clients"):
        assert "unsynced" not in read_notifications(database, office.owner)
        request = DavRequest(office.owner, ("Office", name), is_by_app=True)
        database.run(write_operations.make_folder, request, NO_ATTRIBUTES, LIMITS)
    assert "your own folder /Office/Clients" in read_notifications(database, office.owner)
    edit = database.put(office.owner, "edit.txt", 1, parent_id=office.find(office.owner, "Office/Clients").entry_id)
    assert list_items(office) == [("unsynced", "/Office/Clients")]
    office.share(office.parent, office.editor, "write")
    assert list_items(office) == [("unsynced", "/Office/Clients")], "transferring the parent wouldn't merge them"
    database.run(changes.trash, office.owner, edit)
    assert list_items(office) == []


def test_transfer_mentions_old_copy_only_to_members_who_sync_a_computer(office, database):
    with_phone = office.add_member(office.clients)
    for member, client in ((office.viewer, "mirall/3.16"), (with_phone, "Nextcloud-android/3.30")):
        database.run(access_keys.create, member.email, AccessKeyOptions("app", is_for_device=True), client, LIMITS)
    database.sql("UPDATE access_key SET client = digest, last_used_at = 1")
    office.transfer()
    assert "your computer" in read_notifications(database, office.viewer)
    assert read_notifications(database, with_phone) == f"Clients now belongs to {office.editor.email}"


def test_search_recent_and_favourites_mark_file_in_public_folder_until_link_expires(office, database):
    def list_marks():
        only_files = file_search.SearchFilter(None, "file", "", None, None)
        found, _ = database.read(file_search.search, office.editor, office.mbarga, only_files, "", 10)
        recent, _ = database.read(file_search.list_recent, office.owner, None, 10)
        starred, _ = database.read(file_search.list_favourites, office.editor, "", 10)
        return [hit.entry.marks for hit in (*found, *recent, *starred) if hit.entry.file_id == office.quote]

    database.run(favourites.mark, office.editor, office.quote, is_favourite=True)
    office.link(office.parent)
    assert list_marks() == [("public",)] * 3
    database.sql("UPDATE link SET until_at = 1")
    assert list_marks() == [()] * 3
