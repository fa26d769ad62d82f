"""Check the imports in cloudgrpc/web/src against the web app's layers, and print any violations."""

from __future__ import annotations

import argparse
import posixpath
import re
import sys
from collections.abc import Iterator, Mapping
from graphlib import CycleError, TopologicalSorter
from pathlib import Path
from typing import NamedTuple

SOURCES = Path(__file__).resolve().parents[1] / "cloudgrpc" / "web" / "src"

# The lowest layer comes first.
LAYERS = ("lib", "ui", "features", "app")

# The admin console has the same layers, and also uses the web app's lib and ui.
CONSOLE = "admin"

SHARED = ("lib", "ui")

# The only modules of a feature that other code may import.
PUBLIC = ("index.ts", "later.ts")

ENTRY_POINT = "app/main.tsx"
IMPORT = re.compile(r"""(?:\bfrom\s+|\bimport\s*\(?\s*)["'](\.[^"']+)["']""")
TYPE_IMPORT = re.compile(r"\btypeof import\([^)]*\)|^(?:import|export) type\b[^;]*;", re.MULTILINE)

Graph = Mapping[str, set[str]]


class ModuleLocation(NamedTuple):
    """A module's place in the layers. `feature` is its feature's folder, or "" if it isn't in a feature."""

    is_console: bool
    layer: str
    feature: str


def locate(module: str) -> ModuleLocation:
    parts = module.removeprefix(f"{CONSOLE}/").split("/")
    feature = re.match(rf"({CONSOLE}/)?features/[^/]+(?=/)", module)
    layer = parts[0] if feature or parts[0] != "features" else ""
    return ModuleLocation(module.startswith(f"{CONSOLE}/"), layer, feature[0] if feature else "")


def parse_imports(module: str, text: str) -> set[str]:
    return {posixpath.normpath(posixpath.join(posixpath.dirname(module), path)) for path in IMPORT.findall(text)}


def find_violations(modules: Mapping[str, str]) -> Iterator[str]:
    """Yield a message for each violation. `modules` maps each path to its source code."""
    graph = {module: parse_imports(module, text) for module, text in modules.items()}
    features: dict[str, set[str]] = {}
    for module, imported in sorted(graph.items()):
        here = locate(module)
        if here.layer not in LAYERS:
            yield f"{module} lies in no layer: move it to lib, ui, features/TOPIC or app"
            continue
        if here.layer == "lib" and module.endswith(".tsx"):
            yield f"{module} draws, but lib has no UI"
        yield from (
            f"{module} imports {other}: {why}" for other in sorted(imported) if (why := _check_import(here, other))
        )
        if here.feature:
            features.setdefault(here.feature, set()).update(
                {locate(name).feature for name in imported} - {here.feature}
            )
    yield from _find_cycle("modules", graph)
    yield from _find_cycle("features", features)
    yield from _find_eager_imports(
        {name: parse_imports(name, TYPE_IMPORT.sub("", text)) for name, text in modules.items()}
    )


def _check_import(here: ModuleLocation, module: str) -> str:
    """Return why code at `here` must not import a module, or "" if it may."""
    there = locate(module)
    if there.layer not in LAYERS:
        return "it lies in no layer"
    if there.is_console != here.is_console and (there.is_console or there.layer not in SHARED):
        return "the drive and the console share only the drive's lib and ui"
    if LAYERS.index(there.layer) > LAYERS.index(here.layer):
        return f"imports point down, and {there.layer} lies above {here.layer}"
    if there.feature not in ("", here.feature) and module.removeprefix(f"{there.feature}/") not in PUBLIC:
        return f"that is the inside of a feature, so use its {' or '.join(PUBLIC)}"
    return ""


def _find_cycle(kind: str, graph: Graph) -> Iterator[str]:
    try:
        TopologicalSorter(graph).prepare()
    except CycleError as error:
        yield f"{kind} import each other: {' -> '.join(reversed(error.args[1]))}"


def _find_eager_imports(graph: Graph) -> Iterator[str]:
    first_visit = [ENTRY_POINT]
    for module in first_visit:
        for other in sorted(graph.get(module, set()).difference(first_visit)):
            if other.endswith("/later.ts"):
                yield f"{module} imports {other}: a first visit would load it, so use ui/lazy.tsx"
            else:
                first_visit.append(other)


def build_parser() -> argparse.ArgumentParser:
    return argparse.ArgumentParser(prog="page_layers.py", description=(__doc__ or "").partition("\n")[0])


def main() -> int:
    build_parser().parse_args()
    paths = [*SOURCES.rglob("*.ts"), *SOURCES.rglob("*.tsx")]
    problems = list(find_violations({path.relative_to(SOURCES).as_posix(): path.read_text("utf-8") for path in paths}))
    sys.stdout.writelines(f"{line}\n" for line in problems)
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
