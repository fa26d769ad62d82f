"""Check the metadata database: connection, integrity, schema, server settings and permissions."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING

from cloudgrpc.base.deployment import format_command
from cloudgrpc.common.language import tr, translate, translate_advice, trn
from cloudgrpc.common.trust.secrets import load_existing_master_keys
from cloudgrpc.core.backups.key_check import KeyCheck
from cloudgrpc.core.clock import find_jump
from cloudgrpc.core.encryption.sealing import Keyring, collect_master_key_ids
from cloudgrpc.core.monitoring.admin_warnings import DatabaseCorrupt, DatabaseExposed
from cloudgrpc.errors import (
    CloudError,
    DatabaseUnavailable,
    MasterKeyMissing,
    PostgresUnreachable,
    SchemaNewer,
    SqliteNotMoved,
    SqliteTooOld,
)
from cloudgrpc.gateway.meta import connection, db, pooler_check, schema_steps
from cloudgrpc.gateway.meta.backups import inspection
from cloudgrpc.gateway.meta.pooler_check import PoolerProblem
from cloudgrpc.gateway.process import postgres_diagnosis, unmoved_sqlite
from cloudgrpc.host.doctor.checks_machine import check_clock_skew
from cloudgrpc.host.doctor.findings import DoctorFinding, from_error, make_note, make_ok, make_problem

if TYPE_CHECKING:
    from collections.abc import Iterator

    from cloudgrpc.config import Config
    from cloudgrpc.gateway.meta.backups.inspection import PostgresInspection

CHECK = "database"
INTEGRITY_TIMEOUT_S = 5.0

# The oldest supported major version of PostgreSQL.
MIN_POSTGRES_VERSION = 13

# Enough for one gateway's pool of six, its connection that listens for events, and admin commands.
REQUIRED_CONNECTIONS = 10


def run_checks(config: Config) -> Iterator[DoctorFinding]:
    label = _describe_database(config)
    try:
        yield from _check_postgres(config, label) if config.database.host else _check_sqlite(config, label)
    except SqliteTooOld as error:
        yield from_error(CHECK, error)
    except DatabaseUnavailable as error:
        advice = (
            translate_advice(PostgresUnreachable(reason=error.reason))
            if config.database.host
            else _format_sqlite_advice()
        )
        yield make_problem(CHECK, f"{label}: {error.facts['reason']}", advice)


def _describe_database(config: Config) -> str:
    if config.database.host:
        name = config.database.name
        addresses = connection.format_addresses(config.database)
        return tr("PostgreSQL database {name} on {addresses}", name=name, addresses=addresses)
    path = config.data_folder / db.SQLITE_FILE
    return tr("SQLite database at {path}", path=path)


def _format_sqlite_advice() -> str:
    return translate_advice(DatabaseCorrupt(reason=""))


def _check_sqlite(config: Config, label: str) -> Iterator[DoctorFinding]:
    """Check the SQLite file's integrity, then its schema and the clock.

    `label` describes the database in findings. The integrity check stops after `INTEGRITY_TIMEOUT_S`, in which case its
    list of errors is None.
    """
    db.check_sqlite()
    path = config.data_folder / db.SQLITE_FILE
    if not path.exists():
        yield make_note(
            CHECK, tr("{place} doesn't exist yet; the gateway will create it when it first starts", place=label)
        )
        return
    info = inspection.inspect_sqlite(path, INTEGRITY_TIMEOUT_S)
    if info.faults:
        faults = "; ".join(info.faults)
        yield make_problem(
            CHECK, tr("{place} is damaged: {faults}", place=label, faults=faults), _format_sqlite_advice()
        )
        return
    if info.faults is None:
        message = tr(
            "{place} is large, so the integrity check was stopped after {seconds} s",
            place=label,
            seconds=f"{INTEGRITY_TIMEOUT_S:.0f}",
        )
    else:
        message = tr("{place} is intact", place=label)
    yield _check_schema(message, info.steps)
    yield from _check_clock_jumps(config, info.steps, time.time())
    yield from _check_account_keys(config, info.steps)


def _check_schema(words: str, steps: list[str]) -> DoctorFinding:
    """Compare the applied migrations (`steps`) with the migrations this release knows about.

    `words` is the start of the finding's message. A pending migration is only a note, because the gateway applies it on
    startup. An unknown migration means a newer release has used the database.
    """
    known = schema_steps.list_names()
    if unknown := sorted({*steps} - {*known}):
        return from_error(CHECK, SchemaNewer(steps=", ".join(unknown)))
    pending = [migration for migration in known if migration not in steps]
    if not steps:
        return make_note(
            CHECK,
            # Translators: {finding} is a complete statement, such as "... is intact".
            tr(
                "{finding}; the database is empty, and the gateway will create the tables when it first starts",
                finding=words,
            ),
        )
    if pending:
        missing = ", ".join(pending)
        return make_note(
            CHECK,
            # Translators: {finding} is a complete statement, such as "... is intact".
            tr(
                "{finding}; the last applied migration is {migration}, and the gateway will apply {migrations} the "
                "next time it starts",
                finding=words,
                migration=steps[-1],
                migrations=missing,
            ),
            tr("Back up the database first."),
        )
    # Translators: {finding} is a complete statement, such as "... is intact".
    return make_ok(CHECK, tr("{finding}; schema is up to date ({migration})", finding=words, migration=steps[-1]))


def _check_postgres(config: Config, label: str) -> Iterator[DoctorFinding]:
    """Check a PostgreSQL database's schema, TLS, server settings, user permissions and clock.

    `label` describes the database in findings. Clock skew is measured by comparing this machine's time (`asked_at`)
    with the database server's (`clock`) at the same instant. Recorded clock jumps are only read if the user has access
    to every table.
    """
    if pooler_problem := pooler_check.find_problem(config.database):
        advice = tr("If you use PgBouncer, set pool_mode = transaction and default_pool_size = 40 in pgbouncer.ini.")
        if pooler_problem is PoolerProblem.NO_FREE_CONNECTION:
            message = tr(
                "{place} accepts connections but isn't answering queries; a connection pooler in session mode may have "
                "run out of connections",
                place=label,
            )
            yield make_problem(CHECK, message, advice)
            return
        message = tr("the connection pooler is in session mode, so a busy gateway may use up its connections and hang")
        yield make_note(CHECK, message, advice)
    info = inspection.inspect_postgres(config.database)
    responding = tr("{place} (version {version}) is responding", place=label, version=info.version)
    if info.steps:
        yield _check_schema(responding, info.steps)
    elif not info.unusable:
        yield _find_unmoved_sqlite(config) or _check_schema(responding, info.steps)
    yield _check_tls(config)
    yield from _check_server(info)
    for problem, fix in postgres_diagnosis.find_missing_permissions(config.database, info):
        yield make_problem(CHECK, problem, fix)
    yield check_clock_skew(info.asked_at - info.clock, "PostgreSQL")
    if not info.unusable:
        yield from _check_clock_jumps(config, info.steps, info.clock)
        yield from _check_account_keys(config, info.steps)


def _check_account_keys(config: Config, steps: list[str]) -> Iterator[DoctorFinding]:
    """Report account keys that can't be unwrapped.

    Checking the file keys would take too long, so only the restore test does that.
    """
    if steps != schema_steps.list_names():
        return
    try:
        master = load_existing_master_keys(config)
    except CloudError:
        # The secrets check reports this error.
        return
    stored = inspection.read_account_keys(config.database, config.data_folder / db.SQLITE_FILE)
    for key_id in sorted(collect_master_key_ids(key.wrapped for key in stored) - master.keys.keys()):
        yield from_error(CHECK, MasterKeyMissing(key_id=key_id))
    if count := KeyCheck(Keyring(master.keys, master.current), stored).damaged_count:
        yield report_damaged_keys(CHECK, count)


def report_damaged_keys(check: str, count: int) -> DoctorFinding:
    return make_problem(
        check,
        trn(
            "{n} encryption key is damaged, so some files can't be read",
            "{n} encryption keys are damaged, so some files can't be read",
            count,
        ),
        tr("To repair the live database from the backups on the nodes, run: {cloudgrpc:admin backups --now}"),
    )


def _check_clock_jumps(config: Config, steps: list[str], now_s: float) -> Iterator[DoctorFinding]:
    """Report clock jumps that gateways have detected, or will detect on startup.

    `steps` lists the applied migrations. The stored clock state is only read if the schema is up to date. `now_s` is
    the database's current time. `state.finding` describes the last jump.
    """
    path = config.data_folder / db.SQLITE_FILE
    state = inspection.read_clock_state(config.database, path) if steps == schema_steps.list_names() else None
    if state is None:
        return
    advice = tr(
        "Set the correct time. If it's already correct, run this while the gateway is running: {command}",
        command=format_command("admin clock --confirm"),
    )
    if not state.is_confirmed:
        yield make_problem(
            "clock",
            # Translators: {finding} is a complete statement about a clock jump.
            tr("{finding}; expired items won't be deleted until you confirm the time", finding=state.finding),
            advice,
        )
    elif finding := find_jump(state.seen_at, int(now_s * 1_000_000))[1]:
        yield make_note("clock", finding, advice)
    elif state.finding:
        yield make_ok("clock", tr("time confirmed after the last clock jump: {finding}", finding=state.finding))


def _check_tls(config: Config) -> DoctorFinding:
    protection = connection.describe_security(config.database)
    message = tr("connection: {protection}", protection=protection)
    if connection.is_exposed(config.database):
        return make_note(CHECK, message, translate_advice(DatabaseExposed(protection=protection)))
    return make_ok(CHECK, message)


def _check_server(info: PostgresInspection) -> Iterator[DoctorFinding]:
    """Check the PostgreSQL server's version, role, encoding, collation, durability and connection limit.

    The open connections (`taken`) may belong to a running gateway, so having too few free connections is only a note.
    """
    if info.major < MIN_POSTGRES_VERSION:
        yield make_problem(
            CHECK,
            tr("PostgreSQL {version} is too old", version=info.version),
            tr("Upgrade to version {version} or later.", version=MIN_POSTGRES_VERSION),
        )
    if info.is_standby:
        yield make_problem(
            CHECK,
            tr("this database server is a read-only standby"),
            tr("Set [database] host to the primary server, or to a list of all the servers."),
        )
    if info.encoding != "UTF8":
        yield make_problem(
            CHECK,
            tr("the database uses the {encoding} encoding, which can't store some file names", encoding=info.encoding),
            "CREATE DATABASE … ENCODING 'UTF8'",
        )
    if not info.sorts_ids:
        yield make_problem(
            CHECK,
            tr("the database's collation sorts IDs differently from the nodes, so repair will miss some chunks"),
            tr("Use pg_dump to move the data to a new database created with: createdb -E UTF8 -l C -T template0"),
        )
    if not info.is_durable:
        yield make_problem(
            CHECK,
            tr("the database server doesn't flush commits to disk, so committed data could be lost in a power cut"),
            tr("Set fsync, full_page_writes and synchronous_commit to on in postgresql.conf."),
        )
    message = tr(
        "{taken} of {max_connections} connections are in use; a gateway needs at least {needed}",
        taken=info.taken,
        max_connections=info.max_connections,
        needed=REQUIRED_CONNECTIONS,
    )
    if info.max_connections < REQUIRED_CONNECTIONS:
        yield make_problem(
            CHECK, message, tr("Increase max_connections, or the connection limit for this user or database.")
        )
    else:
        yield make_ok(CHECK, message)


def _find_unmoved_sqlite(config: Config) -> DoctorFinding | None:
    """Report data that's still in SQLite. It's only a note, because a problem would stop `setup --recover`."""
    try:
        unmoved_sqlite.check(config.data_folder)
    except SqliteNotMoved as error:
        return make_note(CHECK, translate(error), translate_advice(error))
    except OSError:
        # The data folder check reports this error.
        pass
    return None
