"""Begin, commit or abandon many small uploads in one transaction.

This is faster than a transaction for each upload, because each transaction waits for the disk. The failure of one
upload does not affect the others.
"""

from __future__ import annotations

from contextlib import suppress
from dataclasses import dataclass
from typing import TYPE_CHECKING, TypeVar

from cloudgrpc.errors import CloudError, Missing
from cloudgrpc.meta.db import is_postgres, rows
from cloudgrpc.meta.files import tree
from cloudgrpc.meta.models import DATABASE, Upload
from cloudgrpc.meta.transfers import new_files, uploads
from cloudgrpc.meta.transfers.upload_targets import Reaching

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from cloudgrpc.meta.files.tree import Limits
    from cloudgrpc.meta.transfers.uploads import Answer, Opened, Planned, Stored, UploadRequest

T = TypeVar("T")
Item = TypeVar("Item")


@dataclass(frozen=True)
class PlannedUpload:
    upload_id: str
    wish: UploadRequest
    planned: Sequence[Planned]


@dataclass(frozen=True)
class Sent:
    """The arguments of `uploads.commit` for one upload."""

    upload_id: str
    stored: Sequence[Stored]
    digest: str
    quorum: int


def begin(wanted: Sequence[PlannedUpload], lease_us: int, limits: Limits) -> list[Answer | Opened | CloudError]:
    """Do the same as `uploads.begin` for each upload. Return the result or the error of each one."""
    owners = _owners([one.wish for one in wanted])
    # Lock all drives at once. Two batches that locked their drives one after another could deadlock.
    tree.lock(owner for owner in owners if isinstance(owner, str))
    if all(isinstance(owner, str) for owner in owners) and (together := new_files.begin(wanted, lease_us, limits)):
        return [*together]

    def opened(one: PlannedUpload, reaching: Reaching) -> Answer | Opened:
        return uploads.begin_locked(one.upload_id, one.wish, one.planned, lease_us, limits, reaching=reaching)

    begun = iter(_each(opened, [one for one, owner in zip(wanted, owners, strict=True) if isinstance(owner, str)]))
    return [owner if isinstance(owner, CloudError) else next(begun) for owner in owners]


def commit(sent: Sequence[Sent], keep: int) -> list[Answer | CloudError]:
    """Do the same as `uploads.commit` for each upload, in order. Return the result or the error of each one."""
    _lock_drives([one.upload_id for one in sent])
    if together := new_files.commit(sent):
        return [*together]

    def committed(one: Sent, reaching: Reaching) -> Answer:
        return uploads.commit_locked(one.upload_id, one.stored, one.digest, one.quorum, keep, reaching=reaching)

    return _each(committed, sent)


def abandon(upload_ids: Sequence[str]) -> None:
    """Call `uploads.abandon` for each upload. Uploads that are not open do not change."""
    _lock_drives(upload_ids)
    for upload_id in upload_ids:
        uploads.abandon(upload_id)


def _owners(requests: Sequence[UploadRequest]) -> list[str | Missing]:
    """Return the owner of each upload's drive, or the error if the target cannot be reached.

    The upload then fails with this error, even if the target can be reached a moment later, because its drive is not
    locked.
    """
    reaching, owners = Reaching(), list[str | Missing]()
    for request in requests:
        try:
            owners.append(reaching(request.person, request.parent_id).owner_id)
        except Missing as error:
            owners.append(error)
    return owners


def _lock_drives(upload_ids: Sequence[str]) -> None:
    if is_postgres():
        tree.lock(
            owner_id
            for batch in tree.batches(upload_ids)
            for (owner_id,) in rows(Upload.select(Upload.account).where(Upload.upload_id.in_(batch)).distinct())
        )


def _each(work: Callable[[Item, Reaching], T], items: Sequence[Item]) -> list[T | CloudError]:
    """Run `work` for all items in one savepoint. If one fails, start again with a savepoint for each.

    A savepoint for each costs SQLite 70 % more CPU time, because it copies every changed page again.
    """
    reaching = Reaching()
    with suppress(CloudError), DATABASE.atomic():
        return [work(item, reaching) for item in items]
    reaching = Reaching()
    return [_in_savepoint(work, item, reaching) for item in items]


def _in_savepoint(work: Callable[[Item, Reaching], T], item: Item, reaching: Reaching) -> T | CloudError:
    try:
        with DATABASE.atomic():
            return work(item, reaching)
    except CloudError as error:
        return error
