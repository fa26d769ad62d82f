"""Find duplicate files in a drive, and move a duplicate to the trash while keeping another copy.

Each digest is encrypted with its own key, so the database can't group by digest. As in fdupes, files are first grouped
by size, using an index. Digests are only decrypted and compared for files of the same size.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from dataclasses import dataclass, replace
from functools import partial
from typing import TYPE_CHECKING, Any

from peewee import fn

from cloudgrpc.errors import LastCopy, Missing
from cloudgrpc.meta import prepared
from cloudgrpc.meta.db import prefer_indexes
from cloudgrpc.meta.encryption import sealing
from cloudgrpc.meta.files import by_size, changes, deletion_effects, descriptions, digests, favourites, tree
from cloudgrpc.meta.files.by_size import Position
from cloudgrpc.meta.files.contents import Holders
from cloudgrpc.meta.files.models import Entry, Favourite, Version
from cloudgrpc.meta.links import albums
from cloudgrpc.meta.photos import captions, dating, hiding, live_photos, side_files

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.meta.files.deletion_effects import DeletableFile
    from cloudgrpc.meta.files.tree import Person, Reached

# The maximum number of versions compared per page, which bounds its time. Decrypting a digest takes about 0.05 ms.
MAX_COMPARED = 500

# Counting sidecar files means reading their names, so it's only done in folders with at most this many entries.
MAX_NAMES_READ = 1000


@dataclass(frozen=True)
class _Candidate:
    """The newest version of a live file that has the same size as another version."""

    entry_id: str
    size_bytes: int
    digest: str
    wrapped_key: str
    claimed_by: str


def page(person: Person, start: Position, limit: int) -> tuple[list[list[DeletableFile]], Position | None]:
    """Return groups of duplicates among the person's own files, largest files first.

    The first file in each group is the best one to keep. Once the page has `limit` files, it ends after the current
    size. The second value is the `start` of the next page, or None on the last page. A page may be empty even though
    more pages follow.
    """
    prefer_indexes()
    is_compared, following = _next_versions(person.account_id, start)
    if is_compared is None:
        return [], None

    owners_key = sealing.wrapped_of(person.account_id)
    groups: list[list[str]] = []
    candidates = _candidates_by_size(person, is_compared)
    for size_bytes in sorted(candidates, reverse=True):
        if sum(map(len, groups)) >= limit:
            following = Position(size_bytes)
            break
        groups += _equal_among(candidates[size_bytes], owners_key, person)

    return _described(person, groups), following


def trash(person: Person, file_id: str, kept_file_id: str) -> None:
    """Move a file to the trash, but only if the person has another live, readable file with its content.

    The kept file inherits the deleted file's date, marks and albums. A Live Photo is only deleted as a whole, and only
    if both its picture and its video have duplicates in the kept one.

    The check and the deletion happen under the drive's lock, so if two tabs each delete the file that the other keeps,
    the second request is rejected.

    Raises: Missing (the file to delete), OwnerOnly, LastCopy, AlbumFull.
    """
    tree.lock([person.account_id])
    file = tree.reach_file(person, file_id).check_own()
    try:
        kept = tree.reach_file(person, kept_file_id)
    except Missing as error:
        raise LastCopy(name=file.name) from error
    if not _can_replace(person, kept, file) or live_photos.paired_videos([file.entry_id]):
        raise LastCopy(name=file.name)

    # Find all the pairs first, because changing a date separates a picture from its video.
    kept_videos = _videos_of(person, kept)
    replacements = [(file, kept)]
    for video in _videos_of(person, file):
        equal_videos = [one for one in kept_videos if _can_replace(person, one, video)]
        if not equal_videos:
            raise LastCopy(name=video.name)
        replacements.append((video, equal_videos[0]))
    for deleted, staying in replacements:
        changes.trash(person, deleted.entry_id)
        _pass_marks_on(person, deleted, staying)
    for staying in (kept, *kept_videos):
        dating.pass_on(file.version_id or "", staying.version_id or "")


def _videos_of(person: Person, picture: Reached) -> list[Reached]:
    return [tree.reach_file(person, video_id) for _, video_id in live_photos.motions([picture.entry_id])]


def _pass_marks_on(person: Person, file: Reached, kept: Reached) -> None:
    albums.pass_on(file, kept)
    captions.merge(person, file.entry_id, kept.entry_id)
    if favourites.among(person, [file.entry_id]):
        favourites.mark(person, kept.entry_id, is_favourite=True)
    # Only transfer the file's own hidden mark. Otherwise, cleaning up a hidden folder of old backups would hide all the
    # originals.
    if hiding.marked_among([file.entry_id]):
        hiding.mark(person, [kept.entry_id], is_hidden=True)


def _can_replace(person: Person, kept: Reached, file: Reached) -> bool:
    """Return whether `kept` is a duplicate of `file` that the person owns and that is currently readable."""
    if kept.entry_id == file.entry_id or not kept.is_own:
        return False
    holders = Holders(person)
    versions = holders.by_id([kept.version_id or "", file.version_id or ""])
    kept_version = versions[kept.version_id or ""]
    deleted_version = versions[file.version_id or ""]

    # The digest is "" if it's only someone else's claim, or if its key is damaged. An empty digest proves nothing.
    digest = holders.digest(kept_version)
    is_equal = digest != "" and digest == holders.digest(deleted_version)
    has_equal_size = kept_version.size_bytes == deleted_version.size_bytes

    # An offline node may never come back, so a file that depends on one can't serve as the kept copy.
    return is_equal and has_equal_size and not kept_version.is_unreachable


def _next_versions(owner_id: str, start: Position) -> tuple[Any, Position | None]:
    """Select the next batch of up to `MAX_COMPARED` versions whose sizes occur more than once.

    Return a condition that matches them, and the position of the following batch. The condition is None if no repeated
    sizes are left, and the position is None if no versions remain.
    """
    # Each repeated size has at least two versions, so this many sizes are more than enough to fill a page.
    repeated = _repeated_sizes(owner_id, start.size_bytes, limit=MAX_COMPARED // 2 + 1)
    if not repeated:
        return None, None
    first_size_bytes, first_count = repeated[0]
    if first_count > MAX_COMPARED:
        skipped_count = start.skipped_count if first_size_bytes == start.size_bytes else 0
        return _part_of_size(owner_id, Position(first_size_bytes, skipped_count), first_count)

    sizes = []
    following = None
    version_count = 0
    for size_bytes, count in repeated:
        version_count += count
        if version_count > MAX_COMPARED:
            following = Position(size_bytes)
            break
        sizes.append(size_bytes)
    return (Version.owner_id == owner_id) & Version.size_bytes.in_(sizes), following


def _part_of_size(owner_id: str, start: Position, count: int) -> tuple[Any, Position]:
    """Select a batch like `_next_versions`, for a size whose `count` versions don't fit on one page.

    Raw photos, or the parts of an archive, can all have the same size. They are compared in batches ordered by
    modification time, because a duplicate usually keeps that time. Duplicates that fall into different batches aren't
    found.
    """
    versions = Version.alias()
    part = versions.select(versions.version_id)
    part = part.where(versions.owner_id == owner_id, versions.size_bytes == start.size_bytes)
    part = part.order_by(versions.modified_ns).offset(start.skipped_count).limit(MAX_COMPARED)
    compared_count = start.skipped_count + MAX_COMPARED
    if compared_count < count:
        following = Position(start.size_bytes, compared_count)
    else:
        following = Position(start.size_bytes - 1)
    return Version.version_id.in_(part), following


def _candidates_by_size(person: Person, is_compared: Any) -> dict[int, list[_Candidate]]:
    """Return the live files whose newest version matches a condition, grouped by size. Skip symbolic links."""
    columns = Entry.entry_id, Version.size_bytes, Version.digest, Version.wrapped_key, Version.claimed_by
    query = by_size.live_files(person, *columns).where(is_compared, Version.link_target == "")
    found = defaultdict(list)
    for candidate in prepared.records(_Candidate, query):
        found[candidate.size_bytes].append(candidate)
    return found


def _equal_among(candidates: list[_Candidate], owners_key: str, person: Person) -> list[list[str]]:
    """Group the IDs of same-size files by digest, omitting files that have no duplicate."""
    if len(candidates) == 1:
        return []
    by_digest = defaultdict(list)
    for one in candidates:
        if digests.is_trusted(one.claimed_by, person):
            by_digest[sealing.listed_digest(owners_key, one.wrapped_key, one.digest)].append(one.entry_id)

    # Files with damaged keys all have the digest "", but aren't known to be identical.
    return [file_ids for digest, file_ids in by_digest.items() if digest and len(file_ids) > 1]


def _described(person: Person, groups: list[list[str]]) -> list[list[DeletableFile]]:
    """Describe groups of duplicates, treating each Live Photo as one item.

    Two Live Photos are only duplicates if their videos are identical too.
    """
    items = _items(person, [file_id for group in groups for file_id in group])
    holders = Holders(person)
    videos = holders.by_id([video.version_id for item in items.values() for video in item.motions])
    # A video with an unknown digest never matches another video.
    video_digests = {version_id: holders.digest(video) or version_id for version_id, video in videos.items()}
    unshown_ids = set(hiding.in_hidden_folders(person.account_id, list(items)))
    captioned_ids = set(captions.among([file_id for file_id, item in items.items() if not item.is_shared]))

    described = []
    for group in groups:
        rank = partial(_rank_to_keep, unshown_ids=unshown_ids, has_private_caption=not captioned_ids.isdisjoint(group))
        by_videos = defaultdict(list)
        for item in filter(None, map(items.get, group)):
            by_videos[frozenset(video_digests[video.version_id] for video in item.motions)].append(item)
        described += [sorted(equal, key=rank) for equal in by_videos.values() if len(equal) > 1]
    starred_ids = set(_starred_by_others(list(items), person.account_id))
    return [[_with_need(one, group[0], starred_ids) for one in group] for group in described]


def _with_need(one: DeletableFile, kept: DeletableFile, starred_ids: set[str]) -> DeletableFile:
    """Return a duplicate with `is_needed_by_members` set if share members would miss it.

    If the kept file is in the same shared folder, members can use that instead.
    """
    is_starred = one.is_shared and one.file.file_id in starred_ids
    return replace(one, is_needed_by_members=is_starred or not one.shared_ids <= kept.shared_ids)


def _items(person: Person, file_ids: list[str]) -> dict[str, DeletableFile]:
    """Describe files, keyed by ID.

    A Live Photo's video is attached to its picture rather than listed separately. Sidecar files are omitted too,
    because they are only useful next to their own photo.
    """
    item_ids = sorted(set(file_ids).difference(live_photos.paired_videos(file_ids)))
    pairs = live_photos.motions(item_ids)
    described = deletion_effects.describe(person, [*item_ids, *(video_id for _, video_id in pairs)])
    files = {one.file.file_id: one for one in described}
    for still_id, video_id in pairs:
        files[still_id] = files[still_id].with_motion(files[video_id])

    side_ids = side_files.among([one.file for one in described])
    items = [files[one] for one in item_ids if one not in side_ids]
    counts = _entry_counts(sorted({one.file.parent_id for one in items}))
    return {one.file.file_id: replace(one, folder_entry_count=counts[one.file.parent_id]) for one in items}


def _entry_counts(folder_ids: list[str]) -> Counter[str]:
    """Count the entries in each folder. To its owner, a folder that contains only sidecar files is empty."""
    counts = Counter[str]()
    for (folder_id, _), count in descriptions.child_counts(folder_ids).items():
        counts[folder_id] += count
    return counts - side_files.counts_in([one for one in folder_ids if counts[one] <= MAX_NAMES_READ])


@prepared.rows(str)
def _starred_by_others(ids: Sequence[str], owner_id: str) -> Any:
    return Favourite.select(Favourite.entry).where(Favourite.entry.in_(ids), Favourite.account != owner_id)


def _rank_to_keep(
    one: DeletableFile, unshown_ids: set[str], *, has_private_caption: bool
) -> tuple[bool | int | str, ...]:
    """Return a sort key that puts the best copy to keep first.

    `unshown_ids` contains the IDs of the files in hidden folders.
    """
    return (
        one.is_deletable_by_others,
        # Keeping a shared copy would transfer the private caption to it, where members could read it.
        one.is_shared and has_private_caption,
        not one.file.is_hidden,
        # Keeping only the copy in a hidden folder, such as a messaging app's, would remove the photo from the timeline.
        one.file.file_id in unshown_ids,
        not one.is_in_use,
        not (one.is_in_album or one.file.is_favourite),
        # The oldest copy is likely the original.
        one.file.created_at,
        one.path,
    )


@prepared.rows(tuple[int, int])
def _repeated_sizes(owner_id: str, max_bytes: int, limit: int) -> Any:
    """Return each size shared by several of a drive's versions, with the version count, largest first.

    Previous versions and the trash are included, so that the query only needs to read the index.
    """
    count = fn.COUNT(Version.size_bytes)
    versions = by_size.descending(Version.select(Version.size_bytes, count), owner_id, max_bytes)
    return versions.group_by(Version.owner_id, Version.size_bytes).having(count > 1).limit(limit)
