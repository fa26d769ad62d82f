"""Test offers of a folder: who can make and answer one, how it ends, and what its preview shows to whom."""

from __future__ import annotations

import asyncio

import pytest

from cloudgrpc.core.accounts.access_keys import AccessKeyOptions
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.errors import (
    AccountNotDisabled,
    FolderOfferUnknown,
    InvalidField,
    Missing,
    NotAnEditor,
    OwnerOnly,
    PreconditionFailed,
)
from cloudgrpc.gateway.meta.accounts import access_keys, account_admin, closed_accounts
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.files import changes
from cloudgrpc.gateway.meta.links import albums, links
from cloudgrpc.gateway.meta.sharing import dependent_folders, folder_offers, folder_transfers, sharing
from support.metadata.meta_database import HOUR, INVALID_IDS, LIMITS, visitor
from support.metadata.office import LINK_POLICY

pytestmark = pytest.mark.quick


def disable(office, person):
    office.db.run(account_admin.disable, person.email, "", "boss", visitor())


def summarise(grants):
    return {(item.grant.kind.value, item.grant.reader, item.path) for item in grants}


def test_folder_can_only_be_offered_by_its_owner_to_an_editor_who_accepted_it(office, database):
    pending, stranger = database.enroll(), database.enroll()
    database.run(sharing.share, office.owner, office.clients, pending.email, sharing.Terms("write", None))
    subfolder_editor = office.add_member(office.mbarga, "write")
    before = database.digest()
    for recipient in (office.viewer, office.owner, pending, stranger, subfolder_editor):
        with pytest.raises(NotAnEditor):
            office.offer(recipient=recipient)
    with pytest.raises(OwnerOnly):
        database.run(folder_transfers.offer, office.editor, office.clients, office.editor.email, "")
    with pytest.raises(InvalidField):
        office.offer(office.owner.root_id)
    for folder_id in (office.quote, *INVALID_IDS):
        with pytest.raises(Missing):
            office.offer(folder_id)
    assert database.digest() == before

    # An editor of the folder above counts.
    assert office.accept(office.offer(office.mbarga)).path == "/Mbarga"


def test_offer_can_only_be_answered_by_its_own_people(office, database):
    offer_id = office.offer()
    assert office.offer() == offer_id
    assert office.notifications(office.editor) == ["folder_offered"]
    assert [office.offer_ids(person) for person in (office.owner, office.editor, office.viewer)] == [
        *([offer_id], [offer_id], [])
    ]
    wrong = [(office.viewer, verb) for verb in ("accept", "decline", "withdraw")]
    for person, verb in [*wrong, (office.owner, "accept"), (office.owner, "decline"), (office.editor, "withdraw")]:
        with pytest.raises(FolderOfferUnknown):
            asyncio.run(office.actions.answer(person, offer_id, verb, ""))
    for invalid_id in INVALID_IDS:
        with pytest.raises(FolderOfferUnknown):
            office.accept(invalid_id)
    with pytest.raises(OwnerOnly):
        office.preview(office.viewer)

    database.run(folder_offers.decline, office.editor, offer_id)
    assert office.notifications(office.owner) == ["folder_offer_declined"]
    with pytest.raises(OwnerOnly):
        office.preview(office.editor)


ENDINGS = {
    "withdrawn": lambda office, offer_id: office.db.run(folder_offers.withdraw, office.owner.account_id, offer_id),
    "declined": lambda office, offer_id: office.db.run(folder_offers.decline, office.editor, offer_id),
    "expired": lambda office, _: office.db.age("folder_offer", "until_at", 14 * DAY_US),
    "replaced": lambda office, _: office.offer(recipient=office.add_member(office.clients, "write")),
    "removed": lambda office, _: office.db.run(sharing.unshare, office.owner, office.editor_share),
    "left": lambda office, _: office.db.run(sharing.unshare, office.editor, office.editor_share),
    "made a viewer": lambda office, _: office.share(office.clients, office.editor, "read"),
    "share expired": lambda office, _: office.db.sql("UPDATE share SET until_at = 1"),
}


@pytest.mark.parametrize("ending", ENDINGS)
def test_ended_offer_does_not_return_when_recipient_is_an_editor_again(office, ending):
    offer_id = office.offer()
    ENDINGS[ending](office, offer_id)
    assert office.offer_ids(office.editor) == []
    office.share(office.clients, office.editor, "write")
    with pytest.raises(FolderOfferUnknown):
        office.accept(offer_id)
    assert office.db.events("folder.offer_ended") == 1


def test_maintenance_deletes_only_offers_that_are_over(office, database):
    kept_id = office.offer()
    office.offer(office.mbarga)
    database.run(changes.trash, office.owner, office.mbarga)
    asyncio.run(office.actions.end_old_offers())
    assert database.rows("SELECT offer_id FROM folder_offer") == [(kept_id,)]


def test_offer_survives_closing_of_owners_account_but_not_disabling(office, database):
    offer_id = office.offer()
    disable(office, office.owner)
    with pytest.raises(FolderOfferUnknown):
        office.accept(offer_id)
    database.run(account_admin.enable, office.owner.email, "boss", visitor())

    offer_id = office.offer()
    database.run(closed_accounts.close, office.owner, database.verify_email(office.owner.email), DAY_US, visitor())
    office.accept(offer_id)
    assert office.received(office.viewer) == [(office.editor.email, "Clients", "read")]


def test_admin_can_offer_only_disabled_accounts_folder_to_existing_member(office, database):
    def offer_to(person):
        return asyncio.run(office.actions.offer_as_admin(office.owner.email, "/Office/Clients", person.email, "boss"))

    with pytest.raises(AccountNotDisabled):
        offer_to(office.editor)
    disable(office, office.owner)
    with pytest.raises(NotAnEditor):
        offer_to(office.add_member(office.mbarga, "write"))

    first = offer_to(office.editor).offer
    ((details,),) = database.rows("SELECT details FROM event WHERE kind = 'folder.offered'")
    assert '"operator": "boss"' in details
    database.run(account_admin.enable, office.owner.email, "boss", visitor())
    with pytest.raises(FolderOfferUnknown):
        office.accept(first.offer_id)

    link_id = office.link(office.clients)
    disable(office, office.owner)
    offer_to(office.editor)
    asyncio.run(office.actions.withdraw_as_admin(office.owner.email, "/Office/Clients", "boss"))
    assert office.offer_ids(office.editor) == []

    offer_id = offer_to(office.editor).offer.offer_id
    office.accept(offer_id, office.preview(office.editor).change_token)
    assert office.received(office.viewer) == [(office.editor.email, "Clients", "read")]
    assert office.link_states(office.editor) == {link_id: "active"}


def test_preview_shows_kept_and_ended_access_without_private_names(office, database):
    owner, editor = office.owner, office.editor
    inner, above, blocked = (office.add_member(entry) for entry in (office.mbarga, office.parent, office.clients))
    office.share(office.parent, office.viewer)
    database.run(sharing.respond, editor, blocked.email, "block")
    public = office.link(office.quote, password_hash="secret", until_at=database.run(now) + HOUR)
    request = office.link(office.mbarga, access="drop")
    invitation = office.link(office.clients, access="join_write", label="Secret")
    parent_link = office.link(office.parent, label="Secret")
    album_link = office.link(album_id=database.run(albums.create, owner, "Secret", [office.quote]).album_id)
    for name, folder in (("Secret", ("Office", "Clients", "Mbarga")), ("wider", ("Office",))):
        database.run(access_keys.create, owner.email, AccessKeyOptions(name, folder), name, LIMITS)

    own = office.preview(owner)
    kept = {
        ("member", owner.email, "Clients"),
        ("member", office.viewer.email, "Clients"),
        ("member", inner.email, "Clients/Mbarga"),
        ("public_link", public, "Clients/Mbarga/quote.txt"),
        ("file_request", request, "Clients/Mbarga"),
    }
    assert summarise(own.kept) == kept | {("member", blocked.email, "Clients")}
    assert summarise(own.ended) == {
        ("member", above.email, ""),
        ("public_link", parent_link, ""),
        ("album_link", album_link, ""),
        ("invitation_link", invitation, "Clients"),
        ("album", "", ""),
        ("access_key", "", "Clients/Mbarga"),
    }
    assert (own.item_count, own.proposal.size_bytes, own.destination) == (2, 100, None)

    office.offer(if_match=own.change_token)
    received = office.preview(editor)
    assert summarise(received.kept) == kept
    assert [item.grant.reader for item in received.kept if item.has_password and item.until_at] == [public]
    assert [item.grant.reader for item in received.ended if item.grant.state == "blocked"] == [blocked.email]
    assert len(received.ended) == len(own.ended) + 1
    for private in ("Secret", "Office", office.parent):
        assert private in repr(own.ended)
        assert private not in repr([received.kept, received.ended])


CHANGES = {
    "new member": lambda office, _: office.add_member(office.mbarga),
    "new editor": lambda office, _: office.share(office.clients, office.viewer, "write"),
    "new link": lambda office, _: office.link(office.quote),
    "no password": lambda office, link_id: office.db.run(
        links.change, office.owner, link_id, {"password_hash": ""}, LINK_POLICY
    ),
    "larger": lambda office, _: office.db.put(office.owner, "film", 10_000, parent_id=office.clients),
}


@pytest.mark.parametrize("change", CHANGES)
def test_accept_is_rejected_if_size_or_access_changed_since_preview(office, change):
    link_id = office.link(office.clients, password_hash="secret")
    offer_id = office.offer()
    seen = office.preview(office.editor).change_token
    CHANGES[change](office, link_id)
    before = office.db.digest()
    with pytest.raises(PreconditionFailed):
        office.accept(offer_id, seen)
    assert office.db.digest() == before
    office.accept(offer_id, office.preview(office.editor).change_token)


def test_dependent_folders_include_inner_folder_only_if_it_has_other_editors(office, database):
    office.share(office.mbarga, office.editor, "write")
    deleted, other = (database.mkdir(office.owner, name, office.clients) for name in ("Deleted", "Other"))
    office.add_member(deleted, "write")
    database.run(changes.trash, office.owner, deleted)
    other_editor = office.add_member(other, "write")
    disable(office, office.add_member(office.parent, "write"))
    office.offer()

    listed = database.read(dependent_folders.list_for, office.owner.account_id)
    assert [(one.path, one.member_count, one.editor_emails, one.offered_to_email) for one in listed.folders] == [
        ("/Office/Clients", 3, [office.editor.email], office.editor.email),
        ("/Office/Clients/Other", 1, sorted([office.editor.email, other_editor.email]), ""),
    ]


def test_admin_can_offer_folder_to_viewer(office, database):
    database.run(sharing.unshare, office.owner, office.editor_share)
    office.link(office.quote)
    disable(office, office.owner)
    listed = asyncio.run(office.actions.list_dependent_folders(office.owner.account_id, is_for_admin=True))
    assert ([folder.viewer_emails for folder in listed.folders], listed.items) == ([[office.viewer.email]], [])

    offered = asyncio.run(
        office.actions.offer_as_admin(office.owner.email, office.clients, office.viewer.email, "boss")
    )
    assert office.accept(offered.offer.offer_id, person=office.viewer).is_own
    assert office.received(office.viewer) == []


def test_removed_account_is_not_erased_while_admins_offer_is_open(office, database):
    owner = office.owner
    database.run(account_admin.remove, owner.email, owner.email, "boss", visitor())
    made = asyncio.run(office.actions.offer_as_admin(owner.email, "/Office/Clients", office.editor.email, "boss"))
    database.age("account", "closes_at", 31 * DAY_US)
    assert not database.run(closed_accounts.remove, owner.account_id)
    office.accept(made.offer.offer_id)
    assert database.run(closed_accounts.remove, owner.account_id)
