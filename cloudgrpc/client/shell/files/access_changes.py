"""Confirm a `mv` or `cp` that would give someone access."""

from __future__ import annotations

import sys
from itertools import islice
from typing import TYPE_CHECKING

from cloudgrpc.client.shell.files import confirmation
from cloudgrpc.client.shell.files.audience import list_readers
from cloudgrpc.client.terminal import terminal
from cloudgrpc.core.accounts.access_keys import is_access_key
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from cloudgrpc.client.places import RemotePlace
    from cloudgrpc.client.session import Session

MAX_IDS_PER_REQUEST = 5000


def confirm(session: Session, action: str, sources: Sequence[RemotePlace], folder: RemotePlace) -> bool:
    """Say whose access a move or copy into the folder would change, and return whether to go ahead.

    Raises: UsageWrong in a script, if anyone would gain access.
    """
    # An access key can't see who has access.
    if is_access_key(session.token):
        return True
    # `mv` is rejected between drives, so there's nothing to confirm.
    previews = [change for change in _preview(session, action, sources, folder) if not change.changes_owner]
    gains = [f"Gains access: {who}" for change in previews if (who := list_readers(change.gained))]
    losses = [f"Loses access: {who}" for change in previews if (who := list_readers(change.lost))]
    for line in dict.fromkeys([*gains, *losses]):
        print(line, file=sys.stderr)
    if gains:
        confirmation.require_terminal()
    return not ((gains or losses) and terminal.can_ask()) or terminal.confirm_change("Change who has access?")


def _preview(
    session: Session, action: str, sources: Sequence[RemotePlace], folder: RemotePlace
) -> Iterator[pb.PreviewAccessChangeResponse]:
    remaining_ids = (source.entry_id for source in sources if source.entry_id and not source.is_shared_list)
    while batch := list(islice(remaining_ids, MAX_IDS_PER_REQUEST)):
        request = pb.PreviewAccessChangeRequest(
            session_token=session.token, action=action, file_ids=batch, target_folder_id=folder.entry_id
        )
        yield session.call(session.gateway.sharing.PreviewAccessChange, request)
