"""Decide which of a timeline's files are missing from another timeline, with a three-way comparison.

Versions are compared by ID rather than by time, because the clocks of the two timelines may disagree.
"""

# ruff: noqa: S608 - the statements only include constants

from __future__ import annotations

import json
from dataclasses import dataclass, replace
from functools import cached_property
from typing import TYPE_CHECKING, ClassVar, NamedTuple

from blake3 import blake3

from cloudgrpc.core.accounts.smoke_test_account import is_smoke_test_address
from cloudgrpc.core.encryption.sealing import SEALED_PREFIX
from cloudgrpc.core.event_kinds import FileRecovered
from cloudgrpc.errors import KeyDamaged, MasterKeyMissing
from cloudgrpc.meta.export.snapshot import COLUMNS, ExportSnapshot, StoredEntry
from cloudgrpc.meta.links import takedowns

if TYPE_CHECKING:
    from collections.abc import Iterator

    from cloudgrpc.core.backups.backup_format import TableRows
    from cloudgrpc.core.encryption.sealing import ContentCipher, Keyring
    from cloudgrpc.meta.export.snapshot import SnapshotAccount


class PathPart(NamedTuple):
    entry_id: str
    name: str
    is_hidden: bool | None
    is_foreign: bool


class VersionOrigin(NamedTuple):
    mime_type: str
    made_by: str
    is_foreign: bool


@dataclass(frozen=True)
class TimelineFile:
    """A live file. `folders` leads from below the root folder to its parent."""

    owner: SnapshotAccount
    folders: tuple[StoredEntry, ...]
    entry: StoredEntry

    @property
    def recovered_version_id(self) -> str:
        """The version ID of a recovered copy, which identifies it even after its owner has edited or trashed it."""
        return blake3(f"recovered {self.entry.version_id}".encode()).hexdigest(16)

    def get_seal(self, keyring: Keyring) -> ContentCipher | None:
        """Raises: MasterKeyMissing, KeyDamaged."""
        return keyring.seal(self.owner.wrapped_key, self.entry.wrapped_key) if self.entry.wrapped_key else None

    def get_verified_digest(self, keyring: Keyring) -> str:
        """Return the digest, or "" if it's unreadable or was only claimed by the uploader."""
        digest = "" if self.entry.claimed_by else self.entry.digest
        try:
            cipher = self.get_seal(keyring)
            return cipher.decrypt_digest(digest) if cipher and digest.startswith(SEALED_PREFIX) else digest
        except (MasterKeyMissing, KeyDamaged):
            return ""


class TimelineSnapshot(ExportSnapshot):
    """The files at one point of a timeline."""

    columns: ClassVar = {
        "account": COLUMNS["account"],
        "entry": f"{COLUMNS['entry']}, is_foreign",
        "version": f"{COLUMNS['version']}, mime_type, made_by, is_foreign",
        "extent": COLUMNS["extent"],
        "chunk": COLUMNS["chunk"],
        "copy": "chunk_id, state",
        "taken_down": "account_id, size_bytes, digest",
        "revocation": "subject, kind",
        "event": "kind, details",
    }

    @cached_property
    def recovered_version_ids(self) -> set[str]:
        """The versions from other timelines that were recovered here, even if the copies have since been deleted."""
        return {json.loads(details)["version_id"] for (details,) in self._db.execute("SELECT details FROM event")}

    def iter_files(self, owner: SnapshotAccount) -> Iterator[TimelineFile]:
        pending: list[tuple[StoredEntry, ...]] = [()]
        while pending:
            folders = pending.pop()
            for entry in self.iter_entries(folders[-1].entry_id if folders else owner.root_id):
                if entry.version_id:
                    yield TimelineFile(owner, folders, entry)
                else:
                    pending.append((*folders, entry))

    def has_version(self, version_id: str) -> bool:
        return self._exists("version WHERE version_id = ?", version_id)

    def knows_file(self, file: TimelineFile) -> bool:
        """Return whether this state has the file's version, or has recovered it."""
        version_id = file.entry.version_id
        is_recovered = version_id in self.recovered_version_ids or self.has_version(file.recovered_version_id)
        return is_recovered or self.has_version(version_id)

    def knows_account(self, account_id: str) -> bool:
        """Return whether an account exists or was removed."""
        has_row = self._exists("account WHERE account_id = ?", account_id)
        return has_row or self._exists("revocation WHERE subject = ? AND kind = 'account'", account_id)

    def is_lost(self, version_id: str) -> bool:
        good_copy = "SELECT 1 FROM copy WHERE copy.chunk_id = extent.chunk_id AND state = 'good'"
        return self._exists(f"extent WHERE version_id = ? AND position >= 0 AND NOT EXISTS ({good_copy})", version_id)

    def list_blocked_digests(self, file: TimelineFile) -> list[str]:
        query = "SELECT digest FROM taken_down WHERE account_id = ? AND size_bytes = ?"
        return [digest for (digest,) in self._db.execute(query, [file.owner.account_id, file.entry.size_bytes])]

    def get_origin(self, version_id: str) -> VersionOrigin:
        query = "SELECT mime_type, made_by, is_foreign FROM version WHERE version_id = ?"
        mime_type, made_by, is_foreign = self._db.execute(query, [version_id]).fetchone()
        return VersionOrigin(mime_type, made_by or "", bool(is_foreign))

    def describe_entry(self, entry: StoredEntry) -> PathPart:
        """Describe an entry. A `.nomedia` file becomes a mark on its folder, because it may not be recovered."""
        query = "SELECT is_hidden, is_foreign FROM entry WHERE rowid = ?"
        mark, is_foreign = self._db.execute(query, [entry.row]).fetchone()
        if mark is None and self._exists("entry WHERE parent_id = ? AND name = '.nomedia'", entry.entry_id):
            mark = True
        return PathPart(entry.entry_id, entry.name, None if mark is None else bool(mark), bool(is_foreign))

    def _insert(self, batch: TableRows) -> None:
        if batch.heading.table == "event":
            kind = batch.heading.columns.index("kind")
            batch = replace(batch, rows=[row for row in batch.rows if row[kind] == FileRecovered.code])
        super()._insert(batch)

    def _exists(self, rows: str, value: str) -> bool:
        return self._db.execute(f"SELECT 1 FROM {rows}", [value]).fetchone() is not None


def iter_missing(
    source: TimelineSnapshot, target: TimelineSnapshot, shared: TimelineSnapshot | None, keyring: Keyring
) -> Iterator[TimelineFile]:
    """Yield the live files that were saved on `source` after it split from `target`, and that `target` lacks.

    `shared` is the last state of both timelines that is still on the nodes. Erased accounts, blocked files and files
    whose verified content is live in the same drive are left out.
    """
    known = [target, shared] if shared else [target]
    target_owners = {owner.account_id: owner for owner in target.owners()}
    for owner in source.owners():
        # `serve` stores a test file at every start, which is also when timelines tend to split.
        if is_smoke_test_address(owner.email):
            continue
        target_owner = target_owners.get(owner.account_id)
        if target_owner is None and any(state.knows_account(owner.account_id) for state in known):
            continue
        sizes = {file.entry.size_bytes for file in _iter_new(source, owner, known)}
        if not sizes:
            continue
        live_digests = {
            file.get_verified_digest(keyring)
            for file in (target.iter_files(target_owner) if target_owner else ())
            if file.entry.size_bytes in sizes and not target.is_lost(file.entry.version_id)
        }
        live_digests.discard("")
        for file in _iter_new(source, owner, known):
            digest = file.get_verified_digest(keyring)
            blocked_digests = [*source.list_blocked_digests(file), *target.list_blocked_digests(file)]
            if digest not in live_digests and not takedowns.matches(digest, blocked_digests):
                yield file


def _iter_new(
    source: TimelineSnapshot, owner: SnapshotAccount, known: list[TimelineSnapshot]
) -> Iterator[TimelineFile]:
    for file in source.iter_files(owner):
        if not any(state.knows_file(file) for state in known):
            yield file
