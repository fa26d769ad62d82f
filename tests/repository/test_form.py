"""Check which statements scripts/form.py refuses, and which it allows."""

from __future__ import annotations

import ast
import runpy

import pytest

from support.program import ROOT

pytestmark = pytest.mark.quick

FORM = runpy.run_path(str(ROOT / "scripts" / "form.py"))


def advice_for(source: str) -> list[str]:
    module = ast.parse(source)
    return [finding.advice for finding in FORM["findings"](module, FORM["declared_booleans"]([module]))]


@pytest.mark.parametrize(
    ("source", "rule"),
    [
        ("a, b = x, y", "PACKED_ASSIGNMENT"),
        ("(a, b), c = pair, y", "PACKED_ASSIGNMENT"),
        ("a, b = x, a + 1", "PACKED_ASSIGNMENT"),
        ("a = b = 0", "PACKED_ASSIGNMENT"),
        ("x if p else y if q else z", "NESTED_CONDITIONAL"),
        ("f(x if q else y) if p else z", "NESTED_CONDITIONAL"),
        ("p and (x := f())", "SKIPPABLE_ASSIGNMENT"),
        ("p or len(x := f()) > 1", "SKIPPABLE_ASSIGNMENT"),
        ("delay * isinstance(error, OSError)", "BOOLEAN_ARITHMETIC"),
        ("count += a != b", "BOOLEAN_ARITHMETIC"),
        ("count -= not found", "BOOLEAN_ARITHMETIC"),
        ("['-r'] * options.is_recursive", "BOOLEAN_ARITHMETIC"),
        ("size * int(a < b)", "BOOLEAN_ARITHMETIC"),
        ("('no', 'yes')[a < b]", "BOOLEAN_ARITHMETIC"),
        ("def f(verbose: bool): return 1 + verbose", "BOOLEAN_ARITHMETIC"),
        ("def f(a, b):\n same = a == b\n return 2 * same", "BOOLEAN_ARITHMETIC"),
        ("def stored() -> bool: ...\ncount += stored()", "BOOLEAN_ARITHMETIC"),
        ("class Row:\n done: bool\ncount += row.done", "BOOLEAN_ARITHMETIC"),
    ],
)
def test_statement_that_does_several_things_is_refused(source: str, rule: str) -> None:
    assert advice_for(source) == [FORM[rule]]


@pytest.mark.parametrize(
    "source",
    [
        "head, tail = split()",
        "pair = x, y",
        "a, b = b, a",
        "batch, self.waiting = self.waiting, []",
        "f(x if p else y, z if q else w)",
        "while piece := read(): pass",
        "sum(x > 0 for x in xs)",
        "query.where((A.x == 1) & (A.y == 2))",
        "(limit or 1) * 2",
        "def f(flag: bool): ...\ndef g(flag: int): return flag + 1",
        "class A:\n done: bool\nclass B:\n done: int\ncount += row.done",
    ],
)
def test_plain_statement_is_allowed(source: str) -> None:
    assert advice_for(source) == []


def test_only_generated_code_and_shipped_migrations_are_left_out() -> None:
    checked = set(FORM["source_files"]())
    package = ROOT / "cloudgrpc"
    exempt = {*package.glob("pb/*.py"), *sorted(package.glob("meta/migrations/0*.py"))[:18]}
    assert {*package.rglob("*.py"), *(ROOT / "scripts").rglob("*.py")} - checked == exempt
