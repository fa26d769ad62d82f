"""Test who can sign in, sign up and link an account with an identity from a provider, and what removes the link."""

from __future__ import annotations

import io
import secrets

import pytest
from msgspec.structs import replace

from cloudgrpc.config.settings import Drive
from cloudgrpc.core.accounts.access_keys import AccessKeyOptions
from cloudgrpc.core.accounts.oidc import AddressPolicy, NextStep, OidcIdentity, OidcTicket
from cloudgrpc.core.accounts.site import DEFAULTS
from cloudgrpc.errors import (
    AccountDisabled,
    AlreadyEnrolled,
    NotInvited,
    OidcEmailUnverified,
    OidcFailed,
    OidcLinkTaken,
    OidcReviewNeeded,
    ProofMissing,
    SessionEnded,
)
from cloudgrpc.gateway.actions.files.files import limits_from_settings
from cloudgrpc.gateway.meta.accounts import (
    access_keys,
    account_admin,
    accounts,
    exports,
    oidc_links,
    oidc_removal,
    oidc_reviews,
    pairing,
    sessions,
)
from cloudgrpc.gateway.meta.accounts.models import Account, Passkey, Session
from cloudgrpc.gateway.meta.accounts.overcommit import OvercommitPolicy
from cloudgrpc.gateway.meta.backups import backup, journal, restoring, revocation_replay
from support.metadata.backups import another_database
from support.metadata.meta_database import session, visitor

pytestmark = pytest.mark.quick

ISSUER = "https://id.example.org"
FREE_BYTES = 1000
CODES = AddressPolicy()
TRUSTED = AddressPolicy(trusts_emails=True)
NO_EMAIL = AddressPolicy(gives_codes=False)


def ticket(subject="one", email="new@example.org", *, is_verified=True, account_id="", issuer=ISSUER, is_fresh=True):
    return OidcTicket(OidcIdentity(issuer, subject, email, is_verified), account_id, secrets.token_hex(8), 0, is_fresh)


def add(database, person, claim):
    database.run(oidc_links.add, person, claim, CODES, "Acme", visitor())


def link(database, person, subject="one"):
    add(database, person, ticket(subject, account_id=person.account_id))


def remove(database, person, addresses=CODES, *, revokes_all_access=False):
    database.run(oidc_removal.remove, person, addresses, visitor(), revokes_all_access=revokes_all_access)


def log_in_with_code(database, email="new@example.org"):
    return database.run(accounts.log_in, email, database.verify_email(email), session())


def add_key_and_passkey(database, person):
    options = AccessKeyOptions(name="sync")
    database.run(access_keys.create, person.account_id, options, "digest", limits_from_settings(Drive()))
    fields = dict.fromkeys(["passkey_id", "credential_id", "credential", "host", "client", "made_in"], "x")
    database.run(lambda: Passkey.create(account=person.account_id, created_at=0, **fields))


def log_in(database, proof=None):
    return database.run(oidc_links.log_in, proof or ticket(), session())


def enroll(database, claim, site=DEFAULTS, addresses=NO_EMAIL, proof=""):
    database.add_node(secrets.token_hex(4))
    policy = OvercommitPolicy(FREE_BYTES, 1, 1000)
    return database.run(oidc_links.enroll, claim, "New", session(), policy, site, addresses=addresses, proof=proof)


def open_session(database, person):
    return database.run(lambda: accounts.open_session(Account.get_by_id(person.account_id), session()))


def plan(database, proof, site=DEFAULTS, addresses=NO_EMAIL):
    return database.read(oidc_links.plan_sign_in, proof.identity, addresses, site, is_fresh=True)


def is_linked(database, person):
    return database.read(oidc_links.find, person.account_id) is not None


@pytest.mark.parametrize("addresses", [NO_EMAIL, TRUSTED])
def test_matching_address_never_opens_existing_account(database, alice, addresses):
    claim = ticket(email=alice.email)
    expected = oidc_links.SignInPlan(NextStep.LINK, alice.email, alice.account_id)
    assert plan(database, claim, addresses=addresses) == expected
    with pytest.raises(OidcFailed):
        log_in(database, claim)
    with pytest.raises(AlreadyEnrolled):
        enroll(database, claim, addresses=addresses)
    assert not is_linked(database, alice)


def test_unconfirmed_address_reveals_neither_account_nor_invitation(database, alice):
    for email in (alice.email, "new@example.org"):
        step = plan(database, ticket(email=email), replace(DEFAULTS, join="invitation"), CODES)
        assert step == oidc_links.SignInPlan(NextStep.CONFIRM, email)


def test_sign_up_needs_code_for_same_address_and_fresh_authentication(database):
    proof = database.verify_email("new@example.org")
    for wrong_proof in ("", database.verify_email("other@example.org")):
        with pytest.raises(ProofMissing):
            enroll(database, ticket(), addresses=CODES, proof=wrong_proof)
    with pytest.raises(OidcFailed):
        enroll(database, ticket(is_fresh=False), addresses=CODES, proof=proof)
    enroll(database, ticket(is_verified=False), addresses=CODES, proof=proof)
    assert not database.read(oidc_reviews.is_due, log_in_with_code(database))


def test_linking_needs_fresh_authentication(database, alice):
    for account_id in ("", alice.account_id):
        with pytest.raises(OidcFailed):
            add(database, alice, ticket(email=alice.email, account_id=account_id, is_fresh=False))
    add(database, alice, ticket(email=alice.email))
    assert is_linked(database, alice)


def test_owner_is_told_once_about_identity_that_created_account(database):
    enroll(database, ticket())
    log_in_with_code(database)
    owner = log_in_with_code(database)
    ((email, line),) = database.rows("SELECT email, line FROM notice WHERE kind = 'oidc_linked'")
    assert email == owner.email
    assert "id.example.org: new@example.org (one)" in line
    assert database.read(oidc_reviews.is_due, owner)
    with pytest.raises(OidcReviewNeeded):
        link(database, owner, "two")
    database.run(oidc_reviews.confirm, owner)
    assert not database.read(oidc_reviews.is_due, log_in_with_code(database))
    assert log_in(database).account_id == owner.account_id


@pytest.mark.parametrize("method", ["provider", "pairing code", "passkey"])
def test_creator_of_account_cannot_hide_identity_from_owner(database, method):
    impostor = enroll(database, ticket())
    if method == "pairing code":
        database.run(pairing.create, impostor, impostor.session_id, "token", visitor())
        impostor = database.run(accounts.log_in, impostor.email, "token", session())
    elif method == "passkey":
        database.run(lambda: Session.update(oidc_link_id="", passkey_id="x").execute())
    assert not database.read(oidc_reviews.is_due, impostor)
    with pytest.raises(OidcReviewNeeded):
        database.run(oidc_reviews.confirm, impostor)
    with pytest.raises(OidcReviewNeeded):
        remove(database, impostor)
    with pytest.raises(OidcReviewNeeded):
        link(database, impostor, "two")
    database.run(sessions.revoke_others, impostor, visitor())
    assert not database.rows("SELECT kind FROM notice WHERE kind = 'oidc_linked'")
    assert database.read(oidc_reviews.is_due, log_in_with_code(database))


def test_creator_of_account_cannot_sign_out_owner_before_they_have_had_time_to_answer(database):
    impostor = enroll(database, ticket())
    owner = log_in_with_code(database)
    with pytest.raises(OidcReviewNeeded):
        database.run(sessions.revoke, impostor, owner.session_id, visitor())
    with pytest.raises(OidcReviewNeeded):
        database.run(sessions.revoke_others, impostor, visitor())
    database.run(sessions.revoke, impostor, log_in(database).session_id, visitor())

    # An honest user who never answered can still sign out a lost device.
    database.sql("UPDATE session SET created_at = 0")
    assert database.run(sessions.revoke_others, impostor, visitor()) == 1


def test_request_that_was_waiting_during_removal_cannot_create_key(database):
    impostor = enroll(database, ticket())
    remove(database, log_in_with_code(database), revokes_all_access=True)
    options, limits = AccessKeyOptions(name="sync"), limits_from_settings(Drive())
    for create in (access_keys.create_own, access_keys.create_if_missing):
        with pytest.raises(SessionEnded):
            database.run(create, impostor, options, "digest", limits)
    assert not database.rows("SELECT 1 FROM access_key")


def test_link_that_created_account_can_be_removed_on_server_without_email(database):
    person = enroll(database, ticket())
    remove(database, person, NO_EMAIL)
    assert not is_linked(database, person)


def test_owner_revokes_all_of_impostors_access_in_one_step(database):
    impostor = enroll(database, ticket())
    add_key_and_passkey(database, impostor)
    open_session(database, impostor)
    owner = log_in_with_code(database)
    remove(database, owner, revokes_all_access=True)
    assert database.rows("SELECT session_id FROM session") == [(owner.session_id,)]
    for table in ("oidc_link", "access_key", "passkey"):
        assert not database.rows(f"SELECT 1 FROM {table}")
    assert sorted(database.rows("SELECT kind FROM revocation")) == [
        ("access_key",),
        ("oidc_link",),
        ("passkey",),
        ("session",),
    ]


def test_unverified_address_cannot_sign_up_or_reveal_an_account_on_server_without_email(database, alice):
    for email in (alice.email, "new@example.org"):
        for step in (plan, enroll):
            with pytest.raises(OidcEmailUnverified):
                step(database, ticket(email=email, is_verified=False))


def test_sign_up_follows_site_rules_and_gives_free_storage_once_per_mailbox(database):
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
            add(database, alice, ticket(account_id=account_id))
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
    assert "Acme: new@example.org" in database.rows(f"SELECT line FROM notice WHERE email = '{alice.email}'")[0][0]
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
    database.run(account_admin.remove, bob.email, bob.email, "boss", visitor(), is_permanent=True)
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
