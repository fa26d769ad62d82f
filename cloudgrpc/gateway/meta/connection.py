"""Convert the PostgreSQL settings to libpq parameters, and describe how secure the connection is."""

from __future__ import annotations

import functools
import ipaddress
import os
import re
import socket
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any

import psycopg2.extensions

from cloudgrpc.base.languages import Phrase, TranslatableText
from cloudgrpc.common.network import system_cas
from cloudgrpc.config.settings import is_private_name
from cloudgrpc.core.monitoring.admin_warnings import AdminWarning, DatabaseExposed

if TYPE_CHECKING:
    from cloudgrpc import config

VERIFY_FULL = "verify-full"
SSLMODE_DESCRIPTIONS = {
    "disable": TranslatableText("not encrypted"),
    "require": TranslatableText("encrypted, but the server isn't verified"),
    "verify-ca": TranslatableText("encrypted, but the server's hostname isn't verified"),
    VERIFY_FULL: TranslatableText("encrypted and verified"),
}
# These make the server close the sessions of an unreachable machine after 30 s instead of two hours. They're set with
# SQL because connection poolers reject libpq's `options`.
SERVER_KEEPALIVES = (
    "SET tcp_keepalives_idle = 15; SET tcp_keepalives_interval = 5; SET tcp_keepalives_count = 3;"
    " SET tcp_user_timeout = 30000"
)
# Errors that won't go away by waiting. Connection failures have no error code, so we match the text. That works because
# neither PgBouncer nor the libpq in psycopg2's wheel translates its messages.
MISCONFIGURATION_ERRORS = re.compile(
    "no password|certificate|SSL was required|authentication failed|no such (database|user)"
)

# libpq puts two spaces between a server error's severity and its text.
SERVER_MESSAGE = re.compile(r"\S ?:  (.*)")

# These errors also quote a name, but are temporary. If the server reports them in another language, startup fails with
# the server's message.
TRANSIENT_ERRORS = re.compile("too many connections|not currently accepting")

FULL_ERRORS = re.compile("too many (connections|clients)|connection slots are reserved|no more connections allowed")


class PostgresConnection(psycopg2.extensions.connection):
    """A connection that raises readable errors even if the server doesn't respond in UTF-8, as on Windows."""

    def __init__(self, *args: Any) -> None:
        try:
            super().__init__(*args)
        except UnicodeDecodeError as error:
            raise psycopg2.OperationalError(error.object.decode("cp1252", errors="replace")) from None


def is_pooled(conn: psycopg2.extensions.connection) -> bool:
    """Return whether the connection goes through a pooler, which reports a made-up backend process ID."""
    with conn.cursor() as cursor:
        cursor.execute("SELECT pg_backend_pid()")
        return cursor.fetchone() != (conn.info.backend_pid,)


def build_parameters(settings: config.Database, program: str) -> dict[str, Any]:
    """Return the PostgreSQL connection parameters. `program` appears in the server's list of connections."""
    servers = settings.servers
    # For parameters that are None, libpq falls back to its own environment variables.
    return {
        **format_hosts_and_ports(servers),
        "user": settings.user,
        "password": settings.password or None,
        "sslmode": _sslmode(settings),
        "sslrootcert": _find_ca_file(settings),
        "target_session_attrs": settings.target_session_attrs or ("read-write" if len(servers) > 1 else None),
        "connect_timeout": 5,
        # Without these settings, it would take a running query 15 minutes to notice that the server is gone, and an
        # idle connection two hours.
        "keepalives_idle": 5,
        "keepalives_interval": 5,
        "keepalives_count": 2,
        "tcp_user_timeout": 15_000,  # milliseconds
        "application_name": f"cloudgrpc {program}",
        "connection_factory": PostgresConnection,
    }


def format_hosts_and_ports(servers: list[tuple[str, int]]) -> dict[str, str]:
    return {"host": ",".join(host for host, _ in servers), "port": ",".join(str(port) for _, port in servers)}


def is_misconfigured(reason: str, settings: config.Database) -> bool:
    """Return whether a connection failed because of an incorrect password, name or certificate.

    In every language, a server that rejects a user or database quotes its name. A server that's starting up or full
    doesn't.
    """
    server_message = SERVER_MESSAGE.search(reason)
    quoted = rf"[^\w\s]\s?({re.escape(settings.user)}|{re.escape(settings.name)})\s?[^\w\s]"
    is_rejected = (
        server_message and re.search(quoted, server_message[1]) and not TRANSIENT_ERRORS.search(server_message[1])
    )
    return bool(is_rejected or MISCONFIGURATION_ERRORS.search(reason))


def is_full(reason: str) -> bool:
    """Return whether a connection failed because the server has none left. Only English messages are recognised."""
    return bool(FULL_ERRORS.search(reason))


def find_rejection(reason: str) -> str:
    """Return the server's own message if it rejected a connection, or "" if it didn't respond."""
    server_message = SERVER_MESSAGE.search(reason)
    return server_message[1] if server_message else ""


def format_addresses(settings: config.Database) -> str:
    return ", ".join(f"{host}:{port}" for host, port in settings.servers)


def describe_security(settings: config.Database) -> str:
    """Describe how the connection is protected."""
    if all(host.startswith("/") for host, _ in settings.servers):
        return TranslatableText("over a Unix socket")
    mode = _sslmode(settings)
    description = SSLMODE_DESCRIPTIONS.get(mode, TranslatableText("not verified, and perhaps not encrypted"))
    return Phrase("sslmode {mode}: {description}", mode=mode, description=description)


def is_exposed(settings: config.Database) -> bool:
    """Return whether metadata goes to an unverified server on another machine."""
    return (
        bool(settings.host)
        and _sslmode(settings) != VERIFY_FULL
        and not all(_is_local(host) for host, _ in settings.servers)
    )


def get_warnings(settings: config.Database) -> list[AdminWarning]:
    """Return a warning if the connection is exposed and the admin didn't explicitly choose that."""
    return (
        [DatabaseExposed(protection=describe_security(settings))]
        if not settings.sslmode and is_exposed(settings)
        else []
    )


def _sslmode(settings: config.Database) -> str:
    if chosen := settings.sslmode or os.environ.get("PGSSLMODE"):
        return chosen
    return VERIFY_FULL if any(_is_public(host) for host, _ in settings.servers) else "prefer"


# Cached, so that the status describes the mode that the pool's connections use, and never waits for DNS.
@functools.cache
def _is_public(host: str) -> bool:
    """Return whether a server's address is on the internet. A domain that can't be resolved counts as public."""
    if _is_local(host):
        return False
    with suppress(ValueError):
        return ipaddress.ip_address(host).is_global
    if is_private_name(host.lower()):
        return False
    try:
        addresses = socket.getaddrinfo(host, None, type=socket.SOCK_STREAM)
    except OSError, UnicodeError:
        return True
    return any(ipaddress.ip_address(address[0]).is_global for *_, address in addresses)


def _find_ca_file(settings: config.Database) -> str | None:
    """Return the CA file that libpq should trust, or None to let libpq choose.

    The system CAs are only used for "verify-full", and only if libpq has no CA file of its own.
    """
    if settings.ca_file:
        return str(Path(settings.ca_file).expanduser())
    if os.name == "nt":
        libpq_ca_file = os.path.expandvars(r"%APPDATA%\postgresql\root.crt")
    else:
        libpq_ca_file = os.path.expanduser("~/.postgresql/root.crt")  # noqa: PTH111 - Path raises without a home
    if _sslmode(settings) != VERIFY_FULL or "PGSSLROOTCERT" in os.environ or os.access(libpq_ca_file, os.R_OK):
        return None
    # Don't use libpq's "system" value, which looks in the path built into the OpenSSL in psycopg2's wheel.
    return system_cas.find_ca_file()


def _is_local(host: str) -> bool:
    try:
        return host == "localhost" or host.startswith("/") or ipaddress.ip_address(host).is_loopback
    except ValueError:
        return False
