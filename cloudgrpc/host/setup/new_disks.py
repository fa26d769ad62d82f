"""Verify that a new or replaced disk works by storing a chunk on its node and reading it back.

A test upload isn't enough, because it succeeds even if the replicas only go to other disks.
"""

from __future__ import annotations

import asyncio
import hashlib
import multiprocessing
import os
import time
from concurrent.futures import ProcessPoolExecutor
from typing import TYPE_CHECKING

from cloudgrpc.common.chunks.base import ChunkData
from cloudgrpc.common.chunks.remote import RemoteStore
from cloudgrpc.common.language import tr, translate
from cloudgrpc.common.trust.credentials import CERTS_FOLDER, Credentials
from cloudgrpc.common.trust.identity import GATEWAY_IDENTITY, node_identity
from cloudgrpc.common.trust.join_record import LOOPBACK
from cloudgrpc.common.trust.secrets import ensure_cluster_secret
from cloudgrpc.core.backups.node_backups import DISK_TEST_ID
from cloudgrpc.errors import AuthorityMissing, CloudError, NodeUnavailable, SetupFailed
from cloudgrpc.host.setup import machine, settings_file
from cloudgrpc.host.setup.service_user import HOME, RECORDS, as_user

if TYPE_CHECKING:
    from pathlib import Path

    from cloudgrpc.config import Config

CHUNK_BYTES = 1 << 20
JOIN_TIMEOUT_S = 60.0


def mark_untested(node_id: str) -> None:
    """Mark a node's disk so that every `setup` run tests it until a test passes."""
    machine.write(_marker_path(node_id), b"")


def is_untested(node_id: str) -> bool:
    return _marker_path(node_id).exists()


def check(node_id: str, port: int, folder: Path) -> None:
    """Test the node that listens on `port` and whose disk is at `folder`. Raises: SetupFailed."""
    # Use a child process, because `setup` forks repeatedly, which isn't safe in a process that has used gRPC.
    with (
        machine.show_status(tr("Testing the disk at {folder}…", folder=folder)),
        ProcessPoolExecutor(1, mp_context=multiprocessing.get_context("fork")) as child,
    ):
        error = child.submit(_test_disk, node_id, port).result()
    if error:
        raise SetupFailed(reason=tr("the disk at {folder} can't store files: {reason}", folder=folder, reason=error))
    _marker_path(node_id).unlink()


def _test_disk(node_id: str, port: int) -> str:
    # Paths in the settings are relative to this folder.
    os.chdir(HOME)
    try:
        config = settings_file.load_installed()
        with as_user():
            asyncio.run(_store_and_read(config, node_id, port))
    except CloudError as error:
        return translate(error).rstrip(".")
    return ""


async def _store_and_read(config: Config, node_id: str, port: int) -> None:
    credentials = Credentials.open(config.data_folder / CERTS_FOLDER, GATEWAY_IDENTITY)
    if credentials is None:
        raise AuthorityMissing
    store = RemoteStore(
        node_id,
        LOOPBACK,
        port,
        ensure_cluster_secret(config),
        config.cluster.node_timeout_s,
        current_tls=lambda: credentials.tls,
        expected=node_identity(node_id).host,
    )
    # The content never changes, because an interrupted test may have left the chunk behind.
    chunk = ChunkData.from_parts(DISK_TEST_ID, [hashlib.shake_128(b"disk test").digest(CHUNK_BYTES)])
    try:
        # The gateway only accepts a replacement disk once it considers the old one offline.
        await _put_when_joined(store, chunk, JOIN_TIMEOUT_S + 2 * config.cluster.offline_after_s)
        await store.get(chunk.chunk_id)
        await store.delete([chunk.chunk_id])
    finally:
        await store.close()


async def _put_when_joined(store: RemoteStore, chunk: ChunkData, timeout_s: float) -> None:
    deadline = time.monotonic() + timeout_s
    while True:
        try:
            await store.put(chunk)
        except NodeUnavailable:
            if time.monotonic() > deadline:
                raise
            await asyncio.sleep(1)
        else:
            return


def _marker_path(node_id: str) -> Path:
    return RECORDS / f"untested-{node_id}"
