"""Tell every gateway that an access key's upload to an existing entry has just failed."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.core.files.saves import MAX_STEP_GAP_US
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.accounts import access_key_auth
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.files.tree import get_key_id
from cloudgrpc.gateway.meta.transfers.models import Upload
from cloudgrpc.gateway.meta.webdav.models import FailedUpload
from cloudgrpc.gateway.meta.webdav.path_lookup import locate

if TYPE_CHECKING:
    from collections.abc import Callable

    from peewee import ModelSelect

    from cloudgrpc.core.webdav.conditions import Names
    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from cloudgrpc.gateway.meta.files.tree import AccessibleEntry

    TargetFinder = Callable[[str, Names], tuple[Caller, AccessibleEntry | None]]

# A record lasts twice as long as one failure needs, so that it also covers the failures in its first half. A program
# that keeps failing therefore causes at most one write per entry in each `MAX_STEP_GAP_US`.
RECORD_US = 2 * MAX_STEP_GAP_US


def find_dav_target(hash_key: Callable[[str], str], key: str, names: Names) -> tuple[Caller, AccessibleEntry | None]:
    caller = access_key_auth.find(hash_key(key))
    return caller, locate(caller, names).entry


def find_due_record(find_target: TargetFinder, key: str, names: Names) -> tuple[str, str] | None:
    """Return the key ID and entry ID to `record` for a failed upload to this path, or None if there's no need.

    Raises: S3Missing, and the same as `access_key_auth.find`.
    """
    caller, entry = find_target(key, names)
    if entry is None or (caller.key and caller.key.is_read_only):
        return None
    key_id = get_key_id(caller)
    return None if _is_recorded(key_id, entry.entry_id, now() + MAX_STEP_GAP_US) else (key_id, entry.entry_id)


def record(key_id: str, entry_id: str) -> None:
    FailedUpload.delete().where(FailedUpload.until_at < now()).execute()
    FailedUpload.insert(key_id=key_id, entry_id=entry_id, until_at=now() + RECORD_US).on_conflict(
        conflict_target=[FailedUpload.key_id, FailedUpload.entry_id], preserve=[FailedUpload.until_at]
    ).execute()


def has_just_failed(caller: Caller, entry_id: str) -> bool:
    """Return whether the caller's key has an upload to this entry that is unfinished or has just failed.

    A gateway that crashes can't record the failure, but its upload stays open until the lease expires.
    """
    if _is_recorded(get_key_id(caller), entry_id, now()):
        return True
    is_running = (Upload.state == "open") & (Upload.lease_until_at > now()) & Upload.next_slot.is_null()
    return Upload.select().where(is_running, Upload.parent_id == entry_id, Upload.key_id == get_key_id(caller)).exists()


@prepared.exists
def _is_recorded(key_id: str, entry_id: str, moment: int) -> ModelSelect[FailedUpload]:
    is_match = (FailedUpload.key_id == key_id) & (FailedUpload.entry_id == entry_id)
    return FailedUpload.select(FailedUpload.key_id).where(is_match, FailedUpload.until_at > moment)
