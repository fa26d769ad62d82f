"""Describe where a change happened, and how much of it is visible from inside a given folder.

An event stores the path that its entry had at the time, so a folder's history never shows what happened elsewhere, no
matter where things are moved later.
"""

from __future__ import annotations

from dataclasses import dataclass

from cloudgrpc.core.files.temporary_names import is_temporary

# The ID and name of each entry on a path, from the root folder down.
EntryPath = tuple[tuple[str, str], ...]

# The ID prefix length that's enough to tell the folders in one drive apart.
ID_DIGITS = 12

MESSAGES = {
    "added": "{path} was added",
    "changed": "{path} was changed",
    "renamed": "{before} was renamed to {path}",
    "moved": "{before} was moved to {path}",
    "moved_in": "{path} was moved here from another folder",
    "moved_out": "{path} was moved to another folder",
    "deleted": "{path} was deleted",
    "restored": "{path} was restored from the trash",
    "copy_shared": "a copy of {path} was shared",
}


@dataclass(frozen=True)
class FolderHistoryChange:
    """A change to the entry at the end of `path`.

    `action` is a key of `MESSAGES`. `before` is only set for "moved".
    """

    action: str
    path: EntryPath
    before: EntryPath = ()

    def without_temporary_files(self) -> FolderHistoryChange | None:
        """Return the change as a user would see it, hiding the temporary files that programs use when saving."""
        if is_temporary(self.path[-1][1]):
            return None
        return FolderHistoryChange("changed", self.path) if self.before and is_temporary(self.before[-1][1]) else self

    def serialize(self) -> str:
        """Serialise the change for `Event.change`.

        Names are never empty and never contain a slash, so a name can't be mistaken for an entry marker.
        """
        paths = (
            "".join(make_entry_marker(entry_id) + name for entry_id, name in path) for path in (self.path, self.before)
        )
        return "/".join([self.action, *paths])


@dataclass(frozen=True)
class VisibleChange:
    """A change inside a folder, with paths relative to that folder."""

    action: str
    path: str
    before: str = ""

    def format_message(self, folder_path: str) -> str:
        top = folder_path.rstrip("/")
        return MESSAGES[self.action].format(path=f"{top}/{self.path}", before=f"{top}/{self.before}")


def make_entry_marker(entry_id: str) -> str:
    """Return the marker that a serialised change contains if it happened at or below the entry.

    An `entry_id` of "" means the root folder.
    """
    return f"/{entry_id[:ID_DIGITS]}"


def view_from_folder(folder_id: str, stored: str) -> VisibleChange | None:
    """Return a serialised change as seen from inside a folder, or None if nothing changed there.

    `folder_id` is "" for the root folder. `stored` comes from `FolderHistoryChange.serialize`, and contains the action,
    the entry's path and, for a move, its previous path. A move into or out of the folder only shows the path that's
    inside it. If both paths are the same, the folder itself or one of its ancestors was moved, which changes nothing
    inside it.
    """
    action, path, *earlier = stored.removesuffix("/").split("//")
    path = _get_relative_path(folder_id, path)
    before = _get_relative_path(folder_id, "".join(earlier))
    if path and before:
        if path == before:
            return None
        is_in_place = path.rpartition("/")[0] == before.rpartition("/")[0]
        return VisibleChange("renamed" if is_in_place else "moved", path, before)
    if before:
        return VisibleChange("moved_out", before)
    if path:
        return VisibleChange("moved_in" if earlier else action, path)
    if action == "copy_shared" and folder_id:
        # The copy is of the folder itself.
        return VisibleChange(action, "")
    return None


def was_within(outer_id: str, folder_id: str, stored: str) -> bool:
    """Return whether the folder was `outer_id`, or inside it, when the given change happened in the folder."""
    path = next((f"/{path}" for path in stored.split("//")[1:] if make_entry_marker(folder_id) in f"/{path}"), "")
    return outer_id == folder_id or make_entry_marker(outer_id) in path.partition(make_entry_marker(folder_id))[0]


def _get_relative_path(folder_id: str, path: str) -> str:
    steps = path.split("/")
    if folder_id:
        top = next((index for index, step in enumerate(steps) if step.startswith(folder_id[:ID_DIGITS])), len(steps))
        steps = steps[top + 1 :]
    return "/".join(step[ID_DIGITS:] for step in steps)
