"""Test closing, reopening and securing accounts, and what happens to proofs when an address changes hands."""

from __future__ import annotations

import pytest

from cloudgrpc.core.clock import DAY_US
from cloudgrpc.errors import ProofMissing
from cloudgrpc.gateway.meta.accounts import account_admin, accounts, closed_accounts, users
from cloudgrpc.gateway.meta.accounts.account_admin import StatusChange
from cloudgrpc.gateway.meta.accounts.models import OidcLink
from support.metadata.credentials import add_credentials
from support.metadata.meta_database import session, visitor

pytestmark = pytest.mark.quick


def close(database, person):
    return database.run(closed_accounts.close, person, database.verify_email(person.email), DAY_US, visitor())


def change_status(database, person, **change):
    database.run(account_admin.change_status, person.email, StatusChange(**change), "boss", visitor())


def list_emails(database, person):
    return [kind for (kind,) in database.rows(f"SELECT kind FROM notice WHERE email = '{person.email}'")]


def test_closing_emails_owner_once(database, alice):
    closes_at = close(database, alice)
    close(database, alice)
    assert list_emails(database, alice) == ["account_closed"]
    assert str(closes_at) in database.rows("SELECT facts FROM notice")[0][0]


@pytest.mark.parametrize("is_disabled", [False, True])
def test_admin_reopening_stops_deletion_and_keeps_account_disabled(database, alice, bob, is_disabled):
    for person in (alice, bob):
        close(database, person)
        change_status(database, person, is_disabled=True)
    database.sql("UPDATE account SET closes_at = 1")
    change_status(database, alice, is_disabled=is_disabled, reopens=True)
    assert database.rows("SELECT email FROM account WHERE closes_at IS NULL") == [(alice.email,)]
    assert not database.run(closed_accounts.remove, alice.account_id)
    assert database.read(users.find, alice.email).disabled_at is not None
    assert list_emails(database, alice) == ["account_reopened"]


def test_enabling_removes_every_way_in(database, alice, bob):
    for person in (alice, bob):
        add_credentials(database, person)
        identity = {"issuer": "https://id.example", "subject": person.email, "email": "", "made_in": ""}
        database.run(OidcLink.create, link_id=person.email, account=person.account_id, created_at=1, **identity)
        change_status(database, person, is_disabled=True)
    details = database.read(users.get_details, alice.email, 1, 1, 1)
    assert (len(details.passkeys), details.oidc_link.subject) == (1, alice.email)
    proof = database.verify_email(alice.email)

    change_status(database, alice, is_disabled=False)
    for table in ("access_key", "passkey", "oidc_link"):
        assert database.rows(f"SELECT account_id FROM {table}") == [(bob.account_id,)], table
    with pytest.raises(ProofMissing):
        database.run(accounts.log_in, alice.email, proof, session())
    database.run(accounts.log_in, alice.email, database.verify_email(alice.email), session())


@pytest.mark.parametrize("handover", ["moved away", "removed", "moved in"])
def test_unused_proof_does_not_open_next_account_at_its_address(database, alice, bob, handover):
    email = "unused@example.org" if handover == "moved in" else alice.email
    proof = database.verify_email(email)
    database.run(accounts.issue_code, email, "digest", [], visitor())
    other_proof = database.verify_email("other@example.org")
    if handover == "moved in":
        database.run(account_admin.rename, bob.email, "", email, "boss", visitor())
    else:
        if handover == "removed":
            database.run(account_admin.remove, email, email, "boss", visitor(), is_permanent=True)
        else:
            database.run(account_admin.rename, email, "", "new@example.org", "boss", visitor())
        database.run(accounts.create, email, "Next Owner", 0)
    with pytest.raises(ProofMissing):
        database.run(accounts.log_in, email, proof, session())
    assert not database.rows("SELECT 1 FROM otp_challenge")
    database.run(accounts.use_proof, "other@example.org", other_proof, visitor())
