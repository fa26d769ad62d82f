"""Identify why new files wouldn't survive the loss of the server, so that users know what to ask the admin for."""

from __future__ import annotations

from dataclasses import dataclass
from enum import StrEnum
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

# Never tell a device to delete an original while the only other copy is on a single disk.
MIN_COPIES = 2


class DurabilityBlocker(StrEnum):
    NO_REMOTE_NODE = "no_remote_node"
    ONE_COPY = "one_copy"
    NODES_OFFLINE = "nodes_offline"
    NODES_FULL = "nodes_full"
    NO_BACKUPS = "no_backups"
    KEY_UNSAVED = "key_unsaved"


@dataclass(frozen=True)
class DurabilityNode:
    """The properties of a node that determine the obstacles."""

    # Whether the node is on a different machine from the server.
    is_remote: bool
    # Whether the node is online and trusted, so that its copies count.
    is_working: bool
    is_full: bool


def find(
    nodes: Sequence[DurabilityNode], factor: int, *, makes_backups: bool, is_key_unsaved: bool
) -> Iterator[DurabilityBlocker]:
    """Yield each obstacle that the admin needs to fix. `factor` is the configured number of copies."""
    remote = [node for node in nodes if node.is_remote]
    working = [node for node in nodes if node.is_working]
    with_space = [node for node in working if not node.is_full]
    copies = min(factor, len(nodes))
    if not remote:
        yield DurabilityBlocker.NO_REMOTE_NODE
    elif not _can_store(working, copies):
        yield DurabilityBlocker.NODES_OFFLINE
    elif not _can_store(with_space, copies):
        yield DurabilityBlocker.NODES_FULL

    # Adding the first remote node also provides the second copy, so a missing remote node counts as one obstacle, not
    # two.
    if factor < MIN_COPIES or (remote and len(nodes) < MIN_COPIES):
        yield DurabilityBlocker.ONE_COPY
    if not makes_backups:
        yield DurabilityBlocker.NO_BACKUPS
    if is_key_unsaved:
        yield DurabilityBlocker.KEY_UNSAVED


def _can_store(nodes: Sequence[DurabilityNode], copies: int) -> bool:
    """Return whether these nodes can store all the copies, with at least one on a remote node."""
    return len(nodes) >= copies and any(node.is_remote for node in nodes)
