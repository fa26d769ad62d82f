"""List a user's history: events in their drive and account, and what they did in other people's drives."""

from __future__ import annotations

import heapq
import json
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from peewee import SQL

from cloudgrpc.core import old_sentences
from cloudgrpc.core.paging import how_many_fit
from cloudgrpc.meta import prepared
from cloudgrpc.meta.events.events import OPERATOR
from cloudgrpc.meta.events.models import Event

if TYPE_CHECKING:
    from cloudgrpc.meta.files.tree import Person

# Higher than any event ID.
NEWEST = (1 << 63) - 1

# Details that describe the caller, and that only the caller may see.
OF_THE_CALLER = ("from", "client", "operator")

# The columns selected by `_newest`.
_Row = tuple[int, int, str, str, str, str, str, str]


@dataclass(frozen=True)
class Happening:
    """An event as shown to the requesting user. `at` is in microseconds since 1970."""

    event_id: int
    at: int
    kind: str
    message: str
    details: dict[str, Any]
    # Who caused the event, or "" if it was the cluster itself.
    by_email: str
    # The event code, or "" if it's unknown.
    code: str


def happenings(person: Person, before: int, limit: int) -> tuple[list[Happening], int | None]:
    """Return the newest events with IDs below `before`, and the next page's `before` (None at the end)."""
    found = heapq.merge(
        *(query(before, limit + 1, person.account_id) for query in (_in_mine, _elsewhere)), reverse=True
    )
    seen = [_view(person, row) for row in found]
    count = min(limit, how_many_fit(len(one.message) + 2 * len(json.dumps(one.details)) for one in seen))
    return seen[:count], seen[count - 1].event_id if count < len(seen) else None


def _newest(of_person: Any, before: int, limit: int) -> Any:
    return (
        Event.select(
            Event.event_id,
            Event.at,
            Event.kind,
            Event.code,
            Event.message,
            Event.details,
            Event.account_id,
            Event.actor_id,
        )
        .where(of_person & (Event.event_id < before))
        .order_by(Event.event_id.desc())
        .limit(limit)
    )


@prepared.rows(_Row)
def _in_mine(before: int, limit: int, account_id: str) -> Any:
    return _newest(Event.account_id == account_id, before, limit)


# `actor_id <> ''` must be written exactly as in the partial index, or SQLite won't use the index.
@prepared.rows(_Row)
def _elsewhere(before: int, limit: int, account_id: str) -> Any:
    return _newest((Event.actor_id == account_id) & SQL("actor_id <> ''"), before, limit)


def _view(person: Person, row: _Row) -> Happening:
    """Convert a row to an event, including only what this person is allowed to see.

    For an event in someone else's drive, the stored "seen" and "seen_facts" replace the owner's message and facts. The
    caller's IP address and client are hidden if another user or an admin caused the event.
    """
    event_id, at, kind, code, message, packed, account_id, actor_id = row
    details = json.loads(packed)
    by_email = details.pop("by", person.email)
    seen = details.pop("seen", message)
    seen_facts = details.pop("seen_facts", {})
    if account_id != person.account_id:
        message = seen
        details = details | seen_facts
    details.pop("for_operators", None)
    # Events from before 0.4.0 have no code, so their code and facts are recovered from the English message.
    if not code:
        code, facts = old_sentences.event(kind, message)
        details = facts | details
    if (actor_id and actor_id != person.account_id) or by_email == OPERATOR:
        details = {name: value for name, value in details.items() if name not in OF_THE_CALLER}
    return Happening(event_id, at, kind, message, details, by_email, code)
