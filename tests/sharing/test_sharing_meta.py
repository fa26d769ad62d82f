"""Test shares in the metadata layer: who can share what, what each side sees, and how a share ends."""

from __future__ import annotations

import threading
from functools import partial
from typing import TYPE_CHECKING, Any

import pytest

from cloudgrpc.core import paging
from cloudgrpc.errors import InvalidField, Missing, OwnerOnly, ReadOnlyShare, UploadEnded
from cloudgrpc.gateway.meta.accounts import accounts, closed_accounts
from cloudgrpc.gateway.meta.accounts.overcommit import OvercommitPolicy
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.events.models import Event
from cloudgrpc.gateway.meta.files import changes, files, folder_lists, tree
from cloudgrpc.gateway.meta.files.models import Entry
from cloudgrpc.gateway.meta.models import new_id
from cloudgrpc.gateway.meta.sharing import sharing
from cloudgrpc.gateway.meta.sharing.models import Share
from cloudgrpc.gateway.meta.sharing.sharing import IncomingShare, OutgoingShare, Terms
from support.metadata.meta_database import GB, HOUR, LIMITS, Meta, session, visitor

if TYPE_CHECKING:
    from collections.abc import Callable

    from cloudgrpc.gateway.meta.accounts.accounts import Caller

pytestmark = pytest.mark.quick

READ, WRITE = Terms("read", None), Terms("write", None)
UNKNOWN_EMAIL = "stranger@example.org"


def make_folder(database: Meta, person: Caller, name: str, parent_id: str = "") -> str:
    return database.run(changes.make_folder, person, parent_id, name, LIMITS).folder_id


def expiring_terms(database: Meta) -> Terms:
    return Terms("read", database.run(now) + HOUR)


def share(database: Meta, owner: Caller, entry_id: str, to: Caller | str, terms: Terms = READ) -> str:
    return database.run(sharing.share, owner, entry_id, to if isinstance(to, str) else to.email, terms)


def received_shares(database: Meta, person: Caller) -> list[IncomingShare]:
    return database.read(sharing.list_received, person, None, 1000)[0]


def owned_shares(database: Meta, person: Caller, entry_id: str = "") -> list[OutgoingShare]:
    return database.read(sharing.list_owned, person, entry_id, None, 1000)[0]


def expire(database: Meta, share_id: str) -> None:
    database.age("share", "until_at", 2 * HOUR, f"share_id = '{share_id}'")


def last_event(database: Meta) -> tuple[str, str, str]:
    event = database.run(Event.select().order_by(Event.event_id.desc()).first)
    return event.kind, event.account_id, event.actor_id


# Creating shares


def test_share_is_listed_for_owner_and_recipient(database: Meta, alice: Caller, bob: Caller) -> None:
    inner = database.put(alice, "a.txt", 10, 5, parent_id=make_folder(database, alice, "letters"))
    terms = expiring_terms(database)
    share_id = share(database, alice, inner, bob, terms)
    (seen,), (own,) = received_shares(database, bob), owned_shares(database, alice)
    fields = share_id, inner, "a.txt", False, 15, alice.email, terms, seen.created_at, "a.txt"
    assert seen == IncomingShare(*fields, is_waiting=True)
    assert own == OutgoingShare(
        share_id, inner, "a.txt", "/letters/a.txt", False, bob.email, terms, seen.created_at, current_email=bob.email
    )
    assert database.read(sharing.find_received, bob, share_id) == seen
    assert (received_shares(database, alice), owned_shares(database, bob)) == ([], [])
    assert last_event(database) == ("share.made", alice.account_id, "")


def test_sharing_again_updates_existing_share(database: Meta, alice: Caller, bob: Caller) -> None:
    file_id, terms = database.put(alice, "a", 1), expiring_terms(database)
    first = share(database, alice, file_id, bob)
    assert share(database, alice, file_id, bob, WRITE) == share(database, alice, file_id, bob, terms) == first
    assert [item.terms for item in received_shares(database, bob)] == [terms]
    assert database.events("share.changed") == 2
    assert share(database, alice, file_id, bob, terms) == first
    assert (database.events("share.made"), database.events("share.changed")) == (1, 2)


@pytest.mark.both_databases
def test_concurrent_shares_of_same_entry_create_one_share(database: Meta, alice: Caller, bob: Caller) -> None:
    file_id = database.put(alice, "a", 1)
    share_ids = database.race([partial(sharing.share, alice, file_id, bob.email, terms) for terms in [READ, WRITE] * 4])
    assert len(set(share_ids)) == 1
    assert [item.share_id for item in received_shares(database, bob)] == [share_ids[0]]


def test_share_with_unregistered_email_appears_after_sign_up(database: Meta, alice: Caller, bob: Caller) -> None:
    share_id = share(database, alice, database.put(alice, "a", 1), UNKNOWN_EMAIL)
    proof, policy = database.verify_email(UNKNOWN_EMAIL), OvercommitPolicy(GB, 1, 1.0)
    stranger = database.run(accounts.enroll, UNKNOWN_EMAIL, "A Stranger", proof, session(), policy)
    assert [item.share_id for item in received_shares(database, stranger)] == [share_id]
    assert received_shares(database, bob) == []


def test_only_owner_can_share_and_deleted_entries_cannot_be_shared(database: Meta, alice: Caller, bob: Caller) -> None:
    outer = make_folder(database, alice, "outer")
    inner, gone, purged = (database.put(alice, name, 1, parent_id=outer) for name in ("a", "gone", "purged"))
    database.run(changes.trash, alice, gone)
    database.run(changes.purge, alice, purged)
    for entry_id in (outer, inner, gone, purged, alice.root_id, new_id()):
        with pytest.raises(Missing):
            share(database, bob, entry_id, UNKNOWN_EMAIL)
    for entry_id in (gone, purged):
        with pytest.raises(Missing):
            share(database, alice, entry_id, bob)
    share(database, alice, outer, bob, WRITE)
    for entry_id in (outer, inner):
        with pytest.raises(OwnerOnly):
            share(database, bob, entry_id, UNKNOWN_EMAIL)
    assert [item.email for item in owned_shares(database, alice)] == [bob.email]


@pytest.mark.parametrize("entry_id", ["", "its id"])
def test_root_folder_cannot_be_shared(database: Meta, alice: Caller, bob: Caller, entry_id: str) -> None:
    with pytest.raises(InvalidField, match="file_id"):
        share(database, alice, entry_id and alice.root_id, bob)


def test_share_expiry_cannot_be_in_the_past(database: Meta, alice: Caller, bob: Caller) -> None:
    file_id = database.put(alice, "a", 1)
    existing = share(database, alice, file_id, bob)
    with pytest.raises(InvalidField, match="until"):
        share(database, alice, file_id, bob, Terms("write", database.run(now)))
    assert [(item.share_id, item.terms) for item in received_shares(database, bob)] == [(existing, READ)]


# Unsharing and expiry


def test_only_owner_or_recipient_can_unshare(database: Meta, alice: Caller, bob: Caller) -> None:
    carol, file_id = database.enroll(), database.put(alice, "a", 1)
    for actor, event in ((alice, ""), (bob, bob.account_id)):
        share_id = share(database, alice, file_id, bob)
        for other in (carol, database.enroll()):
            with pytest.raises(Missing):
                database.run(sharing.unshare, other, share_id)
        database.run(sharing.unshare, actor, share_id)
        assert last_event(database) == ("share.ended", alice.account_id, event)
        assert (received_shares(database, bob), owned_shares(database, alice)) == ([], [])
        for again in (alice, bob):
            with pytest.raises(Missing):
                database.run(sharing.unshare, again, share_id)


def test_unshare_by_entry_and_email(database: Meta, alice: Caller, bob: Caller) -> None:
    file_id = database.put(alice, "a", 1)
    share(database, alice, file_id, bob)
    kept = share(database, alice, file_id, UNKNOWN_EMAIL)
    for person, email in ((bob, bob.email), (bob, UNKNOWN_EMAIL), (alice, "other@example.org")):
        with pytest.raises(Missing):
            database.run(sharing.unshare_with, person, file_id, email)
    database.run(sharing.unshare_with, alice, file_id, bob.email)
    assert [item.share_id for item in owned_shares(database, alice)] == [kept]


def test_share_of_trashed_entry_returns_on_restore_unless_unshared(database: Meta, alice: Caller, bob: Caller) -> None:
    outer = make_folder(database, alice, "outer")
    ids = [database.put(alice, name, 1, parent_id=outer) for name in ("kept", "ended")]
    kept, ended = (share(database, alice, file_id, bob) for file_id in ids)
    database.run(changes.trash, alice, outer)
    assert [(item.share_id, item.path) for item in owned_shares(database, alice)] == [(ended, ""), (kept, "")]
    assert [item.share_id for item in owned_shares(database, alice, ids[0])] == [kept]
    assert received_shares(database, bob) == []
    for share_id in (kept, ended):
        for operation in (sharing.find_received, sharing.unshare):
            with pytest.raises(Missing):
                database.run(operation, bob, share_id)
    database.run(sharing.unshare_with, alice, ids[1], bob.email)
    database.sql(f"UPDATE entry SET parent_id = '{alice.root_id}', trashed_at = NULL WHERE entry_id = '{outer}'")
    assert [item.share_id for item in received_shares(database, bob)] == [kept]


def test_permanent_delete_removes_shares(database: Meta, alice: Caller, bob: Caller) -> None:
    outer = make_folder(database, alice, "outer")
    share(database, alice, database.put(alice, "a", 1, parent_id=outer), bob)
    share(database, alice, outer, bob)
    database.run(changes.purge, alice, outer)
    assert (received_shares(database, bob), owned_shares(database, alice)) == ([], [])
    database.sweep()
    assert database.run(Share.select().count) == 0


def test_expired_share_is_treated_as_missing(database: Meta, alice: Caller, bob: Caller) -> None:
    file_id = database.put(alice, "a", 1)
    expired = share(database, alice, file_id, bob, expiring_terms(database))
    expire(database, expired)
    assert (received_shares(database, bob), owned_shares(database, alice)) == ([], [])
    operations: list[Callable[[], object]] = [
        partial(sharing.find_received, bob, expired),
        partial(sharing.unshare, alice, expired),
        partial(sharing.unshare, bob, expired),
        partial(sharing.unshare_with, alice, file_id, bob.email),
        partial(tree.resolve_entry, bob, file_id),
    ]
    for operation in operations:
        with pytest.raises(Missing):
            database.run(operation)
    assert not database.read(files.resolve, alice, file_id, ()).entry.is_shared
    again = share(database, alice, file_id, bob)
    assert again != expired
    assert (database.events("share.made"), database.events("share.ended")) == (2, 1)


def test_maintenance_removes_expired_shares(database: Meta, alice: Caller, bob: Caller) -> None:
    ids = [database.put(alice, f"a{n}", 1) for n in range(4)]
    for file_id in ids[:3]:
        expire(database, share(database, alice, file_id, bob, expiring_terms(database)))
    unexpired = [
        share(database, alice, ids[3], bob, expiring_terms(database)),
        share(database, alice, ids[3], UNKNOWN_EMAIL),
    ]
    assert [database.run(sharing.delete_expired, 2) for _ in range(3)] == [2, 1, 0]
    assert {item.share_id for item in database.run(list, Share.select())} == set(unexpired)
    assert database.events("share.ended") == 3
    assert last_event(database) == ("share.ended", alice.account_id, "")


# Access through a share


def test_shares_of_closed_account_are_unavailable_until_reopened(database: Meta, alice: Caller, bob: Caller) -> None:
    file_id = database.put(alice, "a", 1)
    share_id = share(database, alice, file_id, bob)
    database.run(closed_accounts.close, alice, database.verify_email(alice.email), HOUR, visitor())
    assert received_shares(database, bob) == []
    for operation in (sharing.find_received, sharing.unshare):
        with pytest.raises(Missing):
            database.run(operation, bob, share_id)
    database.run(closed_accounts.reopen, alice, visitor())
    assert [item.share_id for item in received_shares(database, bob)] == [share_id]


def test_is_shared_flag_is_only_set_for_owner(database: Meta, alice: Caller, bob: Caller) -> None:
    outer = make_folder(database, alice, "outer")
    file_id, inner = database.put(alice, "a", 1, parent_id=outer), make_folder(database, alice, "inner", outer)
    for entry_id in (outer, file_id, inner):
        share(database, alice, entry_id, bob)
    for person, expected in ((alice, True), (bob, False)):
        page = database.read(folder_lists.list_page, person, outer, with_trash=True, after=None, limit=10)
        assert [item.is_shared for item in page.folders] == [item.is_shared for item in page.files] == [expected]
        for entry_id in (outer, file_id):
            assert database.read(files.resolve, person, entry_id, ()).entry.is_shared is expected


def test_upload_cannot_commit_after_share_is_removed_or_made_read_only(
    database: Meta, alice: Caller, bob: Caller
) -> None:
    outer = make_folder(database, alice, "outer")
    share_id = share(database, alice, outer, bob, WRITE)
    ended, downgraded = (database.begin(bob, name, 0, parent_id=outer) for name in ("ended", "lowered"))
    share(database, alice, outer, bob, READ)
    with pytest.raises(ReadOnlyShare):
        database.commit(downgraded)
    database.run(sharing.unshare, alice, share_id)
    with pytest.raises(UploadEnded):
        database.commit(ended)
    assert database.run(Entry.select().where(Entry.kind == "file").count) == 0


@pytest.mark.both_databases
def test_unshare_waits_for_member_change_that_passed_permission_check(
    database: Meta, alice: Caller, bob: Caller
) -> None:
    outer = make_folder(database, alice, "outer")
    share_id = share(database, alice, outer, bob, WRITE)
    checked, ended = threading.Event(), threading.Event()

    def change() -> bool:
        changes.lock_entry(bob, outer).check_writable()
        checked.set()
        return ended.wait(0.3)

    def end() -> None:
        checked.wait(20)
        database.run(sharing.unshare, alice, share_id)
        ended.set()

    ending = threading.Thread(target=end)
    ending.start()
    assert not database.run(change)
    ending.join()
    assert ended.is_set()


# Listing shares


def test_share_pagination_returns_every_share_once(database: Meta, alice: Caller, bob: Caller) -> None:
    share_ids = [share(database, alice, database.put(alice, f"a{n}", 1), bob) for n in range(7)]
    database.sql("UPDATE share SET created_at = created_at / 1000000 * 1000000")  # several in the same second
    for size in (1, 3, 7, 8):
        lists: list[Callable[..., Any]] = [partial(sharing.list_received, bob), partial(sharing.list_owned, alice, "")]
        for page in lists:
            listed, after, pages = [], None, 0
            while pages == 0 or after is not None:
                items, after = database.read(page, after, size)
                listed += [item.share_id for item in items]
                pages += 1
            assert (sorted(listed), len(listed), pages) == (sorted(share_ids), 7, -(-7 // size))


def test_share_pagination_continues_after_page_of_hidden_shares(database: Meta, alice: Caller, bob: Caller) -> None:
    ids = [database.put(alice, f"a{n}", 1) for n in range(4)]
    shares = [share(database, alice, file_id, bob) for file_id in ids]
    for file_id in ids[1:]:
        database.run(changes.trash, alice, file_id)
    items, after = database.read(sharing.list_received, bob, None, 3)
    assert (items, after is not None) == ([], True)
    items, after = database.read(sharing.list_received, bob, after, 3)
    assert ([item.share_id for item in items], after) == ([shares[0]], None)


def test_long_paths_reduce_share_page_size(
    database: Meta, monkeypatch: pytest.MonkeyPatch, alice: Caller, bob: Caller
) -> None:
    monkeypatch.setattr(paging, "PAGE_BYTES", 2000)
    inner = make_folder(database, alice, "x" * 250, make_folder(database, alice, "y" * 250))
    shares = {share(database, alice, make_folder(database, alice, str(n), inner), bob) for n in range(6)}
    first, after = database.read(sharing.list_owned, alice, "", None, 1000)
    rest, last = database.read(sharing.list_owned, alice, "", after, 1000)
    assert (len(first), len(rest), last) == (3, 3, None)
    assert {item.share_id for item in (*first, *rest)} == shares


def test_only_owner_can_list_shares_of_an_entry(database: Meta, alice: Caller, bob: Caller) -> None:
    shared, other = (database.put(alice, name, 1) for name in ("a", "b"))
    share_id = share(database, alice, shared, bob)
    assert [item.share_id for item in owned_shares(database, alice, shared)] == [share_id]
    assert owned_shares(database, alice, other) == []
    with pytest.raises(OwnerOnly):
        owned_shares(database, bob, shared)
    with pytest.raises(Missing):
        owned_shares(database, bob, other)
