"""Queue the rest of a change that is too large for one transaction. `actions.large_operations` runs it.

A step does a limited amount of work, and calls `add` if more remains. It must tolerate any change to the drive since
the previous step, including the removal of the account.
"""

from __future__ import annotations

import json
from enum import StrEnum
from typing import TYPE_CHECKING

from cloudgrpc.core import jobs
from cloudgrpc.gateway.meta.jobs import queue

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

# The number of items per step when they're handled one at a time, with several statements each.
ITEMS_PER_STEP = 100


class Step(StrEnum):
    """The steps that can be continued. The values and the steps' arguments are stored, so they must not change."""

    DISABLE_KEY_LINKS = "disable_key_links"
    ERASE_ACCOUNT = "erase_account"
    FREE_STORAGE = "free_storage"
    MOVE_FOLLOWERS = "move_followers"
    SUSPEND_KEY_LINKS = "suspend_key_links"
    UPDATE_AUTHOR = "update_author"


def add(step: Step, *arguments: str | int) -> None:
    """Queue a step to run with these arguments soon after the current transaction commits."""
    queue.add(jobs.CONTINUATION, json.dumps([step, *arguments], ensure_ascii=False))


def run(subject: str, functions: Mapping[Step, Callable[..., object]]) -> None:
    """Run the step that a job's subject names, and remove the job."""
    queue.remove(jobs.CONTINUATION, subject)
    step, *arguments = json.loads(subject)
    functions[Step(step)](*arguments)
