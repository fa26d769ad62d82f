"""Find statements that do several things at once, and print each with advice.

Ruff has no rules for these four forms, so this script looks for them in the syntax tree:

    a, b = x, y   or   a = b = x      several assignments in one statement
    x if p else y if q else z         a conditional expression inside another
    ready and (found := look())       an assignment that `and` or `or` may skip
    DELAY_S * has_failed              arithmetic on a boolean

Unpacking a result (`head, tail = split()`), swapping (`a, b = b, a`) and counting (`sum(x > 0 for x in xs)`) are fine.

Without arguments the script checks all of `cloudgrpc/` and `scripts/`. With paths, it reports only on those.
"""

from __future__ import annotations

import argparse
import ast
import re
import sys
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

ROOT = Path(__file__).resolve().parents[1]
SOURCE_FOLDERS = ("cloudgrpc", "scripts")

# Generated code is not ours to write, and migrations 0001 to 0018 shipped before this check and are never edited.
EXEMPT = re.compile(r"cloudgrpc/pb/|cloudgrpc/meta/migrations/00(0\d|1[0-8])_")

PACKED_ASSIGNMENT = "several assignments in one statement; give each its own line"
NESTED_CONDITIONAL = "a conditional expression inside another; use `if` statements, or name the inner one"
SKIPPABLE_ASSIGNMENT = "`:=` inside `and` or `or`; assign in a statement of its own"
BOOLEAN_ARITHMETIC = "arithmetic on a boolean; write the condition out with `if`"

# The operators `&`, `|` and `^` are missing, because they are logic on booleans, and queries are built with them.
ARITHMETIC = (ast.Add, ast.Sub, ast.Mult, ast.Div, ast.FloorDiv, ast.Mod, ast.Pow, ast.LShift, ast.RShift)

# This project names its booleans like questions, as in `is_full` and `has_failed`.
QUESTION = re.compile(r"_*(is|are|was|were|has|have|had|may|can|must|should)_")

# These functions and methods of the standard library return a boolean.
PREDICATES = {"all", "any", "bool", "callable", "endswith", "exists", "hasattr", "isinstance", "startswith"}

Function = ast.FunctionDef | ast.AsyncFunctionDef


class Finding(NamedTuple):
    line: int
    advice: str


def findings(module: ast.Module, boolean_members: set[str]) -> list[Finding]:
    """Return the findings of one module, by line. `boolean_members` comes from `declared_booleans`."""
    found = set()
    for node in ast.walk(module):
        if isinstance(node, ast.Assign) and _is_packed(node):
            found.add(Finding(node.lineno, PACKED_ASSIGNMENT))
        elif isinstance(node, ast.IfExp) and _contains(node, ast.IfExp):
            found.add(Finding(node.lineno, NESTED_CONDITIONAL))
        elif isinstance(node, ast.BoolOp) and _contains(node, ast.NamedExpr):
            found.add(Finding(node.lineno, SKIPPABLE_ASSIGNMENT))
    for line in _lines_with_boolean_arithmetic(module, _Booleans(boolean_members, variables=set())):
        found.add(Finding(line, BOOLEAN_ARITHMETIC))
    return sorted(found)


def _contains(outer: ast.expr, kind: type[ast.expr]) -> bool:
    return any(isinstance(inner, kind) for inner in ast.walk(outer) if inner is not outer)


def _is_packed(assignment: ast.Assign) -> bool:
    if len(assignment.targets) > 1:
        return True
    target = assignment.targets[0]
    value = assignment.value
    if not isinstance(target, ast.Tuple | ast.List) or not isinstance(value, ast.Tuple | ast.List):
        return False
    return not _is_swap(target.elts, value.elts)


def _is_swap(targets: list[ast.expr], values: list[ast.expr]) -> bool:
    """Return whether a target receives the old value of another, as in `batch, self._waiting = self._waiting, []`."""
    if len(targets) != 2 or len(values) != 2:
        return False
    first_target, second_target = map(ast.unparse, targets)
    first_value, second_value = map(ast.unparse, values)
    return first_value == second_target or second_value == first_target


def declared_booleans(modules: Iterable[ast.Module]) -> set[str]:
    """Return the names of the functions and fields that are annotated as `bool` wherever they are declared."""
    booleans = set()
    others = set()
    for module in modules:
        for name, annotation in _declarations(module.body):
            if _is_bool(annotation):
                booleans.add(name)
            else:
                others.add(name)
    return booleans - others


def _declarations(statements: list[ast.stmt]) -> Iterator[tuple[str, ast.expr | None]]:
    """Yield the name and the annotated type of each function, method and field."""
    for statement in statements:
        match statement:
            case ast.ClassDef():
                yield from _declarations(statement.body)
            case ast.FunctionDef() | ast.AsyncFunctionDef():
                yield statement.name, statement.returns
            case ast.AnnAssign(target=ast.Name(id=name)):
                yield name, statement.annotation


def _is_bool(annotation: ast.expr | None) -> bool:
    return isinstance(annotation, ast.Name) and annotation.id == "bool"


class _Booleans(NamedTuple):
    """Recognises booleans by their syntax, name or annotation. Asking mypy for the types would take half a minute."""

    members: set[str]
    variables: set[str]

    def include(self, expression: ast.expr) -> bool:
        match expression:
            case ast.Compare() | ast.UnaryOp(op=ast.Not()) | ast.Constant(value=bool()):
                return True
            case ast.BoolOp(values=operands):
                return all(self.include(operand) for operand in operands)
            case ast.Await(value=inner) | ast.NamedExpr(value=inner) | ast.Call(func=ast.Name("int"), args=[inner]):
                return self.include(inner)
            case ast.Name(id=name):
                return name in self.variables or bool(QUESTION.match(name.lower()))
            case ast.Attribute(attr=name) | ast.Call(func=ast.Name(id=name) | ast.Attribute(attr=name)):
                return name in self.members or name in PREDICATES or bool(QUESTION.match(name))
        return False

    def within(self, function: Function) -> _Booleans:
        """Return these booleans, together with the boolean arguments and variables of a function."""
        variables = set(self.variables)
        inner = _Booleans(self.members, variables)
        for node in ast.walk(function):
            match node:
                case ast.arg(arg=name) if _is_bool(node.annotation):
                    variables.add(name)
                case ast.Assign(targets=[ast.Name(id=name)]) if inner.include(node.value):
                    variables.add(name)
        return inner


def _lines_with_boolean_arithmetic(node: ast.AST, booleans: _Booleans) -> Iterator[int]:
    if isinstance(node, Function):
        booleans = booleans.within(node)
    for operand in _arithmetic_operands(node):
        if booleans.include(operand):
            yield operand.lineno
    for child in ast.iter_child_nodes(node):
        yield from _lines_with_boolean_arithmetic(child, booleans)


def _arithmetic_operands(node: ast.AST) -> list[ast.expr]:
    """Return the expressions that a node uses as numbers."""
    match node:
        case ast.BinOp() if isinstance(node.op, ARITHMETIC):
            return [node.left, node.right]
        case ast.AugAssign() if isinstance(node.op, ARITHMETIC):
            return [node.value]
        case ast.UnaryOp(op=ast.USub() | ast.UAdd()):
            return [node.operand]
        case ast.Subscript(value=ast.Tuple() | ast.List()):
            # `("no", "yes")[flag]` uses the flag as the number 0 or 1.
            return [node.slice]
    return []


def source_files() -> list[Path]:
    paths = [path for folder in SOURCE_FOLDERS for path in (ROOT / folder).rglob("*.py")]
    return sorted(path for path in paths if not EXEMPT.match(path.relative_to(ROOT).as_posix()))


def build_parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="form.py", description=(__doc__ or "").partition("\n")[0])
    parser.add_argument("paths", metavar="PATH", nargs="*", type=Path, help="report only on these files or folders")
    return parser


def main(words: list[str]) -> int:
    options = build_parser().parse_args(words)
    modules = {path: ast.parse(path.read_bytes(), path) for path in source_files()}
    boolean_members = declared_booleans(modules.values())
    requested = [path.resolve() for path in options.paths] or [ROOT]
    exit_code = 0
    for path, module in modules.items():
        if not any(path.is_relative_to(place) for place in requested):
            continue
        for finding in findings(module, boolean_members):
            print(f"{path.relative_to(ROOT)}:{finding.line}: {finding.advice}")
            exit_code = 1
    return exit_code


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
