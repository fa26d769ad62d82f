"""Search and order for people, working together, upkeep that follows what changed, and compressed chunks."""

from peewee import Database, PostgresqlDatabase
from playhouse.migrate import SchemaMigrator

TALLY = """chunks BIGINT NOT NULL, size_bytes BIGINT NOT NULL, previews BIGINT NOT NULL, history_bytes BIGINT NOT NULL,
    unsealed BIGINT NOT NULL, bytes_unsealed BIGINT NOT NULL, saved_bytes BIGINT NOT NULL,
    deleted_bytes BIGINT NOT NULL, files BIGINT NOT NULL"""
STATEMENTS: list[str] = [
    # Receipts after a restore.
    "ALTER TABLE cluster ADD COLUMN skipped_receipt_number BIGINT NOT NULL DEFAULT 0",
    #
    # Search and natural order. `up` adds the column, whose collation differs by engine.
    "CREATE INDEX entry_natural ON entry (parent_id, kind, sort_key, entry_id)",
    "DROP INDEX entry_account",
    "CREATE INDEX entry_account ON entry (account_id, entry_id, sort_key)",
    # A drive's totals, and its photos by their time of change. `_drive_triggers` keeps them.
    """CREATE TABLE drive_total (
        account_id TEXT NOT NULL REFERENCES account (account_id) ON DELETE CASCADE, kind TEXT NOT NULL,
        name TEXT NOT NULL, item_count BIGINT NOT NULL, size_bytes BIGINT NOT NULL,
        PRIMARY KEY (account_id, kind, name))""",
    "CREATE INDEX entry_top ON entry (account_id, kind, parent_id) WHERE parent_id IS NULL",
    "DROP INDEX link_album",  # SQLite took it for "album_id IS NULL", and read the links of all accounts
    "CREATE INDEX link_album ON link (album_id) WHERE album_id IS NOT NULL",
    "ALTER TABLE media ADD COLUMN changed_at BIGINT NOT NULL DEFAULT 0",
    "CREATE INDEX media_changed ON media (account_id, changed_at, version_id, kind)",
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

SET_CHANGED_AT = """UPDATE media SET changed_at = (
    SELECT COALESCE(version.modified_ns / 1000, entry.modified_at) FROM version JOIN entry USING (entry_id)
    WHERE version.version_id = media.version_id)"""
ADD_TO_TOTALS = """
    INSERT INTO drive_total (account_id, kind, name, item_count, size_bytes)
    SELECT account_id, kind, name, {sign}COUNT(*), {sign}SUM(size_bytes) FROM ({rows}) counted
    WHERE account_id IS NOT NULL GROUP BY account_id, kind, name ON CONFLICT (account_id, kind, name) DO UPDATE
    SET item_count = drive_total.item_count + excluded.item_count,
        size_bytes = drive_total.size_bytes + excluded.size_bytes;"""
DAYS = "(({row}.taken_at + 62135596800000000) / 86400000000)"  # since the year 1
SQLITE_MONTH = f"strftime('%Y-%m', '0001-01-01', {DAYS} || ' days')"
POSTGRES_MONTH = f"to_char(TIMESTAMP '0001-01-01' + {DAYS} * INTERVAL '1 day', 'YYYY-MM')"
# By table: the columns whose change counts, and what a row adds. A permanently deleted version has no account.
COUNTED = {
    "entry": (
        "",
        "{row}.account_id, 'entry' AS kind, {row}.kind AS name, 0 AS size_bytes {source} WHERE {row}.purged_at IS NULL",
    ),
    "version": (
        "mime_type, is_extra",
        """(SELECT account_id FROM entry WHERE entry_id = NEW.entry_id AND purged_at IS NULL) AS account_id,
        'type' AS kind, {row}.mime_type AS name, {row}.size_bytes {source} WHERE NOT {row}.is_extra""",
    ),
    "media": (
        "taken_at",
        "{row}.account_id, 'month' AS kind, {month} AS name, 0 AS size_bytes {source} WHERE {row}.kind <> 'pdf'",
    ),
}


def _drive_triggers(*, is_postgres: bool) -> list[str]:
    def add(counted: str, row: str, source: str = "") -> str:
        month = (POSTGRES_MONTH if is_postgres else SQLITE_MONTH).format(row=row)
        rows = "SELECT " + counted.format(row=row, source=source, month=month)
        # In a function of PostgreSQL, NEW cannot name the rows of a statement.
        return ADD_TO_TOTALS.format(sign="-" * (row == "OLD"), rows=rows.replace("NEW.", "added.") if source else rows)

    redate = f"{SET_CHANGED_AT} WHERE version_id = NEW.version_id;"
    triggers = {
        "redate_version": ("UPDATE OF modified_ns ON version FOR EACH ROW", redate),
        "redate_entry": ("UPDATE OF version_id, modified_at ON entry FOR EACH ROW", redate),
    }
    for table, (columns, counted) in COUNTED.items():
        if is_postgres:  # once for a statement, because each update of a row in one transaction is slower than the last
            event = f"INSERT ON {table} REFERENCING NEW TABLE AS added FOR EACH STATEMENT"
            triggers[f"total_{table}_insert"] = event, add(counted, "added", "FROM added")
        else:
            triggers[f"total_{table}_insert"] = f"INSERT ON {table} FOR EACH ROW", add(counted, "NEW")
        if columns:
            event = f"UPDATE OF {columns} ON {table} FOR EACH ROW"
            triggers[f"total_{table}_update"] = event, add(counted, "OLD") + add(counted, "NEW")
    if not is_postgres:
        return [f"CREATE TRIGGER {name} AFTER {event} BEGIN {body} END" for name, (event, body) in triggers.items()]
    # Plans are cached, also those made for an empty table.
    return [
        f"""CREATE OR REPLACE FUNCTION {name}() RETURNS trigger LANGUAGE plpgsql SET enable_seqscan = off SET jit = off
            AS $$ BEGIN {body} RETURN NULL; END $$;
        CREATE TRIGGER {name} AFTER {event}
            WHEN (current_setting('cloudgrpc.copying', TRUE) IS DISTINCT FROM 'on') EXECUTE FUNCTION {name}()"""
        for name, (event, body) in triggers.items()
    ]


def up(_migrator: SchemaMigrator, db: Database) -> None:
    is_postgres = isinstance(db, PostgresqlDatabase)
    by_code_points = 'COLLATE "C"' if is_postgres else ""
    db.execute_sql(f"ALTER TABLE entry ADD COLUMN sort_key TEXT {by_code_points} NOT NULL DEFAULT ''")  # type: ignore[no-untyped-call]
    for statement in [*STATEMENTS, *_drive_triggers(is_postgres=is_postgres)]:
        db.execute_sql(statement)  # type: ignore[no-untyped-call]
    fill(db)


def fill(db: Database) -> None:
    """Give the rows of earlier releases their new columns, also after the restore of their backup."""
    for statement in [SET_CHANGED_AT, *FILLS]:
        db.execute_sql(statement)  # type: ignore[no-untyped-call]
