"""Give their own kinds, tables and columns to facts that were kept in a string or in another kind's row."""

# ruff: noqa: S608 - the statements only include constants

import hashlib
import json
from collections import Counter
from typing import Any

from peewee import Database, PostgresqlDatabase
from playhouse.migrate import SchemaMigrator

# A subject had up to three parts, separated by spaces. `{find}` is the engine's function for finding a substring.
REVOCATIONS = [
    """CREATE TABLE former_revocation AS
        SELECT kind, subject, recorded_at, part_1, SUBSTR(rest, 1, {find}(rest || ' ', ' ') - 1) AS part_2,
            SUBSTR(rest, {find}(rest || ' ', ' ') + 1) AS part_3
        FROM (SELECT kind, subject, recorded_at, SUBSTR(subject, 1, {find}(subject || ' ', ' ') - 1) AS part_1,
            SUBSTR(subject, {find}(subject || ' ', ' ') + 1) AS rest FROM revocation) AS split""",
    "DROP TABLE revocation",
    """CREATE TABLE revocation (
        subject TEXT NOT NULL, kind TEXT NOT NULL, entry_id TEXT NOT NULL DEFAULT '', recorded_at BIGINT NOT NULL,
        PRIMARY KEY (subject, kind, entry_id))""",
    "CREATE INDEX revocation_recorded_at ON revocation (recorded_at)",
    """CREATE TABLE invitation_limit (
        link_id TEXT NOT NULL, account_id TEXT NOT NULL, email_hash TEXT NOT NULL, kind TEXT NOT NULL,
        recorded_at BIGINT NOT NULL, PRIMARY KEY (link_id, account_id, email_hash, kind))""",
    "CREATE INDEX invitation_limit_recorded_at ON invitation_limit (recorded_at)",
    """CREATE TABLE retired_share (
        account_id TEXT NOT NULL, folder_id TEXT NOT NULL, share_id TEXT NOT NULL, recorded_at BIGINT NOT NULL,
        PRIMARY KEY (account_id, folder_id, share_id))""",
    "CREATE INDEX retired_share_recorded_at ON retired_share (recorded_at)",
    # The person was either an account ID or the 64 digits of an email address's hash.
    """INSERT INTO invitation_limit (link_id, account_id, email_hash, kind, recorded_at)
        SELECT part_1, CASE WHEN LENGTH(part_2) = 64 THEN '' ELSE part_2 END,
            CASE WHEN LENGTH(part_2) = 64 THEN part_2 ELSE '' END, part_3, recorded_at
        FROM former_revocation WHERE kind = 'link' AND part_3 <> ''""",
    """INSERT INTO retired_share (account_id, folder_id, share_id, recorded_at)
        SELECT part_1, part_2, part_3, recorded_at FROM former_revocation WHERE kind = 'share' AND part_3 <> ''""",
    "DELETE FROM former_revocation WHERE kind IN ('link', 'share') AND part_3 <> ''",
    # "*" stood for any entry.
    """INSERT INTO revocation (subject, kind, entry_id, recorded_at)
        SELECT part_1, kind, CASE part_2 WHEN '*' THEN '' ELSE part_2 END, recorded_at
        FROM former_revocation WHERE kind IN ('linked_file', 'shared_file')""",
    "DELETE FROM former_revocation WHERE kind IN ('linked_file', 'shared_file')",
    "UPDATE former_revocation SET kind = 'forwarder' WHERE kind = 'access_key' AND subject = 'forwarder'",
    # This includes unknown kinds, so that a replay still rejects them.
    "INSERT INTO revocation (subject, kind, recorded_at) SELECT subject, kind, recorded_at FROM former_revocation",
    # The revoked row is gone, so nothing says which of these kinds an ID had. It can't match a row of another kind.
    *(
        f"""INSERT INTO revocation (subject, kind, recorded_at)
            SELECT subject, '{kind}', recorded_at FROM former_revocation WHERE kind = '{former_kind}'"""
        for former_kind, kind in (("passkey", "session"), ("passkey", "oidc_link"), ("share", "folder_offer"))
    ),
    "DROP TABLE former_revocation",
]

RESTORES = [
    """CREATE TABLE last_restore (
        restore_id INTEGER NOT NULL PRIMARY KEY, restored_at BIGINT NOT NULL,
        are_payments_compared BOOLEAN NOT NULL)""",
    "CREATE TABLE replay_count (kind TEXT NOT NULL PRIMARY KEY, count BIGINT NOT NULL)",
    "CREATE TABLE recovered_version (version_id TEXT NOT NULL PRIMARY KEY)",
    """CREATE TABLE erased_account (
        account_id TEXT NOT NULL PRIMARY KEY, email_hash TEXT NOT NULL, erased_at BIGINT NOT NULL)""",
    "ALTER TABLE change_log ADD COLUMN passed_at BIGINT",
    "UPDATE change_log SET passed_at = (SELECT MAX(at) FROM event WHERE kind = 'backup.tried')",
]

OTHER_FACTS = [
    """CREATE TABLE failed_upload (
        key_id TEXT NOT NULL, entry_id TEXT NOT NULL, until_at BIGINT NOT NULL, PRIMARY KEY (key_id, entry_id))""",
    # The name was "failed upload", the key's ID and the entry's ID.
    """INSERT INTO failed_upload (key_id, entry_id, until_at)
        SELECT SUBSTR(ids, 1, {find}(ids, ' ') - 1), SUBSTR(ids, {find}(ids, ' ') + 1), due_at
        FROM (SELECT SUBSTR(name, 15) AS ids, due_at FROM pace WHERE SUBSTR(name, 1, 14) = 'failed upload ') AS ids""",
    "DELETE FROM pace WHERE SUBSTR(name, 1, 14) = 'failed upload '",
    "CREATE TABLE task_error_log (name TEXT NOT NULL PRIMARY KEY, errors TEXT NOT NULL)",
    """INSERT INTO task_error_log (name, errors)
        SELECT SUBSTR(name, 14), holder FROM lease WHERE SUBSTR(name, 1, 13) = 'task errors: '""",
    "DELETE FROM lease WHERE SUBSTR(name, 1, 13) = 'task errors: '",
    # `made_in` was the ID of the session that added the link, or else the state of its review.
    "ALTER TABLE oidc_link ADD COLUMN review_state TEXT NOT NULL DEFAULT 'unconfirmed'",
    """UPDATE oidc_link SET
        review_state = CASE made_in WHEN '' THEN 'unconfirmed' WHEN 'notified' THEN 'notified' ELSE 'confirmed' END,
        made_in = CASE WHEN made_in IN ('notified', 'confirmed') THEN '' ELSE made_in END""",
    # After a move to another drive, the device's ID was followed by a space and the shared entry's ID, if any.
    "ALTER TABLE entry ADD COLUMN moved_to_id TEXT",
    """UPDATE entry SET moved_to_id = SUBSTR(trashed_by, {find}(trashed_by, ' ') + 1),
        trashed_by = SUBSTR(trashed_by, 1, {find}(trashed_by, ' ') - 1) WHERE {find}(trashed_by, ' ') > 0""",
    "ALTER TABLE abandoned_timeline ADD COLUMN is_reported_on_opening BOOLEAN NOT NULL DEFAULT FALSE",
    "UPDATE abandoned_timeline SET is_reported_on_opening = TRUE, hold_id = '' WHERE hold_id = 'report on opening'",
    "CREATE TABLE terms_version (version TEXT NOT NULL PRIMARY KEY, texts TEXT NOT NULL)",
    """INSERT INTO terms_version (version, texts)
        SELECT SUBSTR(name, 7), value FROM site_setting WHERE SUBSTR(name, 1, 6) = 'terms '""",
    "DELETE FROM site_setting WHERE SUBSTR(name, 1, 6) = 'terms '",
]


def up(_migrator: SchemaMigrator, db: Database) -> None:
    find = "STRPOS" if isinstance(db, PostgresqlDatabase) else "INSTR"
    for statement in (*REVOCATIONS, *RESTORES, *OTHER_FACTS):
        execute(db, statement.format(find=find))
    copy_last_restore(db)
    for _, _, facts in list_events(db, "backup.file_recovered"):
        insert(db, "recovered_version", version_id=facts["version_id"])
    for account_id, at, facts in list_events(db, "account.removed"):
        email_hash = hashlib.sha256(facts["email"].encode()).hexdigest() if facts.get("email") else ""
        insert(db, "erased_account", account_id=account_id, email_hash=email_hash, erased_at=at)


def copy_last_restore(db: Database) -> None:
    """Copy the state of the last restore, if there was one, from its events."""
    query = "SELECT restored_at, backup_made_at FROM cluster WHERE backup_made_at IS NOT NULL"
    for read_only_since_at, backup_made_at in execute(db, query).fetchall():
        restores = [*list_events(db, "cluster.restored"), *list_events(db, "cluster.rolled_back")]
        restored_at = read_only_since_at or max((at for _, at, _ in restores), default=backup_made_at)
        is_compared = any(at >= restored_at for _, at, _ in list_events(db, "payments.compared"))
        insert(db, "last_restore", restore_id=1, restored_at=restored_at, are_payments_compared=is_compared)

        counts = Counter[str]()
        for _, at, facts in list_events(db, "restore.revoked"):
            if at > backup_made_at:
                counts.update(facts.get("by_kind", {}))
        for kind, count in counts.items():
            insert(db, "replay_count", kind=kind, count=count)


def list_events(db: Database, kind: str) -> list[tuple[str, int, dict[str, Any]]]:
    events = execute(db, f"SELECT account_id, at, details FROM event WHERE kind = '{kind}'").fetchall()
    return [(account_id, at, json.loads(details)) for account_id, at, details in events]


def insert(db: Database, table: str, **values: object) -> None:
    placeholders = ", ".join([db.param] * len(values))
    execute(
        db,
        f"INSERT INTO {table} ({', '.join(values)}) VALUES ({placeholders}) ON CONFLICT DO NOTHING",
        *values.values(),
    )


def execute(db: Database, statement: str, *values: object) -> Any:
    return db.execute_sql(statement, values)  # type: ignore[no-untyped-call]
