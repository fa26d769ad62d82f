"""Steps that advance the clock, so that shares, links, trashed files, purchases and closed accounts expire."""

from __future__ import annotations

from typing import TYPE_CHECKING

from drive_model.history import step
from drive_model.model import HOUR_S

if TYPE_CHECKING:
    from drive_model.history import ModelHistory


@step(0.03, focused=0.8)
def wait(history: ModelHistory) -> None:
    hours = history.pick([9, 2 * 24, 12 * 24, 31 * 24])
    history.say(f"{hours} hours pass")
    history.pass_time(hours * HOUR_S)
    history.check_after_time()
