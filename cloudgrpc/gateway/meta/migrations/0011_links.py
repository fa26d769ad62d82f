"""Public links, and the mails about sharing."""

from peewee import Database
from playhouse.migrate import SchemaMigrator

STATEMENTS = [
    """CREATE TABLE link (
        link_id TEXT PRIMARY KEY,
        entry_id TEXT NOT NULL REFERENCES entry (entry_id) ON DELETE CASCADE,
        account_id TEXT NOT NULL REFERENCES account (account_id) ON DELETE CASCADE,
        digest TEXT NOT NULL UNIQUE, sealed_token TEXT NOT NULL,
        access TEXT NOT NULL CHECK (access IN ('read', 'upload', 'drop')),
        label TEXT NOT NULL, password_hash TEXT NOT NULL, max_downloads INTEGER NOT NULL,
        max_upload_bytes BIGINT NOT NULL, notify BOOLEAN NOT NULL, created_at BIGINT NOT NULL, until_at BIGINT,
        last_used_at BIGINT, visits BIGINT NOT NULL, downloads BIGINT NOT NULL, uploads BIGINT NOT NULL,
        uploaded_bytes BIGINT NOT NULL)""",
    "CREATE INDEX link_entry ON link (entry_id)",
    "CREATE INDEX link_account ON link (account_id, created_at, link_id)",
    "CREATE INDEX link_created ON link (created_at, link_id)",
    """CREATE TABLE link_download (
        link_id TEXT NOT NULL REFERENCES link (link_id) ON DELETE CASCADE, visitor TEXT NOT NULL,
        began_at BIGINT NOT NULL, PRIMARY KEY (link_id, visitor))""",
    "CREATE INDEX link_download_began ON link_download (began_at)",
    """CREATE TABLE notice (
        notice_id TEXT PRIMARY KEY, email TEXT NOT NULL, kind TEXT NOT NULL, line TEXT NOT NULL,
        created_at BIGINT NOT NULL, due_at BIGINT NOT NULL)""",
    "CREATE INDEX notice_email ON notice (email)",
    "CREATE INDEX notice_due ON notice (due_at)",
    "ALTER TABLE upload ADD COLUMN link_id TEXT NOT NULL DEFAULT ''",
]


def up(_migrator: SchemaMigrator, db: Database) -> None:
    for statement in STATEMENTS:
        db.execute_sql(statement)  # type: ignore[no-untyped-call]
