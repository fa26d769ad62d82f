"""Find versions in a person's own drive that may have the same content as a local file.

Digests are encrypted, so versions are looked up by size. Only versions that the person may read are returned, and the
`digests` module decides whether their digests can be trusted.
"""

from __future__ import annotations

from dataclasses import dataclass
from functools import cached_property
from typing import TYPE_CHECKING, Any

from peewee import fn

from cloudgrpc.meta import prepared
from cloudgrpc.meta.encryption import sealing
from cloudgrpc.meta.files import digests, tree
from cloudgrpc.meta.files.ancestry import Ancestry
from cloudgrpc.meta.files.models import IS_CONTENT, Entry, Extent, Version
from cloudgrpc.meta.nodes.models import Node
from cloudgrpc.meta.replication.models import Copy

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.meta.files.tree import Person

ALL = 1 << 30
SECOND_NS = 1_000_000_000


@dataclass(slots=True)
class Holder:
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
    is_live: bool = False


class Holders:
    """A cached version lookup for one person. Only valid within one transaction."""

    def __init__(self, person: Person) -> None:
        self._person = person
        self._ancestry = Ancestry()
        self._of_size: dict[tuple[int, int, int | None], list[Holder]] = {}
        self._digests: dict[str, str] = {}

    @cached_property
    def owners_key(self) -> str:
        return sealing.wrapped_of(self._person.account_id)

    def by_id(self, version_ids: Sequence[str]) -> dict[str, Holder]:
        found = _by_id(version_ids, self._person.account_id)
        return {holder.version_id: holder for holder in self._readable(found)}

    def of_size(self, size_bytes: int, limit: int = ALL, modified_ns: int | None = None) -> list[Holder]:
        """Return up to `limit` versions of this size.

        With `modified_ns`, return only versions modified in the same second. Only versions that the person may read are
        included, but these may be previous versions or in the trash. The caller compares their digests with that of a
        local file.
        """
        second = None if modified_ns is None else modified_ns // SECOND_NS
        key = size_bytes, limit, second
        if key not in self._of_size:
            # Files outside an access key's folder must not use up the limit, or the response would reveal that they
            # exist.
            max_count = ALL if tree.is_confined(self._person) else limit
            if second is None:
                found = _with_size(self._person.account_id, size_bytes, max_count)
            else:
                found = _with_time(self._person.account_id, size_bytes, max_count, *_span(second))
            self._of_size[key] = self._readable(found)[:limit]
        return self._of_size[key]

    def digest(self, holder: Holder) -> str:
        """Return a version's digest, or "" if the person must not rely on it."""
        if not digests.is_trusted(holder.claimed_by, self._person):
            return ""
        if holder.version_id not in self._digests:
            opened = sealing.listed_digest(self.owners_key, holder.wrapped_key, holder.stored_digest)
            self._digests[holder.version_id] = opened
        return self._digests[holder.version_id]

    def _readable(self, found: Sequence[Holder]) -> list[Holder]:
        """Set `is_live` on each version, and return those that are live or in a trash the person can open."""
        self._ancestry.learn(holder.parent_id for holder in found if holder.parent_id)
        for holder in found:
            names = holder.parent_id and self._ancestry.names_below(holder.parent_id, self._person.root_id)
            holder.is_live = names is not None
        return [holder for holder in found if holder.is_live or self._is_in_trash(holder)]

    def _is_in_trash(self, holder: Holder) -> bool:
        """Return whether a version that is not live is in a trash that the person can open."""
        is_purged = self._ancestry.is_purged(holder.parent_id) if holder.parent_id else holder.purged_at is not None
        return not is_purged and not tree.is_confined(self._person)


def _span(second: int) -> tuple[int, int]:
    """Return the first and last nanosecond of a second, clamped to the column's range."""
    return max(second * SECOND_NS, -(1 << 63)), min((second + 1) * SECOND_NS, 1 << 63) - 1


def _lacks(copies: Any) -> Any:
    """Return a condition that is true if any chunk of the version has no good copy among `copies`."""
    good = copies.where(Copy.chunk == Extent.chunk, Copy.state == "good")
    content = Extent.select(Extent.position).where(Extent.version == Version.version_id, IS_CONTENT)
    return fn.EXISTS(content.where(~fn.EXISTS(good)))


def _holders(account_id: str) -> Any:
    """Return a query for an account's versions, with the fields of `Holder`."""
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
            _lacks(Copy.select(Copy.node)).alias("is_lost"),
            _lacks(Copy.select(Copy.node).join(Node).where(Node.is_online)).alias("is_unreachable"),
        )
        .join(Entry)
        # The concatenation stops the database from using the account index, which would read the whole drive.
        .where(Entry.account.concat("") == account_id)
    )


def _of_size(account_id: str, size_bytes: int, limit: int) -> Any:
    found = _holders(account_id).where(Version.size_bytes == size_bytes, Entry.purged_at.is_null())
    return found.order_by(Version.modified_ns.desc()).limit(limit)


@prepared.rows(Holder)
def _by_id(ids: Sequence[str], account_id: str) -> Any:
    return _holders(account_id).where(Version.version_id.in_(ids))


@prepared.rows(Holder)
def _with_size(account_id: str, size_bytes: int, limit: int) -> Any:
    return _of_size(account_id, size_bytes, limit)


@prepared.rows(Holder)
def _with_time(account_id: str, size_bytes: int, limit: int, first_ns: int, last_ns: int) -> Any:
    return _of_size(account_id, size_bytes, limit).where(Version.modified_ns.between(first_ns, last_ns))
