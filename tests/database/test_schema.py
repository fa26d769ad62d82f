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
from cloudgrpc.meta import schema, schema_steps
from cloudgrpc.meta.accounts.accounts import Caller
from cloudgrpc.meta.files import files, trash
from cloudgrpc.meta.files.trash import RestoreTarget
from cloudgrpc.meta.models import Cluster, Table
from cloudgrpc.meta.tables import TABLES
from support.metadata.meta_database import LIMITS, Meta, opened

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from cloudgrpc import config

pytestmark = [pytest.mark.quick, pytest.mark.usefixtures("keyring")]

STEPS = schema_steps.known()
TYPES = {
    peewee.TextField: "text",
    peewee.BigIntegerField: "bigint",
    peewee.IntegerField: "integer",
    peewee.BooleanField: "boolean",
}
NAMES = [table._meta.table_name for table in TABLES]
# Partial unique indexes, which a model cannot declare.
PARTLY_UNIQUE = {
    ("entry", ("parent_id", "name_key")),
    ("payment", ("account_id", "tier_id", "mode", "is_gift")),
    ("payment", ("transaction_key",)),
}
COUNTED = ("entry", "version", "media")
UPSERT = r"""INSERT INTO drive_total (account_id, kind, name, item_count, size_bytes)
    SELECT account_id, kind, name, {sign}COUNT(*), {sign}SUM(size_bytes) FROM \1 counted
    WHERE account_id IS NOT NULL GROUP BY account_id, kind, name ON CONFLICT (account_id, kind, name) DO UPDATE SET
    item_count = drive_total.item_count + excluded.item_count,
    size_bytes = drive_total.size_bytes + excluded.size_bytes;"""
POSTGRES_TRIGGERS = """SELECT pg_get_triggerdef(pg_trigger.oid) || prosrc FROM pg_trigger
    JOIN pg_proc ON pg_proc.oid = tgfoid WHERE NOT tgisinternal"""


@pytest.fixture
def empty(settings: config.Database, tmp_path: Path) -> Iterator[Meta]:
    with opened(settings, tmp_path) as meta:
        yield meta


def test_an_empty_database_gets_every_step_in_order_and_a_ready_one_none(empty: Meta) -> None:
    assert empty.run(schema.migrate) == STEPS
    ready = empty.digest()
    assert empty.run(schema.migrate) == []
    assert empty.digest() == ready


def test_of_gateways_that_start_together_one_applies_each_step(empty: Meta) -> None:
    applied = empty.race([schema.migrate] * 4)
    assert sorted(applied) == [[], [], [], STEPS]
    assert sorted(empty.run(schema.migrate)) == []


def test_gateways_that_start_together_found_one_cluster(empty: Meta) -> None:
    empty.run(schema.migrate)
    founded = empty.race([schema.cluster_id] * 8)
    assert len(set(founded)) == 1
    assert empty.run(Cluster.select().count) == 1
    assert empty.run(schema.cluster_id) == founded[0]


def test_the_schema_of_a_newer_version_is_refused_and_left_untouched(empty: Meta) -> None:
    empty.run(schema.migrate)
    empty.sql("INSERT INTO schema_step (name, applied) VALUES ('9999_from_the_future', '2099-01-01 00:00:00')")
    found = empty.digest()
    with pytest.raises(SchemaNewer, match="9999_from_the_future"):
        empty.run(schema.migrate)
    assert empty.digest() == found


def test_a_step_that_fails_leaves_the_schema_as_it_was(empty: Meta) -> None:
    empty.sql("CREATE TABLE event (something TEXT)")  # blocks the last table of the first migration
    found = empty.digest()
    with pytest.raises(Exception, match=r"(?i)exists"):
        empty.run(schema.migrate)
    assert empty.digest() == found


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


def test_trash_of_before_becomes_trees_that_can_be_restored(empty: Meta, tmp_path: Path) -> None:
    migrate_to(empty, tmp_path, "0002_accounts")
    for statement in TREE_BEFORE_0003.split(";")[:-1]:
        empty.sql(statement)
    after = schema_steps.known()[2:]
    assert empty.run(schema.migrate) == after
    trashed = "SELECT entry_id, parent_id, trashed_at, trashed_from_id, trashed_path FROM entry WHERE trashed_at > 0"
    assert sorted(empty.rows(trashed)) == [
        ("before-all", None, 40, "earlier-folder", "/kept/outer/inner/sub"),
        ("earlier", None, 60, "inner", "/kept/outer/inner"),
        ("earlier-folder", None, 70, "inner", "/kept/outer/inner"),
        ("outer", None, 80, "kept", "/kept"),
        ("was-in-kept", None, 50, "kept", "/kept"),
    ]
    assert empty.rows("SELECT actor_id FROM upload") == [("me",)]

    me = Caller("me", "me@example.org", "Me", "root", 1, "s", 1, None)
    assert empty.counted("me") == (60, 0)
    tops, _ = empty.read(trash.page, me, None, 10)
    assert [(one.entry_id, one.path) for one in tops] == [
        ("outer", "/kept/outer"),
        ("earlier-folder", "/kept/outer/inner/sub"),
        ("earlier", "/kept/outer/inner/deep"),
        ("was-in-kept", "/kept/a"),
        ("before-all", "/kept/outer/inner/sub/y"),
    ]
    assert empty.run(trash.restore, me, "outer", RestoreTarget(None), LIMITS) == "/kept/outer"
    assert empty.read(files.resolve, me, "", ["kept", "outer", "inner", "deep"]).reached.entry_id == "deep"
    with pytest.raises(NameTaken):
        empty.run(trash.restore, me, "earlier", RestoreTarget(None), LIMITS)
    assert empty.run(trash.restore, me, "earlier-folder", RestoreTarget(None), LIMITS) == "/kept/outer/inner/sub"
    assert empty.run(trash.restore, me, "before-all", RestoreTarget(None), LIMITS) == "/kept/outer/inner/sub/y"
    assert (
        empty.run(trash.restore, me, "was-in-kept", RestoreTarget(None, resolves_conflicts=True), LIMITS)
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


def test_the_tables_are_those_of_the_models(database: Meta) -> None:
    assert set(database.run(database.database.engine.get_tables)) - {"schema_step", "sqlite_sequence"} == set(NAMES)


def test_each_table_has_the_columns_keys_and_indexes_of_its_model(database: Meta) -> None:
    for model in TABLES:
        check_table(database, model)


def triggers_in(sql: str) -> dict[str, tuple[str, str]]:
    """Map each trigger's name to its event and body, with whitespace removed."""
    found = re.findall(r"(?s)TRIGGER (\w+) (AFTER .*? ON (?:public\.)?\w+).*?BEGIN(.*?)(?:RETURN NULL; )?END\b", sql)
    return {name: ("".join(event.replace("public.", "").split()), "".join(body.split())) for name, event, body in found}


def test_the_file_of_triggers_shows_those_of_the_migrated_schema(database: Meta) -> None:
    written = schema_steps.FOLDER.with_name("triggers.sql").read_text()
    for word, sign in (("ADD", ""), ("SUBTRACT", "-")):
        written = re.sub(rf"(?s){word} (\(SELECT.*?);", UPSERT.format(sign=sign), written)
    expected = triggers_in(written)
    query = POSTGRES_TRIGGERS if database.is_postgres else "SELECT sql FROM sqlite_master WHERE type = 'trigger'"
    found = triggers_in("\n".join(sql for (sql,) in database.rows(query)))
    if database.is_postgres:
        del expected["number_entry"]
        for name in ("apply_entry_changes", "total_media_update", *(f"total_{one}_insert" for one in COUNTED)):
            expected[name] = expected[name][0], found[name][1]
    assert found == expected


def check_table(database: Meta, model: type[Table]) -> None:
    engine, name = database.database.engine, model._meta.table_name
    columns = database.run(engine.get_columns, name)
    indexes = [(tuple(one.columns), one.unique) for one in database.run(engine.get_indexes, name)]
    foreign = database.run(engine.get_foreign_keys, name)
    key = tuple(database.run(engine.get_primary_keys, name))
    fields = {field.column_name: field for field in model._meta.sorted_fields}

    assert {column.name for column in columns} == set(fields), name
    for column in columns:
        field = fields[column.name]
        # SQLite reports a text primary key as nullable, although the program never stores NULL there.
        if column.name not in key:
            assert column.null == field.null, (name, column.name)
        assert column.data_type.lower() == type_of(field, database), (name, column.name)

    assert key == key_of(model), name
    assert {(one.column, one.dest_table) for one in foreign} == {
        (field.column_name, field.rel_model._meta.table_name)
        for field in fields.values()
        if isinstance(field, peewee.ForeignKeyField)
    }

    wanted = wanted_indexes(model)
    unique = {one for one, is_unique in indexes if is_unique and one != key}
    assert unique - {columns for table, columns in PARTLY_UNIQUE if table == name} == {
        one for one, is_unique in wanted if is_unique
    }
    prefixes = [one for one, _ in indexes] + [key]
    for one, _ in wanted:
        assert any(index[: len(one)] == one for index in prefixes), f"{name}: no index begins with {one}"
    # Without an index on a foreign key, deleting the referenced row needs a full scan of this table.
    for reference in foreign:
        assert any(index[0] == reference.column for index in prefixes), f"{name}.{reference.column}"


def type_of(field: peewee.Field, database: Meta) -> str:
    if isinstance(field, peewee.ForeignKeyField):
        return "text"
    if isinstance(field, peewee.AutoField):
        return "bigint" if database.is_postgres else "integer"
    return TYPES[type(field)]


def key_of(model: type[Table]) -> tuple[str, ...]:
    key = model._meta.primary_key
    if isinstance(key, peewee.CompositeKey):
        return tuple(model._meta.fields[name].column_name for name in key.field_names)
    return (key.column_name,)


def wanted_indexes(model: type[Table]) -> list[tuple[tuple[str, ...], bool]]:
    """Return the columns of each index that the model declares, and whether the index is unique."""
    single = [
        ((field.column_name,), bool(field.unique))
        for field in model._meta.sorted_fields
        if not field.primary_key and (field.index or field.unique)
    ]
    fields = model._meta.fields
    several = [
        (tuple(fields[name].column_name for name in names), is_unique) for names, is_unique in model._meta.indexes
    ]
    return single + several


def test_backups_of_an_earlier_version_keep_their_chunks(empty: Meta) -> None:
    empty.run(schema.migrate, "0007_master_key")
    empty.sql("""INSERT INTO event (at, kind, message, details) VALUES (9, 'backup.made', '', '{"made_at": 7}')""")
    empty.run(schema.migrate)
    assert empty.rows("SELECT began_at, made_at FROM backup") == [(7, 7)]


def test_used_challenges_and_the_warning_of_an_overload_move_to_their_own_tables(empty: Meta) -> None:
    empty.run(schema.migrate, "0018_bad_days")
    empty.sql("INSERT INTO pace VALUES ('challenge ab12', 7), ('share mails of x', 8)")
    empty.sql("INSERT INTO lease VALUES ('overloaded', '', 9), ('upkeep', 'a', 10)")
    empty.run(schema.migrate)
    assert empty.rows("SELECT nonce, expires_at FROM used_challenge") == [("ab12", 7)]
    assert empty.rows("SELECT until_at FROM overload_warning") == [(9,)]
    assert empty.rows("SELECT name FROM pace") == [("share mails of x",)]
    assert empty.rows("SELECT name FROM lease") == [("upkeep",)]


def test_the_holds_of_a_rewind_move_to_their_own_table_and_waiting_work_into_the_queue(empty: Meta) -> None:
    empty.run(schema.migrate, "0018_bad_days")
    empty.sql(
        """INSERT INTO account (account_id, email, full_name, quota_bytes, used_bytes, reserved_bytes, root_id,
        created_at) VALUES ('a', 'a@example.org', 'A', 0, 0, 0, '', 1)"""
    )
    empty.sql("INSERT INTO rewind VALUES ('a', 'f', 1, 2, 5)")
    empty.sql(
        """INSERT INTO deleting_key (account_id, key_id, device, check_at, entry_count, size_bytes, held_at)
        VALUES ('a', 'rewind', '', 9, 0, 0, 1), ('a', 'undo', '', 9, 0, 0, 2), ('a', 'k', '', 7, 0, 0, 3)"""
    )
    empty.run(schema.migrate)
    assert sorted(empty.rows("SELECT held_at, until_at FROM rewind_hold")) == [(1, 9), (2, 9)]
    assert empty.rows("SELECT key_id, held_at FROM deleting_key") == [("k", 3)]
    waiting = [("mass_change", "a k", 7), ("rewind", "a", 5)]
    assert sorted(empty.rows("SELECT kind, subject, due_at FROM job")) == waiting
