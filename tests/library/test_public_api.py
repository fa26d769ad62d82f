"""Check the public Python API against public_api.txt. Lines may be added to it, but never changed or removed."""

from __future__ import annotations

import dataclasses
import inspect
import pickle
from pathlib import Path
from typing import TYPE_CHECKING

import pytest

import cloudgrpc
from cloudgrpc import AsyncDrive, Drive, errors
from cloudgrpc.library.filesystem import DriveFileSystem
from cloudgrpc.shell.command_table import NAMES
from support.manual import PAGES

if TYPE_CHECKING:
    from collections.abc import Iterator

pytestmark = pytest.mark.quick

RELEASED = set(Path(__file__).with_name("public_api.txt").read_text(encoding="utf-8").splitlines())
RECORDS = [kind for name in cloudgrpc.__all__ if hasattr(kind := getattr(cloudgrpc, name), "__dataclass_fields__")]


def methods(kind: type) -> dict[str, inspect.Signature]:
    return {name: inspect.signature(one) for name, one in vars(kind).items() if name == "__init__" or name[0] != "_"}


def signatures() -> Iterator[str]:
    """Yield the public API, one line at a time.

    Each optional keyword argument gets its own line, so adding one doesn't change any existing line.
    """
    yield from cloudgrpc.__all__
    for name, signature in methods(Drive).items():
        _, *every = signature.parameters.values()
        options = [one for one in every if one.kind is one.KEYWORD_ONLY and one.default is not one.empty]
        yield f"Drive.{name}{signature.replace(parameters=[one for one in every if one not in options])}"
        yield from (f"Drive.{name}(*, {one})" for one in options)
    for kind in RECORDS:
        yield from (f"{kind.__name__}.{field.name}: {field.type}" for field in dataclasses.fields(kind))


def error_lines() -> set[str]:
    return {f"errors.{kind.__name__}({kind.__mro__[1].__name__}): {code}" for code, kind in errors.CATALOGUE.items()}


def test_what_was_released_is_unchanged() -> None:
    assert sorted(RELEASED - set(signatures()) - error_lines()) == []


def test_what_is_public_is_listed_and_documented() -> None:
    assert sorted(set(signatures()) - RELEASED) == []
    names = {*cloudgrpc.__all__, *methods(Drive), *(one.name for kind in RECORDS for one in dataclasses.fields(kind))}
    assert {name for name in names if f"`{name}`" not in PAGES["docs/programming/python.md"]} == {"__init__"}


def test_the_twins_take_the_same_arguments() -> None:
    assert methods(AsyncDrive) == {name: one for name, one in methods(Drive).items() if name != "open"}
    *options, _ = inspect.signature(DriveFileSystem.__init__).parameters.values()
    assert options == list(methods(Drive)["__init__"].parameters.values())


def test_an_error_can_leave_a_worker_process() -> None:
    error = errors.NameTaken(name="a")
    copy = pickle.loads(pickle.dumps(error))
    assert (type(copy), str(copy), copy.facts) == (errors.NameTaken, str(error), error.facts)


def test_the_library_keeps_up_with_the_commands_for_files() -> None:
    not_for_files = {"session", "account", "keys", "pay", "local", "gateway", "own"}
    commands = {name for group in NAMES.keys() - not_for_files for name in NAMES[group]} - {"cd", "pwd"}
    other_names = {
        **dict.fromkeys(["list", "shared"], "ls"),
        **dict.fromkeys(["tree", "du"], "find"),
        **dict.fromkeys(["rm", "delete"], "remove"),
        "cat": "iter_bytes",
        "mv": "move",
        "cp": "copy",
        "sync": "upload_folder",
    }
    assert {name for name in commands if other_names.get(name, name) not in methods(Drive)} == set()
