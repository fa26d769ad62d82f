"""Test rate limits, sessions, data exports and account closure in the metadata layer."""

from __future__ import annotations

import functools
from typing import TYPE_CHECKING, Any

import pytest

from cloudgrpc.core.accounts.otp import CodeVerdict
from cloudgrpc.core.accounts.rate_limit import RateLimit
from cloudgrpc.errors import (
    AccountUnknown,
    Missing,
    PasskeyRefused,
    ProofMissing,
    SessionEnded,
    TooManyCodes,
    TooManyTries,
    UploadEnded,
)
from cloudgrpc.gateway.meta.accounts import accounts, closed_accounts, exports, passkeys, rate_limits, sessions
from cloudgrpc.gateway.meta.accounts.models import Account, OtpChallenge, Pace, Session
from cloudgrpc.gateway.meta.accounts.overcommit import OvercommitPolicy
from cloudgrpc.gateway.meta.files import changes, files
from cloudgrpc.gateway.meta.files.models import Entry
from cloudgrpc.gateway.meta.models import new_id
from cloudgrpc.gateway.meta.sharing import sharing
from cloudgrpc.gateway.meta.sharing.sharing import Terms
from cloudgrpc.gateway.meta.transfers.models import Upload
from support.metadata.meta_database import HOUR, LIMITS, Meta, session, visitor

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.accounts.accounts import Caller

pytestmark = pytest.mark.quick

EMAIL = "alice@example.org"
SECOND = 1_000_000
ONCE = RateLimit("once", HOUR, 1)


# Rate limits


@pytest.mark.both_databases
def test_concurrent_requests_are_allowed_only_up_to_rate_limit(database: Meta) -> None:
    waits = database.race([functools.partial(rate_limits.take, [RateLimit("some", HOUR, 3)])] * 8)
    assert sorted(wait > 0 for wait in waits) == [False] * 3 + [True] * 5
    assert all(wait <= HOUR + SECOND for wait in waits)


def test_request_counts_against_all_rate_limits_or_none(database: Meta) -> None:
    plenty = RateLimit("plenty", HOUR, 2)
    assert database.run(rate_limits.take, [ONCE, plenty]) == 0
    assert database.run(rate_limits.take, [ONCE, plenty]) > 0
    assert database.run(rate_limits.take, [plenty]) == 0, "the try before took nothing of it"
    assert database.run(rate_limits.take, [plenty]) > 0


def test_sweep_deletes_expired_rate_limit_rows(database: Meta) -> None:
    database.run(rate_limits.take, [ONCE, RateLimit("more", HOUR, 1)])
    database.age("pace", "due_at", 2 * HOUR, "name = 'once'")
    database.run(rate_limits.sweep)
    assert [row.name for row in database.run(lambda: list(Pace.select()))] == ["more"]


def test_used_challenge_is_rejected_until_it_expires_and_then_deleted(database: Meta) -> None:
    for nonce in ("old", "new"):
        database.run(passkeys._use_challenge, nonce)
    database.age("used_challenge", "expires_at", HOUR, "nonce = 'old'")
    database.run(accounts.sweep)
    assert database.rows("SELECT nonce FROM used_challenge") == [("new",)]
    with pytest.raises(PasskeyRefused):
        database.run(passkeys._use_challenge, "new")


@pytest.mark.both_databases
def test_rate_limit_allows_request_during_concurrent_sweep(database: Meta) -> None:
    brief = RateLimit("brief", 1, HOUR)  # never limits anyone, so every sweep deletes its row
    for _ in range(25):
        results = database.race([functools.partial(rate_limits.take, [brief]), rate_limits.sweep] * 4)
        assert results[::2] == [0] * 4


def test_rate_limited_code_request_keeps_previous_code(database: Meta) -> None:
    database.run(accounts.issue_code, EMAIL, "first", [ONCE], visitor())
    with pytest.raises(TooManyCodes, match=r"3[56]\d\d s"):
        database.run(accounts.issue_code, EMAIL, "second", [ONCE], visitor())
    assert database.run(accounts.verify_code, EMAIL, "first", new_id(), [], visitor()) == (CodeVerdict.OK, 0)


def test_undelivered_code_is_discarded_and_can_be_resent_immediately(database: Meta) -> None:
    database.run(accounts.issue_code, EMAIL, "lost", [ONCE], visitor())
    database.run(accounts.discard_code, EMAIL, "lost", ONCE.name, visitor())
    assert database.run(OtpChallenge.select().count) == 0
    database.run(accounts.issue_code, EMAIL, "next", [ONCE], visitor())
    assert database.events("code.undelivered") == 1


def test_rate_limited_attempt_does_not_check_code(database: Meta) -> None:
    database.run(accounts.issue_code, EMAIL, "code", [], visitor())
    assert database.run(accounts.verify_code, EMAIL, "wrong", new_id(), [ONCE], visitor())[0] is CodeVerdict.WRONG
    with pytest.raises(TooManyTries):
        database.run(accounts.verify_code, EMAIL, "code", new_id(), [ONCE], visitor())
    assert database.run(OtpChallenge.get_by_id, EMAIL).attempts == 1


# Sessions


def test_session_list_has_only_active_sessions_newest_first(database: Meta, alice: Caller) -> None:
    database.enroll()
    older, newer, expired = session(), session(), session()
    for item, age in ((older, 2 * SECOND), (newer, 0), (expired, 0)):
        database.run(accounts.log_in, alice.email, database.verify_email(alice.email), item)
        database.age("session", "created_at", age, f"digest = '{item.digest}'")
    database.age("session", "created_at", HOUR, f"session_id = '{alice.session_id}'")
    database.age("session", "expires_at", 2 * HOUR, f"digest = '{expired.digest}'")
    active = database.read(sessions.list_active, alice.account_id)
    ids = [database.read(accounts.find_caller, item.digest).session_id for item in (newer, older)]
    assert [item.session_id for item in active] == [*ids, alice.session_id]
    assert {(item.host, item.client) for item in active} == {("192.0.2.7", "a test")}


def test_cannot_end_another_users_session(database: Meta, alice: Caller) -> None:
    bob = database.enroll()
    with pytest.raises(Missing):
        database.run(sessions.revoke, alice, bob.session_id, visitor())
    database.run(sessions.revoke, bob, bob.session_id, visitor())
    assert [item.session_id for item in database.read(sessions.list_active, alice.account_id)] == [alice.session_id]
    assert database.read(sessions.list_active, bob.account_id) == []


def test_ending_other_sessions_does_not_affect_other_users(database: Meta, alice: Caller) -> None:
    bob = database.enroll()
    for _ in range(2):
        database.run(accounts.log_in, alice.email, database.verify_email(alice.email), session())
    assert database.run(sessions.revoke_others, alice, visitor()) == 2
    assert database.run(sessions.revoke_others, alice, visitor()) == 0
    for caller in (alice, bob):
        assert [item.session_id for item in database.read(sessions.list_active, caller.account_id)] == [
            caller.session_id
        ]
    assert database.events("session.ended") == 1


def test_expired_session_records_event(database: Meta, alice: Caller) -> None:
    database.age("session", "expires_at", 100 * HOUR)
    database.run(accounts.sweep)
    assert (database.run(Session.select().count), database.events("session.expired")) == (0, 1)


# Closing an account


def prove_email(database: Meta, who: Caller) -> str:
    return database.verify_email(who.email)


def test_closing_account_requires_verifying_its_own_email(database: Meta, alice: Caller) -> None:
    bob = database.enroll()
    with pytest.raises(ProofMissing):
        database.run(closed_accounts.close, alice, prove_email(database, bob), HOUR, visitor("elsewhere"))
    assert database.read(accounts.find_caller, _session_digest(database, alice)).closes_at is None


def test_closing_account_ends_other_sessions_and_can_be_undone(database: Meta, alice: Caller) -> None:
    database.run(accounts.log_in, alice.email, database.verify_email(alice.email), session())
    closes_at = database.run(closed_accounts.close, alice, prove_email(database, alice), HOUR, visitor())
    assert database.read(accounts.find_caller, _session_digest(database, alice)).closes_at == closes_at
    again = database.run(closed_accounts.close, alice, prove_email(database, alice), 9 * HOUR, visitor())
    assert again == closes_at, "closing again does not move it"
    assert len(database.read(sessions.list_active, alice.account_id)) == 1
    assert database.run(closed_accounts.reopen, alice, visitor())
    assert not database.run(closed_accounts.reopen, alice, visitor())
    assert database.read(accounts.find_caller, _session_digest(database, alice)).closes_at is None
    assert [database.events(kind) for kind in ("account.closed", "account.reopened")] == [1, 1]


def test_closed_account_is_removed_when_due_without_affecting_others(database: Meta, alice: Caller) -> None:
    bob = database.enroll()
    alices = database.chunks_of(database.put(alice, "film", 10, 10))
    folder = database.run(changes.make_folder, alice, "", "folder", LIMITS).folder_id
    alices += database.chunks_of(database.put(alice, "deep", 10, parent_id=folder))
    trashed = database.put(alice, "trashed", 10)
    alices += database.chunks_of(trashed)
    database.run(changes.trash, alice, trashed)
    bobs = database.chunks_of(database.put(bob, "film", 10))
    digest = _session_digest(database, alice)
    open_upload = database.begin(alice, "coming", 10)
    database.run(closed_accounts.close, alice, prove_email(database, alice), HOUR, visitor())
    assert database.read(closed_accounts.list_due, 10) == []
    assert not database.run(closed_accounts.remove, alice.account_id), "not before its time"
    database.age("account", "closes_at", 2 * HOUR, f"account_id = '{alice.account_id}'")
    assert database.read(closed_accounts.list_due, 10) == [alice.account_id]
    assert database.run(closed_accounts.remove, alice.account_id)
    with pytest.raises(SessionEnded):
        database.read(accounts.find_caller, digest)
    with pytest.raises(AccountUnknown):
        database.run(accounts.log_in, alice.email, database.verify_email(alice.email), session())
    assert not database.run(closed_accounts.reopen, alice, visitor()), "too late"
    assert not database.run(closed_accounts.remove, alice.account_id)
    assert database.read(closed_accounts.list_due, 10) == []
    database.run(closed_accounts.delete_emptied, 10)
    assert database.run(Account.get_or_none, Account.account_id == alice.account_id), "something of it is left"
    database.sweep()
    database.run(closed_accounts.delete_emptied, 10)
    assert all(database.unreferenced_at(chunk_id) for chunk_id in alices)
    assert not any(database.unreferenced_at(chunk_id) for chunk_id in bobs)
    for table in (Account, Entry, Session, Upload):
        where = getattr(table, "account", None) or table.account_id
        assert database.run(table.select().where(where == alice.account_id).count) == 0, table
    with pytest.raises(UploadEnded):
        database.commit(open_upload)
    assert [database.events(kind) for kind in ("account.removed", "upload.abandoned")] == [1, 1]


def test_removed_account_email_can_enroll_again_immediately_without_old_files(database: Meta, alice: Caller) -> None:
    file_id = database.put(alice, "film", 10)
    database.run(closed_accounts.close, alice, prove_email(database, alice), -HOUR, visitor())
    assert database.run(closed_accounts.remove, alice.account_id)
    proof, policy = prove_email(database, alice), OvercommitPolicy(100, 1, 1.0)
    again = database.run(accounts.enroll, alice.email, "Alice", proof, session(), policy)
    with pytest.raises(Missing):
        database.read(files.find_file, again, file_id)
    database.sweep()
    database.run(closed_accounts.delete_emptied, 10)
    assert database.read(accounts.find_caller, _session_digest(database, again)) == again


def test_account_reopened_just_before_removal_keeps_its_data(database: Meta, alice: Caller) -> None:
    database.put(alice, "film", 10)
    database.run(closed_accounts.close, alice, prove_email(database, alice), HOUR, visitor())
    database.age("account", "closes_at", 2 * HOUR)
    due = database.read(closed_accounts.list_due, 10)
    database.run(closed_accounts.reopen, alice, visitor())
    assert [database.run(closed_accounts.remove, account_id) for account_id in due] == [False]
    assert len(database.read(exports.list_entries, alice, None, 10)[0]) == 2


# Export


@pytest.mark.lengthy
@pytest.mark.parametrize("limit", [1, 2, 100])
def test_export_contains_all_own_data_and_none_from_other_users(database: Meta, alice: Caller, limit: int) -> None:
    bob = database.enroll()
    for name in ("one", "one", "two", "trashed", "gone"):
        database.put(alice, name, 10)
    folder, outside = (database.run(changes.make_folder, alice, "", item, LIMITS) for item in ("folder", "outside"))
    inner = database.put(alice, "inner", 10, parent_id=outside.folder_id)
    database.run(changes.trash, alice, find_entry_id(database, alice, "trashed"))
    for gone in (outside.folder_id, find_entry_id(database, alice, "gone")):
        database.run(changes.purge, alice, gone)
    theirs = database.put(bob, "bobs", 10)
    database.run(sharing.share, alice, folder.folder_id, bob.email, Terms("write", None))
    database.run(sharing.share, bob, theirs, alice.email, Terms("read", None))

    def everything(section: str) -> list[dict[str, Any]]:
        rows, after = database.read(exports.SECTIONS[section], alice, None, limit)
        while after is not None:
            more, after = database.read(exports.SECTIONS[section], alice, after, limit)
            assert len(more) <= limit
            rows += more
        return rows

    entries = {row["name"]: row for row in everything("entries")}
    assert set(entries) == {"", "one", "two", "trashed", "folder"}
    assert [bool(row["trashed_at"]) for row in entries.values()].count(True) == 1
    assert (entries["trashed"]["trashed_from_id"], entries["trashed"]["trashed_from"]) == (alice.root_id, "/")
    versions = everything("versions")
    assert sorted(row["number"] for row in versions) == [1, 1, 1, 2]
    assert {row["made_by"] for row in versions} == {alice.email}
    assert inner not in {row["file_id"] for row in versions}
    assert [(row["path"], row["email"], row["permission"]) for row in everything("shares")] == [
        ("/folder", bob.email, "write")
    ]
    assert [(row["name"], row["owner"], row["permission"]) for row in everything("shared_with_me")] == [
        ("bobs", bob.email, "read")
    ]
    assert [row["kind"] for row in everything("events")].count("file.uploaded") == 6
    person = database.read(exports.read_profile, alice.account_id)
    assert person["account"]["email"] == alice.email
    assert [item["id"] for item in person["sessions"]] == [alice.session_id]


def find_entry_id(database: Meta, person: Caller, name: str) -> str:
    return database.read(files.resolve, person, "", [name]).reached.entry_id


def _session_digest(database: Meta, who: Caller) -> str:
    return database.run(lambda: Session.get(Session.session_id == who.session_id).digest)
