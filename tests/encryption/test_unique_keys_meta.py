"""Test that keys, nonces and salts are never reused. Data would still decrypt, so no other test would notice."""

from __future__ import annotations

import asyncio

import pytest

from cloudgrpc.core.encryption.rotation import MasterKeys
from cloudgrpc.core.search.index_cipher import NONCE_BYTES
from cloudgrpc.errors import KeyDamaged
from cloudgrpc.gateway.actions.links.passwords import LinkPasswords
from cloudgrpc.gateway.meta.encryption import plain_data, sealing
from cloudgrpc.gateway.meta.photos import locations
from cloudgrpc.gateway.meta.search import index_rows
from cloudgrpc.gateway.meta.search.models import WORDS
from support.metadata.meta_database import sealing_with

pytestmark = pytest.mark.quick

NO_MASTER_KEYS = MasterKeys({}, "")


def add_indexed_file(database, person, name):
    file_id = database.put(person, name, 10)
    ((version_id,),) = database.rows(f"SELECT version_id FROM entry WHERE entry_id = '{file_id}'")
    database.run(index_rows.store, version_id, b" rent ", b"Rent", place=b"Douala")
    return version_id


def test_search_rows_never_share_a_nonce_even_when_rewritten(database, alice):
    version_id = add_indexed_file(database, alice, "a.txt")
    add_indexed_file(database, alice, "b.txt")
    rows = database.rows("SELECT content FROM search_row")
    database.run(index_rows.store, version_id, b" lease ", b"Lease")
    rows += database.rows(f"SELECT content FROM search_row WHERE version_id = '{version_id}'")
    assert len({bytes(content[:NONCE_BYTES]) for (content,) in rows}) == len(rows) == 8


def test_search_row_only_opens_with_its_own_accounts_key(database, alice, bob):
    version_id = add_indexed_file(database, alice, "a.txt")
    ((content,),) = database.rows("SELECT content FROM search_row WHERE kind = 'words'")
    add_indexed_file(database, bob, "a.txt")
    ciphers = [database.read(index_rows.get_cipher, person.account_id) for person in (alice, bob)]
    assert [cipher.open(version_id, WORDS, content) for cipher in ciphers] == [b" rent ", b""]


def test_index_and_locations_need_the_digest_key_if_there_is_no_master_key(database, alice):
    sealing.bind(lambda: NO_MASTER_KEYS, seals_new=False, digest_key="ours")
    version_id = add_indexed_file(database, alice, "a.txt")
    location = locations.encrypt(None, (4.05, 9.7))
    assert database.read(index_rows.load, version_id).text == b"Rent"
    assert sealing.get_spare_cipher().decrypt_location(location)

    sealing.bind(lambda: NO_MASTER_KEYS, seals_new=False, digest_key="another")
    assert database.read(index_rows.load, version_id) is None
    with pytest.raises(KeyDamaged):
        sealing.get_spare_cipher().decrypt_location(location)


def test_stored_locations_do_not_reveal_that_photos_share_a_spot(keyring):
    assert locations.encrypt(None, (4.05, 9.7)) != locations.encrypt(None, (4.05, 9.7))


def test_existing_files_and_upload_records_each_get_their_own_key(database, alice):
    with sealing_with(None):
        for name in ("a.txt", "b.txt"):
            database.commit(database.begin(alice, name, 0, request_id=name))
    for version_id in database.read(plain_data.find_keyless_versions, "", 10):
        database.run(plain_data.assign_data_key, version_id)
    for upload_id in database.read(plain_data.find_keyless_uploads, "", 10):
        database.run(plain_data.encrypt_upload_digest, upload_id)
    # Key wrapping is deterministic, so equal keys would give equal rows.
    assert len(database.rows("SELECT wrapped_key FROM version UNION SELECT wrapped_key FROM upload")) == 4


@pytest.mark.lengthy
def test_equal_link_passwords_get_different_hashes(database, alice):
    passwords = LinkPasswords(database.database, tries_per_hour=10)
    assert len({asyncio.run(passwords.hash(alice.account_id, "mango")) for _ in range(2)}) == 2
