"""Decide which versions are lost or unreachable. Users see a file whose newest version is lost as "damaged".

An offline node isn't a loss, but it looks the same as a dead one. So anything that discards content as a repeat, or
tells a client that the server already has it, must check that it isn't unreachable. Otherwise, the client may delete
the last good copy. Neither state is stored: they're derived from the copies, so they end as soon as a disk comes back.
"""

from __future__ import annotations

from typing import Any

from peewee import SQL, Case, ColumnBase, Expression, ModelSelect, fn

from cloudgrpc.core.replication.tally import NO_HOLDERS
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.files.models import IS_CONTENT, Entry, Extent, Version
from cloudgrpc.gateway.meta.models import Cluster
from cloudgrpc.gateway.meta.nodes.models import Node, RemovedNode
from cloudgrpc.gateway.meta.replication.models import IS_BAD, AuditNote, AuditRange, Copy, TotalTally


def is_lost() -> Expression:
    """Return the condition that a chunk of `Version` has no good copy. A copy on an offline node is still good."""
    return _lacks_good_copy(Copy.select(Copy.node))


def is_unreachable() -> Expression:
    """Return the condition that a chunk of `Version` has no good copy on an online node."""
    return _lacks_good_copy(Copy.select(Copy.node).join(Node).where(Node.is_online))


def may_have_losses() -> Expression:
    """Return a condition that's false on a healthy server, and true if any version is lost. Its cost is constant.

    A chunk's last good copy is either marked as bad, or deleted with its node. In the second case, the audit has
    counted the loss, has a note to do so, or keeps no totals because the server is small.
    """
    has_bad_copy = _has_row(Copy.chunk, IS_BAD)
    has_counted_loss = _has_row(TotalTally.holders, TotalTally.holders == NO_HOLDERS, TotalTally.chunks > 0)
    is_uncounted = _has_row(AuditNote.chunk_id) | ~_has_row(AuditRange.after_id)
    return has_bad_copy | (_has_row(RemovedNode.instance_id) & (has_counted_loss | is_uncounted))


def may_have_unreachable() -> Expression:
    """Return a condition like `may_have_losses` that's also true while a node is offline."""
    return may_have_losses() | _has_row(Node.node_id, ~Node.is_online)


def is_unreachable_or_null() -> ColumnBase:
    """Return `is_unreachable` for long lists, like `is_lost_or_null`."""
    return Case(None, [(may_have_unreachable(), is_unreachable())])


def is_lost_or_null() -> ColumnBase:
    """Return `is_lost` for long lists. On a healthy server it's null, and no chunks are looked up."""
    return Case(None, [(may_have_losses(), is_lost())])


@prepared.exists
def is_server_intact() -> ModelSelect[Cluster]:
    return Cluster.select(Cluster.cluster_id).where(~may_have_losses())


@prepared.exists
def is_version_lost(version_id: str) -> ModelSelect[Version]:
    return Version.select(Version.version_id).where(Version.version_id == version_id, is_lost())


@prepared.exists
def is_version_unreachable(version_id: str) -> ModelSelect[Version]:
    return Version.select(Version.version_id).where(Version.version_id == version_id, is_unreachable())


def is_more_available(version_id: str, other_id: str) -> bool:
    """Return whether only the first version can be read now, or only the second one is lost."""
    if is_version_unreachable(version_id):
        return is_version_lost(other_id) and not is_version_lost(version_id)
    return is_version_unreachable(other_id)


@prepared.rows(str)
def list_damaged_children(folder_id: str) -> ModelSelect[Entry]:
    query = Entry.select(Entry.entry_id).join(Version, on=(Version.version_id == Entry.version_id))
    return query.where(Entry.parent == folder_id, is_lost())


def _has_row(indexed: Any, *conditions: ColumnBase) -> Expression:
    # With EXISTS, PostgreSQL may scan the table in the hope of an early match.
    first = indexed.model.select(fn.MIN(indexed)).where(indexed >= SQL("''"), *conditions)
    return _is_found(first)


def _lacks_good_copy(copies: Any) -> Expression:
    good = copies.where(Copy.chunk == Extent.chunk, Copy.state == "good")
    content = Extent.select(Extent.position).where(Extent.version == Version.version_id, IS_CONTENT)
    # With EXISTS, PostgreSQL may read every account's extents and copies into a hash table.
    return _is_found(content.where(~_is_found(good.limit(SQL("1")))).limit(SQL("1")))


def _is_found(scalar_query: Any) -> Expression:
    return fn.COALESCE(scalar_query, SQL("NULL")).is_null(False)
