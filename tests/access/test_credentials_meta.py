"""Test what ends an access key, a session or a pairing code, and that transfers in progress notice."""

from __future__ import annotations

import pytest

from cloudgrpc.core.accounts.access_keys import AccessKeyOptions
from cloudgrpc.errors import (
    AccessKeyExpired,
    AccessKeyFolderGone,
    AccessKeyUnknown,
    AccessKeyWrong,
    AccountClosed,
    AccountDisabled,
    DatabaseUnavailable,
    DeviceLinkEnded,
    Missing,
    PairingCodeEnded,
    ReadOnlyShare,
    SessionEnded,
    UploadEnded,
)
from cloudgrpc.gateway.meta.accounts import access_key_auth, access_keys, pairing, sessions
from cloudgrpc.gateway.meta.files import changes, files, tree
from cloudgrpc.gateway.meta.transfers import access
from support.metadata.meta_database import HOUR, LIMITS, visitor
from support.metadata.office import Office

pytestmark = pytest.mark.quick

PHONE = AccessKeyOptions("phone", is_for_device=True)


def add_key(database, person, options):
    """Create a key whose digest is its name, and authenticate with it."""
    database.run(access_keys.create_own, person, options, options.name, LIMITS)
    return database.run(access_key_auth.find, options.name)


def open_file(database, person, file_id):
    return database.run(lambda: files.get_readable(tree.resolve_entry(person, file_id), person))


@pytest.mark.parametrize(
    ("credential", "change", "error"),
    [
        ("key", "DELETE FROM access_key", AccessKeyWrong),
        ("key", "UPDATE access_key SET until_at = 1", AccessKeyExpired),
        ("key", "UPDATE account SET disabled_at = 1", AccountDisabled),
        ("key", "UPDATE account SET closes_at = 1", AccountClosed),
        ("session", "UPDATE session SET expires_at = 1", SessionEnded),
        ("session", "UPDATE account SET disabled_at = 1", AccountDisabled),
    ],
)
def test_transfers_stop_when_their_credential_ends(database, alice, credential, change, error):
    person = add_key(database, alice, AccessKeyOptions("app")) if credential == "key" else alice
    file = open_file(database, person, database.put(alice, "film", 10))
    database.run(access.check_download, person, file)
    database.sql(change)
    with pytest.raises(error):
        database.run(access.check_download, person, file)
    with pytest.raises(error):
        database.run(access.check_upload, person, alice.root_id)


def test_folder_key_loses_trashed_file_and_ends_with_its_folder(database, alice):
    key = add_key(database, alice, AccessKeyOptions("app", ("App",)))
    file = open_file(database, key, database.put(alice, "film", 10, parent_id=key.root_id))
    database.run(access.check_download, key, file)
    database.run(changes.trash, alice, file.file_id)
    with pytest.raises(Missing):
        database.run(access.check_download, key, file)
    database.run(changes.trash, alice, key.root_id)
    with pytest.raises(AccessKeyFolderGone):
        database.run(access_key_auth.find, "app")


def test_member_upload_stops_when_share_becomes_read_only_or_expires(database):
    office = Office(database)
    database.run(access.check_upload, office.editor, office.clients)
    for change, error in (("permission = 'read'", ReadOnlyShare), ("until_at = 1", UploadEnded)):
        database.sql(f"UPDATE share SET {change}")
        with pytest.raises(error):
            database.run(access.check_upload, office.editor, office.clients)


def test_request_from_session_signed_out_meanwhile_creates_no_key(database, alice):
    database.run(sessions.revoke, alice, alice.session_id, visitor())
    with pytest.raises(SessionEnded):
        add_key(database, alice, PHONE)


def test_key_cannot_be_listed_revoked_or_approved_by_another_account(database, alice, bob):
    phone = add_key(database, alice, PHONE)
    assert database.run(access_keys.list_all, bob.account_id) == []
    with pytest.raises(AccessKeyUnknown):
        database.run(access_keys.revoke, bob.account_id, phone.key.key_id)
    with pytest.raises(DeviceLinkEnded):
        database.run(access_keys.create_if_missing, bob, PHONE, "phone", LIMITS)


def test_first_use_only_lifts_expiry_of_device_key_and_notifies_once(database, alice):
    add_key(database, alice, PHONE)
    add_key(database, alice, AccessKeyOptions("unused phone", is_for_device=True))
    add_key(database, alice, AccessKeyOptions("app", until_at=alice.read_at + HOUR))
    for digest in ("phone", "phone", "app"):
        database.run(access_key_auth.touch, digest, visitor())
    assert database.rows("SELECT kind FROM listed_notice") == [("device_added",)]
    database.age("access_key", "until_at", HOUR)
    assert database.run(access_key_auth.find, "phone")
    for digest in ("unused phone", "app"):
        assert database.run(access_keys.find_pending_owner, digest) == ""
        with pytest.raises(AccessKeyExpired):
            database.run(access_key_auth.find, digest)


def test_recording_use_of_revoked_key_changes_nothing(database, alice):
    before = database.digest()
    database.run(access_key_auth.touch, "phone", visitor())
    assert database.digest() == before


def test_only_keys_for_programs_have_an_s3_secret(database, alice):
    app, phone = add_key(database, alice, AccessKeyOptions("app")), add_key(database, alice, PHONE)
    assert database.run(access_key_auth.find_s3_digest, app.key.key_id) == "app"
    with pytest.raises(AccessKeyWrong):
        database.run(access_key_auth.find_s3_digest, phone.key.key_id)


def test_unknown_key_is_not_called_wrong_while_a_backup_is_awaited(database):
    database.sql("UPDATE cluster SET restored_at = 1, backup_made_at = NULL")
    with pytest.raises(DatabaseUnavailable):
        database.run(access_key_auth.find, "phone")


@pytest.mark.parametrize("column", ["pairing_expires_at", "expires_at"])
def test_pairing_code_ends_when_it_or_its_session_expires(database, alice, column):
    database.run(pairing.create, alice, alice.session_id, "code", visitor())
    database.age("session", column, HOUR)
    with pytest.raises(PairingCodeEnded):
        database.run(pairing.verify, alice.email, "code", "proof", visitor())
