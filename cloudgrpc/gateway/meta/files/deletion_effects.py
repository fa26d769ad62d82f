"""Describe what the owner would gain and lose by deleting a file, so that they can make an informed choice.

The quota counts every file by its logical size, so deleting a duplicate frees its full size, even if it shares chunks
with the file that is kept. The storage is only freed once the file is removed from the trash.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from peewee import ModelSelect, fn

from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.files import audiences, file_search, tree
from cloudgrpc.gateway.meta.files.ancestry import Ancestry
from cloudgrpc.gateway.meta.files.models import Entry, Version
from cloudgrpc.gateway.meta.links.models import Album, AlbumMember
from cloudgrpc.gateway.meta.sharing.models import Share, is_unexpired

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.gateway.meta.files.descriptions import File
    from cloudgrpc.gateway.meta.files.tree import Principal


@dataclass(frozen=True)
class DeletableFile:
    """A live file, and the effects of deleting it."""

    file: File
    path: str
    # The total size of the file's versions that count towards the quota.
    freed_bytes: int
    older_version_count: int

    # These three flags are also set if they apply to one of the file's ancestors. The link may be an album link.
    has_link: bool
    is_in_album: bool
    is_deletable_by_others: bool

    # The IDs of the shared entries among the file and its ancestors.
    shared_ids: frozenset[str]

    # Only set for duplicates: the video of a Live Photo, and the number of entries in the file's folder.
    motions: Sequence[File] = ()
    folder_entry_count: int = 0
    # Whether share members would miss this duplicate, even though the first file in its group is kept.
    is_needed_by_members: bool = False

    def with_motion(self, video: DeletableFile) -> DeletableFile:
        """Return the effects of deleting this picture together with its video."""
        return replace(
            self,
            motions=[*self.motions, video.file],
            freed_bytes=self.freed_bytes + video.freed_bytes,
            older_version_count=self.older_version_count + video.older_version_count,
            has_link=self.has_link or video.has_link,
            shared_ids=self.shared_ids | video.shared_ids,
        )

    @property
    def is_shared(self) -> bool:
        return bool(self.shared_ids)

    @property
    def is_in_use(self) -> bool:
        """Return whether deleting the file would lose anything that a duplicate can't replace."""
        return self.has_link or self.is_shared or self.older_version_count > 0


def describe(principal: Principal, file_ids: list[str]) -> list[DeletableFile]:
    """Describe live files in the person's own drive, in the order of `file_ids`."""
    root = tree.resolve_folder(principal, "")
    files = file_search.get_files_by_id(principal, root, file_ids)
    version_counts = dict(_count_versions(file_ids))
    freed_bytes: dict[str, int] = {}
    for batch in tree.split_batches(file_ids):
        freed_bytes |= tree.sum_subtree_bytes(Entry.entry_id.in_(batch))

    # A link, share or album also applies to a file through any of the file's ancestors.
    ancestry = Ancestry()
    ancestry.load(file_ids)
    chains = {file_id: ancestry.list_ids_to_root(file_id) for file_id in file_ids}
    entry_ids = sorted({entry_id for chain in chains.values() for entry_id in chain})
    linked_ids = audiences.filter_linked(entry_ids)
    shared_ids = audiences.filter_shared(entry_ids)
    album_member_ids = set(_select_album_members(entry_ids))
    writable_ids = set(_select_writable(entry_ids, now()))

    return [
        DeletableFile(
            file=files[file_id],
            path="/" + "/".join(ancestry.get_relative_names(file_id, root.entry_id) or []),
            freed_bytes=freed_bytes[file_id],
            older_version_count=version_counts[file_id] - 1,
            has_link=not linked_ids.isdisjoint(chains[file_id]),
            shared_ids=frozenset(shared_ids.intersection(chains[file_id])),
            is_in_album=not album_member_ids.isdisjoint(chains[file_id]),
            is_deletable_by_others=not writable_ids.isdisjoint(chains[file_id]),
        )
        for file_id in file_ids
    ]


@prepared.rows(tuple[str, int])
def _count_versions(ids: Sequence[str]) -> ModelSelect[Version]:
    query = Version.select(Version.entry, fn.COUNT(Version.number))
    return query.where(Version.entry.in_(ids)).group_by(Version.entry)


@prepared.rows(str)
def _select_writable(ids: Sequence[str], moment: int) -> ModelSelect[Share]:
    is_active = is_unexpired(Share.until_at, moment)
    return Share.select(Share.entry).where(Share.entry.in_(ids), Share.permission == "write", is_active)


@prepared.rows(str)
def _select_album_members(ids: Sequence[str]) -> ModelSelect[AlbumMember]:
    """Return the entries that are in an album.

    Selections don't count: to the owner, a selection is just the content of a link, not an album.
    """
    return AlbumMember.select(AlbumMember.entry).join(Album).where(AlbumMember.entry.in_(ids), ~Album.is_selection)
