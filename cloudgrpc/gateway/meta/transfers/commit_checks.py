"""Apply the rules that can still reject an upload when it's committed."""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from cloudgrpc.core.accounts.item_limits import NO_ITEMS
from cloudgrpc.core.files.attributes import FileAttributes
from cloudgrpc.errors import CloudError, Missing, NameTaken, UploadEnded
from cloudgrpc.gateway.meta.accounts import quota
from cloudgrpc.gateway.meta.encryption import sealing
from cloudgrpc.gateway.meta.files import saves
from cloudgrpc.gateway.meta.links import visitor_uploads
from cloudgrpc.gateway.meta.models import new_id

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.core.transfers.write_rules import WriteRules
    from cloudgrpc.gateway.meta.transfers.open_uploads import OpenUpload
    from cloudgrpc.gateway.meta.transfers.upload_targets import UploadTarget, UploadTargetResolver
    from cloudgrpc.gateway.meta.transfers.uploads import StoredChunk, StoredUpload


@dataclass(frozen=True)
class CheckedUpload:
    """An upload that has passed every check except the item limits."""

    upload: OpenUpload
    target: UploadTarget
    chunks: Sequence[StoredChunk]
    digest: str
    stored_digest: str
    version_write: saves.VersionWrite
    stored_checksums: str
    stored_s3_metadata: str
    rules: WriteRules
    claimed_by: str
    is_deduplicated: bool
    is_overdrawn: bool
    version_id: str


def validate(
    upload: OpenUpload,
    stored_upload: StoredUpload,
    chunks: Sequence[StoredChunk] | None,
    targets: UploadTargetResolver,
    keep: int,
) -> CheckedUpload:
    """Validate an upload for commit, and encrypt its digest and checksums. Don't write anything.

    The target, permissions and expected version are checked again, because they may have changed during the upload.
    `chunks` is None if a chunk is missing. `keep` is the maximum number of versions per file.
    """
    if upload.link_id:
        # An upload through a public link must not overwrite anything, so it may get a different name.
        free_name = visitor_uploads.check_upload(
            upload.link_id, upload.upload_id, upload.parent_id, upload.name, upload.size_bytes
        )
        # Don't record the owner as the author of a file that a visitor uploaded.
        upload = replace(upload, name=free_name, email="")
    # A symbolic link's content must be its target.
    if upload.link_target:
        FileAttributes(link_target=upload.link_target).check_content(upload.size_bytes, stored_upload.digest)
    try:
        target = targets.find(upload, upload.parent_id, upload.name)
    except Missing as error:
        # The destination was deleted, or the uploader lost access to it.
        raise UploadEnded from error
    if stored_upload.rules.needs_exact_name and target.is_spelt_differently:
        raise NameTaken(name=upload.name)
    # An expected version given with the commit overrides the one given when the upload began.
    target.check_version(
        upload.expected_version if stored_upload.expected_version is None else stored_upload.expected_version
    )
    # The quota reservation was reduced by a credit: the size of the previous versions that this commit was expected to
    # prune. They may already be gone, in which case the commit may exceed the quota.
    is_overdrawn = upload.credit_bytes > 0 and quota.check_credit(
        replace(upload.claim, file_id=target.existing_id), target.freed_bytes(upload, keep)
    )
    # A deduplicated upload sends no data, and reuses the chunks of an existing version.
    chunks = stored_upload.shared or chunks
    # The caller has stored every chunk, so a missing one means that the upload was changed in the meantime.
    if chunks is None or sum(chunk.length for chunk in chunks) != upload.size_bytes:
        raise UploadEnded
    if any(len(chunk.node_ids) < stored_upload.quorum for chunk in chunks):
        raise UploadEnded
    cipher = sealing.get_seal(upload.owners_key, upload.wrapped_key)
    version_write = saves.VersionWrite(upload.created_at, stored_upload.is_placeholder, upload.only_if_changed)
    return CheckedUpload(
        upload=upload,
        target=target,
        chunks=chunks,
        digest=stored_upload.digest,
        stored_digest=sealing.encrypt_digest(cipher, stored_upload.digest),
        version_write=version_write,
        stored_checksums=sealing.encrypt_digest(cipher, stored_upload.checksums),
        stored_s3_metadata=sealing.encrypt_digest(cipher, stored_upload.s3_metadata),
        rules=stored_upload.rules,
        claimed_by=stored_upload.claimed_by,
        is_deduplicated=bool(stored_upload.shared),
        is_overdrawn=is_overdrawn,
        version_id=stored_upload.version_id or new_id(),
    )


def apply_item_limits(checked: Sequence[CheckedUpload]) -> dict[str, CloudError]:
    """Enforce each drive's limits on the number of files and versions. Return the errors by upload ID.

    Accepted uploads are added to their drive's counts. An upload with a `credited_id` prunes a previous version when it
    commits, and the version limit takes that into account.
    """
    additions = [
        quota.ItemAddition(
            item.upload.owner_id,
            item.target.items,
            replaces_version=bool(item.upload.credited_id),
            actor_id=item.upload.account_id,
            may_use_allowance=item.upload.claim.may_use_allowance,
        )
        for item in checked
    ]
    added_by_owner = dict.fromkeys((item.owner_id for item in additions), NO_ITEMS)
    rejected = {}
    for item, addition, error in zip(checked, additions, quota.check_item_limits(additions), strict=True):
        if error:
            rejected[item.upload.upload_id] = error
        else:
            added_by_owner[addition.owner_id] += addition.items
    for owner_id, items in added_by_owner.items():
        quota.adjust_item_counts(owner_id, items)
    return rejected
