"""Helpers for tests with nodes that die, hang or are full."""

from __future__ import annotations

import json
from typing import TYPE_CHECKING, Any

import grpc

from cloudgrpc.common.network import rpc

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from support.clusters.cluster import LocalCluster

MIB = 1 << 20
CHUNK = 4 * MIB
SMALL = 50_000
# Settings that prevent repair and rebalancing during a test.
NO_REPAIR_OR_REBALANCE: dict[str, Any] = {"upkeep_repair_delay_s": 600, "upkeep_rebalance_percent": 100}


def split_into_pieces(data: bytes) -> Iterator[bytes]:
    return (data[start : start + MIB] for start in range(0, len(data), MIB))


def repair_copy_times(cluster: LocalCluster) -> list[int]:
    """Return a timestamp for each copy made by repair: the time when its batch was recorded."""
    batches = cluster.rows("SELECT at, details FROM event WHERE kind = 'copy.made'")
    return [at for at, details in batches for _ in range(json.loads(details)["copies"])]


def count_node_failures(cluster: LocalCluster, node: str) -> int:
    """Return the number of failed chunk requests to this node, according to the gateway's log."""
    return cluster.gateway.err.read_text().count(f"{node} failed on chunk")


def result_or_error_code(call: Callable[[], object]) -> object:
    """Return the result of a call, or its error code."""
    try:
        return call()
    except grpc.RpcError as failure:
        return rpc.error_of(failure, "the gateway").code  # type: ignore[arg-type]
