"""Keep a prefix of an object store for one node of one cluster, and for one process of this node.

The identity lies beside the chunks, so a node can start on any machine. Object stores have no locks that end with a
process. So the process that joined last owns the prefix, and an earlier one stops when it reads that.
"""

from __future__ import annotations

import contextlib
import os
import secrets
import socket

import msgspec

from cloudgrpc.chunks.bucket import Bucket, BucketError
from cloudgrpc.chunks.folder import Identity
from cloudgrpc.errors import NodeForeign, StoreForeign, StoreMismatch

KEY = "identity.json"


class Record(Identity, frozen=True):
    """The content of identity.json. `process` names the process that joined the cluster last."""

    process: str = ""


class BucketOwner:
    """This process's claim on a prefix. Every method raises BucketError and StoreForeign."""

    def __init__(self, bucket: Bucket, identity: Identity) -> None:
        self.identity = identity
        self._bucket = bucket
        self._process = f"{os.getpid()} on {socket.gethostname()}, run {secrets.token_hex(4)}"
        self._has_taken_over = False

    @classmethod
    async def claim(cls, bucket: Bucket, node_id: str, instance_id: str = "") -> BucketOwner:
        """Open this node's prefix, or claim an empty one.

        `instance_id`: the instance that the prefix must hold, if the node ran before. Raises: StoreMismatch otherwise.
        """
        record = await _read(bucket)
        if record is None and not instance_id:
            await _refuse_used(bucket)
            await bucket.create(KEY, msgspec.json.encode(Record(node_id, secrets.token_hex(16))))
            # The record is read back, because another node may have created it first.
            record = await _read_existing(bucket)
        if record is not None and record.node_id != node_id:
            raise StoreForeign(url=bucket.url, owner=f"node {record.node_id}")
        if record is None or instance_id not in {"", record.instance_id}:
            raise StoreMismatch(node_id=node_id, reason=f"{bucket.url} isn't the object store it used before")
        return cls(bucket, record)

    async def adopt(self, cluster_id: str) -> None:
        """Assign the prefix to a cluster and to this process. Raises: NodeForeign; then nothing has changed."""
        record = await self.check()
        if record.cluster_id not in {None, cluster_id}:
            raise NodeForeign(node_id=record.node_id, theirs=record.cluster_id, ours=cluster_id)
        if not self._has_taken_over:
            record = Record(record.node_id, record.instance_id, cluster_id, self._process)
            await self._bucket.write(KEY, msgspec.json.encode(record))
            self.identity = record
            self._has_taken_over = True

    async def check(self) -> Record:
        """Confirm that the prefix can be read and is still ours."""
        # This is noted before the read, because a read that overlaps `adopt` may return the older record.
        had_taken_over = self._has_taken_over
        record = await _read_existing(self._bucket)
        if record.instance_id != self.identity.instance_id:
            raise StoreForeign(url=self._bucket.url, owner=f"another node named {record.node_id}")
        if had_taken_over and record.process != self._process:
            raise StoreForeign(
                url=self._bucket.url, owner=f"a newer process running {record.node_id} ({record.process})"
            )
        return record


async def _read(bucket: Bucket) -> Record | None:
    stored = await bucket.read(KEY)
    try:
        return None if stored is None else msgspec.json.decode(stored, type=Record)
    except ValueError as error:
        raise StoreForeign(url=bucket.url, owner=f"a node whose {KEY} is damaged ({error})") from error


async def _read_existing(bucket: Bucket) -> Record:
    record = await _read(bucket)
    if record is None:
        raise BucketError(f"the bucket or its {KEY} no longer exists")
    return record


async def _refuse_used(bucket: Bucket) -> None:
    async with contextlib.aclosing(bucket.listing("")) as listing:
        async for key, _ in listing:
            if key != KEY:
                raise StoreForeign(url=bucket.url, owner=f"another program (it contains objects but no {KEY})")
