"""Test what adding people does to current members, who is emailed, and what a block or a file request changes."""

from __future__ import annotations

import asyncio
from functools import partial
from itertools import batched

import pytest

from cloudgrpc.core.accounts import item_limits
from cloudgrpc.core.accounts.email_priority import YOUNG, EmailPriority
from cloudgrpc.core.accounts.site import SiteSettings
from cloudgrpc.errors import InvalidField, Missing, OwnerBlocked, ShareUnknown, TooManyShares
from cloudgrpc.gateway.actions.sharing.sharing import ShareManager
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.files import changes
from cloudgrpc.gateway.meta.links import albums, invitation_links, links
from cloudgrpc.gateway.meta.sharing import access_reports, contacts, sharing
from cloudgrpc.gateway.meta.sharing.sharing import Terms
from photos.test_sidecars_meta import send_as_visitor
from support.metadata.meta_database import HOUR, LIMITS
from support.metadata.office import Office
from support.metadata.query_cost import measure_work

pytestmark = pytest.mark.quick

READ = Terms("read", None)


@pytest.fixture
def office(database):
    return Office(database)


@pytest.mark.both_databases
@pytest.mark.lengthy
def test_adding_list_to_large_share_reads_members_a_few_times_and_keeps_to_the_limit(new_database):
    owner = new_database.enroll(quota=1)
    limit = item_limits.SHARES.for_quota(1)
    add = partial(sharing.share_with_all, owner, new_database.mkdir(owner, "class"), terms=READ, notify=False)
    emails = [f"pupil{number}@example.org" for number in range(limit + 1)]
    small_share_work = new_database.run(measure_work, partial(add, emails[:50]))
    for batch in batched(emails[50:-51], 200, strict=False):
        new_database.run(add, batch)

    with pytest.raises(TooManyShares):
        new_database.run(add, emails[-51:])
    assert new_database.rows("SELECT COUNT(*) FROM share") == [(limit - 50,)]

    large_share_work = new_database.run(measure_work, partial(add, emails[-50:]))
    # Reading a member takes a row on PostgreSQL, and about ten steps on SQLite.
    assert large_share_work - small_share_work < limit * (10 if new_database.is_postgres else 100)


def test_adding_list_leaves_current_members_roles_and_end_dates(office, database):
    until_at = database.run(now) + HOUR
    office.share(office.clients, office.viewer, "write", until_at)
    expired = office.add_member(office.clients, "write")
    database.sql(f"UPDATE share SET until_at = 1 WHERE email = '{expired.email}'")
    members, newcomers = [office.editor.email, office.viewer.email], [expired.email, "new@example.org"]

    added = database.run(sharing.share_with_all, office.owner, office.clients, members + newcomers, READ, notify=True)

    assert (added.already_members, added.shared) == (members, newcomers)
    shares, _ = database.read(sharing.list_owned, office.owner, office.clients, None, 10)
    assert {share.email: share.terms for share in shares} == {
        office.editor.email: Terms("write", None),
        office.viewer.email: Terms("write", until_at),
        **dict.fromkeys(newcomers, READ),
    }


def test_adding_list_leaves_a_parents_member_who_already_has_the_role(office, database):
    editor = office.add_member(office.parent, "write")
    viewer = office.add_member(office.parent, "read")
    add = partial(database.run, sharing.share_with_all, office.owner, office.clients, [editor.email, viewer.email])

    assert add(READ, notify=True).already_members == [editor.email, viewer.email]
    assert add(Terms("write", None), notify=True).shared == [viewer.email]
    # A share of its own would outlast the parent's end date.
    assert [name for _, name, _ in office.received(editor) if name == "Clients"] == []


@pytest.mark.parametrize("join", ["open", "invitation"])
def test_share_email_limit_spares_accounts_unless_sign_up_is_open(database, alice, join):
    colleagues = [database.enroll().email for _ in range(YOUNG.share_mails + 1)]
    outsiders = [f"{number}@outside.example" for number in range(YOUNG.share_mails + 1)]
    manager = ShareManager(database.database, SiteSettings(join=join))
    folder_id = database.mkdir(alice, "Plans")

    added, _ = asyncio.run(
        manager.share_with_list(alice, folder_id, ",".join(colleagues + outsiders), "read", "", notify=True)
    )
    asyncio.run(manager.share(alice, database.mkdir(alice, "More"), colleagues[-1], "read", "", notify=True))

    assert added.unmailed == ([colleagues[-1], *outsiders] if join == "open" else outsiders[-1:])
    ranks = database.rows(f"SELECT rank FROM notice WHERE email = '{colleagues[-1]}' AND kind = 'shared'")
    assert ranks == ([] if join == "open" else [(EmailPriority.NEWS,)] * 2)


def test_block_withdraws_only_that_persons_emails_and_notifications(office, database, alice):
    editor = office.editor
    database.run(sharing.share, office.owner, office.mbarga, editor.email, READ, notify=True)
    office.offer()
    database.run(sharing.share, alice, database.mkdir(alice, "Recipes"), editor.email, READ, notify=True)

    database.run(sharing.respond, editor, office.owner.email, "block")

    for table in (f"notice WHERE email = '{editor.email}'", f"listed_notice WHERE account_id = '{editor.account_id}'"):
        ((facts,),) = database.rows(f"SELECT facts FROM {table}")
        assert alice.email in facts


def test_invitation_link_does_not_unblock_its_owner(office, database, alice):
    invitation = office.link(office.clients, access="join_read")
    database.run(sharing.respond, alice, office.owner.email, "block")
    for use in (invitation_links.find, invitation_links.join):
        with pytest.raises(OwnerBlocked):
            database.run(use, alice, invitation)
    assert database.read(contacts.list_blocked, alice.email) == [office.owner.email]

    database.run(sharing.respond, alice, office.owner.email, "unblock")
    database.run(invitation_links.join, alice, invitation)
    assert office.received(alice) == [(office.owner.email, "Clients", "read")]


def test_received_files_count_as_file_request_after_it_is_disabled(office, database):
    owner = office.owner

    def has_request(folder_id):
        return database.read(access_reports.report, owner, [folder_id]).has_file_request

    homework = send_as_visitor(database, owner, office.mbarga, "homework.txt")
    ((link_id,),) = database.rows("SELECT link_id FROM link")
    database.run(links.disable, owner, link_id)
    other = database.mkdir(owner, "Other")
    assert list(map(has_request, (office.mbarga, office.parent, other))) == [True, True, False]
    assert database.read(access_reports.preview_placing, owner, [office.mbarga], other, is_move=True).has_file_request
    album_id = database.run(albums.create, owner, "Marked", [homework]).album_id
    assert database.read(access_reports.report_album, owner, album_id).has_file_request

    database.run(changes.move, owner, homework, changes.MoveTarget(other, "homework.txt"), LIMITS)
    assert list(map(has_request, (office.mbarga, other))) == [False, True]
    office.link(other, access="upload")
    assert not has_request(other), "visitors already see each other's files there"


def test_private_file_request_is_listed_for_its_shared_folder(office, database, alice):
    private = database.mkdir(office.owner, "Received")
    request = office.link(private, for_folder_id=office.clients, access="drop")
    office.link(private, access="drop")
    listed, _ = database.read(partial(links.list_own, for_folder_id=office.clients), office.owner, "", None, 10)
    assert [link.link_id for link in listed] == [request]
    with pytest.raises(InvalidField):
        office.link(private, for_folder_id=office.clients)
    with pytest.raises(Missing):
        office.link(private, for_folder_id=database.mkdir(alice, "Hers"), access="drop")


def test_received_files_still_count_as_file_request_after_transfer(office, database):
    send_as_visitor(database, office.owner, office.mbarga, "homework.txt")
    ((link_id,),) = database.rows("SELECT link_id FROM link")
    database.run(links.disable, office.owner, link_id)
    folder = office.transfer()
    assert database.read(access_reports.report, office.editor, [folder.entry_id]).has_file_request


def test_stale_role_menu_cannot_bring_back_removed_member(office, database):
    member = database.enroll()
    share_id = office.share(office.clients, member)
    edit = partial(database.run, sharing.share, office.owner, office.clients, member.email, Terms("write", None))
    assert edit(expected_id=share_id) == share_id
    database.run(sharing.unshare, office.owner, share_id)
    with pytest.raises(ShareUnknown):
        edit(expected_id=share_id)
    assert office.received(member) == []
