"""Parse a PostgreSQL database URL: postgresql://USER[:PASSWORD]@HOST[:PORT]/NAME"""

from __future__ import annotations

from dataclasses import dataclass
from urllib.parse import parse_qsl, unquote, urlsplit

from cloudgrpc.errors import UsageWrong
from cloudgrpc.languages import Message
from cloudgrpc.text.reasons import setting_fault

SCHEMES = {"postgresql", "postgres"}
SSLMODES = ("disable", "allow", "prefer", "require", "verify-ca", "verify-full")
USUAL_PORT = 5432


@dataclass(frozen=True)
class DatabaseAddress:
    # A hostname, or the folder that contains a Unix socket.
    host: str
    port: int
    name: str
    # This field and the ones below are "" if the URL omits them.
    user: str
    password: str
    sslmode: str = ""


def parse(url: str, flag: str = "--to") -> DatabaseAddress:
    """Split the URL into its parts. `flag` is the command-line option to mention in error messages.

    Raises: UsageWrong, which never includes the URL because it may contain a password.
    """
    try:
        parts = urlsplit(url)
        port = parts.port
    except ValueError as error:
        raise _wrong(flag, str(error)) from error
    if parts.scheme not in SCHEMES:
        raise _wrong(flag, Message("must start with postgresql://, as in postgresql://USER@HOST:PORT/NAME"))
    more = dict(parse_qsl(parts.query, keep_blank_values=True))
    if unknown := sorted(set(more) - {"host", "port", "sslmode"}):
        # The gateway will connect using its settings file, which has no fields for other options.
        raise _wrong(
            flag, f"{unknown[0]} isn't supported; set other libpq options with environment variables, such as PGSSLCERT"
        )
    if "sslmode" in more and more["sslmode"] not in SSLMODES:
        raise _wrong(flag, f"sslmode must be one of {', '.join(SSLMODES)}")
    if parts.fragment:
        raise _wrong(flag, "contains #, which must be encoded as %23")
    host = more.get("host") or parts.hostname or ""
    name = unquote(parts.path.removeprefix("/"))
    if not host:
        raise _wrong(flag, "is missing a host; for a Unix socket, add ?host=/its/folder")
    if not name or "/" in name:
        raise _wrong(flag, "must end with the database name, as in postgresql://USER@HOST:PORT/NAME")
    if "port" in more and not (more["port"].isascii() and more["port"].isdigit() and 0 < int(more["port"]) < 1 << 16):
        raise _wrong(flag, "has an invalid port")
    port = int(more["port"]) if "port" in more else port
    return DatabaseAddress(
        host,
        port or USUAL_PORT,
        name,
        unquote(parts.username or ""),
        unquote(parts.password or ""),
        more.get("sslmode", ""),
    )


def _wrong(flag: str, reason: str) -> UsageWrong:
    return UsageWrong(reason=setting_fault(flag, reason))
