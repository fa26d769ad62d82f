"""Test that the path of one share never leads to a different share."""

from __future__ import annotations

from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.errors import Missing
from cloudgrpc.gateway.meta.accounts import account_admin
from cloudgrpc.gateway.meta.files import changes, tree
from cloudgrpc.gateway.meta.migrations import backfills
from cloudgrpc.gateway.meta.models import new_id
from cloudgrpc.gateway.meta.sharing import share_names, sharing
from cloudgrpc.gateway.meta.sharing.share_names import RESERVED_US
from sharing.test_sharing_meta import READ, WRITE, expire, expiring_terms, received_shares, share
from support.metadata.meta_database import HOUR, LIMITS, Meta, visitor

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.accounts.accounts import Caller

pytestmark = pytest.mark.quick


def make_folder(database: Meta, owner: Caller, name: str = "Reports") -> str:
    return database.mkdir(owner, name, database.mkdir(owner, new_id()))


def ids_by_name(database: Meta, person: Caller) -> dict[str, str]:
    return {item.share_name: item.entry_id for item in received_shares(database, person)}


def change_email(database: Meta, person: Caller, email: str) -> Caller:
    database.run(account_admin.rename, person.account_id, "", email, "boss", visitor())
    return replace(person, email=email)


def advance_half_year(database: Meta) -> None:
    database.age("share_name", "check_at", RESERVED_US + HOUR)
    database.run(share_names.expire, 100_000)


@pytest.mark.parametrize("end", ["unshared", "left", "expired", "trashed", "purged"])
def test_name_of_ended_share_is_not_reused(database: Meta, alice: Caller, bob: Caller, end: str) -> None:
    first, second, third = (make_folder(database, alice) for _ in range(3))
    share_id = share(database, alice, first, bob, expiring_terms(database))
    share(database, alice, second, bob)
    if end in {"unshared", "left"}:
        database.run(sharing.unshare, bob if end == "left" else alice, share_id)
    elif end == "expired":
        expire(database, share_id)
        database.run(sharing.delete_expired, 100)
    else:
        database.run(changes.trash if end == "trashed" else changes.purge, alice, first)
        database.sweep()
    share(database, alice, third, bob)
    assert ids_by_name(database, bob) == {"Reports (2)": second, "Reports (3)": third}


def test_share_name_is_kept_when_entry_is_renamed_or_shared_again(database: Meta, alice: Caller, bob: Caller) -> None:
    first, second = make_folder(database, alice), make_folder(database, alice)
    share_id = share(database, alice, first, bob)
    database.run(changes.move, alice, first, changes.MoveTarget("", "Old reports"), LIMITS)
    share(database, alice, second, bob)
    database.run(sharing.unshare, alice, share_id)
    share(database, alice, first, bob)
    assert ids_by_name(database, bob) == {"Reports": first, "Reports (2)": second}
    inner = database.mkdir(alice, "May", second)
    assert database.read(tree.resolve_entry, bob, inner).seen_path == f"shared:{alice.email}/Reports (2)/May"


def test_lookalike_share_names_are_numbered(database: Meta, alice: Caller, bob: Caller) -> None:
    for name in ("Q 1", "Q\N{NO-BREAK SPACE}1"):
        share(database, alice, make_folder(database, alice, name), bob)
    assert set(ids_by_name(database, bob)) == {"Q 1", "Q\N{NO-BREAK SPACE}1 (2)"}


@pytest.mark.both_databases
def test_concurrent_shares_get_different_names(database: Meta, alice: Caller, bob: Caller) -> None:
    database.race([partial(sharing.share, alice, make_folder(database, alice), bob.email, READ) for _ in range(6)])
    assert len(ids_by_name(database, bob)) == 6


def test_share_name_is_released_only_long_after_share_ends(database: Meta, alice: Caller, bob: Caller) -> None:
    share_id = share(database, alice, make_folder(database, alice), bob)
    for _ in range(3):
        advance_half_year(database)
    database.run(sharing.unshare, alice, share_id)
    advance_half_year(database)  # the first expiry check must keep the name: it could run right after unsharing
    share(database, alice, second := make_folder(database, alice), bob)
    advance_half_year(database)
    share(database, alice, third := make_folder(database, alice), bob)
    assert ids_by_name(database, bob) == {"Reports (2)": second, "Reports": third}


def test_share_names_follow_recipient_and_stay_reserved_when_owner_email_is_reused(
    database: Meta, alice: Caller, bob: Caller
) -> None:
    database.run(sharing.unshare, alice, share(database, alice, make_folder(database, alice), bob))
    share(database, alice, existing := make_folder(database, alice), bob)
    share(database, alice, waiting := make_folder(database, alice), f"new.{bob.email}")
    bob = change_email(database, bob, f"new.{bob.email}")
    assert ids_by_name(database, bob) == {"Reports (2)": existing, "Reports (3)": waiting}
    change_email(database, alice, f"new.{alice.email}")
    successor = change_email(database, database.enroll(), alice.email)
    share(database, successor, later := make_folder(database, successor), bob)
    assert ids_by_name(database, bob) == {"Reports (2)": existing, "Reports (3)": waiting, "Reports (4)": later}


@pytest.mark.both_databases
def test_shares_from_version_0_2_keep_their_names(database: Meta, alice: Caller, bob: Caller) -> None:
    trashed, first, second = (make_folder(database, alice) for _ in range(3))
    database.mkdir(bob, "shared")
    for entry_id in (trashed, first, second):
        share(database, alice, entry_id, bob)
    database.run(changes.trash, alice, trashed)
    database.sql(f"UPDATE share SET name = '' WHERE email = '{bob.email}'")
    database.run(share_names.release_all, bob.email)
    database.run(backfills.run)
    share(database, alice, later := make_folder(database, alice), bob)
    assert ids_by_name(database, bob) == {"Reports": first, "Reports (2)": second, "Reports (4)": later}
    assert database.read(share_names.get_folder_name, bob.email) == "shared (2)"


def test_shares_of_disabled_owner_work_again_once_enabled(database: Meta, alice: Caller, bob: Caller) -> None:
    share(database, alice, folder_id := make_folder(database, alice), bob, WRITE)
    database.run(account_admin.disable, alice.email, "", "boss", visitor())
    assert ids_by_name(database, bob) == {}
    with pytest.raises(Missing):
        database.read(tree.resolve_entry, bob, folder_id)
    database.run(account_admin.enable, alice.email, "boss", visitor())
    assert ids_by_name(database, bob) == {"Reports": folder_id}
    assert database.read(tree.resolve_entry, bob, folder_id).permission == "write"


@pytest.mark.both_databases
def test_upgrade_renames_entries_and_shares_with_noncharacters(database: Meta, alice: Caller, bob: Caller) -> None:
    ids = [database.mkdir(alice, name) for name in ("a_b", "a\ufffeb", "c\U0001ffff")]
    share(database, alice, ids[2], bob.email, READ)
    database.run(backfills.run)
    assert [database.read(tree.resolve_entry, alice, entry_id).name for entry_id in ids] == ["a_b", "a_b (2)", "c_"]
    assert ids_by_name(database, bob) == {"c_": ids[2]}
