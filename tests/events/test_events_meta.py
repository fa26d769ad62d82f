"""Test that events are numbered after they commit, so a reader following the numbers never misses one.

Readers are notified when there are new events.
"""

from __future__ import annotations

import json
import os
import threading
import time
from contextlib import ExitStack, closing
from functools import partial
from typing import TYPE_CHECKING

import psycopg2
import pytest

from cloudgrpc.errors import Missing, UserUnknown
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.events import event_lists, events
from cloudgrpc.gateway.meta.events.event_lists import EventFilter, EventRecord
from cloudgrpc.gateway.meta.events.event_notifier import MIN_INTERVAL_S, PostgresNotifier
from cloudgrpc.gateway.meta.events.models import Event
from cloudgrpc.gateway.meta.files import changes
from cloudgrpc.gateway.meta.models import Cluster
from support.metadata.meta_database import HOUR, LIMITS, SECOND, Meta, visitor
from support.metadata.plain_events import PlainEvent
from support.runs.waiting import PATIENCE_S, wait_until

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

pytestmark = [pytest.mark.quick, pytest.mark.usefixtures("keyring")]


NO_FILTER = EventFilter()
OTHER_GATEWAY_NAME = "another gateway"


@pytest.fixture
def start_number(database: Meta) -> int:
    """Return the last event number before the test, since creating the database also records events."""
    return number_all(database)


def number_all(database: Meta, at_once: int = 1000) -> int:
    while True:
        count, last = database.run(events.assign_numbers, at_once)
        if not count:
            return last


def record(database: Meta, *messages: str, kind: str = "copy.made", **options: str) -> None:
    """Record the given messages as events in a single transaction."""

    def work() -> None:
        for message in messages:
            events.record(PlainEvent(kind, message), **options)  # type: ignore[arg-type]

    database.run(work)


def follow(database: Meta, after: int, wanted: EventFilter = NO_FILTER, limit: int = 100) -> Iterator[EventRecord]:
    """Number all new events, then yield those numbered higher than `after`, as a follower would."""
    last = number_all(database)
    while after < last:
        page, after = database.read(event_lists.read_page, wanted, after, last, limit)
        assert len(page) <= limit
        yield from page


def read_messages(database: Meta, after: int, wanted: EventFilter = NO_FILTER, limit: int = 100) -> list[str]:
    return [event.message for event in follow(database, after, wanted, limit)]


# Order


@pytest.mark.parametrize("database", ["postgres"], indirect=True)
def test_follower_sees_event_that_commits_later_with_lower_id(database: Meta, start_number: int) -> None:
    """IDs follow the order in which transactions begin, not the order in which they commit.

    On SQLite the two orders are the same, because only one transaction can write at a time.
    """
    may_commit, has_begun = threading.Event(), threading.Event()

    def slow() -> None:
        events.record(PlainEvent("copy.made", "slow"))
        has_begun.set()
        assert may_commit.wait(PATIENCE_S)

    thread = threading.Thread(target=database.run, args=[slow])
    thread.start()
    try:
        assert has_begun.wait(PATIENCE_S)
        record(database, "quick")
        first = list(follow(database, start_number))
    finally:
        may_commit.set()
        thread.join()
    second = list(follow(database, first[-1].number))
    assert [event.message for event in [*first, *second]] == ["quick", "slow"]
    slow_id, quick_id = (database.run(Event.get, Event.message == message).event_id for message in ("slow", "quick"))
    assert slow_id < quick_id, "or the test would prove nothing"


@pytest.mark.both_databases
def test_concurrent_numbering_in_small_batches_gives_consecutive_numbers(database: Meta, start_number: int) -> None:
    for n in range(30):
        record(database, f"{n}")
    results = database.race([partial(events.assign_numbers, 4)] * 10)
    assert sum(count for count, _ in results) == 30
    assert [event.number for event in follow(database, start_number)] == list(
        range(start_number + 1, start_number + 31)
    )
    assert read_messages(database, start_number) == [f"{n}" for n in range(30)]
    assert database.run(events.assign_numbers, 4) == (0, start_number + 30)


@pytest.mark.both_databases
def test_follower_sees_each_event_once_in_order_during_concurrent_writes(database: Meta, start_number: int) -> None:
    count, seen, after, is_over = 60, list[EventRecord](), start_number, threading.Event()

    def write(writer: int) -> None:
        for n in range(count):
            record(database, f"{writer} {n}")

    def number() -> None:
        while not is_over.is_set():
            database.run(events.assign_numbers, 7)

    writers = [threading.Thread(target=write, args=[writer]) for writer in range(3)]
    numberers = [threading.Thread(target=number) for _ in range(2)]
    for thread in [*writers, *numberers]:
        thread.start()
    while any(thread.is_alive() for thread in writers):
        seen += follow(database, after, limit=10)
        after = seen[-1].number if seen else after
    is_over.set()
    for thread in numberers:
        thread.join()
    seen += follow(database, after)
    assert [event.number for event in seen] == list(range(start_number + 1, start_number + 1 + 3 * count))
    for writer in range(3):
        own = [event.message for event in seen if event.message.startswith(f"{writer} ")]
        assert own == [f"{writer} {n}" for n in range(count)]


def test_event_numbers_are_never_reused(database: Meta, start_number: int) -> None:
    record(database, "old")
    number_all(database)
    assert database.run(events.delete_expired, -HOUR, 1000) >= 1
    record(database, "new")
    (event,) = follow(database, 0)
    assert (event.message, event.number) == ("new", start_number + 2)


def test_event_number_is_not_reused_when_highest_numbered_event_expires_first(
    database: Meta, start_number: int
) -> None:
    """An earlier event can have a higher number if its transaction took longer."""
    record(database, "took less", "took longer")
    number_all(database)
    database.age("event", "at", 3 * HOUR, "message = 'took longer'")
    database.run(events.delete_expired, 2 * HOUR, 1000)
    assert number_all(database) == start_number + 2
    record(database, "new")
    assert read_messages(database, start_number + 2) == ["new"], "whoever saw all of the old is told of the new"


# Lists


@pytest.mark.lengthy
@pytest.mark.parametrize("limit", [1, 3, 100])
@pytest.mark.parametrize("window", [1, 4, 10_000])
def test_filter_returns_all_matches_across_page_and_window_boundaries(
    database: Meta, monkeypatch: pytest.MonkeyPatch, start_number: int, limit: int, window: int
) -> None:
    monkeypatch.setattr(event_lists, "WINDOW", window)
    for n in range(12):
        record(database, f"{n}", kind="copy.bad" if n % 5 == 0 else "copy.made", account_id=f"account{n % 2}")
    read = partial(read_messages, database, start_number, limit=limit)
    assert read() == [f"{n}" for n in range(12)]
    assert read(EventFilter(kinds={"copy.bad"})) == ["0", "5", "10"]
    assert read(EventFilter(kinds={"copy.bad", "copy.made"}, account_id="account1")) == ["1", "3", "5", "7", "9", "11"]
    assert read(EventFilter(kinds=set())) == []
    database.sql(f"DELETE FROM event WHERE number > {start_number} AND number < {start_number + 9}")
    assert read() == ["8", "9", "10", "11"], "what is gone is passed over"


def test_account_filter_matches_subject_and_actor(database: Meta, start_number: int) -> None:
    record(database, "about", account_id="a")
    record(database, "by", account_id="b", actor_id="a")
    record(database, "neither", account_id="b", actor_id="b")
    assert read_messages(database, start_number, EventFilter(account_id="a")) == ["about", "by"]


def test_since_filter_returns_events_at_or_after_timestamp(database: Meta) -> None:
    for n in range(8):
        record(database, f"{n}")
    first = next(event.number for event in follow(database, 0) if event.message == "0")
    begin = 1_000_000 * HOUR
    # The events are an hour apart, except that event 4 happened nine minutes after event 5.
    for n in range(8):
        at = begin + n * HOUR + (HOUR + 540 * SECOND if n == 4 else 0)
        database.sql(f"UPDATE event SET at = {at} WHERE number = {first + n}")

    def since(moment: int) -> list[str]:
        after = database.read(event_lists.find_number_before, moment)
        return read_messages(database, after, EventFilter(since=moment))[-8:]

    assert since(0) == [f"{n}" for n in range(8)]
    assert since(begin + 3 * HOUR) == ["3", "4", "5", "6", "7"]
    assert since(begin + 3 * HOUR + 1) == ["4", "5", "6", "7"]
    assert since(begin + 5 * HOUR + 1) == ["4", "6", "7"], "the smaller number, but the later moment"
    assert database.read(event_lists.find_number_before, begin + 6 * HOUR) >= first + 3, "not much is looked through"
    assert since(begin + 8 * HOUR) == []


def test_event_includes_actor(database: Meta, start_number: int) -> None:
    alice, bob = database.enroll(), database.enroll()
    number_all(database)
    start_number = database.read(lambda: Cluster.get().last_event_number)
    folder_id = database.mkdir(alice, "hers")
    record(database, "an operator", account_id=alice.account_id, by=events.OPERATOR, operator="night-shift")
    record(database, "before operators had names", by=events.OPERATOR)
    record(database, "the cluster", account_id=alice.account_id, by="")
    record(database, "nobody known")
    database.run(
        partial(
            events.record,
            PlainEvent("file.uploaded", "another"),
            account_id=alice.account_id,
            actor_id=bob.account_id,
            peer=visitor(),
            by=bob.email,
        )
    )
    by_message = {event.message: event for event in follow(database, start_number)}
    assert {message: event.by for message, event in by_message.items()} == {
        "the folder /hers was created": alice.email,
        "an operator": "operator night-shift",
        "before operators had names": "operator",
        "the cluster": "",
        "nobody known": "",
        "another": bob.email,
    }
    assert json.loads(by_message["another"].details) == {"from": "192.0.2.7", "client": "a test"}
    folder_event = by_message["the folder /hers was created"]
    assert (folder_event.kind, folder_event.account_id, json.loads(folder_event.details)["folder_id"]) == (
        "folder.made",
        alice.account_id,
        folder_id,
    )
    assert abs(folder_event.at - database.run(now)) < 60 * SECOND


def test_account_events_are_listed_newest_first_including_unnumbered(database: Meta) -> None:
    alice = database.enroll()
    number_all(database)
    for name in "ab":
        database.run(changes.make_folder, alice, "", name, LIMITS)
    newest = database.read(event_lists.list_for_account, alice.account_id, 3)
    assert [(event.message, event.number > 0) for event in newest[:2]] == [
        ("the folder /b was created", False),
        ("the folder /a was created", False),
    ]
    assert (newest[2].kind, newest[2].number > 0) == ("session.started", True)


@pytest.mark.both_databases
def test_account_lookup_by_id_or_email_and_by_id_when_only_events_remain(database: Meta) -> None:
    alice = database.enroll()
    for identifier in (alice.account_id, alice.email, f" {alice.email.upper()}"):
        assert database.read(event_lists.resolve_account_id, identifier) == alice.account_id
    record(database, "once", account_id="f" * 32)
    assert database.read(event_lists.resolve_account_id, "f" * 32) == "f" * 32
    for identifier in ("", " ", "nobody@example.org", "e" * 32, "a\0b"):
        with pytest.raises(UserUnknown):
            database.read(event_lists.resolve_account_id, identifier)


# Deleting old events


def test_sweep_deletes_expired_events_in_batches_oldest_first(database: Meta, start_number: int) -> None:
    record(database, *[f"old {n}" for n in range(7)])
    record(database, "new")
    number_all(database)
    database.age("event", "at", 3 * HOUR, "message <> 'new'")
    database.age("event", "at", 1 * HOUR, "message = 'old 6'")
    database.sql(f"DELETE FROM event WHERE number <= {start_number}")
    assert database.run(events.delete_expired, 2 * HOUR, 3) == 3
    assert read_messages(database, start_number) == ["old 2", "old 3", "old 4", "old 5", "new"], "6 is the oldest"
    assert database.run(events.delete_expired, 2 * HOUR, 3) == 3
    assert database.run(events.delete_expired, 2 * HOUR, 3) == 1
    assert read_messages(database, start_number) == ["new"]


def test_sweep_keeps_unnumbered_events(database: Meta, start_number: int) -> None:
    record(database, "old")
    database.age("event", "at", 3 * HOUR)
    database.run(events.delete_expired, 2 * HOUR, 1000)
    assert read_messages(database, start_number) == ["old"]


# Notifications


class EventListener:
    def __init__(self) -> None:
        self.heard = threading.Event()

    def __call__(self) -> None:
        self.heard.set()

    def was_notified(self, seconds: float = PATIENCE_S) -> bool:
        """Return whether a notification has already arrived or arrives within `seconds`."""
        heard = self.heard.wait(seconds)
        self.heard.clear()
        return heard


def has_notify_connection(database: Meta) -> bool:
    """Return whether this gateway's notification connection is open.

    This relies on PostgreSQL showing each connection's last statement.
    """
    condition = f"query ~ '^(LISTEN|NOTIFY) ' AND application_name <> '{OTHER_GATEWAY_NAME}'"
    rows = database.rows(f"SELECT 1 FROM pg_stat_activity WHERE datname = current_database() AND {condition}")
    return bool(rows)


@pytest.fixture
def listener(database: Meta) -> Iterator[EventListener]:
    ear, expects_notification = EventListener(), database.is_postgres and not has_notify_connection(database)
    database.database.notifier.set_listener(ear)
    assert not expects_notification or ear.was_notified(), "once when its line is open"
    ear.heard.clear()
    yield ear
    database.database.notifier.set_listener(None)


@pytest.mark.both_databases
def test_notifier_fires_only_after_commit_that_recorded_events(database: Meta, listener: EventListener) -> None:
    seen: list[bool] = []

    def work() -> None:
        events.record(PlainEvent("copy.made", "x"))
        seen.append(listener.was_notified(0.3))

    database.run(work)
    assert (seen, listener.was_notified()) == ([False], True)

    def fail() -> None:
        events.record(PlainEvent("copy.made", "x"))
        raise Missing(what="it")

    def record_nothing() -> None:
        Event.update(message="changed").execute()

    with pytest.raises(Missing):
        database.run(fail)
    if database.is_postgres:
        assert not listener.was_notified(0.3)  # not on SQLite, which may commit other callers' events in the same batch
    listener.heard.clear()
    database.run(record_nothing)
    database.read(Event.select().count)
    assert not listener.was_notified(0.3)


@pytest.fixture
def other_gateway(database: Meta) -> Iterator[Callable[[], PostgresNotifier]]:
    """Yield a function that connects another gateway's notifier to the same database."""
    notifiers: list[PostgresNotifier] = []

    def make() -> PostgresNotifier:
        engine = database.database.engine
        params = {**engine.connect_params, "dbname": engine.database, "application_name": OTHER_GATEWAY_NAME}
        notifiers.append(PostgresNotifier(lambda: psycopg2.connect(**params)))
        return notifiers[-1]

    yield make
    for notifier in notifiers:
        notifier.close()


@pytest.mark.parametrize("database", ["postgres"], indirect=True)
def test_other_gateways_are_notified_even_after_losing_connection(
    database: Meta, other_gateway: Callable[[], PostgresNotifier]
) -> None:
    ear = EventListener()
    other_gateway().set_listener(ear)
    assert ear.was_notified(), "that it listens now"
    record(database, "x")
    assert ear.was_notified()
    database.sql(
        f"SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = '{OTHER_GATEWAY_NAME}'"
    )
    assert ear.was_notified(), "what may have come meanwhile"
    record(database, "x")
    assert ear.was_notified()


@pytest.mark.parametrize("database", ["postgres"], indirect=True)
def test_notifier_works_with_more_than_1024_open_file_descriptors(
    database: Meta, other_gateway: Callable[[], PostgresNotifier]
) -> None:
    """Each connection uses a file descriptor, and select() fails on descriptors above 1023."""
    ear = EventListener()
    with ExitStack() as held:
        for _ in range(1100):
            held.enter_context(open(os.devnull))  # noqa: PTH123 - only the file descriptor matters
        other_gateway().set_listener(ear)
        assert ear.was_notified(), "that it listens now"
        record(database, "x")
        assert ear.was_notified()


@pytest.mark.parametrize("database", ["postgres"], indirect=True)
def test_notifications_are_coalesced_and_gateway_ignores_its_own(database: Meta, listener: EventListener) -> None:
    wakeups: list[int] = []
    database.database.notifier.set_listener(lambda: wakeups.append(1))
    engine = database.database.engine
    params = {**engine.connect_params, "dbname": engine.database}
    with closing(psycopg2.connect(**params)) as connection, connection.cursor() as cursor:
        connection.autocommit = True
        cursor.execute("LISTEN cloudgrpc_events")
        began = time.monotonic()
        for n in range(100):
            record(database, f"{n}")
        threading.Event().wait(2 * MIN_INTERVAL_S)  # long enough for any extra notifications to arrive
        wait_until(lambda: connection.poll() or connection.notifies)
        assert len(connection.notifies) <= (time.monotonic() - began) / MIN_INTERVAL_S + 1
    assert len(wakeups) == 100, "each commit, and none for its own notices"
