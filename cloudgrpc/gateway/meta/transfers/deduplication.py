"""Commit an upload without transferring any data, if the uploader's own drive already has the content.

The upload begins and commits like any other, but its version shares the chunks and data key of an existing version.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.encryption import sealing
from cloudgrpc.gateway.meta.files import tree
from cloudgrpc.gateway.meta.files.contents import VersionFinder
from cloudgrpc.gateway.meta.files.models import IS_CONTENT, Extent
from cloudgrpc.gateway.meta.models import new_id
from cloudgrpc.gateway.meta.prepared import update_row
from cloudgrpc.gateway.meta.transfers import upload_commit, upload_start
from cloudgrpc.gateway.meta.transfers.models import Upload
from cloudgrpc.gateway.meta.transfers.uploads import StoredChunk, StoredUpload, UploadResult, unwrap_single

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from peewee import ModelSelect

    from cloudgrpc.gateway.meta.files.contents import CandidateVersion
    from cloudgrpc.gateway.meta.files.tree import DriveLimits, Principal
    from cloudgrpc.gateway.meta.transfers.uploads import UploadRequest

# The maximum number of versions to compare that match a file's size and modification time, and again that match only
# its size. A limit is needed because each digest has to be decrypted.
MAX_COMPARED = 100


@dataclass(frozen=True)
class RequestedContent:
    """The content of a local file."""

    size_bytes: int
    modified_ns: int | None = None
    # "" matches any content of this size.
    digest: str = ""


def find(principal: Principal, wanted: Sequence[RequestedContent]) -> list[str]:
    """For each item, return the ID of a version that the person can copy the content from, or ""."""
    finder = VersionFinder(principal)
    return [
        next(
            (
                candidate.version_id
                for candidate in _find_candidates(finder, item)
                if _is_usable_source(finder, candidate, item.digest)
            ),
            "",
        )
        for item in wanted
    ]


def commit(
    request: UploadRequest, version_id: str, digest: str, lease_us: int, limits: DriveLimits
) -> UploadResult | None:
    """Commit an upload using a version returned by `find`. Return None if the data has to be sent after all.

    Raises: the same errors as `upload_start.begin_all` and `upload_commit.commit_all`.
    """
    principal = request.principal
    if request.link_id or not tree.resolve_entry(principal, request.parent_id, "Folder").is_own:
        return None
    # The lock stops the source from being deleted in the meantime.
    tree.lock([principal.account_id])
    finder = VersionFinder(principal)
    source = finder.find_by_id([version_id]).get(version_id)
    if source is None or not _is_usable_source(finder, source, digest):
        return None
    upload_id = new_id()
    result = upload_start.begin(upload_id, request, [], lease_us, limits)
    if isinstance(result, UploadResult):
        return result
    # The shared chunks are encrypted with the source's data key, so use that instead of the upload's new key.
    update_row(Upload.upload_id, upload_id, wrapped_key=source.wrapped_key)
    # No chunks were sent, so no acknowledgements are needed. If the source's digest was only reported by a client, the
    # copy's is marked that way too.
    stored_upload = StoredUpload(
        upload_id,
        stored=[],
        digest=digest,
        quorum=0,
        checksums=sealing.decrypt_digest_or_empty(finder.owners_key, source.wrapped_key, source.checksums),
        claimed_by=source.claimed_by,
        shared=_load_chunks(version_id),
    )
    return unwrap_single(upload_commit.commit_all([stored_upload], limits.keep_versions))


def _find_candidates(finder: VersionFinder, requested: RequestedContent) -> Iterator[CandidateVersion]:
    if requested.modified_ns is not None:
        yield from finder.find_by_size(requested.size_bytes, MAX_COMPARED, requested.modified_ns)
    yield from finder.find_by_size(requested.size_bytes, MAX_COMPARED)


def _is_usable_source(finder: VersionFinder, candidate: CandidateVersion, digest: str) -> bool:
    """Return whether copying this version is as good as uploading the file.

    Unreadable versions don't qualify, because people upload a file again to replace one that can't be read.
    """
    if candidate.is_unreachable or (sealing.is_encryption_enabled() and not candidate.wrapped_key):
        return False
    known_digest = finder.get_digest(candidate)
    return known_digest != "" and digest in {"", known_digest}


def _load_chunks(version_id: str) -> list[StoredChunk]:
    return [StoredChunk(chunk_id, length, "", ()) for chunk_id, length in _list_extents(version_id)]


@prepared.rows(tuple[str, int])
def _list_extents(version_id: str) -> ModelSelect[Extent]:
    query = Extent.select(Extent.chunk, Extent.length)
    return query.where(Extent.version == version_id, IS_CONTENT).order_by(Extent.position)
