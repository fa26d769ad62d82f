"""Track entries that were restored before their folder, so that they can be moved back when the folder is restored too.

Apps restore multiple items one at a time, in any order. An item whose folder is still in the trash goes to the root
folder in the meantime.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.meta.db import now
from cloudgrpc.meta.files import former_states, tree
from cloudgrpc.meta.files.models import DisplacedEntry
from cloudgrpc.meta.jobs import continuations
from cloudgrpc.meta.jobs.continuations import Step
from cloudgrpc.meta.models import first_rows

if TYPE_CHECKING:
    from cloudgrpc.meta.files.tree import Person

# After this long, the owner is used to the new location, so the entry stays there.
FOLLOWS_US = 3_600_000_000

# One transaction may restore 25 folders, each with this many followers.
FOLLOWERS_PER_STEP = 20


def remember(person: Person, entry_id: str, folder_id: str, name: str, trashed_at: int) -> None:
    """Record the folder and name that an entry should have been restored to. Call this after the restore."""
    DisplacedEntry.delete().where(DisplacedEntry.entry == entry_id).execute()
    DisplacedEntry.create(
        entry=entry_id,
        actor_id=person.account_id,
        folder_id=folder_id,
        name=name,
        trashed_at=trashed_at,
        restored_at=now(),
    )


def take_followers(person: Person, folder_id: str) -> list[DisplacedEntry]:
    """Return and forget entries that were restored elsewhere while this folder was in the trash.

    If there are more than `FOLLOWERS_PER_STEP`, queue a step for the rest.

    That includes those that belong in its subfolders. The caller moves them back to their places. Entries that were
    changed since their restore, or were restored more than FOLLOWS_US ago, stay where they are.
    """
    is_own = DisplacedEntry.actor_id == person.account_id
    is_recent = DisplacedEntry.restored_at >= now() - FOLLOWS_US
    DisplacedEntry.delete().where(first_rows(DisplacedEntry, is_own & ~is_recent)).execute()
    wanted = DisplacedEntry.select(DisplacedEntry.folder_id).distinct().where(is_own, is_recent)
    followers: list[DisplacedEntry] = []
    for wanted_id in [row.folder_id for row in wanted]:
        if len(followers) < FOLLOWERS_PER_STEP and tree.is_within(folder_id, wanted_id):
            waiting = DisplacedEntry.select().where(is_own, is_recent, DisplacedEntry.folder_id == wanted_id)
            followers += list(waiting.order_by(DisplacedEntry.restored_at).limit(FOLLOWERS_PER_STEP - len(followers)))
    if followers:
        DisplacedEntry.delete().where(DisplacedEntry.entry.in_([one.entry_id for one in followers])).execute()
    if len(followers) == FOLLOWERS_PER_STEP:
        continuations.add(Step.MOVE_FOLLOWERS, person.account_id, folder_id)
    return [one for one in followers if not former_states.changed_among([one.entry_id], one.restored_at + 1)]
