"""Convert batches of small files, and each file's outcome, to and from protobuf messages."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.common.network import rpc
from cloudgrpc.errors import CloudError, InvalidField, UploadSizeWrong
from cloudgrpc.gateway.actions.transfers.small_uploads import SmallFile
from cloudgrpc.gateway.api.grpc.services import serializers, upload_stream
from cloudgrpc.gateway.meta.db_errors import hide_connection_details
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from cloudgrpc.gateway.meta.files.descriptions import File
    from cloudgrpc.gateway.meta.transfers.uploads import UploadResult


def check_batch(request: pb.UploadFilesRequest) -> None:
    """Check the limits for the whole batch. Raises: InvalidField, in which case no file is stored."""
    if not 1 <= len(request.files) <= rpc.BATCH_FILES:
        raise InvalidField(field="files", reason=f"must contain between 1 and {rpc.BATCH_FILES} items")
    if sum(len(file.content) for file in request.files) > rpc.BATCH_BYTES:
        raise InvalidField(field="files", reason=f"must contain at most {rpc.BATCH_BYTES} bytes of content in total")
    request_ids = [file.metadata.request_id for file in request.files if file.metadata.request_id]
    if len(set(request_ids)) < len(request_ids):
        raise InvalidField(field="files", reason="must not contain duplicate request_id values")


def parse_file(caller: Caller, file: pb.SmallFile) -> SmallFile | CloudError:
    """Return the file to store, or the error to reject it with."""
    try:
        request = upload_stream.parse_request(caller, file.metadata)
        if len(file.content) > rpc.SMALL_FILE_BYTES:
            reason = f"must be at most {rpc.SMALL_FILE_BYTES} bytes; use UploadFile for larger files"
            raise InvalidField(field="content", reason=reason)
        if request.size_bytes != len(file.content):
            raise UploadSizeWrong(announced=request.size_bytes, received=len(file.content))
    except CloudError as error:
        return error
    return SmallFile(request, file.content)


def file_ids(request: pb.DownloadFilesRequest) -> list[str]:
    """Return the IDs of the files to download. Raises: InvalidField, Missing."""
    if not 1 <= len(request.file_ids) <= rpc.BATCH_FILES:
        raise InvalidField(field="file_ids", reason=f"must contain between 1 and {rpc.BATCH_FILES} items")
    return [serializers.parse_file_id(text) for text in request.file_ids]


def serialize_downloaded_file(file: File, content: bytes) -> pb.DownloadedFile:
    return pb.DownloadedFile(
        file_id=file.file_id, info=serializers.serialize_file_info(file, 0, len(content)), content=content
    )


def serialize_upload_outcome(result: UploadResult | CloudError) -> pb.UploadOutcome:
    if isinstance(result, CloudError):
        error = hide_connection_details(result)
        return pb.UploadOutcome(
            error_code=error.code, status=error.status, message=rpc.short(str(error)), facts=rpc.encode_facts(error)
        )
    return pb.UploadOutcome(
        file_id=result.file_id,
        chunks_stored=result.chunks_stored,
        checksum=result.digest,
        version=result.version,
        dropped_versions=result.dropped_versions,
    )
