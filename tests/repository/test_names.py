"""Check that Python names use standard terms instead of private metaphors."""

from __future__ import annotations

import ast
import re
from pathlib import Path
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Iterator

ROOT = Path(__file__).resolve().parents[2]
REPLACEMENTS = {
    "act": "action, subcommand",
    "bell": "notifier",
    "door": "route, endpoint",
    "least": "min",
    "most": "max",
    "paper": "credentials",
    "room": "storage, quota, free space",
    "seat": "limit",
    "standing": "status, existing",
    "stretch": "range",
    "wish": "request, options",
}
AVOIDED = re.compile(f"({'|'.join(REPLACEMENTS)})(e?s)?")
RELEASED = {"PapersExpired", "PapersRefused", "least_health"}  # two errors and a setting
RELEASED_BY_FOLDER = {"errors": {"most"}}  # a JSON key in errors


def defined_names(path: Path) -> Iterator[str]:
    """Yield the module's name and the names it defines. Skip test names, which are sentences."""
    yield path.stem
    for node in ast.walk(ast.parse(path.read_bytes())):
        match node:
            case ast.FunctionDef(name=name) | ast.AsyncFunctionDef(name=name) if not name.startswith("test_"):
                yield name
            case ast.ClassDef(name=name) | ast.arg(arg=name):
                yield name
            case ast.Name(id=name, ctx=ast.Store()) | ast.Attribute(attr=name, ctx=ast.Store()):
                yield name


def test_no_name_contains_a_private_metaphor() -> None:
    paths = [path for folder in ("cloudgrpc", "scripts", "tests") for path in (ROOT / folder).rglob("*.py")]
    violations = [
        f"{path.relative_to(ROOT)}: {name}; write {REPLACEMENTS[avoided[1]]}"
        for path in paths
        if path.parent.name != "pb"
        for name in set(defined_names(path)) - RELEASED - RELEASED_BY_FOLDER.get(path.parent.name, set())
        for word in re.findall(r"[A-Z]+(?![a-z])|[A-Z]?[a-z]+", name)
        if (avoided := AVOIDED.fullmatch(word.lower()))
    ]
    assert not violations, "\n".join(sorted(violations))
