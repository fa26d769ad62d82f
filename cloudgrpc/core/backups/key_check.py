"""Find damaged wrapped keys of accounts and files, and choose intact copies to replace them.

Key wrapping (RFC 3394) includes an integrity check, so a damaged key always fails to unwrap. Account and version keys
never change, so a copy from any earlier time is still valid.
"""

from __future__ import annotations

from collections import defaultdict
from typing import TYPE_CHECKING, NamedTuple

from cloudgrpc.core.backups.backup_format import TableRows
from cloudgrpc.core.encryption.rotation import FINGERPRINT_DIGITS
from cloudgrpc.core.encryption.sealing import MASTER_ID_PREFIX
from cloudgrpc.errors import KeyDamaged, MasterKeyMissing

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from cloudgrpc.core.backups.backup_format import BackupHeader
    from cloudgrpc.core.encryption.sealing import AccountKey, Keyring

ACCOUNT = "account"
VERSION = "version"

# The number of an account's file keys to test a replacement account key against. It must unwrap at least one, because
# it may be the wrong key: an account restored from before it had a key gets a new one, while backups on the nodes may
# still contain the original.
SAMPLE_SIZE = 8


class StoredKey(NamedTuple):
    """The wrapped key from a row in the `ACCOUNT` or `VERSION` table. An account is its own owner."""

    table: str
    row_id: str
    owner_id: str
    wrapped: str


class KeyCheck:
    """Checks wrapped keys. An account's key must come before the keys of its files.

    If an account's key is damaged or needs a missing master key, its files can't be checked and aren't counted.
    """

    def __init__(self, keyring: Keyring, keys: Iterable[StoredKey]) -> None:
        self._keyring = keyring
        self._account_keys: dict[str, AccountKey] = {}
        self._samples = defaultdict[str, list[str]](list)
        # The damaged keys that have no replacement yet, by table and row.
        self._damaged: dict[tuple[str, str], StoredKey] = {}
        self.replacements: dict[StoredKey, str] = {}
        for key in keys:
            if key.table == ACCOUNT:
                self._check_account(key)
            else:
                self._check_version(key)

    @property
    def unrepaired(self) -> list[StoredKey]:
        return list(self._damaged.values())

    @property
    def damaged_count(self) -> int:
        return len(self._damaged) + len(self.replacements)

    def find_replacements(self, earlier_keys: Iterable[StoredKey]) -> None:
        """Replace damaged keys with intact copies from an earlier restore point, where possible."""
        for earlier in earlier_keys:
            damaged = self._damaged.get((earlier.table, earlier.row_id))
            if damaged and self._is_valid_replacement(damaged, earlier.wrapped):
                self.replacements[damaged] = earlier.wrapped
                del self._damaged[earlier.table, earlier.row_id]

    def _check_account(self, key: StoredKey) -> None:
        if account_key := self._unwrap_account(key.wrapped):
            self._account_keys[key.row_id] = account_key
            return
        # If only the master key ID is damaged, the rest can still be unwrapped with one of our master keys.
        for key_id in self._keyring.ids:
            corrected = f"{key_id}:{key.wrapped[FINGERPRINT_DIGITS + 1 :]}"
            if account_key := self._unwrap_account(corrected):
                self._account_keys[key.row_id] = account_key
                self.replacements[key] = corrected
                return
        needs_other_master_key = (
            MASTER_ID_PREFIX.match(key.wrapped) and key.wrapped[:FINGERPRINT_DIGITS] not in self._keyring.ids
        )
        if not needs_other_master_key:
            self._damaged[ACCOUNT, key.row_id] = key

    def _check_version(self, key: StoredKey) -> None:
        if account_key := self._account_keys.get(key.owner_id):
            if not _can_unwrap(account_key, key.wrapped):
                self._damaged[VERSION, key.row_id] = key
        elif (ACCOUNT, key.owner_id) in self._damaged and len(self._samples[key.owner_id]) < SAMPLE_SIZE:
            self._samples[key.owner_id].append(key.wrapped)

    def _is_valid_replacement(self, damaged: StoredKey, wrapped: str) -> bool:
        if damaged.table == VERSION:
            return _can_unwrap(self._account_keys[damaged.owner_id], wrapped)
        account_key = self._unwrap_account(wrapped)
        if account_key is None:
            return False
        samples = self._samples[damaged.row_id]
        return not samples or any(_can_unwrap(account_key, sample) for sample in samples)

    def _unwrap_account(self, wrapped: str) -> AccountKey | None:
        try:
            return self._keyring.account_key(wrapped)
        except KeyDamaged, MasterKeyMissing:
            return None


def iter_keys(parts: Iterable[BackupHeader | TableRows]) -> Iterator[StoredKey]:
    """Yield the keys in a backup or segment, without reading on past the last key."""
    unseen_tables = {ACCOUNT, VERSION}
    for part in parts:
        if not isinstance(part, TableRows):
            continue
        if not unseen_tables and part.heading.table not in {ACCOUNT, VERSION}:
            return
        unseen_tables.discard(part.heading.table)
        yield from (key for key, _ in _iter_keyed_rows(part))


def replace_keys(
    parts: Iterable[BackupHeader | TableRows], replacements: dict[StoredKey, str]
) -> Iterator[BackupHeader | TableRows]:
    """Yield the parts of a backup with the given key replacements applied."""
    for part in parts:
        if isinstance(part, TableRows):
            for key, row in _iter_keyed_rows(part):
                if key in replacements:
                    row[part.heading.columns.index("wrapped_key")] = replacements[key]
        yield part


def _iter_keyed_rows(batch: TableRows) -> Iterator[tuple[StoredKey, list[object]]]:
    table = batch.heading.table
    columns = batch.heading.columns
    if table not in {ACCOUNT, VERSION}:
        return
    # Backups from early releases lack some of these columns, so their keys aren't checked.
    names = (f"{table}_id", "account_id" if table == ACCOUNT else "owner_id", "wrapped_key")
    if not set(names) <= set(columns):
        return
    id_index, owner_index, key_index = map(columns.index, names)
    for row in batch.rows:
        if row[key_index]:
            yield StoredKey(table, row[id_index], row[owner_index], str(row[key_index])), row


def _can_unwrap(account_key: AccountKey, wrapped: str) -> bool:
    try:
        account_key.unwrap(wrapped)
    except KeyDamaged:
        return False
    return True
