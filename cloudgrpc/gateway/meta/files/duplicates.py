"""Find duplicate files in a drive, and move a duplicate to the trash while keeping another copy.

Each digest is encrypted with its own key, so the database can't group by digest. As in fdupes, files are first grouped
by size, using an index. Digests are only decrypted and compared for files of the same size.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from dataclasses import dataclass, replace
from functools import partial
from typing import TYPE_CHECKING, Any

from peewee import ModelSelect, Select, fn

from cloudgrpc.core.sharing.audience import reveals_captions
from cloudgrpc.errors import LastCopy, Missing
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.db import prefer_indexes
from cloudgrpc.gateway.meta.encryption import sealing
from cloudgrpc.gateway.meta.files import (
    changes,
    damage,
    deletion_effects,
    descriptions,
    digests,
    favourites,
    largest_files,
    tree,
)
from cloudgrpc.gateway.meta.files.contents import VersionFinder
from cloudgrpc.gateway.meta.files.largest_files import SizeCursor
from cloudgrpc.gateway.meta.files.models import Entry, Favourite, Version
from cloudgrpc.gateway.meta.links import albums
from cloudgrpc.gateway.meta.photos import captions, hidden_photos, live_photos, photo_dates, sidecar_files
from cloudgrpc.gateway.meta.sharing import readers

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.gateway.meta.files.deletion_effects import DeletableFile
    from cloudgrpc.gateway.meta.files.tree import AccessibleEntry, Principal

# The maximum number of versions compared per page, which bounds its time. Decrypting a digest takes about 0.05 ms.
MAX_VERSIONS_PER_PAGE = 500

# Counting sidecar files means reading their names, so it's only done in folders with at most this many entries.
MAX_SIDECAR_SCAN_ENTRIES = 1000


@dataclass(frozen=True)
class _Candidate:
    """The newest version of a live file that has the same size as another version."""

    entry_id: str
    size_bytes: int
    digest: str
    wrapped_key: str
    claimed_by: str


@dataclass(frozen=True)
class LeftBehind:
    """What the kept file didn't inherit from a deleted duplicate, because it would have revealed something."""

    caption: bool
    linked_album: bool


def list_page(
    principal: Principal, start: SizeCursor, limit: int
) -> tuple[list[list[DeletableFile]], SizeCursor | None]:
    """Return groups of duplicates among the person's own files, largest files first.

    The first file in each group is the best one to keep. Once the page has `limit` files, it ends after the current
    size. The second value is the `start` of the next page, or None on the last page. A page may be empty even though
    more pages follow.
    """
    prefer_indexes()
    is_compared, next_start = _select_next_batch(principal.account_id, start)
    if is_compared is None:
        return [], None

    owners_key = sealing.get_wrapped_key(principal.account_id)
    groups: list[list[str]] = []
    candidates = _group_candidates_by_size(principal, is_compared)
    for size_bytes in sorted(candidates, reverse=True):
        if sum(map(len, groups)) >= limit:
            next_start = SizeCursor(size_bytes)
            break
        groups += _group_by_digest(candidates[size_bytes], owners_key, principal)

    return _describe_groups(principal, groups), next_start


def trash(principal: Principal, file_id: str, kept_file_id: str) -> LeftBehind:
    """Move a file to the trash, but only if the person has another live, readable file with its content.

    The kept file inherits the deleted file's date and marks, and its albums that have no link. It also inherits the
    caption, unless more people would then see it. A Live Photo is only deleted as a whole, and only if both its picture
    and its video have duplicates in the kept one.

    The check and the deletion happen under the drive's lock, so if two tabs each delete the file that the other keeps,
    the second request is rejected.

    Raises: Missing (the file to delete), OwnerOnly, LastCopy, AlbumFull.
    """
    tree.lock([principal.account_id])
    file = tree.resolve_file(principal, file_id).check_own()
    try:
        kept = tree.resolve_file(principal, kept_file_id)
    except Missing as error:
        raise LastCopy(name=file.name) from error
    if not _can_replace(principal, kept, file) or live_photos.filter_paired_videos([file.entry_id]):
        raise LastCopy(name=file.name)

    # Find all the pairs first, because changing a date separates a picture from its video.
    kept_videos = _get_live_photo_videos(principal, kept)
    replacements = [(file, kept)]
    for video in _get_live_photo_videos(principal, file):
        matches = [kept_video for kept_video in kept_videos if _can_replace(principal, kept_video, video)]
        if not matches:
            raise LastCopy(name=video.name)
        replacements.append((video, matches[0]))
    keeps_caption = leaves_linked_album = False
    for deleted, survivor in replacements:
        if _would_reveal_caption(deleted, survivor):
            keeps_caption = True
        else:
            captions.merge(principal, deleted.entry_id, survivor.entry_id)
        changes.trash(principal, deleted.entry_id)
        leaves_linked_album |= albums.transfer_memberships(deleted, survivor)
        _transfer_marks(principal, deleted, survivor)
    for survivor in (kept, *kept_videos):
        photo_dates.copy_if_better(file.version_id or "", survivor.version_id or "")
    return LeftBehind(keeps_caption, leaves_linked_album)


def _would_reveal_caption(file: AccessibleEntry, kept: AccessibleEntry) -> bool:
    if not captions.filter_captioned([file.entry_id]):
        return False
    kept_caption = captions.get_for_file(kept.entry_id)
    if kept_caption.merge(captions.get_for_file(file.entry_id)) == kept_caption:
        return False
    return reveals_captions(readers.list_grants(kept), readers.list_grants(file))


def _get_live_photo_videos(principal: Principal, picture: AccessibleEntry) -> list[AccessibleEntry]:
    return [tree.resolve_file(principal, video_id) for _, video_id in live_photos.find_videos([picture.entry_id])]


def _transfer_marks(principal: Principal, file: AccessibleEntry, kept: AccessibleEntry) -> None:
    if favourites.filter_ids(principal, [file.entry_id]):
        favourites.mark(principal, kept.entry_id, is_favourite=True)
    # Only transfer the file's own hidden mark. Otherwise, cleaning up a hidden folder of old backups would hide all the
    # originals.
    if hidden_photos.filter_marked([file.entry_id]):
        hidden_photos.set_hidden(principal, [kept.entry_id], is_hidden=True)


def _can_replace(principal: Principal, kept: AccessibleEntry, file: AccessibleEntry) -> bool:
    """Return whether `kept` is a duplicate of `file` that the person owns and that is currently readable."""
    if kept.entry_id == file.entry_id or not kept.is_own:
        return False
    finder = VersionFinder(principal)
    versions = finder.find_by_id([kept.version_id or "", file.version_id or ""])
    kept_version = versions[kept.version_id or ""]
    deleted_version = versions[file.version_id or ""]

    # The digest is "" if it's only someone else's claim, or if its key is damaged. An empty digest proves nothing.
    digest = finder.get_digest(kept_version)
    is_equal = digest != "" and digest == finder.get_digest(deleted_version)
    has_equal_size = kept_version.size_bytes == deleted_version.size_bytes

    # An offline node may never come back, and a backup program may delete its file.
    may_be_lost = kept_version.is_unreachable or kept_version.is_backup_file
    return is_equal and has_equal_size and not may_be_lost


def _select_next_batch(owner_id: str, start: SizeCursor) -> tuple[Any, SizeCursor | None]:
    """Select the next batch of up to `MAX_VERSIONS_PER_PAGE` versions whose sizes occur more than once.

    Return a condition that matches them, and the position of the following batch. The condition is None if no repeated
    sizes are left, and the position is None if no versions remain.
    """
    # Each repeated size has at least two versions, so this many sizes are more than enough to fill a page.
    repeated = _list_repeated_sizes(owner_id, start.size_bytes, limit=MAX_VERSIONS_PER_PAGE // 2 + 1)
    if not repeated:
        return None, None
    first_size_bytes, first_count = repeated[0]
    if first_count > MAX_VERSIONS_PER_PAGE:
        skipped_count = start.skipped_count if first_size_bytes == start.size_bytes else 0
        return _select_same_size_batch(owner_id, SizeCursor(first_size_bytes, skipped_count), first_count)

    sizes = []
    next_start = None
    version_count = 0
    for size_bytes, count in repeated:
        version_count += count
        if version_count > MAX_VERSIONS_PER_PAGE:
            next_start = SizeCursor(size_bytes)
            break
        sizes.append(size_bytes)
    return (Version.owner_id == owner_id) & Version.size_bytes.in_(sizes), next_start


def _select_same_size_batch(owner_id: str, start: SizeCursor, count: int) -> tuple[Any, SizeCursor]:
    """Select a batch like `_select_next_batch`, for a size whose `count` versions don't fit on one page.

    Raw photos, or the parts of an archive, can all have the same size. They are compared in batches ordered by
    modification time, because a duplicate usually keeps that time. Duplicates that fall into different batches aren't
    found.
    """
    versions = Version.alias()
    batch = versions.select(versions.version_id)
    batch = batch.where(versions.owner_id == owner_id, versions.size_bytes == start.size_bytes)
    batch = batch.order_by(versions.modified_ns).offset(start.skipped_count).limit(MAX_VERSIONS_PER_PAGE)
    compared_count = start.skipped_count + MAX_VERSIONS_PER_PAGE
    if compared_count < count:
        next_start = SizeCursor(start.size_bytes, compared_count)
    else:
        next_start = SizeCursor(start.size_bytes - 1)
    return Version.version_id.in_(batch), next_start


def _group_candidates_by_size(principal: Principal, is_compared: Any) -> dict[int, list[_Candidate]]:
    """Return the live files whose newest version matches a condition, grouped by size. Skip symbolic links."""
    columns = Entry.entry_id, Version.size_bytes, Version.digest, Version.wrapped_key, Version.claimed_by
    query = largest_files.live_files_query(principal, *columns).where(is_compared, Version.link_target == "")
    # A file that can't be read must never be offered as the one to keep.
    query = query.where(~damage.is_unreachable())
    candidates = defaultdict(list)
    for candidate in prepared.fetch_records(_Candidate, query):
        candidates[candidate.size_bytes].append(candidate)
    return candidates


def _group_by_digest(candidates: list[_Candidate], owners_key: str, principal: Principal) -> list[list[str]]:
    """Group the IDs of same-size files by digest, omitting files that have no duplicate."""
    if len(candidates) == 1:
        return []
    by_digest = defaultdict(list)
    for file in candidates:
        if digests.is_trusted(file.claimed_by, principal):
            by_digest[sealing.decrypt_digest_or_empty(owners_key, file.wrapped_key, file.digest)].append(file.entry_id)

    # Files with damaged keys all have the digest "", but aren't known to be identical.
    return [file_ids for digest, file_ids in by_digest.items() if digest and len(file_ids) > 1]


def _describe_groups(principal: Principal, groups: list[list[str]]) -> list[list[DeletableFile]]:
    """Describe groups of duplicates, treating each Live Photo as one item.

    Two Live Photos are only duplicates if their videos are identical too.
    """
    items = _describe_items(principal, [file_id for group in groups for file_id in group])
    finder = VersionFinder(principal)
    videos = finder.find_by_id([video.version_id for item in items.values() for video in item.motions])
    # A video with an unknown digest never matches another video.
    video_digests = {version_id: finder.get_digest(video) or version_id for version_id, video in videos.items()}
    hidden_ids = set(hidden_photos.filter_in_hidden_folders(principal.account_id, list(items)))
    captioned_ids = set(captions.filter_captioned([file_id for file_id, item in items.items() if not item.is_shared]))

    described = []
    for group in groups:
        rank = partial(_keep_priority, unshown_ids=hidden_ids, has_private_caption=not captioned_ids.isdisjoint(group))
        by_videos = defaultdict(list)
        for item in filter(None, map(items.get, group)):
            by_videos[frozenset(video_digests[video.version_id] for video in item.motions)].append(item)
        described += [sorted(matches, key=rank) for matches in by_videos.values() if len(matches) > 1]
    starred_ids = set(_list_starred_by_others(list(items), principal.account_id))
    return [[_flag_if_needed(item, group[0], starred_ids) for item in group] for group in described]


def _flag_if_needed(duplicate: DeletableFile, kept: DeletableFile, starred_ids: set[str]) -> DeletableFile:
    """Return a duplicate with `is_needed_by_members` set if share members would miss it.

    If the kept file is in the same shared folder, members can use that instead.
    """
    is_starred = duplicate.is_shared and duplicate.file.file_id in starred_ids
    return replace(duplicate, is_needed_by_members=is_starred or not duplicate.shared_ids <= kept.shared_ids)


def _describe_items(principal: Principal, file_ids: list[str]) -> dict[str, DeletableFile]:
    """Describe files, keyed by ID.

    A Live Photo's video is attached to its picture rather than listed separately. Sidecar files are omitted too,
    because they are only useful next to their own photo.
    """
    item_ids = sorted(set(file_ids).difference(live_photos.filter_paired_videos(file_ids)))
    pairs = live_photos.find_videos(item_ids)
    described = deletion_effects.describe(principal, [*item_ids, *(video_id for _, video_id in pairs)])
    files = {item.file.file_id: item for item in described}
    for still_id, video_id in pairs:
        files[still_id] = files[still_id].with_motion(files[video_id])

    sidecar_ids = sidecar_files.find_ids([item.file for item in described])
    items = [files[item] for item in item_ids if item not in sidecar_ids]
    counts = _count_entries(sorted({item.file.parent_id for item in items}))
    return {item.file.file_id: replace(item, folder_entry_count=counts[item.file.parent_id]) for item in items}


def _count_entries(folder_ids: list[str]) -> Counter[str]:
    """Count the entries in each folder. To its owner, a folder that contains only sidecar files is empty."""
    counts = Counter[str]()
    for (folder_id, _), count in descriptions.count_children(folder_ids).items():
        counts[folder_id] += count
    return counts - sidecar_files.count_per_folder(
        [entry_id for entry_id in folder_ids if counts[entry_id] <= MAX_SIDECAR_SCAN_ENTRIES]
    )


@prepared.rows(str)
def _list_starred_by_others(ids: Sequence[str], owner_id: str) -> ModelSelect[Favourite]:
    return Favourite.select(Favourite.entry).where(Favourite.entry.in_(ids), Favourite.account != owner_id)


def _keep_priority(
    duplicate: DeletableFile, unshown_ids: set[str], *, has_private_caption: bool
) -> tuple[bool | int | str, ...]:
    """Return a sort key that puts the best copy to keep first.

    `unshown_ids` contains the IDs of the files in hidden folders.
    """
    return (
        duplicate.is_deletable_by_others,
        # A private caption doesn't move to a shared copy, so keeping that copy would lose it.
        duplicate.is_shared and has_private_caption,
        not duplicate.file.is_hidden,
        # Keeping only the copy in a hidden folder, such as a messaging app's, would remove the photo from the timeline.
        duplicate.file.file_id in unshown_ids,
        not duplicate.is_in_use,
        not (duplicate.is_in_album or duplicate.file.is_favourite),
        # The oldest copy is likely the original.
        duplicate.file.created_at,
        duplicate.path,
    )


@prepared.rows(tuple[int, int])
def _list_repeated_sizes(owner_id: str, max_bytes: int, limit: int) -> Select:
    """Return each size shared by several of a drive's versions, with the version count, largest first.

    Previous versions and the trash are included, so that the query only needs to read the index.
    """
    count = fn.COUNT(Version.size_bytes)
    versions = largest_files.order_by_size(Version.select(Version.size_bytes, count), owner_id, max_bytes)
    return versions.group_by(Version.owner_id, Version.size_bytes).having(count > 1).limit(limit)
