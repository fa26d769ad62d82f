"""Recognize content that was taken down by its size and digest, under any name in its owner's drive.

A digest that only its sender vouches for may be a lie, so then the size alone decides.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from cloudgrpc.errors import ContentTakenDown
from cloudgrpc.meta import prepared
from cloudgrpc.meta.encryption import sealing
from cloudgrpc.meta.files import digests, tree
from cloudgrpc.meta.files.models import Entry, Version
from cloudgrpc.meta.links.models import AlbumMember, Link, TakenDown

if TYPE_CHECKING:
    from collections.abc import Sequence


def add(link: Link) -> None:
    """Record all that a link gives, or would if it were not in the trash. Empty files are no content."""
    for version in _versions(link, Version.size_bytes > 0, tops=True):
        _record(link.account_id, link.link_id, version.size_bytes, _digest(link.account_id, version))


def check(link: Link) -> None:
    """Check that a link gives nothing that was taken down. Raises: ContentTakenDown."""
    if _has_any(link.account_id):
        sizes = TakenDown.select(TakenDown.size_bytes).where(TakenDown.account == link.account_id)
        for version in _versions(link, Version.size_bytes.in_(sizes), tops=Entry.parent.is_null(False)):
            if _is_among(link.account_id, version):
                raise ContentTakenDown(name=version.entry.name)


def among(account_id: str, version_ids: Sequence[str]) -> set[str]:
    """Return those of an account's versions whose content was taken down."""
    batches = tree.batches(version_ids if _has_any(account_id) else [])
    versions = (one for batch in batches for one in Version.select().where(Version.version_id.in_(batch)))
    return {one.version_id for one in versions if _is_among(account_id, one)}


def _versions(link: Link, wanted: Any, *, tops: Any) -> list[Version]:
    members = AlbumMember.select(AlbumMember.entry).where(AlbumMember.album == link.album_id)
    tops = Entry.entry_id.in_(members if link.album_id else [link.entry_id]) & tops
    newest = tree.entries_of(tree.below(tops), Entry.version_id)
    return list(Version.select().where(Version.version_id.in_(newest), wanted))


def _is_among(account_id: str, version: Version) -> bool:
    known = _digests(account_id, version.size_bytes)
    return bool(known) and ("" in known or _digest(account_id, version) in {"", *known})


def _digest(account_id: str, version: Version) -> str:
    return digests.trusted_digest(version, sealing.wrapped_of(account_id), None)


@prepared.change
def _record(account_id: str, link_id: str, size_bytes: int, digest: str) -> Any:
    return TakenDown.insert(
        account=account_id, link_id=link_id, size_bytes=size_bytes, digest=digest
    ).on_conflict_ignore()


@prepared.exists
def _has_any(account_id: str) -> Any:
    return TakenDown.select(TakenDown.link_id).where(TakenDown.account == account_id)


@prepared.rows(str)
def _digests(account_id: str, size_bytes: int) -> Any:
    return TakenDown.select(TakenDown.digest).where(TakenDown.account == account_id, TakenDown.size_bytes == size_bytes)
