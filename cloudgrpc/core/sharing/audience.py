"""Describe who can read an entry, and compare two such audiences.

A grant is one way in: a share with one person, or one link. An audience is a list of grants. A person can have several
grants, so audiences are counted and compared by reader, which is the person or the link.
"""

from __future__ import annotations

from dataclasses import dataclass
from enum import StrEnum
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Iterable


class GrantKind(StrEnum):
    OWNER = "owner"
    MEMBER = "member"
    # A share that its recipient hasn't accepted. They can accept it at any time.
    INVITED = "invited"
    INVITATION_LINK = "invitation_link"
    PUBLIC_LINK = "public_link"
    # A public link to an album, or to a selection of files.
    ALBUM_LINK = "album_link"
    # An upload-only link, which lets no one read.
    FILE_REQUEST = "file_request"
    # These two only serve the owner. They're listed among what a folder transfer ends.
    ALBUM = "album"
    ACCESS_KEY = "access_key"


PEOPLE = frozenset({GrantKind.OWNER, GrantKind.MEMBER, GrantKind.INVITED})
PUBLIC_LINKS = frozenset({GrantKind.PUBLIC_LINK, GrantKind.ALBUM_LINK})


@dataclass(frozen=True)
class Grant:
    """A share or link that gives access to an entry and everything inside it."""

    kind: GrantKind
    owner_id: str
    entry_id: str
    # A person's email address, or a link's ID.
    reader: str
    can_write: bool = False
    # "active", or why the grant doesn't work for now. It still counts, because it can be resumed without sharing again.
    state: str = "active"
    # A link's private label.
    label: str = ""
    # "" for a selection, which has no name.
    album_name: str = ""
    # The address to show for a share's recipient. It's a former one if they changed it before accepting.
    shown_email: str = ""

    @property
    def reader_key(self) -> tuple[str, str]:
        """The reader's identity, which differs between drives.

        Otherwise a member could find out whether someone belongs to a share, by sharing a folder with that person and
        comparing the two audiences.
        """
        return self.owner_id, self.reader


@dataclass(frozen=True)
class ReaderCounts:
    people: int
    public_links: int
    invitation_links: int
    # How many of the public links are suspended. They make nothing public, but can be turned back on.
    suspended_links: int = 0


def count_readers(grants: Iterable[Grant]) -> ReaderCounts:
    by_reader = {grant.reader_key: grant for grant in grants}.values()
    kinds = [grant.kind for grant in by_reader]
    return ReaderCounts(
        people=sum(kind in PEOPLE for kind in kinds),
        public_links=sum(kind in PUBLIC_LINKS for kind in kinds),
        invitation_links=kinds.count(GrantKind.INVITATION_LINK),
        suspended_links=sum(grant.kind in PUBLIC_LINKS and grant.state == "suspended" for grant in by_reader),
    )


def subtract(grants: Iterable[Grant], others: Iterable[Grant]) -> list[Grant]:
    """Return the grants whose readers have none of the `others`."""
    other_keys = {grant.reader_key for grant in others}
    return [grant for grant in grants if grant.reader_key not in other_keys]


def reveals_captions(grants: Iterable[Grant], others: Iterable[Grant]) -> bool:
    """Return whether `grants` show captions to anyone that `others` don't. Public links never show captions."""
    return any(grant.kind not in PUBLIC_LINKS for grant in subtract(grants, others))
