"""Forecast a drain: how many copies of each chunk will remain, and whether the other nodes have room."""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.core.replication.placement import count_target_copies

if TYPE_CHECKING:
    from cloudgrpc.core.replication.spread import CopyDistribution


@dataclass(frozen=True)
class DrainForecast:
    # The target number of copies per chunk, without and with the node.
    copies_wanted: int = 0
    copies_before: int = 0
    # The other online nodes need at least this much more space.
    bytes_short: int = 0


def forecast_drain(distribution: CopyDistribution, node_id: str, factor: int) -> DrainForecast:
    """Forecast a node's drain, whether or not it has started. `factor` is the replication factor.

    A node can't take a chunk that it already has, so total free space isn't enough. Each set of possible targets must
    have room for all the copies that can only go there (Hall's condition).
    """
    others = [node for node in distribution.members.values() if node.is_staying and node.node_id != node_id]
    if not others:
        return DrainForecast()
    wanted = count_target_copies(factor, len(others))
    keepers = {node.node_id for node in others if node.is_online and node.is_trusted}
    free_bytes = {node.node_id: node.free_bytes for node in others if node.takes}
    bytes_by_targets: Counter[frozenset[str]] = Counter()
    for group in distribution.groups:
        if node_id in group.holders:
            targets = frozenset(free_bytes.keys() - group.holders)
            missing = max(0, wanted - len(group.holders & keepers))
            if missing < len(targets):
                bytes_by_targets[targets] += missing * group.size_bytes
            else:
                # Every target needs its own copy, and any further copies have nowhere to go.
                bytes_by_targets.update({frozenset({target}): group.size_bytes for target in targets})
                bytes_by_targets[frozenset()] += (missing - len(targets)) * group.size_bytes
    bytes_short = max(
        sum(size for targets, size in bytes_by_targets.items() if targets <= node_ids)
        - sum(free_bytes[target] for target in node_ids)
        for node_ids in {frozenset[str](), frozenset(free_bytes), *bytes_by_targets}
    )
    return DrainForecast(wanted, count_target_copies(factor, len(others) + 1), bytes_short)
