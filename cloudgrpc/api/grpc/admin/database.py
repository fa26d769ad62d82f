"""Serve AdminService's RPCs for the metadata: check, backup, restore, reconcile."""

from __future__ import annotations

from contextlib import suppress
from dataclasses import asdict, dataclass
from typing import TYPE_CHECKING, Any

from cloudgrpc.core.clock import SECOND_US
from cloudgrpc.core.units import minute, rfc3339
from cloudgrpc.errors import BackupUnreadable, InvalidField
from cloudgrpc.meta.database.restored_access import Selection
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from collections.abc import AsyncIterator

    import grpc

    from cloudgrpc.actions.database.backups import Backups
    from cloudgrpc.actions.database.moving import Moving
    from cloudgrpc.actions.database.node_backups import NodeBackups
    from cloudgrpc.actions.database.recovery import Recovery
    from cloudgrpc.actions.database.restore_mode import RestoreMode
    from cloudgrpc.actions.database.timelines import Timelines
    from cloudgrpc.actions.replication.consistency import ConsistencyCheck, Finding
    from cloudgrpc.core.accounts.operators import Operator
    from cloudgrpc.meta.database.restore_mode import Reconciliation
    from cloudgrpc.meta.database.restoring import Restored

    Context = grpc.aio.ServicerContext[Any, Any]

SECRETS_APART = (
    "Backups don't include secrets, so restore the secrets folder or its settings separately. All users must sign in "
    "again, and named admin keys must be recreated. Anything revoked after the backup will be revoked again if a node "
    "has the change log (see ReviewRestoredAccess)."
)


@dataclass(kw_only=True)
class AdminCare:
    backups: Backups
    node_backups: NodeBackups
    recovery: Recovery
    timelines: Timelines
    checking: ConsistencyCheck
    restore_mode: RestoreMode
    moving: Moving

    async def CheckCluster(
        self, _request: pb.CheckClusterRequest, _operator: Operator, _context: Context
    ) -> AsyncIterator[pb.CheckClusterResponse]:
        async for finding in self.checking.run():
            yield _finding(finding)

    async def BackupMetadata(
        self, request: pb.BackupMetadataRequest, operator: Operator, _context: Context
    ) -> AsyncIterator[pb.BackupMetadataResponse]:
        async for piece in self.backups.make(operator, is_temporary=request.is_temporary):
            yield pb.BackupMetadataResponse(data=piece)

    async def ListNodeBackups(
        self, request: pb.ListNodeBackupsRequest, _operator: Operator
    ) -> pb.ListNodeBackupsResponse:
        """List the database backups stored on the nodes. With `make_first`, create a new backup first.

        `is_whole` means the nodes were told to keep every chunk that the backup's files need. Suspect nodes store
        backup pieces that no gateway wrote. Unreadable backups are newer ones that none of this gateway's keys can
        decrypt.
        """
        made_name = await self.node_backups.make() if request.make_first else ""
        found = await self.node_backups.find()
        listed = found.backups
        if made := found.by_name.get(made_name):
            # Scripts assume the first entry is the backup they just made, even though a busy server's log has already
            # moved on.
            listed = [one for one in listed if one.is_abandoned or one.position <= made.position]
        whole = await self.node_backups.intact(found)
        expiries = await self.timelines.expiries(found)
        backups = [
            pb.NodeBackupInfo(
                name=one.name,
                made_at=rfc3339(one.moment),
                size_bytes=one.size_bytes,
                node_ids=one.node_ids,
                is_whole=one.name in whole,
                gap_until=rfc3339(one.after_gap[-1].manifest.made_at) if one.after_gap else "",
                is_abandoned=one.is_abandoned or one.name in expiries,
                expires_at=rfc3339(expiries.get(one.name)),
            )
            for one in listed
        ]
        return pb.ListNodeBackupsResponse(
            success=True,
            backups=backups,
            nodes_missing=found.missing,
            unreadable=len(found.unreadable),
            nodes_suspect=found.suspects,
        )

    async def RestoreMetadata(
        self, first: pb.RestoreMetadataRequest, operator: Operator, messages: AsyncIterator[pb.RestoreMetadataRequest]
    ) -> pb.RestoreMetadataResponse:
        """Restore the database from a backup on the nodes or in the request stream. The server becomes read-only.

        With `is_later`, nothing is restored. Instead, the stream contains a backup that's newer than the restored one,
        and any links, shares and accounts that are inactive in that backup are deactivated here too.
        """
        if first.is_later:
            header, ended = await self.backups.apply_later(operator, _data(first, messages))
            return pb.RestoreMetadataResponse(
                success=True,
                message=(
                    f"Links, shares and accounts that were no longer active at {minute(header.made_at)} have been "
                    "deactivated."
                ),
                made_at=rfc3339(header.made_at),
                cluster_id=header.cluster_id,
                ended=pb.AccessCounts(**asdict(ended)),
            )
        if first.node_backup:
            restored = await self.recovery.restore(operator, first.node_backup, lost_ids=first.lost_node_ids)
        else:
            restored = await self.recovery.restore_file(operator, _data(first, messages))
        return _restored(restored)

    async def RestoreNewerState(
        self, _request: pb.RestoreNewerStateRequest, operator: Operator
    ) -> pb.RestoreNewerStateResponse:
        restored = await self.recovery.restore_newer_state(operator)
        return pb.RestoreNewerStateResponse(restored=_restored(restored))

    async def MoveDrive(self, request: pb.MoveDriveRequest, operator: Operator) -> pb.MoveDriveResponse:
        """Run one step of moving the cluster to another server.

        On the old server, "stop" makes the cluster read-only and saves a final backup to the nodes, and "cancel" undoes
        that. On the new server, "take_over" restores that backup.
        """
        name = ""
        if request.action == "stop":
            name = await self.moving.stop(operator)
            message = f"This server is now read-only. On the new server, run: cloudgrpc admin move --from {name}"
        elif request.action == "cancel":
            await self.moving.cancel(operator, force=request.force)
            message = "No move is in progress."
        elif request.action == "take_over":
            await self.recovery.restore(operator, request.backup, is_move=True)
            message = (
                "The cluster has moved to this server. It will stay read-only until you run: cloudgrpc admin reconcile "
                "--open"
            )
        else:
            raise InvalidField(field="action", reason="must be stop, cancel or take_over")
        return pb.MoveDriveResponse(success=True, message=message, backup=name)

    async def ReviewRestoredAccess(
        self, request: pb.ReviewRestoredAccessRequest, operator: Operator
    ) -> pb.ReviewRestoredAccessResponse:
        """List the links, shares and accounts that a restore brought back, and apply the admin's action to them."""
        selection = Selection(request.user, request.with_accounts)
        found = await self.backups.review(operator, selection, request.action, request.page_size, request.page_token)
        return pb.ReviewRestoredAccessResponse(
            success=True,
            backup_made_at=rfc3339(found.backup_made_at),
            changed=pb.AccessCounts(**asdict(found.changed)),
            working=pb.AccessCounts(**asdict(found.working)),
            suspended=pb.AccessCounts(**asdict(found.suspended)),
            entries=[pb.RestoredAccess(**asdict(one)) for one in found.page],
            next_page_token=found.next_page_token,
            revocations=found.revocations,
        )

    async def ReconcileCluster(
        self, request: pb.ReconcileClusterRequest, operator: Operator
    ) -> pb.ReconcileClusterResponse:
        """Report progress on checking nodes and payments after a restore. With `open`, also allow writes again.

        `force` allows writes even if some checks haven't finished.
        """
        await self.timelines.wait_for_first_check()
        # Replay what the change log recorded after the backup. An unreadable log is only an error when reopening the
        # server for writes without `force`.
        with suppress(*[] if request.open and not request.force else [BackupUnreadable]):
            await self.recovery.replay()
        found = await self.restore_mode.reconcile(operator, is_opening=request.open, force=request.force)
        # Read the latest generation from the nodes, and store the new generation on them once the server is writable.
        await self.moving.look()
        return pb.ReconcileClusterResponse(
            success=True,
            message=_state_message(found, is_open=request.open),
            is_open=request.open,
            restored_at=rfc3339(found.restored_at),
            backup_made_at=rfc3339(found.backup_made_at),
            nodes_waiting=found.nodes_waiting,
            chunks_lost=found.lost.chunks,
            files_lost=found.lost.files,
            files=found.lost.some,
            later_chunks=found.files_unknown,
            payments_waiting=found.payments_waiting,
            payments_unknown=found.payments_unknown,
            payments_attention=found.payments_attention,
            are_payments_unchecked=not found.is_compared,
            newer_state_at=rfc3339(found.newer_state_at),
            grace_s=self.restore_mode.grace_us // SECOND_US,
        )


async def _data(
    first: pb.RestoreMetadataRequest, others: AsyncIterator[pb.RestoreMetadataRequest]
) -> AsyncIterator[bytes]:
    yield first.data
    async for message in others:
        yield message.data


def _restored(restored: Restored) -> pb.RestoreMetadataResponse:
    return pb.RestoreMetadataResponse(
        success=True,
        message=f"The server was restored to {minute(restored.made_at)} and is now read-only. {SECRETS_APART}",
        made_at=rfc3339(restored.made_at),
        cluster_id=restored.cluster_id,
        rows=restored.rows,
    )


def _finding(finding: Finding) -> pb.CheckClusterResponse:
    message = pb.CheckClusterResponse(level=finding.level, subject=finding.subject, message=finding.message)
    if finding.summary is not None:
        message.summary.CopyFrom(pb.CheckSummary(**asdict(finding.summary)))
    return message


def _state_message(found: Reconciliation, *, is_open: bool) -> str:
    unknown_files = (
        f" {found.files_unknown} files on the nodes are newer than the backup:" if found.files_unknown else ""
    )
    if is_open:
        return "The server is accepting writes again." + (
            f"{unknown_files} they will be deleted after the grace period." if unknown_files else ""
        )
    progress = found.waiting() or "all checks are complete"
    return f"The server is read-only; {progress}." + (
        f"{unknown_files} they will be deleted if you reopen the server for writes." if unknown_files else ""
    )
