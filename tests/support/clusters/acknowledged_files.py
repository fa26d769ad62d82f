"""Record which files were uploaded successfully, and check that they stay intact, whatever happens to the nodes."""

from __future__ import annotations

import hashlib
import os
import random
import secrets
import threading
import time
from contextlib import contextmanager
from typing import TYPE_CHECKING

import grpc

from cloudgrpc.common.chunks.base import compute_checksum
from support.clients.admin_cli import admin
from support.clients.grpc_user import rejected
from support.processes.program import PATIENCE_S

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator

    from support.clients.grpc_user import GrpcUser
    from support.clusters.cluster import LocalCluster

GOOD_COPIES_SQL = """
    SELECT chunk.chunk_id, chunk.length, chunk.checksum, copy.node_id
    FROM chunk LEFT JOIN copy ON copy.chunk_id = chunk.chunk_id AND copy.state = 'good'
    WHERE EXISTS (SELECT 1 FROM extent WHERE extent.chunk_id = chunk.chunk_id)"""
# Used storage includes everything that can be restored: all items below a root folder, and those in the trash.
RECOUNT_SQL = """
    WITH RECURSIVE kept(entry_id) AS (
        SELECT entry_id FROM entry WHERE parent_id IS NULL AND purged_at IS NULL
        UNION ALL SELECT entry.entry_id FROM entry JOIN kept ON entry.parent_id = kept.entry_id)
    SELECT account.email, account.used_bytes, account.reserved_bytes, (
        SELECT COALESCE(SUM(version.size_bytes), 0) FROM version JOIN entry ON entry.entry_id = version.entry_id
        WHERE entry.account_id = account.account_id AND entry.entry_id IN (SELECT entry_id FROM kept)), (
        SELECT COALESCE(SUM(upload.size_bytes), 0) FROM upload
        WHERE upload.account_id = account.account_id AND upload.state = 'open')
    FROM account"""


def seeded_rng() -> random.Random:
    """Return a random generator for a test.

    Its seed is printed, and is shown if the test fails. Set the environment variable SEED to repeat the test.
    """
    seed = int(os.environ.get("SEED") or secrets.randbits(32))
    print(f"SEED={seed}")
    return random.Random(seed)


class AcknowledgedFiles:
    """The files that a user is expected to have, by path. A file is only added once the gateway confirms its upload."""

    def __init__(self, user: GrpcUser) -> None:
        self.user = user
        self.files: dict[str, tuple[str, str]] = {}  # path -> (file ID, digest)
        self.deleted: dict[str, str] = {}  # path -> file ID

    def upload(self, path: str, data: bytes) -> str:
        """Upload a file, record it, and return its ID."""
        file_id = self.user.upload(path, data).file_id
        self.files[path] = (file_id, digest(data))
        return file_id

    def try_upload(self, path: str, data: bytes) -> bool:
        """Upload a file. Return False if the cluster has no space for it."""
        try:
            self.upload(path, data)
        except grpc.RpcError as failure:
            if failure.code() is not grpc.StatusCode.RESOURCE_EXHAUSTED:
                raise
            return False
        return True

    def fill(self, rng: random.Random, count: int, size: int, prefix: str = "file") -> list[str]:
        """Upload `count` files with random content, and return their paths."""
        paths = [f"{prefix}{number:03}.bin" for number in range(count)]
        for path in paths:
            self.upload(path, rng.randbytes(size))
        return paths

    def delete(self, path: str) -> None:
        """Permanently delete a file."""
        file_id, _ = self.files[path]
        # Forget the file before the request, because it may be deleted even if the request fails.
        del self.files[path]
        self.user.delete(file_id, permanent=True)
        self.deleted[path] = file_id

    def read(self, path: str) -> None:
        file_id, expected = self.files[path]
        assert digest(self.user.download(file_id)) == expected, f"{path} came back different"

    def check(self) -> None:
        """Check that every file exists with the right content, and that deleted files are gone."""
        names = set(self.user.names())
        assert names == set(self.files), f"missing or too many: {names ^ set(self.files)}"
        for path in sorted(self.files):
            self.read(path)
        for file_id in self.deleted.values():
            with rejected("NOT_FOUND"):
                self.user.metadata(file_id)


class BackgroundTraffic:
    """Reads and writes files in several threads."""

    def __init__(self, truth: AcknowledgedFiles, rng: random.Random, size: int = 30_000) -> None:
        self._truth = truth
        self._seeds = [rng.getrandbits(32) for _ in range(3)]
        self._size = size
        self._over = threading.Event()
        self.reads = self.writes = 0
        self.failures: list[str] = []

    @contextmanager
    def running(self) -> Iterator[BackgroundTraffic]:
        """Read and write while the block runs. Fail if a request fails, or if there were no reads or no writes."""
        threads = [
            threading.Thread(target=self._run_loop, args=(work, random.Random(seed)))
            for work, seed in zip((self._read, self._read, self._write), self._seeds, strict=True)
        ]
        for thread in threads:
            thread.start()
        try:
            yield self
        finally:
            self._over.set()
            for thread in threads:
                thread.join()
        assert not self.failures, self.failures
        assert self.reads
        assert self.writes

    def _run_loop(self, work: Callable[[random.Random], None], rng: random.Random) -> None:
        while not self._over.is_set():
            try:
                work(rng)
            except (grpc.RpcError, AssertionError) as error:
                self.failures.append(repr(error))
            time.sleep(0.02)

    def _read(self, rng: random.Random) -> None:
        self._truth.read(rng.choice(sorted(self._truth.files)))
        self.reads += 1

    def _write(self, rng: random.Random) -> None:
        self._truth.upload(f"traffic{self._seeds[0]}-{self.writes:04}.bin", rng.randbytes(self._size))
        self.writes += 1


class CopyCountMonitor:
    """Polls the metadata for each chunk's number of good copies, and records the lowest count."""

    def __init__(self, cluster: LocalCluster) -> None:
        self._cluster = cluster
        self._over = threading.Event()
        self.samples: list[int] = []

    @contextmanager
    def monitoring(self, minimum: int) -> Iterator[CopyCountMonitor]:
        """Poll while the block runs. Fail if any chunk ever had fewer than `minimum` good copies."""
        thread = threading.Thread(target=self._poll)
        thread.start()
        try:
            yield self
        finally:
            self._over.set()
            thread.join()
        assert self.samples
        assert min(self.samples) >= minimum, f"a chunk had only {min(self.samples)} good copies"

    def _poll(self) -> None:
        with self._cluster.polling():
            while not self._over.is_set():
                if counts := [len(nodes) for _, _, nodes in read_good_copies(self._cluster).values()]:
                    self.samples.append(min(counts))
                time.sleep(0.05)


def check_integrity(
    cluster: LocalCluster, *truths: AcknowledgedFiles, lost: Iterable[str] = (), seconds: float = PATIENCE_S
) -> None:
    """Wait for the cluster to repair itself, then check all files, accounts and copies.

    `lost` lists the nodes that will never come back.
    """
    wait_for_replication(cluster, lost, seconds)
    for truth in truths:
        truth.check()
    for problems in (find_usage_errors(cluster), find_damaged_copies(cluster, lost)):
        assert not problems, problems
    admin(cluster, "check")


def wait_for_replication(cluster: LocalCluster, lost: Iterable[str] = (), seconds: float = PATIENCE_S) -> None:
    """Wait until every chunk in use has exactly the target number of copies, all present on disk."""
    problems = [""]

    def is_spread() -> bool:
        problems[:] = find_misplaced(cluster, lost)
        return not problems

    try:
        cluster.wait(is_spread, seconds, "the wanted copies of every chunk")
    except AssertionError as error:
        raise AssertionError("\n".join([*problems[:10], str(error)])) from None


def find_misplaced(cluster: LocalCluster, lost: Iterable[str] = ()) -> list[str]:
    """Describe each chunk that has the wrong number of copies, or whose copies are missing from disk."""
    factor = int(str(cluster.settings.get("cluster_replication_factor", 2)))
    active = [node for (node,) in cluster.rows("SELECT node_id FROM node WHERE draining_at IS NULL")]
    target = min(factor, len(active))
    available = set(active) - set(lost)
    copies = {chunk: set(nodes) & available for chunk, (_, _, nodes) in read_good_copies(cluster).items()}
    problems = [
        f"{chunk} is on {nodes}, not on {target} nodes" for chunk, nodes in copies.items() if len(nodes) != target
    ]
    if problems:
        return problems
    on_disk = nodes_by_chunk(cluster, copies)
    return [f"{chunk} is on the disks of {on_disk[chunk]}" for chunk, nodes in copies.items() if nodes - on_disk[chunk]]


def nodes_by_chunk(cluster: LocalCluster, chunks: Iterable[str]) -> dict[str, set[str]]:
    """Return the nodes that have each chunk on their disk. Each disk is read only once."""
    nodes = [name for name in cluster.programs if name != "gateway"]
    files = {node: cluster.chunk_files(node).keys() for node in nodes}
    return {chunk: {node for node in nodes if chunk in files[node]} for chunk in chunks}


def read_good_copies(cluster: LocalCluster) -> dict[str, tuple[int, str, list[str]]]:
    """Return the length, checksum and nodes with a good copy for every chunk that belongs to a file.

    The values come from the metadata.
    """
    chunks: dict[str, tuple[int, str, list[str]]] = {}
    for chunk_id, length, checksum, node in cluster.rows(GOOD_COPIES_SQL):
        nodes = chunks.setdefault(chunk_id, (length, checksum, []))[2]
        nodes += [node] if node else []
    return chunks


def find_damaged_copies(cluster: LocalCluster, lost: Iterable[str] = ()) -> list[str]:
    """Return the copies that are marked as good in the metadata but have the wrong content.

    The check runs twice, because a copy may have just been moved to another node.
    """
    seen_once = _scan_for_damage(cluster, lost)
    seen_twice = seen_once & _scan_for_damage(cluster, lost) if seen_once else set()
    return sorted(f"{chunk_id} on {node}" for chunk_id, node in seen_twice)


def _scan_for_damage(cluster: LocalCluster, lost: Iterable[str]) -> set[tuple[str, str]]:
    damaged = set()
    for chunk_id, (length, checksum, nodes) in read_good_copies(cluster).items():
        for node in set(nodes) - set(lost):
            path = cluster.node_folder(node) / chunk_id[:2] / chunk_id
            stored = path.read_bytes() if path.exists() else b""
            if compute_checksum(stored[max(0, len(stored) - length) :]) != checksum:
                damaged.add((chunk_id, node))
    return damaged


def find_usage_errors(cluster: LocalCluster) -> list[str]:
    """Describe the accounts whose used storage differs from the sum of their files and uploads."""
    return [
        f"{email}: uses {used} and reserves {reserved}, its files have {files} and its uploads {uploads}"
        for email, used, reserved, files, uploads in cluster.rows(RECOUNT_SQL)
        if (used, reserved) != (files, uploads)
    ]


def digest(data: bytes) -> str:
    return hashlib.sha256(data).hexdigest()
