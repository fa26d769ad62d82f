"""Begin uploads, by whichever protocol they come. A single file is a list of one.

Each upload of a list succeeds or fails alone. `_admit` has the rules that can refuse one, the ledger then reserves
quota for those that are left, and `_open` writes their rows together.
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
    """An upload that lacks only its quota."""

    upload: PlannedUpload
    target: Target
    claim: quota.Claim
    wrapped_key: str
    seal: Seal | None


def begin_all(wanted: Sequence[PlannedUpload], lease_us: int, limits: Limits) -> list[Answer | Opened | CloudError]:
    """Reserve quota and open the uploads, each with its own data key. Return the result or the error of each one.

    If an upload with the same request_id was already committed, the result is its reply. An open one is an earlier
    attempt whose connection broke, and the new upload replaces it.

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
    """Call `begin_all` for one upload, and raise its error."""
    (begun,) = begin_all([PlannedUpload(upload_id, request, planned)], lease_us, limits)
    if isinstance(begun, CloudError):
        raise begun
    return begun


def lock_drives(requests: Sequence[UploadRequest]) -> list[CloudError | None]:
    """Lock the drives that the uploads go to. Return Missing for an upload whose folder cannot be reached, else None.

    Such an upload must fail even if the folder can be reached a moment later, because its drive is not locked.
    """
    targets = Targets()
    found = [attempt(targets.reach, request.person, request.parent_id) for request in requests]
    # All at once, because two lists that locked their drives one after another could deadlock.
    tree.lock(one.owner_id for one in found if not isinstance(one, CloudError))
    return [one if isinstance(one, CloudError) else None for one in found]


def look_back(requests: Sequence[UploadRequest]) -> Callable[[UploadRequest], UploadRow | None]:
    """Return a function that gives the earlier upload with the sender and the request_id of one of these requests.

    It raises RequestIdReused if the earlier upload had another name, size or folder.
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
    """Return what an upload needs of the quota, if a file may have `keep` versions.

    Its credit is the size of the old versions that its commit will push out, and reduces what must be free now.
    """
    freed_bytes = target.freed_bytes(request.person, keep)
    credit_bytes = quota.credit(target.owner_id, target.existing_id or "", request.size_bytes, freed_bytes)
    is_by_owner = request.person.account_id == target.owner_id and not request.link_id
    return quota.Claim(
        target.owner_id, request.name, request.size_bytes, credit_bytes, is_by_owner, file_id=target.existing_id
    )


def credited_id(target: Target, granted: quota.Claim) -> str | None:
    """Return the file on whose old versions a reservation counts, if any."""
    return target.existing_id if granted.credit_bytes and not granted.has_credit_ended else None


def _begin_round(
    wanted: Sequence[PlannedUpload], targets: Targets, lease_us: int, limits: Limits
) -> dict[str, Answer | Opened | CloudError]:
    """Begin uploads that do not depend on each other, and return the result or the error of each by its ID.

    Three stages can refuse an upload: the rules of `_admit`, the drive's limits on the number of items, and the quota
    of bytes. An upload that was committed before gets its earlier reply.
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
    """Apply every rule but the quota to one upload. What this writes stays even if the upload is refused.

    `earlier_of` finds an earlier upload with the same request_id. If that was committed, this returns its reply. If it
    is still open, its connection broke, and it is abandoned. `key_of` gives an account's wrapped key, under which the
    upload gets a new data key.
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
    """Write the row of an upload whose quota is reserved, and record its first chunks before they are sent.

    `claim` is the reservation as it was granted. While the upload is open, `entry_id` is the file on whose old versions
    its credit counts. `key_id` and `shell_id` name the sending device.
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
