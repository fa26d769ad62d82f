"""Serve HistoryService: the trash, previous versions, and the history of the user's files and account."""

from __future__ import annotations

import json
from typing import TYPE_CHECKING

from cloudgrpc.core.files.rewind_planner import RewindOptions
from cloudgrpc.core.units import format_rfc3339, parse_timestamp_us
from cloudgrpc.errors import InvalidField
from cloudgrpc.gateway.api.grpc.services import serializers
from cloudgrpc.gateway.api.grpc.services.notifications import NotificationRpcs
from cloudgrpc.gateway.meta.files.trash import RestoreTarget
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from cloudgrpc.gateway.actions.accounts.notification_lists import NotificationLists
    from cloudgrpc.gateway.actions.events.history import AccountHistory
    from cloudgrpc.gateway.actions.files.rewinds import Rewinds
    from cloudgrpc.gateway.actions.files.trash import Trash, TrashedEntry
    from cloudgrpc.gateway.actions.files.versions import FileVersions
    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from cloudgrpc.gateway.meta.events.history import HistoryEvent
    from cloudgrpc.gateway.meta.files.losses import Loss
    from cloudgrpc.gateway.meta.files.versions import ListedVersion


class HistoryService(NotificationRpcs):
    def __init__(
        self,
        trash: Trash,
        versions: FileVersions,
        history: AccountHistory,
        rewinds: Rewinds,
        notices: NotificationLists,
    ) -> None:
        self._notices = notices
        self._rewinds = rewinds
        self._trash = trash
        self._versions = versions
        self._history = history

    async def ListTrash(self, request: pb.ListTrashRequest, caller: Caller) -> pb.ListTrashResponse:
        if request.words and request.kept_only:
            raise InvalidField(field="words", reason="can't be combined with kept_only")
        if request.words:
            entries, token = await self._trash.search(caller, request.words, request.page_size, request.page_token)
        else:
            list_page = self._trash.list_kept if request.kept_only else self._trash.list
            entries, token = await list_page(caller, request.page_size, request.page_token)
        return pb.ListTrashResponse(
            success=True,
            entries=map(_serialize_trash_entry, entries),
            next_page_token=token,
            kept_only=request.kept_only,
        )

    async def RestoreFile(self, request: pb.RestoreFileRequest, caller: Caller) -> pb.RestoreFileResponse:
        folder_id = (
            serializers.parse_folder_id(request.target_folder_id) if request.HasField("target_folder_id") else None
        )
        target = RestoreTarget(folder_id, request.new_name, request.make_room, reveals=request.reveal)
        path = await self._trash.restore(caller, serializers.parse_file_id(request.file_id), target)
        return pb.RestoreFileResponse(success=True, message=f"Restored to {path}.", path=path)

    async def RestoreSince(self, request: pb.RestoreSinceRequest, caller: Caller) -> pb.RestoreSinceResponse:
        since = parse_timestamp_us(request.since, "since")
        result = await self._trash.restore_since(
            caller, since, request.key_id, kept_only=request.kept_only, reveals=request.reveal
        )
        return pb.RestoreSinceResponse(
            success=True,
            restored=result.entries,
            displaced=result.displaced,
            failed=result.failed,
            withheld=result.withheld,
        )

    async def PreviewRewind(self, request: pb.PreviewRewindRequest, caller: Caller) -> pb.PreviewRewindResponse:
        """Report what rewinding a folder to an earlier point in time would change, without changing anything.

        `reaches_others` means that a file or folder would reappear in a link or share.
        """
        target_at = parse_timestamp_us(request.moment, "moment") if request.moment else None
        preview = await self._rewinds.preview(
            caller, serializers.parse_folder_id(request.folder_id), target_at, _parse_options(request.options)
        )
        return pb.PreviewRewindResponse(
            success=True,
            folder_id=preview.job.folder_id,
            moment=format_rfc3339(preview.job.target_at),
            last_rewound_at=format_rfc3339(preview.last_began_at) if preview.last_began_at else "",
            last_rewound_path=preview.last_folder_path,
            counts=preview.counts,
            changes=[
                pb.RewindChange(
                    action=change.action, path=change.path, is_folder=change.is_folder, source=change.source
                )
                for change in preview.changes
            ],
            amounts={
                action: pb.RewindAmount(files=amount.file_count, bytes=amount.size_bytes)
                for action, amount in preview.amounts.items()
            },
            reaches_others=preview.reaches_others,
            options=request.options,
            rewind_id=preview.rewind_id,
            received_paths=preview.received_paths,
            change_token=preview.change_token,
        )

    async def Rewind(self, request: pb.RewindRequest, caller: Caller) -> pb.RewindResponse:
        if request.rewind_id:
            outcome = await self._rewinds.resume(caller, request.rewind_id)
        else:
            folder_id = serializers.parse_folder_id(request.folder_id)
            target_at = parse_timestamp_us(request.moment, "moment")
            outcome = await self._rewinds.rewind(
                caller, folder_id, target_at, _parse_options(request.options), request.if_match
            )
        return pb.RewindResponse(
            success=True, left=outcome.left_count, is_finished=outcome.is_finished, rewind_id=outcome.rewind_id
        )

    async def DismissMassChange(
        self, request: pb.DismissMassChangeRequest, caller: Caller
    ) -> pb.DismissMassChangeResponse:
        await self._rewinds.dismiss(caller, request.key_id)
        return pb.DismissMassChangeResponse(success=True)

    async def PreviewDeletion(self, request: pb.PreviewDeletionRequest, caller: Caller) -> pb.PreviewDeletionResponse:
        has_versions = request.HasField("older_versions_of")
        if bool(request.file_ids) + request.trash + has_versions != 1:
            raise InvalidField(field="file_ids", reason="set exactly one of file_ids, trash and older_versions_of")
        if request.trash:
            losses = [await self._trash.preview_empty(caller)]
        elif has_versions:
            entry_id = serializers.parse_folder_id(request.older_versions_of)
            losses = [await self._versions.preview_delete_older(caller, entry_id)]
        else:
            entry_ids = [serializers.parse_file_id(file_id) for file_id in request.file_ids]
            losses = list(await self._trash.preview_purge(caller, entry_ids))
        return pb.PreviewDeletionResponse(success=True, losses=map(_serialize_loss, losses))

    async def EmptyTrash(self, request: pb.EmptyTrashRequest, caller: Caller) -> pb.EmptyTrashResponse:
        emptied = await self._trash.empty(caller, request.if_match)
        return pb.EmptyTrashResponse(
            success=True, message="The trash is empty.", entries=emptied.entries, bytes=emptied.size_bytes
        )

    async def ListVersions(self, request: pb.ListVersionsRequest, caller: Caller) -> pb.ListVersionsResponse:
        versions, token = await self._versions.list(
            caller, serializers.parse_file_id(request.file_id), request.page_size, request.page_token
        )
        return pb.ListVersionsResponse(
            success=True, versions=map(_serialize_version_entry, versions), next_page_token=token
        )

    async def RestoreVersion(self, request: pb.RestoreVersionRequest, caller: Caller) -> pb.RestoreVersionResponse:
        version = await self._versions.restore(
            caller,
            serializers.parse_file_id(request.file_id),
            request.version,
            serializers.expected_version(request),
            reveals=request.reveal,
        )
        return pb.RestoreVersionResponse(
            success=True,
            message=f"Version {request.version} was restored as version {version}.",
            version=version,
        )

    async def DeleteVersion(self, request: pb.DeleteVersionRequest, caller: Caller) -> pb.DeleteVersionResponse:
        await self._versions.delete(
            caller, serializers.parse_file_id(request.file_id), request.version, request.if_match
        )
        return pb.DeleteVersionResponse(success=True, message=f"Version {request.version} was permanently deleted.")

    async def DeleteOlderVersions(
        self, request: pb.DeleteOlderVersionsRequest, caller: Caller
    ) -> pb.DeleteOlderVersionsResponse:
        deleted = await self._versions.delete_previous(
            caller, serializers.parse_folder_id(request.file_id), request.if_match
        )
        return pb.DeleteOlderVersionsResponse(success=True, versions=deleted.versions, bytes=deleted.freed_bytes)

    async def ListHistory(self, request: pb.ListHistoryRequest, caller: Caller) -> pb.ListHistoryResponse:
        folder_id = serializers.parse_folder_id(request.folder_id)
        events, token = await self._history.list_events(caller, request.page_size, request.page_token, folder_id)
        return pb.ListHistoryResponse(
            success=True, entries=map(_serialize_history_entry, events), next_page_token=token
        )


def _parse_options(options: pb.RewindOptions) -> RewindOptions:
    return RewindOptions(reveals=options.reveal, trashes_photos=options.trash_photos)


def _serialize_trash_entry(entry: TrashedEntry) -> pb.TrashEntry:
    trashed = entry.trashed
    return pb.TrashEntry(
        file_id=trashed.entry_id,
        name=trashed.name,
        is_folder=trashed.is_folder,
        path=trashed.path,
        deleted_at=format_rfc3339(trashed.trashed_at),
        ends_at=format_rfc3339(entry.ends_at),
        file_size=trashed.size_bytes,
        owner_email=trashed.owner_email,
        owner_name=trashed.owner_name,
        deleted_by_email=trashed.deleted_by_email,
        deleted_by_name=trashed.deleted_by_name,
        is_by_removed_account=trashed.is_by_removed_account,
        change_token=trashed.change_token,
        is_replaced=trashed.is_replaced,
        deleted_with_id=trashed.deleted_with_id,
    )


def _serialize_loss(loss: Loss) -> pb.Loss:
    return pb.Loss(
        file_id=loss.entry_id,
        change_token=loss.change_token,
        bytes=loss.size_bytes,
        files=loss.file_count,
        folders=loss.folder_count,
        versions=loss.version_count,
        kept_items=loss.kept_count,
    )


def _serialize_version_entry(version: ListedVersion) -> pb.VersionEntry:
    """Serialize one version of a file.

    An extra version is kept beyond the version limit while there is free storage, and doesn't count towards the quota.
    An unpublished version has never been visible through a link or share of the file, but would be if it were restored.
    """
    return pb.VersionEntry(
        version=version.version,
        file_size=version.size_bytes,
        mime_type=version.mime_type,
        checksum=version.digest,
        created_at=format_rfc3339(version.created_at),
        made_by_email=version.made_by,
        made_by_name=version.made_by_name,
        is_by_removed_account=version.is_by_removed_account,
        is_newest=version.is_newest,
        is_extra=version.is_extra,
        is_unpublished=version.is_unpublished,
        change_token=version.change_token,
        attributes=serializers.serialize_file_attributes(version.attributes),
    )


def _serialize_history_entry(event: HistoryEvent) -> pb.HistoryEntry:
    details = json.dumps(event.details, ensure_ascii=False)
    return pb.HistoryEntry(
        event_type=event.kind,
        timestamp=format_rfc3339(event.at),
        message=event.message,
        details=details,
        coded=pb.Coded(code=event.code, facts=details) if event.code else None,
        by_email=event.by_email,
        by_name=event.by_name,
        is_by_removed_account=event.is_by_removed_account,
    )
