"""Test that migration 0035 moves each fact to its own kind, table or column without losing any."""

from __future__ import annotations

import json

import pytest

from cloudgrpc.core.accounts.mailboxes import hash_email
from cloudgrpc.gateway.meta import schema
from cloudgrpc.gateway.meta.backups import restore_mode, revocation_replay
from cloudgrpc.gateway.meta.db import now
from support.metadata.meta_database import opened

pytestmark = [pytest.mark.both_databases, pytest.mark.quick, pytest.mark.lengthy, pytest.mark.usefixtures("keyring")]

GUEST = hash_email("guest@example.org")


@pytest.fixture
def old_db(settings, tmp_path):
    with opened(settings, tmp_path) as database:
        database.run(schema.migrate, "0034_s3")
        yield database


def insert(database, table, *rows):
    for row in rows:
        database.sql(f"INSERT INTO {table} VALUES {row!r}")


def test_migration_gives_each_revocation_every_kind_it_could_mean(old_db):
    revocations = [
        ("credential", "passkey"),
        ("grant", "share"),
        ("forwarder", "access_key"),
        ("key", "access_key"),
        ("link", "link"),
        ("link bob removed", "link"),
        (f"link {GUEST} view_only", "link"),
        ("bob folder grant", "share"),
        ("link file", "linked_file"),
        ("link *", "linked_file"),
        ("folder file", "shared_file"),
        ("a b c", "unknown"),
    ]
    insert(old_db, "revocation", *((*revocation, at) for at, revocation in enumerate(revocations)))
    old_db.run(schema.migrate)
    assert old_db.rows("SELECT recorded_at, kind, subject, entry_id FROM revocation ORDER BY 1, 2") == [
        (0, "oidc_link", "credential", ""),
        (0, "passkey", "credential", ""),
        (0, "session", "credential", ""),
        (1, "folder_offer", "grant", ""),
        (1, "share", "grant", ""),
        (2, "forwarder", "forwarder", ""),
        (3, "access_key", "key", ""),
        (4, "link", "link", ""),
        (8, "linked_file", "link", "file"),
        (9, "linked_file", "link", ""),
        (10, "shared_file", "folder", "file"),
        (11, "unknown", "a b c", ""),
    ]
    assert old_db.rows("SELECT * FROM invitation_limit ORDER BY recorded_at") == [
        ("link", "bob", "", "removed", 5),
        ("link", "", GUEST, "view_only", 6),
    ]
    assert old_db.rows("SELECT * FROM retired_share") == [("bob", "folder", "grant", 7)]


def test_migration_moves_state_out_of_events_rate_limits_and_leases(old_db):
    at = old_db.run(now)
    insert(old_db, "cluster (cluster_id, created_at, restored_at, backup_made_at)", ("c", 1, at, at - 10))
    insert(old_db, "change_log (log_id, created_at)", (1, 1))
    events = [
        (at - 20, "restore.revoked", "", {"by_kind": {"link": 100}}),
        (at, "cluster.restored", "", {}),
        (at + 1, "restore.revoked", "", {"by_kind": {"link": 1, "share": 2}}),
        (at + 2, "restore.revoked", "", {"by_kind": {"link": 3}}),
        (at + 3, "payments.compared", "", {}),
        (4, "backup.file_recovered", "", {"version_id": "v"}),
        (5, "backup.file_recovered", "", {"version_id": "v"}),
        (6, "account.removed", "guest", {"email": "guest@example.org"}),
        (7, "account.removed", "nameless", {}),
        (8, "backup.tried", "", {}),
    ]
    insert(
        old_db,
        "event (at, kind, account_id, details, message)",
        *((*row, json.dumps(facts), "") for *row, facts in events),
    )
    insert(old_db, "pace", ("failed upload key file", 7), ("share mails of x", 8))
    insert(old_db, "lease", ("task errors: repair", "{}", 0), ("upkeep", "a", 10))
    for name, made_in in (("a", ""), ("b", "notified"), ("c", "confirmed"), ("d", "session")):
        account = "account (account_id, email, full_name, quota_bytes, used_bytes, root_id, created_at)"
        insert(old_db, account, (name, f"{name}@example.org", "", 0, 0, "", 1))
        link = "oidc_link (link_id, account_id, issuer, subject, email, made_in, created_at)"
        insert(old_db, link, (name, name, "", name, "", made_in, 1))

    old_db.run(schema.migrate)
    old_db.sql("DELETE FROM event")
    assert old_db.read(revocation_replay.count_replayed) == {"link": 4, "share": 2}
    assert old_db.read(restore_mode.get_reconciliation, sells=True).is_compared
    assert old_db.rows("SELECT restored_at FROM last_restore") == [(at,)]
    assert old_db.rows("SELECT * FROM recovered_version") == [("v",)]
    assert old_db.rows("SELECT * FROM erased_account ORDER BY 1") == [("guest", GUEST, 6), ("nameless", "", 7)]
    assert old_db.rows("SELECT passed_at FROM change_log") == [(8,)]
    assert old_db.rows("SELECT * FROM failed_upload") == [("key", "file", 7)]
    assert old_db.rows("SELECT name FROM pace") == [("share mails of x",)]
    assert old_db.rows("SELECT * FROM task_error_log") == [("repair", "{}")]
    assert old_db.rows("SELECT name FROM lease") == [("upkeep",)]
    assert old_db.rows("SELECT made_in, review_state FROM oidc_link ORDER BY link_id") == [
        ("", "unconfirmed"),
        ("", "notified"),
        ("", "confirmed"),
        ("session", "confirmed"),
    ]


def test_migration_splits_trash_marks_timeline_holds_and_terms(old_db):
    account = "account (account_id, email, full_name, quota_bytes, used_bytes, root_id, created_at)"
    insert(old_db, account, ("me", "me@example.org", "", 0, 0, "", 1))
    entry = "entry (entry_id, account_id, kind, name, name_key, created_at, modified_at, trashed_at, trashed_by)"
    for name, mark in (("a", "device"), ("b", "device "), ("c", "device shared")):
        insert(old_db, entry, (name, "me", "folder", name, name, 1, 1, 1, mark))
    columns = "position, point, generation, restore_name, made_at, replayed_until_at, is_reported, hold_id"
    for position, hold_id in (("1", "report on opening"), ("2", "hold")):
        insert(old_db, f"abandoned_timeline ({columns})", (position, "", 0, "", 0, 0, False, hold_id))
    insert(old_db, "site_setting", ("terms ab12", "{}"), ("terms_en", '"Be kind"'))

    old_db.run(schema.migrate)
    assert old_db.rows("SELECT trashed_by, moved_to_id FROM entry ORDER BY entry_id") == [
        ("device", None),
        ("device", ""),
        ("device", "shared"),
    ]
    timelines = old_db.rows("SELECT is_reported_on_opening, hold_id FROM abandoned_timeline ORDER BY position")
    assert timelines == [(True, ""), (False, "hold")]
    assert old_db.rows("SELECT * FROM terms_version") == [("ab12", "{}")]
    assert old_db.rows("SELECT name FROM site_setting") == [("terms_en",)]
