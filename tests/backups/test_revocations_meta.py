"""Test that revocations made after a backup are reapplied on restore, from a journal or a later backup."""

from __future__ import annotations

import io
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path

import pytest

from cloudgrpc.admin.commands.restored_access import revocations_line
from cloudgrpc.core.accounts.site import SiteSettings
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.database.revocations import Kind, stricter_terms
from cloudgrpc.core.files.link_terms import LinkPolicy, LinkTerms
from cloudgrpc.meta import schema
from cloudgrpc.meta.accounts import account_admin, accounts, closed_accounts, invitations
from cloudgrpc.meta.accounts.models import Account
from cloudgrpc.meta.database import journal, money_replay, restored_access, restoring, revocation_replay, revocations
from cloudgrpc.meta.db import now
from cloudgrpc.meta.files import changes
from cloudgrpc.meta.links import albums, links, reports
from cloudgrpc.meta.links.models import Report, TakenDown
from cloudgrpc.meta.nodes import certificates
from cloudgrpc.meta.nodes.models import Certificate
from cloudgrpc.meta.payments import vouchers
from cloudgrpc.meta.sharing import contacts, sharing
from support.metadata.backups import another, back_up, faults_of, journal_of, records_in, restore
from support.metadata.credentials import add_credentials
from support.metadata.meta_database import LIMITS, visitor
from support.metadata.payments import PLENTY
from support.metadata.purchases import MONTH

pytestmark = pytest.mark.quick

POLICY = LinkPolicy(default_days=0, max_days=0, upload_bytes=1000)
OPEN_TERMS = LinkTerms("upload", "", "", max_downloads=0, max_upload_bytes=1000, notify=False, until_at=None)

# A backup and a journal written by release 0.4.0. In the backup, one member of a folder joined through an invitation
# link, and another was added directly. In the journal, the folder's owner has since redeemed a voucher.
RELEASED = Path(__file__).parent / "released"


def make_link(database, person, subject, **terms):
    digest = f"digest {len(database.rows('SELECT 1 FROM link'))}"
    return database.run(links.create, person, subject, terms, POLICY, digest=digest, sealed_token="").link_id


def link_folder(database, person, name, **terms):
    return make_link(database, person, links.Subject(database.mkdir(person, name)), **terms)


def decide(database, link_id, action):
    database.run(reports.handle, links.LinkFilter(link_id=link_id), reports.Decision(action, "phishing"), "boss")


@pytest.fixture
def restored_from(database, request, tmp_path):
    """Return a context manager that restores a backup into a new database of the same engine."""

    @contextmanager
    def restore_into_new(data):
        with another(request, "postgres" if database.is_postgres else "sqlite", tmp_path / "restored") as restored:
            restore(restored, data)
            yield restored

    return restore_into_new


@pytest.mark.parametrize("source", ["journal", "later backup"])
def test_a_replay_revokes_every_kind_again_whatever_the_order_of_the_files(database, restored_from, source):
    database.add_node("pool")
    alice, bob, disabled, closed, reopened, moved = (database.enroll() for _ in range(6))
    ended, locked, cleared = (link_folder(database, alice, name) for name in ("ended", "locked", "cleared"))
    bad_file = database.put(alice, "bad", 10)
    bad = make_link(database, alice, links.Subject(bad_file))
    of_bob = link_folder(database, bob, "all")
    folders = [database.mkdir(alice, name) for name in ("unshared", "narrowed")]
    shares = [database.run(sharing.share, alice, one, bob.email, sharing.Terms("write", None)) for one in folders]
    album_id = database.run(albums.create, alice, "trip", folders).album_id
    make_link(database, alice, links.Subject(album_id=album_id))
    database.run(invitations.invite, ["guest@example.org"], SiteSettings(), "boss", notify=False)
    decide(database, cleared, "take_down")
    database.run(closed_accounts.close, reopened, database.prove(reopened.email), DAY_US, visitor())
    data = back_up(database)

    database.run(account_admin.disable, alice.email, "a mistake", "boss", visitor())
    stale = journal_of(database)
    database.run(account_admin.enable, alice.email, "boss", visitor())
    database.run(links.end, alice, ended)
    database.run(links.change, alice, locked, {"password_hash": "later"}, POLICY)
    decide(database, cleared, "restore")
    decide(database, bad, "take_down")
    decide(database, of_bob, "suspend")
    database.run(sharing.unshare, alice, shares[0])
    database.run(sharing.share, alice, folders[1], bob.email, sharing.Terms("read", None))
    database.run(albums.change, alice, album_id, "", [], folders[:1])
    database.run(account_admin.disable, disabled.email, "fraud", "boss", visitor())
    database.run(closed_accounts.close, closed, database.prove(closed.email), DAY_US, visitor())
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
    wanted = [database.rows(query) for query in queries]
    later = journal_of(database) if source == "journal" else records_in(io.BytesIO(back_up(database)))
    with restored_from(data) as restored:
        for records in (later, stale, later):
            restored.run(revocation_replay.replay, records)
            assert [restored.rows(query) for query in queries] == wanted
        counts = {"takedown": 2, "account": 5, "link": 2, "share": 2, "album_member": 1, "invitation": 1}
        assert restored.read(revocation_replay.count_replayed, 0) == {**counts, "certificate": 1}
        assert journal_of(restored).rows[TakenDown], "a second loss of the server would undo the takedown"
        assert not faults_of(restored)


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
    later = restored_access.read_later(io.BytesIO(back_up(database)))

    with restored_from(data) as restored:
        revoked = restored.run(restored_access.apply_later, later, "boss")
        assert restored.rows(f"SELECT {', '.join(strict)}, downloads FROM link") == [(*strict.values(), 2)] * 2
        assert restored.rows("SELECT permission, until_at FROM share") == [("read", tomorrow)] * 2
        assert revoked == restored_access.Counts(links=1)


def test_a_link_is_suspended_if_the_restore_brings_back_what_was_taken_out_of_it(database, restored_from):
    def move(entry_id, folder_id):
        database.run(changes.move, alice, entry_id, changes.Move(folder_id), LIMITS)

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
        subject = links.Subject(files[case] if case == "the file's own" else folders[case])
        if case == "in an album":
            subject = links.Subject(album_id=database.run(albums.create, alice, "trip", [folders[case]]).album_id)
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
    records = journal_of(database)

    with restored_from(data) as restored:

        def suspended_cases():
            suspended = restored.rows("SELECT link_id FROM link WHERE is_suspended")
            return [case for case, link_id in link_ids.items() if (link_id,) in suspended]

        restored.run(revocation_replay.replay, records)
        assert suspended_cases() == exposing
        assert len(restored.rows("SELECT 1 FROM notice WHERE kind = 'link_needs_check'")) == len(exposing)

        # Replaying the journal from a node that reconnects late must not undo the owner's decision.
        restored.run(links.change, alice, link_ids["trashed"], {}, POLICY)
        restored.run(revocation_replay.replay, records)
        assert suspended_cases() == exposing[1:]


def test_the_owner_and_the_operator_learn_of_removed_files_that_are_back_in_a_share(database, restored_from):
    def move(entry_id, folder_id):
        database.run(changes.move, alice, entry_id, changes.Move(folder_id), LIMITS)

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
    records = journal_of(database)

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
        summary = revocations_line(restored.read(revocation_replay.count_replayed, 0))
        assert "1 share, 5 shared files. Members can see" in summary


def test_a_person_who_was_blocked_or_unblocked_after_the_backup_stays_so(database, restored_from):
    alice, pest, forgiven = (database.enroll() for _ in range(3))
    database.run(sharing.answer, alice, forgiven.email, "block")
    data = back_up(database)
    database.run(sharing.answer, alice, pest.email, "block")
    database.run(sharing.answer, alice, forgiven.email, "unblock")
    records = journal_of(database)
    with restored_from(data) as restored:
        restored.run(revocation_replay.replay, records)
        assert restored.read(contacts.blocked, alice.email) == [pest.email]


def test_a_decision_after_the_restore_is_not_undone_by_a_node_that_comes_late(database, restored_from):
    link_id = link_folder(database, database.enroll(), "all")
    data = back_up(database)
    decide(database, link_id, "suspend")
    decide(database, link_id, "resume")
    on_a_late_node = journal_of(database)
    with restored_from(data) as restored:
        decide(restored, link_id, "suspend")
        restored.run(revocation_replay.replay, on_a_late_node)
        assert restored.rows("SELECT 1 FROM account WHERE are_links_suspended")


def test_an_account_that_was_removed_after_the_backup_comes_back_disabled(database, restored_from):
    alice = database.enroll()
    data = back_up(database)
    database.run(account_admin.remove, alice.email, alice.email, "boss", visitor())
    records = journal_of(database)
    with restored_from(data) as restored:
        restored.run(revocation_replay.replay, records)
        disabled = restored.rows("SELECT email, disabled_reason FROM account WHERE disabled_at IS NOT NULL")
        assert disabled == [(alice.email, revocation_replay.REMOVED)]


def test_a_journal_that_does_not_fit_changes_nothing_and_lets_the_restore_go_on(database, restored_from):
    alice = database.enroll()
    first, second = link_folder(database, alice, "first"), link_folder(database, alice, "second")
    data = back_up(database)
    database.run(links.end, alice, first)
    fitting = journal_of(database)
    database.run(links.end, alice, second)
    decide(database, link_folder(database, alice, "third"), "take_down")
    unfit = journal_of(database)
    for report in unfit.rows[Report].values():
        report["name"] = None
    with restored_from(data) as restored:
        restored.run(revocation_replay.replay_within_restore, [unfit, fitting])
        assert restored.rows("SELECT link_id FROM link") == [(second,)]


def lose_revocations(database, *revoked):
    """Record extra (kind, subject) revocations, then delete all revocations and return a journal of them."""
    for kind, subject in revoked:
        database.run(revocations.note, kind, subject)
    records = journal_of(database)
    database.sql("DELETE FROM revocation")
    return records


def test_a_replay_passes_over_what_it_knows_or_lacks_and_ends_only_the_revoked_credentials(database, alice, bob):
    for person in (alice, bob):
        add_credentials(database, person)
    database.sql("UPDATE session SET passkey_id = account_id")
    lacking = [(kind, "newer than the backup") for kind in Kind]
    revoked = [(Kind.ACCESS_KEY, alice.account_id), (Kind.PASSKEY, alice.account_id)]
    records = lose_revocations(database, (Kind.LINK, "known"), *lacking, *revoked)
    records.rows[Account]["newer than the backup"] = records.rows[Account][alice.account_id]
    database.run(revocations.note, Kind.LINK, "known")
    database.run(revocation_replay.replay, records)
    for table in ("access_key", "passkey", "session"):
        assert database.rows(f"SELECT account_id FROM {table}") == [(bob.account_id,)], table
    assert database.run(revocation_replay.count_replayed, 0) == {"access_key": 1, "passkey": 1}


def test_a_replay_enables_an_account_unless_it_is_suspended_and_signs_a_removed_one_out(database):
    account_ids = [database.enroll().account_id for _ in range(3)]
    enabled, suspended, removed = account_ids
    records = lose_revocations(database, *((Kind.ACCOUNT, account_id) for account_id in account_ids))
    del records.rows[Account][removed]
    for account_id, reason in ((enabled, "a mistake"), (suspended, restored_access.SUSPENDED)):
        database.run(Account.set_by_id, account_id, {"disabled_at": 1, "disabled_reason": reason})
    database.run(revocation_replay.replay, records)
    assert database.rows("SELECT account_id, disabled_reason FROM account WHERE disabled_at IS NULL") == [(enabled, "")]
    assert set(database.rows("SELECT account_id FROM session")) == {(enabled,), (suspended,)}
    assert database.run(revocation_replay.count_replayed, 0) == {"account": 2}


def test_a_replay_keeps_a_link_used_up_and_ends_one_that_has_become_a_drop_box(database, alice):
    used_up = link_folder(database, alice, "used up", max_downloads=1)
    drop_box = link_folder(database, alice, "drop box", access="drop")
    database.sql("UPDATE link SET downloads = 1")
    records = lose_revocations(database, (Kind.LINK, used_up), (Kind.LINK, drop_box))
    database.sql("UPDATE link SET downloads = 0, access = 'read'")
    database.run(revocation_replay.replay, records)
    assert database.rows("SELECT link_id, downloads FROM link") == [(used_up, 1)]
    assert database.run(revocation_replay.count_replayed, 0) == {"link": 2}


def test_a_replay_gives_a_share_its_earlier_end_and_leaves_it_writable(database, alice, bob):
    until_at = database.run(now) + DAY_US
    share_id = database.run(
        sharing.share, alice, database.mkdir(alice, "a"), bob.email, sharing.Terms("write", until_at)
    )
    records = lose_revocations(database, (Kind.SHARE, share_id))
    database.sql("UPDATE share SET until_at = NULL")
    database.run(revocation_replay.replay, records)
    assert database.rows("SELECT permission, until_at FROM share") == [("write", until_at)]


def test_a_replay_ignores_a_takedown_in_an_account_that_is_newer_than_the_backup(database, alice):
    link_id = link_folder(database, alice, "all")
    decide(database, link_id, "take_down")
    records = lose_revocations(database)
    database.sql("DELETE FROM report")
    records.rows[Report][link_id]["account_id"] = "newer"
    database.run(revocation_replay.replay, records)
    assert not database.rows("SELECT 1 FROM report")


def test_a_replay_revokes_a_certificate_that_the_backup_has_as_valid(database):
    database.add_node("pool")
    stolen = {"serial": "ab", "node_id": "pool", "authority": "a", "issued_at": 1}
    database.run(lambda: Certificate.create(**stolen, expires_at=now() + DAY_US))
    database.run(certificates.revoke, "pool", "boss")
    records = lose_revocations(database)
    database.sql("UPDATE certificate SET revoked_at = NULL")
    database.run(revocation_replay.replay, records)
    assert database.rows("SELECT serial FROM certificate WHERE revoked_at IS NOT NULL") == [("ab",)]


def test_a_revocation_is_forgotten_after_ninety_days(database):
    alice = database.enroll()
    database.run(links.end, alice, link_folder(database, alice, "all"))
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
def test_a_restored_link_allows_only_what_its_earlier_and_later_terms_both_allow(restored, later, wanted):
    terms = stricter_terms(replace(OPEN_TERMS, **restored), replace(OPEN_TERMS, **later))
    assert terms == (wanted and replace(OPEN_TERMS, **wanted))


def test_reading_a_journal_takes_no_connection_to_the_database(monkeypatch):
    """The gateway reads journals in a thread that would keep its connection forever, even if PostgreSQL restarts."""
    monkeypatch.setattr(schema, "DATABASE", None)
    assert records_in(io.BytesIO((RELEASED / "0.4.0.journal").read_bytes())).cluster_id


def test_a_journal_of_the_last_release_is_replayed_and_its_invited_members_are_recognized(restored_from):
    records = records_in(io.BytesIO((RELEASED / "0.4.0.journal").read_bytes()))
    with restored_from((RELEASED / "0.4.0.backup").read_bytes()) as restored:
        restored.run(revocation_replay.replay, records)
        restored.run(money_replay.replay, records)
        assert restored.rows("SELECT state FROM payment") == [("completed",)]
        ((link_id,),) = restored.rows("SELECT link_id FROM link")
        assert restored.rows("SELECT link_id FROM share ORDER BY created_at") == [(link_id,), ("",)]


def test_the_last_release_can_replay_todays_journal_after_going_back(database):
    def layout(file):
        """Return the schema that a journal requires, and the columns of the tables that a replay copies in full."""
        parts = list(restoring.parts_of(file))
        columns = {part.heading.table: set(part.heading.columns) for part in parts[1:]}
        return parts[0].schema, [columns[table] for table in ("payment", "storage_grant", "voucher")]

    database.run(vouchers.add, ["a" * 64], MONTH, "", "boss")
    database.run(vouchers.redeem, database.enroll(100), "a" * 64, PLENTY, "")
    todays = io.BytesIO()
    database.read(journal.write, todays, "test", since_at=0)
    assert layout(todays) == layout(io.BytesIO((RELEASED / "0.4.0.journal").read_bytes()))


def test_late_revocation_applies_although_its_subject_was_changed_again_without_knowing_of_it(database, restored_from):
    alice, bob = database.enroll(), database.enroll()
    link_id = link_folder(database, alice, "public")
    data = back_up(database)
    forked_at = database.read(now)
    database.run(links.end, alice, link_id)
    database.run(account_admin.disable, bob.email, "fraud", "boss", visitor())
    late = journal_of(database)

    with restored_from(data) as restored:
        restored.run(links.change, alice, link_id, {"password_hash": "later"}, POLICY)
        restored.run(account_admin.rename, bob.email, "", "new@example.org", "boss", visitor())
        restored.run(revocation_replay.replay, late, unseen_after_at=forked_at)
        assert not restored.rows("SELECT 1 FROM link")
        assert restored.rows("SELECT email FROM account WHERE disabled_reason = 'fraud'") == [("new@example.org",)]
