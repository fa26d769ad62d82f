"""Mark accounts that an admin has removed, remember revoked invitations, and store each event's author."""

from peewee import Database
from playhouse.migrate import SchemaMigrator

STATEMENTS = [
    "ALTER TABLE account ADD COLUMN is_removal_pending BOOLEAN NOT NULL DEFAULT FALSE",
    "ALTER TABLE account ADD COLUMN was_closed_by_owner BOOLEAN NOT NULL DEFAULT FALSE",
    "CREATE TABLE revoked_invitation (email TEXT NOT NULL PRIMARY KEY)",
    """INSERT INTO revoked_invitation (email)
        SELECT DISTINCT subject FROM revocation WHERE kind = 'invitation'
        AND subject NOT IN (SELECT email FROM invitation) AND subject NOT IN (SELECT email FROM account)""",
    "ALTER TABLE event ADD COLUMN actor_email TEXT NOT NULL DEFAULT ''",
    """UPDATE event SET actor_email = account.email FROM account
        WHERE account.account_id = COALESCE(NULLIF(event.actor_id, ''), event.account_id) AND account.root_id <> ''""",
]


def up(_migrator: SchemaMigrator, db: Database) -> None:
    for statement in STATEMENTS:
        db.execute_sql(statement)  # type: ignore[no-untyped-call]
