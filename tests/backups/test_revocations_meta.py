"""Test that revocations made after a backup are reapplied on restore, from a journal or a later backup."""

from __future__ import annotations

import asyncio
import io
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path

import pytest

from cloudgrpc.client.admin.commands.restored_access import format_revocations
from cloudgrpc.core.accounts.access_keys import AccessKeyOptions
from cloudgrpc.core.accounts.site import SiteSettings
from cloudgrpc.core.backups.revocations import RevocationKind, intersect_link_options
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.files.link_policy import LinkOptions, LinkPolicy
from cloudgrpc.errors import BackupAwaited, RemovedFromFolder
from cloudgrpc.gateway.actions.sharing.sharing import REMOVAL_BATCH_SIZE, ShareManager
from cloudgrpc.gateway.meta import schema
from cloudgrpc.gateway.meta.accounts import access_keys, account_admin, accounts, closed_accounts, invitations, sessions
from cloudgrpc.gateway.meta.accounts.models import Account, Session
from cloudgrpc.gateway.meta.backups import (
    money_replay,
    restore_mode,
    restored_access,
    revocation_replay,
    revocations,
)
from cloudgrpc.gateway.meta.backups.models import Revocation
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.files import changes
from cloudgrpc.gateway.meta.links import albums, invitation_links, links, reports
from cloudgrpc.gateway.meta.links.models import Report, TakenDown
from cloudgrpc.gateway.meta.nodes import certificates
from cloudgrpc.gateway.meta.nodes.models import Certificate
from cloudgrpc.gateway.meta.sharing import contacts, sharing
from support.metadata.backups import another_database, back_up, find_faults, journal_records, read_records, restore
from support.metadata.credentials import add_credentials
from support.metadata.meta_database import LIMITS, session, visitor

pytestmark = pytest.mark.quick

POLICY = LinkPolicy(default_days=0, max_days=0, upload_bytes=1000)
OPEN_TERMS = LinkOptions("upload", "", "", max_downloads=0, max_upload_bytes=1000, notify=False, until_at=None)

# A backup and a journal written by release 0.4.0. In the backup, one member of a folder joined through an invitation
# link, and another was added directly. In the journal, the folder's owner has since redeemed a voucher.
RELEASE_FILES_DIR = Path(__file__).parent / "released"


def make_link(database, person, subject, **terms):
    digest = f"digest {len(database.rows('SELECT 1 FROM link'))}"
    return database.run(links.create, person, subject, terms, POLICY, digest=digest, sealed_token="").link_id


def link_folder(database, person, name, **terms):
    return make_link(database, person, links.LinkTarget(database.mkdir(person, name)), **terms)


def moderate_link(database, link_id, action):
    database.run(
        reports.handle, links.LinkFilter(link_id=link_id), reports.ModerationDecision(action, "phishing"), "boss"
    )


@pytest.fixture
def restored_from(database, request, tmp_path):
    """Return a context manager that restores a backup into a new database of the same engine."""

    @contextmanager
    def restore_into_new(data):
        with another_database(
            request, "postgres" if database.is_postgres else "sqlite", tmp_path / "restored"
        ) as restored:
            restore(restored, data)
            yield restored

    return restore_into_new


@pytest.mark.lengthy
@pytest.mark.parametrize("source", ["journal", "later backup"])
@pytest.mark.both_databases
def test_replay_reapplies_every_kind_of_revocation_in_any_file_order(database, restored_from, source):
    database.add_node("pool")
    alice, bob, disabled, closed, reopened, moved = (database.enroll() for _ in range(6))
    ended, locked, cleared = (link_folder(database, alice, name) for name in ("ended", "locked", "cleared"))
    bad_file = database.put(alice, "bad", 10)
    bad = make_link(database, alice, links.LinkTarget(bad_file))
    bob_link = link_folder(database, bob, "all")
    folders = [database.mkdir(alice, name) for name in ("unshared", "narrowed")]
    shares = [database.run(sharing.share, alice, folder, bob.email, sharing.Terms("write", None)) for folder in folders]
    album_id = database.run(albums.create, alice, "trip", folders).album_id
    make_link(database, alice, links.LinkTarget(album_id=album_id))
    database.run(invitations.invite, ["guest@example.org"], SiteSettings(), "boss", notify=False)
    moderate_link(database, cleared, "take_down")
    database.run(closed_accounts.close, reopened, database.verify_email(reopened.email), DAY_US, visitor())
    data = back_up(database)

    database.run(account_admin.disable, alice.email, "a mistake", "boss", visitor())
    stale = journal_records(database)
    database.run(account_admin.enable, alice.email, "boss", visitor())
    database.run(links.disable, alice, ended)
    database.run(links.change, alice, locked, {"password_hash": "later"}, POLICY)
    moderate_link(database, cleared, "restore")
    moderate_link(database, bad, "take_down")
    moderate_link(database, bob_link, "suspend")
    database.run(sharing.unshare, alice, shares[0])
    database.run(sharing.share, alice, folders[1], bob.email, sharing.Terms("read", None))
    database.run(albums.change, alice, album_id, "", [], folders[:1])
    database.run(account_admin.disable, disabled.email, "fraud", "boss", visitor())
    database.run(closed_accounts.close, closed, database.verify_email(closed.email), DAY_US, visitor())
    database.run(closed_accounts.reopen, reopened, visitor())
    database.run(account_admin.rename, moved.email, "", "new@example.org", "boss", visitor())
    database.run(invitations.revoke, "guest@example.org", "boss")
    stolen = {"serial": "ab", "node_id": "pool", "authority": "a", "issued_at": 1}
    database.run(lambda: Certificate.create(**stolen, expires_at=now() + DAY_US))
    database.run(certificates.revoke, "pool", "boss")

    queries = (
        "SELECT email, closes_at, disabled_reason, are_links_suspended FROM account ORDER BY 1",
        "SELECT link_id, password_hash, is_taken_down FROM link ORDER BY 1",
        "SELECT link_id FROM report WHERE is_taken_down",
        "SELECT share_id, permission FROM share",
        *(f"SELECT * FROM {table}" for table in ("taken_down", "album_member", "invitation", "certificate")),
    )
    expected = [database.rows(query) for query in queries]
    later = journal_records(database) if source == "journal" else read_records(io.BytesIO(back_up(database)))
    with restored_from(data) as restored:
        for records in (later, stale, later):
            restored.run(revocation_replay.replay, records)
            assert [restored.rows(query) for query in queries] == expected
        counts = {"takedown": 2, "account": 5, "link": 5, "share": 2, "album_member": 1, "invitation": 1}
        assert restored.read(revocation_replay.count_replayed) == {**counts, "certificate": 1}
        assert journal_records(restored).rows[TakenDown], "a second loss of the server would undo the takedown"
        assert not find_faults(restored)


def test_member_stays_barred_once_maintenance_has_deleted_their_expired_share(database):
    alice, bob = database.enroll(), database.enroll()
    link_folder(database, alice, "Class", access="join_write")
    database.run(invitation_links.join, bob, "digest 0")
    database.sql("UPDATE share SET until_at = 1")
    assert database.run(sharing.delete_expired, 10) == 1
    with pytest.raises(RemovedFromFolder):
        database.run(invitation_links.join, bob, "digest 0")


@pytest.mark.lengthy
def test_removed_member_stays_barred_after_restore_email_change_and_sweep(database, restored_from):
    alice, bob = database.enroll(), database.enroll()
    link_folder(database, alice, "Class", access="join_write")
    folder_id = database.run(invitation_links.join, bob, "digest 0").folder_id
    data = back_up(database)
    asyncio.run(ShareManager(database.database, SiteSettings()).unshare(alice, "", folder_id, bob.email))
    later = journal_records(database)
    with restored_from(data) as restored:
        restored.run(revocation_replay.replay, later)
        restored.run(account_admin.rename, bob.email, "", "new@example.org", "boss", visitor())
        restored.sql("UPDATE invitation_limit SET recorded_at = 1")
        restored.run(revocations.sweep)
        with pytest.raises(RemovedFromFolder):
            restored.run(invitation_links.join, replace(bob, email="new@example.org"), "digest 0")
        restored.run(changes.purge, alice, folder_id)
        restored.sweep()
        restored.run(revocations.sweep)
        assert not restored.rows("SELECT 1 FROM invitation_limit")


@pytest.mark.lengthy
def test_revoked_keys_links_stay_suspended_after_restore_and_admins_resume(database, restored_from):
    alice = database.enroll()
    link_folder(database, alice, "Papers")
    key = database.run(access_keys.create, alice.email, AccessKeyOptions("phone"), "digest", LIMITS)
    database.sql(f"UPDATE link SET key_id = '{key.key_id}' WHERE account_id = '{alice.account_id}'")
    data = back_up(database)
    assert database.run(access_keys.revoke, alice.email, "phone") == 1
    later = journal_records(database)
    with restored_from(data) as restored:
        restored.run(revocation_replay.replay, later)
        restored.run(restored_access.set_suspended, restored_access.AccessSelection(), "boss", is_suspended=False)
        assert [link.state for link in restored.read(links.list_own, alice, "", None, 9)[0]] == ["suspended"]


@pytest.mark.lengthy
def test_removal_from_everything_runs_in_steps_and_survives_a_restore(database, restored_from):
    alice, bob = database.enroll(), database.enroll()
    folders = [database.mkdir(alice, f"Client {number}") for number in range(REMOVAL_BATCH_SIZE + 2)]
    for folder in folders:
        database.run(sharing.share, alice, folder, bob.email, sharing.Terms("read", None))
    data = back_up(database)
    database.run(changes.purge, alice, folders[0])
    asyncio.run(ShareManager(database.database, SiteSettings()).unshare(alice, "", "", bob.email, "everything"))
    assert not database.rows("SELECT 1 FROM share")
    later = journal_records(database)
    with restored_from(data) as restored:
        restored.run(revocation_replay.replay, later)
        assert not restored.rows("SELECT 1 FROM share")


@pytest.mark.lengthy
def test_applying_a_later_backup_only_tightens_links_and_shares(database, restored_from):
    alice, bob = database.enroll(), database.enroll()
    tomorrow = database.run(now) + DAY_US
    strict = {"access": "read", "password_hash": "secret", "max_downloads": 3, "until_at": tomorrow}
    loose = {"access": "upload", "password_hash": "", "max_downloads": 0, "until_at": None}
    loosened = link_folder(database, alice, "loosened", **strict)
    tightened = link_folder(database, alice, "tightened", **loose)
    repurposed = link_folder(database, alice, "repurposed", access="drop")
    view, edit = sharing.Terms("read", tomorrow), sharing.Terms("write", None)
    widened, narrowed = (database.mkdir(alice, name) for name in ("widened", "narrowed"))
    database.run(sharing.share, alice, widened, bob.email, view)
    database.run(sharing.share, alice, narrowed, bob.email, edit)
    data = back_up(database)

    for link_id, terms in ((loosened, loose), (tightened, strict), (repurposed, {"access": "read"})):
        database.run(links.change, alice, link_id, terms, POLICY)
    database.run(sharing.share, alice, widened, bob.email, edit)
    database.run(sharing.share, alice, narrowed, bob.email, view)
    database.sql("UPDATE link SET downloads = 2")
    later = restored_access.read_later_backup(io.BytesIO(back_up(database)))

    with restored_from(data) as restored:
        revoked = restored.run(restored_access.apply_later_backup, later, "boss")
        assert restored.rows(f"SELECT {', '.join(strict)}, downloads FROM link") == [(*strict.values(), 2)] * 2
        assert restored.rows("SELECT permission, until_at FROM share") == [("read", tomorrow)] * 2
        assert revoked == restored_access.AccessCounts(links=1)


@pytest.mark.lengthy
def test_link_is_suspended_if_restore_brings_back_files_removed_from_it(database, restored_from):
    def move(entry_id, folder_id):
        database.run(changes.move, alice, entry_id, changes.MoveTarget(folder_id), LIMITS)

    def folder_with_file(name, parent_id=""):
        folder_id = database.mkdir(alice, name, parent_id)
        file_id = database.put(alice, "passport", 10, parent_id=folder_id)
        return folder_id, file_id

    database.add_node("pool")
    alice = database.enroll()
    exposing = ["trashed", "purged", "moved out", "by a new folder", "folder above", "in an album", "the file's own"]
    harmless = ["moved inside", "moved with its link", "newer file", "for uploads"]
    above = database.mkdir(alice, "above")
    folders = {}
    files = {}
    link_ids = {}
    for case in exposing + harmless:
        folders[case], files[case] = folder_with_file(case, above if case == "folder above" else "")
        subject = links.LinkTarget(files[case] if case == "the file's own" else folders[case])
        if case == "in an album":
            subject = links.LinkTarget(album_id=database.run(albums.create, alice, "trip", [folders[case]]).album_id)
        link_ids[case] = make_link(database, alice, subject, access="drop" if case == "for uploads" else "read")
    data = back_up(database)

    for case in ("trashed", "in an album", "the file's own", "for uploads"):
        database.run(changes.trash, alice, files[case])
    database.run(changes.purge, alice, files["purged"])
    move(files["moved out"], "")
    new_folder = database.mkdir(alice, "new", folders["by a new folder"])
    move(files["by a new folder"], new_folder)
    database.run(changes.trash, alice, new_folder)
    database.run(changes.trash, alice, above)
    move(files["moved inside"], database.mkdir(alice, "inner", folders["moved inside"]))
    move(folders["moved with its link"], database.mkdir(alice, "elsewhere"))
    database.run(changes.trash, alice, database.put(alice, "draft", 10, parent_id=folders["newer file"]))
    records = journal_records(database)

    with restored_from(data) as restored:

        def suspended_cases():
            suspended = restored.rows("SELECT link_id FROM link WHERE is_suspended")
            return [case for case, link_id in link_ids.items() if (link_id,) in suspended]

        restored.run(revocation_replay.replay, records)
        assert suspended_cases() == exposing
        assert len(restored.rows("SELECT 1 FROM notice WHERE kind = 'link_needs_check'")) == len(exposing)

        # The owner reactivates one suspended link. Replaying the journal again, as when a node reconnects late, must
        # not suspend it a second time.
        restored.run(links.change, alice, link_ids["trashed"], {}, POLICY)
        restored.run(revocation_replay.replay, records)
        assert suspended_cases() == exposing[1:]


@pytest.mark.lengthy
def test_owner_and_admin_are_told_when_removed_files_reappear_in_share(database, restored_from):
    def move(entry_id, folder_id):
        database.run(changes.move, alice, entry_id, changes.MoveTarget(folder_id), LIMITS)

    database.add_node("pool")
    alice = database.enroll()
    above = database.mkdir(alice, "above")
    exposing = ["trashed", "purged", "moved out", "by a new folder", "folder above"]
    harmless = ["moved inside", "moved with its share", "newer file", "share ended"]
    folders = {}
    files = {}
    share_ids = {}
    for case in exposing + harmless:
        folders[case] = database.mkdir(alice, case, above if case == "folder above" else "")
        files[case] = database.put(alice, "passport", 10, parent_id=folders[case])
        share_ids[case] = database.run(
            sharing.share, alice, folders[case], "a@example.org", sharing.Terms("read", None)
        )
    data = back_up(database)

    for case in ("trashed", "share ended"):
        database.run(changes.trash, alice, files[case])
    database.run(sharing.unshare, alice, share_ids["share ended"])
    database.run(changes.purge, alice, files["purged"])
    move(files["moved out"], "")
    new_folder = database.mkdir(alice, "new", folders["by a new folder"])
    move(files["by a new folder"], new_folder)
    database.run(changes.trash, alice, new_folder)
    database.run(changes.trash, alice, above)
    move(files["moved inside"], database.mkdir(alice, "inner", folders["moved inside"]))
    move(folders["moved with its share"], database.mkdir(alice, "elsewhere"))
    database.run(changes.trash, alice, database.put(alice, "draft", 10, parent_id=folders["newer file"]))
    records = journal_records(database)

    with restored_from(data) as restored:
        # Replaying the same journal from a second node must not send a second notification.
        for _ in range(2):
            restored.run(revocation_replay.replay, records)
        assert sorted(restored.rows("SELECT email, line FROM notice WHERE kind = 'shared_again'")) == [
            (alice.email, path)
            for path in (
                "/above/folder above",
                "/by a new folder",
                "/moved out/passport",
                "/purged/passport",
                "/trashed/passport",
            )
        ]
        summary = format_revocations(restored.read(revocation_replay.count_replayed))
        assert "1 share, 5 shared files. Members can see" in summary


@pytest.mark.lengthy
def test_replay_reapplies_blocks_and_unblocks_made_after_backup(database, restored_from):
    alice, blocked, unblocked = (database.enroll() for _ in range(3))
    database.run(sharing.respond, alice, unblocked.email, "block")
    data = back_up(database)
    database.run(sharing.respond, alice, blocked.email, "block")
    database.run(sharing.respond, alice, unblocked.email, "unblock")
    records = journal_records(database)
    with restored_from(data) as restored:
        restored.run(revocation_replay.replay, records)
        assert restored.read(contacts.list_blocked, alice.email) == [blocked.email]


@pytest.mark.lengthy
def test_replay_keeps_new_addresses_out_of_block_lists_and_pending_shares(database, restored_from):
    early, late, mover = (database.enroll() for _ in range(3))
    database.run(sharing.respond, early, mover.email, "block")
    database.run(sharing.share, early, database.mkdir(early, "a"), mover.email, sharing.Terms("read", None))
    data = back_up(database)
    database.run(sharing.respond, late, mover.email, "block")
    new_email = f"new-{mover.email}"
    database.run(account_admin.rename, mover.account_id, "", new_email, "boss", visitor())
    records = journal_records(database)
    with restored_from(data) as restored:
        restored.run(revocation_replay.replay, records)
        for person in (early, late):
            assert restored.read(contacts.map_blocked, person.email) == {
                new_email: mover.email,
                mover.email: mover.email,
            }
        (share,), _ = restored.read(sharing.list_owned, early, "", None, 9)
        assert (share.email, share.current_email) == (mover.email, new_email)


@pytest.mark.lengthy
def test_replay_from_late_node_does_not_undo_decision_made_after_restore(database, restored_from):
    link_id = link_folder(database, database.enroll(), "all")
    data = back_up(database)
    moderate_link(database, link_id, "suspend")
    moderate_link(database, link_id, "resume")
    late_records = journal_records(database)
    with restored_from(data) as restored:
        moderate_link(restored, link_id, "suspend")
        restored.run(revocation_replay.replay, late_records)
        assert restored.rows("SELECT 1 FROM account WHERE are_links_suspended")


@pytest.mark.lengthy
def test_account_removed_after_backup_is_restored_as_disabled(database, restored_from):
    alice = database.enroll()
    data = back_up(database)
    database.run(account_admin.remove, alice.email, alice.email, "boss", visitor(), is_permanent=True)
    records = journal_records(database)
    with restored_from(data) as restored:
        restored.run(revocation_replay.replay, records)
        disabled = restored.rows("SELECT email, disabled_reason FROM account WHERE disabled_at IS NOT NULL")
        assert disabled == [(alice.email, revocation_replay.REMOVED_REASON)]


@pytest.mark.lengthy
def test_invalid_journal_changes_nothing_and_does_not_stop_restore(database, restored_from):
    alice = database.enroll()
    first, second = link_folder(database, alice, "first"), link_folder(database, alice, "second")
    data = back_up(database)
    database.run(links.disable, alice, first)
    valid_records = journal_records(database)
    database.run(links.disable, alice, second)
    moderate_link(database, link_folder(database, alice, "third"), "take_down")
    invalid_records = journal_records(database)
    for report in invalid_records.rows[Report].values():
        report["name"] = None
    with restored_from(data) as restored:
        restored.run(revocation_replay.replay_within_restore, [invalid_records, valid_records])
        assert restored.rows("SELECT link_id FROM link") == [(second,)]


def lose_revocations(database, *revoked):
    """Record extra (kind, subject) revocations, then delete all revocations and return a journal of them."""
    for kind, subject in revoked:
        database.run(revocations.record, kind, subject)
    records = journal_records(database)
    database.sql("DELETE FROM revocation")
    return records


def test_replay_skips_applied_or_unknown_items_and_revokes_only_listed_credentials(database, alice, bob):
    for person in (alice, bob):
        add_credentials(database, person)
    database.sql("UPDATE session SET passkey_id = account_id")
    unknown_subjects = [(kind, "newer than the backup") for kind in RevocationKind]
    revoked = [(RevocationKind.ACCESS_KEY, alice.account_id), (RevocationKind.PASSKEY, alice.account_id)]
    records = lose_revocations(database, (RevocationKind.LINK, "known"), *unknown_subjects, *revoked)
    records.rows[Account]["newer than the backup"] = records.rows[Account][alice.account_id]
    database.run(revocations.record, RevocationKind.LINK, "known")
    database.run(revocation_replay.replay, records)
    for table in ("access_key", "passkey", "session"):
        assert database.rows(f"SELECT account_id FROM {table}") == [(bob.account_id,)], table
    database.sql("DELETE FROM event")
    assert database.run(revocation_replay.count_replayed) == {"access_key": 1, "passkey": 1}
    database.run(restore_mode.begin, backup_made_at=1)
    assert database.run(revocation_replay.count_replayed) == {}


def test_newer_backup_is_rejected_while_server_awaits_its_backup(database):
    later = restored_access.read_later_backup(io.BytesIO(back_up(database)))
    database.run(restore_mode.await_backup, later.header.cluster_id)
    with pytest.raises(BackupAwaited):
        database.run(restored_access.apply_later_backup, later, "boss")


def test_replay_enables_account_unless_suspended_and_signs_out_removed_account(database):
    account_ids = [database.enroll().account_id for _ in range(3)]
    enabled, suspended, removed = account_ids
    records = lose_revocations(database, *((RevocationKind.ACCOUNT, account_id) for account_id in account_ids))
    del records.rows[Account][removed]
    for account_id, reason in ((enabled, "a mistake"), (suspended, restored_access.SUSPENDED_REASON)):
        database.run(Account.set_by_id, account_id, {"disabled_at": 1, "disabled_reason": reason})
    database.run(revocation_replay.replay, records)
    assert database.rows("SELECT account_id, disabled_reason FROM account WHERE disabled_at IS NULL") == [(enabled, "")]
    assert set(database.rows("SELECT account_id FROM session")) == {(enabled,), (suspended,)}
    assert database.run(revocation_replay.count_replayed) == {"account": 2}


def test_replay_keeps_link_used_up_and_disables_link_changed_to_upload_only(database, alice):
    used_up = link_folder(database, alice, "used up", max_downloads=1)
    drop_box = link_folder(database, alice, "drop box", access="drop")
    database.sql("UPDATE link SET downloads = 1")
    records = lose_revocations(database, (RevocationKind.LINK, used_up), (RevocationKind.LINK, drop_box))
    database.sql("UPDATE link SET downloads = 0, access = 'read'")
    database.run(revocation_replay.replay, records)
    assert database.rows("SELECT link_id, downloads FROM link") == [(used_up, 1)]
    assert database.run(revocation_replay.count_replayed) == {"link": 2}


def test_replay_applies_earlier_share_expiry_and_keeps_edit_permission(database, alice, bob):
    until_at = database.run(now) + DAY_US
    share_id = database.run(
        sharing.share, alice, database.mkdir(alice, "a"), bob.email, sharing.Terms("write", until_at)
    )
    records = lose_revocations(database, (RevocationKind.SHARE, share_id))
    database.sql("UPDATE share SET until_at = NULL")
    database.run(revocation_replay.replay, records)
    assert database.rows("SELECT permission, until_at FROM share") == [("write", until_at)]


def test_replay_ignores_takedown_in_account_newer_than_backup(database, alice):
    link_id = link_folder(database, alice, "all")
    moderate_link(database, link_id, "take_down")
    records = lose_revocations(database)
    database.sql("DELETE FROM report")
    database.sql("DELETE FROM link")
    records.rows[Report][link_id]["account_id"] = "newer"
    database.run(revocation_replay.replay, records)
    assert not database.rows("SELECT 1 FROM report")


def test_replay_revokes_certificate_that_is_valid_in_backup(database):
    database.add_node("pool")
    stolen = {"serial": "ab", "node_id": "pool", "authority": "a", "issued_at": 1}
    database.run(lambda: Certificate.create(**stolen, expires_at=now() + DAY_US))
    database.run(certificates.revoke, "pool", "boss")
    records = lose_revocations(database)
    database.sql("UPDATE certificate SET revoked_at = NULL")
    database.run(revocation_replay.replay, records)
    assert database.rows("SELECT serial FROM certificate WHERE revoked_at IS NOT NULL") == [("ab",)]


def test_revocation_record_expires_after_ninety_days(database):
    alice = database.enroll()
    database.run(links.disable, alice, link_folder(database, alice, "all"))
    for days, left in ((89, 1), (2, 0)):
        database.age("revocation", "recorded_at", days * DAY_US)
        database.run(accounts.sweep)
        assert len(database.rows("SELECT 1 FROM revocation")) == left


@pytest.mark.parametrize(
    ("restored", "later", "wanted"),
    [
        ({"password_hash": "old"}, {}, {"password_hash": "old"}),
        ({"password_hash": "old"}, {"password_hash": "new"}, {"password_hash": "new"}),
        ({"until_at": 5}, {}, {"until_at": 5}),
        ({"until_at": 5}, {"until_at": 3}, {"until_at": 3}),
        ({"max_downloads": 2}, {}, {"max_downloads": 2}),
        ({}, {"max_downloads": 2, "max_upload_bytes": 1}, {"max_downloads": 2, "max_upload_bytes": 1}),
        ({"hide_position": True}, {}, {"hide_position": True}),
        ({}, {"hide_position": True}, {"hide_position": True}),
        ({"access": "drop"}, {"access": "upload"}, {"access": "drop"}),
        ({"access": "join_write"}, {"access": "join_read"}, {"access": "join_read"}),
        ({"access": "read"}, {"access": "drop"}, None),
    ],
)
def test_restored_link_gets_stricter_of_earlier_and_later_terms(restored, later, wanted):
    terms = intersect_link_options(replace(OPEN_TERMS, **restored), replace(OPEN_TERMS, **later))
    assert terms == (wanted and replace(OPEN_TERMS, **wanted))


def test_reading_journal_opens_no_database_connection(monkeypatch):
    """The gateway reads journals in a thread that would keep its connection forever, even if PostgreSQL restarts."""
    monkeypatch.setattr(schema, "DATABASE", None)
    assert read_records(io.BytesIO((RELEASE_FILES_DIR / "0.4.0.journal").read_bytes())).cluster_id


@pytest.mark.lengthy
def test_0_4_0_journal_is_replayed_and_invited_members_are_recognised(restored_from):
    records = read_records(io.BytesIO((RELEASE_FILES_DIR / "0.4.0.journal").read_bytes()))
    with restored_from((RELEASE_FILES_DIR / "0.4.0.backup").read_bytes()) as restored:
        restored.run(revocation_replay.replay, records)
        restored.run(money_replay.replay, records)
        assert restored.rows("SELECT state FROM payment") == [("completed",)]
        ((link_id,),) = restored.rows("SELECT link_id FROM link")
        assert restored.rows("SELECT link_id FROM share ORDER BY created_at") == [(link_id,), ("",)]


@pytest.mark.lengthy
def test_late_revocation_applies_even_if_subject_changed_on_new_timeline(database, restored_from):
    alice, bob = database.enroll(), database.enroll()
    link_id = link_folder(database, alice, "public")
    data = back_up(database)
    forked_at = database.read(now)
    database.run(links.disable, alice, link_id)
    database.run(account_admin.disable, bob.email, "fraud", "boss", visitor())
    late = journal_records(database)

    with restored_from(data) as restored:
        restored.run(links.change, alice, link_id, {"password_hash": "later"}, POLICY)
        restored.run(account_admin.rename, bob.email, "", "new@example.org", "boss", visitor())
        restored.run(revocation_replay.replay, late, unseen_after_at=forked_at)
        assert not restored.rows("SELECT 1 FROM link")
        assert restored.rows("SELECT email FROM account WHERE disabled_reason = 'fraud'") == [("new@example.org",)]


@pytest.mark.parametrize("signed_out_by", ["owner", "admin"])
def test_replay_signs_out_session_that_older_database_still_has(database, alice, bob, signed_out_by):
    phone = database.run(lambda: accounts.open_session(Account.get_by_id(alice.account_id), session()))
    row = database.run(lambda: Session.select().where(Session.session_id == phone.session_id).dicts().get())
    if signed_out_by == "owner":
        database.run(sessions.revoke, alice, phone.session_id, visitor())
    else:
        database.run(account_admin.disable, alice.email, "stolen phone", "boss", visitor())
        database.run(account_admin.enable, alice.email, "boss", visitor())
    records = journal_records(database)
    remaining = database.rows("SELECT session_id FROM session ORDER BY 1")
    assert (bob.session_id,) in remaining

    database.sql("DELETE FROM revocation")
    database.run(lambda: Session.insert(**row).execute())
    database.run(revocation_replay.replay, records)
    assert database.rows("SELECT session_id FROM session ORDER BY 1") == remaining


def replay_late(database, records, forked_at=1):
    """Replay another timeline's revocations, after each of their subjects has changed again in this database."""
    for row in records.rows[Revocation].values():
        database.run(revocations.store, Revocation, **{**row, "recorded_at": row["recorded_at"] + 1})
    database.run(revocation_replay.replay, records, unseen_after_at=forked_at)


@pytest.mark.parametrize(
    ("kind", "table", "column", "loose", "strict"),
    [
        (RevocationKind.ACCOUNT, "account", "closes_at", "NULL", "5"),
        (RevocationKind.ACCOUNT, "account", "disabled_at", "NULL", "5"),
        (RevocationKind.ACCOUNT, "account", "are_links_suspended", "FALSE", "TRUE"),
        (RevocationKind.BLOCK_LIST, "contact", "consent", "'accepted'", "'blocked'"),
        (RevocationKind.SHARE, "share", "permission", "'write'", "'read'"),
        (RevocationKind.TAKEDOWN, "report", "is_taken_down", "FALSE", "TRUE"),
    ],
)
def test_late_timeline_adds_restriction_but_never_lifts_one(database, *, kind, table, column, loose, strict):
    alice = database.enroll()
    folder_id = database.mkdir(alice, "shared")
    share_id = database.run(sharing.share, alice, folder_id, "a@example.org", sharing.Terms("write", None))
    database.sql("DELETE FROM contact")
    database.run(contacts.set_consent, alice.email, "b@example.org", "blocked")
    link_id = link_folder(database, alice, "reported")
    moderate_link(database, link_id, "take_down")
    subject = {"share": share_id, "report": link_id}.get(table, alice.account_id)
    for theirs, ours in ((strict, loose), (loose, strict)):
        database.sql(f"UPDATE {table} SET {column} = {theirs}")
        records = lose_revocations(database, (kind, subject))
        database.sql(f"UPDATE {table} SET {column} = {ours}")
        replay_late(database, records)
        (value,) = database.rows(f"SELECT {column} FROM {table}")
        assert [value] != database.rows(f"SELECT {loose}"), theirs


def test_late_timeline_disables_account_only_if_it_was_removed_after_the_split(database, alice):
    records = lose_revocations(database, (RevocationKind.ACCOUNT, alice.account_id))
    del records.rows[Account][alice.account_id]
    for forked_at, reason in ((database.run(now) + DAY_US, ""), (1, revocation_replay.REMOVED_REASON)):
        replay_late(database, records, forked_at)
        assert database.rows("SELECT disabled_reason FROM account") == [(reason,)]


@pytest.mark.parametrize("is_taken", [False, True])
def test_replayed_email_change_locks_out_holder_of_old_address(database, alice, bob, is_taken):
    records = lose_revocations(database, (RevocationKind.ACCOUNT, alice.account_id))
    records.rows[Account][alice.account_id]["email"] = bob.email if is_taken else "new@example.org"
    database.run(revocation_replay.replay, records)
    assert database.rows("SELECT account_id FROM session") == [(bob.account_id,)]
    assert (alice.email,) not in database.rows("SELECT email FROM account WHERE disabled_at IS NULL")


@pytest.mark.parametrize("source", ["another cluster", "before the oldest kept revocation"])
def test_foreign_or_outdated_journal_does_not_enable_account(database, alice, source):
    records = lose_revocations(database, (RevocationKind.ACCOUNT, alice.account_id))
    if source == "another cluster":
        records.cluster_id = "another"
    else:
        (row,) = records.rows[Revocation].values()
        row["recorded_at"] -= 91 * DAY_US
    database.sql("UPDATE account SET disabled_at = 1")
    database.run(revocation_replay.replay, records)
    assert database.rows("SELECT disabled_at FROM account") == [(1,)]


def test_revocation_is_newer_than_the_previous_one_even_if_clock_went_back(database):
    tomorrow = database.run(now) + DAY_US
    database.run(revocations.store, Revocation, kind="link", subject="link", recorded_at=tomorrow)
    database.run(revocations.record, RevocationKind.LINK, "link")
    assert database.run(revocations.get_recorded_at, RevocationKind.LINK, "link") > tomorrow


@pytest.mark.parametrize("is_replayed", [False, True])
def test_restore_does_not_erase_account_whose_removal_was_undone(database, restored_from, alice, is_replayed):
    link_id = link_folder(database, alice, "planted")
    database.run(account_admin.remove, alice.email, alice.email, "boss", visitor())
    database.age("account", "closes_at", 31 * DAY_US)
    data = back_up(database)
    database.run(account_admin.enable, alice.email, "boss", visitor())
    later = journal_records(database)
    with restored_from(data) as restored:
        if is_replayed:
            restored.run(revocation_replay.replay, later)
            assert restored.rows("SELECT closes_at, disabled_at FROM account") == [(None, None)]
            assert restored.rows("SELECT link_id FROM link WHERE is_suspended") == [(link_id,)]
        assert not restored.run(closed_accounts.remove, alice.account_id)


@pytest.mark.parametrize("is_permanent", [False, True])
def test_replayed_removal_erases_account_after_new_waiting_time(database, restored_from, alice, is_permanent):
    data = back_up(database)
    database.run(account_admin.remove, alice.email, alice.email, "boss", visitor(), is_permanent=is_permanent)
    database.age("account", "closes_at", 31 * DAY_US)
    later = journal_records(database)
    with restored_from(data) as restored:
        restored.run(revocation_replay.replay, later)
        assert not restored.run(closed_accounts.remove, alice.account_id)
        restored.age("account", "closes_at", 31 * DAY_US)
        assert restored.run(closed_accounts.remove, alice.account_id)
