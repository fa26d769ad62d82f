"""Test that a share from a new contact needs accepting, and that an ended share stays listed for sync apps."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.core.clock import DAY_US
from cloudgrpc.errors import ShareEnded, ShareUnknown
from cloudgrpc.gateway.meta.accounts.models import AccessKey
from cloudgrpc.gateway.meta.files import change_tokens, changes
from cloudgrpc.gateway.meta.models import DATABASE
from cloudgrpc.gateway.meta.sharing import contacts, share_tombstones, sharing
from cloudgrpc.gateway.meta.sharing.sharing import Terms
from cloudgrpc.gateway.meta.webdav import read_operations
from cloudgrpc.gateway.meta.webdav.path_lookup import DavRequest
from sharing.test_share_names import advance_half_year, change_email
from sharing.test_sharing_meta import READ, expire, expiring_terms, received_shares, share
from support.metadata.meta_database import LIMITS, Meta

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.accounts.accounts import Caller

pytestmark = pytest.mark.quick


def list_dav(database: Meta, person: Caller, *names: str, is_by_app: bool = True) -> list[str]:
    request = DavRequest(person, names, is_by_app=is_by_app)
    place, _ = database.read(read_operations.find, request, with_usage=False)
    return [
        entry.names[-1]
        for entry in database.read(read_operations.list_members, request, place, None, with_digests=False).first
    ]


def pending_by_name(database: Meta, person: Caller) -> dict[str, bool]:
    return {item.name: item.is_waiting for item in received_shares(database, person)}


def share_new_folder(database: Meta, owner: Caller, guest: Caller, name: str) -> str:
    return database.run(sharing.share, owner, database.mkdir(owner, name), guest.email, READ, notify=True)


def count_emails(database: Meta, kind: str) -> int:
    return len(database.rows(f"SELECT line FROM notice WHERE kind = '{kind}'"))


def run_maintenance(database: Meta) -> None:
    for email in database.read(share_tombstones.find_outdated, "", 10)[0]:
        database.run(share_tombstones.update, email)


def test_share_from_new_contact_opens_by_path_but_is_listed_only_once_accepted(
    database: Meta, alice: Caller, bob: Caller
) -> None:
    share_new_folder(database, alice, bob, "a")
    assert (pending_by_name(database, bob), list_dav(database, bob)) == ({"a": True}, [])
    assert list_dav(database, bob, "shared", alice.email, "a") == []
    database.run(sharing.respond, bob, alice.email, "accept")
    share_new_folder(database, alice, bob, "b")
    assert (pending_by_name(database, bob), list_dav(database, bob)) == ({"a": False, "b": False}, ["shared"])


def test_sharing_with_someone_accepts_their_shares(database: Meta, alice: Caller, bob: Caller) -> None:
    share_new_folder(database, alice, bob, "a")
    share_new_folder(database, bob, alice, "b")
    assert (pending_by_name(database, bob), pending_by_name(database, alice)) == ({"a": False}, {"b": False})


def test_declined_share_is_removed_and_next_share_is_pending(database: Meta, alice: Caller, bob: Caller) -> None:
    share_new_folder(database, alice, bob, "a")
    database.run(sharing.respond, bob, alice.email, "decline")
    with pytest.raises(ShareUnknown):
        database.run(sharing.respond, bob, alice.email, "accept")
    share_new_folder(database, alice, bob, "b")
    assert (pending_by_name(database, bob), list_dav(database, bob)) == ({"b": True}, [])


def test_blocking_removes_shares_and_hides_new_ones_even_after_email_change(
    database: Meta, alice: Caller, bob: Caller
) -> None:
    share_new_folder(database, alice, bob, "a")
    database.run(sharing.respond, bob, alice.email, "accept")
    database.run(sharing.respond, bob, alice.email, "block")
    blocked_email = alice.email
    alice, bob = change_email(database, alice, "alice2@example.org"), change_email(database, bob, "bob2@example.org")
    share_new_folder(database, alice, bob, "b")
    share_new_folder(database, bob, alice, "c")
    assert (pending_by_name(database, bob), list_dav(database, bob), count_emails(database, "shared")) == ({}, ["c"], 1)
    assert database.read(contacts.list_blocked, bob.email) == [blocked_email]
    database.run(sharing.respond, bob, alice.email, "unblock")
    assert pending_by_name(database, bob) == {"b": True}


def test_contact_who_never_signed_up_is_deleted_with_their_shares(database: Meta, alice: Caller, bob: Caller) -> None:
    for email in ("nobody@example.org", bob.email):
        database.run(
            sharing.unshare, alice, database.run(sharing.share, alice, database.mkdir(alice, email), email, READ)
        )
    for _ in range(2):
        advance_half_year(database)
    assert database.rows("SELECT other_email FROM contact") == [(bob.email,)]


def test_owner_email_change_leaves_no_ended_share_under_old_email(database: Meta, alice: Caller, bob: Caller) -> None:
    first = share_new_folder(database, alice, bob, "a")
    database.run(sharing.respond, bob, alice.email, "accept")
    alice = change_email(database, alice, "alice2@example.org")
    assert list_dav(database, bob, "shared") == [alice.email]
    database.run(sharing.unshare, alice, first)
    assert list_dav(database, bob, "shared", alice.email) == ["a"]


@pytest.mark.lengthy
@pytest.mark.parametrize("end", ["unshared", "expired", "suspended", "trashed", "purged", "closed"])
def test_ended_share_stays_listed_for_apps_but_inaccessible_for_30_days(
    database: Meta, alice: Caller, bob: Caller, end: str
) -> None:
    folder = database.mkdir(alice, "a")
    share_id = share(database, alice, folder, bob, expiring_terms(database))
    database.run(sharing.respond, bob, alice.email, "accept")
    laptop = {"key_id": "k", "digest": "d", "name": "laptop", "folder_id": "", "is_read_only": False, "created_at": 1}
    database.run(
        partial(
            AccessKey.create, account=bob.account_id, is_by_operator=False, is_for_device=True, last_used_at=1, **laptop
        )
    )
    run_maintenance(database)
    {
        "unshared": partial(database.run, sharing.unshare, alice, share_id),
        "expired": partial(expire, database, share_id),
        "suspended": partial(database.sql, "UPDATE share SET is_suspended = TRUE"),
        "trashed": partial(database.run, changes.trash, alice, folder),
        "purged": partial(database.run, changes.purge, alice, folder),
        "closed": partial(database.sql, f"UPDATE account SET closes_at = {1 << 52} WHERE email = '{alice.email}'"),
    }[end]()
    database.sweep()
    for days in (0, 29, 0):
        assert list_dav(database, bob, "shared", alice.email) == ["a"]
        with pytest.raises(ShareEnded):
            list_dav(database, bob, "shared", alice.email, "a", "inner")
        database.age("share_name", "ended_at", days * DAY_US)
        run_maintenance(database)
    assert (count_emails(database, "share_ended"), list_dav(database, bob, is_by_app=False)) == (1, [])
    database.age("share_name", "ended_at", 2 * DAY_US)
    run_maintenance(database)
    assert list_dav(database, bob) == []


@pytest.mark.both_databases
@pytest.mark.lengthy
def test_pending_shares_do_not_slow_down_polling_or_listing(database: Meta, alice: Caller, bob: Caller) -> None:
    if database.is_postgres:
        pytest.skip("only SQLite counts its steps")
    share_new_folder(database, alice, bob, "a")
    database.run(sharing.respond, bob, alice.email, "accept")
    stranger = database.enroll()

    def steps() -> int:
        ticks: list[None] = []
        DATABASE.connection().set_progress_handler(lambda: ticks.append(None), 10)
        for names in ((), ("shared",), ("shared", alice.email, "a")):
            read_operations.find(DavRequest(bob, names, is_by_app=True), with_usage=False)
        change_tokens.get_for_folder(bob, "")
        sharing.list_received(bob, None, 4, "accepted")
        sharing.list_received(bob, None, 4, "waiting")
        DATABASE.connection().set_progress_handler(None, 0)
        return len(ticks)

    def offer_many(numbers: range) -> None:
        for number in numbers:
            folder = changes.make_folder(stranger, "", f"spam {number}", LIMITS).folder_id
            sharing.share(stranger, folder, bob.email, Terms("read", None))

    database.run(offer_many, range(5))
    before = database.run(steps)
    database.run(offer_many, range(5, 300))
    assert database.run(steps) < 1.1 * before
