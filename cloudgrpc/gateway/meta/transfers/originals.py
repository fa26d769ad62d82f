"""Tell a device which of its photos are already backed up, and keep track of the photos it has uploaded.

A file only counts as backed up if the digest of its entire content matches, or if the device has already uploaded or
compared that content under the same `mark`. A matching size proves nothing: it only means that the digest is worth
computing.
"""

from __future__ import annotations

import hashlib
from collections import defaultdict
from dataclasses import dataclass
from enum import IntEnum
from typing import TYPE_CHECKING

from cloudgrpc.core.accounts import item_limits
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.encryption import sealing
from cloudgrpc.gateway.meta.files import tree
from cloudgrpc.gateway.meta.files.contents import VersionFinder
from cloudgrpc.gateway.meta.files.models import Version
from cloudgrpc.gateway.meta.prepared import insert_row
from cloudgrpc.gateway.meta.transfers import durability
from cloudgrpc.gateway.meta.transfers.models import Original

if TYPE_CHECKING:
    from collections.abc import Sequence

    from peewee import ModelDelete, ModelSelect

    from cloudgrpc.gateway.meta.files.contents import CandidateVersion
    from cloudgrpc.gateway.meta.files.tree import Principal


class FileBackupState(IntEnum):
    """The backup state of a device's file. If several versions contain the file, the highest state wins."""

    # Something in the drive has the same size, so the digest is needed to tell.
    UNSURE = 0
    # The file was deleted, or replaced by a newer version.
    DELETED = 1
    # Also used when the file's chunks have been lost.
    ABSENT = 2
    UNREACHABLE = 3
    SMALLER = 4
    SAFE = 5


@dataclass(frozen=True)
class DeviceFile:
    # An identifier that lets the device recognise an unchanged file without reading all of it.
    mark: str
    size_bytes: int
    # Empty if the device hasn't computed the digest.
    digest: str = ""


@dataclass(frozen=True)
class FileBackupResult:
    state: FileBackupState
    # Can only be true for a SAFE or SMALLER file. See the `durability` module for the definition of durable.
    is_durable: bool
    # The ID of the matching file in the drive if the state is SAFE or SMALLER, otherwise "".
    file_id: str


@dataclass(frozen=True)
class BackedUpFile:
    """A file that was uploaded, either unchanged or as a smaller copy. The digest is only required for a
    smaller copy.
    """

    file: DeviceFile
    file_id: str
    version: int


@dataclass(frozen=True)
class OriginalRow:
    """A row of `Original`."""

    mark: str
    size_bytes: int
    digest: str
    version_id: str


class _KeyedHasher:
    """Hashes marks and digests, so that the database alone doesn't reveal whether someone had a particular photo."""

    def __init__(self, owners_key: str) -> None:
        self._key = sealing.keyring().account_key(owners_key) if owners_key else None

    def compute_hashes(self, text: str) -> list[str]:
        """Return the hash to store, followed by the hash that was used before the account had a key."""
        plain = hashlib.sha256(text.encode()).hexdigest()[:32]
        return [self._key.compute_digest(text), plain] if self._key else [plain]


class _DeviceFileLookup:
    """Looks up the backup state of the files in one request."""

    def __init__(self, principal: Principal, files: Sequence[DeviceFile]) -> None:
        self.learned: list[OriginalRow] = []
        self._account_id = principal.account_id
        self._finder = VersionFinder(principal)
        self._hasher = _KeyedHasher(self._finder.owners_key)
        marks = [form for file in files for form in self._hasher.compute_hashes(file.mark)]
        self._by_mark = {known.mark: known for known in _find_by_marks(marks, self._account_id)}
        self._marked = self._finder.find_by_id([known.version_id for known in self._by_mark.values()])
        # Maps version IDs to file IDs, for every version that `get_state` has returned.
        self.file_ids = {version_id: candidate.file_id for version_id, candidate in self._marked.items()}
        self._by_size: dict[int, dict[str, list[CandidateVersion]]] = {}

    def get_state(self, file: DeviceFile) -> tuple[FileBackupState, str]:
        """Return the backup state of a device's file, and the ID of the version it's based on (or "").

        If the file's `mark` (the device's identifier for it) was recorded earlier, it can be used instead of the
        digest. With neither a known mark nor a digest, the state is UNSURE if any stored content has the same size, and
        the device must compute the digest. New matches are added to `learned`, so that the mark is enough next time.
        """
        marks = self._hasher.compute_hashes(file.mark)
        known = next((self._by_mark[mark] for mark in marks if mark in self._by_mark), None)
        digests = self._hasher.compute_hashes(file.digest) if file.digest else []
        if known and known.size_bytes == file.size_bytes and not digests:
            digests = [known.digest]
            if (
                known.version_id in self._marked
                and _get_backup_state(self._marked[known.version_id], file) is FileBackupState.SAFE
            ):
                # The common case, which needs no further queries.
                return FileBackupState.SAFE, known.version_id
        by_digest = self._find_by_size(file.size_bytes)
        if not digests:
            return (FileBackupState.UNSURE if by_digest else FileBackupState.ABSENT), ""
        if not any(digest in by_digest for digest in digests):
            return FileBackupState.ABSENT, ""
        candidates = [
            (_get_backup_state(candidate, file), candidate.version_id)
            for digest in digests
            for candidate in by_digest.get(digest, [])
        ]
        state, version_id = max(candidates, default=(FileBackupState.DELETED, ""))
        if known is None or version_id not in {"", known.version_id}:
            self.learned.append(OriginalRow(marks[0], file.size_bytes, digests[0], version_id))
        return state, version_id

    def _find_by_size(self, size_bytes: int) -> dict[str, list[CandidateVersion]]:
        """Map each keyed digest of this size to the versions that store that content or a smaller copy of it."""
        if size_bytes not in self._by_size:
            by_digest = defaultdict[str, list["CandidateVersion"]](list)
            originals = _find_by_size_bytes(self._account_id, size_bytes)
            by_version = self._finder.find_by_id([known.version_id for known in originals])
            for known in originals:
                by_digest[known.digest] += [by_version[known.version_id]] if known.version_id in by_version else []
            for candidate in self._finder.find_by_size(size_bytes):
                if not candidate.is_backup_file and (digest := self._finder.get_digest(candidate)):
                    for form in self._hasher.compute_hashes(digest):
                        by_digest[form].append(candidate)
            self._by_size[size_bytes] = by_digest
            self.file_ids |= {
                candidate.version_id: candidate.file_id for candidates in by_digest.values() for candidate in candidates
            }
        return self._by_size[size_bytes]


def check(
    principal: Principal, files: Sequence[DeviceFile], required: durability.DurabilityRequirement | None
) -> tuple[list[FileBackupResult], list[OriginalRow]]:
    """Return a result for each file, and the rows to pass to `remember` so no digest is needed next time.

    If `required` is None, no file counts as durable.
    """
    lookup = _DeviceFileLookup(principal, files)
    states_and_versions = [lookup.get_state(file) for file in files]

    # A version can only be durable if it stores the file or a smaller copy. Those are the two highest states.
    holding_ids = [version_id for state, version_id in states_and_versions if state >= FileBackupState.SMALLER]
    durable_ids: set[str] = set()
    if required and holding_ids:
        durable_ids = durability.find_durable(holding_ids, required)

    file_ids = {version_id: lookup.file_ids[version_id] for version_id in holding_ids}
    results = [
        FileBackupResult(state, version_id in durable_ids, file_ids.get(version_id, ""))
        for state, version_id in states_and_versions
    ]
    return results, lookup.learned


def record(principal: Principal, backed_up_files: Sequence[BackedUpFile]) -> None:
    """Record uploaded files, skipping any that aren't in the user's own drive or its trash.

    Each file's mark and digest are stored as keyed digests, together with the version that contains the file. For a
    smaller copy, only the device knows the original's digest, so the file is skipped if the device didn't send it.
    """
    finder = VersionFinder(principal)
    hasher = _KeyedHasher(finder.owners_key)
    rows = [
        _find_version_id(file_id=tree.replace_nul(upload.file_id), number=upload.version) for upload in backed_up_files
    ]
    by_version = finder.find_by_id([row[0] for row in rows if row])
    known = []
    for upload, row in zip(backed_up_files, rows, strict=True):
        if candidate := row and by_version.get(row[0]):
            file = upload.file
            digest = file.digest or (finder.get_digest(candidate) if candidate.size_bytes == file.size_bytes else "")
            if digest:
                known.append(
                    OriginalRow(
                        hasher.compute_hashes(file.mark)[0], file.size_bytes, hasher.compute_hashes(digest)[0], row[0]
                    )
                )
    remember(principal.account_id, known)


def remember(account_id: str, known: Sequence[OriginalRow]) -> None:
    """Save records of original files, and delete the oldest records that exceed the account's limit."""
    tree.lock([account_id])
    timestamp = now()
    for original in known:
        _delete_by_mark(account_id, original.mark)
        insert_row(Original, account=account_id, created_at=timestamp, **vars(original))
    records = Original.select(Original.mark).where(Original.account == account_id)
    surplus = records.count() - item_limits.RECORDS.for_quota(Account.get_by_id(account_id).quota_bytes)
    if surplus > 0:
        oldest = records.order_by(Original.created_at).limit(surplus)
        Original.delete().where(Original.account == account_id, Original.mark.in_(oldest)).execute()


def _get_backup_state(candidate: CandidateVersion, file: DeviceFile) -> FileBackupState:
    if not (candidate.is_live and candidate.is_newest):
        return FileBackupState.DELETED
    # Its program may delete it at any time, and Photos doesn't show it.
    if candidate.is_backup_file:
        return FileBackupState.ABSENT
    if candidate.is_unreachable:
        return FileBackupState.ABSENT if candidate.is_lost else FileBackupState.UNREACHABLE
    return FileBackupState.SAFE if candidate.size_bytes == file.size_bytes else FileBackupState.SMALLER


def _select_for_account(account_id: str) -> ModelSelect[Original]:
    columns = Original.mark, Original.size_bytes, Original.digest, Original.version_id
    return Original.select(*columns).where(Original.account == account_id)


@prepared.rows(OriginalRow)
def _find_by_marks(ids: Sequence[str], account_id: str) -> ModelSelect[Original]:
    return _select_for_account(account_id).where(Original.mark.in_(ids))


@prepared.rows(OriginalRow)
def _find_by_size_bytes(account_id: str, size_bytes: int) -> ModelSelect[Original]:
    return _select_for_account(account_id).where(Original.size_bytes == size_bytes)


@prepared.row(tuple[str])
def _find_version_id(file_id: str, number: int) -> ModelSelect[Version]:
    return Version.select(Version.version_id).where(Version.entry == file_id, Version.number == number)


@prepared.change
def _delete_by_mark(account_id: str, mark: str) -> ModelDelete:
    return Original.delete().where(Original.account == account_id, Original.mark == mark)
