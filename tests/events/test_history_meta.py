"""Test a user's history: events in their own drive and account, and what they did in other users' drives."""

from __future__ import annotations

import importlib
import json
import re
from functools import partial
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.core import paging
from cloudgrpc.core.units import format_rfc3339
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.events import event_lists, events, history
from cloudgrpc.gateway.meta.events.history import MAX_EVENT_ID
from cloudgrpc.gateway.meta.events.models import Event
from cloudgrpc.gateway.meta.files import changes, copying, versions
from cloudgrpc.gateway.meta.files.changes import MoveTarget
from cloudgrpc.gateway.meta.files.copying import CopyTarget
from cloudgrpc.gateway.meta.models import DATABASE
from cloudgrpc.gateway.meta.sharing import sharing
from cloudgrpc.gateway.meta.sharing.sharing import Terms
from support.metadata.meta_database import HOUR, KEEP, LIMITS, Meta, visitor
from support.metadata.plain_events import PlainEvent

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from cloudgrpc.gateway.meta.events.history import HistoryEvent

pytestmark = pytest.mark.quick


def make_folder(database: Meta, person: Caller, name: str, parent_id: str = "") -> str:
    return database.run(changes.make_folder, person, parent_id, name, LIMITS).folder_id


def read_history(database: Meta, person: Caller, limit: int = 1000) -> list[HistoryEvent]:
    """Return a user's entire history, reading it page by page."""
    everything, before = [], MAX_EVENT_ID
    while True:
        page, last = database.read(history.list_events, person, before, limit)
        assert len(page) <= limit
        everything += page
        if last is None:
            return everything
        before = last


def test_history_is_newest_first_and_includes_actor(database: Meta, alice: Caller, bob: Caller) -> None:
    outer = make_folder(database, alice, "outer")
    database.run(sharing.share, alice, outer, bob.email, Terms("write", None))
    inner = make_folder(database, bob, "inner", outer)
    summary = [(event.kind, event.by_email) for event in read_history(database, alice)]
    assert summary == [
        ("folder.made", bob.email),
        ("share.made", alice.email),
        ("folder.made", alice.email),
        ("session.started", alice.email),
        ("account.enrolled", alice.email),
    ]
    (created, *_) = read_history(database, bob)
    assert (created.kind, created.by_email, created.details["folder_id"]) == ("folder.made", bob.email, inner)


def test_history_excludes_events_from_other_drives(database: Meta, alice: Caller, bob: Caller) -> None:
    file_id = database.put(alice, "a", 1)
    database.run(sharing.share, alice, file_id, bob.email, Terms("read", None))
    assert {event.kind for event in read_history(database, bob)} == {"session.started", "account.enrolled"}


def test_history_hides_folders_above_share_from_recipient(database: Meta, alice: Caller, bob: Caller) -> None:
    outer = make_folder(database, alice, "outer", make_folder(database, alice, "private"))
    file_id = database.put(alice, "a", 1, parent_id=outer)
    share_id = database.run(sharing.share, alice, outer, bob.email, Terms("write", None))
    database.run(changes.move, bob, file_id, MoveTarget(None, "b"), LIMITS)
    database.run(changes.trash, bob, file_id)
    database.run(sharing.unshare, bob, share_id)
    outer_path = f"shared:{alice.email}/outer"
    assert [event.message for event in read_history(database, bob)[:3]] == [
        f"{outer_path} is no longer shared with {bob.email}",
        f"{outer_path}/b was moved to the trash",
        f"{outer_path}/a was moved to {outer_path}/b",
    ]
    moved = read_history(database, bob)[2]
    assert (moved.code, moved.details["source"], moved.details["path"]) == (
        "entry.moved",
        f"{outer_path}/a",
        f"{outer_path}/b",
    )
    assert "private" not in str(read_history(database, bob))
    assert [event.message for event in read_history(database, alice)[:3]] == [
        f"/private/outer is no longer shared with {bob.email}",
        "/private/outer/b was moved to the trash",
        "/private/outer/a was moved to /private/outer/b",
    ]


def test_history_shows_full_paths(database: Meta, alice: Caller) -> None:
    outer = make_folder(database, alice, "outer")
    inner = make_folder(database, alice, "inner", outer)
    file_id, other_id, third_id = (database.put(alice, name, 1, parent_id=inner) for name in ("a", "b", "c"))
    database.run(changes.purge, alice, file_id)
    database.run(changes.trash, alice, other_id)
    database.run(changes.purge, alice, other_id)
    database.run(changes.trash, alice, inner)
    database.run(changes.purge, alice, third_id)
    database.run(changes.purge, alice, inner)
    assert [event.message for event in read_history(database, alice)[:-2]] == [
        "/outer/inner was permanently deleted",
        "/outer/inner/c was permanently deleted",
        "/outer/inner was moved to the trash",
        "/outer/inner/b was permanently deleted",
        "/outer/inner/b was moved to the trash",
        "/outer/inner/a was permanently deleted",
        "/outer/inner/c was uploaded",
        "/outer/inner/b was uploaded",
        "/outer/inner/a was uploaded",
        "the folder /outer/inner was created",
        "the folder /outer was created",
    ]


def test_history_marks_actions_in_another_users_drive_as_shared(database: Meta, alice: Caller, bob: Caller) -> None:
    outer = make_folder(database, alice, "outer", make_folder(database, alice, "private"))
    database.run(sharing.share, alice, outer, bob.email, Terms("write", None))
    mine = database.put(bob, "plan", 1)
    copied = database.run(copying.copy, bob, mine, CopyTarget(outer), LIMITS, KEEP)
    database.run(copying.copy, bob, copied.entry_id, CopyTarget("", "back"), LIMITS, KEEP)
    database.put(bob, "whatever", 1, parent_id=copied.entry_id)
    make_folder(database, bob, "inner", outer)
    database.sql("UPDATE version SET digest = 'blake3:11', wrapped_key = '' WHERE number = 1")
    database.run(versions.restore, bob, copied.entry_id, 1, None, KEEP)
    shared_path = f"shared:{alice.email}/outer"
    assert [event.message for event in read_history(database, bob)[:6]] == [
        f"version 1 of {shared_path}/plan was restored",
        f"the folder {shared_path}/inner was created",
        f"{shared_path}/plan was uploaded",
        f"{shared_path}/plan was copied to /back",
        f"/plan was copied to {shared_path}/plan",
        "/plan was uploaded",
    ]
    assert [event.message for event in read_history(database, alice)[:4]] == [
        "version 1 of /private/outer/plan was restored",
        "the folder /private/outer/inner was created",
        "/private/outer/plan was uploaded",
        "plan was copied to /private/outer/plan",
    ]


def test_share_expiry_appears_in_message_and_details(database: Meta, alice: Caller, bob: Caller) -> None:
    outer = make_folder(database, alice, "outer", make_folder(database, alice, "private"))
    until = database.run(now) // HOUR * HOUR + HOUR
    database.run(sharing.share, alice, outer, bob.email, Terms("read", until))
    (created, *_) = read_history(database, alice)
    assert created.details["until"] == format_rfc3339(until)
    expiry_text = created.details["until"][:16].replace("T", " ")
    assert created.message == f"/private/outer was shared with {bob.email} for viewing until {expiry_text} UTC"
    database.run(changes.trash, alice, outer)
    database.sql("UPDATE share SET until_at = 1")
    database.run(sharing.delete_expired, 10)
    (expired, *_) = read_history(database, alice)
    assert expired.message == f"/private/outer is no longer shared with {bob.email} because the share expired"


def test_automatic_event_has_no_actor(database: Meta, alice: Caller, bob: Caller) -> None:
    file_id = database.put(alice, "a", 1)
    database.run(sharing.share, alice, file_id, bob.email, Terms("read", database.run(now) + HOUR))
    database.sql("UPDATE share SET until_at = 1")
    database.run(sharing.delete_expired, 10)
    (expired, *_) = read_history(database, alice)
    assert (expired.kind, expired.by_email) == ("share.ended", "")
    assert expired.details == {
        "entry_id": file_id,
        "email": bob.email,
        "path": expired.message.split(" is no longer")[0],
    }


def test_ip_address_and_client_are_shown_only_to_actor(database: Meta, alice: Caller, bob: Caller) -> None:
    def work() -> None:
        for actor_id in ("", bob.account_id):
            events.record(
                PlainEvent("file.uploaded", "was done"),
                account_id=alice.account_id,
                actor_id=actor_id,
                peer=visitor(),
                by=bob.email,
            )

    database.run(work)
    by_bob, own = read_history(database, alice)[:2]
    assert (by_bob.details, own.details) == ({}, {"from": "192.0.2.7", "client": "a test"})
    assert read_history(database, bob)[0].details == own.details


@pytest.mark.parametrize("limit", [1, 2, 3, 7, 100])
def test_pagination_returns_every_event_once_for_any_page_size(
    database: Meta, alice: Caller, bob: Caller, limit: int
) -> None:
    def work() -> None:
        for n in range(4):
            events.record(PlainEvent("folder.made", f"own {n}"), account_id=bob.account_id)
            events.record(
                PlainEvent("folder.made", f"elsewhere {n}"), account_id=alice.account_id, actor_id=bob.account_id
            )
            events.record(PlainEvent("folder.made", f"not {n}"), account_id=alice.account_id)

    database.run(work)
    expected = [f"{where} {n}" for n in (3, 2, 1, 0) for where in ("elsewhere", "own")]
    listed = read_history(database, bob, limit)
    assert [event.message for event in listed[:-2]] == expected
    assert [event.kind for event in listed[-2:]] == ["session.started", "account.enrolled"]


def test_long_messages_shorten_page(database: Meta, monkeypatch: pytest.MonkeyPatch, alice: Caller) -> None:
    monkeypatch.setattr(paging, "PAGE_BYTES", 2000)
    for n in range(5):
        database.run(partial(events.record, PlainEvent("folder.made", f"{n}" * 900), account_id=alice.account_id))
    page, last = database.read(history.list_events, alice, MAX_EVENT_ID, 100)
    assert ([event.message[0] for event in page], last) == (["4", "3"], page[1].event_id)
    assert len(read_history(database, alice)) == 7


@pytest.mark.both_databases
def test_legacy_events_get_code_and_path_appropriate_to_each_reader(database: Meta, alice: Caller, bob: Caller) -> None:
    def old_wording(message: str) -> str:
        message = re.sub("^the folder ", "folder ", message)
        return message.replace(" was shared with ", " is shared with ").replace(" signed up", " enrolled")

    def as_released() -> None:
        for row in list(Event.select()):
            details = {k: v for k, v in json.loads(row.details).items() if k not in {"path", "source", "seen_facts"}}
            if "seen" in details:
                details["seen"] = old_wording(details["seen"])
            old_row = Event.update(code="", message=old_wording(row.message), details=json.dumps(details))
            old_row.where(Event.event_id == row.event_id).execute()

    def shown() -> list[tuple[str, str | None]]:
        user_events = [(event.code, event.details) for user in (alice, bob) for event in read_history(database, user)]
        admin_events = database.read(event_lists.list_for_account, alice.account_id, 100)
        both = user_events + [(event.code, json.loads(event.details)) for event in admin_events]
        return [(code, details.get("path")) for code, details in both]

    outer = make_folder(database, alice, "outer", make_folder(database, alice, "secret"))
    database.run(sharing.share, alice, outer, bob.email, Terms("write", None))
    make_folder(database, bob, "a (b) was created", outer)
    before = shown()
    database.run(as_released)
    migration = importlib.import_module("cloudgrpc.gateway.meta.migrations.0037_coded_messages")
    database.run(lambda: migration.up(None, DATABASE.obj))
    assert shown() == before
    assert {"folder.made", "share.made"} <= {code for code, _ in before}
    assert "secret" not in str(read_history(database, bob))
