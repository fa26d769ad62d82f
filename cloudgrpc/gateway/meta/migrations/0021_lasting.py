"""Add the tables and columns for the change log, exports, drives at home, photos and incoming transactions."""

from peewee import Database, SqliteDatabase
from playhouse.migrate import SchemaMigrator

# The change log, which carries every change of the metadata to the nodes.
CHANGE_LOG_STATEMENTS: list[str] = [
    "DROP TABLE journal_change",
    """CREATE TABLE change_mark (
        mark_id SERIAL_KEY, table_name TEXT NOT NULL, is_urgent BOOLEAN NOT NULL,
        key_1 TEXT NOT NULL, key_2 TEXT, key_3 TEXT, key_4 TEXT)""",
    """CREATE TABLE change_log (
        log_id INTEGER NOT NULL DEFAULT 1 PRIMARY KEY, created_at BIGINT NOT NULL, first_name TEXT NOT NULL DEFAULT '',
        last_name TEXT NOT NULL DEFAULT '', triggers_id TEXT NOT NULL DEFAULT '', chain_start TEXT NOT NULL DEFAULT '',
        position TEXT NOT NULL DEFAULT '', position_at BIGINT NOT NULL DEFAULT 0, takers TEXT NOT NULL DEFAULT '{}',
        behind_since_at BIGINT, failure TEXT NOT NULL DEFAULT '', tried_at BIGINT)""",
    "ALTER TABLE node_backup ADD COLUMN is_base BOOLEAN NOT NULL DEFAULT TRUE",
    "ALTER TABLE node_backup ADD COLUMN log_start TEXT NOT NULL DEFAULT ''",
    "ALTER TABLE node_backup ADD COLUMN log_end TEXT NOT NULL DEFAULT ''",
    "ALTER TABLE node_backup ADD COLUMN key_id TEXT NOT NULL DEFAULT ''",
    "ALTER TABLE node_backup ADD COLUMN erased_at BIGINT",
]

# The disks and certificates of nodes, and the quotas that follow the disks.
NODE_STATEMENTS = [
    "ALTER TABLE account ADD COLUMN follows_disks BOOLEAN",
    "ALTER TABLE cluster ADD COLUMN smallest_node_bytes BIGINT NOT NULL DEFAULT 0",
    "CREATE TABLE downtime (ended_at BIGINT NOT NULL PRIMARY KEY, began_at BIGINT NOT NULL)",
]

# Signing in and uploading on a drive at home.
HOME_STATEMENTS = [
    "ALTER TABLE session ADD COLUMN pairing_digest TEXT",
    "ALTER TABLE session ADD COLUMN pairing_expires_at BIGINT",
    "CREATE INDEX session_pairing_expires_at ON session (pairing_expires_at)",
    "ALTER TABLE access_key ADD COLUMN reminded_at BIGINT",
]

# The operator's exports.
EXPORT_STATEMENTS = ["ALTER TABLE account ADD COLUMN exported_at BIGINT"]

# Hidden photos and their side files.
HIDING_STATEMENTS = [
    "ALTER TABLE entry ADD COLUMN is_hidden BOOLEAN",
    "ALTER TABLE account ADD COLUMN hides_screenshots BOOLEAN NOT NULL DEFAULT FALSE",
    "ALTER TABLE side_file ADD COLUMN hides_photo BOOLEAN NOT NULL DEFAULT FALSE",
    "CREATE INDEX entry_hidden ON entry (account_id, kind) WHERE is_hidden",
    "CREATE INDEX entry_no_media ON entry (account_id, name_key) WHERE name_key = '.nomedia'",
    """CREATE INDEX entry_thumbnails ON entry (account_id, kind)
        WHERE name_key IN ('.thumbnails', '.thumbs', '@eaDir', '.@__thumb', '@__thumb')""",
    """CREATE INDEX entry_screenshot ON entry (account_id, kind)
        WHERE SUBSTR(sort_key, 1, 10) IN ('screenshot', 'screen!sho', 'capture!d*', 'captures!d')""",
]

# The captions and people's names by which photos are found.
SEARCH_STATEMENTS = [
    """CREATE TABLE caption (
        entry_id TEXT NOT NULL PRIMARY KEY REFERENCES entry (entry_id) ON DELETE CASCADE, account_id TEXT NOT NULL,
        search_key TEXT NOT NULL, text TEXT NOT NULL, people TEXT NOT NULL)""",
    "CREATE INDEX caption_account_id ON caption (account_id)",
]

# The orders that are paid by transfer.
ORDER_STATEMENTS = [
    """CREATE TABLE last_claim (
        payment_id TEXT NOT NULL PRIMARY KEY, claimed_at BIGINT NOT NULL, other_key TEXT NOT NULL)""",
]

# The seller's incoming transactions.
INCOMING_STATEMENTS = [
    """CREATE TABLE incoming_transaction (
        transaction_key TEXT NOT NULL PRIMARY KEY, transaction_id TEXT NOT NULL, source TEXT NOT NULL, amount TEXT,
        currency TEXT NOT NULL, other_key TEXT NOT NULL, payer_number TEXT NOT NULL, payer_name TEXT NOT NULL,
        network TEXT NOT NULL, occurred_at BIGINT, is_reversed BOOLEAN NOT NULL, sender TEXT NOT NULL,
        hold TEXT NOT NULL, payment_id TEXT NOT NULL, auto_confirmed_at BIGINT, alarm TEXT NOT NULL,
        dismissed_alarm TEXT NOT NULL, created_at BIGINT NOT NULL, changed_at BIGINT NOT NULL)""",
    *(
        f"CREATE INDEX incoming_transaction_{column} ON incoming_transaction ({column})"
        for column in ("other_key", "payment_id", "auto_confirmed_at", "alarm", "created_at")
    ),
    """CREATE TABLE incoming_reversal (
        reversal_id TEXT NOT NULL PRIMARY KEY, named_keys TEXT NOT NULL, latest_at BIGINT NOT NULL, amount TEXT,
        payer_number TEXT NOT NULL, payer_name TEXT NOT NULL, created_at BIGINT NOT NULL)""",
    "CREATE INDEX incoming_reversal_created_at ON incoming_reversal (created_at)",
    "CREATE TABLE transaction_alias (transaction_key TEXT NOT NULL PRIMARY KEY, payment_id TEXT NOT NULL)",
    """CREATE TABLE wallet (
        sender TEXT NOT NULL, sim TEXT NOT NULL, running_balance TEXT NOT NULL, PRIMARY KEY (sender, sim))""",
    """CREATE TABLE last_delivery (
        outcome TEXT NOT NULL PRIMARY KEY, delivered_at BIGINT NOT NULL, sender TEXT NOT NULL)""",
]

# The maintenance of an idle drive.
SCHEDULER_STATEMENTS: list[str] = []

STATEMENTS = [
    *CHANGE_LOG_STATEMENTS,
    *NODE_STATEMENTS,
    *HOME_STATEMENTS,
    *EXPORT_STATEMENTS,
    *HIDING_STATEMENTS,
    *SEARCH_STATEMENTS,
    *ORDER_STATEMENTS,
    *INCOMING_STATEMENTS,
    *SCHEDULER_STATEMENTS,
]

# Since PostgreSQL 15, the sequence of an unlogged table is unlogged too. A promoted standby may find it zeroed, and
# then refuses every change of a file. It is created anew, because ALTER SEQUENCE would have to read the damaged one.
POSTGRES_STATEMENTS = [
    # Earlier migrations of this transaction may have left rows in the table, whose pending triggers forbid its change.
    "SET CONSTRAINTS apply_entry_changes IMMEDIATE",
    "SET CONSTRAINTS apply_entry_changes DEFERRED",
    "ALTER TABLE entry_change ALTER COLUMN change_id DROP DEFAULT",
    "DROP SEQUENCE entry_change_change_id_seq",
    "CREATE SEQUENCE entry_change_change_id_seq OWNED BY entry_change.change_id",
    "ALTER TABLE entry_change ALTER COLUMN change_id SET DEFAULT nextval('entry_change_change_id_seq')",
]


def up(_migrator: SchemaMigrator, db: Database) -> None:
    is_sqlite = isinstance(db, SqliteDatabase)
    serial_key = "INTEGER PRIMARY KEY" if is_sqlite else "BIGSERIAL PRIMARY KEY"
    statements = STATEMENTS if is_sqlite else [*POSTGRES_STATEMENTS, *STATEMENTS]
    for statement in statements:
        db.execute_sql(statement.replace("SERIAL_KEY", serial_key))  # type: ignore[no-untyped-call]
    fill(db)


def fill(db: Database) -> None:
    """Give the rows of earlier releases their new columns, also after the restore of their backup."""
    statement = "UPDATE cluster SET smallest_node_bytes = (SELECT COALESCE(MIN(offered_bytes), 0) FROM node)"
    db.execute_sql(statement)  # type: ignore[no-untyped-call]
    # Earlier releases took only the date from a side file. Reading it again hides an archived or locked photo.
    db.execute_sql("UPDATE side_file SET is_read = FALSE WHERE taken_at IS NOT NULL")  # type: ignore[no-untyped-call]
