"""Copy a data folder's SQLite database to PostgreSQL, and verify every row."""

from __future__ import annotations

import shlex
import sys
import time
from contextlib import closing
from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc import config as settings
from cloudgrpc.client.terminal.terminal import ProgressLine, check_can_ask, confirm_change
from cloudgrpc.core.database_url import parse
from cloudgrpc.errors import CopyLeft, DatabaseInUse, DatabaseUnavailable, FolderInUse, UsageWrong
from cloudgrpc.gateway.meta import connection, db
from cloudgrpc.gateway.meta.backups import comparison, copy_target
from cloudgrpc.gateway.meta.backups.sqlite_source import SqliteSource
from cloudgrpc.gateway.process import postgres_diagnosis, unmoved_sqlite
from cloudgrpc.gateway.process.data_folder import check_database, lock_data_folder

if TYPE_CHECKING:
    import argparse
    from pathlib import Path

    from cloudgrpc.config import Config

RESUME_HINT = "The rows copied so far have been kept. Run the same command again to resume."
START_HINT = "You can now start the gateway. Keep {path} until you're sure everything works."


@dataclass(frozen=True)
class DatabaseCopyResult:
    # The number of rows copied by this run, excluding any copied by an earlier, interrupted run.
    rows: int
    copying_s: float
    comparing_s: float


def run(config: Config, args: argparse.Namespace) -> int | None:
    """Run `cloudgrpc admin migrate-database`.

    Raises: UsageWrong, LocalFile, DatabaseInUse, DatabaseNotEmpty, DatabaseUnfit, RowNotCopied, RowDiffers,
        PostgresUnreachable, DatabaseUnavailable, SchemaNewer, CopyLeft.
    """
    target = _resolve_target(config, args.to)
    check_can_ask(args)
    path = config.data_folder / db.SQLITE_FILE
    check_database(path, "there's no database to copy; set --data-dir to the gateway's data folder")
    try:
        with (
            lock_data_folder(config.data_folder),
            closing(SqliteSource(path)) as source,
            postgres_diagnosis.explain_failures(target),
            copy_target.connect(target),
        ):
            return _copy(source, target, path, args)
    except FolderInUse as error:
        raise DatabaseInUse(database=f"SQLite in {path}", user="a gateway or another copy operation") from error


def _resolve_target(config: Config, url: str | None) -> settings.Database:
    """Return the database named by --to or, without --to, the configured one. Raises: UsageWrong."""
    configured = config.database
    if url is None:
        if not configured.host:
            raise UsageWrong(reason="specify the target with --to postgresql://USER@HOST:PORT/NAME or [database] host")
        return configured
    parsed = parse(url)
    return settings.Database(
        host=parsed.host,
        port=parsed.port,
        name=parsed.name,
        user=parsed.user or configured.user,
        password=parsed.password or configured.password,
        sslmode=parsed.sslmode or configured.sslmode,
        ca_file=configured.ca_file,
    )


def _copy(source: SqliteSource, target: settings.Database, path: Path, args: argparse.Namespace) -> int | None:
    """Show the source and target, ask for confirmation, copy and verify the rows, and print the next steps.

    An interrupted copy is resumed unless --restart is given.
    """
    counts = {heading.table: source.count(heading) for heading in source.headings}
    print(f"from  SQLite in {path}\n      {sum(counts.values()):,} rows in {len(counts)} tables")
    if unmoved_sqlite.is_replaced(path.parent):
        print("      out of date: changes made since the move to PostgreSQL aren't in this file")
    print(f"to    {_describe(target)}", flush=True)
    if not args.yes and not confirm_change("Copy the database?"):
        return None
    state = None
    try:
        state = copy_target.begin(source, _describe(target), should_restart=args.restart)
        if not state.is_new:
            print(f"resuming: {sum(state.rows.values()):,} rows already copied", flush=True)
        copied = _copy_and_verify(source, counts, sum(state.rows.values()))
    except KeyboardInterrupt:
        raise CopyLeft from None
    except DatabaseUnavailable:
        if state:
            print(RESUME_HINT, file=sys.stderr)
        raise
    print(f"copied {copied.rows:,} rows in {copied.copying_s:.1f} s")
    print(f"compared all {sum(counts.values()):,} rows in {copied.comparing_s:.1f} s: the databases are identical")
    print(_format_next_steps(target, path) if args.to else START_HINT.format(path=shlex.quote(str(path))))
    return None


def _copy_and_verify(source: SqliteSource, counts: dict[str, int], before: int) -> DatabaseCopyResult:
    """Copy the remaining rows in batches, verify all rows, and only then create indexes and foreign keys.

    `counts` is the row count of each table. `before` is the number of rows already copied by an interrupted run.
    """
    total = max(sum(counts.values()), 1)
    done = before
    progress = ProgressLine()
    started_at = time.monotonic()
    try:
        for heading in source.headings:
            while copied := copy_target.fill(source, heading):
                done += copied
                progress.update(f"copying {heading.table}: {done:,} of {total:,} rows, {100 * done // total}%")
        copied_at = time.monotonic()
        compared = 0
        for heading in source.headings:
            for count in comparison.compare(source, heading):
                compared += count
                progress.update(
                    f"comparing {heading.table}: {compared:,} of {total:,} rows, {100 * compared // total}%"
                )
        compared_at = time.monotonic()
        progress.update("creating indexes and foreign keys")
        copy_target.finish(source)
    finally:
        progress.end()
    return DatabaseCopyResult(done - before, copied_at - started_at, compared_at - copied_at)


def _describe(target: settings.Database) -> str:
    return f"PostgreSQL {target.name} on {connection.format_addresses(target)} as {target.user}"


def _format_next_steps(target: settings.Database, path: Path) -> str:
    sslmode = target.sslmode or (connection.VERIFY_FULL if connection.is_exposed(target) else "")
    encryption = f'\n       sslmode = "{sslmode}"' if sslmode else ""
    return f"""
Next steps:
  1. Set the following in config.toml:
       [database]
       host = "{target.host}"
       port = {target.port}
       name = "{target.name}"
       user = "{target.user}"{encryption}
     If there's a password, set it with DB_PASSWORD or password_file.
  2. Start the gateway as usual, with the same data folder. The folder still
     contains the secrets and chunks, and all users will stay signed in.
  3. Keep {shlex.quote(str(path))}
     until you're sure everything works. The gateway will no longer use it."""
