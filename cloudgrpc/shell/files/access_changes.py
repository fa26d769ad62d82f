"""Say who would gain or lose access through `mv`, `cp` or `restore`."""

from __future__ import annotations

from itertools import islice
from typing import TYPE_CHECKING

from cloudgrpc.errors import CloudError
from cloudgrpc.pb import cloud_storage_pb2 as pb
from cloudgrpc.terminal import render

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.client.places import RemotePlace
    from cloudgrpc.client.session import Session

MAX_NAMES = 5
MAX_IDS_PER_REQUEST = 5000


def describe(session: Session, action: str, sources: Sequence[RemotePlace], folder: RemotePlace) -> list[str]:
    """Return lines that say whose access would change if the sources were moved or copied into the folder."""
    entry_ids = [source.entry_id for source in sources if not source.is_shared_list]
    return describe_ids(session, action, entry_ids, folder.entry_id)


def describe_ids(session: Session, action: str, entry_ids: Sequence[str], folder_id: str) -> list[str]:
    """Return lines that say whose access an action on these entries would change.

    There are none if the gateway can't tell, because the user has signed in with an access key.
    """
    lines: list[str] = []
    remaining_ids = iter(entry_ids)
    while batch := list(islice(remaining_ids, MAX_IDS_PER_REQUEST)):
        request = pb.PreviewAccessChangeRequest(
            session_token=session.token, action=action, file_ids=batch, target_folder_id=folder_id
        )
        try:
            change = session.call(session.gateway.sharing.PreviewAccessChange, request)
        except CloudError:
            # If the error also applies to the command itself, the command will report it.
            continue
        # `mv` is rejected between drives, so there's nothing to confirm.
        if not change.changes_owner:
            audiences = {"Gains access": change.gained, "Loses access": change.lost}
            lines += [f"{label}: {who}" for label, audience in audiences.items() if (who := _list_readers(audience))]
    return list(dict.fromkeys(lines))


def _list_readers(audience: pb.Audience) -> str:
    phrases = list(dict.fromkeys(grant.email for grant in audience.grants if grant.email))[:MAX_NAMES]
    if other_count := audience.people - len(phrases):
        phrases.append("1 other person" if other_count == 1 else f"{other_count} other people")
    if audience.public_links:
        phrases.append("anyone with a public link")
    if audience.invitation_links:
        phrases.append("anyone with an invitation link")
    return render.printable(", ".join(phrases))
