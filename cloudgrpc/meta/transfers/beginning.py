"""Begin uploads for all protocols. A single file is handled as a batch of one.

Each upload in a batch succeeds or fails independently. `_admit` applies the rules that can reject an upload, the quota
ledger reserves space for the remaining ones, and `_open` writes their rows in bulk.
"""

from __future__ import annotations

from dataclasses import dataclass
from functools import cache
from typing import TYPE_CHECKING, Any

from cloudgrpc.core.accounts.items import NEW_UPLOAD
from cloudgrpc.errors import CloudError, RequestIdReused
from cloudgrpc.meta import prepared
from cloudgrpc.meta.accounts import quota
from cloudgrpc.meta.db import locked, now
from cloudgrpc.meta.encryption import sealing
from cloudgrpc.meta.files import tree
from cloudgrpc.meta.links import drops
from cloudgrpc.meta.prepared import inserted_together
from cloudgrpc.meta.transfers import upload_queries as queries
from cloudgrpc.meta.transfers import uploads
from cloudgrpc.meta.transfers.models import Upload
from cloudgrpc.meta.transfers.upload_targets import Targets, rounds
from cloudgrpc.meta.transfers.uploads import UploadRow, attempt

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from cloudgrpc.core.encryption.sealing import Seal
    from cloudgrpc.meta.files.tree import Limits
    from cloudgrpc.meta.transfers.upload_targets import Target
    from cloudgrpc.meta.transfers.uploads import Answer, Planned, UploadRequest


@dataclass(frozen=True)
class PlannedUpload:
    """An upload to begin, with its first chunks."""

    upload_id: str
    request: UploadRequest
    planned: Sequence[Planned] = ()
    is_resumable: bool = False
    fingerprint: str = ""


@dataclass(frozen=True)
class Opened:
    """A new upload that can receive chunks. `seal` encrypts them, and is None if they are stored unencrypted."""

    seal: Seal | None


@dataclass(frozen=True)
class _Admitted:
    """An upload that has passed validation, and only needs its quota reserved."""

    upload: PlannedUpload
    target: Target
    claim: quota.Claim
    wrapped_key: str
    seal: Seal | None


def begin_all(wanted: Sequence[PlannedUpload], lease_us: int, limits: Limits) -> list[Answer | Opened | CloudError]:
    """Reserve quota and open the uploads, each with its own data key. Return a result or an error for each.

    If an upload with the same request_id has already been committed, its response is returned. If that upload is still
    open, it's an earlier attempt that lost its connection, and the new upload replaces it.

    Errors: Missing (the folder), ReadOnlyShare, NameTaken (by a folder), TooDeep, PathTooLong, VersionMoved,
    QuotaExceeded, RequestIdReused, MasterKeyMissing, LinkEnded, LinkFull, TooManyItems.
    """
    refusals = lock_drives([one.request for one in wanted])
    reachable = [one for one, refusal in zip(wanted, refusals, strict=True) if refusal is None]
    outcomes: dict[str, Answer | Opened | CloudError] = {}
    for part, targets in rounds([one.request for one in reachable]):
        outcomes |= _begin_round(reachable[part], targets, lease_us, limits)
    return [refusal or outcomes[one.upload_id] for one, refusal in zip(wanted, refusals, strict=True)]


def begin(
    upload_id: str, request: UploadRequest, planned: Sequence[Planned], lease_us: int, limits: Limits
) -> Answer | Opened:
    """Call `begin_all` for a single upload, and raise the error if it fails."""
    (begun,) = begin_all([PlannedUpload(upload_id, request, planned)], lease_us, limits)
    if isinstance(begun, CloudError):
        raise begun
    return begun


def lock_drives(requests: Sequence[UploadRequest]) -> list[CloudError | None]:
    """Lock the uploads' target drives. For each upload, return None, or Missing if its folder is inaccessible.

    An upload with an inaccessible folder must fail even if the folder becomes accessible a moment later, because its
    drive isn't locked.
    """
    targets = Targets()
    found = [attempt(targets.reach, request.person, request.parent_id) for request in requests]
    # Lock all the drives in one call, because two batches that locked them one at a time could deadlock.
    tree.lock(one.owner_id for one in found if not isinstance(one, CloudError))
    return [one if isinstance(one, CloudError) else None for one in found]


def look_back(requests: Sequence[UploadRequest]) -> Callable[[UploadRequest], UploadRow | None]:
    """Return a function that finds a request's earlier upload, matching on the uploader and request_id.

    The function raises RequestIdReused if the earlier upload had a different name, size or folder.
    """
    found = {
        (actor_id, row.request_id): row
        for actor_id in {request.person.account_id for request in requests}
        for row in _earlier([one.stored_request_id for one in requests if one.request_id], actor_id)
    }

    def earlier(request: UploadRequest) -> UploadRow | None:
        row = found.get((request.person.account_id, request.stored_request_id))
        same = request.parent_id or request.person.root_id, request.name, request.size_bytes
        if row is not None and (row.parent_id, row.name, row.size_bytes) != same:
            raise RequestIdReused
        return row

    return earlier


def claim_for(request: UploadRequest, target: Target, keep: int) -> quota.Claim:
    """Return the quota claim for an upload, given that a file can have `keep` versions.

    The claim's credit is the size of the previous versions that the commit will prune. It reduces the free space needed
    now.
    """
    freed_bytes = target.freed_bytes(request.person, keep)
    credit_bytes = quota.credit(target.owner_id, target.existing_id or "", request.size_bytes, freed_bytes)
    is_by_owner = request.person.account_id == target.owner_id and not request.link_id
    return quota.Claim(
        target.owner_id, request.name, request.size_bytes, credit_bytes, is_by_owner, file_id=target.existing_id
    )


def credited_id(target: Target, granted: quota.Claim) -> str | None:
    """Return the ID of the file whose previous versions provide the reservation's credit, if any."""
    return target.existing_id if granted.credit_bytes and not granted.has_credit_ended else None


def _begin_round(
    wanted: Sequence[PlannedUpload], targets: Targets, lease_us: int, limits: Limits
) -> dict[str, Answer | Opened | CloudError]:
    """Begin a group of independent uploads, and return their results or errors by upload ID.

    An upload can be rejected at three stages: the rules in `_admit`, the drive's item limits and the storage quota. An
    upload that has already been committed gets its original response.
    """
    earlier_of = look_back([one.request for one in wanted])
    key_of = cache(sealing.wrapped_of)
    outcomes: dict[str, Answer | Opened | CloudError] = {}
    admitted = []
    for one in wanted:
        outcome = attempt(_admit, one, targets, limits, earlier_of, key_of)
        if isinstance(outcome, _Admitted):
            admitted.append(outcome)
        else:
            outcomes[one.upload_id] = outcome
    additions = [
        quota.Addition(
            one.claim.owner_id,
            one.target.items + NEW_UPLOAD,
            one.claim.credit_bytes > 0,
            one.upload.request.person.account_id,
            is_by_owner=one.claim.is_by_owner,
        )
        for one in admitted
    ]
    refused = {
        one.upload.upload_id: error for one, error in zip(admitted, quota.admit(additions), strict=True) if error
    }
    outcomes |= refused
    admitted = [one for one in admitted if one.upload.upload_id not in refused]
    granted = quota.reserve([one.claim for one in admitted])
    moment = now()
    with inserted_together(queries.new_upload, queries.plan):
        for its, claim in zip(admitted, granted, strict=True):
            opened = claim if isinstance(claim, CloudError) else _open(its, claim, moment, lease_us)
            outcomes[its.upload.upload_id] = opened
    return outcomes


def _admit(
    upload: PlannedUpload,
    targets: Targets,
    limits: Limits,
    earlier_of: Callable[[UploadRequest], UploadRow | None],
    key_of: Callable[[str], str],
) -> _Admitted | Answer:
    """Check an upload against every rule except the quota. Any writes persist even if it's rejected.

    `earlier_of` finds an earlier upload with the same request_id. If that upload was committed, its response is
    returned. If it's still open, it has lost its connection and is aborted. `key_of` returns an account's wrapped key,
    which is used to wrap the upload's new data key.
    """
    request = upload.request
    earlier = earlier_of(request)
    name = request.name
    if earlier is not None:
        if answer := earlier.answer():
            return answer
        if earlier.is_resumable:
            raise RequestIdReused
    if request.link_id:
        replaced_id = earlier.upload_id if earlier else ""
        name = drops.admit(request.link_id, replaced_id, request.parent_id, name, request.size_bytes)
    target = targets.find(request.person, request.parent_id, name)
    target.check_place(limits)
    target.check_version(request.expected_version)
    wrapped_key, seal = sealing.new_data_key(target.owner_id, key_of(target.owner_id))
    if earlier is not None:
        uploads.abandon(earlier.upload_id)
    claim = claim_for(request, target, limits.keep_versions)
    return _Admitted(upload, target, claim, wrapped_key, seal)


def _open(admitted: _Admitted, claim: quota.Claim, moment: int, lease_us: int) -> Opened:
    """Insert an upload whose quota is reserved, and record its first chunks before they're sent.

    `claim` is the granted reservation. While the upload is open, `entry_id` is the file whose previous versions provide
    its credit. `key_id` and `shell_id` identify the uploading device.
    """
    upload = admitted.upload
    request = admitted.upload.request
    queries.new_upload(
        upload_id=upload.upload_id,
        account=claim.owner_id,
        actor_id=request.person.account_id,
        parent_id=request.parent_id or request.person.root_id,
        name=request.name,
        mime_type=request.mime_type,
        size_bytes=request.size_bytes,
        request_id=request.stored_request_id or None,
        lease_until_at=moment + lease_us,
        created_at=moment,
        expected_version=request.expected_version,
        is_resumable=upload.is_resumable,
        fingerprint=upload.fingerprint,
        credit_bytes=claim.credit_bytes,
        entry_id=credited_id(admitted.target, claim),
        link_id=request.link_id,
        key_id=tree.key_id_of(request.person),
        shell_id=tree.shell_id_of(request.person),
        modified_ns=request.attributes.modified_ns,
        creation_s=request.attributes.creation_s,
        mode=request.attributes.mode,
        link_target=request.attributes.link_target,
        only_if_changed=request.only_if_changed,
        wrapped_key=admitted.wrapped_key,
    )
    uploads.plan(upload.upload_id, upload.planned)
    return Opened(admitted.seal)


@prepared.rows(UploadRow)
def _earlier(ids: Sequence[str], actor_id: str) -> Any:
    return locked(uploads.select_rows().where(Upload.actor_id == actor_id, Upload.request_id.in_(ids)))
