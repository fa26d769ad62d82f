"""Test that a new email address isn't shown to a sender who is still waiting, or to someone who blocked the old one."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.core.accounts.site import SiteSettings
from cloudgrpc.gateway.actions.sharing.sharing import ShareManager
from cloudgrpc.gateway.meta.db import rows
from cloudgrpc.gateway.meta.events import folder_history
from cloudgrpc.gateway.meta.events.models import Event
from cloudgrpc.gateway.meta.files import changes, trash, tree, versions
from cloudgrpc.gateway.meta.links import invitation_limits
from cloudgrpc.gateway.meta.models import get_fields, new_id
from cloudgrpc.gateway.meta.sharing import (
    access_reports,
    contacts,
    editor_restores,
    folder_offers,
    members,
    past_transfers,
    sharing,
)
from cloudgrpc.gateway.meta.sharing.sharing import Terms
from sharing.test_consent import pending_by_name, share_new_folder
from sharing.test_share_names import change_email
from sharing.test_sharing_meta import READ, received_shares
from support.metadata.office import Office

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.accounts.accounts import Caller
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
    """Search every column except `actor_email`, which only admins see."""
    columns = [field for field in get_fields(Event) if field is not Event.actor_email]
    return text in str(database.read(rows, Event.select(*columns).where(Event.account_id == owner.account_id)))


@pytest.mark.parametrize("is_blocked", [False, True])
def test_unaccepted_share_is_shown_and_removed_by_typed_address(
    database: Meta, alice: Caller, bob: Caller, is_blocked: bool
) -> None:
    if is_blocked:
        database.run(sharing.respond, bob, alice.email, "block")
    folder_id = database.mkdir(alice, "a")
    share_id = database.run(sharing.share, alice, folder_id, bob.email, READ)
    moved = move_away(database, move_away(database, bob))
    assert list_shown(database, alice, folder_id) == [bob.email] * 3
    assert len(received_shares(database, moved)) == (0 if is_blocked else 1)
    assert database.read(sharing.list_owned, alice, "", None, 9, moved.email)[0] == []
    plan = database.read(members.plan_removal, alice, bob.email, "")
    assert [(share.share_id, share.email) for share in plan.removed] == [(share_id, bob.email)]
    asyncio.run(ShareManager(database.database, SiteSettings()).unshare(alice, "", folder_id, bob.email))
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


def test_expired_share_keeps_new_address_out_of_senders_history(database: Meta, alice: Caller, bob: Caller) -> None:
    share_id = database.run(sharing.share, alice, database.mkdir(alice, "a"), bob.email, READ)
    moved = move_away(database, bob)
    database.sql(f"UPDATE share SET until_at = 1 WHERE share_id = '{share_id}'")
    assert database.run(sharing.delete_expired, 9) == 1
    assert not is_in_history(database, alice, moved.email)


def test_removal_by_typed_address_stops_account_from_rejoining(database: Meta, bob: Caller) -> None:
    office = Office(database)
    database.run(sharing.share, office.owner, office.clients, bob.email, READ)
    moved = move_away(database, bob)
    manager = ShareManager(database.database, SiteSettings())
    asyncio.run(manager.unshare(office.owner, "", office.clients, bob.email))
    assert database.read(invitation_limits.find, [office.clients], moved.email) == "removed"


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


@pytest.mark.parametrize("verb", ["block", "unblock", "block in advance"])
def test_block_list_does_not_confirm_guessed_address(database: Meta, alice: Caller, bob: Caller, verb: str) -> None:
    guess = f"z{new_id()}@example.org"
    database.run(sharing.respond, alice, bob.email, "block")
    if verb == "block in advance":
        database.run(sharing.respond, alice, guess, "block")
    moved = change_email(database, bob, guess)
    if verb != "block in advance":
        database.run(sharing.respond, alice, guess, verb)
    assert database.read(contacts.list_blocked, alice.email) == [bob.email, *([] if verb == "unblock" else [guess])]
    share_new_folder(database, moved, alice, "a")
    assert pending_by_name(database, alice) == ({"a": True} if verb == "unblock" else {})


def list_authors(office: Office, file_id: str) -> list[str]:
    """Return who the owner sees behind a file's version, the latest change to the folder, and the item in the trash."""
    database, owner = office.db, office.owner
    (version,), _ = database.read(versions.list_page, owner, file_id, None, 9)
    (event,), _ = database.read(folder_history.list_events, owner, office.clients, 1 << 62, 1)
    (trashed,), _ = database.read(trash.list_page, owner, None, 9)
    return [version.made_by, event.by_email, trashed.deleted_by_email]


@pytest.mark.parametrize("blocker", ["editor", "owner", "owner who still shares", "no one"])
def test_block_keeps_new_address_off_former_editors_changes(database: Meta, blocker: str) -> None:
    office = Office(database)
    owner, editor = office.owner, office.editor
    file_id = database.put(editor, "letter", 1, parent_id=office.clients)
    database.run(changes.trash, editor, office.quote)
    if blocker == "editor":
        database.run(sharing.respond, editor, owner.email, "block")
    elif blocker != "no one":
        database.run(sharing.respond, owner, editor.email, "block")
    if blocker in {"owner", "no one"}:
        database.run(sharing.unshare_with, owner, office.clients, editor.email)
    assert list_authors(office, file_id) == [editor.email] * 3
    moved = move_away(database, editor)
    expected = ["", editor.email, ""] if blocker in {"editor", "owner"} else [moved.email] * 3
    assert list_authors(office, file_id) == expected


def test_offer_that_lapses_with_block_keeps_new_address_out_of_history(database: Meta) -> None:
    office = Office(database)
    offer_id = office.offer()
    database.run(sharing.respond, office.editor, office.owner.email, "block")
    moved = move_away(database, office.editor)
    database.run(folder_offers.end_if_over, offer_id)
    assert not is_in_history(database, office.owner, moved.email)


def test_transfer_preview_shows_and_sorts_by_typed_addresses(database: Meta) -> None:
    office = Office(database)
    first, second, above = sorted((database.enroll() for _ in range(3)), key=lambda person: person.email)
    for person, folder_id in ((first, office.clients), (second, office.clients), (above, office.parent)):
        database.run(sharing.share, office.owner, folder_id, person.email, READ)
    database.run(sharing.respond, office.editor, office.viewer.email, "block")
    change_email(database, first, f"z{new_id()}@example.org")
    for person in (second, above, office.viewer):
        move_away(database, person)
    office.offer()
    for person in (office.owner, office.editor):
        preview = office.preview(person)
        pending = [item.grant.shown_email for item in preview.kept if item.grant.kind == "invited"]
        assert pending == [first.email, second.email]
        blocked = [office.viewer.email] if person is office.editor else []
        assert [item.grant.shown_email for item in preview.ended] == [*blocked, above.email]


def take_over(database: Meta, email: str) -> Caller:
    return change_email(database, database.enroll(), email)


def test_invited_address_means_its_current_holder(database: Meta, alice: Caller, bob: Caller) -> None:
    folder_id = database.mkdir(alice, "a")
    database.run(sharing.share, alice, folder_id, bob.email, READ)
    moved = move_away(database, bob)
    successor = take_over(database, bob.email)
    database.run(sharing.share, alice, folder_id, bob.email, Terms("write", None))
    assert [share.terms.permission for share in received_shares(database, successor)] == ["write"]
    assert received_shares(database, moved) == []
    assert list_shown(database, alice, folder_id) == [bob.email] * 3


@pytest.mark.parametrize("is_typed_as_new", [False, True])
def test_removal_covers_shares_under_both_addresses(
    database: Meta, alice: Caller, bob: Caller, is_typed_as_new: bool
) -> None:
    folder_id = database.mkdir(alice, "a")
    database.run(sharing.share, alice, database.mkdir(alice, "inner", folder_id), bob.email, READ)
    moved = move_away(database, bob)
    database.run(sharing.share, alice, folder_id, moved.email, READ)
    email = moved.email if is_typed_as_new else bob.email
    asyncio.run(ShareManager(database.database, SiteSettings()).unshare(alice, "", folder_id, email, "inside"))
    assert received_shares(database, moved) == []


def test_block_covers_the_address_that_it_shows(database: Meta, alice: Caller, bob: Caller) -> None:
    database.run(sharing.respond, alice, bob.email, "block")
    move_away(database, bob)
    share_new_folder(database, database.enroll(), alice, "welcome")
    second_account = take_over(database, bob.email)
    share_new_folder(database, second_account, alice, "a")
    assert pending_by_name(database, alice) == {"welcome": True}
    database.run(sharing.respond, alice, bob.email, "unblock")
    assert pending_by_name(database, alice) == {"welcome": True, "a": True}


def is_in_notifications(database: Meta, person: Caller, text: str) -> bool:
    emailed = database.rows(f"SELECT * FROM notice WHERE email = '{person.email}'")
    return text in str(
        [emailed, database.rows(f"SELECT * FROM listed_notice WHERE account_id = '{person.account_id}'")]
    )


def test_transfer_notifications_keep_new_address_from_blocked_people(database: Meta) -> None:
    office = Office(database)
    above = office.add_member(office.parent)
    database.run(sharing.respond, office.editor, above.email, "block")
    office.editor = move_away(database, office.editor)
    folder = office.transfer()
    assert not is_in_notifications(database, above, office.editor.email)
    assert is_in_notifications(database, above, "Clients")

    database.run(sharing.unshare_with, office.editor, folder.entry_id, office.owner.email)
    database.run(sharing.respond, office.editor, office.owner.email, "block")
    moved = move_away(database, office.editor)
    recreated_id = database.mkdir(office.owner, "Clients", office.parent)
    parent = database.read(tree.resolve_folder, office.owner, office.parent)
    database.run(past_transfers.report_if_recreated, parent, "Clients", recreated_id)
    assert not is_in_notifications(database, office.owner, moved.email)
    assert is_in_notifications(database, office.owner, "/Office/Clients")


def test_pending_editors_restore_keeps_new_address_out_of_notification(
    database: Meta, alice: Caller, bob: Caller
) -> None:
    folder_id = database.mkdir(alice, "a")
    database.run(sharing.share, alice, folder_id, bob.email, Terms("write", None))
    database.run(sharing.respond, alice, bob.email, "block")
    moved = move_away(database, bob)
    database.run(editor_restores.notify_owner, moved, database.read(tree.resolve_folder, moved, folder_id))
    assert not is_in_notifications(database, alice, moved.email)
    assert is_in_notifications(database, alice, bob.email)
