"""Find photos' sidecar files among stored files, by name or because the gateway has read a date from them.

Only the owner's own sidecar files affect photos, and only those are left out of lists. Links withhold all sidecar
files, whoever they came from.
"""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING, Protocol

from cloudgrpc.core.photos.sidecar_files import has_sidecar_name
from cloudgrpc.core.photos.takeout import MAX_BYTES
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.db import rows
from cloudgrpc.gateway.meta.files import tree
from cloudgrpc.gateway.meta.files.models import Entry
from cloudgrpc.gateway.meta.files.provenance import is_owners_own
from cloudgrpc.gateway.meta.photos.models import SideFile

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from peewee import ModelSelect


class NamedFile(Protocol):
    @property
    def file_id(self) -> str: ...
    @property
    def name(self) -> str: ...
    @property
    def size_bytes(self) -> int: ...


def find_ids(files: Sequence[NamedFile]) -> set[str]:
    """Return the IDs of the sidecar files in `files`."""
    return _find_sidecar_ids({file.file_id: file.name for file in files})


def find_hidden_ids(files: Sequence[NamedFile]) -> set[str]:
    """Return the IDs of the sidecar files that a list leaves out: the owner's own, unless they're too large to read."""
    readable = [file for file in files if not (file.name.endswith(".json") and file.size_bytes > MAX_BYTES)]
    return set(_list_owned_ids(sorted(find_ids(readable))))


def count_below(folder_ids: Sequence[str]) -> int:
    """Count the sidecar files in these folders and their subfolders.

    This reads every file name, so the caller must limit the number of files.
    """
    count = 0
    for batch in tree.split_batches(folder_ids):
        folders = tree.subfolders_cte(Entry.entry_id.in_(batch))
        names = tree.select_entries(folders, Entry.entry_id, Entry.name, by=Entry.parent).where(Entry.kind == "file")
        count += len(_find_sidecar_ids(dict(rows(names))))
    return count


def count_per_folder(folder_ids: Sequence[str]) -> Counter[str]:
    """Count the owner's sidecar files directly inside each of these folders."""
    candidates = _list_candidates_in(folder_ids)
    sidecar_ids = _find_sidecar_ids({file_id: name for file_id, name, _ in candidates})
    return Counter(folder_id for file_id, _, folder_id in candidates if file_id in sidecar_ids)


@prepared.rows(tuple[str, str, str])
def _list_candidates_in(folder_ids: Sequence[str]) -> ModelSelect[Entry]:
    files = Entry.select(Entry.entry_id, Entry.name, Entry.parent).where(Entry.parent.in_(folder_ids))
    return files.where(
        Entry.kind == "file", Entry.name.endswith(".json") | Entry.name.endswith(".xmp"), is_owners_own(Entry)
    )


@prepared.rows(str)
def _list_owned_ids(ids: Sequence[str]) -> ModelSelect[Entry]:
    return Entry.select(Entry.entry_id).where(Entry.entry_id.in_(ids), is_owners_own(Entry))


def _find_sidecar_ids(names_by_id: Mapping[str, str]) -> set[str]:
    named_ids = {file_id for file_id, name in names_by_id.items() if has_sidecar_name(name)}
    json_ids = {file_id for file_id, name in names_by_id.items() if name.endswith(".json")}
    return named_ids.union(_filter_dated(sorted(json_ids - named_ids)))


@prepared.rows(str)
def _filter_dated(ids: Sequence[str]) -> ModelSelect[Entry]:
    query = Entry.select(Entry.entry_id).join(SideFile, on=(SideFile.version == Entry.version_id))
    return query.where(Entry.entry_id.in_(ids), SideFile.taken_at.is_null(False))
