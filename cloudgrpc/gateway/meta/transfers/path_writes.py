"""Describe a write at a path, once WebDAV or S3 has resolved the path and checked the request's conditions."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.gateway.meta.transfers.uploads import UploadRequest

if TYPE_CHECKING:
    from collections.abc import Callable

    from cloudgrpc.core.files.attributes import FileAttributes
    from cloudgrpc.core.transfers.checksums import DeclaredChecksums
    from cloudgrpc.core.transfers.write_rules import WriteRules
    from cloudgrpc.gateway.meta.accounts.accounts import Caller


@dataclass(frozen=True)
class FileDetails:
    """What a client says about a file that it writes."""

    mime_type: str
    attributes: FileAttributes
    stated_checksums: DeclaredChecksums | None = None
    # See `UploadRequest`.
    get_s3_metadata: Callable[[], str] = str


@dataclass(frozen=True)
class PathWrite:
    caller: Caller
    # The ID of the parent folder, or of the file to replace.
    parent_id: str
    name: str
    drive_id: str
    is_new: bool
    rules: WriteRules
    # See `UploadRequest` for this field and the next.
    expected_version: int | None = None
    defer_md5: bool = False
    # Whether the client should be rejected before it sends the content, even if that's slower for small files.
    needs_early_rejection: bool = False

    def to_request(self, size_bytes: int, details: FileDetails) -> UploadRequest:
        return UploadRequest(
            principal=self.caller,
            parent_id=self.parent_id,
            name=self.name,
            size_bytes=size_bytes,
            mime_type=details.mime_type,
            request_id="",
            expected_version=self.expected_version,
            attributes=details.attributes,
            only_if_changed=not self.rules.always_adds_version,
            stated_checksums=details.stated_checksums,
            defer_md5=self.defer_md5,
            get_s3_metadata=details.get_s3_metadata,
            rules=self.rules,
        )
