"""Find versions in a person's own drive that may have the same content as a local file.

Digests are encrypted, so versions are looked up by size. Only versions that the person may read are returned, and the
`digests` module decides whether their digests can be trusted.
"""

from __future__ import annotations

from dataclasses import dataclass
from functools import cached_property
from typing import TYPE_CHECKING

from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.encryption import sealing
from cloudgrpc.gateway.meta.files import backup_files, damage, digests, tree
from cloudgrpc.gateway.meta.files.ancestry import Ancestry
from cloudgrpc.gateway.meta.files.models import Entry, Version

if TYPE_CHECKING:
    from collections.abc import Sequence

    from peewee import ModelSelect

    from cloudgrpc.gateway.meta.files.tree import Principal

NO_LIMIT = 1 << 30
SECOND_NS = 1_000_000_000


@dataclass(slots=True)
class CandidateVersion:
    """A version, in the drive or in its trash."""

    version_id: str
    file_id: str
    parent_id: str | None
    purged_at: int | None
    size_bytes: int
    stored_digest: str
    wrapped_key: str
    claimed_by: str
    checksums: str
    is_newest: bool
    # Whether any of the version's chunks has no good copy.
    is_lost: bool
    # Whether any of the version's chunks has no good copy on an online node.
    is_unreachable: bool
    is_backup_file: bool
    is_live: bool = False


class VersionFinder:
    """A cached version lookup for one person. Only valid within one transaction."""

    def __init__(self, principal: Principal) -> None:
        self._principal = principal
        self._ancestry = Ancestry()
        self._candidates_by_size: dict[tuple[int, int, int | None], list[CandidateVersion]] = {}
        self._digests: dict[str, str] = {}

    @cached_property
    def owners_key(self) -> str:
        return sealing.get_wrapped_key(self._principal.account_id)

    def find_by_id(self, version_ids: Sequence[str]) -> dict[str, CandidateVersion]:
        versions = _select_by_id(version_ids, self._principal.account_id)
        return {candidate.version_id: candidate for candidate in self._filter_readable(versions)}

    def find_by_size(
        self, size_bytes: int, limit: int = NO_LIMIT, modified_ns: int | None = None
    ) -> list[CandidateVersion]:
        """Return up to `limit` versions of this size.

        With `modified_ns`, return only versions modified in the same second. Only versions that the person may read are
        included, but these may be previous versions or in the trash. The caller compares their digests with that of a
        local file.
        """
        second = None if modified_ns is None else modified_ns // SECOND_NS
        key = size_bytes, limit, second
        if key not in self._candidates_by_size:
            # Files outside an access key's folder must not use up the limit, or the response would reveal that they
            # exist.
            max_count = NO_LIMIT if tree.is_confined(self._principal) else limit
            if second is None:
                versions = _select_by_size(self._principal.account_id, size_bytes, max_count)
            else:
                versions = _select_by_size_and_time(
                    self._principal.account_id, size_bytes, max_count, *_nanosecond_range(second)
                )
            self._candidates_by_size[key] = self._filter_readable(versions)[:limit]
        return self._candidates_by_size[key]

    def get_digest(self, candidate: CandidateVersion) -> str:
        """Return a version's digest, or "" if the person must not rely on it."""
        if not digests.is_trusted(candidate.claimed_by, self._principal):
            return ""
        if candidate.version_id not in self._digests:
            decrypted = sealing.decrypt_digest_or_empty(self.owners_key, candidate.wrapped_key, candidate.stored_digest)
            self._digests[candidate.version_id] = decrypted
        return self._digests[candidate.version_id]

    def _filter_readable(self, versions: Sequence[CandidateVersion]) -> list[CandidateVersion]:
        """Set `is_live` on each version, and return those that are live or in a trash the person can open."""
        self._ancestry.load(candidate.parent_id for candidate in versions if candidate.parent_id)
        for candidate in versions:
            names = candidate.parent_id and self._ancestry.get_relative_names(
                candidate.parent_id, self._principal.root_id
            )
            candidate.is_live = names is not None
        return [candidate for candidate in versions if candidate.is_live or self._is_in_trash(candidate)]

    def _is_in_trash(self, candidate: CandidateVersion) -> bool:
        """Return whether a version that is not live is in a trash that the person can open."""
        is_purged = (
            self._ancestry.is_purged(candidate.parent_id) if candidate.parent_id else candidate.purged_at is not None
        )
        return not is_purged and not tree.is_confined(self._principal)


def _nanosecond_range(second: int) -> tuple[int, int]:
    """Return the first and last nanosecond of a second, clamped to the column's range."""
    return max(second * SECOND_NS, -(1 << 63)), min((second + 1) * SECOND_NS, 1 << 63) - 1


def _versions_query(account_id: str) -> ModelSelect[Version]:
    """Return a query for an account's versions, with the fields of `CandidateVersion`."""
    return (
        Version.select(
            Version.version_id,
            Entry.entry_id.alias("file_id"),
            Entry.parent,
            Entry.purged_at,
            Version.size_bytes,
            Version.digest.alias("stored_digest"),
            Version.wrapped_key,
            Version.claimed_by,
            Version.checksums,
            (Entry.version_id == Version.version_id).alias("is_newest"),
            damage.is_lost().alias("is_lost"),
            damage.is_unreachable().alias("is_unreachable"),
            backup_files.is_backup_file().alias("is_backup_file"),
        )
        .join(Entry)
        # The concatenation stops the database from using the account index, which would read the whole drive.
        .where(Entry.account.concat("") == account_id)
    )


def _size_query(account_id: str, size_bytes: int, limit: int) -> ModelSelect[Version]:
    query = _versions_query(account_id).where(Version.size_bytes == size_bytes, Entry.purged_at.is_null())
    return query.order_by(Version.modified_ns.desc()).limit(limit)


@prepared.rows(CandidateVersion)
def _select_by_id(ids: Sequence[str], account_id: str) -> ModelSelect[Version]:
    return _versions_query(account_id).where(Version.version_id.in_(ids))


@prepared.rows(CandidateVersion)
def _select_by_size(account_id: str, size_bytes: int, limit: int) -> ModelSelect[Version]:
    return _size_query(account_id, size_bytes, limit)


@prepared.rows(CandidateVersion)
def _select_by_size_and_time(
    account_id: str, size_bytes: int, limit: int, first_ns: int, last_ns: int
) -> ModelSelect[Version]:
    return _size_query(account_id, size_bytes, limit).where(Version.modified_ns.between(first_ns, last_ns))
