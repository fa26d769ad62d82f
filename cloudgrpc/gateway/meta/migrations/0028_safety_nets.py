"""Keep what a backup key deletes or replaces, mark what it writes, and record overdrafts."""

from peewee import Database
from playhouse.migrate import SchemaMigrator

# Compare a node with the database when it starts, detect two processes with one folder, and readmit removed folders.
NODE_STATEMENTS = [
    "ALTER TABLE node ADD COLUMN inventory_asked_at BIGINT",
    "ALTER TABLE node ADD COLUMN process_id TEXT NOT NULL DEFAULT ''",
    "ALTER TABLE node ADD COLUMN former_process_id TEXT NOT NULL DEFAULT ''",
    "ALTER TABLE node ADD COLUMN duplicate_seen_at BIGINT",
    "ALTER TABLE removed_node ADD COLUMN is_readmitted BOOLEAN NOT NULL DEFAULT FALSE",
]

# The master keys that each gateway process accepts, and those that were removed.
KEY_STATEMENTS = [
    """CREATE TABLE gateway_key (process_id TEXT NOT NULL, key_id TEXT NOT NULL, is_current BOOLEAN NOT NULL,
        gateway_name TEXT NOT NULL, PRIMARY KEY (process_id, key_id))""",
    "CREATE TABLE removed_master_key (key_id TEXT NOT NULL PRIMARY KEY)",
]

STATEMENTS = [
    *NODE_STATEMENTS,
    *KEY_STATEMENTS,
    "ALTER TABLE entry ADD COLUMN kept_at BIGINT",
    "ALTER TABLE entry ADD COLUMN kept_bytes BIGINT",
    "ALTER TABLE entry ADD COLUMN kept_entries BIGINT NOT NULL DEFAULT 0",
    "ALTER TABLE entry ADD COLUMN replaced_file_id TEXT NOT NULL DEFAULT ''",
    """CREATE INDEX entry_kept ON entry (account_id, kept_at, entry_id, kept_bytes, kept_entries)
        WHERE kept_bytes IS NOT NULL""",
    "CREATE INDEX entry_kept_age ON entry (kept_at, entry_id) WHERE kept_bytes IS NOT NULL",
    "CREATE INDEX entry_kept_versions ON entry (replaced_file_id) WHERE replaced_file_id <> ''",
    "CREATE INDEX entry_to_sweep ON entry (purged_at, entry_id) WHERE purged_at IS NOT NULL AND kept_bytes IS NULL",
    "ALTER TABLE chunk ADD COLUMN released_at BIGINT",
    "ALTER TABLE entry ADD COLUMN backup_folder_id TEXT NOT NULL DEFAULT ''",
    "ALTER TABLE former_state ADD COLUMN backup_folder_id TEXT NOT NULL DEFAULT ''",
    "ALTER TABLE account ADD COLUMN overdrawn_quota_bytes BIGINT",
    "ALTER TABLE access_key ADD COLUMN deletion_emailed_at BIGINT",
]

# The settings that can delete data: the values in effect, lower values that are waiting, and each gateway's values.
RETENTION_STATEMENTS = [
    "ALTER TABLE cluster ADD COLUMN keep_versions BIGINT",
    "ALTER TABLE cluster ADD COLUMN trash_us BIGINT",
    "ALTER TABLE cluster ADD COLUMN event_us BIGINT",
    "ALTER TABLE cluster ADD COLUMN closed_account_us BIGINT",
    "ALTER TABLE cluster ADD COLUMN grace_us BIGINT",
    "ALTER TABLE cluster ADD COLUMN replication_factor BIGINT",
    """CREATE TABLE retention_reduction (
        setting TEXT NOT NULL PRIMARY KEY, value BIGINT NOT NULL, noticed_at BIGINT NOT NULL)""",
    """CREATE TABLE gateway_retention (
        process_id TEXT NOT NULL, setting TEXT NOT NULL, value BIGINT NOT NULL, PRIMARY KEY (process_id, setting))""",
]
STATEMENTS += RETENTION_STATEMENTS


def up(_migrator: SchemaMigrator, db: Database) -> None:
    for statement in STATEMENTS:
        db.execute_sql(statement)  # type: ignore[no-untyped-call]
