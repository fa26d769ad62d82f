"""List the Rust crates compiled into a package, from the CycloneDX bill of materials in its wheel (PEP 770)."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

import msgspec
from msgspec import Struct

if TYPE_CHECKING:
    from collections.abc import Collection
    from importlib import metadata

UNKNOWN_LICENCE = "unknown"
INNERMOST_BRACKETS = re.compile(r"\(([^()]*)\)")


class DeclaredLicence(Struct, frozen=True):
    """A licence in a bill of materials, as an SPDX expression or as a single licence's ID or name."""

    expression: str = ""
    license: dict[str, object] = {}


class Component(Struct, frozen=True):
    """An item in a bill of materials. `purl` is its package URL, which starts with the kind of package."""

    name: str
    version: str = ""
    author: str = ""
    purl: str = ""
    scope: str = "required"
    licenses: tuple[DeclaredLicence, ...] = ()

    @property
    def licence(self) -> str:
        """The component's licences as one SPDX expression."""
        declared = [item.expression or item.license.get("id") or item.license.get("name") for item in self.licenses]
        names = [" ".join(str(name).split()) for name in declared if name] or [UNKNOWN_LICENCE]
        return names[0] if len(names) == 1 else " AND ".join(f"({name})" for name in names)


class BillOfMaterials(Struct, frozen=True):
    components: tuple[Component, ...] = ()


def find_crates(package: metadata.Distribution) -> list[Component]:
    """Return the crates in a package, leaving out those that were only used to build it."""
    crates = []
    for file in package.files or []:
        if file.parts[0].endswith(".dist-info") and file.parent.name == "sboms" and file.suffix == ".json":
            components = msgspec.json.decode(file.read_binary(), type=BillOfMaterials).components
            crates += [item for item in components if item.purl.startswith("pkg:cargo/") and item.scope != "excluded"]
    return sorted(crates, key=lambda crate: (crate.name, crate.version))


def choose_licences(expression: str, preferred: Collection[str]) -> set[str]:
    """Return the licences that we use a crate under. Where it offers a choice, take the first that we prefer."""

    def choose(alternatives: str) -> str:
        options = alternatives.split(" OR ")
        return next((option for option in options if set(option.split(" AND ")) <= set(preferred)), options[0])

    while INNERMOST_BRACKETS.search(expression):
        expression = INNERMOST_BRACKETS.sub(lambda match: choose(match[1]), expression)
    return set(choose(expression).split(" AND "))


def describe_crate(crate: Component) -> str:
    authors = f", by {crate.author}" if crate.author else ""
    return f"{crate.name} {crate.version} ({crate.licence}){authors}"
