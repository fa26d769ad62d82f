"""Commit uploads for all protocols. A single file is handled as a batch of one.

Each upload in a batch succeeds or fails independently. `open_uploads` locks the uploads, `commit_chunks` collects their
chunks, `commit_checks` applies the rules that can reject one, and `commit_versions` writes the rest in bulk.
"""

from __future__ import annotations

from functools import cache
from typing import TYPE_CHECKING

from cloudgrpc.core.transfers.write_rules import FILE_RULES, WriteRules
from cloudgrpc.errors import CloudError
from cloudgrpc.gateway.meta.accounts import access_key_auth
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.transfers import commit_checks, commit_versions, uploads
from cloudgrpc.gateway.meta.transfers.commit_chunks import load_chunks
from cloudgrpc.gateway.meta.transfers.open_uploads import authorise_uploader, lock_open_uploads
from cloudgrpc.gateway.meta.transfers.upload_targets import split_into_groups
from cloudgrpc.gateway.meta.transfers.uploads import (
    StoredChunk,
    StoredUpload,
    UploadResult,
    capture_result,
    unwrap_single,
)

if TYPE_CHECKING:
    from collections.abc import Sequence


def commit_all(stored_uploads: Sequence[StoredUpload], keep: int) -> list[UploadResult | CloudError]:
    """Commit each upload, in order, as its file's newest version. Return a response or an error for each.

    `keep` is the maximum number of versions per file, including the new one. An upload that fails is left unchanged.

    Errors: UploadEnded (the lease expired, another attempt replaced the upload, or its folder was deleted),
    ReadOnlyShare, NameTaken (a folder took the name), VersionMoved, AccountDisabled, QuotaExceeded, InvalidField,
    TooManyItems.
    """
    stored_by_id = {item.upload_id: item for item in stored_uploads}
    uploads.lock_drives(list(stored_by_id))
    open_by_id = {upload.upload_id: upload for upload in lock_open_uploads(list(stored_by_id), now())}
    find_key_holder = cache(access_key_auth.find_by_id)
    outcomes: dict[str, UploadResult | CloudError] = {}
    authorised = []
    for upload_id, stored_upload in stored_by_id.items():
        outcome = capture_result(authorise_uploader, open_by_id.get(upload_id), stored_upload, find_key_holder)
        if isinstance(outcome, CloudError):
            outcomes[upload_id] = outcome
        else:
            authorised.append(outcome)
    chunks_by_upload = load_chunks([stored_by_id[upload.upload_id] for upload in authorised])
    # Uploads that affect each other, such as two to the same file, go into separate groups and are handled in order.
    for group_slice, targets in split_into_groups(authorised):
        checked = []
        for upload in authorised[group_slice]:
            result = capture_result(
                commit_checks.validate,
                upload,
                stored_by_id[upload.upload_id],
                chunks_by_upload[upload.upload_id],
                targets,
                keep,
            )
            if isinstance(result, CloudError):
                outcomes[upload.upload_id] = result
            else:
                checked.append(result)
        outcomes |= commit_checks.apply_item_limits(checked)
        within_limits = [item for item in checked if item.upload.upload_id not in outcomes]
        outcomes |= commit_versions.write_versions(within_limits, keep)
    return [outcomes[item.upload_id] for item in stored_uploads]


def commit(
    upload_id: str,
    stored: Sequence[StoredChunk],
    digest: str,
    quorum: int,
    keep: int,
    *,
    expected_version: int | None = None,
    checksums: str = "",
    s3_metadata: str = "",
    rules: WriteRules = FILE_RULES,
    claimed_by: str = "",
) -> UploadResult:
    """Call `commit_all` for a single upload, and raise the error if it fails.

    `stored` has the final chunks, which haven't been recorded yet. `quorum` nodes must have acknowledged each chunk.
    `keep` is the maximum number of versions per file, including the new one. `checksums` has the SHA-1 and MD5 for
    WebDAV clients, or is "" if they haven't been computed yet. `claimed_by` is the account or access key that reported
    `digest`, or "" if the gateway computed it.
    """
    stored_upload = StoredUpload(
        upload_id,
        stored,
        digest,
        quorum,
        expected_version,
        checksums=checksums,
        s3_metadata=s3_metadata,
        rules=rules,
        claimed_by=claimed_by,
    )
    return commit_one(stored_upload, keep)


def commit_one(stored_upload: StoredUpload, keep: int) -> UploadResult:
    return unwrap_single(commit_all([stored_upload], keep))
