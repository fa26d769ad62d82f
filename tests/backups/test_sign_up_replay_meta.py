"""Test that going back to an older database doesn't let in anyone whom an admin has since kept out."""

from __future__ import annotations

import io
from contextlib import ExitStack

import pytest

from cloudgrpc.client.admin.commands.restored_access import format_revocations
from cloudgrpc.core.accounts.sign_up_rules import SignUpRule, choose_stricter_rule
from cloudgrpc.core.accounts.site import SiteSettings
from cloudgrpc.errors import AccountDisabled, NotInvited
from cloudgrpc.gateway.meta.accounts import account_admin, accounts, closed_accounts, invitations, site
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.accounts.overcommit import OvercommitPolicy
from cloudgrpc.gateway.meta.backups import restored_access, revocation_replay
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.sharing import sharing
from support.metadata.backups import another_database, back_up, journal_records, read_records, restore
from support.metadata.meta_database import GB, session, visitor

pytestmark = pytest.mark.quick

OPEN_SITE = SiteSettings()
SCHOOL = SignUpRule("domain", ("school.example",))


def change_site(database, configured=OPEN_SITE, reset=(), **values):
    database.run(site.change, configured, values, reset, "boss")


def lose_site_changes(database):
    """Return a journal of the site settings, and delete them from the database."""
    records = journal_records(database)
    database.sql("DELETE FROM site_setting")
    database.sql("DELETE FROM sign_up_change")
    return records


def get_join(database, configured=OPEN_SITE):
    return database.read(site.get_current, configured).join


def sign_up(database, email):
    policy = OvercommitPolicy(GB, 1, 1.0)
    return database.run(accounts.enroll, email, "Again", database.verify_email(email), session(), policy)


@pytest.fixture
def restore_elsewhere(database, request, tmp_path):
    """Return a function that restores a backup into a new database, which then replaces `database`."""
    with ExitStack() as stack:

        def restore_into_new(data):
            engine = "postgres" if database.is_postgres else "sqlite"
            restored = stack.enter_context(another_database(request, engine, tmp_path / "restored"))
            restore(restored, data)
            return restored

        yield restore_into_new


@pytest.mark.parametrize(
    ("restored", "later", "wanted"),
    [
        (SignUpRule("open"), SignUpRule("closed"), SignUpRule("closed")),
        (SignUpRule("closed"), SignUpRule("invitation"), SignUpRule("closed")),
        (SignUpRule("open"), SCHOOL, SCHOOL),
        (SCHOOL, SignUpRule("open"), SCHOOL),
        (SignUpRule("invitation"), SCHOOL, SignUpRule("invitation")),
        (SignUpRule("domain", ("school.example", "b.example")), SignUpRule("domain", ("School.example",)), SCHOOL),
        (SCHOOL, SignUpRule("domain", ("b.example",)), SignUpRule("invitation")),
        (SignUpRule("open", (), ("a",)), SignUpRule("open", (), ("b", "a")), SignUpRule("open", (), ("a", "b"))),
    ],
)
def test_stricter_sign_up_rule_only_admits_people_that_both_admit(restored, later, wanted):
    assert choose_stricter_rule(restored, later) == wanted


@pytest.mark.lengthy
@pytest.mark.parametrize("source", ["change log", "--later"])
def test_restore_keeps_sign_up_closed_and_newer_user_disabled(database, alice, restore_elsewhere, source):
    earlier = back_up(database)
    spammer, newcomer, forgiven = (database.enroll() for _ in range(3))
    for person in (spammer, forgiven):
        database.run(account_admin.disable, person.email, "spam", "boss", visitor())
    database.run(account_admin.enable, forgiven.email, "boss", visitor())
    change_site(database, join="closed")
    later = back_up(database)

    restored = restore_elsewhere(earlier)
    for _ in range(2):
        if source == "--later":
            later_backup = restored_access.read_later_backup(io.BytesIO(later))
            restored.run(restored_access.apply_later_backup, later_backup, "boss")
        else:
            restored.run(revocation_replay.replay, read_records(io.BytesIO(later)))
    assert dict(restored.rows("SELECT email, disabled_reason FROM account")) == {alice.email: "", spammer.email: "spam"}
    with pytest.raises(NotInvited):
        restored.read(invitations.check_can_sign_up, newcomer.email, OPEN_SITE)
    change_site(restored, join="open")
    with pytest.raises(AccountDisabled):
        sign_up(restored, spammer.email)
    if source == "change log":
        summary = format_revocations(restored.run(revocation_replay.count_replayed))
        assert "1 account, a stricter sign-up rule." in summary


@pytest.mark.lengthy
def test_late_replay_disables_user_who_signed_up_again_but_only_once(database, alice, restore_elsewhere):
    earlier = back_up(database)
    spammer = database.enroll()
    database.run(account_admin.disable, spammer.email, "spam", "boss", visitor())
    records = journal_records(database)

    restored = restore_elsewhere(earlier)
    restored.run(accounts.create, spammer.email, "Again", 0)
    restored.run(revocation_replay.replay, records)
    disabled = "SELECT email FROM account WHERE disabled_at IS NOT NULL"
    assert restored.rows(disabled) == [(spammer.email,)]
    restored.run(account_admin.enable, spammer.email, "boss", visitor())
    restored.run(revocation_replay.replay, records)
    assert not restored.rows(disabled)


@pytest.mark.lengthy
def test_replay_does_not_disable_older_user_who_now_has_disabled_address(database, alice, restore_elsewhere):
    earlier = back_up(database)
    spammer = database.enroll()
    database.run(account_admin.disable, spammer.email, "spam", "boss", visitor())
    records = journal_records(database)

    restored = restore_elsewhere(earlier)
    restored.run(account_admin.rename, alice.email, "", spammer.email, "boss", visitor())
    restored.run(revocation_replay.replay, records)
    assert not restored.rows("SELECT email FROM account WHERE disabled_at IS NOT NULL")


def test_replay_keeps_rule_that_admin_chose_later_unless_they_had_not_seen_the_other(database, alice):
    split_at = database.run(now) - 1
    change_site(database, join="closed")
    records = journal_records(database)
    change_site(database, join="open")
    database.run(revocation_replay.replay, records)
    assert get_join(database) == "open"
    database.run(revocation_replay.replay, records, unseen_after_at=split_at)
    assert get_join(database) == "closed"


def test_replay_never_loosens_configured_rule(database, alice):
    configured = SiteSettings(join="invitation")
    change_site(database, configured, join="domain", domains=["school.example"])
    database.run(revocation_replay.replay, lose_site_changes(database))
    assert get_join(database, configured) == "invitation"


def test_replay_keeps_reset_to_stricter_configured_rule(database, alice):
    configured = SiteSettings(join="closed")
    change_site(database, configured, join="open")
    change_site(database, configured, reset=["join"])
    records = lose_site_changes(database)
    database.run(site.store, "join", "open")
    database.run(revocation_replay.replay, records)
    assert get_join(database, configured) == "closed"


def test_replay_keeps_undated_rule_from_earlier_release(database, alice):
    database.run(site.store, "join", "closed")
    database.run(revocation_replay.replay, lose_site_changes(database))
    assert get_join(database) == "closed"


@pytest.mark.lengthy
@pytest.mark.parametrize("fate", ["erased", "moved"])
def test_restore_leaves_nothing_for_an_address_that_a_newcomer_gave_up(database, alice, restore_elsewhere, fate):
    old, new, other = "old@example.org", "new@example.org", "other@example.org"
    kept_id, purged_id = database.mkdir(alice, "kept"), database.mkdir(alice, "purged")
    for folder_id, email in ((kept_id, old), (purged_id, old), (kept_id, other)):
        database.run(sharing.share, alice, folder_id, email, sharing.Terms("read", None))
    database.run(invitations.invite, [old, other], OPEN_SITE, "boss", notify=False)
    earlier = back_up(database)
    # A share goes with its deleted folder, without a revocation of its own.
    database.sql(f"DELETE FROM share WHERE entry_id = '{purged_id}'")
    newcomer = sign_up(database, old)
    if fate == "erased":
        database.run(lambda: closed_accounts.erase(Account.get_by_id(newcomer.account_id)))
    else:
        for email in ("between@example.org", new):
            database.run(account_admin.rename, newcomer.account_id, "", email, "boss", visitor())
    later = back_up(database)

    restored = restore_elsewhere(earlier)
    restored.run(revocation_replay.replay, read_records(io.BytesIO(later)))
    expected = {(other, kept_id), (new, kept_id)} if fate == "moved" else {(other, kept_id)}
    assert set(restored.rows("SELECT email, entry_id FROM share")) == expected
    assert restored.rows("SELECT email FROM invitation") == [(other,)]
    assert (old,) not in restored.rows("SELECT subject FROM revocation")


def test_late_replay_keeps_what_a_given_up_address_got_after_the_restore(database, alice, bob):
    database.run(lambda: closed_accounts.erase(Account.get_by_id(bob.account_id)))
    records = journal_records(database)
    database.sql("DELETE FROM revocation")
    database.run(invitations.invite, [bob.email], OPEN_SITE, "boss", notify=False)
    database.run(sharing.share, alice, database.mkdir(alice, "new"), bob.email, sharing.Terms("read", None))
    database.run(revocation_replay.replay, records)
    assert database.rows("SELECT email FROM share") == database.rows("SELECT email FROM invitation") == [(bob.email,)]
