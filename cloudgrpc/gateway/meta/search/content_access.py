"""Decide whose contents a search may use. Results, counts and snippets only come from the files that this allows.

The searched folders already exclude the trash, Locked Folder, inactive shares and whatever is outside a key's folder.
That's enough for listing a name. Contents must also pass the checks for downloads, which `access_check` makes.
"""

from __future__ import annotations

from collections import defaultdict
from typing import TYPE_CHECKING

from cloudgrpc.gateway.meta.links import access_check

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from cloudgrpc.gateway.meta.files.search_scopes import SearchedFolder
    from cloudgrpc.gateway.meta.files.tree import Principal


def list_downloadable(
    principal: Principal, owner_id: str, folders: Mapping[str, SearchedFolder], files: Sequence[tuple[str, str, str]]
) -> set[str]:
    """Return the IDs of the files in one drive that the person can download now.

    `files` are (ID, parent ID, version ID), with "" as the parent of a file that is itself shared. `folders` lists
    parents first.
    """
    if access_check.is_visitor(principal):
        return set()
    if principal.account_id == owner_id or not access_check.is_invited(principal):
        return {file_id for file_id, _, _ in files}

    # Files have the same shares as the nearest shared entry above them, so check each such entry only once.
    shared_ids = access_check.list_shared_entry_ids(principal)
    nearest_ids: dict[str, str] = {}
    for folder_id, folder in folders.items():
        inherits = folder.parent_id and folder_id not in shared_ids
        nearest_ids[folder_id] = nearest_ids[folder.parent_id] if inherits else folder_id
    groups: dict[str, dict[str, str]] = defaultdict(dict)
    for file_id, parent_id, version_id in files:
        nearest_id = nearest_ids[parent_id] if parent_id and file_id not in shared_ids else file_id
        groups[nearest_id][version_id] = file_id
    return {
        file_ids[version_id]
        for nearest_id, file_ids in groups.items()
        for version_id in access_check.authorise_versions(principal, nearest_id, list(file_ids))
    }
