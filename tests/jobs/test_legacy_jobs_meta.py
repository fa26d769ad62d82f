"""Work left pending by version 0.4.0 is in the job queue after an upgrade, and after restoring a backup from that
version.
"""

from __future__ import annotations

import io
from datetime import UTC

import pytest

from cloudgrpc import config
from cloudgrpc.core.backups.backup_format import (
    FORMAT,
    BackupHeader,
    BackupPacker,
    BackupRowCounts,
    BackupTableHeading,
)
from cloudgrpc.core.jobs import PREVIEW, VIDEO_COPY
from cloudgrpc.gateway.meta import schema
from cloudgrpc.gateway.meta.accounts import notifications, sms
from cloudgrpc.gateway.meta.backups import restoring
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.jobs import queue
from cloudgrpc.gateway.meta.photos import video_copies
from support.metadata.backups import another_database
from support.metadata.meta_database import database_settings, opened

pytestmark = [pytest.mark.both_databases, pytest.mark.quick, pytest.mark.parametrize("engine", ["sqlite", "postgres"])]

OLD_SCHEMA = "0018_bad_days"
BACKUP_TABLES = ("cluster", "account", "entry", "version", "media", "wanted_copy", "payment")
MOVE_BACKUP_TABLES = (*BACKUP_TABLES, "notice", "listed_notice")
OLD_ROWS = """
    INSERT INTO cluster (cluster_id, created_at) VALUES ('cluster', 1);
    INSERT INTO account (account_id, email, full_name, quota_bytes, used_bytes, root_id, created_at, wants_sms)
        VALUES ('me', 'me@example.org', 'Me', 1000000000, 40, 'root', 1, TRUE);
    INSERT INTO entry (entry_id, account_id, parent_id, kind, name, name_key, version_id, created_at, modified_at)
        VALUES ('root', 'me', NULL, 'folder', '', '', NULL, 1, 1),
        ('a', 'me', 'root', 'file', 'a.jpg', 'a.jpg', 'photo', 1, 1),
        ('b', 'me', 'root', 'file', 'b.mp4', 'b.mp4', 'linked', 1, 1),
        ('c', 'me', 'root', 'file', 'c.mp4', 'c.mp4', 'played', 1, 1),
        ('d', 'me', 'root', 'file', 'd.mp4', 'd.mp4', 'given up', 1, 1);
    INSERT INTO version (version_id, entry_id, number, size_bytes, digest, mime_type, created_at) VALUES
        ('photo', 'a', 1, 10, 'd', 'm', 1), ('linked', 'b', 1, 10, 'd', 'm', 1),
        ('played', 'c', 1, 10, 'd', 'm', 1), ('given up', 'd', 1, 10, 'd', 'm', 1);
    INSERT INTO media (version_id, account_id, kind, taken_at, duration_ms, state, attempts, due_at) VALUES
        ('photo', 'me', 'picture', 1, 0, 'waiting', 1, 5), ('linked', 'me', 'video', 1, 1000, 'ready', 0, 0),
        ('played', 'me', 'video', 1, 1000, 'ready', 0, 0), ('given up', 'me', 'video', 1, 1000, 'ready', 0, 0);
    INSERT INTO wanted_copy VALUES
        ('linked', 'me', FALSE, 0, 0), ('played', 'me', TRUE, 1, 5), ('given up', 'me', TRUE, 4, 5);
    INSERT INTO payment (payment_id, account_id, email, tier_id, tier_name, storage_bytes, price_xaf, amount_xaf, mode,
        provider, phone, state, created_at, completed_at, sealed_phone)
        VALUES ('paid', 'me', '', '', '', 1, 1, 1, 'demo', '', '', 'completed', 1, 1, 'sealed');
    INSERT INTO notice (notice_id, email, kind, line, created_at, due_at, rank, has_failed) VALUES
        ('share', 'you@example.org', 'shared', 'A share', {now}, 5, 10, FALSE),
        ('receipt', 'me@example.org', 'receipt', 'A receipt', {now}, 5, 4, TRUE);
    INSERT INTO listed_notice (account_id, number, kind, facts, created_at, is_read, sms_due_at) VALUES
        ('me', 7, 'plan_ending', '{{"bytes": 1, "until_at": 1}}', {now}, FALSE, 5),
        ('me', 8, 'plan_ending', '{{"bytes": 2, "until_at": 1}}', {now}, FALSE, NULL);
    INSERT INTO mailed_code (mail_id, sent_at, rank) VALUES ('sms', {now}, 0), ('code', {now}, 9)
"""


def populate_old_schema(meta):
    meta.run(schema.migrate, OLD_SCHEMA)
    for statement in OLD_ROWS.format(now=meta.run(now)).split(";"):
        meta.sql(statement)


def make_old_backup(meta, tables):
    """Return a backup of an old-schema database, with the columns that the old version wrote."""
    packer = BackupPacker()
    data = packer.pack([BackupHeader(FORMAT, "0.4.0", schema.list_applied_migrations(), "cluster", now(), "sqlite")])
    counts = {}
    for table in tables:
        columns = meta.database.engine.get_columns(table)
        rows = meta.database.engine.execute_sql(f"SELECT * FROM {table} ORDER BY rowid").fetchall()
        data += packer.pack([BackupTableHeading(table, [column.name for column in columns])])
        for row in rows:
            typed = zip(columns, row, strict=True)
            data += packer.pack([[bool(value) if column.data_type == "BOOLEAN" else value for column, value in typed]])
        counts[table] = len(rows)
    return data + packer.pack([BackupRowCounts(counts)]) + packer.finish()


def check_previews_and_videos(meta):
    assert meta.read(queue.find_next_due, PREVIEW) == queue.DueJob("me", "photo")
    for expected in ("played", "linked"):
        due = meta.read(video_copies.find_next_due, "", video_copies.VideoCopyLimits(100))
        assert meta.run(video_copies.claim, due).video.version_id == expected
    assert not meta.read(queue.is_any_due, VIDEO_COPY)


def check_emails_and_sms(meta):
    assert [meta.run(notifications.take_next, 1, None, UTC).kind for _ in range(2)] == ["receipt", "shared"]
    assert meta.run(sms.take_next, 2, UTC).notice.bytes == 1
    assert not meta.read(sms.is_any_due)


@pytest.mark.lengthy
def test_upgrade_keeps_pending_jobs_and_sending_budgets(request, engine, tmp_path):
    settings = (
        database_settings(request.getfixturevalue("postgres_database")) if engine == "postgres" else config.Database()
    )
    with opened(settings, tmp_path) as meta:
        populate_old_schema(meta)
        meta.run(schema.migrate)
        assert meta.read(notifications.get_backlog)[0] == 1, "the receipt has failed before"
        assert meta.rows("SELECT sms_id FROM sent_sms") == [("sms",)]
        assert meta.rows("SELECT mail_id FROM mailed_code") == [("code",)]
        meta.check_totals()
        check_previews_and_videos(meta)
        check_emails_and_sms(meta)


@pytest.mark.lengthy
@pytest.mark.parametrize("is_move", [False, True])
def test_restore_keeps_pending_jobs_from_backup(request, engine, tmp_path, is_move):
    with opened(config.Database(), tmp_path / "old") as old:
        populate_old_schema(old)
        data = old.run(make_old_backup, old, MOVE_BACKUP_TABLES if is_move else BACKUP_TABLES)
    with another_database(request, engine, tmp_path / "new") as meta:
        meta.run(restoring.restore, io.BytesIO(data), "boss", is_move=is_move)
        check_previews_and_videos(meta)
        if is_move:
            check_emails_and_sms(meta)
