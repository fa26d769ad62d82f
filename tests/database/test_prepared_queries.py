"""Tests that each prepared query's declared row type matches the columns that the database returns."""

from __future__ import annotations

import dataclasses
import importlib
import inspect
import re
from pathlib import Path
from typing import TYPE_CHECKING, Any, get_args, get_origin, is_typeddict

import peewee
import pytest

from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.files import descriptions, tree
from cloudgrpc.gateway.meta.models import DATABASE

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from support.metadata.fixtures import Meta

pytestmark = [pytest.mark.quick, pytest.mark.both_databases]

META = Path(prepared.__file__).parent
SAMPLES = {"str": "x", "int": 1, "bool": True, "Sequence[str]": ["x"]}


def collect_queries() -> dict[str, prepared.PreparedQuery[..., Any]]:
    queries = {}
    for path in sorted(META.rglob("*.py")):
        if "@prepared." in path.read_text():
            module = importlib.import_module(".".join(path.relative_to(META.parents[2]).with_suffix("").parts))
            queries |= {
                f"{path.stem}.{name}": value
                for name, value in vars(module).items()
                if type(value) is prepared.PreparedQuery
            }
    return queries


def python_type(column: Any) -> str | None:
    """Return the name of a table column's Python type, or None for any other expression."""
    column = column.unwrap() if isinstance(column, peewee.Alias) else column
    while isinstance(column, peewee.ForeignKeyField):
        column = column.rel_field
    kinds = {peewee.TextField: "str", peewee.IntegerField: "int", peewee.BooleanField: "int|bool"}
    return next((name for field, name in kinds.items() if isinstance(column, field)), None)


def get_declared_types(kind: Any, names: list[str]) -> list[object] | None:
    """Return the declared type of each column, or None if the row type doesn't match these columns."""
    if get_origin(kind) is tuple:
        types = list(get_args(kind))
        if get_origin(types[-1]) is tuple:  # any number of trailing columns
            types += [get_args(types.pop())[0]] * (len(names) - len(types))
    elif dataclasses.is_dataclass(kind) or is_typeddict(kind):
        hints = {name: hint for base in reversed(kind.__mro__) for name, hint in inspect.get_annotations(base).items()}
        required = [
            name for name, hint in hints.items() if "NotRequired" not in str(hint) and not has_default(kind, name)
        ]
        types = [hints[name] for name in names] if set(required) <= set(names) <= set(hints) else []
    else:
        types = [kind]
    return types if len(types) == len(names) else None


def has_default(kind: Any, name: str) -> bool:
    return not is_typeddict(kind) and kind.__dataclass_fields__[name].default is not dataclasses.MISSING


def find_mismatches(query: prepared.PreparedQuery[..., Any]) -> Iterator[str]:
    """Run a query and yield each mismatch between its columns and its declared row type."""
    parameters = inspect.signature(query._build).parameters.values()
    if any(parameter.kind is parameter.VAR_POSITIONAL for parameter in parameters):
        return  # an INSERT where only the caller knows the number of values
    built = query.build_query(len(parameters))
    if not isinstance(built, peewee.SelectBase):
        built.sql()  # fails for an unknown column
        return
    probe = prepared.PreparedQuery(query._build, lambda cursor: [column[0] for column in cursor.description], list)
    names = probe(*(SAMPLES[parameter.annotation.removesuffix(" | None")] for parameter in parameters))
    if query.kind is None or query.kind is getattr(built, "model", None):
        return
    if (types := get_declared_types(query.kind, names)) is None:
        yield f"the row does not have the columns {names}"
        return
    first = built
    while isinstance(first, peewee.CompoundSelectQuery):
        first = first.lhs
    columns = first.selected_columns
    for name, column, hint in zip(names, columns, types, strict=True):
        if (expected := python_type(column)) and not re.search(rf"\b({expected})\b", str(hint)):
            yield f"{name} is {expected}, not {hint}"


@pytest.mark.lengthy
def test_prepared_queries_return_columns_matching_their_row_types(database: Meta) -> None:
    queries = collect_queries()
    problems = database.run(
        lambda: [f"{name}: {problem}" for name, query in queries.items() for problem in find_mismatches(query)]
    )
    assert problems == []
    assert len(queries) > 250


@pytest.mark.parametrize("kind", [tuple[str], tuple[int, str], tuple[str, int, int], str, descriptions.ListedEntryRow])
def test_row_type_that_differs_from_selected_columns_is_reported(database: Meta, kind: Any) -> None:
    query = prepared.rows(kind)(lambda: Account.select(Account.email, Account.quota_bytes))
    assert database.run(lambda: list(find_mismatches(query)))


def test_id_list_can_be_empty_or_too_long_for_one_statement(database: Meta, alice: Any, bob: Any) -> None:
    @prepared.rows(str)
    def emails(ids: Sequence[str]) -> Any:
        return Account.select(Account.email).where(Account.account_id.in_(ids))

    assert database.read(emails, []) == []
    assert database.read(emails, [alice.account_id, *["x"] * prepared.BATCH_SIZE, bob.account_id]) == [
        alice.email,
        bob.email,
    ]


def test_query_that_branches_on_argument_is_rejected(database: Meta) -> None:
    """Otherwise the first branch taken would be baked into the prepared statement."""

    @prepared.exists
    def has_account(email: str) -> Any:
        return Account.select().where(Account.email == (email or "nobody"))

    with pytest.raises(AssertionError, match="can't branch"):
        database.read(has_account, "")


def test_sqlite_compiles_name_lookup_once(database: Meta, alice: Any) -> None:
    if database.is_postgres:
        pytest.skip("PostgreSQL is made to keep its plans")

    def count_authorised_actions() -> list[int]:
        # SQLite only calls the authoriser while it compiles a statement.
        actions = []
        DATABASE.connection().set_authorizer(lambda *action: actions.append(action) or 0)
        counts = []
        for name in ("a", "b", "c"):
            tree.find_live_child(alice.root_id, name)
            counts.append(len(actions))
        DATABASE.connection().set_authorizer(None)
        return counts

    first, *later = database.read(count_authorised_actions)
    assert later == [first, first]
