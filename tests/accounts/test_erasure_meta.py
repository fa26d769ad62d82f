"""Test what removing an account erases immediately, and that other accounts are unaffected."""

from __future__ import annotations

import pytest

from cloudgrpc.core.backups.key_check import ACCOUNT, StoredKey
from cloudgrpc.gateway.meta.accounts import account_admin, closed_accounts
from cloudgrpc.gateway.meta.encryption import stored_keys
from cloudgrpc.gateway.meta.files import changes
from cloudgrpc.gateway.meta.sharing import contacts, sharing
from support.metadata.backups import distrust_clock
from support.metadata.credentials import add_credentials
from support.metadata.meta_database import visitor
from support.metadata.purchases import buy

pytestmark = pytest.mark.quick


def remove(database, person):
    database.run(account_admin.remove, person.email, person.email, "boss", visitor(), is_permanent=True)


def test_removal_erases_keys_trash_and_personal_data_of_only_that_account(database, alice, bob):
    for person in (alice, bob):
        database.run(changes.trash, person, database.put(person, "trashed", 10))
        add_credentials(database, person)
        buy(database, person)
    database.sql("UPDATE payment SET payer = 'A Payer', sealed_phone = 'sealed'")
    remove(database, alice)
    for rows in (
        "access_key",
        "passkey",
        "entry WHERE trashed_at IS NOT NULL",
        "payment WHERE payer <> '' OR sealed_phone <> ''",
        "account WHERE full_name <> '' OR wrapped_key <> '' OR quota_bytes > 0",
    ):
        assert database.rows(f"SELECT account_id FROM {rows}") == [(bob.account_id,)], rows
    database.sweep()
    database.run(closed_accounts.delete_emptied, 10)
    assert database.rows("SELECT account_id FROM account") == [(bob.account_id,)]


def test_removal_aborts_only_uploads_by_that_account_or_into_its_drive(database, alice, bob):
    for owner, member in ((alice, bob), (bob, alice)):
        folder_id = database.mkdir(owner, "shared")
        database.run(sharing.share, owner, folder_id, member.email, sharing.Terms("write", None))
        database.begin(member, "film", 10, parent_id=folder_id)
    unrelated_id = database.begin(bob, "film", 10)
    remove(database, alice)
    assert database.rows("SELECT upload_id FROM upload WHERE state = 'open'") == [(unrelated_id,)]


def test_next_holder_of_removed_address_inherits_blocks_but_no_shares_or_consent(database, alice, bob):
    database.run(sharing.share, bob, database.mkdir(bob, "shared"), alice.email, sharing.Terms("read", None))
    database.run(contacts.set_consent, alice.email, bob.email, "accepted")
    database.run(contacts.set_consent, bob.email, alice.email, "accepted")
    database.run(contacts.set_consent, "carol@example.org", alice.email, "blocked")
    remove(database, alice)
    assert not database.rows("SELECT 1 FROM share")
    assert database.rows("SELECT email FROM contact") == [("carol@example.org",)]


def test_key_repair_does_not_bring_back_key_of_removed_account(database, alice):
    database.sql("UPDATE account SET wrapped_key = 'damaged'")
    remove(database, alice)
    database.run(stored_keys.replace, {StoredKey(ACCOUNT, alice.account_id, alice.account_id, "damaged"): "repaired"})
    assert database.rows("SELECT wrapped_key FROM account") == [("",)]


def test_closed_account_is_not_removed_while_time_is_unconfirmed(database, alice):
    database.sql("UPDATE account SET closes_at = 1")
    database.run(distrust_clock)
    assert not database.run(closed_accounts.list_due, 10)
    assert not database.run(closed_accounts.remove, alice.account_id)
