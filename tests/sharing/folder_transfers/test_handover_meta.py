"""Test what follows a transferred folder: its invitations, removals, parents' members and private file requests."""

from __future__ import annotations

import asyncio
from functools import partial

import pytest

from cloudgrpc.core.files.link_secrets import hash_token
from cloudgrpc.errors import LinkEnded, Missing, NotAnEditor, PreconditionFailed, RemovedFromFolder
from cloudgrpc.gateway.meta.backups import revocation_replay
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.files import tree
from cloudgrpc.gateway.meta.links import invitation_links, links
from cloudgrpc.gateway.meta.sharing import dependent_folders, folder_offers, sharing
from support.metadata.backups import another_database, back_up, journal_records, restore
from support.metadata.meta_database import HOUR
from support.metadata.office import LINK_KEY

pytestmark = pytest.mark.quick


def list_links(office, person, for_folder_id=""):
    return office.db.read(partial(links.list_own, for_folder_id=for_folder_id), person, "", None, 100)[0]


def get_digest(link):
    return hash_token(LINK_KEY.token(link.sealed_token))


def accept_with_parent_members(office, offer_id, if_match=""):
    return asyncio.run(office.actions.answer(office.editor, offer_id, "accept", if_match, adds_parent_members=True))


def test_new_owner_gets_new_invitation_link_only_for_one_that_worked(office, database, alice):
    until_at = database.run(now) + HOUR
    old = office.link(office.clients, access="join_write", until_at=until_at, label="Secret")
    for change in ("is_suspended = TRUE", "is_taken_down = TRUE", "until_at = 1"):
        database.sql(f"UPDATE link SET {change} WHERE link_id = '{office.link(office.mbarga, access='join_read')}'")
    assert [item.grant.reader for item in office.preview(office.owner).ended if item.is_replaceable] == [old]

    office.transfer()

    (link,) = list_links(office, office.editor)
    assert (link.path, link.terms.until_at, link.terms.label) == ("/Clients", until_at, "")
    with pytest.raises(LinkEnded):
        database.run(invitation_links.join, alice, old)
    database.run(invitation_links.join, alice, get_digest(link))
    assert office.received(alice) == [(office.editor.email, "Clients", "write")]


def test_people_removed_before_transfer_cannot_join_even_after_restore(office, database, request, tmp_path):
    office.link(office.mbarga, access="join_write")
    removed = [office.add_member(entry_id) for entry_id in (office.parent, office.clients, office.mbarga)]
    readmitted = office.add_member(office.parent)
    for person in [*removed, readmitted]:
        ((share_id,),) = database.rows(f"SELECT share_id FROM share WHERE email = '{person.email}'")
        database.run(sharing.unshare, office.owner, share_id)
    database.run(sharing.unshare, readmitted, office.share(office.mbarga, readmitted))
    expired, blocked = office.add_member(office.clients), office.add_member(office.clients)
    database.sql(f"UPDATE share SET until_at = 1 WHERE email = '{expired.email}'")
    database.run(sharing.respond, office.editor, blocked.email, "block")

    office.transfer()

    (link,) = list_links(office, office.editor)
    data, records = back_up(database), journal_records(database)
    with another_database(request, "postgres" if database.is_postgres else "sqlite", tmp_path) as restored:
        restore(restored, data)
        restored.run(revocation_replay.replay, records)
        for person in [*removed, expired, blocked]:
            with pytest.raises(RemovedFromFolder):
                restored.run(invitation_links.join, person, get_digest(link))
        assert restored.run(invitation_links.join, readmitted, get_digest(link)).permission == "read"


def test_recipient_can_add_parents_members_with_their_roles_and_end_dates(office, database):
    until_at = database.run(now) + HOUR
    temporary = database.enroll()
    office.share(office.parent, temporary, "write", until_at)
    office.share(office.parent, office.viewer, "write")
    reader, blocked, suspended, removed = (office.add_member(office.parent) for _ in range(4))
    database.run(sharing.respond, office.editor, blocked.email, "block")
    database.sql(f"UPDATE share SET is_suspended = TRUE WHERE email = '{suspended.email}'")
    offer_id = office.offer()
    stale = office.preview(office.editor)
    office.share(office.parent, removed, "write")
    with pytest.raises(PreconditionFailed):
        accept_with_parent_members(office, offer_id, stale.change_token)
    database.run(sharing.unshare_with, office.owner, office.parent, removed.email)

    def list_offered(person):
        return {item.grant.reader: item.until_at for item in office.preview(person).ended if item.is_replaceable}

    assert list_offered(office.editor) == {temporary.email: until_at, reader.email: None}
    assert blocked.email in list_offered(office.owner), "the owner mustn't learn of the block"
    folder = accept_with_parent_members(office, offer_id)

    shares, _ = database.read(sharing.list_owned, office.editor, folder.entry_id, None, 100)
    assert {share.email: (share.terms.permission, share.terms.until_at) for share in shares} == {
        office.owner.email: ("write", None),
        office.viewer.email: ("read", None),
        temporary.email: ("write", until_at),
        reader.email: ("read", None),
    }
    assert (office.editor.email, "Clients", "read") in office.received(reader)
    assert office.notifications(reader) == ["shared_folder_transferred"]


def test_parents_member_who_blocked_the_new_owner_gets_nothing_from_them(office, database):
    member = office.add_member(office.parent)
    database.run(sharing.respond, member, office.editor.email, "block")
    accept_with_parent_members(office, office.offer())
    assert [owner for owner, _, _ in office.received(member)] == [office.owner.email]
    assert "shared_folder_transferred" not in office.notifications(member)


@pytest.mark.parametrize("is_request_first", [False, True])
def test_private_file_request_is_transferred_separately_and_stays_private(office, database, is_request_first):
    owner, editor = office.owner, office.editor
    private = database.mkdir(owner, "Received")
    database.put(owner, "homework.txt", 5, parent_id=private)
    request = office.link(private, for_folder_id=office.clients, access="drop")
    assert [item.grant.entry_id for item in office.preview(owner).outside_requests] == [private]
    with pytest.raises(NotAnEditor):
        office.offer(private, recipient=office.viewer)
    offer_ids = {"class": office.offer(), "request": office.offer(private)}
    assert office.preview(editor).outside_requests == []
    with pytest.raises(Missing):
        database.read(tree.resolve_entry, editor, private)

    folders = {}
    for name in sorted(offer_ids, reverse=is_request_first):
        if name == "request":
            listed = database.read(dependent_folders.list_for, owner.account_id).folders
            assert [folder.editor_emails for folder in listed if folder.folder_id == private] == [[editor.email]]
        folders[name] = office.accept(offer_ids[name])

    (link,) = list_links(office, editor, folders["class"].entry_id)
    assert (link.link_id, link.state, link.path) == (request, "active", "/Received")
    with pytest.raises(Missing):
        database.read(tree.resolve_entry, office.viewer, office.find(editor, "Received/homework.txt").entry_id)


@pytest.mark.parametrize("is_replaced", [False, True])
def test_withdrawn_offer_takes_its_file_requests_offer_with_it(office, database, is_replaced):
    private, unrelated = (database.mkdir(office.owner, name) for name in ("Received", "Plans"))
    office.link(private, for_folder_id=office.clients, access="drop")
    office.share(unrelated, office.editor, "write")
    offer_id, *_ = (office.offer(folder_id) for folder_id in (office.clients, private, unrelated))

    if is_replaced:
        office.offer(recipient=office.add_member(office.clients, "write"))
    else:
        database.run(folder_offers.withdraw, office.owner.account_id, offer_id)

    assert [offer.folder.name for offer in database.read(folder_offers.list_pending, office.editor)] == ["Plans"]


def test_member_of_several_parents_is_added_with_their_best_share(office, database):
    office.share(office.mbarga, office.editor, "write")
    member = office.add_member(office.parent)
    office.share(office.clients, member, "write")
    accept_with_parent_members(office, office.offer(office.mbarga))
    assert (office.editor.email, "Mbarga", "write") in office.received(member)
