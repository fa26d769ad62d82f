"""Test one-time codes, email verification, sign-up and sessions (spec §4) on both database engines."""

from __future__ import annotations

import functools
from collections import Counter
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.core.accounts import otp
from cloudgrpc.core.accounts.otp import CodeVerdict
from cloudgrpc.errors import AccountUnknown, AlreadyEnrolled, PoolPromised, ProofMissing, SessionEnded, SignInLinkWrong
from cloudgrpc.gateway.meta.accounts import accounts, sessions
from cloudgrpc.gateway.meta.accounts.accounts import NewSession
from cloudgrpc.gateway.meta.accounts.email_budget import EmailGrant
from cloudgrpc.gateway.meta.accounts.models import Account, OtpChallenge, Proof, Session
from cloudgrpc.gateway.meta.accounts.overcommit import OvercommitPolicy
from cloudgrpc.gateway.meta.files import storage_use, tree
from cloudgrpc.gateway.meta.files.storage_use import StorageUsage
from cloudgrpc.gateway.meta.models import new_id
from support.metadata.meta_database import GB, HOUR, Meta, session, visitor

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.accounts.accounts import Caller

pytestmark = pytest.mark.quick

EMAIL = "alice@example.org"
GENEROUS_POLICY = OvercommitPolicy(GB, 1, 1000.0)


def check_code(database: Meta, typed: str = "code", email: str = EMAIL, peer: str = "peer") -> tuple[CodeVerdict, int]:
    return database.run(accounts.verify_code, email, typed, new_id(), [], visitor(peer))


def enroll(
    database: Meta, proof: str, email: str = EMAIL, peer: str = "peer", promise: OvercommitPolicy = GENEROUS_POLICY
) -> Caller:
    return database.run(accounts.enroll, email, "Alice", proof, session(peer), promise)


def log_in(database: Meta, proof: str, email: str = EMAIL, peer: str = "peer") -> Caller:
    return database.run(accounts.log_in, email, proof, session(peer))


@pytest.fixture(autouse=True)
def _pool(database: Meta) -> None:
    database.add_node("node1", capacity=GB)


def test_code_is_single_use(database: Meta) -> None:
    database.run(accounts.issue_code, EMAIL, "code", [], visitor())
    assert check_code(database) == (CodeVerdict.OK, 0)
    assert check_code(database) == (CodeVerdict.SPENT, 0)


@pytest.mark.both_databases
def test_code_is_single_use_under_concurrent_attempts(database: Meta) -> None:
    database.run(accounts.issue_code, EMAIL, "code", [], visitor())
    attempts = [functools.partial(accounts.verify_code, EMAIL, "code", new_id(), [], visitor()) for _ in range(8)]
    assert Counter(verdict for verdict, _ in database.race(attempts)) == {CodeVerdict.OK: 1, CodeVerdict.SPENT: 7}
    assert database.run(Proof.select().count) == 1


def remember(database: Meta, code: str, grant: EmailGrant = EmailGrant.MAIL) -> str:
    """Request a code, using `code` as its seed and link digest too, and return the code to be emailed."""
    store_code = functools.partial(accounts.issue_code, seed=code, link_digest=code)
    return database.run(store_code, EMAIL, code, [], visitor(), lambda: grant).seed


def test_valid_code_is_resent_and_only_spent_code_is_replaced(database: Meta) -> None:
    assert [remember(database, code) for code in ("first", "second")] == ["first", "first"]
    assert [check_code(database, "second")[0] for _ in range(otp.MAX_ATTEMPTS)] == [
        CodeVerdict.WRONG
    ] * otp.MAX_ATTEMPTS
    assert remember(database, "third") == "third"
    assert check_code(database, "first") == (CodeVerdict.WRONG, otp.MAX_ATTEMPTS - 1)
    database.age("otp_challenge", "expires_at", otp.VALID_US)
    assert remember(database, "fourth") == "fourth"
    assert check_code(database, "fourth") == (CodeVerdict.OK, 0)
    assert remember(database, "fifth") == "fifth"


def test_failed_or_unsent_second_email_does_not_invalidate_code(database: Meta) -> None:
    remember(database, "first")
    remember(database, "unsent", EmailGrant.NO_MAIL)
    remember(database, "lost")
    database.run(accounts.discard_code, EMAIL, "lost", "", visitor())
    assert check_code(database, "first") == (CodeVerdict.OK, 0)


def test_remaining_attempts_do_not_reveal_whether_code_was_emailed(database: Meta) -> None:
    for left in (4, 3):
        remember(database, "unsent", EmailGrant.NO_MAIL)
        assert check_code(database, "wrong") == (CodeVerdict.WRONG, left)
    assert remember(database, "mailed") == "mailed"
    assert check_code(database, "mailed") == (CodeVerdict.OK, 0)


def test_link_expires_with_its_code(database: Meta) -> None:
    remember(database, "link")
    database.age("otp_challenge", "expires_at", otp.VALID_US)
    with pytest.raises(SignInLinkWrong):
        database.run(accounts.use_link, EMAIL, "link", new_id(), visitor())


@pytest.mark.both_databases
def test_link_is_single_use_under_concurrent_attempts(database: Meta) -> None:
    remember(database, "link")
    database.race([functools.partial(accounts.use_link, EMAIL, "link", new_id(), visitor()) for _ in range(8)])
    assert database.run(Proof.select().count) == 1


def test_correct_code_is_rejected_after_five_wrong_attempts(database: Meta) -> None:
    database.run(accounts.issue_code, EMAIL, "code", [], visitor())
    assert [check_code(database, "wrong") for _ in range(5)] == [(CodeVerdict.WRONG, left) for left in (4, 3, 2, 1, 0)]
    assert check_code(database) == (CodeVerdict.SPENT, 0)


@pytest.mark.both_databases
def test_concurrent_wrong_codes_are_all_counted(database: Meta) -> None:
    database.run(accounts.issue_code, EMAIL, "code", [], visitor())
    guesses = [functools.partial(accounts.verify_code, EMAIL, f"guess{n}", new_id(), [], visitor()) for n in range(12)]
    assert Counter(verdict for verdict, _ in database.race(guesses)) == {CodeVerdict.WRONG: 5, CodeVerdict.SPENT: 7}
    assert database.run(OtpChallenge.get_by_id, EMAIL).attempts == otp.MAX_ATTEMPTS


def test_code_for_another_email_is_rejected(database: Meta) -> None:
    database.run(accounts.issue_code, "bob@example.org", "code", [], visitor())
    assert check_code(database) == (CodeVerdict.SPENT, 0)
    assert check_code(database, email="bob@example.org") == (CodeVerdict.OK, 0)


def test_code_expires_after_five_minutes(database: Meta) -> None:
    database.run(accounts.issue_code, EMAIL, "code", [], visitor())
    database.age("otp_challenge", "expires_at", otp.VALID_US - 10 * 1_000_000)
    assert check_code(database, "wrong")[0] is CodeVerdict.WRONG
    database.age("otp_challenge", "expires_at", 10 * 1_000_000)
    assert check_code(database) == (CodeVerdict.SPENT, 0)


def test_code_creation_failure_and_verification_each_record_an_event(database: Meta) -> None:
    database.run(accounts.issue_code, EMAIL, "code", [], visitor())
    check_code(database, "wrong")
    check_code(database)
    assert [database.events(kind) for kind in ("code.made", "code.wrong", "code.verified")] == [1, 1, 1]


def test_verification_token_is_single_use(database: Meta) -> None:
    proof = database.verify_email(EMAIL, peer="here")
    caller = enroll(database, proof, peer="elsewhere")
    assert (caller.email, caller.full_name) == (EMAIL, "Alice")
    with pytest.raises(ProofMissing):
        log_in(database, proof)


def test_new_account_has_quota_empty_root_folder_and_session(database: Meta) -> None:
    caller = enroll(database, database.verify_email(EMAIL))
    assert database.read(storage_use.get_summary, caller.account_id) == StorageUsage(allocated_bytes=GB, used_bytes=0)
    usage = database.read(storage_use.get_breakdown, caller)
    assert (usage.total_files, usage.total_folders) == (0, 0)
    assert database.run(tree.resolve_folder, caller, "").entry_id == caller.root_id
    assert database.run(Session.select().count) == 1
    assert database.events("account.enrolled") == 1


def test_verification_is_valid_only_for_its_own_email(database: Meta) -> None:
    proof = database.verify_email("bob@example.org")
    with pytest.raises(ProofMissing):
        enroll(database, proof)
    with pytest.raises(ProofMissing):
        enroll(database, "", peer="peer")
    assert enroll(database, proof, email="bob@example.org").email == "bob@example.org"


def test_verification_token_expires_after_ten_minutes(database: Meta) -> None:
    proof = database.verify_email(EMAIL)
    database.age("proof", "expires_at", otp.PROOF_VALID_US)
    with pytest.raises(ProofMissing):
        enroll(database, proof)


def test_connection_verification_is_single_use_and_expires_after_a_minute(database: Meta) -> None:
    database.verify_email(EMAIL, peer="1.2.3.4:5")
    with pytest.raises(ProofMissing):
        enroll(database, "", peer="1.2.3.4:6")
    enroll(database, "", peer="1.2.3.4:5")
    with pytest.raises(ProofMissing):
        log_in(database, "", peer="1.2.3.4:5")
    database.verify_email(EMAIL, peer="1.2.3.4:5")
    database.age("proof", "peer_expires_at", otp.PEER_PROOF_VALID_US)
    with pytest.raises(ProofMissing):
        log_in(database, "", peer="1.2.3.4:5")


def test_using_token_also_invalidates_connection_verification(database: Meta) -> None:
    proof = database.verify_email(EMAIL, peer="here")
    enroll(database, proof, peer="here")
    with pytest.raises(ProofMissing):
        log_in(database, "", peer="here")


def test_behind_a_proxy_enrolment_needs_the_verification_token(database: Meta) -> None:
    database.verify_email(EMAIL, peer="")
    with pytest.raises(ProofMissing):
        enroll(database, "", peer="")


@pytest.mark.both_databases
def test_concurrent_logins_with_same_token_create_one_session(database: Meta) -> None:
    enroll(database, database.verify_email(EMAIL))
    proof = database.verify_email(EMAIL)
    results = database.race([functools.partial(accounts.log_in, EMAIL, proof, session()) for _ in range(6)])
    assert sum(isinstance(answer, ProofMissing) for answer in results) == 5
    assert database.run(Session.select().count) == 2


def test_duplicate_enrolment_is_rejected_and_token_still_works_for_login(database: Meta) -> None:
    first = enroll(database, database.verify_email(EMAIL))
    proof = database.verify_email(EMAIL)
    with pytest.raises(AlreadyEnrolled):
        enroll(database, proof)
    assert log_in(database, proof).account_id == first.account_id


@pytest.mark.both_databases
def test_concurrent_enrolments_with_same_email_create_one_account(database: Meta) -> None:
    proofs = [database.verify_email(EMAIL, peer=f"peer{n}") for n in range(6)]
    results = database.race(
        [functools.partial(accounts.enroll, EMAIL, "Alice", proof, session(), GENEROUS_POLICY) for proof in proofs]
    )
    assert sum(isinstance(answer, AlreadyEnrolled) for answer in results) == 5
    assert database.run(Account.select().count) == 1


def test_login_without_account_is_rejected_and_token_still_works_for_enrolment(database: Meta) -> None:
    proof = database.verify_email(EMAIL)
    with pytest.raises(AccountUnknown):
        log_in(database, proof)
    assert enroll(database, proof).email == EMAIL


@pytest.mark.both_databases
def test_concurrent_enrolments_never_exceed_overcommit_limit(database: Meta) -> None:
    promise = OvercommitPolicy(GB // 4, 2, 4.0)  # 1 GB / 2 replicas * 4 overcommit = 2 GB, enough for eight users
    proofs = {f"p{n}@example.org": database.verify_email(f"p{n}@example.org") for n in range(12)}
    results = database.race(
        [functools.partial(accounts.enroll, email, "P", proof, session(), promise) for email, proof in proofs.items()]
    )
    assert sum(isinstance(answer, PoolPromised) for answer in results) == 4
    assert database.run(Account.select().count) == 8
    rejected = next(email for email, answer in zip(proofs, results, strict=True) if isinstance(answer, PoolPromised))
    with pytest.raises(PoolPromised, match=r"another 256\.0 MB: 2\.0 GB of 2\.0 GB"):
        enroll(database, proofs[rejected], email=rejected, promise=promise)
    database.add_node("node2", capacity=GB)  # a new node's capacity counts immediately
    enroll(database, proofs[rejected], email=rejected, promise=promise)


def test_enrolment_is_rejected_without_any_nodes(database: Meta) -> None:
    database.sql("DELETE FROM node")
    with pytest.raises(PoolPromised):
        enroll(database, database.verify_email(EMAIL))
    assert database.run(Account.select().count) == 0


def test_session_is_valid_until_it_expires(database: Meta) -> None:
    new = session(valid_us=HOUR)
    caller = database.run(accounts.enroll, EMAIL, "Alice", database.verify_email(EMAIL), new, GENEROUS_POLICY)
    assert database.read(accounts.find_caller, new.digest) == caller
    database.age("session", "expires_at", HOUR)
    with pytest.raises(SessionEnded):
        database.read(accounts.find_caller, new.digest)


def test_activity_extends_only_renewable_sessions(database: Meta) -> None:
    renewing, regular = NewSession(new_id(), HOUR, visitor(), is_renewed=True), session(valid_us=HOUR)
    database.run(accounts.enroll, EMAIL, "Alice", database.verify_email(EMAIL), renewing, GENEROUS_POLICY)
    database.run(accounts.log_in, EMAIL, database.verify_email(EMAIL), regular)
    for _ in range(2):
        database.age("session", "expires_at", HOUR * 2 // 3)
        database.run(sessions.touch, renewing.digest, renewing.valid_us)
        database.run(sessions.touch, regular.digest, renewing.valid_us)
    assert database.read(accounts.find_caller, renewing.digest).email == EMAIL
    with pytest.raises(SessionEnded):
        database.read(accounts.find_caller, regular.digest)


def test_sign_out_ends_only_that_session_and_cannot_be_repeated(database: Meta) -> None:
    signed_out, other = session(), session()
    database.run(accounts.enroll, EMAIL, "Alice", database.verify_email(EMAIL), signed_out, GENEROUS_POLICY)
    database.run(accounts.log_in, EMAIL, database.verify_email(EMAIL), other)
    database.run(sessions.log_out, signed_out.digest, visitor())
    with pytest.raises(SessionEnded):
        database.read(accounts.find_caller, signed_out.digest)
    with pytest.raises(SessionEnded):
        database.run(sessions.log_out, signed_out.digest, visitor())
    assert database.read(accounts.find_caller, other.digest).email == EMAIL


def test_sweep_deletes_only_expired_rows(database: Meta) -> None:
    enroll(database, database.verify_email(EMAIL))
    database.verify_email(EMAIL)
    database.run(accounts.issue_code, EMAIL, "code", [], visitor())
    database.run(accounts.sweep)
    counts = [database.run(table.select().count) for table in (OtpChallenge, Proof, Session)]
    assert counts == [1, 1, 1]
    for table in ("otp_challenge", "proof", "session"):
        database.age(table, "expires_at", 2 * HOUR)
    database.run(accounts.sweep)
    assert [database.run(table.select().count) for table in (OtpChallenge, Proof, Session)] == [0, 0, 0]
    assert database.run(Account.select().count) == 1
