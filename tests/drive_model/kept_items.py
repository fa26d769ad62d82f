"""List a drive's kept items, which are what its owner's backup keys have deleted or replaced."""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from drive_model.drive import Drive
    from support.clients.grpc_user import GrpcUser


def list_ids(drive: Drive, user: GrpcUser) -> set[str]:
    response = drive.call(user, "ListTrash", kept_only=True)
    # Earlier releases keep nothing, and list the trash instead.
    return {entry.file_id for entry in response.entries} if response.kept_only else set()
