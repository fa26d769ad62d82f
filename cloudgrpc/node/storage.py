"""Open a node's chunk store, which is either a folder or a prefix in an object store.

If a node registers with an empty store, the gateway treats all of its copies as lost. To prevent that, the data folder
records which object store the node used, and a missing or mistyped --store is rejected.
"""

from __future__ import annotations

import asyncio
import logging
import os
from contextlib import suppress
from typing import TYPE_CHECKING, Any

import msgspec

from cloudgrpc.base.text.reasons import describe_os_error
from cloudgrpc.common.servers.process import run_until_stopped
from cloudgrpc.common.system.durable_io import DiskOperations, NewFile, write_durably
from cloudgrpc.config import MIB
from cloudgrpc.core.accounts import shared_quotas
from cloudgrpc.errors import DiskFailed, LocalFile, StoreMismatch, StoreUnusable
from cloudgrpc.node import disk_readme, mount_check
from cloudgrpc.node.stores.bucket import Bucket, BucketError
from cloudgrpc.node.stores.bucket_store import BucketStore
from cloudgrpc.node.stores.disk import DiskStore

if TYPE_CHECKING:
    from collections.abc import Coroutine
    from pathlib import Path

    from cloudgrpc.config import Config
    from cloudgrpc.node.stores.base import NodeStore

log = logging.getLogger(__name__)

RETRY_S = 1.0


class UsedStore(msgspec.Struct, frozen=True):
    """The content of node_store_<id>.json."""

    url: str
    instance_id: str


async def wait_for_disk(config: Config, node_id: str, url: str | None) -> None:
    """Wait until the node's disk is mounted. Call this first: it may also contain certificates and secrets."""
    if url is None:
        await mount_check.wait_mounted(_node_folder(config, node_id))


async def open_store(
    config: Config, node_id: str, url: str | None, capacity_bytes: int, stop: asyncio.Event
) -> NodeStore | None:
    """Open the object store at `url`, or the node's folder if `url` is None.

    Return None if `stop` is set before the store opens.

    Raises: StoreMismatch, StoreForeign, StoreUnusable, UsageWrong, and errors from `DiskStore.open`.
    """
    folder = _node_folder(config, node_id)
    record = config.data_folder / f"node_store_{node_id}.json"
    previous = _read_record(record)
    if url is None:
        if previous:
            raise StoreMismatch(node_id=node_id, reason=f"it needs --store {previous.url}")
        reserved_bytes = config.node.disk_reserve_mb * MIB
        disk_store = DiskStore.open(folder, node_id, capacity_bytes=capacity_bytes, reserve_bytes=reserved_bytes)
        mount_check.remember(folder)
        disk_readme.write(folder)
        if share := get_disk_share(config, disk_store):
            await update_capacity(disk_store, share)
        return disk_store
    bucket = Bucket(url, config.store)
    if (folder / "identity.json").exists():
        raise StoreMismatch(node_id=node_id, reason=f"they're stored in {folder}")
    store: BucketStore | None = None

    async def open_and_record() -> None:
        nonlocal store
        store = await _open_bucket_store(bucket, node_id, capacity_bytes, previous.instance_id if previous else "")
        if (current := UsedStore(bucket.url, store.identity.instance_id)) != previous:
            _write_record(record, current)

    await run_until_stopped(stop, open_and_record())
    return store


def create_background_work(store: NodeStore, config: Config) -> list[Coroutine[Any, Any, None]]:
    """Return the coroutines that must run while the store is in use."""
    return [store.watch(config.cluster.heartbeat_s)] if isinstance(store, BucketStore) else []


def is_disk(store: NodeStore) -> bool:
    return not isinstance(store, BucketStore)


def reserve_bytes(config: Config, store: NodeStore) -> int | None:
    """Return how much space to keep free on the store's disk, or None if no disk limits its capacity."""
    return None if isinstance(store, BucketStore) or config.node.disk_grows else config.node.disk_reserve_mb * MIB


def get_disk_share(config: Config, store: NodeStore) -> float | None:
    """Return the fraction of the disk that the store's capacity tracks, or None if the capacity is fixed."""
    is_following = shared_quotas.has_shared_quotas(config) and shared_quotas.is_measured_capacity(os.environ)
    if not is_following or reserve_bytes(config, store) is None:
        return None
    has_data_folder = _node_folder(config, store.name).stat().st_dev == config.data_folder.stat().st_dev
    return shared_quotas.SYSTEM_DISK_FRACTION if has_data_folder else shared_quotas.FREE_SPACE_FRACTION


async def update_capacity(store: NodeStore, share: float) -> None:
    """Set the store's capacity to a fraction of the space not used by other files.

    If the disk has failed, leave the capacity unchanged.
    """
    with suppress(DiskFailed):
        free_bytes = (await store.free_space()).free_bytes
        store.capacity_bytes = shared_quotas.compute_capacity(store.capacity_bytes, store.used_bytes, free_bytes, share)


def _node_folder(config: Config, node_id: str) -> Path:
    return config.data_folder / f"node_storage_{node_id}"


async def _open_bucket_store(bucket: Bucket, node_id: str, capacity_bytes: int, instance_id: str) -> BucketStore:
    """Open the node's object store, retrying on transient errors. Raises: StoreUnusable.

    `instance_id` identifies the store that the node used before, and is "" on the first start.
    """
    logged_status = None
    while True:
        try:
            return await BucketStore.open(bucket, node_id, capacity_bytes=capacity_bytes, instance_id=instance_id)
        except BucketError as error:
            if not error.is_transient:
                raise StoreUnusable(url=bucket.url, reason=error) from error
            if error.status != logged_status:
                log.warning("waiting for the object store %s: %s", bucket.url, error)
            logged_status = error.status
        await asyncio.sleep(RETRY_S)


def _read_record(path: Path) -> UsedStore | None:
    try:
        return msgspec.json.decode(path.read_bytes(), type=UsedStore)
    except FileNotFoundError, NotADirectoryError:
        return None
    except OSError as error:
        raise LocalFile(path=path, reason=describe_os_error(error)) from error
    except ValueError as error:
        raise LocalFile(path=path, reason=error) from error


def _write_record(path: Path, used: UsedStore) -> None:
    temp_path = path.with_suffix(".json.new")
    try:
        path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        temp_path.unlink(missing_ok=True)
        write_durably(DiskOperations(), NewFile(temp_path, path, [msgspec.json.encode(used) + b"\n"]))
    except OSError as error:
        raise LocalFile(path=path, reason=describe_os_error(error)) from error
