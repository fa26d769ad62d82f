"""Test that a new email address isn't shown to a sender who is still waiting, or to someone who blocked the old one."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from cloudgrpc.core.sharing.removal import RemovalScope
from cloudgrpc.errors import ShareUnknown
from cloudgrpc.meta.models import new_id
from cloudgrpc.meta.sharing import access_reports, contacts, members, sharing
from cloudgrpc.meta.sharing.sharing import Terms
from sharing.test_consent import pending_by_name, share_new_folder
from sharing.test_share_names import change_email
from sharing.test_sharing_meta import READ, received_shares

if TYPE_CHECKING:
    from cloudgrpc.meta.accounts.accounts import Caller
    from support.metadata.meta_database import Meta

pytestmark = pytest.mark.quick


def move_away(database: Meta, person: Caller) -> Caller:
    return change_email(database, person, f"{new_id()}@example.org")


def list_shown(database: Meta, owner: Caller, folder_id: str) -> list[str]:
    """Return the recipient's address from each of the owner's lists."""
    shares, _ = database.read(sharing.list_owned, owner, folder_id, None, 9)
    people, _ = database.read(members.list_page, owner, "", 9)
    grants = database.read(access_reports.report, owner, [folder_id]).audience.listed
    return [item.email for item in [*shares, *people]] + [item.grant.shown_email for item in grants]


def is_in_history(database: Meta, owner: Caller, text: str) -> bool:
    return text in str(database.rows(f"SELECT * FROM event WHERE account_id = '{owner.account_id}'"))


@pytest.mark.parametrize("is_blocked", [False, True])
def test_unaccepted_share_is_shown_changed_and_removed_by_typed_address(
    database: Meta, alice: Caller, bob: Caller, is_blocked: bool
) -> None:
    if is_blocked:
        database.run(sharing.respond, bob, alice.email, "block")
    folder_id = database.mkdir(alice, "a")
    share_id = database.run(sharing.share, alice, folder_id, bob.email, READ)
    moved = move_away(database, move_away(database, bob))
    assert database.run(sharing.share, alice, folder_id, bob.email, Terms("write", None)) == share_id
    assert list_shown(database, alice, folder_id) == [bob.email] * 3
    assert [share.terms.permission for share in received_shares(database, moved)] == ([] if is_blocked else ["write"])
    assert database.read(members.find_owned_share, alice, share_id) == (folder_id, bob.email)
    # Guessing the new address confirms nothing.
    assert database.read(sharing.list_owned, alice, "", None, 9, moved.email)[0] == []
    with pytest.raises(ShareUnknown):
        database.read(members.plan_removal, alice, moved.email, "", RemovalScope.EVERYTHING)
    plan = database.read(members.plan_removal, alice, bob.email, "", RemovalScope.EVERYTHING)
    assert [share.share_id for share in plan.removed] == [share_id]
    database.run(sharing.unshare_with, alice, folder_id, bob.email)
    assert list_shown(database, alice, folder_id) == []
    assert not is_in_history(database, alice, moved.email)


@pytest.mark.parametrize("verb", ["decline", "block"])
def test_rejecting_share_keeps_new_address_out_of_senders_history(
    database: Meta, alice: Caller, bob: Caller, verb: str
) -> None:
    share_new_folder(database, alice, bob, "a")
    moved = move_away(database, bob)
    database.run(sharing.respond, moved, alice.email, verb)
    assert is_in_history(database, alice, bob.email)
    assert not is_in_history(database, alice, moved.email)


def test_accepting_share_shows_new_address(database: Meta, alice: Caller, bob: Caller) -> None:
    folder_id = database.mkdir(alice, "a")
    database.run(sharing.share, alice, folder_id, bob.email, READ)
    moved = move_away(database, bob)
    database.run(sharing.respond, moved, alice.email, "accept")
    assert list_shown(database, alice, folder_id) == [moved.email] * 3


def test_block_follows_account_but_is_shown_and_removed_by_typed_address(
    database: Meta, alice: Caller, bob: Caller
) -> None:
    database.run(sharing.respond, alice, bob.email, "block")
    moved = move_away(database, move_away(database, bob))
    alice = move_away(database, alice)
    share_new_folder(database, moved, alice, "a")
    assert (database.read(contacts.list_blocked, alice.email), pending_by_name(database, alice)) == ([bob.email], {})
    database.run(sharing.respond, alice, bob.email, "unblock")
    assert (database.read(contacts.list_blocked, alice.email), pending_by_name(database, alice)) == ([], {"a": True})
