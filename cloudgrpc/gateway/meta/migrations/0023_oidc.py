"""Add the links between accounts and their identities at an OpenID Connect provider.

Also queue the camcorder videos and Motion Photos that earlier releases couldn't fully read, and record that visitors'
photos that are already hidden were hidden by their owners.
"""

from peewee import Database
from playhouse.migrate import SchemaMigrator

STATEMENTS = [
    """CREATE TABLE oidc_link (
        link_id TEXT NOT NULL PRIMARY KEY,
        account_id TEXT NOT NULL REFERENCES account (account_id) ON DELETE CASCADE,
        issuer TEXT NOT NULL, subject TEXT NOT NULL, email TEXT NOT NULL, made_in TEXT NOT NULL,
        created_at BIGINT NOT NULL, last_used_at BIGINT)""",
    "CREATE UNIQUE INDEX oidc_link_account_id ON oidc_link (account_id)",
    "CREATE UNIQUE INDEX oidc_link_issuer_subject ON oidc_link (issuer, subject)",
    "ALTER TABLE session ADD COLUMN oidc_link_id TEXT NOT NULL DEFAULT ''",
    # See `photos.received_photos`.
    """UPDATE version SET is_foreign = FALSE WHERE is_foreign AND made_by = '' AND mode IS NULL AND link_target = ''
        AND entry_id IN (SELECT entry_id FROM entry WHERE is_hidden)""",
]

# Reading every photo again would download the whole drive, so Motion Photos are chosen by name. Pixel phones mark
# theirs. Samsung names all its photos like 20240315_183012.jpg, but those with a video are larger.
REREAD_MEDIA = """UPDATE media SET state = 'waiting', needs = '' WHERE version_id IN (
    SELECT media.version_id FROM media
    JOIN version ON version.version_id = media.version_id JOIN entry ON entry.entry_id = version.entry_id
    WHERE (media.kind = 'video' AND NOT is_dated AND (LOWER(name) LIKE {0} OR LOWER(name) LIKE {0}))
        OR (media.kind = 'picture' AND (LOWER(name) LIKE {0} OR LOWER(name) LIKE {0}
            OR (name LIKE {0} ESCAPE '!' AND version.size_bytes > 5000000))))"""
REREAD_NAMES = ["%.m%ts", "%.avi", "mvimg%", "%.mp.%", "20______!_______.%"]


def up(_migrator: SchemaMigrator, db: Database) -> None:
    for statement in STATEMENTS:
        db.execute_sql(statement)  # type: ignore[no-untyped-call]
    reread_media(db)


def reread_media(db: Database) -> None:
    """Mark the files to read again. `schema.fill_derived` adds their jobs.

    This isn't a `fill`: backups don't list this migration, so every restore would download all these files again.
    """
    db.execute_sql(REREAD_MEDIA.format(db.param), REREAD_NAMES)  # type: ignore[no-untyped-call]
