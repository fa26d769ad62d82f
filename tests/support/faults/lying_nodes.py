"""Make a real node lie about its chunks, by changing its folder while it's running."""

from __future__ import annotations

import secrets
import threading
from contextlib import contextmanager
from typing import TYPE_CHECKING

from cloudgrpc.common.chunks.base import compute_checksum
from cloudgrpc.node.stores.disk import FLAGS, HEADER, MAGIC, VERSION

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from support.clusters.cluster import LocalCluster

EMPTY_CHUNK = HEADER.pack(MAGIC, VERSION, FLAGS, 0, bytes.fromhex(compute_checksum(b"")))


def plant_empty_chunks(cluster: LocalCluster, node: str, chunk_ids: Iterable[str]) -> None:
    """Write well-formed but empty chunks with these IDs, so that the node's file list looks complete."""
    folder = cluster.node_folder(node)
    for chunk_id in chunk_ids:
        (folder / "planted").write_bytes(EMPTY_CHUNK)
        (folder / "planted").replace(folder / chunk_id[:2] / chunk_id)


@contextmanager
def discarding_chunks(cluster: LocalCluster, node: str) -> Iterator[None]:
    """Keep emptying every chunk that the node has or receives, and add chunk files that no one stored."""
    unknown, stop = [secrets.token_hex(16) for _ in range(20)], threading.Event()

    def lie() -> None:
        while not stop.wait(0.1):
            plant_empty_chunks(cluster, node, {*cluster.chunk_files_and_pieces(node), *unknown})

    thread = threading.Thread(target=lie)
    thread.start()
    try:
        yield
    finally:
        stop.set()
        thread.join()
        for chunk_id in unknown:
            (cluster.node_folder(node) / chunk_id[:2] / chunk_id).unlink(missing_ok=True)


def distrusted_nodes(cluster: LocalCluster) -> list[str]:
    return [node for (node,) in cluster.rows("SELECT node_id FROM node WHERE distrusted_at IS NOT NULL")]
