"""Check the metadata database: connection, integrity, schema, server settings and permissions."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING

from cloudgrpc.core.clock import CONFIRM, find_jump
from cloudgrpc.core.database.key_check import KeyCheck
from cloudgrpc.core.encryption.sealing import Keyring
from cloudgrpc.core.monitoring.concerns import DatabaseExposed
from cloudgrpc.doctor.checks_machine import judge_skew
from cloudgrpc.doctor.findings import Finding, failed, note, ok, wrong
from cloudgrpc.errors import CloudError, DatabaseUnavailable, SchemaNewer, SqliteTooOld
from cloudgrpc.meta import connection, db, schema_steps
from cloudgrpc.meta.database import inspection
from cloudgrpc.terminal.language import advice_of, tr, trn
from cloudgrpc.trust.secrets import MASTER, NO_KEYS, file_of, master_keys

if TYPE_CHECKING:
    from collections.abc import Iterator

    from cloudgrpc.config import Config
    from cloudgrpc.core.encryption.rotation import MasterKeys
    from cloudgrpc.meta.database.inspection import PostgresLook

CHECK = "database"
CHECK_S = 5.0

# The oldest supported major version of PostgreSQL.
OLDEST = 13

# The number of connections one gateway needs. The extra connection listens for events.
NEEDED = db.CONNECTIONS + 1


def look(config: Config) -> Iterator[Finding]:
    place = _place(config)
    try:
        yield from _postgres(config, place) if config.database.host else _sqlite(config, place)
    except SqliteTooOld as error:
        yield failed(CHECK, error)
    except DatabaseUnavailable as error:
        yield wrong(CHECK, f"{place}: {error.facts['reason']}", _advice(config))


def _place(config: Config) -> str:
    if config.database.host:
        name = config.database.name
        addresses = connection.addresses(config.database)
        return tr("PostgreSQL database {name} on {addresses}", name=name, addresses=addresses)
    path = config.data_folder / db.SQLITE_FILE
    return tr("SQLite database at {path}", path=path)


def _advice(config: Config) -> str:
    if config.database.host:
        return tr(
            "Start the database server, or check [database] host, port, name, user, password and sslmode (DB_HOST, …)."
        )
    return tr(
        "Stop the gateway, move the database somewhere else and start the gateway again. Then restore the backup from "
        "the nodes by running: cloudgrpc admin backups --restore newest"
    )


def _sqlite(config: Config, place: str) -> Iterator[Finding]:
    """Check the SQLite file's integrity, then its schema and the clock.

    `place` describes the database in findings. The integrity check stops after `CHECK_S`, in which case its list of
    errors is None.
    """
    db.check_sqlite()
    path = config.data_folder / db.SQLITE_FILE
    if not path.exists():
        yield note(CHECK, tr("{place} doesn't exist yet; the gateway will create it when it first starts", place=place))
        return
    seen = inspection.look_at_sqlite(path, CHECK_S)
    if seen.faults:
        faults = "; ".join(seen.faults)
        yield wrong(CHECK, tr("{place} is damaged: {faults}", place=place, faults=faults), _advice(config))
        return
    if seen.faults is None:
        words = tr(
            "{place} is large, so the integrity check was stopped after {seconds} s",
            place=place,
            seconds=f"{CHECK_S:.0f}",
        )
    else:
        words = tr("{place} is intact", place=place)
    yield _schema(words, seen.steps)
    yield from _jumps(config, seen.steps, time.time())
    yield from _account_keys(config, seen.steps)


def _schema(words: str, steps: list[str]) -> Finding:
    """Compare the applied migrations (`steps`) with the migrations this release knows about.

    `words` is the start of the finding's message. A pending migration is only a note, because the gateway applies it on
    startup. An unknown migration means a newer release has used the database.
    """
    known = schema_steps.known()
    if unknown := sorted({*steps} - {*known}):
        return failed(CHECK, SchemaNewer(steps=", ".join(unknown)))
    lacking = [step for step in known if step not in steps]
    if not steps:
        return note(
            CHECK,
            # Translators: {finding} is a complete statement, such as "... is intact".
            tr(
                "{finding}; the database is empty, and the gateway will create the tables when it first starts",
                finding=words,
            ),
        )
    if lacking:
        missing = ", ".join(lacking)
        return note(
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
    return ok(CHECK, tr("{finding}; schema is up to date ({migration})", finding=words, migration=steps[-1]))


def _postgres(config: Config, place: str) -> Iterator[Finding]:
    """Check a PostgreSQL database's schema, TLS, server settings, user permissions and clock.

    `place` describes the database in findings. Clock skew is measured by comparing this machine's time (`asked_at`)
    with the database server's (`clock`) at the same instant. Recorded clock jumps are only read if the user has access
    to every table.
    """
    seen = inspection.look_at_postgres(config.database)
    yield _schema(tr("{place} (version {version}) is responding", place=place, version=seen.version), seen.steps)
    yield _protection(config)
    yield from _server(seen)
    yield from _rights(config, seen)
    yield judge_skew(seen.asked_at - seen.clock, "PostgreSQL")
    if not seen.unusable:
        yield from _jumps(config, seen.steps, seen.clock)
        yield from _account_keys(config, seen.steps)


def _account_keys(config: Config, steps: list[str]) -> Iterator[Finding]:
    """Report account keys that can't be unwrapped.

    Checking the file keys would take too long, so only the restore test does that.
    """
    if steps != schema_steps.known():
        return
    try:
        master = existing_master_keys(config)
    except CloudError:
        # The secrets check reports this error.
        return
    stored = inspection.account_keys(config.database, config.data_folder / db.SQLITE_FILE)
    if count := KeyCheck(Keyring(master.keys, master.current), stored).damaged_count:
        yield judge_damaged_keys(CHECK, count)


def existing_master_keys(config: Config) -> MasterKeys:
    """Load the master keys like `master_keys`, but don't create the key file if it's missing."""
    key_file = file_of(config, MASTER)
    return NO_KEYS if key_file and not key_file.exists() else master_keys(config)


def judge_damaged_keys(check: str, count: int) -> Finding:
    return wrong(
        check,
        trn(
            "{n} encryption key is damaged, so some files can't be read",
            "{n} encryption keys are damaged, so some files can't be read",
            count,
        ),
        tr("To repair the live database from the backups on the nodes, run: cloudgrpc admin backups --now"),
    )


def _jumps(config: Config, steps: list[str], now_s: float) -> Iterator[Finding]:
    """Report clock jumps that gateways have detected, or will detect on startup.

    `steps` lists the applied migrations. The stored clock state is only read if the schema is up to date. `now_s` is
    the database's current time. `state.finding` describes the last jump.
    """
    path = config.data_folder / db.SQLITE_FILE
    state = inspection.clock_state(config.database, path) if steps == schema_steps.known() else None
    if state is None:
        return
    advice = tr(
        "Set the correct time. If it's already correct, run this while the gateway is running: {command}",
        command=CONFIRM,
    )
    if not state.is_confirmed:
        yield wrong(
            "clock",
            # Translators: {finding} is a complete statement about a clock jump.
            tr("{finding}; expired items won't be deleted until you confirm the time", finding=state.finding),
            advice,
        )
    elif finding := find_jump(state.seen_at, int(now_s * 1_000_000))[1]:
        yield note("clock", finding, advice)
    elif state.finding:
        yield ok("clock", tr("time confirmed after the last clock jump: {finding}", finding=state.finding))


def _protection(config: Config) -> Finding:
    protection = connection.protection(config.database)
    words = tr("connection: {protection}", protection=protection)
    if connection.is_exposed(config.database):
        return note(CHECK, words, advice_of(DatabaseExposed(protection=protection)))
    return ok(CHECK, words)


def _server(seen: PostgresLook) -> Iterator[Finding]:
    """Check the PostgreSQL server's version, role, encoding, collation, durability and connection limit.

    The open connections (`taken`) may belong to a running gateway, so having too few free connections is only a note.
    """
    if seen.major < OLDEST:
        yield wrong(
            CHECK,
            tr("PostgreSQL {version} is too old", version=seen.version),
            tr("Upgrade to version {version} or later.", version=OLDEST),
        )
    if seen.is_standby:
        yield wrong(
            CHECK,
            tr("this database server is a read-only standby"),
            tr("Set [database] host to the primary server, or to a list of all the servers."),
        )
    if seen.encoding != "UTF8":
        yield wrong(
            CHECK,
            tr("the database uses the {encoding} encoding, which can't store some file names", encoding=seen.encoding),
            "CREATE DATABASE … ENCODING 'UTF8'",
        )
    if not seen.sorts_ids:
        yield wrong(
            CHECK,
            tr("the database's collation sorts IDs differently from the nodes, so repair will miss some chunks"),
            tr("Use pg_dump to move the data to a new database created with: createdb -E UTF8 -l C -T template0"),
        )
    if not seen.is_durable:
        yield wrong(
            CHECK,
            tr("the database server doesn't flush commits to disk, so committed data could be lost in a power cut"),
            tr("Set fsync, full_page_writes and synchronous_commit to on in postgresql.conf."),
        )
    free = seen.max_connections - seen.taken
    words = tr(
        "{taken} of {max_connections} connections are in use; a gateway needs up to {needed}",
        taken=seen.taken,
        max_connections=seen.max_connections,
        needed=NEEDED,
    )
    if seen.max_connections < NEEDED:
        yield wrong(CHECK, words, tr("Increase max_connections, or the connection limit for this user or database."))
    elif free < NEEDED:
        yield note(CHECK, words, tr("If these connections aren't from this gateway, increase max_connections."))
    else:
        yield ok(CHECK, words)


def _rights(config: Config, seen: PostgresLook) -> Iterator[Finding]:
    """Report if the database user can't create tables, or if there are tables it can't read and write."""
    user = config.database.user
    if not seen.may_create:
        yield wrong(
            CHECK,
            tr("{user} doesn't have permission to create tables, which is required for schema updates", user=user),
            tr(
                'Run this as the database owner: ALTER DATABASE "{database}" OWNER TO "{user}"; GRANT CREATE ON '
                'SCHEMA public TO "{user}"',
                database=config.database.name,
                user=user,
            ),
        )
    if seen.unusable:
        few = ", ".join(seen.unusable[:3]) + (", …" if len(seen.unusable) > 3 else "")
        yield wrong(
            CHECK,
            tr("{user} doesn't have read and write access to {tables}", user=user, tables=few),
            f'GRANT ALL ON ALL TABLES IN SCHEMA public TO "{user}"',
        )
