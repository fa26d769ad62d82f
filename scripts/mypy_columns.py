"""A mypy plugin, loaded by `pyproject.toml`, that reports unknown columns in an UPDATE or INSERT.

peewee takes columns as keyword arguments, as in `Entry.update(name="a")`, and its type hints accept any keyword. A
misspelt or renamed column would therefore only fail at run time. This plugin checks each keyword against the model's
fields.

An update must name its columns where mypy can see them: as keywords, by unpacking a TypedDict or `asdict(...)` with
`**`, or as the keys of a `Columns` dictionary such as `{Entry.name: "a"}`. The plugin rejects any other mapping.

The plugin also corrects the hints for a few results: `first()` is a row or None, `~condition` is a condition, and the
rows of `dicts()` and `tuples()` aren't model instances.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from mypy.errorcodes import CALL_ARG
from mypy.nodes import CallExpr, DictExpr, MemberExpr, RefExpr, TypeInfo
from mypy.plugin import Plugin
from mypy.types import (
    AnyType,
    CallableType,
    Instance,
    NoneType,
    Overloaded,
    TypedDictType,
    TypeOfAny,
    TypeType,
    UnionType,
    get_proper_type,
)

if TYPE_CHECKING:
    from collections.abc import Callable

    from mypy.nodes import Expression
    from mypy.plugin import CheckerPluginInterface, FunctionContext, MethodContext
    from mypy.types import Type

PACKAGE = "cloudgrpc.gateway.meta"
MODEL_SELECT = "peewee.ModelSelect"
UNCHECKED = "Cannot check these columns; pass keywords, a TypedDict, asdict(), or a dictionary of the type Columns"


class ColumnsPlugin(Plugin):
    def get_method_hook(self, fullname: str) -> Callable[[MethodContext], Type] | None:
        if fullname.startswith("peewee."):
            results = {
                "first": _infer_first_row,
                "dicts": _forget_model,
                "tuples": _forget_model,
                "__invert__": _infer_negation,
            }
            return results.get(fullname.rpartition(".")[2])
        if not fullname.startswith(PACKAGE):
            return None
        methods = {"update": _check_update, "insert": _check_insert, "create": _check_insert}
        return methods.get(fullname.rpartition(".")[2])

    def get_function_hook(self, fullname: str) -> Callable[[FunctionContext], Type] | None:
        functions = {
            f"{PACKAGE}.prepared.update_row": _check_update_row,
            f"{PACKAGE}.prepared.insert_row": _check_insert_row,
        }
        return functions.get(fullname)


def plugin(_version: str) -> type[Plugin]:
    """Return the plugin class. mypy looks this function up by name."""
    return ColumnsPlugin


def _infer_first_row(call: MethodContext) -> Type:
    """Return the type of `Entry.select().first()`, which is a row or None."""
    query = get_proper_type(call.type)
    if not isinstance(query, Instance) or query.type.fullname != MODEL_SELECT or any(call.args):
        return call.default_return_type
    return UnionType([query.args[0], NoneType()])


def _forget_model(call: MethodContext) -> Type:
    query = get_proper_type(call.type)
    if not isinstance(query, Instance) or query.type.fullname != MODEL_SELECT:
        return call.default_return_type
    return query.copy_modified(args=[AnyType(TypeOfAny.special_form)])


def _infer_negation(call: MethodContext) -> Type:
    operand = get_proper_type(call.type)
    bases = operand.type.mro if isinstance(operand, Instance) else []
    condition = next((base for base in bases if base.fullname == "peewee.ColumnBase"), None)
    return Instance(condition, []) if condition else call.default_return_type


def _check_update(call: MethodContext) -> Type:
    """Check `Entry.update(...)`."""
    if table := _get_model(call.type):
        _check_keywords(call, table, allows_any_mapping=False)
        for dictionary in call.args[0]:
            if not _has_fields_as_keys(dictionary, call.api):
                call.api.fail(UNCHECKED, call.context, code=CALL_ARG)
    return call.default_return_type


def _check_insert(call: MethodContext) -> Type:
    """Check `Entry.insert(...)` and `Entry.create(...)`."""
    if table := _get_model(call.type):
        _check_keywords(call, table, allows_any_mapping=True)
    return call.default_return_type


def _check_update_row(call: FunctionContext) -> Type:
    """Check `update_row(Entry.entry_id, ...)`, taking the table from before the dot in the first argument."""
    match call.args[0]:
        case [MemberExpr(expr=RefExpr(node=TypeInfo() as table))]:
            _check_keywords(call, table, allows_any_mapping=False)
        case _:
            call.api.fail("Cannot check these columns; write the key as Table.column", call.context, code=CALL_ARG)
    return call.default_return_type


def _check_insert_row(call: FunctionContext) -> Type:
    """Check `insert_row(Entry, ...)`."""
    for first_argument in call.arg_types[0]:
        if table := _get_model(first_argument):
            _check_keywords(call, table, allows_any_mapping=True)
    return call.default_return_type


def _check_keywords(call: FunctionContext | MethodContext, table: TypeInfo, *, allows_any_mapping: bool) -> None:
    """Check the arguments passed to the call's last parameter, `**columns`."""
    names: list[str] = []
    for keyword, argument in zip(call.arg_names[-1], call.args[-1], strict=True):
        if keyword is not None:
            names.append(keyword)
        elif (keys := _get_keys(argument, call.api)) is not None:
            names.extend(keys)
        elif not allows_any_mapping:
            call.api.fail(UNCHECKED, call.context, code=CALL_ARG)
    for name in names:
        if not _is_column(table, name):
            call.api.fail(f'"{table.name}" has no column "{name}"', call.context, code=CALL_ARG)


def _get_keys(mapping: Expression, api: CheckerPluginInterface) -> list[str] | None:
    """Return the keys of the expression after `**`, or None if they're only known at run time."""
    match mapping:
        case CallExpr(callee=RefExpr(fullname="dataclasses.asdict"), args=[argument]):
            record = get_proper_type(api.get_expression_type(argument))
            if isinstance(record, Instance) and "dataclass" in record.type.metadata:
                return [field["name"] for field in record.type.metadata["dataclass"]["attributes"]]
    mapping_type = get_proper_type(api.get_expression_type(mapping))
    return list(mapping_type.items) if isinstance(mapping_type, TypedDictType) else None


def _get_model(class_type: Type) -> TypeInfo | None:
    """Return the model if `class_type` is the type of a model class, otherwise None."""
    match get_proper_type(class_type):
        case CallableType() | Overloaded() as constructor if constructor.is_type_obj():
            info = constructor.type_object()
        case TypeType(item=Instance() as instance):
            info = instance.type
        case _:
            return None
    return info if info.has_base("peewee.Model") else None


def _is_column(table: TypeInfo, name: str) -> bool:
    """Return whether peewee accepts this column name. A foreign key `account` can also be called `account_id`."""
    if _has_field(table, name, "peewee.Field"):
        return True
    return _has_field(table, name.removesuffix("_id"), "peewee.ForeignKeyField")


def _has_field(table: TypeInfo, name: str, field_class: str) -> bool:
    attribute = table.get(name)
    return attribute is not None and _is_instance(attribute.type, field_class)


def _has_fields_as_keys(dictionary: Expression, api: CheckerPluginInterface) -> bool:
    """Return whether all keys are model fields, such as `Entry.name`, rather than possibly strings.

    mypy already checks that such a field exists, as it does for any attribute.
    """
    if isinstance(dictionary, DictExpr):
        # Check the keys one by one, because mypy infers `object` for fields of different types. An item without a key
        # is another dictionary unpacked with `**`.
        return all(
            _is_instance(api.get_expression_type(key), "peewee.Field") if key else _has_fields_as_keys(value, api)
            for key, value in dictionary.items
        )
    mapping = get_proper_type(api.get_expression_type(dictionary))
    if not isinstance(mapping, Instance) or not mapping.args:
        return False
    return _is_instance(mapping.args[0], "peewee.Field")


def _is_instance(actual_type: Type | None, base: str) -> bool:
    instance = get_proper_type(actual_type)
    return isinstance(instance, Instance) and instance.type.has_base(base)
