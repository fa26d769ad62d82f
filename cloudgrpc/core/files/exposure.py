"""Decide what a rewind, an undo or a restore may show to other people.

Going back only shows a name, version or item to people who could see it when it went away. It never moves a live item
to where more people can see it. So a folder's contents never have to be read: a live folder can't gain readers, and
nothing can be added to a deleted one.

A top is an entry with a share or link, and its audience is the people who have one. `meta.sharing.exposure` enforces
the rule in the transaction. The rewind planner only applies it so that the preview is right.
"""

from __future__ import annotations

import sys
from dataclasses import dataclass, field
from enum import Enum, auto
from typing import TYPE_CHECKING

from cloudgrpc.core.files import paths

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping, Sequence

# When something went away if it's still there.
NEVER = sys.maxsize


class Consent(Enum):
    """How much of the rule a person has waived."""

    NONE = auto()
    # A rewind with `reveal`. It covers many items at once, so it still can't show a team anything from Managers only.
    REWIND = auto()
    # A person has chosen the item and where it goes.
    FULL = auto()


@dataclass(frozen=True, slots=True)
class Place:
    """The folder that an entry is in, or was deleted from."""

    folder_id: str | None
    deleted_at: int = NEVER


@dataclass(frozen=True)
class Audiences:
    """For each top, when its newest share or link began to give access."""

    since_at: Mapping[str, int] = field(default_factory=dict)
    # A team's members are one audience, as old as the team.
    team_folder_id: str = ""
    # The members' other shares, which only give them more to see in Managers only.
    of_members_since_at: Mapping[str, int] = field(default_factory=dict)

    def __bool__(self) -> bool:
        return bool(self.since_at or self.team_folder_id)

    def find_on_path(self, path_ids: Sequence[str], consent: Consent = Consent.NONE) -> dict[str, int]:
        """Return the tops on a path that the consent doesn't cover, each with its newest audience's start."""
        is_in_team_folder = self.team_folder_id in path_ids
        tops = {self.team_folder_id: 0} if is_in_team_folder and consent is not Consent.FULL else {}
        if consent is Consent.NONE:
            for times in [self.since_at] if is_in_team_folder else [self.since_at, self.of_members_since_at]:
                tops |= {each: max(times[each], tops.get(each, 0)) for each in path_ids if each in times}
        return tops


@dataclass(frozen=True)
class Exposure:
    """Where some entries of one drive are, who can see them, and since when."""

    audiences: Audiences
    # The entries and all the folders above them.
    places: dict[str, Place]
    # For each entry and top, when the entry was last moved into that top.
    arrivals: dict[tuple[str, str], int]

    def get_path(self, entry_id: str) -> list[str]:
        """Return the IDs down to an entry. The path continues through the trash, but not through a purged folder."""
        upwards: list[str] = []
        next_id: str | None = entry_id
        while next_id in self.places and next_id not in upwards:
            upwards.append(next_id)
            next_id = self.places[next_id].folder_id
        return upwards[::-1]

    def get_deleted_at(self, path_ids: Iterable[str]) -> int:
        return min((self.places[entry_id].deleted_at for entry_id in path_ids), default=NEVER)

    def get_arrival(self, path_ids: Sequence[str], top_id: str) -> int:
        """Return since when the last entry on a path has been in a top that's also on it."""
        return max(self.arrivals.get((entry_id, top_id), 0) for entry_id in path_ids[path_ids.index(top_id) :])

    def find_strangers(self, old: Sequence[str], new: Sequence[str], gone_at: int, consent: Consent) -> set[str]:
        """Return the tops on the `new` path that weren't showing what was on the `old` path at `gone_at`."""
        return {
            top_id
            for top_id, since_at in self.audiences.find_on_path(new, consent).items()
            if top_id not in old or max(since_at, self.get_arrival(old, top_id)) > gone_at
        }

    def would_reveal(self, entry_id: str, folder_id: str | None, consent: Consent, replaced_at: int = NEVER) -> bool:
        """Return whether an entry would reach strangers in a folder, or where it is if that's None.

        `replaced_at` is when the name or version that it would get back went away.
        """
        old = self.get_path(entry_id)
        new = old if folder_id is None else [*self.get_path(folder_id), entry_id]
        strangers = self.find_strangers(old, new, min(replaced_at, self.get_deleted_at(old)), consent)
        if strangers != {entry_id}:
            return bool(strangers)
        # An entry's own shares and links follow it into the trash and back, so its deletion doesn't matter to them.
        return entry_id in self.find_strangers(old, new, replaced_at, consent)

    def move(self, entry_id: str, folder_id: str, top_ids: Iterable[str], moment: int) -> dict[str, int]:
        """Put an entry in a folder that's inside these tops, and return its arrivals that have changed.

        A move inside a top mustn't reveal anything, so the entry takes the latest arrival of the folders it leaves.
        """
        old = self.get_path(entry_id)
        times = {top_id: self.get_arrival(old, top_id) if top_id in old else moment for top_id in top_ids}
        changed = {top_id: at for top_id, at in times.items() if at > self.arrivals.get((entry_id, top_id), 0)}
        self.arrivals.update({(entry_id, top_id): at for top_id, at in changed.items()})
        self.places[entry_id] = Place(folder_id)
        return changed


def find_renamed_at(name: str, current_name: str, former_names: Iterable[tuple[str, int]]) -> int:
    """Return when an entry last showed a name that's coming back, or 0 if that's unknown.

    `former_names` has the time when each earlier name ended. A name is as revealing with a number added as without.
    """
    if paths.is_same_or_numbered(name, current_name):
        return NEVER
    # If the same step also moved the entry, its new readers never saw the name.
    return max((at - 1 for former, at in former_names if paths.is_same_or_numbered(name, former)), default=0)
