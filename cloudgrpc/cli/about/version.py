"""`cloudgrpc version`: print the version, the components and the database schema.

With --licences, print all licences.
"""

from __future__ import annotations

import platform
import sys
from pathlib import Path
from typing import TYPE_CHECKING

from cloudgrpc import __version__
from cloudgrpc.cli.about.bundle import BuildInfo, load_build_info
from cloudgrpc.client.terminal.render import print_json
from cloudgrpc.errors import CloudError
from cloudgrpc.gateway.meta import db, schema_steps
from cloudgrpc.gateway.meta.backups import inspection

if TYPE_CHECKING:
    import argparse
    from collections.abc import Callable

    from cloudgrpc.cli.about.licences import Licence
    from cloudgrpc.config import Config

# Packages whose versions are useful in bug reports.
REPORTED_PACKAGES = (
    "grpcio",
    "protobuf",
    "cryptography",
    "peewee",
    "psycopg2-binary",
    "msgspec",
    "uvloop",
    "cmd2",
    "textual",
)
CONNECT_S = 2
RULE = "=" * 79


def run(load: Callable[[], Config], args: argparse.Namespace) -> None:
    """Print the version, components and schemas, or the licences."""
    build = load_build_info(needs_licences=args.licences)
    if args.licences:
        _print_licences(build.licences, is_json=args.json)
        return
    info = _collect_versions(build) | {"schema": _read_schema_info(load)}
    if args.json:
        print_json(info)
    else:
        _print_versions(info)


def _collect_versions(build: BuildInfo) -> dict[str, object]:
    """Return the program and component versions. Unknown values are null in JSON and omitted from text."""
    import ssl

    from cryptography.hazmat.backends.openssl import backend

    versions = {item.name.lower(): item.version for item in build.licences}
    is_frozen = bool(getattr(sys, "frozen", False))
    return {
        "version": __version__,
        "commit": build.commit or None,
        "form": "executable" if is_frozen else "source",
        "place": sys.executable if is_frozen else str(Path(__file__).parents[2]),
        "python": platform.python_version(),
        "platform": platform.platform(),
        "engines": inspection.get_engine_versions()
        | {
            "OpenSSL": backend.openssl_version_text().removeprefix("OpenSSL "),
            "Python's OpenSSL": ssl.OPENSSL_VERSION.removeprefix("OpenSSL "),
        },
        "packages": {name: versions[name] for name in REPORTED_PACKAGES if name in versions},
    }


def _read_schema_info(load: Callable[[], Config]) -> dict[str, object]:
    """Return the latest migration this program knows ("known") and the last one in the database ("here").

    "database" describes the configured database, and "server" is the PostgreSQL version. If the settings or the
    database can't be read, the reason is returned in "fault" instead of being raised. `cloudgrpc upgrade` reads these
    keys from other releases.
    """
    versions: dict[str, object] = {
        "known": schema_steps.list_names()[-1],
        "database": None,
        "here": None,
        "server": None,
    }
    try:
        config = load()
        versions["database"] = db.describe(config.database, config.data_folder)
        path = config.data_folder / db.SQLITE_FILE
        if config.database.host:
            versions["server"], steps = inspection.read_postgres_migrations(config.database, CONNECT_S)
        else:
            steps = inspection.read_sqlite_migrations(path) if path.exists() else []
    except CloudError as error:
        return versions | {"fault": str(error)}
    return versions | {"here": steps[-1] if steps else None}


def _print_versions(facts: dict[str, object]) -> None:
    """Print the version, followed by a two-column table of the data from `_collect_versions` and
    `_read_schema_info`.
    """
    commit = f", commit {facts['commit']}" if facts["commit"] else ""
    rows = [("", f"cloudgrpc {facts['version']}{commit}"), ("running as", f"{facts['form']}, {facts['place']}")]
    rows += [("Python", f"{facts['python']} on {facts['platform']}")]
    for group in ("engines", "packages"):
        components = facts[group]
        assert isinstance(components, dict)  # noqa: S101 - `_collect_versions` always returns it as a dict
        rows += list(components.items())
    versions = facts["schema"]
    assert isinstance(versions, dict)  # noqa: S101 - `_read_schema_info` always returns a dict
    rows += [("schema", f"{versions['known']} (latest supported by this version)")]
    rows += [("database", _describe_database(versions))]
    width = max(len(name) for name, _ in rows) + 2
    for name, text in rows:
        print(f"  {name:<{width}}{text}" if name else text)


def _describe_database(versions: dict[str, object]) -> str:
    if "fault" in versions:
        return str(versions["fault"])
    server = f", server {versions['server']}" if versions["server"] else ""
    step = f"schema {versions['here']}" if versions["here"] else "not created yet"
    return f"{versions['database']}{server}: {step}"


def _print_licences(licences: list[Licence], *, is_json: bool) -> None:
    if is_json:
        print_json([{name: getattr(item, name) for name in item.__struct_fields__} for item in licences])
        return
    width = max((len(_format_title(item)) for item in licences), default=0) + 2
    print("This program includes the following software. The full licence texts follow the list.\n")
    for item in licences:
        print(f"  {_format_title(item):<{width}}{item.licence}")
    for item in licences:
        print(f"\n{RULE}\n{_format_title(item)}: {item.licence}\n{RULE}\n\n{item.text}")


def _format_title(licence: Licence) -> str:
    return f"{licence.name} {licence.version}".strip()
