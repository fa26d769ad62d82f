"""Test that a share from a new contact needs accepting, and that an ended share stays listed for sync apps."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.core.clock import DAY_US
from cloudgrpc.errors import ShareEnded, ShareUnknown
from cloudgrpc.meta.accounts.models import AccessKey
from cloudgrpc.meta.files import changes, stamps
from cloudgrpc.meta.models import DATABASE
from cloudgrpc.meta.sharing import contacts, ended_shares, sharing
from cloudgrpc.meta.sharing.sharing import Terms
from cloudgrpc.meta.webdav import reading
from cloudgrpc.meta.webdav.places import DavRequest
from sharing.test_share_names import half_a_year_passes, move
from sharing.test_sharing_meta import READ, expire, share, soon, with_me
from support.metadata.meta_database import LIMITS, Meta

if TYPE_CHECKING:
    from cloudgrpc.meta.accounts.accounts import Caller

pytestmark = pytest.mark.quick


def listed(database: Meta, person: Caller, *names: str, is_by_app: bool = True) -> list[str]:
    request = DavRequest(person, names, is_by_app=is_by_app)
    place, _ = database.read(reading.find, request, with_usage=False)
    return [one.names[-1] for one in database.read(reading.members, request, place, None, with_digests=False).first]


def waiting(database: Meta, person: Caller) -> dict[str, bool]:
    return {one.name: one.is_waiting for one in with_me(database, person)}


def offer(database: Meta, owner: Caller, guest: Caller, name: str) -> str:
    return database.run(sharing.share, owner, database.mkdir(owner, name), guest.email, READ, notify=True)


def mailed(database: Meta, kind: str) -> int:
    return len(database.rows(f"SELECT line FROM notice WHERE kind = '{kind}'"))


def upkeep(database: Meta) -> None:
    for email in database.read(ended_shares.outdated, "", 10)[0]:
        database.run(ended_shares.update, email)


def test_a_strangers_share_opens_by_its_path_but_is_listed_only_once_accepted(
    database: Meta, alice: Caller, bob: Caller
) -> None:
    offer(database, alice, bob, "a")
    assert (waiting(database, bob), listed(database, bob)) == ({"a": True}, [])
    assert listed(database, bob, "shared", alice.email, "a") == []
    database.run(sharing.answer, bob, alice.email, "accept")
    offer(database, alice, bob, "b")
    assert (waiting(database, bob), listed(database, bob)) == ({"a": False, "b": False}, ["shared"])


def test_sharing_with_somebody_accepts_their_shares(database: Meta, alice: Caller, bob: Caller) -> None:
    offer(database, alice, bob, "a")
    offer(database, bob, alice, "b")
    assert (waiting(database, bob), waiting(database, alice)) == ({"a": False}, {"b": False})


def test_a_declined_share_ends_and_the_next_one_waits(database: Meta, alice: Caller, bob: Caller) -> None:
    offer(database, alice, bob, "a")
    database.run(sharing.answer, bob, alice.email, "decline")
    with pytest.raises(ShareUnknown):
        database.run(sharing.answer, bob, alice.email, "accept")
    offer(database, alice, bob, "b")
    assert (waiting(database, bob), listed(database, bob)) == ({"b": True}, [])


def test_a_block_ends_all_shares_and_hides_later_ones_also_at_new_addresses(
    database: Meta, alice: Caller, bob: Caller
) -> None:
    offer(database, alice, bob, "a")
    database.run(sharing.answer, bob, alice.email, "accept")
    database.run(sharing.answer, bob, alice.email, "block")
    alice, bob = move(database, alice, "alice2@example.org"), move(database, bob, "bob2@example.org")
    offer(database, alice, bob, "b")
    offer(database, bob, alice, "c")
    assert (waiting(database, bob), listed(database, bob), mailed(database, "shared")) == ({}, ["c"], 2)
    assert database.read(contacts.blocked, bob.email) == [alice.email]
    database.run(sharing.answer, bob, alice.email, "unblock")
    assert waiting(database, bob) == {"b": True}


def test_an_address_that_never_enrolled_is_forgotten_with_its_shares(
    database: Meta, alice: Caller, bob: Caller
) -> None:
    for email in ("nobody@example.org", bob.email):
        database.run(
            sharing.unshare, alice, database.run(sharing.share, alice, database.mkdir(alice, email), email, READ)
        )
    for _ in range(2):
        half_a_year_passes(database)
    assert database.rows("SELECT other_email FROM contact") == [(bob.email,)]


def test_an_owners_new_address_leaves_no_ended_share_at_the_old_one(database: Meta, alice: Caller, bob: Caller) -> None:
    first = offer(database, alice, bob, "a")
    database.run(sharing.answer, bob, alice.email, "accept")
    alice = move(database, alice, "alice2@example.org")
    assert listed(database, bob, "shared") == [alice.email]
    database.run(sharing.unshare, alice, first)
    assert listed(database, bob, "shared", alice.email) == ["a"]


@pytest.mark.parametrize("end", ["unshared", "expired", "suspended", "trashed", "purged", "closed"])
def test_an_ended_share_is_listed_to_apps_and_refused_for_30_days(
    database: Meta, alice: Caller, bob: Caller, end: str
) -> None:
    folder = database.mkdir(alice, "a")
    share_id = share(database, alice, folder, bob, soon(database))
    database.run(sharing.answer, bob, alice.email, "accept")
    laptop = {"key_id": "k", "digest": "d", "name": "laptop", "folder_id": "", "is_read_only": False, "created_at": 1}
    database.run(partial(AccessKey.create, account=bob.account_id, is_by_operator=False, **laptop))
    upkeep(database)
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
        assert listed(database, bob, "shared", alice.email) == ["a"]
        with pytest.raises(ShareEnded):
            listed(database, bob, "shared", alice.email, "a", "inner")
        database.age("share_name", "ended_at", days * DAY_US)
        upkeep(database)
    assert (mailed(database, "share_ended"), listed(database, bob, is_by_app=False)) == (1, [])
    database.age("share_name", "ended_at", 2 * DAY_US)
    upkeep(database)
    assert listed(database, bob) == []


@pytest.mark.lengthy
def test_waiting_shares_add_no_work_to_polls_and_lists(database: Meta, alice: Caller, bob: Caller) -> None:
    if database.is_postgres:
        pytest.skip("only SQLite counts its steps")
    offer(database, alice, bob, "a")
    database.run(sharing.answer, bob, alice.email, "accept")
    stranger = database.enroll()

    def steps() -> int:
        counted: list[None] = []
        DATABASE.connection().set_progress_handler(lambda: counted.append(None), 10)
        for names in ((), ("shared",), ("shared", alice.email, "a")):
            reading.find(DavRequest(bob, names, is_by_app=True), with_usage=False)
        stamps.of_folder(bob, "")
        sharing.with_me(bob, None, 4, "accepted")
        sharing.with_me(bob, None, 4, "waiting")
        DATABASE.connection().set_progress_handler(None, 0)
        return len(counted)

    def offer_many(numbers: range) -> None:
        for number in numbers:
            folder = changes.make_folder(stranger, "", f"spam {number}", LIMITS).folder_id
            sharing.share(stranger, folder, bob.email, Terms("read", None))

    database.run(offer_many, range(5))
    before = database.run(steps)
    database.run(offer_many, range(5, 300))
    assert database.run(steps) < 1.1 * before
