"""Test what removing an account erases immediately, and that other accounts are unaffected."""

from __future__ import annotations

import pytest

from cloudgrpc.meta.accounts import account_admin, closed_accounts
from cloudgrpc.meta.files import changes
from cloudgrpc.meta.sharing import sharing
from support.metadata.credentials import add_credentials
from support.metadata.meta_database import visitor
from support.metadata.purchases import buy

pytestmark = pytest.mark.quick


def remove(database, person):
    database.run(account_admin.remove, person.email, person.email, "boss", visitor())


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
