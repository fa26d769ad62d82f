"""Ask the gateway what a permanent deletion would destroy.

Each `Loss` includes the change token for that deletion.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.client.session import TREE_TIMEOUT_S
from cloudgrpc.errors import UsageWrong
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.client.places import RemotePlace
    from cloudgrpc.client.session import Session

IDS_PER_REQUEST = 1000


def preview_entries(session: Session, entry_ids: Sequence[str]) -> list[pb.Loss]:
    """Return a `Loss` for each file or folder that still exists and belongs to the user."""
    losses: list[pb.Loss] = []
    for start in range(0, len(entry_ids), IDS_PER_REQUEST):
        losses += _preview(session, pb.PreviewDeletionRequest(file_ids=entry_ids[start : start + IDS_PER_REQUEST]))
    return losses


def preview_trash(session: Session) -> pb.Loss:
    return _preview(session, pb.PreviewDeletionRequest(trash=True))[0]


def preview_previous_versions(session: Session, place: RemotePlace) -> pb.Loss:
    return _preview(session, pb.PreviewDeletionRequest(older_versions_of=versions_scope_id(place)))[0]


def versions_scope_id(place: RemotePlace) -> str:
    """Return the ID of a file or folder whose previous versions are to be deleted. Raises: UsageWrong."""
    if place.is_shared_list:
        raise UsageWrong(
            reason=f"{place.path} is a list of items shared with you; only their owners can delete previous versions"
        )
    return place.entry_id


def _preview(session: Session, request: pb.PreviewDeletionRequest) -> Sequence[pb.Loss]:
    request.session_token = session.token
    return session.call(session.gateway.history.PreviewDeletion, request, TREE_TIMEOUT_S).losses
