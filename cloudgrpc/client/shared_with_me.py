"""List what others share with this person, by owner. Each entry gets a name that is unique for its owner."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.client import paging
from cloudgrpc.core.files.paths import free_name, name_key
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from collections.abc import Container, Iterable, Iterator

    from cloudgrpc.client.session import Session

PAGE = 1000


@dataclass(frozen=True)
class Share:
    """A file or folder that somebody shares with this person."""

    # This is the name that is used in paths.
    name: str
    entry: pb.SharedFileEntry


# The outer keys are the owners' e-mail addresses, and the inner ones are the `name_key` of each name.
Shares = dict[str, dict[str, Share]]


def shared_with_me(session: Session, consent: str = "") -> Shares:
    """Return what others share with this person. `consent`: "accepted", "waiting", or "" for both."""
    return by_owner(_entries(session, consent))


def by_owner(entries: Iterable[pb.SharedFileEntry]) -> Shares:
    """Group shares by owner.

    An older gateway does not name shares. Two with the same name then become `a.jpg` and `a (2).jpg`, in the order they
    were shared.
    """
    found: Shares = {}
    for entry in sorted(entries, key=lambda entry: (entry.shared_at, entry.share_token)):
        shares = found.setdefault(entry.shared_by_email, {})
        name = entry.share_name or _free_name(entry.filename, shares)
        shares[name_key(name)] = Share(name, entry)
    return found


def _free_name(name: str, taken: Container[str]) -> str:
    return free_name(name, lambda candidate: name_key(candidate) in taken) if name_key(name) in taken else name


def _entries(session: Session, consent: str) -> Iterator[pb.SharedFileEntry]:
    request = pb.GetSharedFilesRequest(session_token=session.token, page_size=PAGE, consent=consent)
    for page in paging.pages(session, session.gateway.files.GetSharedFiles, request):
        yield from page.shared_files
