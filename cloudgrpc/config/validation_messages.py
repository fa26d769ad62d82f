"""Describe a setting's valid values for admins. msgspec's own messages show regular expressions and types."""

from __future__ import annotations

import re
from typing import Any

from msgspec import inspect

from cloudgrpc.base.deployment import format_command
from cloudgrpc.base.languages import TranslatableText
from cloudgrpc.config.settings import Url


def explain(error: Exception, hint: Any) -> str:
    """Describe the constraint of type `hint` that failed msgspec's validation, without quoting the value.

    If msgspec's message ends with the path of a nested value, such as `$[0].days`, that value's constraint is described
    instead.
    """
    # `setup` prompts for URLs and shows this error in the admin's language, so it must be translatable.
    if hint == Url:
        return TranslatableText("must be a URL starting with https:// or http://")
    kind = inspect.type_info(hint)
    path = re.search(r" - at `\$\[(\d+)\](?:\.(\w+))?`$", str(error))
    if not path or not isinstance(kind, inspect.VarTupleType):
        return f"must be {_describe_type(kind)}"
    entry = f"entry {int(path[1]) + 1}"
    if path[2] and isinstance(kind.item_type, inspect.StructType):
        field = next(field for field in kind.item_type.fields if field.name == path[2])
        return f"{entry}: {field.name} must be {_describe_type(field.type)}"
    return f"{entry} must be {_describe_type(kind.item_type)}"


def _describe_type(kind: inspect.Type) -> str:
    match kind:
        case inspect.Metadata(extra_json_schema={"description": description}):
            return str(description)
        case inspect.BoolType():
            return "true or false"
        case inspect.IntType() | inspect.FloatType():
            return _describe_number(kind)
        case inspect.VarTupleType():
            return f"a list in square brackets, where each entry is {_describe_type(kind.item_type)}"
        case inspect.StructType():
            required = ", ".join(field.name for field in kind.fields if field.required)
            optional = ", ".join(field.name for field in kind.fields if not field.required)
            return f"a table with {required}, and optionally {optional}"
    return (
        _describe_string(kind)
        if isinstance(kind, inspect.StrType)
        else f"in the format shown by `{format_command('config')}`"
    )


def _describe_number(kind: inspect.IntType | inspect.FloatType) -> str:
    noun = "a whole number" if isinstance(kind, inspect.IntType) else "a number"
    bounds = {"at least": kind.ge, "more than": kind.gt, "at most": kind.le, "less than": kind.lt}
    limits = " and ".join(f"{label} {bound:.15g}" for label, bound in bounds.items() if bound is not None)
    return f"{noun} that is {limits}" if limits else noun


def _describe_string(kind: inspect.StrType) -> str:
    if choices := re.fullmatch(r"\^\(([a-z|-]+)\)\$", kind.pattern or ""):
        return "one of " + ", ".join(f'"{choice}"' for choice in choices[1].split("|"))
    if kind.max_length:
        return f"a quoted string of {kind.min_length or 0} to {kind.max_length} characters"
    return "a quoted string"
