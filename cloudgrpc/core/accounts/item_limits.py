"""Limit items that take up space in the database but use little or none of the storage quota.

Each limit has a base value and grows with the quota. An account that's over a limit keeps everything it has, and can
still do anything that doesn't add more items of that kind.
"""

from __future__ import annotations

from dataclasses import dataclass

KIB = 1 << 10


@dataclass(frozen=True)
class ItemLimit:
    base: int
    # The number of quota bytes needed for each additional item.
    quota_bytes_each: int

    def for_quota(self, quota_bytes: int) -> int:
        return self.base + quota_bytes // self.quota_bytes_each


# For comparison, ext4 provides one inode for each 16 KiB.
ENTRIES = ItemLimit(10_000, 2 * KIB)

PREVIOUS_VERSIONS = ENTRIES

# The limit for each kind of record, such as events. The oldest records are deleted to stay within it.
RECORDS = ENTRIES

# Chunk rows outlive their files until node inventories have found that no copies remain.
DELETED_CHUNKS = ItemLimit(50_000, KIB)

# Windows stores about 400 bytes of properties for each file.
PROPERTY_BYTES = ItemLimit(4 << 20, 4)

# The limit on unfinished uploads. A client's batches can contain up to 1,024 of them.
UPLOADS = ItemLimit(2_000, 256 * KIB)

# The limit on the total number of parts across all unfinished uploads.
PARTS = ItemLimit(10_000, 256 * KIB)

SHARES = ItemLimit(2_000, 128 * KIB)
LINKS = ItemLimit(5_000, 256 * KIB)

# The albums that back multi-file links also count.
ALBUMS = LINKS

ALBUM_MEMBERS = ItemLimit(50_000, 16 * KIB)

# davfs2 holds a lock on each file that's waiting to be uploaded.
LOCKS = ItemLimit(2_000, 128 * KIB)


@dataclass(frozen=True)
class ItemCounts:
    """The number of items that a drive contains or a change adds.

    Items in the trash are counted, but the root folder and extra versions aren't.
    """

    entries: int = 0
    versions: int = 0
    property_bytes: int = 0
    uploads: int = 0

    def __add__(self, other: ItemCounts) -> ItemCounts:
        return ItemCounts(
            self.entries + other.entries,
            self.versions + other.versions,
            self.property_bytes + other.property_bytes,
            self.uploads + other.uploads,
        )

    def __neg__(self) -> ItemCounts:
        return ItemCounts(-self.entries, -self.versions, -self.property_bytes, -self.uploads)


NO_ITEMS = ItemCounts()
NEW_FOLDER = ItemCounts(entries=1)
NEW_FILE = ItemCounts(entries=1, versions=1)
NEW_VERSION = ItemCounts(versions=1)
NEW_UPLOAD = ItemCounts(uploads=1)


def find_exceeded_limit(
    held: ItemCounts, added: ItemCounts, quota_bytes: int, *, replaces_version: bool = False
) -> tuple[str, int] | None:
    """Return the `ItemCounts` field that a change would push over its limit, and that limit, or None if it fits.

    `held` is what the drive currently contains, and `added` is what the change adds. `replaces_version` means that the
    new version replaces an old one, so the number of versions doesn't grow.
    """
    limit = ENTRIES.for_quota(quota_bytes)
    if added.entries > 0 and held.entries + added.entries > limit:
        return "entries", limit
    # Only previous versions count, so subtract one version per entry. This way, files can still be replaced in a drive
    # that has too many entries.
    added_previous = 0 if replaces_version else added.versions - added.entries
    limit = PREVIOUS_VERSIONS.for_quota(quota_bytes)
    if added_previous > 0 and held.versions - held.entries + added_previous > limit:
        return "versions", limit
    limit = PROPERTY_BYTES.for_quota(quota_bytes)
    if added.property_bytes > 0 and held.property_bytes + added.property_bytes > limit:
        return "property_bytes", limit
    limit = UPLOADS.for_quota(quota_bytes)
    if added.uploads > 0 and held.uploads + added.uploads > limit:
        return "uploads", limit
    return None
