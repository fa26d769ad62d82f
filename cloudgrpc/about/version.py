"""`cloudgrpc version`: print the version, the components and the database schema.

With --licences, print all licences.
"""

from __future__ import annotations

import platform
import sys
from pathlib import Path
from typing import TYPE_CHECKING

from cloudgrpc import __version__
from cloudgrpc.about.bundle import Bundle, bundle
from cloudgrpc.errors import CloudError
from cloudgrpc.meta import db, schema_steps
from cloudgrpc.meta.database import inspection
from cloudgrpc.terminal.render import print_json

if TYPE_CHECKING:
    import argparse
    from collections.abc import Callable

    from cloudgrpc.about.licences import Licence
    from cloudgrpc.config import Config

# Packages whose versions are useful in bug reports.
PARTS = ("grpcio", "protobuf", "cryptography", "peewee", "psycopg2-binary", "msgspec", "uvloop", "cmd2", "textual")
CONNECT_S = 2
RULE = "=" * 79


def run(load: Callable[[], Config], args: argparse.Namespace) -> None:
    """Print the version, components and schemas, or the licences. `bundle` provides the build information."""
    made = bundle()
    if args.licences:
        _show_licences(made.licences, is_json=args.json)
        return
    facts = _facts(made) | {"schema": _schema(load)}
    if args.json:
        print_json(facts)
    else:
        _show(facts)


def _facts(made: Bundle) -> dict[str, object]:
    """Return the program and component versions. Unknown values are null in JSON and omitted from text."""
    import ssl

    from cryptography.hazmat.backends.openssl import backend

    versions = {each.name.lower(): each.version for each in made.licences}
    is_frozen = bool(getattr(sys, "frozen", False))
    return {
        "version": __version__,
        "commit": made.commit or None,
        "form": "executable" if is_frozen else "source",
        "place": sys.executable if is_frozen else str(Path(__file__).parents[1]),
        "python": platform.python_version(),
        "platform": platform.platform(),
        "engines": inspection.engine_versions()
        | {
            "OpenSSL": backend.openssl_version_text().removeprefix("OpenSSL "),
            "Python's OpenSSL": ssl.OPENSSL_VERSION.removeprefix("OpenSSL "),
        },
        "packages": {name: versions[name] for name in PARTS if name in versions},
    }


def _schema(load: Callable[[], Config]) -> dict[str, object]:
    """Return the latest migration this program knows ("known") and the last one in the database ("here").

    "database" describes the configured database, and "server" is the PostgreSQL version. If the settings or the
    database can't be read, the reason is returned in "fault" instead of being raised. `cloudgrpc upgrade` reads these
    keys from other releases.
    """
    versions: dict[str, object] = {"known": schema_steps.known()[-1], "database": None, "here": None, "server": None}
    try:
        config = load()
        versions["database"] = db.describe(config.database, config.data_folder)
        path = config.data_folder / db.SQLITE_FILE
        if config.database.host:
            versions["server"], steps = inspection.postgres_steps(config.database, CONNECT_S)
        else:
            steps = inspection.sqlite_steps(path) if path.exists() else []
    except CloudError as error:
        return versions | {"fault": str(error)}
    return versions | {"here": steps[-1] if steps else None}


def _show(facts: dict[str, object]) -> None:
    """Print the version, followed by a two-column table of the data from `_facts` and `_schema`."""
    commit = f", commit {facts['commit']}" if facts["commit"] else ""
    rows = [("", f"cloudgrpc {facts['version']}{commit}"), ("running as", f"{facts['form']}, {facts['place']}")]
    rows += [("Python", f"{facts['python']} on {facts['platform']}")]
    for group in ("engines", "packages"):
        named = facts[group]
        assert isinstance(named, dict)  # noqa: S101 - `_facts` always returns it as a dict
        rows += list(named.items())
    versions = facts["schema"]
    assert isinstance(versions, dict)  # noqa: S101 - `_schema` always returns a dict
    rows += [("schema", f"{versions['known']} (latest supported by this version)")]
    rows += [("database", _database_words(versions))]
    width = max(len(name) for name, _ in rows) + 2
    for name, words in rows:
        print(f"  {name:<{width}}{words}" if name else words)


def _database_words(versions: dict[str, object]) -> str:
    if "fault" in versions:
        return str(versions["fault"])
    server = f", server {versions['server']}" if versions["server"] else ""
    step = f"schema {versions['here']}" if versions["here"] else "not created yet"
    return f"{versions['database']}{server}: {step}"


def _show_licences(licences: list[Licence], *, is_json: bool) -> None:
    if is_json:
        print_json([{name: getattr(each, name) for name in each.__struct_fields__} for each in licences])
        return
    width = max((len(_titled(each)) for each in licences), default=0) + 2
    print("This program includes the following software. The full licence texts follow the list.\n")
    for each in licences:
        print(f"  {_titled(each):<{width}}{each.licence}")
    for each in licences:
        print(f"\n{RULE}\n{_titled(each)}: {each.licence}\n{RULE}\n\n{each.text}")


def _titled(licence: Licence) -> str:
    return f"{licence.name} {licence.version}".strip()
