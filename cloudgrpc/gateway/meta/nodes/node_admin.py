"""Let admins drain, limit, trust, remove and readmit nodes, and request a repair. Each change records an event."""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

from peewee import SQL, ColumnBase, ModelSelect, fn

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.replication.placement import count_target_copies
from cloudgrpc.core.replication.scrub import NodeProofHistory
from cloudgrpc.errors import LastNode, NodeNameReused, NodeNotEmpty, NodeNotOffline, NodeNotRemoved, NodeUnknown
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.backups import abandoned_timelines
from cloudgrpc.gateway.meta.db import is_postgres, locked, now, rows
from cloudgrpc.gateway.meta.events import events
from cloudgrpc.gateway.meta.events.models import Event
from cloudgrpc.gateway.meta.files import tree
from cloudgrpc.gateway.meta.files.ancestry import Ancestry
from cloudgrpc.gateway.meta.files.models import IS_CONTENT, Entry, Extent, Version
from cloudgrpc.gateway.meta.models import Cluster
from cloudgrpc.gateway.meta.nodes import certificates, nodes, upgrades
from cloudgrpc.gateway.meta.nodes.models import Node, RemovedNode
from cloudgrpc.gateway.meta.replication import audit, inventories, scrubs, tallies
from cloudgrpc.gateway.meta.replication.models import Chunk, Copy, Stray
from cloudgrpc.gateway.meta.replication.spread import NOT_GOOD
from cloudgrpc.gateway.meta.replication.tallies import count_staying_nodes
from cloudgrpc.gateway.meta.transfers.models import Receipt

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

# The maximum number of lost files to list by name.
MAX_LISTED_FILES = 20


@dataclass(frozen=True)
class DrainResult:
    """The result of starting or cancelling a drain."""

    # The target number of copies per chunk after the change.
    copies_wanted: int
    # The target number of copies per chunk before the change.
    copies_before: int
    # False if the drain had already been started or cancelled.
    is_new: bool
    # The number of copies on the node.
    copies_left: int


@dataclass(frozen=True)
class NodeRemovalRisk:
    """The files that would depend on offline nodes if a node were removed."""

    files: int = 0
    # How many of those files each offline node has a needed copy of.
    files_by_node: Mapping[str, int] = field(default_factory=dict)
    # Online nodes whose copies were counted, although they may have lost some since their last inventory.
    unchecked_ids: Sequence[str] = ()


@dataclass(frozen=True)
class NodeRemovalLoss:
    """What removing a node would lose: all of its copies, and the chunks and files with no good copy elsewhere."""

    copies: int
    chunks: int
    files: int
    # The owners and paths of some of the lost files.
    names: Sequence[str]
    risk: NodeRemovalRisk = field(default_factory=NodeRemovalRisk)


def drain(node_id: str, factor: int, operator: str) -> DrainResult:
    """Start draining a node, so that it gets no new chunks and its copies no longer count.

    `factor` is the configured replication factor. Having fewer nodes may lower the target number of copies, so the
    result includes the target both with and without this node.

    Raises: NodeUnknown, LastNode.
    """
    # Lock all nodes, so that two concurrent drains can't each assume that the other node will remain.
    all_nodes = {node.node_id: node for node in locked(Node.select().order_by(Node.node_id))}
    node = all_nodes.get(node_id)
    if node is None:
        raise NodeUnknown(node_id=node_id)
    remaining = {row.node_id for row in all_nodes.values() if row.draining_at is None}
    if remaining <= {node_id}:
        raise LastNode(node_id=node_id)
    after = count_target_copies(factor, len(remaining - {node_id}))
    before = count_target_copies(factor, len(remaining | {node_id}))
    if node.draining_at is None:
        Node.update(draining_at=now()).where(Node.node_id == node_id).execute()
        events.record(kinds.NodeDraining(node_id=node_id, copies_wanted=after), operator=operator)
    return DrainResult(after, before, node.draining_at is None, count_copies(node_id))


def undrain(node_id: str, factor: int, operator: str) -> DrainResult:
    """Stop draining a node. Raises: NodeUnknown."""
    node = _lock_node(node_id)
    before = count_target_copies(factor, count_staying_nodes())
    if node.draining_at is not None:
        Node.update(draining_at=None).where(Node.node_id == node_id).execute()
        events.record(kinds.NodeUndrained(node_id=node_id), operator=operator)
    return DrainResult(
        count_target_copies(factor, count_staying_nodes()), before, node.draining_at is not None, count_copies(node_id)
    )


def update_node(
    node_id: str, limit_bytes: int | None, operator: str, *, trusts: bool, upgrade: bool | None = None
) -> None:
    """Set a node's capacity limit, trust it again, or start or cancel its upgrade.

    A `limit_bytes` of 0 removes the limit. `trusts` restores trust in a distrusted node if True, and does nothing if
    False. `upgrade` starts an upgrade if True and cancels it if False. Passing None leaves a setting unchanged.

    Raises: NodeUnknown.
    """
    node = _lock_node(node_id)
    if limit_bytes not in {None, node.limit_bytes}:
        Node.update(nodes.build_capacity_columns(node.offered_bytes, limit_bytes or 0)).where(
            Node.node_id == node_id
        ).execute()
        events.record(kinds.NodeLimited(node_id=node_id, limit_bytes=limit_bytes or 0), operator=operator)
    if trusts and node.distrusted_at is not None:
        scrubs.set_trust(node, NodeProofHistory(), operator)
    if upgrade is not None:
        upgrades.start_or_cancel(node, operator, is_wanted=upgrade)


def count_copies(node_id: str) -> int:
    """Count a node's copies, including chunks of uploads in progress and copies marked for deletion."""
    return _count_unlisted(node_id) + sum(
        int(table.select(fn.COUNT(SQL("*"))).where(node == node_id).scalar())
        for table, node in ((Copy, Copy.node), (Receipt, Receipt.node_id))
    )


def estimate_copies(node_id: str) -> int:
    """Estimate `count_copies`, using the audit's totals instead of counting when the number is large."""
    capped_count = Copy.select(Copy.chunk).where(Copy.node == node_id).limit(nodes.COPIES_AT_ONCE).count()
    if capped_count < nodes.COPIES_AT_ONCE:
        return count_copies(node_id)
    totals = tallies.get_totals().tallies
    return max(
        int(capped_count), sum(tally.chunks for holders, tally in totals.items() if node_id in holders.split(","))
    )


def count_stuck_copies(node_id: str) -> int:
    """Count the bad copies on a node that can't be replaced because no node has a good copy."""
    return int(_select_last_copies(node_id).where((Copy.state == "bad") & NOT_GOOD).count())


def record_drained(node_id: str) -> bool:
    """Record an event that a draining node is empty. Return False if it isn't, or if already recorded."""
    node = locked(Node.select().where((Node.node_id == node_id) & Node.draining_at.is_null(False))).first()
    if node is None or _has_copies(node_id):
        return False
    is_recorded = (Event.kind == "node.drained") & (Event.node_id == node_id) & (Event.at >= node.draining_at)
    if Event.select().where(is_recorded).exists():
        return False
    events.record(kinds.NodeDrained(node_id=node_id))
    return True


def calculate_loss(node_id: str) -> NodeRemovalLoss:
    """Return what would be lost if the node were removed. Raises: NodeUnknown."""
    if Node.get_or_none(Node.node_id == tree.replace_nul(node_id)) is None:
        raise NodeUnknown(node_id=node_id)
    return replace(_calculate_loss(node_id), risk=_calculate_risk(node_id))


def delete_redundant_copies(node_id: str, after: str) -> tuple[int, str]:
    """Delete the next batch of a lost node's copy rows, where another node has a good copy.

    This prepares for removing the node. Return the number of rows deleted and the chunk ID to continue after, or ""
    when finished. If the node comes back instead of being removed, its inventory will find these files again.

    Raises: NodeUnknown, NodeNotOffline.
    """
    if _lock_node(node_id).is_online:
        raise NodeNotOffline(node_id=node_id)
    query = Copy.select(Copy.chunk).where(Copy.node == node_id, Copy.chunk > after).order_by(Copy.chunk)
    batch = [chunk_id for (chunk_id,) in rows(query.limit(nodes.COPIES_AT_ONCE))]
    if len(batch) < nodes.COPIES_AT_ONCE:
        # `remove` deletes the final partial batch itself.
        return 0, ""
    is_in_batch = (Copy.node == node_id) & (Copy.chunk > after) & (Copy.chunk <= batch[-1])
    # Make the audit recount these chunks soon, so that repair sees that they have lost a copy.
    audit.request_recount(batch)
    return int(Copy.delete().where(is_in_batch & _is_good_elsewhere(node_id)).execute()), batch[-1]


def remove(node_id: str, operator: str, *, is_lost: bool, forgotten: int = 0) -> NodeRemovalLoss:
    """Remove an empty node or, if `is_lost` is set, an offline node and all of its copies.

    The node's data folder can't rejoin until it's readmitted, and its certificates and join codes are revoked. A
    concurrent upload keeps its copies on other nodes, and fails if there aren't enough of them. `forgotten` is the
    number of copies that `delete_redundant_copies` has already deleted.

    Raises: NodeUnknown, NodeNotEmpty, NodeNotOffline, FilesNotRecovered.
    """
    if is_postgres():
        # Wait for running transactions that add copies to the node, and block new ones. Otherwise, copies that are
        # added between counting and deleting would be lost without being reported.
        Node.select().where(Node.node_id == tree.replace_nul(node_id)).for_update("FOR UPDATE").execute()  # type: ignore[arg-type]
    node = _lock_node(node_id)
    if is_lost and node.is_online:
        raise NodeNotOffline(node_id=node_id)
    if not is_lost and _has_copies(node_id):
        raise NodeNotEmpty(node_id=node_id, copies=f"{count_copies(node_id):,}")
    if not is_lost:
        # Draining doesn't move the chunks that only an abandoned timeline has.
        abandoned_timelines.check_all_recovered()
    loss = _calculate_loss(node_id)
    loss = replace(loss, copies=loss.copies + forgotten)
    audit.request_recount(chunk_id for (chunk_id,) in rows(Copy.select(Copy.chunk).where(Copy.node == node_id)))
    Copy.delete().where(Copy.node == node_id).execute()
    Receipt.delete().where(Receipt.node_id == node_id).execute()
    Stray.delete().where(Stray.node == node_id).execute()
    Node.delete().where(Node.node_id == node_id).execute()
    now_us = now()
    RemovedNode.insert(instance_id=node.instance_id, node_id=node_id, removed_at=now_us).on_conflict_ignore().execute()
    is_readmitted = (RemovedNode.instance_id == node.instance_id) & RemovedNode.is_readmitted
    RemovedNode.update(is_readmitted=False, removed_at=now_us).where(is_readmitted).execute()
    serials, _ = certificates.revoke_credentials(node_id, now_us)
    removed = kinds.NodeRemovedEvent(
        node_id=node_id, copies=loss.copies, chunks_lost=loss.chunks, files_lost=loss.files, serials=serials
    )
    events.record(removed, operator=operator)
    return loss


def readmit(node_id: str, operator: str) -> None:
    """Let the folders that were removed under this name rejoin, to be drained. Their certificates stay revoked.

    Raises: NodeNotRemoved, NodeNameReused.
    """
    node_id = tree.replace_nul(node_id)
    node = locked(Node.select().where(Node.node_id == node_id)).first()
    folders = list(RemovedNode.select().where(RemovedNode.node_id == node_id))
    if not folders:
        raise NodeNotRemoved(node_id=node_id)
    if node is not None and node.instance_id not in {folder.instance_id for folder in folders}:
        raise NodeNameReused(node_id=node_id)
    if all(folder.is_readmitted for folder in folders):
        return
    RemovedNode.update(is_readmitted=True).where(RemovedNode.node_id == node_id).execute()
    # A restore can bring back the row of a removed node.
    if nodes.has_other_staying_node(node_id):
        Node.update(draining_at=now()).where(Node.node_id == node_id, Node.draining_at.is_null()).execute()
    events.record(kinds.NodeReadmitted(node_id=node_id), operator=operator)


def list_removed() -> list[str]:
    """Return the names of the removed nodes that haven't been readmitted."""
    query = RemovedNode.select(RemovedNode.node_id).where(~RemovedNode.is_readmitted).distinct()
    return sorted(node_id for (node_id,) in rows(query))


def request_repair(operator: str, *, is_immediate: bool) -> None:
    """Record an admin's repair request. If `is_immediate` is set, compare all nodes and don't wait for any."""
    if is_immediate:
        inventories.request_all()
        Cluster.update(repair_asked_at=now()).execute()
    events.record(kinds.RepairRequested(now=is_immediate), operator=operator)


def _lock_node(node_id: str) -> Node:
    """Lock and return a node's row. Raises: NodeUnknown."""
    node = locked(Node.select().where(Node.node_id == tree.replace_nul(node_id))).first()
    if node is None:
        raise NodeUnknown(node_id=node_id)
    return node


def _has_copies(node_id: str) -> bool:
    copies = Copy.select().where(Copy.node == node_id)
    receipts = Receipt.select().where(Receipt.node_id == node_id)
    return copies.exists() or receipts.exists() or _count_unlisted(node_id) > 0


def _count_unlisted(node_id: str) -> int:
    """Count the chunks in a readmitted folder until its first inventory ends, so that it doesn't look empty."""
    query = Node.select(Node.chunk_count).join(RemovedNode, on=RemovedNode.instance_id == Node.instance_id)
    is_unlisted = RemovedNode.is_readmitted & Node.inventory_at.is_null()
    return int(query.where(Node.node_id == node_id, is_unlisted).scalar() or 0)


def _calculate_risk(node_id: str) -> NodeRemovalRisk:
    if not _has_copies(node_id):
        return NodeRemovalRisk()
    unchecked_ids = [other_id for other_id in inventories.list_unchecked_nodes() if other_id != node_id]
    offline = Node.select(Node.node_id).where(Node.node_id != node_id, ~Node.is_online, Node.distrusted_at.is_null())
    if not offline.exists():
        return NodeRemovalRisk(unchecked_ids=unchecked_ids)
    holder = Copy.alias()
    pairs = rows(
        Copy.select(holder.node, Version.entry)
        .join(holder, on=(holder.chunk == Copy.chunk) & (holder.state == "good"))
        .join(Extent, on=(Extent.chunk == Copy.chunk) & IS_CONTENT)
        .join(Version, on=(Version.version_id == Extent.version))
        .where(Copy.node == node_id, holder.node.concat("").in_(offline), ~_is_good_elsewhere(node_id, Node.is_online))
        .distinct()
    )
    files = set(_exclude_purged(list({entry_id for _, entry_id in pairs})))
    files_by_node = Counter(holder_id for holder_id, entry_id in pairs if entry_id in files)
    return NodeRemovalRisk(len(files), dict(files_by_node), unchecked_ids)


def _calculate_loss(node_id: str) -> NodeRemovalLoss:
    # Previews don't count as lost, because they are regenerated.
    is_preview = fn.EXISTS(Extent.select().where(Extent.chunk == Copy.chunk, ~IS_CONTENT))
    lost = rows(_select_last_copies(node_id).select(Copy.chunk).where(~is_preview))
    files = [entry_id for (entry_id,) in rows(_select_lost_files(node_id))] if lost else []
    files = _exclude_purged(files)
    return NodeRemovalLoss(
        count_copies(node_id),
        len(lost),
        len(files),
        [_describe_file(entry_id) for entry_id in files[:MAX_LISTED_FILES]],
    )


def _select_last_copies(node_id: str) -> ModelSelect[Copy]:
    """Return a query for the node's copies of needed chunks that have no good copy on another node.

    This includes bad copies, which may still be readable.
    """
    is_needed = (Copy.state != "doomed") & Chunk.unreferenced_at.is_null()
    return Copy.select().join(Chunk).where((Copy.node == node_id) & is_needed & ~_is_good_elsewhere(node_id))


def _is_good_elsewhere(node_id: str, *node_conditions: ColumnBase) -> ColumnBase:
    other = Copy.alias()
    trusted = Node.select(Node.node_id).where(Node.node_id != node_id, Node.distrusted_at.is_null(), *node_conditions)
    # The concatenation stops SQLite from running a separate search for each node.
    is_trusted = other.node.concat("").in_(trusted)
    return fn.EXISTS(other.select().where(other.chunk == Copy.chunk, other.state == "good", is_trusted))


def _select_lost_files(node_id: str) -> ModelSelect[Copy]:
    extents = (
        _select_last_copies(node_id).select(Version.entry).join(Extent, on=(Extent.chunk == Copy.chunk) & IS_CONTENT)
    )
    return extents.join(Version, on=(Version.version_id == Extent.version)).distinct().order_by(Version.entry)


def _exclude_purged(entry_ids: list[str]) -> list[str]:
    """Return the entries that are not permanently deleted."""
    ancestry = Ancestry()
    ancestry.load(entry_ids)
    return [entry_id for entry_id in entry_ids if not ancestry.is_purged(entry_id)]


def _describe_file(entry_id: str) -> str:
    email = Entry.select(Account.email).join(Account).where(Entry.entry_id == entry_id).scalar()
    return f"{email}: {tree.get_owner_path(entry_id)}"
