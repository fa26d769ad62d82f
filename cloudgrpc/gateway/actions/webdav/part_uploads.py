"""Assemble the parts uploaded by a sync app into a file at a path."""

from __future__ import annotations

from contextlib import suppress
from dataclasses import replace
from typing import TYPE_CHECKING

from cloudgrpc.core.transfers.checksums import Checksums
from cloudgrpc.core.transfers.multipart import is_complete
from cloudgrpc.core.webdav.conditions import NO_CONDITIONS
from cloudgrpc.errors import PartsMissing, QuotaExceeded, UploadUnknown
from cloudgrpc.gateway.meta.transfers.uploads import UploadRequest

if TYPE_CHECKING:
    from cloudgrpc.gateway.actions.transfers.multipart import MultipartUploads
    from cloudgrpc.gateway.actions.transfers.path_writer import IncomingFile
    from cloudgrpc.gateway.actions.webdav.path_uploads import PathUploads
    from cloudgrpc.gateway.meta.transfers.uploads import UploadResult
    from cloudgrpc.gateway.meta.webdav.path_lookup import DavRequest


class PartUploads:
    def __init__(self, multipart_uploads: MultipartUploads, paths: PathUploads) -> None:
        self.multipart_uploads = multipart_uploads
        self._paths = paths

    async def begin(self, name: str, request: DavRequest, size_bytes: int | None) -> None:
        """Open an upload if it isn't already open.

        Older apps only send the path at the end. Until then, the parts count against the caller's own quota or, if they
        don't fit, against the quota of a share that the caller can edit.

        Raises: see `PathUploads.resolve_target` and `MultipartUploads.begin`.
        """
        parent_id = (await self._paths.resolve_target(request)).parent_id if request.names else ""
        file_name = request.names[-1] if request.names else f"upload {name}"
        new_upload = UploadRequest(request.caller, parent_id, file_name, size_bytes or 0, "", "")
        try:
            await self.multipart_uploads.begin(name, new_upload)
        except QuotaExceeded:
            for share_id in () if request.names else await self._paths.list_writable_shares(request.caller):
                with suppress(QuotaExceeded):
                    return await self.multipart_uploads.begin(name, replace(new_upload, parent_id=share_id))
            raise

    async def finish(self, name: str, request: DavRequest, file: IncomingFile) -> tuple[UploadResult, bool]:
        """Assemble the parts into the file at the request's path. Return the result and whether the file is new.

        Raises: UploadUnknown, PartsMissing, and anything `PathUploads.resolve_target` or `MultipartUploads` raises.
        """
        upload = await self.multipart_uploads.find(request.caller, name)
        # The upload has already finished, so the first response was lost. Ignore the request's conditions, which
        # describe the file before the upload.
        if upload.answer:
            target = await self._paths.resolve_target(replace(request, conditions=NO_CONDITIONS))
            if target.parent_id != upload.answer.file_id:
                raise UploadUnknown(upload_id=name)
            return upload.answer, upload.answer.version == 1
        size_bytes = (upload.announced_bytes or None) if file.size_bytes is None else file.size_bytes
        if not is_complete(upload.parts, size_bytes):
            raise PartsMissing(name=request.names[-1])
        target = await self._paths.resolve_target(request)
        final_request = target.to_request(file.size_bytes or 0, file.details)
        checksums = Checksums(final_request.stated_checksums or (), defer_md5=final_request.defer_md5)
        content = await self.multipart_uploads.assemble(upload, upload.parts, final_request, checksums)
        # Look up the target again, because assembly can take a long time.
        target = await self._paths.resolve_target(request)
        final_request = target.to_request(file.size_bytes or 0, file.details)
        result = await self.multipart_uploads.finish(
            upload, upload.parts, content, lambda commit: commit(final_request)
        )
        return result, target.is_new
