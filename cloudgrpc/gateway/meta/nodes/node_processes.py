"""Track which process uses a node's data folder, to tell a restart from a reconnection and to detect a copied folder.

A process never comes back once it has been replaced. So if the previous one sends a heartbeat, both are running.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.gateway.meta.db import locked, now
from cloudgrpc.gateway.meta.nodes.models import Node

if TYPE_CHECKING:
    from cloudgrpc.core.nodes.node_registration import NodeRegistration
    from cloudgrpc.gateway.meta.models import Columns

# How often a duplicate is recorded while it lasts, and how long the warning stays after that.
DUPLICATE_RECORD_INTERVAL_US = 30 * 1_000_000
DUPLICATE_WARNING_US = 4 * DUPLICATE_RECORD_INTERVAL_US


def build_registration_columns(node: Node | None, registration: NodeRegistration) -> Columns:
    """Return the columns that record a registering process, and request an inventory if its folder may have changed.

    A node that has only reconnected isn't compared, because home connections drop often. The exception is one that
    reports fewer chunks than before.
    """
    columns: Columns = {Node.process_id: registration.process_id}
    if node is None:
        return columns
    has_restarted = node.process_id != registration.process_id
    if has_restarted:
        columns[Node.former_process_id] = node.process_id
    if has_restarted or registration.chunk_count < node.chunk_count:
        columns[Node.inventory_asked_at] = now()
    return columns


def record_process(node_id: str, process_id: str) -> None:
    """Record a heartbeat from a process other than the one on record."""
    node = locked(Node.select().where(Node.node_id == node_id)).first()
    if node is None or node.process_id == process_id:
        return
    seen_at = now() if process_id == node.former_process_id else node.duplicate_seen_at
    query = Node.update(process_id=process_id, former_process_id=node.process_id, duplicate_seen_at=seen_at)
    query.where(Node.node_id == node_id).execute()
