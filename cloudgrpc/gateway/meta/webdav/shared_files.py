"""Let editor applications save a file that was shared without its folder.

While saving, editors create files next to the document, and rename or delete the document itself. None of that reaches
the owner's drive. Temporary files in shared/OWNER are stored in the guest's own .editing/OWNER folder. A document that
an editor renames or deletes stays where it is. It's only hidden from that access key, until it's written again or a
short timeout passes.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.core.files.saves import MAX_SAVE_DURATION_US
from cloudgrpc.core.files.temporary_names import is_temporary, parse_lock_name
from cloudgrpc.gateway.meta.db import now, rows
from cloudgrpc.gateway.meta.files import changes, freed_names, tree
from cloudgrpc.gateway.meta.files.models import Entry
from cloudgrpc.gateway.meta.sharing.models import Share

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

    from cloudgrpc.gateway.meta.files.tree import DriveLimits, Principal

EDITING_FOLDER = ".editing"
MAX_LISTED = 1000


def filter_editable(principal: Principal, entry_ids: Iterable[str]) -> tuple[str, ...]:
    """Filter shared entries down to the files that the user can edit."""
    query = Share.select(Share.entry).join(Entry).where(Share.email == principal.email, Share.permission == "write")
    files = {entry_id for (entry_id,) in rows(query.where(Entry.kind == "file"))}
    return tuple(entry_id for entry_id in entry_ids if entry_id in files)


def is_editor_temp_name(name: str, shares: Mapping[str, str], documents: Iterable[str]) -> bool:
    """Return whether a name looks like one that an editor uses while saving.

    Only these files can be stored in shared/OWNER. They go to the guest's own drive, so any other file would appear to
    have been delivered to the owner when it hadn't.
    """
    document_ids = set(documents)
    return is_temporary(name) or any(
        share_name in name for share_name, entry_id in shares.items() if entry_id in document_ids
    )


def find_temp_folder_id(principal: Principal, owner: str) -> str | None:
    """Return the ID of the folder for temporary files next to an owner's documents, if it exists."""
    top = tree.find_live_child(principal.root_id, EDITING_FOLDER)
    folder = tree.find_live_child(top.entry_id, owner) if top else None
    return folder.entry_id if folder and folder.kind == "folder" else None


def make_temp_folder(principal: Principal, owner: str, limits: DriveLimits) -> None:
    """Create the folder for temporary files. The caller must have locked the user's drive.

    Raises: see `changes.make_folder`.
    """
    parent_id = principal.root_id
    for name in (EDITING_FOLDER, owner):
        child = tree.find_live_child(parent_id, name)
        exists = child is not None and child.kind == "folder"
        parent_id = (
            child.entry_id if child and exists else changes.make_folder(principal, parent_id, name, limits).folder_id
        )


def list_temp_files(principal: Principal, owner: str) -> list[Entry]:
    inside = Entry.parent == (find_temp_folder_id(principal, owner) or "")
    return list(Entry.select().where(inside).order_by(Entry.modified_at.desc()).limit(MAX_LISTED))


def is_saving(principal: Principal, owner: str) -> bool:
    """Return whether an editor has just written a file that may replace one of the owner's documents."""
    recent = (file for file in list_temp_files(principal, owner) if file.modified_at > now() - MAX_SAVE_DURATION_US)
    return any(not parse_lock_name(file.name, 0) for file in recent)


def hide(principal: Principal, file_id: str) -> None:
    freed_names.add(principal, file_id, file_id, "")


def is_hidden(principal: Principal, file_id: str) -> bool:
    return freed_names.find(principal, file_id, "", now()) is not None
