"""Decide which steps put a folder back to an earlier moment.

An entry is rewound if it was in the folder then or is in it now, so a rewind to the moment before a rewind undoes it.
The folder itself keeps its name and place.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Literal

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

REWIND_DAYS = 30

Action = Literal["lost", "reverted", "restored", "moved", "trashed"]


@dataclass(slots=True)
class State:
    entry_id: str
    parent_id: str | None  # None in the trash, before its creation, and for the root folder
    name: str
    version_id: str | None  # None for a folder; "" if the version was permanently deleted
    created_at: int


@dataclass(frozen=True, slots=True)
class Step:
    action: Action
    path: str
    is_folder: bool
    entry_id: str
    target_id: str = ""  # the version, or the folder, that it returns to
    name: str = ""
    source: str = ""  # the present path of an entry that moves


class _Tree:
    """A drive at one moment. It has all folders, but only the files that have changed."""

    def __init__(self, states: Mapping[str, State], known: Mapping[str, tuple[str, ...]]) -> None:
        self.states = states
        self._ways = dict(known)

    def way(self, entry_id: str) -> tuple[str, ...]:
        """Return the IDs from the topmost entry down to this one."""
        if entry_id not in self._ways:
            self._ways[entry_id] = (entry_id,)  # ends a cycle, which a wrong clock could make
            state = self.states.get(entry_id)
            if state and state.parent_id:
                self._ways[entry_id] = *self.way(state.parent_id), entry_id
        return self._ways[entry_id]

    def path(self, entry_id: str) -> str:
        return "".join(f"/{self.states[one].name}" for one in self.way(entry_id)[1:] if one in self.states)


class Planner:
    """`former`: what the entries that have changed since the moment were like then."""

    def __init__(
        self, present: Mapping[str, State], former: Mapping[str, State], root_id: str, folder_id: str, moment: int
    ) -> None:
        earlier = {**present, **former}
        earlier |= {key: replace(one, parent_id=None) for key, one in earlier.items() if one.created_at >= moment}
        self._now = _Tree(present, {})
        self._then = _Tree(earlier | {folder_id: present[folder_id]}, {folder_id: self._now.way(folder_id)})
        self._former = former
        self._root_id = root_id
        self._folder_id = folder_id

    def steps(self) -> list[Step]:
        """Return the steps in the order in which they can be taken. A name may be taken until a later step frees it."""
        files = list[Step]()
        steps = list[Step]()
        folders = list[Step]()
        for key in sorted(self._then.states.keys() - {self._folder_id}, key=lambda one: len(self._then.way(one))):
            if self._was_live(key):
                steps += self._returning(key) if key in self._former and self._is_rewound(key) else ()
                continue
            new = self._now.states.get(key)
            parent_id = new.parent_id if new else None
            if new and parent_id and self._will_live(parent_id):
                step = Step("trashed", f"{self._then.path(parent_id)}/{new.name}", new.version_id is None, key)
                if self._is_rewound(key) or self._is_rewound(parent_id):
                    (folders if step.is_folder else files).append(step)
        # A file gets its earlier content before it returns to a share, whose members must not see the later one.
        steps.sort(key=lambda step: not (step.action == "reverted" and self._is_live(step.entry_id)))
        # New files go first, which frees their names. A new folder may still hold old files.
        return [*files, *steps, *folders]

    def _returning(self, key: str) -> Iterator[Step]:
        old = self._then.states[key]
        path = self._then.path(key)
        is_folder = old.version_id is None
        if not self._is_kept(key):
            yield Step("lost", path, is_folder, key)
            return
        new = self._now.states[key]
        parent_id = next(one for one in (old.parent_id, new.parent_id, self._folder_id) if one and self._will_live(one))
        if (parent_id, old.name) != (new.parent_id, new.name):
            source = self._now.path(key) if self._is_live(key) else ""
            yield Step("moved" if source else "restored", path, is_folder, key, parent_id, old.name, source)
        if old.version_id != new.version_id:
            yield Step("reverted" if old.version_id else "lost", path, is_folder, key, old.version_id or "")

    def _is_kept(self, key: str) -> bool:
        return self._now.way(key)[0] in self._now.states

    def _is_live(self, key: str) -> bool:
        return self._now.way(key)[0] == self._root_id

    def _was_live(self, key: str) -> bool:
        top_id = self._then.way(key)[0]
        return top_id == self._root_id or top_id not in self._then.states  # a purged folder may leave no trace

    def _will_live(self, key: str) -> bool:
        return self._is_kept(key) and (self._was_live(key) if self._is_rewound(key) else self._is_live(key))

    def _is_rewound(self, key: str) -> bool:
        return self._folder_id in (self._root_id, *self._then.way(key), *self._now.way(key))
