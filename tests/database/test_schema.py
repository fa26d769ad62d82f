"""Tests that migrations run once on a single gateway, that older releases reject a newer schema, and that the tables
match the models.
"""

from __future__ import annotations

import re
import shutil
from typing import TYPE_CHECKING

import peewee
import pytest
from playhouse.migrations import Runner

from cloudgrpc.errors import NameTaken, SchemaNewer
from cloudgrpc.gateway.meta import schema, schema_steps
from cloudgrpc.gateway.meta.accounts.accounts import Caller
from cloudgrpc.gateway.meta.files import files, trash
from cloudgrpc.gateway.meta.files.trash import RestoreTarget
from cloudgrpc.gateway.meta.models import Cluster, Table
from cloudgrpc.gateway.meta.tables import TABLES
from support.metadata.meta_database import LIMITS, Meta, opened

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from cloudgrpc import config

pytestmark = [pytest.mark.both_databases, pytest.mark.quick, pytest.mark.usefixtures("keyring")]

STEPS = schema_steps.list_names()
TYPES = {
    peewee.TextField: "text",
    peewee.BigIntegerField: "bigint",
    peewee.IntegerField: "integer",
    peewee.BooleanField: "boolean",
}
TABLE_NAMES = [table._meta.table_name for table in TABLES]
# Partial unique indexes, which a model cannot declare.
PARTIAL_UNIQUE_INDEXES = {
    ("entry", ("parent_id", "name_key")),
    ("payment", ("account_id", "tier_id", "mode", "is_gift")),
    ("payment", ("transaction_key",)),
}
COUNTED_TABLES = ("entry", "version", "media")
UPSERT = r"""INSERT INTO drive_total (account_id, kind, name, item_count, size_bytes)
    SELECT account_id, kind, name, {sign}COUNT(*), {sign}SUM(size_bytes) FROM \1 counted
    WHERE account_id IS NOT NULL GROUP BY account_id, kind, name ON CONFLICT (account_id, kind, name) DO UPDATE SET
    item_count = drive_total.item_count + excluded.item_count,
    size_bytes = drive_total.size_bytes + excluded.size_bytes;"""
POSTGRES_TRIGGERS = """SELECT pg_get_triggerdef(pg_trigger.oid) || prosrc FROM pg_trigger
    JOIN pg_proc ON pg_proc.oid = tgfoid WHERE NOT tgisinternal"""


@pytest.fixture
def empty_db(settings: config.Database, tmp_path: Path) -> Iterator[Meta]:
    with opened(settings, tmp_path) as meta:
        yield meta


@pytest.mark.lengthy
def test_migrate_applies_all_steps_in_order_and_is_idempotent(empty_db: Meta) -> None:
    assert empty_db.run(schema.migrate) == STEPS
    ready = empty_db.digest()
    assert empty_db.run(schema.migrate) == []
    assert empty_db.digest() == ready


@pytest.mark.lengthy
def test_concurrent_gateways_apply_each_migration_once(empty_db: Meta) -> None:
    applied = empty_db.race([schema.migrate] * 4)
    assert sorted(applied) == [[], [], [], STEPS]
    assert sorted(empty_db.run(schema.migrate)) == []


@pytest.mark.lengthy
def test_concurrent_gateways_create_one_cluster(empty_db: Meta) -> None:
    empty_db.run(schema.migrate)
    cluster_ids = empty_db.race([schema.cluster_id] * 8)
    assert len(set(cluster_ids)) == 1
    assert empty_db.run(Cluster.select().count) == 1
    assert empty_db.run(schema.cluster_id) == cluster_ids[0]


@pytest.mark.lengthy
def test_newer_schema_is_rejected_and_left_unchanged(empty_db: Meta) -> None:
    empty_db.run(schema.migrate)
    empty_db.sql("INSERT INTO schema_step (name, applied) VALUES ('9999_from_the_future', '2099-01-01 00:00:00')")
    before = empty_db.digest()
    with pytest.raises(SchemaNewer, match="9999_from_the_future"):
        empty_db.run(schema.migrate)
    assert empty_db.digest() == before


def test_failed_migration_leaves_schema_unchanged(empty_db: Meta) -> None:
    empty_db.sql("CREATE TABLE event (something TEXT)")  # blocks the last table of the first migration
    before = empty_db.digest()
    with pytest.raises(Exception, match=r"(?i)exists"):
        empty_db.run(schema.migrate)
    assert empty_db.digest() == before


TREE_BEFORE_0003 = """
    INSERT INTO account (account_id, email, full_name, quota_bytes, used_bytes, root_id, created_at)
        VALUES ('me', 'me@example.org', 'Me', 100, 60, 'root', 1);
    INSERT INTO entry (entry_id, account_id, parent_id, kind, name, name_key, version_id, created_at, modified_at,
        trashed_at) VALUES
        ('root', 'me', NULL, 'folder', '', '', NULL, 1, 1, NULL),
        ('kept', 'me', 'root', 'folder', 'kept', 'kept', NULL, 1, 1, NULL),
        ('was-in-kept', 'me', 'kept', 'file', 'a', 'a', 'v1', 1, 1, 50),
        ('is-in-kept', 'me', 'kept', 'file', 'a', 'a', 'v2', 1, 1, NULL),
        ('outer', 'me', 'kept', 'folder', 'outer', 'outer', NULL, 1, 1, 80),
        ('inner', 'me', 'outer', 'folder', 'inner', 'inner', NULL, 1, 1, 80),
        ('deep', 'me', 'inner', 'file', 'deep', 'deep', 'v3', 1, 1, 80),
        ('earlier', 'me', 'inner', 'file', 'deep', 'deep', 'v4', 1, 1, 60),
        ('earlier-folder', 'me', 'inner', 'folder', 'sub', 'sub', NULL, 1, 1, 70),
        ('in-earlier-folder', 'me', 'earlier-folder', 'file', 'x', 'x', 'v5', 1, 1, 70),
        ('before-all', 'me', 'earlier-folder', 'file', 'y', 'y', 'v6', 1, 1, 40);
    INSERT INTO version (version_id, entry_id, number, size_bytes, digest, mime_type, created_at) VALUES
        ('v1', 'was-in-kept', 1, 10, 'd', 'm', 1), ('v2', 'is-in-kept', 1, 10, 'd', 'm', 1),
        ('v3', 'deep', 1, 10, 'd', 'm', 1), ('v4', 'earlier', 1, 10, 'd', 'm', 1),
        ('v5', 'in-earlier-folder', 1, 10, 'd', 'm', 1), ('v6', 'before-all', 1, 10, 'd', 'm', 1);
    INSERT INTO upload (upload_id, account_id, parent_id, name, mime_type, size_bytes, request_id, state,
        lease_until_at, created_at) VALUES ('up', 'me', 'root', 'a', 'm', 1, 'r', 'committed', 9, 1);
"""


@pytest.mark.lengthy
def test_migration_converts_old_trash_to_restorable_trees(empty_db: Meta, tmp_path: Path) -> None:
    migrate_to(empty_db, tmp_path, "0002_accounts")
    for statement in TREE_BEFORE_0003.split(";")[:-1]:
        empty_db.sql(statement)
    after = schema_steps.list_names()[2:]
    assert empty_db.run(schema.migrate) == after
    trashed = "SELECT entry_id, parent_id, trashed_at, trashed_from_id, trashed_path FROM entry WHERE trashed_at > 0"
    assert sorted(empty_db.rows(trashed)) == [
        ("before-all", None, 40, "earlier-folder", "/kept/outer/inner/sub"),
        ("earlier", None, 60, "inner", "/kept/outer/inner"),
        ("earlier-folder", None, 70, "inner", "/kept/outer/inner"),
        ("outer", None, 80, "kept", "/kept"),
        ("was-in-kept", None, 50, "kept", "/kept"),
    ]
    assert empty_db.rows("SELECT actor_id FROM upload") == [("me",)]

    me = Caller("me", "me@example.org", "Me", "root", 1, "s", 1, None)
    assert empty_db.recount_usage("me") == (60, 0)
    entries, _ = empty_db.read(trash.list_page, me, None, 10)
    assert [(entry.entry_id, entry.path) for entry in entries] == [
        ("outer", "/kept/outer"),
        ("earlier-folder", "/kept/outer/inner/sub"),
        ("earlier", "/kept/outer/inner/deep"),
        ("was-in-kept", "/kept/a"),
        ("before-all", "/kept/outer/inner/sub/y"),
    ]
    assert empty_db.run(trash.restore, me, "outer", RestoreTarget(None), LIMITS) == "/kept/outer"
    assert empty_db.read(files.resolve, me, "", ["kept", "outer", "inner", "deep"]).reached.entry_id == "deep"
    with pytest.raises(NameTaken):
        empty_db.run(trash.restore, me, "earlier", RestoreTarget(None), LIMITS)
    assert empty_db.run(trash.restore, me, "earlier-folder", RestoreTarget(None), LIMITS) == "/kept/outer/inner/sub"
    assert empty_db.run(trash.restore, me, "before-all", RestoreTarget(None), LIMITS) == "/kept/outer/inner/sub/y"
    assert (
        empty_db.run(trash.restore, me, "was-in-kept", RestoreTarget(None, resolves_conflicts=True), LIMITS)
        == "/kept/a (2)"
    )


def migrate_to(empty: Meta, folder: Path, last: str) -> None:
    """Apply all migrations up to `last`, to get the schema of an earlier version."""
    steps = folder / "steps"
    steps.mkdir()
    for path in schema_steps.FOLDER.glob("[0-9]*.py"):
        if path.stem <= last:
            shutil.copy(path, steps)
    empty.run(lambda: Runner(empty.database.engine, directory=str(steps), table_name="schema_step").up())


def test_tables_match_models(database: Meta) -> None:
    assert set(database.run(database.database.engine.get_tables)) - {"schema_step", "sqlite_sequence"} == set(
        TABLE_NAMES
    )


def test_columns_keys_and_indexes_match_models(database: Meta) -> None:
    for model in TABLES:
        check_table(database, model)


def parse_triggers(sql: str) -> dict[str, tuple[str, str]]:
    """Map each trigger's name to its event and body, with whitespace removed."""
    matches = re.findall(r"(?s)TRIGGER (\w+) (AFTER .*? ON (?:public\.)?\w+).*?BEGIN(.*?)(?:RETURN NULL; )?END\b", sql)
    return {
        name: ("".join(event.replace("public.", "").split()), "".join(body.split())) for name, event, body in matches
    }


def test_triggers_file_matches_migrated_schema(database: Meta) -> None:
    written = schema_steps.FOLDER.with_name("triggers.sql").read_text()
    for word, sign in (("ADD", ""), ("SUBTRACT", "-")):
        written = re.sub(rf"(?s){word} (\(SELECT.*?);", UPSERT.format(sign=sign), written)
    expected = parse_triggers(written)
    query = POSTGRES_TRIGGERS if database.is_postgres else "SELECT sql FROM sqlite_master WHERE type = 'trigger'"
    actual = parse_triggers("\n".join(sql for (sql,) in database.rows(query)))
    if database.is_postgres:
        del expected["number_entry"]
        for name in (
            "apply_entry_changes",
            "total_media_update",
            *(f"total_{table}_insert" for table in COUNTED_TABLES),
        ):
            expected[name] = expected[name][0], actual[name][1]
    assert actual == expected


def check_table(database: Meta, model: type[Table]) -> None:
    engine, name = database.database.engine, model._meta.table_name
    columns = database.run(engine.get_columns, name)
    indexes = [(tuple(item.columns), item.unique) for item in database.run(engine.get_indexes, name)]
    foreign_keys = database.run(engine.get_foreign_keys, name)
    key = tuple(database.run(engine.get_primary_keys, name))
    fields = {field.column_name: field for field in model._meta.sorted_fields}

    assert {column.name for column in columns} == set(fields), name
    for column in columns:
        field = fields[column.name]
        # SQLite reports a text primary key as nullable, although the program never stores NULL there.
        if column.name not in key:
            assert column.null == field.null, (name, column.name)
        assert column.data_type.lower() == get_column_type(field, database), (name, column.name)

    assert key == get_primary_key(model), name
    assert {(item.column, item.dest_table) for item in foreign_keys} == {
        (field.column_name, field.rel_model._meta.table_name)
        for field in fields.values()
        if isinstance(field, peewee.ForeignKeyField)
    }

    declared = get_declared_indexes(model)
    unique = {item for item, is_unique in indexes if is_unique and item != key}
    assert unique - {columns for table, columns in PARTIAL_UNIQUE_INDEXES if table == name} == {
        item for item, is_unique in declared if is_unique
    }
    prefixes = [item for item, _ in indexes] + [key]
    for item, _ in declared:
        assert any(index[: len(item)] == item for index in prefixes), f"{name}: no index begins with {item}"
    # Without an index on a foreign key, deleting the referenced row needs a full scan of this table.
    for reference in foreign_keys:
        assert any(index[0] == reference.column for index in prefixes), f"{name}.{reference.column}"


def get_column_type(field: peewee.Field, database: Meta) -> str:
    if isinstance(field, peewee.ForeignKeyField):
        return "text"
    if isinstance(field, peewee.AutoField):
        return "bigint" if database.is_postgres else "integer"
    if isinstance(field, peewee.BlobField):
        return "bytea" if database.is_postgres else "blob"
    return TYPES[type(field)]


def get_primary_key(model: type[Table]) -> tuple[str, ...]:
    key = model._meta.primary_key
    if isinstance(key, peewee.CompositeKey):
        return tuple(model._meta.fields[name].column_name for name in key.field_names)
    return (key.column_name,)


def get_declared_indexes(model: type[Table]) -> list[tuple[tuple[str, ...], bool]]:
    """Return the columns of each index that the model declares, and whether the index is unique."""
    single = [
        ((field.column_name,), bool(field.unique))
        for field in model._meta.sorted_fields
        if not field.primary_key and (field.index or field.unique)
    ]
    fields = model._meta.fields
    composite = [
        (tuple(fields[name].column_name for name in names), is_unique) for names, is_unique in model._meta.indexes
    ]
    return single + composite


@pytest.mark.lengthy
def test_migration_records_existing_backups_so_their_chunks_are_kept(empty_db: Meta) -> None:
    empty_db.run(schema.migrate, "0007_master_key")
    empty_db.sql("""INSERT INTO event (at, kind, message, details) VALUES (9, 'backup.made', '', '{"made_at": 7}')""")
    empty_db.run(schema.migrate)
    assert empty_db.rows("SELECT began_at, made_at FROM backup") == [(7, 7)]


@pytest.mark.lengthy
def test_migration_moves_used_challenges_and_overload_warning_to_own_tables(empty_db: Meta) -> None:
    empty_db.run(schema.migrate, "0018_bad_days")
    empty_db.sql("INSERT INTO pace VALUES ('challenge ab12', 7), ('share mails of x', 8)")
    empty_db.sql("INSERT INTO lease VALUES ('overloaded', '', 9), ('upkeep', 'a', 10)")
    empty_db.run(schema.migrate)
    assert empty_db.rows("SELECT nonce, expires_at FROM used_challenge") == [("ab12", 7)]
    assert empty_db.rows("SELECT until_at FROM overload_warning") == [(9,)]
    assert empty_db.rows("SELECT name FROM pace") == [("share mails of x",)]
    assert empty_db.rows("SELECT name FROM lease") == [("upkeep",)]


@pytest.mark.lengthy
def test_migration_moves_rewind_holds_to_own_table_and_pending_work_to_job_queue(empty_db: Meta) -> None:
    empty_db.run(schema.migrate, "0018_bad_days")
    empty_db.sql(
        """INSERT INTO account (account_id, email, full_name, quota_bytes, used_bytes, reserved_bytes, root_id,
        created_at) VALUES ('a', 'a@example.org', 'A', 0, 0, 0, '', 1)"""
    )
    empty_db.sql("INSERT INTO rewind VALUES ('a', 'f', 1, 2, 5)")
    empty_db.sql(
        """INSERT INTO deleting_key (account_id, key_id, device, check_at, entry_count, size_bytes, held_at)
        VALUES ('a', 'rewind', '', 9, 0, 0, 1), ('a', 'undo', '', 9, 0, 0, 2), ('a', 'k', '', 7, 0, 0, 3)"""
    )
    empty_db.run(schema.migrate)
    assert sorted(empty_db.rows("SELECT held_at, until_at FROM rewind_hold")) == [(1, 9), (2, 9)]
    assert empty_db.rows("SELECT key_id, held_at FROM deleting_key") == [("k", 3)]
    waiting = [("mass_change", "a k", 7), ("rewind", "a", 5)]
    assert sorted(empty_db.rows("SELECT kind, subject, due_at FROM job")) == waiting
