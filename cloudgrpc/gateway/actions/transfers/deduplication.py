"""Let clients skip uploading content that's already in their own drive."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.core.replication import durability_blockers
from cloudgrpc.core.replication.durability_blockers import MIN_COPIES, DurabilityBlocker, DurabilityNode
from cloudgrpc.core.transfers.chunking import CHUNK_BYTES
from cloudgrpc.gateway.actions.files.files import limits_from_settings
from cloudgrpc.gateway.meta.transfers import deduplication, durability, originals

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from cloudgrpc.config import Drive
    from cloudgrpc.gateway.actions.nodes.nodes import NodeRegistry
    from cloudgrpc.gateway.meta.db import Database
    from cloudgrpc.gateway.meta.files.tree import Principal
    from cloudgrpc.gateway.meta.nodes.nodes import NodeState
    from cloudgrpc.gateway.meta.transfers.uploads import UploadRequest, UploadResult


class Deduplication:
    """Finds and reuses content that a drive already contains.

    `is_local` returns whether a node is on the same machine as the gateway. For `is_key_unsaved`, see
    `trust.secrets_backup`.
    """

    def __init__(
        self,
        database: Database,
        settings: Drive,
        nodes: NodeRegistry,
        *,
        is_local: Callable[[NodeState], bool],
        is_key_unsaved: Callable[[], bool],
        makes_backups: bool,
    ) -> None:
        self._db = database
        self._nodes = nodes
        self._is_local = is_local
        self._is_key_unsaved = is_key_unsaved
        self._makes_backups = makes_backups
        self._lease_us = int(settings.upload_lease_s * 1_000_000)
        self._limits = limits_from_settings(settings)

    async def find(self, principal: Principal, wanted: Sequence[deduplication.RequestedContent]) -> list[bool]:
        """Return whether the user's drive already contains each of the `wanted` contents."""
        return [bool(version_id) for version_id in await self._db.read(deduplication.find, principal, wanted)]

    async def copy(self, request: UploadRequest, digest: str) -> UploadResult | None:
        """Create a file from content that's already in the drive. Return None if it has to be uploaded.

        Raises: the same errors as an upload.
        """
        requested = deduplication.RequestedContent(request.size_bytes, request.attributes.modified_ns, digest)
        (version_id,) = await self._db.read(deduplication.find, request.principal, [requested])
        if not version_id:
            return None
        return await self._db.run(deduplication.commit, request, version_id, digest, self._lease_us, self._limits)

    async def get_durability_requirement(self) -> durability.DurabilityRequirement | None:
        """Return the requirement for a durable version, or None if the cluster can't currently meet it."""
        wanted, _ = await self._nodes.copy_counts()
        remote = [
            key
            for key, node in (await self._nodes.view()).items()
            if node.is_online and node.distrusted_at is None and not self._is_local(node)
        ]
        is_possible = remote and wanted >= MIN_COPIES and not self._is_key_unsaved()
        return durability.DurabilityRequirement(wanted, remote) if is_possible else None

    async def find_obstacles(self) -> list[DurabilityBlocker]:
        """Return the problems that the admin must fix before new versions can become durable."""
        holders = [
            DurabilityNode(
                is_remote=not self._is_local(node),
                is_working=node.is_online and node.distrusted_at is None,
                is_full=node.is_read_only or node.free_bytes < CHUNK_BYTES,
            )
            for node in (await self._nodes.view()).values()
            if node.draining_at is None
        ]
        factor = self._nodes.settings.replication_factor
        is_key_unsaved = self._is_key_unsaved()
        return list(
            durability_blockers.find(holders, factor, makes_backups=self._makes_backups, is_key_unsaved=is_key_unsaved)
        )

    async def check_backup(
        self,
        principal: Principal,
        files: Sequence[originals.DeviceFile],
        required: durability.DurabilityRequirement | None,
    ) -> list[originals.FileBackupResult]:
        """Return the backup state of each of a device's files."""
        results, learned = await self._db.read(originals.check, principal, files, required)
        if learned:
            await self._db.run(originals.remember, principal.account_id, learned)
        return results

    async def record_backup(self, principal: Principal, backed_up_files: Sequence[originals.BackedUpFile]) -> None:
        await self._db.run(originals.record, principal, backed_up_files)
