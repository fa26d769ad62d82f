"""Serve UploadService: resumable uploads, and deduplication of content that doesn't need to be sent."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

from cloudgrpc.core.transfers.chunking import CHUNK_BYTES
from cloudgrpc.core.units import format_rfc3339
from cloudgrpc.errors import InvalidField, UploadUnknown
from cloudgrpc.gateway.api.grpc.services import serializers, upload_stream
from cloudgrpc.gateway.meta.transfers.deduplication import RequestedContent
from cloudgrpc.gateway.meta.transfers.originals import BackedUpFile, DeviceFile
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from collections.abc import Sized

    from cloudgrpc.gateway.actions.transfers.deduplication import Deduplication
    from cloudgrpc.gateway.actions.transfers.upload_sessions import UploadSessions
    from cloudgrpc.gateway.api.grpc.services.upload_stream import MessageStream
    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from cloudgrpc.gateway.meta.transfers.upload_sessions import Session

MAX_FINGERPRINT_BYTES = 128

# The maximum number of files per request.
MAX_FILES = 500

CHECKSUM = re.compile(r"(blake3:[0-9a-f]{64})?\Z")


class UploadService:
    def __init__(self, sessions: UploadSessions, deduplication: Deduplication) -> None:
        self._deduplication = deduplication
        self._sessions = sessions

    async def BeginUpload(self, request: pb.BeginUploadRequest, caller: Caller) -> pb.BeginUploadResponse:
        upload_request = upload_stream.parse_request(caller, request.metadata)
        session = await self._sessions.begin(upload_request, parse_fingerprint(request.fingerprint))
        return pb.BeginUploadResponse(success=True, upload=_serialize_upload_status(session))

    async def PutChunks(
        self, header: pb.PutChunksHeader, caller: Caller, messages: MessageStream
    ) -> pb.PutChunksResponse:
        upload_id = parse_upload_id(header.upload_id)
        stored = await self._sessions.put(caller, upload_id, header.first, header.count, messages.data)
        return pb.PutChunksResponse(success=True, chunks_stored=stored)

    async def GetUpload(self, request: pb.GetUploadRequest, caller: Caller) -> pb.GetUploadResponse:
        session = await self._sessions.find(caller, parse_upload_id(request.upload_id))
        return pb.GetUploadResponse(success=True, upload=_serialize_upload_status(session))

    async def ListUploads(self, request: pb.ListUploadsRequest, caller: Caller) -> pb.ListUploadsResponse:
        page, token = await self._sessions.list(
            caller, request.page_size, request.page_token, whole_drive=request.whole_drive
        )
        return pb.ListUploadsResponse(success=True, uploads=map(_serialize_upload_status, page), next_page_token=token)

    async def FinishUpload(self, request: pb.FinishUploadRequest, caller: Caller) -> pb.FinishUploadResponse:
        """Turn an upload into a new version of its file, once all its chunks are stored.

        If `chunk_ids_digest` matches the upload's chunks, the gateway accepts `checksum` without reading the content
        back.
        """
        upload_id = parse_upload_id(request.upload_id)
        checksum = _check_checksum(request.checksum)
        expected_version = serializers.expected_version(request)
        attributes = serializers.parse_attributes(request)
        result = await self._sessions.finish(
            caller, upload_id, checksum, expected_version, attributes, chunk_ids_digest=request.chunk_ids_digest
        )
        return pb.FinishUploadResponse(
            success=True,
            message="Upload complete.",
            file_id=result.file_id,
            chunks_stored=result.chunks_stored,
            checksum=result.digest,
            version=result.version,
            dropped_versions=result.dropped_versions,
        )

    async def CancelUpload(self, request: pb.CancelUploadRequest, caller: Caller) -> pb.CancelUploadResponse:
        await self._sessions.cancel(caller, parse_upload_id(request.upload_id))
        return pb.CancelUploadResponse(success=True, message="Upload cancelled.")

    async def FindContents(self, request: pb.FindContentsRequest, caller: Caller) -> pb.FindContentsResponse:
        _check_count(request.contents, "contents")
        requested = [
            RequestedContent(
                _check_size(item.size),
                item.modified_ns if item.HasField("modified_ns") else None,
                _check_checksum(item.checksum),
            )
            for item in request.contents
        ]
        return pb.FindContentsResponse(success=True, found=await self._deduplication.find(caller, requested))

    async def CopyContent(self, request: pb.CopyContentRequest, caller: Caller) -> pb.CopyContentResponse:
        if not _check_checksum(request.checksum):
            raise InvalidField(field="checksum", reason="must not be empty")
        result = await self._deduplication.copy(upload_stream.parse_request(caller, request.metadata), request.checksum)
        if result is None:
            return pb.CopyContentResponse(success=True)
        return pb.CopyContentResponse(
            success=True, file_id=result.file_id, version=result.version, dropped_versions=result.dropped_versions
        )

    async def CheckBackup(self, request: pb.CheckBackupRequest, caller: Caller) -> pb.CheckBackupResponse:
        """Report whether the server has each of a device's files and, with `with_durability`, if it's durable.

        `is_durable` is left empty if no file can currently be durable, because there are too few copies, there is no
        remote node, or the master key hasn't been saved.
        """
        _check_count(request.files, "files")
        required = await self._deduplication.get_durability_requirement() if request.with_durability else None
        results = await self._deduplication.check_backup(
            caller, [_parse_device_file(item) for item in request.files], required
        )
        return pb.CheckBackupResponse(
            success=True,
            states=[item.state.name.lower() for item in results],
            is_durable=[item.is_durable for item in results] if required else [],
            file_ids=[item.file_id for item in results] if request.with_file_ids else [],
            obstacles=await self._deduplication.find_obstacles() if request.with_durability else [],
        )

    async def RecordBackup(self, request: pb.RecordBackupRequest, caller: Caller) -> pb.RecordBackupResponse:
        _check_count(request.files, "files")
        backed_up_files = [
            BackedUpFile(_parse_device_file(item.file), item.file_id, item.version) for item in request.files
        ]
        await self._deduplication.record_backup(caller, backed_up_files)
        return pb.RecordBackupResponse(success=True)


def _serialize_upload_status(session: Session) -> pb.UploadStatus:
    return pb.UploadStatus(
        upload_id=session.upload_id,
        filename=session.name,
        parent_folder_id=session.parent_id,
        file_size=session.size_bytes,
        fingerprint=session.fingerprint,
        chunk_bytes=CHUNK_BYTES,
        stored=[pb.ChunkSpan(first=span.first, count=span.count) for span in session.stored],
        stored_bytes=session.stored_bytes,
        created_at=format_rfc3339(session.created_at),
        ends_at="" if session.answer else format_rfc3339(session.ends_at),
        file_id=session.answer.file_id if session.answer else "",
        sender_email=session.origin.sender_email,
        is_through_link=session.origin.is_through_link,
        is_single_stream=session.origin.is_single_stream,
        is_in_other_drive=session.origin.is_in_other_drive,
    )


def parse_upload_id(text: str) -> str:
    """Validate and return an upload ID. Raises: UploadUnknown."""
    if not serializers.ENTRY_ID.match(text):
        raise UploadUnknown(upload_id=text)
    return text


def parse_fingerprint(text: str) -> str:
    """Validate the fingerprint a client gives a file to find its upload again. Raises: InvalidField."""
    if len(text.encode()) > MAX_FINGERPRINT_BYTES or not text.isprintable():
        raise InvalidField(
            field="fingerprint", reason=f"must be printable text of at most {MAX_FINGERPRINT_BYTES} bytes"
        )
    return text


def _parse_device_file(file: pb.DeviceFile) -> DeviceFile:
    if not 0 < len(file.mark.encode()) <= MAX_FINGERPRINT_BYTES or not file.mark.isprintable():
        raise InvalidField(field="mark", reason=f"must be printable text of 1 to {MAX_FINGERPRINT_BYTES} bytes")
    return DeviceFile(file.mark, _check_size(file.size), _check_checksum(file.checksum))


def _check_count(files: Sized, field: str) -> None:
    if len(files) > MAX_FILES:
        raise InvalidField(field=field, reason=f"must contain at most {MAX_FILES} items")


def _check_size(size_bytes: int) -> int:
    if size_bytes < 0:
        raise InvalidField(field="size", reason="must not be negative")
    return size_bytes


def _check_checksum(text: str) -> str:
    if not CHECKSUM.match(text):
        raise InvalidField(field="checksum", reason='must be "blake3:" followed by 64 hexadecimal digits')
    return text
