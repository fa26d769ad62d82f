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
from typing import TYPE_CHECKING, Any

from cloudgrpc.core.accounts import items
from cloudgrpc.meta import prepared
from cloudgrpc.meta.accounts.models import Account
from cloudgrpc.meta.db import now
from cloudgrpc.meta.encryption import sealing
from cloudgrpc.meta.files import tree
from cloudgrpc.meta.files.contents import Holders
from cloudgrpc.meta.files.models import Version
from cloudgrpc.meta.prepared import insert_row
from cloudgrpc.meta.transfers import durability
from cloudgrpc.meta.transfers.models import Original

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.meta.files.contents import Holder
    from cloudgrpc.meta.files.tree import Person


class State(IntEnum):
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
class Finding:
    state: State
    # Can only be true for a SAFE or SMALLER file. See the `durability` module for the definition of durable.
    is_durable: bool
    # The ID of the matching file in the drive if the state is SAFE or SMALLER, otherwise "".
    file_id: str


@dataclass(frozen=True)
class Sent:
    """A file that was uploaded, either unchanged or as a smaller copy. The digest is only required for a
    smaller copy.
    """

    file: DeviceFile
    file_id: str
    version: int


@dataclass(frozen=True)
class Known:
    """A row of `Original`."""

    mark: str
    size_bytes: int
    digest: str
    version_id: str


class _Keying:
    """Hashes marks and digests, so that the database alone doesn't reveal whether someone had a particular photo."""

    def __init__(self, owners_key: str) -> None:
        self._key = sealing.keyring().account_key(owners_key) if owners_key else None

    def forms(self, text: str) -> list[str]:
        """Return the hash to store, followed by the hash that was used before the account had a key."""
        plain = hashlib.sha256(text.encode()).hexdigest()[:32]
        return [self._key.keyed_digest(text), plain] if self._key else [plain]


class _Survey:
    """Looks up the backup state of the files in one request."""

    def __init__(self, person: Person, files: Sequence[DeviceFile]) -> None:
        self.learned: list[Known] = []
        self._account_id = person.account_id
        self._holders = Holders(person)
        self._keying = _Keying(self._holders.owners_key)
        marks = [form for file in files for form in self._keying.forms(file.mark)]
        self._by_mark = {known.mark: known for known in _by_mark(marks, self._account_id)}
        self._marked = self._holders.by_id([known.version_id for known in self._by_mark.values()])
        # Maps version IDs to file IDs, for every version that `state_of` has returned.
        self.file_ids = {version_id: holder.file_id for version_id, holder in self._marked.items()}
        self._by_size: dict[int, dict[str, list[Holder]]] = {}

    def state_of(self, file: DeviceFile) -> tuple[State, str]:
        """Return the backup state of a device's file, and the ID of the version it's based on (or "").

        If the file's `mark` (the device's identifier for it) was recorded earlier, it can be used instead of the
        digest. With neither a known mark nor a digest, the state is UNSURE if any stored content has the same size, and
        the device must compute the digest. New matches are added to `learned`, so that the mark is enough next time.
        """
        marks = self._keying.forms(file.mark)
        known = next((self._by_mark[mark] for mark in marks if mark in self._by_mark), None)
        digests = self._keying.forms(file.digest) if file.digest else []
        if known and known.size_bytes == file.size_bytes and not digests:
            digests = [known.digest]
            if known.version_id in self._marked and _state(self._marked[known.version_id], file) is State.SAFE:
                # The common case, which needs no further queries.
                return State.SAFE, known.version_id
        by_digest = self._of_size(file.size_bytes)
        if not digests:
            return (State.UNSURE if by_digest else State.ABSENT), ""
        if not any(digest in by_digest for digest in digests):
            return State.ABSENT, ""
        found = [(_state(one, file), one.version_id) for digest in digests for one in by_digest.get(digest, [])]
        state, version_id = max(found, default=(State.DELETED, ""))
        if known is None or version_id not in {"", known.version_id}:
            self.learned.append(Known(marks[0], file.size_bytes, digests[0], version_id))
        return state, version_id

    def _of_size(self, size_bytes: int) -> dict[str, list[Holder]]:
        """Map each keyed digest of this size to the versions that store that content or a smaller copy of it."""
        if size_bytes not in self._by_size:
            found = defaultdict[str, list["Holder"]](list)
            originals = _by_size(self._account_id, size_bytes)
            kept = self._holders.by_id([known.version_id for known in originals])
            for known in originals:
                found[known.digest] += [kept[known.version_id]] if known.version_id in kept else []
            for holder in self._holders.of_size(size_bytes):
                if digest := self._holders.digest(holder):
                    for form in self._keying.forms(digest):
                        found[form].append(holder)
            self._by_size[size_bytes] = found
            self.file_ids |= {holder.version_id: holder.file_id for holders in found.values() for holder in holders}
        return self._by_size[size_bytes]


def check(
    person: Person, files: Sequence[DeviceFile], required: durability.Requirement | None
) -> tuple[list[Finding], list[Known]]:
    """Return a result for each file, and the rows to pass to `remember` so no digest is needed next time.

    If `required` is None, no file counts as durable.
    """
    survey = _Survey(person, files)
    states_and_versions = [survey.state_of(file) for file in files]

    # A version can only be durable if it stores the file or a smaller copy. Those are the two highest states.
    holding_ids = [version_id for state, version_id in states_and_versions if state >= State.SMALLER]
    durable_ids: set[str] = set()
    if required and holding_ids:
        durable_ids = durability.durable(holding_ids, required)

    file_ids = {version_id: survey.file_ids[version_id] for version_id in holding_ids}
    findings = [
        Finding(state, version_id in durable_ids, file_ids.get(version_id, ""))
        for state, version_id in states_and_versions
    ]
    return findings, survey.learned


def record(person: Person, sent: Sequence[Sent]) -> None:
    """Record uploaded files, skipping any that aren't in the user's own drive or its trash.

    Each file's mark and digest are stored as keyed digests, together with the version that contains the file. For a
    smaller copy, only the device knows the original's digest, so the file is skipped if the device didn't send it.
    """
    holders = Holders(person)
    keying = _Keying(holders.owners_key)
    rows = [_version(file_id=tree.without_nul(one.file_id), number=one.version) for one in sent]
    kept = holders.by_id([row[0] for row in rows if row])
    known = []
    for one, row in zip(sent, rows, strict=True):
        if holder := row and kept.get(row[0]):
            file = one.file
            digest = file.digest or (holders.digest(holder) if holder.size_bytes == file.size_bytes else "")
            if digest:
                known.append(Known(keying.forms(file.mark)[0], file.size_bytes, keying.forms(digest)[0], row[0]))
    remember(person.account_id, known)


def remember(account_id: str, known: Sequence[Known]) -> None:
    """Save records of original files, and delete the oldest records that exceed the account's limit."""
    tree.lock([account_id])
    moment = now()
    for one in known:
        _forget(account_id, one.mark)
        insert_row(Original, account=account_id, created_at=moment, **vars(one))
    own = Original.select(Original.mark).where(Original.account == account_id)
    surplus = own.count() - items.RECORDS.of(Account.get_by_id(account_id).quota_bytes)
    if surplus > 0:
        oldest = own.order_by(Original.created_at).limit(surplus)
        Original.delete().where(Original.account == account_id, Original.mark.in_(oldest)).execute()


def _state(holder: Holder, file: DeviceFile) -> State:
    if not (holder.is_live and holder.is_newest):
        return State.DELETED
    if holder.is_unreachable:
        return State.ABSENT if holder.is_lost else State.UNREACHABLE
    return State.SAFE if holder.size_bytes == file.size_bytes else State.SMALLER


def _own(account_id: str) -> Any:
    columns = Original.mark, Original.size_bytes, Original.digest, Original.version_id
    return Original.select(*columns).where(Original.account == account_id)


@prepared.rows(Known)
def _by_mark(ids: Sequence[str], account_id: str) -> Any:
    return _own(account_id).where(Original.mark.in_(ids))


@prepared.rows(Known)
def _by_size(account_id: str, size_bytes: int) -> Any:
    return _own(account_id).where(Original.size_bytes == size_bytes)


@prepared.row(tuple[str])
def _version(file_id: str, number: int) -> Any:
    return Version.select(Version.version_id).where(Version.entry == file_id, Version.number == number)


@prepared.change
def _forget(account_id: str, mark: str) -> Any:
    return Original.delete().where(Original.account == account_id, Original.mark == mark)
