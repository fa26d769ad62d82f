"""Decide which files are read for content search. The sweep and the search both use this one condition."""

from __future__ import annotations

from collections import defaultdict
from functools import reduce
from operator import or_

from peewee import SQL, ColumnBase, Expression, fn

from cloudgrpc.core.search.readable_files import MAX_BYTES_BY_EXTENSION, READER_VERSION, TIFF_EXTENSIONS
from cloudgrpc.core.search.rereading import CHANGED_SINCE_READER_2
from cloudgrpc.gateway.meta.db import is_postgres
from cloudgrpc.gateway.meta.files import backup_files
from cloudgrpc.gateway.meta.files.models import Entry, Version
from cloudgrpc.gateway.meta.photos import hidden_filter
from cloudgrpc.gateway.meta.photos.models import Media
from cloudgrpc.gateway.meta.search.models import SearchRow

# The name prefixes of the files that Microsoft Office, macOS and Emacs keep beside a document, with its extension.
_COMPANION_PREFIXES = ("~$", "._", ".#")


def is_eligible(owner_id: str) -> Expression:
    """Return a condition on `Entry`, joined to its newest `Version`, for the files in this drive that are read.

    Sidecar files and most temporary files are left out by their extensions.
    """
    return is_readable() & is_searched(owner_id)


def is_readable() -> Expression:
    """Return the condition that a file's type and size allow reading it."""
    # One comparison for each length and size limit, because this runs for every file in a drive.
    groups = defaultdict(list)
    for extension, max_bytes in MAX_BYTES_BY_EXTENSION.items():
        groups[len(extension), max_bytes].append(f".{extension}")
    has_readable_type = reduce(
        or_,
        (
            fn.LOWER(_get_ending(length + 1)).in_(endings) & (Version.size_bytes <= max_bytes)
            for (length, max_bytes), endings in groups.items()
        ),
    )
    # The name comes first, so that documents skip the subquery.
    return has_readable_type | is_photo()


def is_searched(owner_id: str) -> Expression:
    """Return the condition that a file would be read if it were readable."""
    is_companion = fn.SUBSTR(Entry.name, 1, 2).in_(_COMPANION_PREFIXES)
    has_content = (Version.size_bytes > 0) & (Version.link_target == "")
    # The condition is null for a file that was itself moved to the trash, because it has no parent.
    is_locked = fn.COALESCE(hidden_filter.is_in_locked_folder(owner_id), False)
    return has_content & ~is_companion & ~is_locked & ~backup_files.is_backup_file()


def is_photo() -> ColumnBase:
    """Return a condition that is true if `Version` is a photo with a preview, which is read instead of the original."""
    photo = Media.alias("photo")
    has_preview = (photo.kind == "picture") & (photo.state == "ready")
    return fn.EXISTS(photo.select(SQL("1")).where(photo.version == Version.version_id, has_preview))


def is_tiff() -> ColumnBase:
    """Return the condition that `Version` is a TIFF, whose original is fetched to count its pages."""
    named = Entry.alias("named")
    has_extension = reduce(or_, (named.name.endswith(f".{extension}") for extension in TIFF_EXTENSIONS))
    return fn.EXISTS(named.select(SQL("1")).where(named.entry_id == Version.entry, has_extension))


def is_read_by_current_rules() -> ColumnBase:
    """Return the condition that today's reader would find nothing more than the one that stored `SearchRow`."""
    version = Version.alias("read_version")
    named = Entry.alias("read_entry")
    has_changed = reduce(or_, (named.name.endswith(f".{extension}") for extension in CHANGED_SINCE_READER_2))
    changed = version.select(SQL("1")).join(named, on=(named.entry_id == version.entry))
    changed = changed.where(version.version_id == SearchRow.version, has_changed)
    return (SearchRow.reader_version >= READER_VERSION) | ((SearchRow.reader_version >= SQL("2")) & ~fn.EXISTS(changed))


def _get_ending(length: int) -> ColumnBase:
    count = SQL(str(length))
    return fn.RIGHT(Entry.name, count) if is_postgres() else fn.SUBSTR(Entry.name, 0 - count)
