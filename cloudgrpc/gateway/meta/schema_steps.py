"""List this version's migrations. `cloudgrpc version` needs their names, but not the code that runs them."""

from __future__ import annotations

from pathlib import Path

FOLDER = Path(__file__).with_name("migrations")


def list_names() -> list[str]:
    """Return the names of all migrations, in order."""
    return sorted(path.stem for path in FOLDER.glob("[0-9]*.py"))
