"""Store what S3 adds to a multipart upload: its bucket, key and metadata. An upload belongs to one access key."""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from cloudgrpc.core.s3 import metadata
from cloudgrpc.core.s3.completion import StoredPart
from cloudgrpc.core.s3.listing import ListedUpload
from cloudgrpc.errors import UploadUnknown
from cloudgrpc.gateway.meta.db import now, rows
from cloudgrpc.gateway.meta.encryption import sealing
from cloudgrpc.gateway.meta.files import tree
from cloudgrpc.gateway.meta.s3 import lookup, targets
from cloudgrpc.gateway.meta.s3.models import S3Upload
from cloudgrpc.gateway.meta.transfers import multipart
from cloudgrpc.gateway.meta.transfers.models import Upload
from cloudgrpc.gateway.meta.transfers.uploads import UploadRequest

if TYPE_CHECKING:
    from collections.abc import Callable

    from cloudgrpc.core.s3.metadata import ObjectMetadata
    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from cloudgrpc.gateway.meta.files.tree import DriveLimits
    from cloudgrpc.gateway.meta.s3.lookup import ObjectRequest
    from cloudgrpc.gateway.meta.s3.targets import ObjectTarget
    from cloudgrpc.gateway.meta.transfers.multipart import MultipartUpload
    from cloudgrpc.gateway.meta.transfers.uploads import UploadResult


@dataclass(frozen=True)
class ObjectUpload:
    upload: MultipartUpload
    metadata: ObjectMetadata

    def describe_parts(self) -> dict[int, StoredPart]:
        """Return the fully received parts by number, in order."""
        return {
            part.number: StoredPart(part.size_bytes, _decrypt(self.upload, part.s3_metadata))
            for part in self.upload.parts
        }


def begin(request: ObjectRequest, name: str, described: ObjectMetadata, lease_us: int, limits: DriveLimits) -> None:
    """Open an upload under a new name. Raises: see `targets.prepare` and `multipart.begin`."""
    target = targets.prepare(request, limits)
    upload_request = UploadRequest(request.caller, target.folder.entry_id, target.name, 0, "", "")
    multipart.begin(name, upload_request, lease_us, limits)
    _record(request, name, described)


def find(request: ObjectRequest, name: str, *, with_parts: bool = True) -> ObjectUpload:
    """Return an upload of this object, finished or not. Raises: S3Missing for the bucket, UploadUnknown."""
    lookup.find_bucket(request.caller, request.bucket)
    upload = multipart.find(request.caller, tree.replace_nul(name), with_parts=with_parts)
    row = S3Upload.get_or_none(S3Upload.upload == upload.upload_id)
    if row is None or (row.bucket, row.object_key) != (request.bucket, request.key):
        raise UploadUnknown(upload_id=name)
    return ObjectUpload(upload, _decrypt(upload, row.s3_metadata))


def list_open(caller: Caller, bucket: str) -> list[ListedUpload]:
    """Return the access key's unfinished uploads to a bucket. Raises: S3Missing."""
    lookup.find_bucket(caller, bucket)
    query = (
        S3Upload.select(S3Upload.object_key, S3Upload.name, Upload.created_at)
        .join(Upload)
        .where(Upload.actor_id == caller.account_id, Upload.key_id == tree.get_key_id(caller))
        .where(Upload.state == "open", Upload.lease_until_at > now(), S3Upload.bucket == bucket)
    )
    return [ListedUpload(*row) for row in rows(query)]


def finish(
    request: ObjectRequest,
    name: str,
    described: ObjectMetadata,
    limits: DriveLimits,
    commit: Callable[[UploadRequest], UploadResult],
) -> UploadResult:
    """Call `commit` with the file that has the upload's key now. Raises: see `targets.prepare` and `commit`."""
    result = commit(make_upload_request(targets.prepare(request, limits), described))
    # Committing replaces the upload's row, which deletes ours too.
    _record(request, name, described)
    return result


def make_upload_request(target: ObjectTarget, described: ObjectMetadata) -> UploadRequest:
    """Return the request for the joined parts. It's bound to the key, because `finish` checks the conditions itself."""
    write = replace(target.write, parent_id=target.folder.entry_id, expected_version=None)
    return write.to_request(0, target.describe_file(described.headers, described.encode))


def _record(request: ObjectRequest, name: str, described: ObjectMetadata) -> None:
    upload = multipart.find(request.caller, name)
    S3Upload.create(
        upload=upload.upload_id,
        name=name,
        bucket=request.bucket,
        object_key=request.key,
        s3_metadata=sealing.encrypt_digest(upload.seal, described.encode()),
    )


def _decrypt(upload: MultipartUpload, text: str) -> ObjectMetadata:
    return metadata.decode(upload.seal.decrypt_digest(text) if upload.seal and text else text)
