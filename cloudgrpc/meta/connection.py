"""Convert the PostgreSQL settings to libpq parameters, and describe how secure the connection is."""

from __future__ import annotations

import ipaddress
import os
import re
import ssl
from pathlib import Path
from typing import TYPE_CHECKING, Any

import psycopg2.extensions

from cloudgrpc.core.monitoring.concerns import Concern, DatabaseExposed

if TYPE_CHECKING:
    from cloudgrpc import config

VERIFIED = "verify-full"
PROTECTION = {
    "disable": "not encrypted",
    "require": "encrypted, but the server isn't verified",
    "verify-ca": "encrypted, but the server's hostname isn't verified",
    VERIFIED: "encrypted and verified",
}
# These make the server close the sessions of an unreachable machine after 30 s instead of two hours. They're set with
# SQL because connection poolers reject libpq's `options`.
SERVER_KEEPALIVES = (
    "SET tcp_keepalives_idle = 15; SET tcp_keepalives_interval = 5; SET tcp_keepalives_count = 3;"
    " SET tcp_user_timeout = 30000"
)
# Errors that won't go away by waiting. Connection failures have no error code, so we match the text. That works because
# neither PgBouncer nor the libpq in psycopg2's wheel translates its messages.
WRONG_SETTINGS = re.compile("no password|certificate|SSL was required|authentication failed|no such (database|user)")

# libpq puts two spaces between a server error's severity and its text.
SERVER_TEXT = re.compile(r"\S ?:  (.*)")

# These errors also quote a name, but are temporary. If the server reports them in another language, startup fails with
# the server's message.
PASSING = re.compile("too many connections|not currently accepting")

UNREADABLE_REFUSAL = (
    "the server rejected the connection with a message in an encoding that this Python installation can't read; check "
    "the user, password and database name, or find the reason in the PostgreSQL log"
)


class Connection(psycopg2.extensions.connection):
    """A connection that raises readable errors even if the server doesn't respond in UTF-8, as on Windows."""

    def __init__(self, *args: Any) -> None:
        try:
            super().__init__(*args)
        except UnicodeDecodeError as error:
            raise psycopg2.OperationalError(error.object.decode("cp1252", errors="replace")) from None
        except psycopg2.OperationalError as error:
            # Before 3.11.5, Python drops a message that it can't decode, leaving an error with no text.
            if error.args:
                raise
            raise psycopg2.OperationalError(UNREADABLE_REFUSAL) from None


def is_pooled(opened: psycopg2.extensions.connection) -> bool:
    """Return whether the connection goes through a pooler, which reports a made-up backend process ID."""
    with opened.cursor() as asking:
        asking.execute("SELECT pg_backend_pid()")
        return asking.fetchone() != (opened.info.backend_pid,)


def parameters(settings: config.Database, program: str) -> dict[str, Any]:
    """Return the PostgreSQL connection parameters. `program` appears in the server's list of connections."""
    servers = settings.servers
    # For parameters that are None, libpq falls back to its own environment variables.
    return {
        **hosts_and_ports(servers),
        "user": settings.user,
        "password": settings.password or None,
        "sslmode": settings.sslmode or None,
        "sslrootcert": _authorities(settings),
        "target_session_attrs": settings.target_session_attrs or ("read-write" if len(servers) > 1 else None),
        "connect_timeout": 5,
        # Without these settings, it would take a running query 15 minutes to notice that the server is gone, and an
        # idle connection two hours.
        "keepalives_idle": 5,
        "keepalives_interval": 5,
        "keepalives_count": 2,
        "tcp_user_timeout": 15_000,  # milliseconds
        "application_name": f"cloudgrpc {program}",
        "connection_factory": Connection,
    }


def hosts_and_ports(servers: list[tuple[str, int]]) -> dict[str, str]:
    return {"host": ",".join(host for host, _ in servers), "port": ",".join(str(port) for _, port in servers)}


def is_misconfigured(reason: str, settings: config.Database) -> bool:
    """Return whether a connection failed because of an incorrect password, name or certificate.

    In every language, a server that rejects a user or database quotes its name. A server that's starting up or full
    doesn't.
    """
    said = SERVER_TEXT.search(reason)
    quoted = rf"[^\w\s]\s?({re.escape(settings.user)}|{re.escape(settings.name)})\s?[^\w\s]"
    is_refused = said and re.search(quoted, said[1]) and not PASSING.search(said[1])
    return bool(is_refused or WRONG_SETTINGS.search(reason))


def addresses(settings: config.Database) -> str:
    return ", ".join(f"{host}:{port}" for host, port in settings.servers)


def protection(settings: config.Database) -> str:
    """Describe how the connection is protected."""
    if all(host.startswith("/") for host, _ in settings.servers):
        return "over a Unix socket"
    mode = _sslmode(settings)
    return f"sslmode {mode}: {PROTECTION.get(mode, 'not verified, and perhaps not encrypted')}"


def is_exposed(settings: config.Database) -> bool:
    """Return whether metadata goes to an unverified server on another machine."""
    return (
        bool(settings.host)
        and _sslmode(settings) != VERIFIED
        and not all(_is_here(host) for host, _ in settings.servers)
    )


def concerns(settings: config.Database) -> list[Concern]:
    """Return a warning if the connection is exposed and the admin didn't explicitly choose that."""
    return [DatabaseExposed(protection=protection(settings))] if not settings.sslmode and is_exposed(settings) else []


def _sslmode(settings: config.Database) -> str:
    return settings.sslmode or os.environ.get("PGSSLMODE") or "prefer"


def _authorities(settings: config.Database) -> str | None:
    """Return the CA file that libpq should trust, or None to let libpq choose.

    The system CAs are only used for "verify-full", and only if libpq has no CA file of its own.
    """
    if settings.ca_file:
        return str(Path(settings.ca_file).expanduser())
    own = os.path.expanduser("~/.postgresql/root.crt")  # noqa: PTH111 - Path raises for a user without a home
    if settings.sslmode != VERIFIED or "PGSSLROOTCERT" in os.environ or os.access(own, os.R_OK):
        return None
    # Don't use libpq's "system" value, which looks in the path built into the OpenSSL in psycopg2's wheel.
    return ssl.get_default_verify_paths().cafile


def _is_here(host: str) -> bool:
    try:
        return host == "localhost" or host.startswith("/") or ipaddress.ip_address(host).is_loopback
    except ValueError:
        return False
