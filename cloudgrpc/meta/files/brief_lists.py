"""List a folder with only what `ls` shows of each file. Plain rows cost a third of what `files.page` builds."""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from cloudgrpc.core.files.paths import name_key
from cloudgrpc.meta.files import files
from cloudgrpc.meta.models import Entry, Version
from cloudgrpc.meta.prepared import Prepared, blank

if TYPE_CHECKING:
    from cloudgrpc.meta.files.files import Folder
    from cloudgrpc.meta.files.tree import Person

BriefFile = tuple[str, str, int, int, int | None, str, bool]  # the columns of _FILES

_FILES = Prepared(
    lambda: (
        Entry.select(
            Entry.entry_id,
            Entry.name,
            Version.size_bytes,
            Entry.modified_at,
            files.MODIFIED_NS,
            Version.link_target,
            Version.is_foreign,
        )
        .join(Version, on=(Entry.version_id == Version.version_id))
        .where(Entry.parent == blank("folder_id"), Entry.kind == "file", Entry.name_key > blank("key"))
        .order_by(Entry.name_key)
        .limit(blank("limit"))
    )
)


@dataclass(frozen=True)
class BriefPage:
    folders: list[Folder]
    files: list[BriefFile]
    last: tuple[str, str, str] | None  # this and the next are as in `files.Page`
    rename_count: int = 0


def page(person: Person, folder_id: str, after: tuple[str, str, str] | None, limit: int) -> BriefPage:
    """Do as `files.page` without the trash. Raises: Missing."""
    found = _page(person, folder_id, after, limit)
    return (
        replace(found, rename_count=files.rename_count(folder_id or person.root_id)) if after or found.last else found
    )


def _page(person: Person, folder_id: str, after: tuple[str, str, str] | None, limit: int) -> BriefPage:
    first = files.page(person, folder_id, with_trash=False, after=after, limit=limit, kinds=("folder",))
    if first.last:
        return BriefPage(first.folders, [], first.last)
    remaining, key = limit - len(first.folders), after[1] if after and after[0] == "file" else ""
    found = _FILES.all(folder_id=folder_id or person.root_id, key=key, limit=remaining + 1)
    if len(found) <= remaining:
        return BriefPage(first.folders, found, None)
    if not remaining:
        return BriefPage(first.folders, [], ("folder", name_key(first.folders[-1].name), first.folders[-1].folder_id))
    file_id, name, *_ = found[remaining - 1]
    return BriefPage(first.folders, found[:remaining], ("file", name_key(name), file_id))
