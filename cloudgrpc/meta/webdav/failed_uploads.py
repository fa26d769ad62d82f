"""Tell every gateway that an access key's upload to an existing entry has just failed.

The record is a rate limit on the key's deletion of that entry, so it expires by itself and stays out of backups.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.core.accounts.rate_limit import RateLimit
from cloudgrpc.core.files.saves import MAX_STEP_GAP_US
from cloudgrpc.meta.accounts import access_key_auth, rate_limits
from cloudgrpc.meta.db import now
from cloudgrpc.meta.files.tree import get_key_id
from cloudgrpc.meta.transfers.models import Upload
from cloudgrpc.meta.webdav.path_lookup import locate

if TYPE_CHECKING:
    from cloudgrpc.core.webdav.conditions import Names
    from cloudgrpc.meta.accounts.accounts import Caller

# A record lasts twice as long as one failure needs, so that it also covers the failures in its first half. A program
# that keeps failing therefore causes at most one write per entry in each `MAX_STEP_GAP_US`.
RECORD_US = 2 * MAX_STEP_GAP_US


def find_due_record(key_digest: str, names: Names) -> RateLimit | None:
    """Return the record to write for a failed upload to this path, or None if it doesn't need one.

    Raises: the same as `access_key_auth.find`.
    """
    caller = access_key_auth.find(key_digest)
    entry = locate(caller, names).entry
    if entry is None or (caller.key and caller.key.is_read_only):
        return None
    record = _make_record(caller, entry.entry_id)
    return None if rate_limits.get_wait_us([record]) >= MAX_STEP_GAP_US else record


def has_just_failed(caller: Caller, entry_id: str) -> bool:
    """Return whether the caller's key has an upload to this entry that is unfinished or has just failed.

    A gateway that crashes can't record the failure, but its upload stays open until the lease expires.
    """
    if rate_limits.get_wait_us([_make_record(caller, entry_id)]):
        return True
    is_running = (Upload.state == "open") & (Upload.lease_until_at > now()) & Upload.next_slot.is_null()
    return Upload.select().where(is_running, Upload.parent_id == entry_id, Upload.key_id == get_key_id(caller)).exists()


def _make_record(caller: Caller, entry_id: str) -> RateLimit:
    return RateLimit(f"failed upload {get_key_id(caller)} {entry_id}", every_us=RECORD_US, at_once=1)
