"""Reject uploads on a new server until it has a recovery code, because only that code can unlock its disks."""

from __future__ import annotations

from cloudgrpc.core.accounts.smoke_test_account import is_smoke_test_address
from cloudgrpc.errors import RecoveryCodeNeeded
from cloudgrpc.gateway.meta.backups.models import LastRestore
from cloudgrpc.gateway.meta.encryption import sealing


def is_awaited() -> bool:
    """Return whether uploads are waiting. A restored server isn't new, even if its data folder is."""
    return sealing.is_code_awaited() and not LastRestore.select().exists()


def check_can_upload(email: str) -> None:
    """Raises: RecoveryCodeNeeded, except for the server's own file test."""
    if is_awaited() and not is_smoke_test_address(email):
        raise RecoveryCodeNeeded
