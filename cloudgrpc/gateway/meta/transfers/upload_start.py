"""Begin uploads for all protocols. A single file is handled as a batch of one.

Each upload in a batch succeeds or fails independently. `_validate` applies the rules that can reject an upload, the
quota ledger reserves space for the remaining ones, and `_insert_upload` writes their rows in bulk.
"""

from __future__ import annotations

from dataclasses import dataclass
from functools import cache
from typing import TYPE_CHECKING

from cloudgrpc.core.accounts.item_limits import NEW_UPLOAD
from cloudgrpc.errors import CloudError, RequestIdReused
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.accounts import quota
from cloudgrpc.gateway.meta.db import locked, now
from cloudgrpc.gateway.meta.encryption import first_code, sealing
from cloudgrpc.gateway.meta.files import tree
from cloudgrpc.gateway.meta.links import visitor_uploads
from cloudgrpc.gateway.meta.prepared import batch_inserts
from cloudgrpc.gateway.meta.transfers import upload_queries as queries
from cloudgrpc.gateway.meta.transfers import uploads
from cloudgrpc.gateway.meta.transfers.models import Upload
from cloudgrpc.gateway.meta.transfers.upload_targets import UploadTargetResolver, split_into_groups
from cloudgrpc.gateway.meta.transfers.uploads import UploadRow, capture_result

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from peewee import Select

    from cloudgrpc.core.encryption.sealing import ContentCipher
    from cloudgrpc.gateway.meta.files.tree import DriveLimits
    from cloudgrpc.gateway.meta.transfers.upload_targets import UploadTarget
    from cloudgrpc.gateway.meta.transfers.uploads import PlannedChunk, UploadRequest, UploadResult


@dataclass(frozen=True)
class PlannedUpload:
    """An upload to begin, with its first chunks."""

    upload_id: str
    request: UploadRequest
    planned: Sequence[PlannedChunk] = ()
    is_resumable: bool = False
    fingerprint: str = ""


@dataclass(frozen=True)
class StartedUpload:
    """A new upload that can receive chunks. `seal` encrypts them, and is None if they are stored unencrypted."""

    seal: ContentCipher | None


@dataclass(frozen=True)
class _ValidatedUpload:
    """An upload that has passed validation, and only needs its quota reserved."""

    upload: PlannedUpload
    target: UploadTarget
    claim: quota.QuotaClaim
    wrapped_key: str
    cipher: ContentCipher | None


def begin_all(
    planned_uploads: Sequence[PlannedUpload], lease_us: int, limits: DriveLimits
) -> list[UploadResult | StartedUpload | CloudError]:
    """Reserve quota and open the uploads, each with its own data key. Return a result or an error for each.

    If an upload with the same request_id has already been committed, its response is returned. If that upload is still
    open, it's an earlier attempt that lost its connection, and the new upload replaces it.

    Errors: Missing (the folder), ReadOnlyShare, NameTaken (by a folder), TooDeep, PathTooLong, VersionMoved,
    QuotaExceeded, RequestIdReused, MasterKeyMissing, LinkEnded, LinkFull, TooManyItems, RecoveryCodeNeeded.
    """
    access_errors = lock_drives([upload.request for upload in planned_uploads])
    accessible = [upload for upload, error in zip(planned_uploads, access_errors, strict=True) if error is None]
    outcomes: dict[str, UploadResult | StartedUpload | CloudError] = {}
    # Uploads that affect each other, such as two to the same file, go into separate groups and are handled in order.
    for group_slice, targets in split_into_groups([upload.request for upload in accessible]):
        outcomes |= _begin_group(accessible[group_slice], targets, lease_us, limits)
    return [error or outcomes[upload.upload_id] for upload, error in zip(planned_uploads, access_errors, strict=True)]


def begin(
    upload_id: str, request: UploadRequest, planned: Sequence[PlannedChunk], lease_us: int, limits: DriveLimits
) -> UploadResult | StartedUpload:
    """Call `begin_all` for a single upload, and raise the error if it fails.

    `planned` has the IDs of the first chunks to send. The upload expires after `lease_us` unless its lease is renewed.
    A retry of an upload that has already been committed gets the original `UploadResult`.
    """
    (result,) = begin_all([PlannedUpload(upload_id, request, planned)], lease_us, limits)
    if isinstance(result, CloudError):
        raise result
    return result


def lock_drives(requests: Sequence[UploadRequest]) -> list[CloudError | None]:
    """Lock the uploads' target drives. For each upload, return None, or Missing if its folder is inaccessible.

    An upload with an inaccessible folder must fail even if the folder becomes accessible a moment later, because its
    drive isn't locked.
    """
    targets = UploadTargetResolver()
    folders = [capture_result(targets.resolve_parent, request.principal, request.parent_id) for request in requests]
    # Lock all the drives in one call, because two batches that locked them one at a time could deadlock.
    tree.lock(folder.owner_id for folder in folders if not isinstance(folder, CloudError))
    return [folder if isinstance(folder, CloudError) else None for folder in folders]


def load_earlier_uploads(requests: Sequence[UploadRequest]) -> Callable[[UploadRequest], UploadRow | None]:
    """Return a function that finds the upload that a request is retrying, by uploader and request_id.

    The function raises RequestIdReused if the earlier upload had a different name, size or folder.
    """
    # `stored_request_id` is the client's `request_id`, prefixed with the ID of its access key, if any.
    rows_by_request = {
        (actor_id, row.request_id): row
        for actor_id in {request.principal.account_id for request in requests}
        for row in _lock_earlier_uploads(
            [pending.stored_request_id for pending in requests if pending.request_id], actor_id
        )
    }

    def find_earlier(request: UploadRequest) -> UploadRow | None:
        row = rows_by_request.get((request.principal.account_id, request.stored_request_id))
        requested_file = request.parent_id or request.principal.root_id, request.name, request.size_bytes
        if row is not None and (row.parent_id, row.name, row.size_bytes) != requested_file:
            raise RequestIdReused
        return row

    return find_earlier


def build_quota_claim(request: UploadRequest, target: UploadTarget, keep: int) -> quota.QuotaClaim:
    """Return the quota claim for an upload, given that a file can have `keep` versions.

    The claim's credit is the size of the previous versions that the commit will prune. It reduces the free space needed
    now.
    """
    freed_bytes = target.freed_bytes(request.principal, keep)
    credit_bytes = quota.calculate_credit(target.owner_id, target.existing_id or "", request.size_bytes, freed_bytes)
    # A link visitor uploads under the owner's account ID.
    is_by_owner = request.principal.account_id == target.owner_id and not request.link_id
    return quota.QuotaClaim(
        target.owner_id,
        request.name,
        request.size_bytes,
        credit_bytes,
        is_by_owner,
        file_id=target.existing_id,
        ignores_quota=request.ignores_quota,
        key=request.principal.key,
    )


def get_credited_file_id(target: UploadTarget, granted: quota.QuotaClaim) -> str | None:
    """Return the ID of the file whose previous versions the reservation counts on pruning, if any."""
    return target.existing_id if granted.credit_bytes and not granted.has_credit_ended else None


def _begin_group(
    planned_uploads: Sequence[PlannedUpload], targets: UploadTargetResolver, lease_us: int, limits: DriveLimits
) -> dict[str, UploadResult | StartedUpload | CloudError]:
    """Begin a group of independent uploads, and return their results or errors by upload ID.

    An upload can be rejected at three stages: the rules in `_validate`, the drive's item limits and the storage quota.
    An upload that has already been committed gets its original response.
    """
    find_earlier = load_earlier_uploads([item.request for item in planned_uploads])
    get_wrapped_key = cache(sealing.get_wrapped_key)
    outcomes: dict[str, UploadResult | StartedUpload | CloudError] = {}
    validated = []
    for item in planned_uploads:
        outcome = capture_result(_validate, item, targets, limits, find_earlier, get_wrapped_key)
        if isinstance(outcome, _ValidatedUpload):
            validated.append(outcome)
        else:
            outcomes[item.upload_id] = outcome
    rejected = _find_item_limit_errors(validated)
    outcomes |= rejected
    validated = [item for item in validated if item.upload.upload_id not in rejected]
    reservations = quota.reserve([item.claim for item in validated])
    current_time = now()
    with batch_inserts(queries.insert_upload, queries.insert_planned_chunk):
        for accepted, claim in zip(validated, reservations, strict=True):
            result = claim if isinstance(claim, CloudError) else _insert_upload(accepted, claim, current_time, lease_us)
            outcomes[accepted.upload.upload_id] = result
    return outcomes


def _find_item_limit_errors(validated: Sequence[_ValidatedUpload]) -> dict[str, CloudError]:
    """Return errors by upload ID for uploads that would give a drive too many files, versions or open uploads."""
    additions = [
        quota.ItemAddition(
            item.claim.owner_id,
            # The file or version that the commit will add, plus one open upload.
            item.target.items + NEW_UPLOAD,
            # An upload has credit if its commit is expected to free space by pruning a previous version.
            replaces_version=item.claim.credit_bytes > 0,
            actor_id=item.upload.request.principal.account_id,
            is_by_owner=item.claim.is_by_owner,
            may_use_allowance=item.claim.may_use_allowance,
        )
        for item in validated
    ]
    errors = quota.check_item_limits(additions)
    return {item.upload.upload_id: error for item, error in zip(validated, errors, strict=True) if error}


def _validate(
    upload: PlannedUpload,
    targets: UploadTargetResolver,
    limits: DriveLimits,
    find_earlier: Callable[[UploadRequest], UploadRow | None],
    get_wrapped_key: Callable[[str], str],
) -> _ValidatedUpload | UploadResult:
    """Check an upload against every rule except the quota. Any writes persist even if it's rejected.

    `find_earlier` finds an earlier upload with the same request_id. If that upload was committed, its response is
    returned. If it's still open, it has lost its connection and is aborted, unless it can be resumed.
    `get_wrapped_key` returns an account's wrapped key, which is used to wrap the upload's new data key.
    """
    request = upload.request
    first_code.check_can_upload(request.principal.email)
    earlier = find_earlier(request)
    name = request.name
    if earlier is not None:
        if committed_result := earlier.answer():
            return committed_result
        if earlier.is_resumable:
            raise RequestIdReused
    if request.link_id:
        # An upload through a public link gets a name that overwrites nothing. The attempt being replaced mustn't count
        # against the link's limits.
        replaced_id = earlier.upload_id if earlier else ""
        name = visitor_uploads.check_upload(request.link_id, replaced_id, request.parent_id, name, request.size_bytes)
    # No item has an empty name, so it stands for a new file.
    target = targets.find(request.principal, request.parent_id, "" if request.is_moved_on_commit else name)
    target.check_path_limits(limits)
    target.check_version(request.expected_version)
    wrapped_key, cipher = sealing.new_data_key(target.owner_id, get_wrapped_key(target.owner_id))
    if earlier is not None:
        uploads.abort(earlier.upload_id)
    claim = build_quota_claim(request, target, limits.keep_versions)
    return _ValidatedUpload(upload, target, claim, wrapped_key, cipher)


def _insert_upload(
    validated: _ValidatedUpload, claim: quota.QuotaClaim, started_at: int, lease_us: int
) -> StartedUpload:
    """Insert an upload whose quota is reserved, and record its first chunks before they're sent.

    `claim` is the granted reservation. While the upload is open, `entry_id` is the file whose previous versions the
    reservation counts on pruning. `key_id` (an access key) and `shell_id` (a command-line or library session) identify
    the uploading device.
    """
    upload = validated.upload
    request = validated.upload.request
    queries.insert_upload(
        upload_id=upload.upload_id,
        account=claim.owner_id,
        actor_id=request.principal.account_id,
        parent_id=request.parent_id or request.principal.root_id,
        name=request.name,
        mime_type=request.mime_type,
        size_bytes=request.size_bytes,
        # Request IDs are unique per uploader, so a missing one must be null rather than "".
        request_id=request.stored_request_id or None,
        lease_until_at=started_at + lease_us,
        created_at=started_at,
        expected_version=request.expected_version,
        is_resumable=upload.is_resumable,
        # Lets the client recognise the local file that it was uploading.
        fingerprint=upload.fingerprint,
        credit_bytes=claim.credit_bytes,
        entry_id=get_credited_file_id(validated.target, claim),
        link_id=request.link_id,
        key_id=tree.get_key_id(request.principal),
        shell_id=tree.get_shell_id(request.principal),
        modified_ns=request.attributes.modified_ns,
        creation_s=request.attributes.creation_s,
        mode=request.attributes.mode,
        link_target=request.attributes.link_target,
        only_if_changed=request.only_if_changed,
        wrapped_key=validated.wrapped_key,
    )
    uploads.plan_chunks(upload.upload_id, upload.planned)
    return StartedUpload(validated.cipher)


@prepared.rows(UploadRow)
def _lock_earlier_uploads(ids: Sequence[str], actor_id: str) -> Select:
    """Lock and select the uploader's existing uploads that have these request IDs."""
    return locked(uploads.select_rows().where(Upload.actor_id == actor_id, Upload.request_id.in_(ids)))
