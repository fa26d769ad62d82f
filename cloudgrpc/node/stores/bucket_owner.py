"""Reserve an object store prefix for a single node in a single cluster, and for just one process running that node.

The identity is stored next to the chunks, so the node can start on any machine. Object stores don't have locks that are
released when a process exits. Instead, the process that joined most recently owns the prefix, and an older process
stops when it sees that it has been replaced.
"""

from __future__ import annotations

import contextlib
import os
import secrets
import socket

import msgspec

from cloudgrpc.errors import NodeForeign, StoreForeign, StoreMismatch
from cloudgrpc.node.stores.bucket import Bucket, BucketError
from cloudgrpc.node.stores.folder import StoreIdentity

IDENTITY_KEY = "identity.json"


class BucketIdentity(StoreIdentity, frozen=True):
    """The content of identity.json. `process` identifies the process that joined the cluster most recently."""

    process: str = ""


class BucketOwner:
    """This process's claim on a prefix. Any method can raise BucketError or StoreForeign."""

    def __init__(self, bucket: Bucket, identity: StoreIdentity) -> None:
        self.identity = identity
        self._bucket = bucket
        self._process = f"{os.getpid()} on {socket.gethostname()}, run {secrets.token_hex(4)}"
        self._has_taken_over = False

    @classmethod
    async def claim(cls, bucket: Bucket, node_id: str, instance_id: str = "") -> BucketOwner:
        """Open this node's prefix, or claim an empty one.

        If the node has run before, `instance_id` is the random ID that was written to identity.json when it first
        claimed the prefix.

        Raises: StoreMismatch if the prefix doesn't have that ID.
        """
        identity = await _read(bucket)
        if identity is None and not instance_id:
            await _require_empty(bucket)
            await bucket.create(IDENTITY_KEY, msgspec.json.encode(BucketIdentity(node_id, secrets.token_hex(16))))
            # Read the record back, because another node may have created it first.
            identity = await _read_existing(bucket)
        if identity is not None and identity.node_id != node_id:
            raise StoreForeign(url=bucket.url, owner=f"node {identity.node_id}")
        if identity is None or instance_id not in {"", identity.instance_id}:
            raise StoreMismatch(node_id=node_id, reason=f"{bucket.url} isn't the object store it used before")
        return cls(bucket, identity)

    async def adopt(self, cluster_id: str) -> None:
        """Assign the prefix to a cluster and to this process.

        Raises: NodeForeign, in which case nothing has changed.
        """
        identity = await self.check()
        if identity.cluster_id not in {None, cluster_id}:
            raise NodeForeign(node_id=identity.node_id, theirs=identity.cluster_id, ours=cluster_id)
        if not self._has_taken_over:
            identity = BucketIdentity(identity.node_id, identity.instance_id, cluster_id, self._process)
            await self._bucket.write(IDENTITY_KEY, msgspec.json.encode(identity))
            self.identity = identity
            self._has_taken_over = True

    async def check(self) -> BucketIdentity:
        """Confirm that the prefix can be read and is still ours."""
        # Read `_has_taken_over` first. If `adopt` finishes during the read below, the record may still name the
        # previous process, which would look as if we had been replaced.
        had_taken_over = self._has_taken_over
        identity = await _read_existing(self._bucket)
        if identity.instance_id != self.identity.instance_id:
            raise StoreForeign(url=self._bucket.url, owner=f"another node named {identity.node_id}")
        if had_taken_over and identity.process != self._process:
            raise StoreForeign(
                url=self._bucket.url, owner=f"a newer process running {identity.node_id} ({identity.process})"
            )
        return identity


async def _read(bucket: Bucket) -> BucketIdentity | None:
    stored = await bucket.read(IDENTITY_KEY)
    try:
        return None if stored is None else msgspec.json.decode(stored, type=BucketIdentity)
    except ValueError as error:
        raise StoreForeign(url=bucket.url, owner=f"a node whose {IDENTITY_KEY} is damaged ({error})") from error


async def _read_existing(bucket: Bucket) -> BucketIdentity:
    identity = await _read(bucket)
    if identity is None:
        raise BucketError(f"the bucket or its {IDENTITY_KEY} no longer exists")
    return identity


async def _require_empty(bucket: Bucket) -> None:
    async with contextlib.aclosing(bucket.list_objects("")) as listing:
        async for key, _ in listing:
            if key != IDENTITY_KEY:
                raise StoreForeign(url=bucket.url, owner=f"another program (it contains objects but no {IDENTITY_KEY})")
