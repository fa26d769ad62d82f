"""Remove control characters from names stored by an earlier release."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.core.files.paths import find_free_name, replace_control_chars
from cloudgrpc.meta import prepared
from cloudgrpc.meta.files import entry_updates, tree
from cloudgrpc.meta.files.entry_updates import RepairName
from cloudgrpc.meta.files.models import Entry
from cloudgrpc.meta.files.names import PAGE

if TYPE_CHECKING:
    from peewee import ModelSelect


def replace_control_characters() -> None:
    """Rename entries whose names were allowed by an earlier release but are now rejected by `check_name`."""
    after = ""
    while rows := _select_names(after):
        for entry_id, parent_id, name, trashed_path in rows:
            if replace_control_chars(name + trashed_path) != name + trashed_path:
                _rename(entry_id, parent_id or "", name, replace_control_chars(trashed_path))
        after = rows[-1][0]


def _rename(entry_id: str, parent_id: str, old_name: str, trashed_path: str) -> None:
    def is_taken(name: str) -> bool:
        return name != old_name and tree.find_live_child(parent_id, name) is not None

    name = replace_control_chars(old_name)
    new_name = find_free_name(name, is_taken) if is_taken(name) else name
    entry_updates.apply([RepairName(entry_id, new_name, trashed_path)])


@prepared.rows(tuple[str, str | None, str, str])
def _select_names(after: str) -> ModelSelect[Entry]:
    query = Entry.select(Entry.entry_id, Entry.parent, Entry.name, Entry.trashed_path)
    return query.where(Entry.entry_id > after).order_by(Entry.entry_id).limit(PAGE)
