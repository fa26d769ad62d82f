"""List a folder with only the file details that `ls` shows. Plain rows cost a third of what `folder_lists.list_page`
builds.
"""

from __future__ import annotations

import functools
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from cloudgrpc.base.text.collation import sort_key
from cloudgrpc.core.files.paths import name_key
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.files import damage, descriptions, folder_lists
from cloudgrpc.gateway.meta.files.models import Entry, Version

if TYPE_CHECKING:
    from peewee import ModelSelect

    from cloudgrpc.gateway.meta.files.descriptions import Folder
    from cloudgrpc.gateway.meta.files.tree import Principal

# The columns returned by `_prepare_files_query`.
BriefFile = tuple[str, str, int, int, int | None, str, int, int | None]


@dataclass(frozen=True)
class BriefPage:
    folders: list[Folder]
    files: list[BriefFile]
    # `last` and `rename_count` have the same meaning as in `folder_lists.FolderPage`.
    last: tuple[str, str, str] | None
    rename_count: int = 0


def list_page(
    principal: Principal, folder_id: str, after: tuple[str, str, str] | None, limit: int, *, is_natural: bool = False
) -> BriefPage:
    """Return a page of a folder's subfolders and then its files, like `folder_lists.list_page` without trash.

    `after` is the previous page's `last`. With `is_natural`, names are sorted in natural order rather than by code
    point. A listing with several pages includes the folder's rename count, so that a client can detect that a rename
    may have moved an entry between pages.

    Raises: Missing.
    """
    result = _read_page(principal, folder_id, after, limit, is_natural)
    return (
        replace(result, rename_count=folder_lists.rename_count(folder_id or principal.root_id))
        if after or result.last
        else result
    )


def _read_page(
    principal: Principal, folder_id: str, after: tuple[str, str, str] | None, limit: int, is_natural: bool
) -> BriefPage:
    """List the subfolders in full detail, and fill the rest of the page with plain file rows.

    `after` and the page's `last` are cursors: the kind, sort key and ID of the entry after which a page starts.
    """
    folder_page = folder_lists.list_page(
        principal, folder_id, with_trash=False, after=after, limit=limit, kinds=("folder",), is_natural=is_natural
    )
    if folder_page.last:
        return BriefPage(folder_page.folders, [], folder_page.last)
    remaining = limit - len(folder_page.folders)
    key = after[1] if after and after[0] == "file" else ""
    rows = _prepare_files_query(is_natural)(folder_id or principal.root_id, key, remaining + 1)
    if len(rows) <= remaining:
        return BriefPage(folder_page.folders, rows, None)
    make_key = sort_key if is_natural else name_key
    if not remaining:
        return BriefPage(
            folder_page.folders,
            [],
            ("folder", make_key(folder_page.folders[-1].name), folder_page.folders[-1].folder_id),
        )
    file_id, name, *_ = rows[remaining - 1]
    return BriefPage(folder_page.folders, rows[:remaining], ("file", make_key(name), file_id))


@functools.cache
def _prepare_files_query(is_natural: bool) -> prepared.PreparedQuery[[str, str, int], list[BriefFile]]:
    order = folder_lists.order_column(is_natural=is_natural)

    @prepared.rows(BriefFile)
    def build(folder_id: str, key: str, limit: int) -> ModelSelect[Entry]:
        query = Entry.select(
            Entry.entry_id, Entry.name, Version.size_bytes, Entry.modified_at, descriptions.MODIFIED_NS
        )
        query = query.select_extend(Version.link_target, Version.is_foreign, damage.is_lost_or_null())
        query = query.join(Version, on=(Entry.version_id == Version.version_id))
        return query.where(Entry.parent == folder_id, Entry.kind == "file", order > key).order_by(order).limit(limit)

    return build
