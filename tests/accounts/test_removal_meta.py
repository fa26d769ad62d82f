"""Test that an admin's removal or disabling of an account can be undone, and what others see afterwards."""

from __future__ import annotations

import pytest

from cloudgrpc.core.clock import DAY_US
from cloudgrpc.gateway.meta.accounts import account_admin, closed_accounts
from cloudgrpc.gateway.meta.events import event_lists, history
from cloudgrpc.gateway.meta.files import changes, trash, versions
from cloudgrpc.gateway.meta.jobs.continuations import ITEMS_PER_STEP
from cloudgrpc.gateway.meta.links import links
from cloudgrpc.gateway.meta.sharing import sharing
from support.metadata.meta_database import visitor
from support.metadata.office import LINK_POLICY

pytestmark = pytest.mark.quick


def remove(database, person, **options):
    return database.run(account_admin.remove, person.email, person.email, "boss", visitor(), **options)


def close(database, person):
    database.run(closed_accounts.close, person, database.verify_email(person.email), DAY_US, visitor())


def disable(database, person):
    database.run(account_admin.disable, person.email, "", "boss", visitor())


def enable(database, person):
    database.run(account_admin.enable, person.email, "boss", visitor())


def erase_due_after(database, days):
    database.age("account", "closes_at", days * DAY_US)
    return [each for each in database.read(closed_accounts.list_due, 10) if database.run(closed_accounts.remove, each)]


def list_emails(database, person):
    return sorted(kind for (kind,) in database.rows(f"SELECT kind FROM notice WHERE email = '{person.email}'"))


def test_removal_erases_account_after_thirty_days_unless_it_is_enabled(database, alice, bob):
    closes_at = remove(database, alice)
    assert remove(database, alice) == closes_at
    assert not database.run(closed_accounts.reopen, alice, visitor())
    remove(database, bob)
    assert erase_due_after(database, 29) == []
    enable(database, bob)
    assert erase_due_after(database, 2) == [alice.account_id]
    assert list_emails(database, alice) == ["removal_scheduled", "removed"]
    assert list_emails(database, bob) == ["account_enabled"]
    assert erase_due_after(database, 365) == []


def test_disabling_pauses_owners_erasure_and_enabling_restarts_it(database, alice):
    close(database, alice)
    disable(database, alice)
    assert list_emails(database, alice) == ["deletion_paused"]
    assert erase_due_after(database, 365) == []
    enable(database, alice)
    assert list_emails(database, alice) == ["account_closed", "account_enabled"]
    assert erase_due_after(database, 29) == []
    assert erase_due_after(database, 2) == [alice.account_id]


def test_undoing_removal_keeps_owners_request_for_erasure(database, alice):
    close(database, alice)
    remove(database, alice)
    assert list_emails(database, alice) == ["removal_scheduled"]
    assert erase_due_after(database, 29) == []
    enable(database, alice)
    assert erase_due_after(database, 29) == []
    assert erase_due_after(database, 2) == [alice.account_id]


def test_enabling_suspends_each_link_until_owner_resumes_it(database, alice, bob):
    def add_link(person, number):
        target = links.LinkTarget(database.mkdir(person, str(number)))
        return database.run(links.create, person, target, {}, LINK_POLICY, digest=str(number), sealed_token="").link_id

    resumed_id, *_ = (add_link(alice, number) for number in range(ITEMS_PER_STEP + 2))
    other_id = add_link(bob, -1)
    enable(database, bob)
    assert not database.run(account_admin.suspend_some_links, bob.email)
    disable(database, alice)
    enable(database, alice)
    database.run(links.change, alice, resumed_id, {}, LINK_POLICY)
    assert set(database.rows("SELECT link_id FROM link WHERE NOT is_suspended")) == {(resumed_id,), (other_id,)}


def test_erased_editor_is_named_to_admins_only(database, alice, bob):
    database.mkdir(bob, "own")
    folder_id = database.mkdir(alice, "shared")
    database.run(sharing.share, alice, folder_id, bob.email, sharing.Terms("write", None))
    file_id = database.put(bob, "report", 10, parent_id=folder_id)
    database.run(changes.trash, bob, database.put(alice, "old", 10, parent_id=folder_id))
    database.run(changes.trash, alice, database.put(alice, "mine", 10))
    database.begin(bob, "unfinished", 10, parent_id=folder_id)
    remove(database, bob, is_permanent=True)
    database.sweep()
    database.run(closed_accounts.delete_emptied, 10)

    events, _ = database.read(history.list_events, alice, history.MAX_EVENT_ID, 50)
    assert bob.email not in {event.by_email for event in events}
    by_removed = {event.kind for event in events if event.is_by_removed_account}
    assert by_removed == {"file.uploaded", "entry.trashed", "upload.abandoned"}
    (version,), _ = database.read(versions.list_page, alice, file_id, None, 9)
    assert (version.made_by, version.is_by_removed_account) == ("", True)
    trashed, _ = database.read(trash.list_page, alice, None, 9)
    assert {item.name: item.is_by_removed_account for item in trashed} == {"old": True, "mine": False}

    for account_id, kind in ((bob.account_id, "folder.made"), (alice.account_id, "upload.abandoned")):
        recorded = database.read(event_lists.list_for_account, account_id, 50)
        assert [event.by for event in recorded if event.kind == kind] == [bob.email]
