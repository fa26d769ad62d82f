"""Test who can sign in, sign up and link an account with an identity from a provider, and what removes the link."""

from __future__ import annotations

import io
import secrets

import pytest
from msgspec.structs import replace

from cloudgrpc.core.accounts.oidc import NextStep, OidcIdentity, OidcTicket
from cloudgrpc.core.accounts.site import DEFAULTS
from cloudgrpc.errors import (
    AccountDisabled,
    AlreadyEnrolled,
    NotInvited,
    OidcEmailUnverified,
    OidcFailed,
    OidcLinkTaken,
    SessionEnded,
)
from cloudgrpc.meta.accounts import account_admin, accounts, exports, oidc_links, sessions
from cloudgrpc.meta.accounts.models import Account
from cloudgrpc.meta.accounts.overcommit import OvercommitPolicy
from cloudgrpc.meta.backups import backup, journal, restoring, revocation_replay
from support.metadata.backups import another_database
from support.metadata.meta_database import session, visitor

pytestmark = pytest.mark.quick

ISSUER = "https://id.example.org"
FREE_BYTES = 1000


def ticket(subject="one", email="new@example.org", *, is_verified=True, account_id="", issuer=ISSUER):
    return OidcTicket(OidcIdentity(issuer, subject, email, is_verified), account_id, secrets.token_hex(8), 0)


def link(database, person, subject="one"):
    database.run(oidc_links.add, person, ticket(subject, account_id=person.account_id), "Acme", visitor())


def log_in(database, proof=None):
    return database.run(oidc_links.log_in, proof or ticket(), session())


def enroll(database, proof, site=DEFAULTS):
    return database.run(oidc_links.enroll, proof, "New", session(), OvercommitPolicy(FREE_BYTES, 1, 1000), site)


def open_session(database, person):
    return database.run(lambda: accounts.open_session(Account.get_by_id(person.account_id), session()))


def plan(database, proof, site=DEFAULTS):
    return database.read(oidc_links.plan_sign_in, proof.identity, site)


def is_linked(database, person):
    return database.read(oidc_links.find, person.account_id) is not None


def test_matching_address_never_opens_existing_account(database, alice):
    claim = ticket(email=alice.email)
    assert plan(database, claim) == oidc_links.SignInPlan(NextStep.LINK, alice.email, alice.account_id)
    with pytest.raises(OidcFailed):
        log_in(database, claim)
    with pytest.raises(AlreadyEnrolled):
        enroll(database, claim)
    assert not is_linked(database, alice)


def test_unverified_address_cannot_sign_up_or_reveal_an_account(database, alice):
    for email in (alice.email, "new@example.org"):
        for step in (plan, enroll):
            with pytest.raises(OidcEmailUnverified):
                step(database, ticket(email=email, is_verified=False))


def test_sign_up_follows_site_rules_and_gives_free_storage_once_per_mailbox(database):
    database.add_node("big")
    for step in (plan, enroll):
        with pytest.raises(NotInvited):
            step(database, ticket(), replace(DEFAULTS, join="invitation"))
    first = enroll(database, ticket())
    enroll(database, ticket("two", "new+again@example.org"))
    assert sorted(database.rows("SELECT quota_bytes FROM account")) == [(0,), (FREE_BYTES,)]
    assert log_in(database).account_id == first.account_id


def test_identity_is_issuer_and_subject_whatever_its_address(database, alice, bob):
    link(database, alice)
    changed = ticket(email=bob.email, is_verified=False)
    assert plan(database, changed) == oidc_links.SignInPlan(NextStep.LOG_IN, alice.email)
    assert log_in(database, changed).email == alice.email
    for stranger in (ticket("two"), ticket(issuer="https://other.example.org")):
        with pytest.raises(OidcFailed):
            log_in(database, stranger)


def test_ticket_works_once_and_only_for_its_purpose(database, alice, bob):
    for account_id in ("", bob.account_id):
        with pytest.raises(OidcFailed):
            database.run(oidc_links.add, alice, ticket(account_id=account_id), "Acme", visitor())
    link(database, alice)
    with pytest.raises(OidcFailed):
        log_in(database, ticket(account_id=alice.account_id))
    used = ticket()
    log_in(database, used)
    with pytest.raises(OidcFailed):
        log_in(database, used)


def test_identity_links_to_one_account_and_owner_is_notified_once(database, alice, bob):
    link(database, bob, "bob")
    link(database, alice)
    link(database, alice)
    with pytest.raises(OidcLinkTaken):
        link(database, bob)
    assert log_in(database, ticket("bob")).email == bob.email
    assert database.rows(f"SELECT kind FROM listed_notice WHERE account_id = '{alice.account_id}'") == [
        ("oidc_linked",)
    ]
    assert database.read(exports.read_profile, alice.account_id)["oidc_link"]["subject"] == "one"


def test_signed_out_session_cannot_link(database, alice):
    database.run(sessions.revoke, alice, alice.session_id, visitor())
    with pytest.raises(SessionEnded):
        link(database, alice)


def test_disabled_account_cannot_sign_in(database, alice):
    link(database, alice)
    database.sql("UPDATE account SET disabled_at = 1")
    with pytest.raises(AccountDisabled):
        log_in(database)


@pytest.mark.parametrize("is_replaced", [False, True])
def test_removed_link_signs_out_its_other_sessions(database, alice, is_replaced):
    link(database, alice)
    current, _ = log_in(database), log_in(database)
    if is_replaced:
        link(database, current, "two")
    else:
        database.run(oidc_links.remove_own, current, visitor())
    remaining = {row.session_id for row in database.read(sessions.list_active, alice.account_id)}
    assert remaining == {alice.session_id, current.session_id}
    with pytest.raises(OidcFailed):
        log_in(database)


@pytest.mark.parametrize("is_only_one", [False, True])
def test_signing_out_borrowed_session_removes_link_that_it_added(database, alice, is_only_one):
    borrowed = open_session(database, alice)
    link(database, borrowed)
    log_in(database)
    if is_only_one:
        database.run(sessions.revoke, alice, borrowed.session_id, visitor())
    else:
        database.run(sessions.revoke_others, alice, visitor())
    assert not is_linked(database, alice)
    assert len(database.read(sessions.list_active, alice.account_id)) == 1


def test_signing_out_others_keeps_link_that_current_session_added_or_used(database, alice):
    link(database, alice)
    database.run(sessions.revoke_others, alice, visitor())
    database.run(sessions.revoke_others, log_in(database), visitor())
    assert is_linked(database, alice)


def test_admin_changing_address_or_removing_account_removes_link(database, alice, bob):
    link(database, alice)
    link(database, bob, "bob")
    database.run(account_admin.rename, alice.email, "", "moved@example.org", "boss", visitor())
    database.run(account_admin.remove, bob.email, bob.email, "boss", visitor())
    assert not database.rows("SELECT link_id FROM oidc_link")


@pytest.mark.lengthy
@pytest.mark.parametrize("engine", ["sqlite", "postgres"])
@pytest.mark.parametrize("with_keys", [True, False], ids=["from the nodes", "without the log"])
def test_removed_link_stays_removed_after_restore(engine, with_keys, request, tmp_path):
    file = io.BytesIO()
    with another_database(request, "sqlite", tmp_path / "old") as old:
        alice, bob = old.enroll(), old.enroll()
        link(old, alice)
        link(old, bob, "bob")
        old.read(backup.write, file, "test", with_keys=True)
        old.run(oidc_links.remove_own, alice, visitor())
        later = old.read(journal.read_database)
    with another_database(request, engine, tmp_path / "new") as restored:
        restored.run(restoring.restore, file, "boss", with_keys=with_keys)
        if with_keys:
            assert is_linked(restored, alice)
            restored.run(revocation_replay.replay, later)
        assert (is_linked(restored, alice), is_linked(restored, bob)) == (False, with_keys)
