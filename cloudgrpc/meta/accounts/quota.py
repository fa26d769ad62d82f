"""Check and charge a drive's quota. The caller must have locked the drive.

A change counts by what it adds, less the old versions that it deletes. An open upload reserves its whole size, and has
a credit for the versions that its commit will delete.
"""

from __future__ import annotations

from typing import Any

from peewee import fn

from cloudgrpc.core.units import format_size
from cloudgrpc.errors import QuotaExceeded
from cloudgrpc.meta.models import Account, Upload


def charge(owner_id: str, name: str, size: int, freed: int = 0) -> None:
    """Add `size` bytes to the account's used storage. `name` names the file in the error. Raises: QuotaExceeded.

    `freed`: the bytes that the same transaction will release.
    """
    # An account whose quota was lowered below its use can still do what needs no more storage.
    if size > freed:
        check(owner_id, name, size - freed)
    Account.update(used_bytes=Account.used_bytes + size).where(Account.account_id == owner_id).execute()


def release(owner_id: str, size: int) -> None:
    Account.update(used_bytes=Account.used_bytes - size).where(Account.account_id == owner_id).execute()


def check(owner_id: str, name: str, size: int) -> None:
    """Check that `size` more bytes fit into the quota. Raises: QuotaExceeded, which says how much is left."""
    account = Account.get_by_id(owner_id)
    left = account.quota_bytes - account.used_bytes - account.reserved_bytes
    if size > left:
        left += _credits(Upload.account == owner_id)
    if size > left:
        raise QuotaExceeded(
            name=name, needed=format_size(size), left=format_size(max(0, left)), quota=format_size(account.quota_bytes)
        )


def credited(file_id: str) -> int:
    """Return how many bytes of a file's versions open uploads already count on."""
    return _credits(Upload.entry_id == file_id)


def _credits(uploads: Any) -> int:
    return int(Upload.select(fn.SUM(Upload.credit_bytes)).where((Upload.state == "open") & uploads).scalar() or 0)
