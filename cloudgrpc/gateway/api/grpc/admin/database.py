"""Serve AdminService's RPCs for the metadata: check, backup, restore, reconcile."""

from __future__ import annotations

from contextlib import aclosing
from dataclasses import asdict, dataclass
from typing import TYPE_CHECKING, Any

from cloudgrpc.base.deployment import format_command
from cloudgrpc.core.clock import SECOND_US
from cloudgrpc.core.units import format_minute, format_rfc3339
from cloudgrpc.errors import BackupUnreadable, InvalidField
from cloudgrpc.gateway.meta.backups.restored_access import AccessSelection
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from collections.abc import AsyncIterator

    import grpc

    from cloudgrpc.core.accounts.admin_roles import AdminIdentity
    from cloudgrpc.gateway.actions.backups.backups import Backups
    from cloudgrpc.gateway.actions.backups.node_backups import NodeBackups
    from cloudgrpc.gateway.actions.backups.other_timelines import OtherTimelines, TimelineReport
    from cloudgrpc.gateway.actions.backups.recovery import ClusterRecovery
    from cloudgrpc.gateway.actions.backups.restore_mode import RestoreMode
    from cloudgrpc.gateway.actions.backups.server_move import ServerMove
    from cloudgrpc.gateway.actions.backups.timelines import Timelines
    from cloudgrpc.gateway.actions.export.exports import Exports
    from cloudgrpc.gateway.actions.export.file_recovery import DriveRecovery, FileRecovery
    from cloudgrpc.gateway.actions.replication.consistency import ConsistencyCheck, ConsistencyFinding
    from cloudgrpc.gateway.meta.backups.restore_mode import Reconciliation
    from cloudgrpc.gateway.meta.backups.restoring import BackupRestoreResult

    Context = grpc.aio.ServicerContext[Any, Any]

RESTORE_CAVEATS = (
    "Backups don't include secrets, so restore the secrets folder or its settings separately. All users must sign in "
    "again, and named admin keys must be recreated. Anything revoked after the backup will be revoked again if a node "
    "has the change log (see ReviewRestoredAccess)."
)


@dataclass(kw_only=True)
class AdminDatabase:
    backups: Backups
    node_backups: NodeBackups
    recovery: ClusterRecovery
    timelines: Timelines
    other_timelines: OtherTimelines
    file_recovery: FileRecovery
    exports: Exports
    checking: ConsistencyCheck
    restore_mode: RestoreMode
    server_move: ServerMove

    async def CheckCluster(
        self, _request: pb.CheckClusterRequest, _admin: AdminIdentity, _context: Context
    ) -> AsyncIterator[pb.CheckClusterResponse]:
        async for finding in self.checking.run():
            yield _serialize_finding(finding)

    async def BackupMetadata(
        self, request: pb.BackupMetadataRequest, admin: AdminIdentity, _context: Context
    ) -> AsyncIterator[pb.BackupMetadataResponse]:
        if request.restore_point:
            pieces = self.exports.read_restore_point(request.proof, request.restore_point)
        else:
            pieces = self.backups.create(admin, is_temporary=request.is_temporary)
        async for piece in pieces:
            yield pb.BackupMetadataResponse(data=piece)

    async def ListNodeBackups(
        self, request: pb.ListNodeBackupsRequest, _admin: AdminIdentity
    ) -> pb.ListNodeBackupsResponse:
        """List the database backups stored on the nodes. With `make_first`, create a new backup first.

        `is_whole` means the nodes were told to keep every chunk that the backup's files need. Suspect nodes store
        backup pieces that no gateway wrote. Unreadable backups are newer ones that none of this gateway's keys can
        decrypt.
        """
        created_name = await self.node_backups.create() if request.make_first else ""
        listing = await self.node_backups.find()
        listed = listing.backups
        if created := listing.by_name.get(created_name):
            # Scripts assume that the first entry is the backup they just made. On a busy server, the change log may
            # already contain newer restore points, so leave those out.
            listed = [backup for backup in listed if backup.is_abandoned or backup.position <= created.position]
        intact_names = await self.node_backups.list_intact(listing)
        reports = await self.other_timelines.report(listing) if request.compare_files else []
        undecided = await self.timelines.get_undecided(listing)
        expiries = await self.timelines.get_expiries(listing)
        backups = [
            pb.NodeBackupInfo(
                name=backup.name,
                made_at=format_rfc3339(backup.moment),
                size_bytes=backup.size_bytes,
                node_ids=backup.node_ids,
                is_whole=backup.name in intact_names,
                gap_until=format_rfc3339(backup.after_gap[-1].manifest.made_at) if backup.after_gap else "",
                is_abandoned=(backup.is_abandoned and undecided is None) or backup.name in expiries,
                is_undecided=backup.name in (undecided or ()) and backup.name not in expiries,
                expires_at=format_rfc3339(expiries.get(backup.name)),
            )
            for backup in listed
        ]
        return pb.ListNodeBackupsResponse(
            success=True,
            backups=backups,
            nodes_missing=listing.missing,
            unreadable=len(listing.unreadable),
            nodes_suspect=listing.suspects,
            timelines=map(_serialize_timeline, reports),
        )

    async def RecoverFiles(
        self, request: pb.RecoverFilesRequest, admin: AdminIdentity, _context: Context
    ) -> AsyncIterator[pb.RecoverFilesResponse]:
        if request.give_up:
            await self.file_recovery.give_up(request.timeline, admin.name)
            yield pb.RecoverFilesResponse()
            return
        async with aclosing(self.file_recovery.recover(request.timeline, admin.name)) as progress:
            async for drives in progress:
                yield pb.RecoverFilesResponse(drives=map(_serialize_drive, drives))

    async def RestoreMetadata(
        self,
        first: pb.RestoreMetadataRequest,
        admin: AdminIdentity,
        messages: AsyncIterator[pb.RestoreMetadataRequest],
    ) -> pb.RestoreMetadataResponse:
        """Restore the database from a backup on the nodes or in the request stream. The server becomes read-only.

        With `is_later`, nothing is restored. Instead, the stream contains a backup that's newer than the restored one,
        and any links, shares and accounts that are inactive in that backup are deactivated here too.
        """
        if first.is_later:
            header, deactivated = await self.backups.apply_later(admin, _stream_data(first, messages))
            return pb.RestoreMetadataResponse(
                success=True,
                message=(
                    f"Links, shares and accounts that were no longer active at {format_minute(header.made_at)} have "
                    "been deactivated."
                ),
                made_at=format_rfc3339(header.made_at),
                cluster_id=header.cluster_id,
                ended=pb.AccessCounts(**asdict(deactivated)),
            )
        if first.node_backup:
            restored = await self.recovery.restore(admin, first.node_backup, lost_ids=first.lost_node_ids)
        else:
            restored = await self.recovery.restore_file(admin, _stream_data(first, messages))
        return _restore_response(restored)

    async def RestoreNewerState(
        self, request: pb.RestoreNewerStateRequest, admin: AdminIdentity
    ) -> pb.RestoreNewerStateResponse:
        restored = await self.recovery.restore_newer_state(admin, request.lost_node_ids)
        return pb.RestoreNewerStateResponse(restored=_restore_response(restored))

    async def MoveDrive(self, request: pb.MoveDriveRequest, admin: AdminIdentity) -> pb.MoveDriveResponse:
        """Run one step of moving the cluster to another server.

        On the old server, "stop" makes the cluster read-only and saves a final backup to the nodes, and "cancel" undoes
        that. On the new server, "take_over" restores that backup.
        """
        name = ""
        if request.action == "stop":
            name = await self.server_move.stop(admin)
            message = (
                f"This server is now read-only. On the new server, run: {format_command('admin move --from', name)}"
            )
        elif request.action == "cancel":
            former_state = await self.server_move.cancel(admin, force=request.force)
            self.timelines.copy_requested.set()
            message = {
                "open": "No move is in progress.",
                "moving": "The move was cancelled, and this server is accepting changes again.",
                "replaced": (
                    "This server is accepting changes again. Keep the other server shut down. Any files that were "
                    "saved on it will be copied to a Recovered folder in each owner's drive."
                ),
            }[former_state]
        elif request.action == "take_over":
            await self.recovery.restore(admin, request.backup, is_move=True)
            message = (
                "The cluster has moved to this server. It will stay read-only until you run: "
                f"{format_command('admin reconcile --open')}"
            )
        else:
            raise InvalidField(field="action", reason="must be stop, cancel or take_over")
        return pb.MoveDriveResponse(success=True, message=message, backup=name)

    async def ReviewRestoredAccess(
        self, request: pb.ReviewRestoredAccessRequest, admin: AdminIdentity
    ) -> pb.ReviewRestoredAccessResponse:
        """List the links, shares and accounts that a restore brought back, and apply the admin's action to them."""
        selection = AccessSelection(request.user, request.with_accounts)
        review = await self.backups.review(admin, selection, request.action, request.page_size, request.page_token)
        return pb.ReviewRestoredAccessResponse(
            success=True,
            backup_made_at=format_rfc3339(review.backup_made_at),
            changed=pb.AccessCounts(**asdict(review.changed)),
            working=pb.AccessCounts(**asdict(review.working)),
            suspended=pb.AccessCounts(**asdict(review.suspended)),
            entries=[pb.RestoredAccess(**asdict(entry)) for entry in review.page],
            next_page_token=review.next_page_token,
            revocations=review.revocations,
        )

    async def ReconcileCluster(
        self, request: pb.ReconcileClusterRequest, admin: AdminIdentity
    ) -> pb.ReconcileClusterResponse:
        """Report progress on checking nodes and payments after a restore. With `open`, also allow writes again.

        `force` allows writes even if some checks haven't finished.
        """
        await self.timelines.wait_for_first_check()
        # Replay what the change log recorded after the backup. An unreadable log is only an error when reopening the
        # server for writes without `force`.
        has_unreadable_changes = False
        try:
            await self.recovery.replay()
        except BackupUnreadable:
            if request.open and not request.force:
                raise
            has_unreadable_changes = True
        result = await self.restore_mode.reconcile(admin, is_opening=request.open, force=request.force)
        # Each server stores its generation number on the nodes, so that it can detect a takeover by another server.
        # Read the latest generation from them, and store the new one once this server is writable.
        await self.server_move.check_marks()
        if request.open:
            self.timelines.copy_requested.set()
        return pb.ReconcileClusterResponse(
            success=True,
            message=_format_state_message(result, is_open=request.open),
            is_open=request.open,
            restored_at=format_rfc3339(result.restored_at),
            backup_made_at=format_rfc3339(result.backup_made_at),
            nodes_waiting=result.nodes_waiting,
            chunks_lost=result.lost.chunks,
            files_lost=result.lost.files,
            files=result.lost.some,
            later_chunks=result.files_unknown,
            payments_waiting=result.payments_waiting,
            payments_unknown=result.payments_unknown,
            payments_attention=result.payments_attention,
            are_payments_unchecked=not result.is_compared,
            newer_state_at=format_rfc3339(result.newer_state_at),
            grace_s=self.restore_mode.grace_us // SECOND_US,
            has_unreadable_changes=has_unreadable_changes,
            is_checking=not request.open and await self.recovery.is_checking(result),
        )


async def _stream_data(
    first: pb.RestoreMetadataRequest, others: AsyncIterator[pb.RestoreMetadataRequest]
) -> AsyncIterator[bytes]:
    yield first.data
    async for message in others:
        yield message.data


def _restore_response(restored: BackupRestoreResult) -> pb.RestoreMetadataResponse:
    return pb.RestoreMetadataResponse(
        success=True,
        message=f"The server was restored to {format_minute(restored.made_at)} and is now read-only. {RESTORE_CAVEATS}",
        made_at=format_rfc3339(restored.made_at),
        cluster_id=restored.cluster_id,
        rows=restored.rows,
        keys_revoked=not restored.has_keys,
    )


def _serialize_drive(drive: DriveRecovery) -> pb.RecoveredDrive:
    return pb.RecoveredDrive(
        email=drive.email, files_recovered=drive.files_recovered, files_left=drive.files_left, error=drive.error
    )


def _serialize_timeline(report: TimelineReport) -> pb.TimelineInfo:
    difference = report.difference
    return pb.TimelineInfo(
        name=difference.name,
        made_at=format_rfc3339(difference.made_at),
        expires_at=format_rfc3339(report.expires_at),
        files_only_there=sum(difference.files_by_owner.values()),
        files_only_here=difference.files_only_here,
        files_by_owner=difference.files_by_owner,
        is_partial=difference.is_partial,
        is_alternative=report.is_alternative,
        nodes_missing=report.nodes_missing,
        revokes_keys=report.revokes_keys,
        is_kept=report.is_kept,
        files_copied=report.copied_count,
    )


def _serialize_finding(finding: ConsistencyFinding) -> pb.CheckClusterResponse:
    message = pb.CheckClusterResponse(level=finding.level, subject=finding.subject, message=finding.message)
    if finding.summary is not None:
        message.summary.CopyFrom(pb.CheckSummary(**asdict(finding.summary)))
    return message


def _format_state_message(result: Reconciliation, *, is_open: bool) -> str:
    if is_open:
        message = "The server is accepting writes again."
    else:
        message = f"The server is read-only; {result.describe_pending() or 'all checks are complete'}."
    if result.files_unknown and not result.newer_state_at:
        message += (
            f" {result.files_unknown} files on the nodes are newer than the backup. Any that the change log doesn't "
            "list will be deleted after the grace period."
        )
    return message
