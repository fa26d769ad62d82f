"""Test admins changing quotas and disabling accounts, including the effect on sessions and uploads in progress.

The tests run on both database engines.
"""

from __future__ import annotations

import json
from functools import partial
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.core.nodes.peers import PeerInfo
from cloudgrpc.errors import AccountDisabled, QuotaExceeded, QuotaMoved, SessionEnded, UserUnknown
from cloudgrpc.gateway.meta.accounts import account_admin, accounts
from cloudgrpc.gateway.meta.accounts.overcommit import OvercommitPolicy
from cloudgrpc.gateway.meta.events.models import Event
from cloudgrpc.gateway.meta.files import files, storage_use
from cloudgrpc.gateway.meta.transfers import upload_commit
from support.metadata.meta_database import GB, KEEP, Meta, session

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.accounts.accounts import Caller

pytestmark = pytest.mark.quick

ADMIN = PeerInfo("", "198.51.100.1", "a dashboard")
KEY_NAME = "night shift"


def set_quota(database: Meta, person: Caller, quota: int, expected: int | None = None) -> str:
    return database.run(account_admin.set_quota, person.email, quota, expected, KEY_NAME, ADMIN)


def disable(database: Meta, person: Caller, reason: str = "the bill is open") -> str:
    return database.run(account_admin.disable, person.email, reason, KEY_NAME, ADMIN)


def enable(database: Meta, person: Caller) -> str:
    return database.run(account_admin.enable, person.email, KEY_NAME, ADMIN)


def log_in(database: Meta, person: Caller) -> str:
    """Sign in and return the session token's digest."""
    new = session()
    database.run(accounts.log_in, person.email, database.verify_email(person.email), new)
    return new.digest


def quota(database: Meta, person: Caller) -> int:
    return database.read(storage_use.get_summary, person.account_id).allocated_bytes


def latest_event(database: Meta, kind: str) -> dict[str, object]:
    event = database.run(Event.select().where(Event.kind == kind).order_by(Event.event_id.desc()).first)
    details: dict[str, object] = json.loads(event.details)
    return details


# Quota


def test_set_quota_updates_quota_and_records_admin_and_change(database: Meta, alice: Caller) -> None:
    assert set_quota(database, alice, 5 * GB) == alice.account_id
    assert quota(database, alice) == 5 * GB
    details = latest_event(database, "quota.changed")
    assert (details["before_bytes"], details["after_bytes"]) == (GB, 5 * GB)
    assert (details["by"], details["operator"], details["from"]) == ("operator", KEY_NAME, ADMIN.host)


def test_quota_below_usage_blocks_uploads_but_keeps_files(database: Meta, alice: Caller) -> None:
    file_id = database.put(alice, "a", 100)
    set_quota(database, alice, 50)
    with pytest.raises(QuotaExceeded):
        database.begin(alice, "b", 1)
    assert database.read(files.find_file, alice, file_id).size_bytes == 100


def test_setting_same_quota_records_no_event(database: Meta, alice: Caller) -> None:
    set_quota(database, alice, GB)
    assert database.events("quota.changed") == 0


def test_set_quota_is_rejected_if_quota_differs_from_expected(database: Meta, alice: Caller) -> None:
    with pytest.raises(QuotaMoved, match=r"from 2\.0 GB to 1\.0 GB"):
        set_quota(database, alice, 3 * GB, expected=2 * GB)
    assert quota(database, alice) == GB
    set_quota(database, alice, 3 * GB, expected=GB)
    assert quota(database, alice) == 3 * GB


@pytest.mark.both_databases
def test_concurrent_quota_changes_with_same_expected_value_have_one_winner(database: Meta, alice: Caller) -> None:
    actions = [partial(account_admin.set_quota, alice.email, (2 + each) * GB, GB, KEY_NAME, ADMIN) for each in range(4)]
    outcomes = database.race(actions)
    assert sorted(type(each).__name__ for each in outcomes) == ["QuotaMoved"] * 3 + ["str"]
    assert database.events("quota.changed") == 1


def test_set_quota_rejects_unknown_user(database: Meta) -> None:
    with pytest.raises(UserUnknown):
        database.run(account_admin.set_quota, "nobody@example.org", GB, None, KEY_NAME, ADMIN)


# Disabling and enabling


def test_disabled_account_is_signed_out_everywhere_and_cannot_sign_in(database: Meta, alice: Caller) -> None:
    digests = [log_in(database, alice) for _ in range(2)]
    disable(database, alice)
    for digest in digests:
        with pytest.raises(SessionEnded):
            database.read(accounts.find_caller, digest)
    with pytest.raises(AccountDisabled, match="disabled this account: the bill is open"):
        log_in(database, alice)
    proof = database.verify_email(alice.email)
    with pytest.raises(AccountDisabled):
        database.run(accounts.enroll, alice.email, "Alice", proof, session(), OvercommitPolicy(GB, 1, 1.0))
    assert latest_event(database, "user.disabled")["sessions_ended"] == 3  # including the session created at sign-up


def test_session_of_disabled_account_reports_reason_and_never_works_again(database: Meta, alice: Caller) -> None:
    digest = log_in(database, alice)
    disable(database, alice)
    database.run(accounts.sweep)
    with pytest.raises(SessionEnded, match="admin disabled this account"):
        database.read(accounts.find_caller, digest)
    enable(database, alice)
    with pytest.raises(SessionEnded, match="aren't signed in"):
        database.read(accounts.find_caller, digest)


def test_surviving_session_of_disabled_account_is_rejected(database: Meta, alice: Caller) -> None:
    digest = log_in(database, alice)
    database.sql("UPDATE account SET disabled_at = 1")  # simulate a sign-in racing with the disabling
    with pytest.raises(AccountDisabled):
        database.read(accounts.find_caller, digest)


@pytest.mark.both_databases
def test_concurrent_sign_in_and_disable_leave_no_working_session(database: Meta, alice: Caller) -> None:
    digests = [session() for _ in range(3)]
    proofs = [database.verify_email(alice.email) for _ in digests]
    database.race(
        [
            *(partial(accounts.log_in, alice.email, proof, new) for proof, new in zip(proofs, digests, strict=True)),
            partial(account_admin.disable, alice.email, "", KEY_NAME, ADMIN),
        ]
    )
    for new in digests:
        with pytest.raises((SessionEnded, AccountDisabled)):
            database.read(accounts.find_caller, new.digest)


def test_enabling_account_restores_access_to_its_files(database: Meta, alice: Caller) -> None:
    file_id = database.put(alice, "a", 1)
    disable(database, alice)
    enable(database, alice)
    again = database.read(accounts.find_caller, log_in(database, alice))
    assert again.account_id == alice.account_id
    assert database.read(files.find_file, again, file_id).name == "a"
    assert latest_event(database, "user.enabled")["operator"] == KEY_NAME


def test_enabling_or_disabling_an_account_again_records_no_event(database: Meta, alice: Caller) -> None:
    enable(database, alice)
    disable(database, alice)
    since = database.rows("SELECT disabled_at FROM account")
    disable(database, alice)
    assert (database.events("user.enabled"), database.events("user.disabled")) == (0, 1)
    disable(database, alice, "another reason")
    assert database.events("user.disabled") == 2
    assert database.rows("SELECT disabled_at FROM account") == since


def test_upload_in_progress_cannot_commit_while_account_is_disabled(database: Meta, alice: Caller) -> None:
    upload_id = database.begin(alice, "a", 10)
    database.send(upload_id, 0, 10)
    disable(database, alice)
    with pytest.raises(AccountDisabled):
        database.commit(upload_id)
    assert database.used(alice.account_id) == (0, 10)
    enable(database, alice)
    assert database.commit(upload_id).version == 1


@pytest.mark.both_databases
def test_commit_concurrent_with_disable_stores_file_or_is_rejected(database: Meta, alice: Caller) -> None:
    uploading = [database.begin(alice, f"f{number}", 1) for number in range(4)]
    for upload_id in uploading:
        database.send(upload_id, 0, 1)
    outcomes = database.race(
        [
            *(partial(upload_commit.commit, upload_id, [], "blake3:00", 1, KEEP) for upload_id in uploading),
            partial(account_admin.disable, alice.email, "", KEY_NAME, ADMIN),
        ]
    )
    rejected = [result for result in outcomes[:-1] if isinstance(result, Exception)]
    assert all(isinstance(result, AccountDisabled) for result in rejected), rejected
    assert database.used(alice.account_id) == (4 - len(rejected), len(rejected))


def test_disabling_account_does_not_block_another_users_upload(database: Meta, alice: Caller) -> None:
    """Only the uploader's account has to be enabled. Disabling another account doesn't block the upload."""
    bob = database.enroll()
    upload_id = database.begin(bob, "b", 1)
    database.send(upload_id, 0, 1)
    disable(database, alice)
    assert database.commit(upload_id).version == 1
