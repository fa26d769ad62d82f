"""Tests for the check that enforces the layering of the web app's modules."""

from __future__ import annotations

import runpy

import pytest

from support.processes.program import ROOT

pytestmark = pytest.mark.quick

violations = runpy.run_path(str(ROOT / "scripts" / "page_layers.py"))["find_violations"]

VALID_MODULES = {
    "lib/api.ts": "",
    "ui/menu.tsx": 'import { call } from "../lib/api.ts";',
    "features/files/list.tsx": 'import { openMenu } from "../../ui/menu.tsx";',
    "features/files/index.ts": 'export { List } from "./list.tsx";',
    "features/links/dialog.tsx": 'import {\n  List,\n} from "../files/index.ts";',
    "features/links/later.ts": 'export { share } from "./dialog.tsx";',
    "features/links/index.ts": 'export const share = withLater<typeof import("./later.ts")>;',
    "app/main.tsx": 'import { share } from "../features/links/index.ts";',
    "admin/features/nodes/pages.tsx": 'import { openMenu } from "../../../ui/menu.tsx";',
}


def test_downward_imports_of_public_modules_pass() -> None:
    assert list(violations(VALID_MODULES)) == []


@pytest.mark.parametrize(
    ("module", "text", "reason"),
    [
        ("loose.ts", "", "lies in no layer"),
        ("features/loose.ts", "", "lies in no layer"),
        ("lib/link.tsx", "", "lib has no UI"),
        ("lib/format.ts", 'import type { Item } from "../ui/menu.tsx";', "imports point down"),
        ("ui/lazy.tsx", 'type Later = typeof import("../app/main.tsx");', "imports point down"),
        ("features/links/people.tsx", 'import { List } from "../files/list.tsx";', "the inside of a feature"),
        ("app/frame.tsx", 'import "../features/files/list.tsx";', "the inside of a feature"),
        ("features/files/list.tsx", 'import { List } from "./index.ts";', "modules import each other"),
        ("features/files/item.tsx", 'import { share } from "../links/index.ts";', "features import each other"),
        ("app/frame.tsx", 'import { call } from "../admin/lib/api.ts";', "share only"),
        ("admin/app/main.tsx", 'import { List } from "../../features/files/index.ts";', "share only"),
        ("features/links/index.ts", 'export { share } from "./later.ts";', "a first visit would load it"),
    ],
)
def test_layer_violation_reports_module_and_reason(module: str, text: str, reason: str) -> None:
    [violation] = violations({**VALID_MODULES, module: text})
    assert reason in violation
    assert module in violation or "features/files -> " in violation
