"""Photos, devices that keep themselves in sync, nodes on home lines, and what keeps an operator informed."""

from peewee import Database, PostgresqlDatabase
from playhouse.migrate import SchemaMigrator

STATEMENTS: list[str] = [
    # Previews, and what a picture says about itself.
    """CREATE TABLE media (
        version_id TEXT PRIMARY KEY REFERENCES version (version_id) ON DELETE CASCADE, account_id TEXT NOT NULL,
        kind TEXT NOT NULL, taken_at BIGINT NOT NULL, is_dated BOOLEAN NOT NULL DEFAULT FALSE,
        width INTEGER NOT NULL DEFAULT 0, height INTEGER NOT NULL DEFAULT 0, duration_ms BIGINT NOT NULL DEFAULT 0,
        state TEXT NOT NULL DEFAULT 'waiting', needs TEXT NOT NULL DEFAULT '', attempts INTEGER NOT NULL DEFAULT 0,
        due_at BIGINT NOT NULL DEFAULT 0)""",
    "CREATE INDEX media_taken ON media (account_id, taken_at, version_id, kind)",
    "CREATE INDEX media_waiting ON media (account_id, taken_at) WHERE state = 'waiting'",
    "CREATE INDEX media_unsupported ON media (needs) WHERE state = 'unsupported'",
    "CREATE INDEX extent_preview ON extent (chunk_id, version_id) WHERE position < 0",
    #
    # Favourites.
    """CREATE TABLE favourite (
        account_id TEXT NOT NULL REFERENCES account (account_id) ON DELETE CASCADE,
        entry_id TEXT NOT NULL REFERENCES entry (entry_id) ON DELETE CASCADE, PRIMARY KEY (account_id, entry_id))""",
    "CREATE INDEX favourite_entry ON favourite (entry_id)",
    #
    # Backing up a phone.
    "CREATE INDEX version_size ON version (size_bytes, modified_ns)",
    """CREATE TABLE original (
        account_id TEXT NOT NULL REFERENCES account (account_id) ON DELETE CASCADE, mark TEXT NOT NULL,
        size_bytes BIGINT NOT NULL, digest TEXT NOT NULL, version_id TEXT NOT NULL, created_at BIGINT NOT NULL,
        PRIMARY KEY (account_id, mark))""",
    "CREATE INDEX original_size ON original (account_id, size_bytes)",
    #
    # Albums.
    """CREATE TABLE album (
        album_id TEXT PRIMARY KEY, account_id TEXT NOT NULL REFERENCES account (account_id) ON DELETE CASCADE,
        name TEXT NOT NULL, is_selection BOOLEAN NOT NULL, created_at BIGINT NOT NULL)""",
    "CREATE INDEX album_account ON album (account_id, created_at, album_id)",
    """CREATE TABLE album_member (
        member_id TEXT PRIMARY KEY, album_id TEXT NOT NULL REFERENCES album (album_id) ON DELETE CASCADE,
        entry_id TEXT NOT NULL REFERENCES entry (entry_id) ON DELETE CASCADE, number INTEGER NOT NULL)""",
    "CREATE UNIQUE INDEX album_member_number ON album_member (album_id, number)",
    "CREATE UNIQUE INDEX album_member_entry ON album_member (entry_id, album_id)",
    "ALTER TABLE link ADD COLUMN album_id TEXT REFERENCES album (album_id) ON DELETE CASCADE",
    "CREATE INDEX link_album ON link (album_id)",
    "ALTER TABLE link ADD COLUMN hide_position BOOLEAN NOT NULL DEFAULT FALSE",
    #
    # Stamps, numbers and sizes of entries.
    "ALTER TABLE cluster ADD COLUMN fingerprint TEXT NOT NULL DEFAULT ''",
    "ALTER TABLE cluster ADD COLUMN last_entry_number BIGINT NOT NULL DEFAULT 1",
    "ALTER TABLE entry ADD COLUMN entry_number BIGINT",
    "ALTER TABLE entry ADD COLUMN stamp BIGINT NOT NULL DEFAULT 0",
    "ALTER TABLE entry ADD COLUMN total_bytes BIGINT NOT NULL DEFAULT 0",
    "ALTER TABLE entry ADD COLUMN rename_count BIGINT NOT NULL DEFAULT 0",
    """UPDATE entry SET entry_number = numbered.place + 1
        FROM (SELECT entry_id, ROW_NUMBER() OVER (ORDER BY created_at, entry_id) AS place FROM entry) numbered
        WHERE numbered.entry_id = entry.entry_id""",
    "CREATE UNIQUE INDEX entry_by_number ON entry (entry_number) WHERE entry_number IS NOT NULL",
    "UPDATE cluster SET last_entry_number = 1 + (SELECT COUNT(*) FROM entry)",
    #
    # A device that deletes a large part of a drive.
    "ALTER TABLE entry ADD COLUMN trashed_by TEXT NOT NULL DEFAULT ''",
    """CREATE TABLE deleting_key (
        account_id TEXT NOT NULL REFERENCES account (account_id) ON DELETE CASCADE, key_id TEXT NOT NULL,
        device TEXT NOT NULL, began_at BIGINT, check_at BIGINT NOT NULL, since_at BIGINT,
        entry_count BIGINT NOT NULL, size_bytes BIGINT NOT NULL, PRIMARY KEY (account_id, key_id))""",
    #
    # Uploads in parts.
    "ALTER TABLE upload ADD COLUMN next_slot INTEGER",
    "ALTER TABLE upload ADD COLUMN announced_bytes BIGINT NOT NULL DEFAULT 0",
    """CREATE TABLE upload_part (
        upload_id TEXT NOT NULL REFERENCES upload (upload_id) ON DELETE CASCADE, first_slot INTEGER NOT NULL,
        number BIGINT NOT NULL, name TEXT NOT NULL, size_bytes BIGINT NOT NULL, start_bytes BIGINT NOT NULL,
        lead_id TEXT NOT NULL, is_whole BOOLEAN NOT NULL, PRIMARY KEY (upload_id, first_slot))""",
    #
    # Signing in a device, and what its app reports.
    "ALTER TABLE version ADD COLUMN creation_s BIGINT",
    "ALTER TABLE upload ADD COLUMN creation_s BIGINT",
    "ALTER TABLE access_key ADD COLUMN is_for_device BOOLEAN NOT NULL DEFAULT FALSE",
    #
    # The way to a node.
    "ALTER TABLE node ADD COLUMN way TEXT NOT NULL DEFAULT 'inbound'",
    #
    # Whether a node can be read.
    "ALTER TABLE node ADD COLUMN answered_at BIGINT NOT NULL DEFAULT 0",
    "ALTER TABLE node ADD COLUMN is_unreachable BOOLEAN NOT NULL DEFAULT FALSE",
    #
    # Tiers with a duration, receipts and vouchers.
    "ALTER TABLE payment ADD COLUMN days INTEGER NOT NULL DEFAULT 0",
    "ALTER TABLE payment ADD COLUMN quantity INTEGER NOT NULL DEFAULT 1",
    "ALTER TABLE payment ADD COLUMN from_at BIGINT",
    "ALTER TABLE payment ADD COLUMN until_at BIGINT",
    "ALTER TABLE payment ADD COLUMN receipt_number BIGINT",
    "ALTER TABLE payment ADD COLUMN seller TEXT NOT NULL DEFAULT ''",
    "CREATE UNIQUE INDEX payment_receipt ON payment (receipt_number)",
    "ALTER TABLE storage_grant ADD COLUMN is_timed BOOLEAN NOT NULL DEFAULT FALSE",
    "CREATE INDEX storage_grant_granted ON storage_grant (granted_at)",
    """CREATE TABLE plan (
        account_id TEXT PRIMARY KEY REFERENCES account (account_id) ON DELETE CASCADE,
        storage_bytes BIGINT NOT NULL, until_at BIGINT NOT NULL, ended_at BIGINT, settled_at BIGINT NOT NULL,
        check_at BIGINT, reminders INTEGER NOT NULL, provider TEXT NOT NULL, sealed_phone TEXT NOT NULL)""",
    "CREATE INDEX plan_check ON plan (check_at)",
    """CREATE TABLE voucher (
        digest TEXT PRIMARY KEY, tier_id TEXT NOT NULL, tier_name TEXT NOT NULL, storage_bytes BIGINT NOT NULL,
        days INTEGER NOT NULL, price_xaf BIGINT NOT NULL, amount_xaf BIGINT NOT NULL, note TEXT NOT NULL,
        created_at BIGINT NOT NULL, payment_id TEXT NOT NULL)""",
    """CREATE TABLE mailbox (
        digest TEXT PRIMARY KEY, account_id TEXT NOT NULL REFERENCES account (account_id) ON DELETE CASCADE)""",
    "CREATE INDEX mailbox_account ON mailbox (account_id)",
    """CREATE TABLE countdown (
        account_id TEXT NOT NULL REFERENCES account (account_id) ON DELETE CASCADE, kind TEXT NOT NULL,
        warnings INTEGER NOT NULL, stepped_at BIGINT NOT NULL, PRIMARY KEY (account_id, kind))""",
    #
    # Alerts.
    "CREATE TABLE alert_log (channel TEXT PRIMARY KEY, state TEXT NOT NULL)",
    #
    # Backups on the nodes.
    """CREATE TABLE node_backup (
        name TEXT PRIMARY KEY, began_at BIGINT NOT NULL, number INTEGER, hold_id TEXT NOT NULL DEFAULT '',
        node_ids TEXT NOT NULL DEFAULT '', is_elsewhere BOOLEAN NOT NULL DEFAULT FALSE,
        failure TEXT NOT NULL DEFAULT '')""",
]

FILLS: list[str] = [
    """UPDATE payment SET receipt_number = paid.place FROM (
        SELECT payment_id, ROW_NUMBER() OVER (ORDER BY completed_at, payment_id) AS place FROM payment
        WHERE completed_at IS NOT NULL AND mode = 'production') AS paid
    WHERE paid.payment_id = payment.payment_id""",
    "UPDATE cluster SET fingerprint = cluster_id",
    "UPDATE entry SET total_bytes = 0 WHERE total_bytes <> 0",
    """INSERT INTO entry_change (entry_id, added_bytes) SELECT parent_id, SUM(size_bytes)
        FROM entry JOIN version USING (version_id) GROUP BY parent_id""",
]

# The triggers that keep stamps and sizes. Each one notes in entry_change which entry changed, and by how many bytes.
NOTE = "INSERT INTO entry_change (entry_id, added_bytes) "
SIZE = "COALESCE((SELECT size_bytes FROM version WHERE version_id = {0}.version_id), {0}.total_bytes)"
OLD_SIZE, NEW_SIZE = SIZE.format("OLD"), SIZE.format("NEW")
IF_NEWEST = " FROM entry WHERE entry_id = NEW.entry_id AND version_id = NEW.version_id"
# By table and event: the columns whose change counts, and the notes.
WATCHED = {
    ("entry", "INSERT"): ("", f"VALUES (NEW.parent_id, {NEW_SIZE})"),
    ("entry", "UPDATE"): (
        "parent_id name version_id modified_at modified_ns mode",
        f"VALUES (NEW.entry_id, 0), (OLD.parent_id, -{OLD_SIZE}), (NEW.parent_id, {NEW_SIZE})",
    ),
    ("version", "INSERT"): ("", f"SELECT parent_id, NEW.size_bytes {IF_NEWEST}"),
    ("version", "UPDATE"): ("number mime_type modified_ns mode claimed_by", f"SELECT entry_id, 0 {IF_NEWEST}"),
    ("share", "UPDATE"): ("email permission until_at is_suspended", "VALUES (NEW.entry_id, 0)"),
    ("link", "UPDATE"): ("until_at", "VALUES (NEW.entry_id, 0)"),
    ("dav_properties", "UPDATE"): ("entry_id content", "VALUES (OLD.entry_id, 0), (NEW.entry_id, 0)"),
    **{(table, "INSERT"): ("", "VALUES (NEW.entry_id, 0)") for table in ("share", "link", "dav_properties")},
    **{(table, "DELETE"): ("", "VALUES (OLD.entry_id, 0)") for table in ("share", "link", "dav_properties")},
}
# The notes go up the tree as it is at the commit. A folder that moved meanwhile took only its earlier size along.
APPLY = """
    UPDATE entry SET stamp = stamp + 1, total_bytes = total_bytes + above.added_bytes FROM (
        WITH RECURSIVE chain (entry_id, added_bytes, step) AS (
            SELECT entry_id, SUM(added_bytes), 0 FROM entry_change WHERE {0} GROUP BY entry_id
            UNION ALL SELECT (SELECT parent_id FROM entry WHERE entry_id = chain.entry_id), added_bytes, step + 1
            FROM chain WHERE entry_id IS NOT NULL AND step < 1000)
        SELECT entry_id, SUM(added_bytes) AS added_bytes FROM chain GROUP BY entry_id) above
    WHERE entry.entry_id = above.entry_id;
    DELETE FROM entry_change WHERE {0};"""
OWN_NOTES = "change_id >= NEW.change_id"  # those of other transactions are invisible
COUNT_RENAME = "UPDATE entry SET rename_count = rename_count + 1 WHERE entry_id = NEW.parent_id;"
ON_RENAME = "AFTER UPDATE OF name_key ON entry FOR EACH ROW WHEN (OLD.name_key <> NEW.name_key)"
SQLITE_STAMPS = [
    "CREATE TABLE entry_change (change_id INTEGER PRIMARY KEY, entry_id TEXT, added_bytes BIGINT NOT NULL)",
    # SQLite has no deferred triggers, so `meta.db` inserts this row before each commit.
    f"""CREATE TRIGGER apply_entry_changes AFTER INSERT ON entry_change WHEN NEW.entry_id = ''
        BEGIN {APPLY.format("TRUE")} END""",
    """CREATE TRIGGER number_entry AFTER INSERT ON entry WHEN NEW.entry_number IS NULL BEGIN
        UPDATE cluster SET last_entry_number = last_entry_number + 1;
        UPDATE entry SET entry_number = (SELECT last_entry_number FROM cluster) WHERE rowid = NEW.rowid; END""",
    f"CREATE TRIGGER count_rename {ON_RENAME} BEGIN {COUNT_RENAME} END",
]
POSTGRES_STAMPS = [
    "CREATE UNLOGGED TABLE entry_change (change_id BIGSERIAL PRIMARY KEY, entry_id TEXT, added_bytes BIGINT NOT NULL)",
    # The lock keeps folders from moving during the walk. Plans are cached, also those made for an empty table.
    f"""CREATE OR REPLACE FUNCTION apply_entry_changes() RETURNS trigger LANGUAGE plpgsql
        SET enable_seqscan = off SET enable_hashjoin = off SET enable_mergejoin = off SET jit = off AS $$ BEGIN
        IF EXISTS (SELECT 1 FROM entry_change WHERE change_id = NEW.change_id) THEN
            PERFORM 1 FROM account WHERE account_id = ANY (ARRAY (
                SELECT DISTINCT (SELECT account_id FROM entry WHERE entry_id = note.entry_id AND purged_at IS NULL)
                FROM entry_change note WHERE {OWN_NOTES})) ORDER BY account_id FOR NO KEY UPDATE;
            {APPLY.format(OWN_NOTES)}
        END IF; RETURN NULL; END $$""",  # noqa: S608 - constants
    """CREATE CONSTRAINT TRIGGER apply_entry_changes AFTER INSERT ON entry_change INITIALLY DEFERRED
        FOR EACH ROW EXECUTE FUNCTION apply_entry_changes()""",
    f"""CREATE OR REPLACE FUNCTION count_rename() RETURNS trigger LANGUAGE plpgsql
        AS $$ BEGIN {COUNT_RENAME} RETURN NULL; END $$""",
    f"CREATE TRIGGER count_rename {ON_RENAME} EXECUTE FUNCTION count_rename()",
    # A counter in a row would make all drives wait for each other.
    "CREATE SEQUENCE entry_number OWNED BY cluster.last_entry_number",
    "SELECT setval('entry_number', 1 + COUNT(*)) FROM entry",
    "ALTER TABLE entry ALTER COLUMN entry_number SET DEFAULT nextval('entry_number')",
]


def _stamp_triggers(*, is_postgres: bool) -> list[str]:
    statements = list(POSTGRES_STAMPS if is_postgres else SQLITE_STAMPS)
    for (table, event), (watched, notes) in WATCHED.items():
        name, columns = f"note_{table}_{event.lower()}", watched.split()
        differs = "IS DISTINCT FROM" if is_postgres else "IS NOT"
        when = " OR ".join(f"OLD.{column} {differs} NEW.{column}" for column in columns) or "TRUE"
        head = f"CREATE TRIGGER {name} AFTER {event} {watched and 'OF'} {', '.join(columns)} ON {table} FOR EACH ROW"
        if is_postgres:
            body = f"$$ BEGIN {NOTE} {notes}; RETURN NULL; END $$"
            is_on = "current_setting('cloudgrpc.copying', TRUE) IS DISTINCT FROM 'on'"
            statements.append(f"CREATE OR REPLACE FUNCTION {name}() RETURNS trigger LANGUAGE plpgsql AS {body}")
            statements.append(f"{head} WHEN (({when}) AND {is_on}) EXECUTE FUNCTION {name}()")
        else:
            statements.append(f"{head} WHEN {when} BEGIN {NOTE} {notes}; END")
    return statements


def _allowing_gifts(db: Database) -> list[str]:
    """Return the statements that let a payment's amount be 0. SQLite can change a check only with a new table."""
    if isinstance(db, PostgresqlDatabase):
        return ["ALTER TABLE payment DROP CONSTRAINT payment_amount_xaf_check, ADD CHECK (amount_xaf >= 0)"]
    query = "SELECT sql FROM sqlite_master WHERE tbl_name = 'payment' AND sql IS NOT NULL ORDER BY type <> 'table'"
    definitions = [sql for (sql,) in db.execute_sql(query).fetchall()]  # type: ignore[no-untyped-call]
    tables = ("payment", "storage_grant", "joined_request")  # the others refer to the first
    return [
        *(f"CREATE TABLE {table}_before AS SELECT * FROM {table}" for table in tables),  # noqa: S608 - our own tables
        "DELETE FROM storage_grant",
        "DROP TABLE payment",
        *(sql.replace("amount_xaf > 0", "amount_xaf >= 0") for sql in definitions),
        *(f"INSERT INTO {table} SELECT * FROM {table}_before" for table in tables),  # noqa: S608 - our own tables
        *(f"DROP TABLE {table}_before" for table in tables),
    ]


def up(_migrator: SchemaMigrator, db: Database) -> None:
    for statement in [
        *_allowing_gifts(db),
        *STATEMENTS,
        *_stamp_triggers(is_postgres=isinstance(db, PostgresqlDatabase)),
    ]:
        db.execute_sql(statement)  # type: ignore[no-untyped-call]
    fill(db)


def fill(db: Database) -> None:
    """Give the rows of earlier releases their new columns, also after the restore of their backup."""
    for statement in FILLS:
        db.execute_sql(statement)  # type: ignore[no-untyped-call]
