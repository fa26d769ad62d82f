"""Delete the oldest records of accounts that generate too many. Otherwise, records are only deleted by age."""

from __future__ import annotations

import functools
import operator
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from peewee import Expression, ModelSelect, fn

from cloudgrpc.core.accounts import item_limits
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.accounts.models import AccessKey, Account
from cloudgrpc.gateway.meta.db import rows
from cloudgrpc.gateway.meta.events.models import Event
from cloudgrpc.gateway.meta.files.models import FreedName
from cloudgrpc.gateway.meta.transfers.models import Upload

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

BATCH_SIZE = 20_000
# File events are trimmed separately, so that file activity can't push out the record of who was given access.
FILE_TOPICS = ("entry.", "file.", "folder.", "link.received", "trash.", "upload.", "version")


@dataclass(frozen=True)
class TrimmableRecords:
    """A category of records to trim. `of` returns the condition that selects an account's records."""

    key: Any
    age: Any
    of: Callable[[str], Any]


@dataclass(frozen=True)
class AccountActivity:
    """The number of events that an account has generated recently."""

    account_id: str
    quota_bytes: int
    events: int

    @property
    def limit(self) -> int:
        return item_limits.RECORDS.for_quota(self.quota_bytes)


def count_activity(after_id: int | None) -> tuple[list[AccountActivity], int]:
    """Count the next batch of events by account, and also return the `after_id` for the next call.

    If `after_id` is None, start from the newest event.
    """
    newest_id = _get_newest_id()
    if after_id is None or after_id >= newest_id:
        return [], newest_id
    last_id = min(newest_id, after_id + BATCH_SIZE)
    return _count_activity(after_id, last_id), last_id


def find_excess(category: TrimmableRecords, account_id: str, limit: int) -> list[Any]:
    """Return the keys of up to `BATCH_SIZE` records that are older than the account's newest `limit`."""
    newest_first = category.key.model.select(category.key).where(category.of(account_id)).order_by(category.age.desc())
    return [key for (key,) in rows(newest_first.offset(limit).limit(BATCH_SIZE))]


def delete(category: TrimmableRecords, account_id: str, keys: Sequence[Any]) -> None:
    category.key.model.delete().where(category.key.in_(keys), category.of(account_id)).execute()


def _is_trimmable_event(account_id: str) -> Expression:
    # Keep unnumbered events, as `events.delete_expired` does.
    return (Event.account_id == account_id) & Event.number.is_null(False) & ~Event.kind.startswith("payment.")


def _is_about_files() -> Expression:
    return functools.reduce(operator.or_, (Event.kind.startswith(topic) for topic in FILE_TOPICS))


CATEGORIES = (
    TrimmableRecords(
        Event.event_id, Event.event_id, lambda account_id: _is_trimmable_event(account_id) & _is_about_files()
    ),
    TrimmableRecords(
        Event.event_id, Event.event_id, lambda account_id: _is_trimmable_event(account_id) & ~_is_about_files()
    ),
    TrimmableRecords(
        Upload.upload_id,
        Upload.lease_until_at,
        lambda account_id: (Upload.account == account_id) & (Upload.state != "open"),
    ),
    TrimmableRecords(
        FreedName.vacated_at,
        FreedName.vacated_at,
        lambda account_id: FreedName.key_id.in_(
            AccessKey.select(AccessKey.key_id).where(AccessKey.account == account_id)
        ),
    ),
)


@prepared.rows(AccountActivity)
def _count_activity(after_id: int, last_id: int) -> ModelSelect[Event]:
    query = Event.select(Account.account_id, Account.quota_bytes, fn.COUNT(Event.event_id).alias("events"))
    query = query.join(Account, on=(Account.account_id == Event.account_id))
    return query.where(Event.event_id > after_id, Event.event_id <= last_id).group_by(Account.account_id)


@prepared.number
def _get_newest_id() -> ModelSelect[Event]:
    return Event.select(fn.MAX(Event.event_id))
