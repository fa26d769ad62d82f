"""Test how the database reports damage, which keys count as damaged, and how an export places orphans."""

from __future__ import annotations

import asyncio
import io
from itertools import product

import pytest

from cloudgrpc.core.backups import backup_format
from cloudgrpc.core.backups.backup_format import FORMAT, BackupHeader, BackupTableHeading, TableRows
from cloudgrpc.core.backups.key_check import ACCOUNT, VERSION, KeyCheck, StoredKey
from cloudgrpc.core.encryption.sealing import AccountKey, Keyring
from cloudgrpc.errors import DatabaseDamaged
from cloudgrpc.gateway.meta import schema_steps
from cloudgrpc.gateway.meta.backups import integrity
from cloudgrpc.gateway.meta.db import is_postgres
from cloudgrpc.gateway.meta.export.snapshot import open_backup
from cloudgrpc.gateway.meta.models import DATABASE

pytestmark = [pytest.mark.quick, pytest.mark.both_databases]

KEYRING = Keyring({"0a0a0a0a": b"m" * 32}, "0a0a0a0a")
ACCOUNT_KEY = KEYRING.make_account_key(b"a" * 32)
FILE_KEY = AccountKey(b"a" * 32).wrap(b"f" * 32)


def test_damage_reported_by_the_driver_is_remembered(database, alice):
    def read_damaged_value():
        cursor = DATABASE.obj.cursor()
        if is_postgres():
            cursor.execute("DO $$ BEGIN RAISE data_corrupted USING MESSAGE = 'invalid page'; END $$")
        cursor.execute("SELECT CAST(x'7365637265ff' AS TEXT)").fetchall()

    database.read(integrity.check)
    assert not database.database.damage
    with pytest.raises(DatabaseDamaged) as failure:
        asyncio.run(database.database.quick_read(read_damaged_value))
    assert database.database.damage == failure.value.reason
    assert "secre" not in str(failure.value)


@pytest.mark.parametrize("table", [ACCOUNT, VERSION])
def test_every_flipped_bit_in_a_key_is_harmless_or_repaired(table):
    good = {
        ACCOUNT: StoredKey(ACCOUNT, "alice", "alice", ACCOUNT_KEY),
        VERSION: StoredKey(VERSION, "1", "alice", FILE_KEY),
    }
    text = good[table].wrapped
    for position, bit in product(range(len(text)), range(7)):
        flipped = text[:position] + chr(ord(text[position]) ^ 1 << bit) + text[position + 1 :]
        keys = good | {table: good[table]._replace(wrapped=flipped)}
        check = KeyCheck(KEYRING, keys.values())
        check.find_replacements(good.values())
        account_key, file_key = (check.replacements.get(key, key.wrapped) for key in keys.values())
        assert KEYRING.seal(account_key, file_key).data_key == b"f" * 32


def test_account_key_from_before_restore_is_rejected_if_it_decrypts_no_file():
    damaged = StoredKey(ACCOUNT, "alice", "alice", ACCOUNT_KEY[:-4])
    check = KeyCheck(KEYRING, [damaged, StoredKey(VERSION, "1", "alice", FILE_KEY)])
    check.find_replacements([damaged._replace(wrapped=KEYRING.make_account_key(b"b" * 32))])
    assert check.unrepaired == [damaged]


def test_key_wrapped_by_missing_master_key_does_not_count_as_damaged():
    other_keyring = Keyring({"0b0b0b0b": b"n" * 32}, "0b0b0b0b")
    assert not KeyCheck(other_keyring, [StoredKey(ACCOUNT, "alice", "alice", ACCOUNT_KEY)]).damaged_count


def test_export_places_orphans_and_folder_cycles_but_not_the_trash():
    parents = {"root": None, "Found": "root", "trashed": None, "in trash": "trashed"}
    parents |= {"deep": "orphan", "orphan": "lost", "sibling": "lost", "in cycle": "a", "a": "b", "b": "a"}
    entries = [[name, name, parent, "alice"] for name, parent in parents.items()]
    parts = [
        BackupHeader(FORMAT, "test", schema_steps.list_names(), "cluster", 0, "sqlite"),
        TableRows(BackupTableHeading("account", ["account_id", "root_id"]), [["alice", "root"]]),
        TableRows(BackupTableHeading("entry", ["entry_id", "name", "parent_id", "account_id"]), entries),
    ]
    with open_backup(io.BytesIO(b"".join(backup_format.write(parts)))) as snapshot:

        def tree(folder_id):
            return {entry.name: tree(entry.entry_id) for entry in snapshot.iter_entries(folder_id)}

        assert not snapshot.is_consistent()
        snapshot.adopt_orphans("Found")
        adopted = {"lost": {"orphan": {"deep": {}}, "sibling": {}}, "a": {"b": {}, "in cycle": {}}}
        assert tree("root") == {"Found": {}, "Found_": adopted}
