"""Store the encrypted rows of the search index, and manage the keys that encrypt them."""

from __future__ import annotations

import secrets
from contextlib import suppress
from typing import TYPE_CHECKING, NamedTuple, cast

from peewee import SQL, ColumnBase, ModelDelete, ModelSelect, fn

from cloudgrpc.core.jobs import OCR
from cloudgrpc.core.search.index_cipher import NONCE_BYTES, IndexCipher
from cloudgrpc.core.search.readable_files import READER_VERSION, Gap
from cloudgrpc.errors import KeyDamaged, MasterKeyMissing
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.db import now, rows
from cloudgrpc.gateway.meta.encryption import sealing
from cloudgrpc.gateway.meta.files import tree
from cloudgrpc.gateway.meta.files.models import Version
from cloudgrpc.gateway.meta.jobs import queue
from cloudgrpc.gateway.meta.search.models import (
    GAP,
    NOT_READ,
    PLACE,
    SCAN,
    TEXT,
    WORDS,
    SearchIndex,
    SearchKey,
    SearchRow,
)

if TYPE_CHECKING:
    from collections.abc import Sequence

# Rows are large, so a transaction deletes fewer of them than usual.
VERSIONS_PER_DELETION = 200


class VersionRows(NamedTuple):
    """A version's decrypted rows."""

    words: bytes
    text: bytes
    place: bytes
    scanned_pages: list[int]
    gap: Gap
    reader_version: int


@prepared.exists
def is_enabled() -> ModelSelect[SearchIndex]:
    """Return whether content search is turned on."""
    return SearchIndex.select(SearchIndex.index_id)


def enable() -> None:
    SearchIndex.insert(index_id=1, created_at=now(), reader_version=READER_VERSION).on_conflict_ignore().execute()


def get_cipher(owner_id: str) -> IndexCipher | None:
    """Return the cipher for an account's rows, or None if it has no usable key. This never writes."""
    wrapped_key = get_wrapped_key(owner_id)
    if wrapped_key is None:
        return None
    try:
        return IndexCipher(sealing.index_keyring().account_key(wrapped_key).derive(b"cloudgrpc search index"))
    except MasterKeyMissing, KeyDamaged:
        return None


def store(
    version_id: str,
    words: bytes,
    text: bytes,
    reader_version: int = READER_VERSION,
    *,
    place: bytes = b"",
    scanned_pages: Sequence[int] = (),
    gap: Gap = "",
) -> None:
    """Replace a version's rows, and queue OCR for `scanned_pages`. An unreadable file gets empty `words` and `text`.

    Nothing is stored if the version or its account has been erased, or if the account's key is unusable.
    """
    owner_id = _find_owner(version_id)
    if owner_id is None:
        return
    tree.lock([owner_id])
    cipher = _get_or_create_cipher(owner_id) if _find_owner(version_id) else None
    if cipher is None:
        return
    delete([version_id])
    scan = " ".join(map(str, scanned_pages)).encode()
    for kind, data in ((WORDS, words), (TEXT, text), (PLACE, place), (SCAN, scan), (GAP, gap.encode())):
        if data or kind == WORDS:
            content = cipher.seal(version_id, kind, data, secrets.token_bytes(NONCE_BYTES))
            SearchRow.insert(version=version_id, kind=kind, reader_version=reader_version, content=content).execute()
    if scanned_pages:
        created_at = Version.select(Version.created_at).where(Version.version_id == version_id).scalar()
        # An earlier job may have been postponed or given up.
        queue.remove(OCR, version_id)
        queue.add(OCR, version_id, account_id=owner_id, priority=-created_at, version_id=version_id)


def load(version_id: str) -> VersionRows | None:
    """Return a version's rows, or None if they're gone or unusable."""
    owner_id = _find_owner(version_id)
    cipher = get_cipher(owner_id) if owner_id else None
    found = _read_rows(version_id)
    contents = {kind: content for kind, content, _ in found}
    if cipher is None or WORDS not in contents:
        return None
    data = {kind: cipher.open(version_id, kind, contents.get(kind, b"")) for kind in (WORDS, TEXT, PLACE, SCAN, GAP)}
    scanned_pages = [int(number) for number in data[SCAN].split()]
    reader_version = next(number for kind, _, number in found if kind == WORDS)
    gap = cast("Gap", data[GAP].decode())
    return VersionRows(data[WORDS], data[TEXT], data[PLACE], scanned_pages, gap, reader_version)


def save(version_id: str, loaded: VersionRows) -> None:
    """Store rows that came from `load`."""
    words, text, place, scanned_pages, gap, reader_version = loaded
    store(version_id, words, text, reader_version, place=place, scanned_pages=scanned_pages, gap=gap)


def has_gap() -> ColumnBase:
    """Return the condition that the version of `SearchRow` wasn't fully read."""
    gap = SearchRow.alias("gap")
    return fn.EXISTS(gap.select(SQL("1")).where(gap.version == SearchRow.version, gap.kind == GAP))


def copy(source_id: str, version_id: str) -> bool:
    """Give a version the rows of another one with the same content. Return False if those are gone or unusable."""
    if source := load(source_id):
        save(version_id, source)
    return source is not None


def copy_all(pairs: Sequence[tuple[str, str]]) -> set[str]:
    """Call `copy` with each pair of arguments, and return the versions that got rows."""
    return {version_id for source_id, version_id in pairs if copy(source_id, version_id)}


def mark_outdated(version_ids: Sequence[str]) -> None:
    """Have these versions read again. Until then, they're still found by what's already known."""
    if version_ids:
        SearchRow.update(reader_version=NOT_READ).where(SearchRow.version.in_(version_ids)).execute()


@prepared.change
def delete(version_ids: Sequence[str]) -> ModelDelete:
    return SearchRow.delete().where(SearchRow.version.in_(version_ids))


def delete_key(owner_id: str) -> None:
    """Make an account's rows unreadable, including any that remain in the database's free pages."""
    SearchKey.delete().where(SearchKey.account == owner_id).execute()


def find_outdated_keys(after: str, limit: int) -> list[str]:
    """Return the sorted IDs of the accounts whose keys aren't wrapped with the current master key."""
    is_current = SearchKey.wrapped_key.startswith(f"{sealing.index_keyring().current}:")
    query = SearchKey.select(SearchKey.account).where(SearchKey.account > after, ~is_current)
    return [account_id for (account_id,) in rows(query.order_by(SearchKey.account).limit(limit))]


def rewrap_keys(account_ids: Sequence[str]) -> None:
    """Wrap these accounts' keys with the current master key. The sweep replaces any that can't be unwrapped."""
    for account_id in account_ids:
        if old := get_wrapped_key(account_id):
            with suppress(MasterKeyMissing, KeyDamaged):
                update = SearchKey.update(wrapped_key=sealing.index_keyring().rewrap(old))
                update.where(SearchKey.account == account_id, SearchKey.wrapped_key == old).execute()


def _get_or_create_cipher(owner_id: str) -> IndexCipher | None:
    if get_wrapped_key(owner_id) is None:
        wrapped_key = sealing.create_wrapped_key(sealing.index_keyring())
        SearchKey.insert(account=owner_id, wrapped_key=wrapped_key).execute()
    return get_cipher(owner_id)


@prepared.row(str)
def get_wrapped_key(owner_id: str) -> ModelSelect[SearchKey]:
    return SearchKey.select(SearchKey.wrapped_key).where(SearchKey.account == owner_id)


@prepared.row(str)
def _find_owner(version_id: str) -> ModelSelect[Version]:
    query = Version.select(Version.owner_id).join(Account, on=(Account.account_id == Version.owner_id))
    return query.where(Version.version_id == version_id, Account.root_id != "")


@prepared.rows(tuple[str, bytes, int])
def _read_rows(version_id: str) -> ModelSelect[SearchRow]:
    query = SearchRow.select(SearchRow.kind, SearchRow.content, SearchRow.reader_version)
    return query.where(SearchRow.version == version_id)
