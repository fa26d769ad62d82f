"""Test that the path of one share never leads to a different share."""

from __future__ import annotations

from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.errors import Missing
from cloudgrpc.meta import schema
from cloudgrpc.meta.accounts import account_admin
from cloudgrpc.meta.files import changes, tree
from cloudgrpc.meta.models import new_id
from cloudgrpc.meta.sharing import share_names, sharing
from cloudgrpc.meta.sharing.share_names import RESERVED_US
from sharing.test_sharing_meta import READ, WRITE, expire, share, soon, with_me
from support.metadata.meta_database import HOUR, LIMITS, Meta, visitor

if TYPE_CHECKING:
    from cloudgrpc.meta.accounts.accounts import Caller

pytestmark = pytest.mark.quick


def reports(database: Meta, owner: Caller, name: str = "Reports") -> str:
    return database.mkdir(owner, name, database.mkdir(owner, new_id()))


def names(database: Meta, person: Caller) -> dict[str, str]:
    return {one.share_name: one.entry_id for one in with_me(database, person)}


def move(database: Meta, person: Caller, email: str) -> Caller:
    database.run(account_admin.rename, person.account_id, "", email, "boss", visitor())
    return replace(person, email=email)


def half_a_year_passes(database: Meta) -> None:
    database.age("share_name", "check_at", RESERVED_US + HOUR)
    database.run(share_names.expire, 100_000)


@pytest.mark.parametrize("end", ["unshared", "left", "expired", "trashed", "purged"])
def test_no_share_takes_the_name_of_one_that_ended(database: Meta, alice: Caller, bob: Caller, end: str) -> None:
    first, second, third = (reports(database, alice) for _ in range(3))
    share_id = share(database, alice, first, bob, soon(database))
    share(database, alice, second, bob)
    if end in {"unshared", "left"}:
        database.run(sharing.unshare, bob if end == "left" else alice, share_id)
    elif end == "expired":
        expire(database, share_id)
        database.run(sharing.end_expired, 100)
    else:
        database.run(changes.trash if end == "trashed" else changes.purge, alice, first)
        database.sweep()
    share(database, alice, third, bob)
    assert names(database, bob) == {"Reports (2)": second, "Reports (3)": third}


def test_an_entry_keeps_its_name_when_it_is_renamed_or_shared_again(database: Meta, alice: Caller, bob: Caller) -> None:
    first, second = reports(database, alice), reports(database, alice)
    share_id = share(database, alice, first, bob)
    database.run(changes.move, alice, first, changes.Move("", "Old reports"), LIMITS)
    share(database, alice, second, bob)
    database.run(sharing.unshare, alice, share_id)
    share(database, alice, first, bob)
    assert names(database, bob) == {"Reports": first, "Reports (2)": second}
    inner = database.mkdir(alice, "May", second)
    assert database.read(tree.reach, bob, inner).seen_path == f"shared:{alice.email}/Reports (2)/May"


def test_names_that_only_look_alike_are_numbered(database: Meta, alice: Caller, bob: Caller) -> None:
    for name in ("Q 1", "Q\N{NO-BREAK SPACE}1"):
        share(database, alice, reports(database, alice, name), bob)
    assert set(names(database, bob)) == {"Q 1", "Q\N{NO-BREAK SPACE}1 (2)"}


def test_shares_made_at_once_get_different_names(database: Meta, alice: Caller, bob: Caller) -> None:
    database.race([partial(sharing.share, alice, reports(database, alice), bob.email, READ) for _ in range(6)])
    assert len(names(database, bob)) == 6


def test_a_name_is_free_only_long_after_its_share(database: Meta, alice: Caller, bob: Caller) -> None:
    share_id = share(database, alice, reports(database, alice), bob)
    for _ in range(3):
        half_a_year_passes(database)
    database.run(sharing.unshare, alice, share_id)
    half_a_year_passes(database)  # the first check after unsharing, which could come right after it
    share(database, alice, second := reports(database, alice), bob)
    half_a_year_passes(database)
    share(database, alice, third := reports(database, alice), bob)
    assert names(database, bob) == {"Reports (2)": second, "Reports": third}


def test_names_follow_the_receiver_and_stay_reserved_for_the_owners_successor(
    database: Meta, alice: Caller, bob: Caller
) -> None:
    database.run(sharing.unshare, alice, share(database, alice, reports(database, alice), bob))
    share(database, alice, held := reports(database, alice), bob)
    share(database, alice, waiting := reports(database, alice), f"new.{bob.email}")
    bob = move(database, bob, f"new.{bob.email}")
    assert names(database, bob) == {"Reports (2)": held, "Reports (3)": waiting}
    move(database, alice, f"new.{alice.email}")
    successor = move(database, database.enroll(), alice.email)
    share(database, successor, later := reports(database, successor), bob)
    assert names(database, bob) == {"Reports (2)": held, "Reports (3)": waiting, "Reports (4)": later}


def test_shares_of_version_0_2_keep_the_names_that_it_listed(database: Meta, alice: Caller, bob: Caller) -> None:
    trashed, first, second = (reports(database, alice) for _ in range(3))
    database.mkdir(bob, "shared")
    for entry_id in (trashed, first, second):
        share(database, alice, entry_id, bob)
    database.run(changes.trash, alice, trashed)
    database.sql(f"UPDATE share SET name = '' WHERE email = '{bob.email}'")
    database.run(share_names.forget, bob.email)
    database.run(share_names.name_older_shares)
    share(database, alice, later := reports(database, alice), bob)
    assert names(database, bob) == {"Reports": first, "Reports (2)": second, "Reports (4)": later}
    assert database.read(share_names.folder_name, bob.email) == "shared (2)"


def test_the_shares_of_a_disabled_owner_work_again_once_she_is_enabled(
    database: Meta, alice: Caller, bob: Caller
) -> None:
    share(database, alice, folder_id := reports(database, alice), bob, WRITE)
    database.run(account_admin.disable, alice.email, "", "boss", visitor())
    assert names(database, bob) == {}
    with pytest.raises(Missing):
        database.read(tree.reach, bob, folder_id)
    database.run(account_admin.enable, alice.email, "boss", visitor())
    assert names(database, bob) == {"Reports": folder_id}
    assert database.read(tree.reach, bob, folder_id).permission == "write"


def test_an_upgrade_renames_entries_and_shares_with_noncharacters(database: Meta, alice: Caller, bob: Caller) -> None:
    ids = [database.mkdir(alice, name) for name in ("a_b", "a\ufffeb", "c\U0001ffff")]
    share(database, alice, ids[2], bob.email, READ)
    database.run(schema.fill_derived)
    assert [database.read(tree.reach, alice, one).name for one in ids] == ["a_b", "a_b (2)", "c_"]
    assert names(database, bob) == {"c_": ids[2]}
