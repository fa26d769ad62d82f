"""Search and order for people, working together, upkeep that follows what changed, and compressed chunks."""

from peewee import Database, PostgresqlDatabase
from playhouse.migrate import SchemaMigrator

TALLY = """chunks BIGINT NOT NULL, size_bytes BIGINT NOT NULL, previews BIGINT NOT NULL, history_bytes BIGINT NOT NULL,
    unsealed BIGINT NOT NULL, bytes_unsealed BIGINT NOT NULL, deleted_bytes BIGINT NOT NULL, files BIGINT NOT NULL"""
STATEMENTS: list[str] = [
    # Receipts after a restore.
    "ALTER TABLE cluster ADD COLUMN skipped_receipt_number BIGINT NOT NULL DEFAULT 0",
    #
    # Search and natural order. `up` adds the column, whose collation differs by engine.
    "CREATE INDEX entry_natural ON entry (parent_id, kind, sort_key, entry_id)",
    "DROP INDEX entry_account",
    "CREATE INDEX entry_account ON entry (account_id, entry_id, sort_key)",
    #
    # Authors, a shared folder's history and its trash.
    "CREATE INDEX version_author ON version (made_by)",
    "ALTER TABLE event ADD COLUMN change TEXT NOT NULL DEFAULT ''",
    "ALTER TABLE entry ADD COLUMN deleted_by TEXT NOT NULL DEFAULT ''",
    """CREATE INDEX entry_deleted_by ON entry (deleted_by, trashed_at, entry_id)
        WHERE deleted_by <> '' AND trashed_at IS NOT NULL""",
    #
    # Invitation links. SQLite can change a check only with a new column.
    "ALTER TABLE link RENAME COLUMN access TO access_before",
    """ALTER TABLE link ADD COLUMN access TEXT NOT NULL DEFAULT 'read'
        CHECK (access IN ('read', 'upload', 'drop', 'join_read', 'join_write'))""",
    "UPDATE link SET access = access_before",
    "ALTER TABLE link DROP COLUMN access_before",
    #
    # Signing in by a link, and the operator's contact.
    "ALTER TABLE otp_challenge ADD COLUMN seed TEXT NOT NULL DEFAULT ''",
    "ALTER TABLE otp_challenge ADD COLUMN link_digest TEXT NOT NULL DEFAULT ''",
    #
    # Repair, audit and totals.
    "CREATE TABLE audit_range (after_id TEXT PRIMARY KEY, last_id TEXT NOT NULL, counted_at BIGINT NOT NULL)",
    "CREATE INDEX audit_range_counted ON audit_range (counted_at)",
    f"""CREATE TABLE range_tally (
        after_id TEXT NOT NULL, holders TEXT NOT NULL, shortest_bytes BIGINT, {TALLY},
        PRIMARY KEY (after_id, holders))""",
    "CREATE INDEX range_tally_holders ON range_tally (holders, after_id) WHERE shortest_bytes IS NOT NULL",
    f"CREATE TABLE total_tally (holders TEXT PRIMARY KEY, {TALLY})",
    "CREATE TABLE audit_note (chunk_id TEXT NOT NULL, note_id TEXT NOT NULL, PRIMARY KEY (chunk_id, note_id))",
    "ALTER TABLE cluster ADD COLUMN copies_expected INTEGER NOT NULL DEFAULT 0",
    "CREATE INDEX copy_bad ON copy (chunk_id) WHERE state = 'bad'",
    "DROP INDEX chunk_census",
    #
    # Compression.
    "ALTER TABLE chunk ADD COLUMN saved_bytes INTEGER NOT NULL DEFAULT 0",
    "ALTER TABLE upload_chunk ADD COLUMN saved_bytes INTEGER NOT NULL DEFAULT 0",
]

FILLS: list[str] = []


def up(_migrator: SchemaMigrator, db: Database) -> None:
    by_code_points = 'COLLATE "C"' if isinstance(db, PostgresqlDatabase) else ""
    db.execute_sql(f"ALTER TABLE entry ADD COLUMN sort_key TEXT {by_code_points} NOT NULL DEFAULT ''")  # type: ignore[no-untyped-call]
    for statement in STATEMENTS:
        db.execute_sql(statement)  # type: ignore[no-untyped-call]
    fill(db)


def fill(db: Database) -> None:
    """Give the rows of earlier releases their new columns, also after the restore of their backup."""
    for statement in FILLS:
        db.execute_sql(statement)  # type: ignore[no-untyped-call]
