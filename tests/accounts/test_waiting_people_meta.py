"""Test the list of people who need an invitation to open what's shared with them."""

from __future__ import annotations

from functools import partial

import pytest

from cloudgrpc.core.accounts.site import SiteSettings
from cloudgrpc.core.sharing import email_lists
from cloudgrpc.gateway.meta.accounts import account_admin, invitations
from cloudgrpc.gateway.meta.files import changes
from cloudgrpc.gateway.meta.sharing import sharing
from support.metadata.meta_database import visitor

pytestmark = pytest.mark.quick

BY_INVITATION = SiteSettings(join="invitation")


def share(database, owner, name, *emails):
    folder_id = database.mkdir(owner, name)
    for email in emails:
        database.run(sharing.share, owner, folder_id, email, sharing.Terms("read", None))
    return folder_id


def list_waiting(database, settings=BY_INVITATION):
    return {person.email: person.shared_by_emails for person in database.read(invitations.list_waiting, settings, 10)}


def test_waiting_list_follows_the_sign_up_rule(database, alice, bob):
    share(database, alice, "Class", "lea@school.example", "paul@home.example", bob.email)
    share(database, bob, "Club", "paul@home.example")
    paul = {"paul@home.example": sorted([alice.email, bob.email])}
    assert list_waiting(database) == {"lea@school.example": [alice.email], **paul}
    assert list_waiting(database, SiteSettings(join="domain", domains=("school.example",))) == paul
    assert list_waiting(database, SiteSettings(join="open")) == {}
    assert list_waiting(database, SiteSettings(join="closed")) == {}

    database.run(partial(invitations.invite, notify=False), ["lea@school.example"], BY_INVITATION, "boss")
    assert list_waiting(database) == paul


def test_waiting_list_leaves_out_shares_that_would_not_open(database, alice, bob):
    database.run(changes.trash, alice, share(database, alice, "Deleted", "deleted@example.org"))
    share(database, alice, "Old", "expired@example.org")
    database.sql("UPDATE share SET until_at = 1 WHERE email = 'expired@example.org'")
    share(database, alice, "Suspended", "suspended@example.org")
    database.sql("UPDATE share SET is_suspended = TRUE WHERE email = 'suspended@example.org'")
    share(database, bob, "Spam", "spammed@example.org")
    database.run(account_admin.disable, bob.email, "", "boss", visitor())
    assert list_waiting(database) == {}


@pytest.mark.parametrize(
    ("first_row", "is_header"),
    [
        ("Name,Email", True),
        ('\ufeff"Nom";"Adresse e-mail"', True),
        ("first_name,email_address", True),
        ("Ismail Bello,", False),
        ("Paul,paul.mail.com", False),
    ],
)
def test_class_list_may_have_a_header_row(first_row, is_header):
    parsed = email_lists.parse(f"{first_row}\nLea Ndi,lea@example.org\n", "EMAIL")
    assert parsed.emails == ["lea@example.org"]
    assert bool(parsed.unclear) != is_header


def test_invite_all_leaves_out_revoked_removed_and_blocked_addresses(database, alice, bob):
    settings = SiteSettings(join="invitation", blocked_domains=("spam.example",))
    invite = partial(database.run, invitations.invite, ["gone@example.org"], settings, "boss", notify=False)
    database.run(account_admin.remove, bob.email, bob.email, "boss", visitor(), is_permanent=True)
    share(database, alice, "Class", "gone@example.org", "x@mail.spam.example", bob.email, "lea@example.org")
    for _ in range(2):
        invite()
        database.run(invitations.revoke, "gone@example.org", "boss")
    database.sql("DELETE FROM revocation")
    reasons = {person.email: person.left_out_reason for person in database.read(invitations.list_waiting, settings, 9)}
    assert reasons == {
        "gone@example.org": "revoked",
        "x@mail.spam.example": "blocked_domain",
        bob.email: "removed",
        "lea@example.org": "",
    }
    invite()
    assert not database.rows("SELECT 1 FROM revoked_invitation")
