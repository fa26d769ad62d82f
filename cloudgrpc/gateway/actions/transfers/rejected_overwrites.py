"""Report uploads that were rejected by a full drive to mass change detection.

On a full drive, ransomware can only overwrite a few files before the protection stops it, so its rejected uploads have
to count too. They're recorded in a separate transaction, because the rejected upload's transaction is rolled back.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.errors import QuotaExceeded
from cloudgrpc.gateway.meta.files import mass_changes, tree

if TYPE_CHECKING:
    from collections.abc import Iterable

    from cloudgrpc.gateway.meta.db import Database
    from cloudgrpc.gateway.meta.transfers.uploads import UploadRequest


async def record(database: Database, outcomes: Iterable[tuple[UploadRequest, object]]) -> None:
    """Record the uploads from devices that were rejected for exceeding the quota."""
    rejected = [
        request for request, outcome in outcomes if isinstance(outcome, QuotaExceeded) and _should_record(request)
    ]
    if rejected:
        await database.run(_record_all, rejected)


def _should_record(request: UploadRequest) -> bool:
    # A sync app's rejected uploads are already recorded as its missing files.
    is_sync_app = request.principal.key is not None and request.principal.key.is_for_device
    return bool(tree.get_device_id(request.principal)) and not is_sync_app


def _record_all(requests: Iterable[UploadRequest]) -> None:
    for request in requests:
        mass_changes.record_rejected_upload(request.principal, request.parent_id, request.name)
