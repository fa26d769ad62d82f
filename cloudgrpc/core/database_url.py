"""Parse a PostgreSQL database URL: postgresql://USER[:PASSWORD]@HOST[:PORT]/NAME"""

from __future__ import annotations

from dataclasses import dataclass
from urllib.parse import parse_qsl, unquote, urlsplit

from cloudgrpc.base.languages import TranslatableText
from cloudgrpc.base.text.invisible_characters import trim
from cloudgrpc.base.text.reasons import format_setting_error
from cloudgrpc.errors import UsageWrong

SCHEMES = {"postgresql", "postgres"}
SSLMODES = ("disable", "allow", "prefer", "require", "verify-ca", "verify-full")
DEFAULT_PORT = 5432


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
        parts = urlsplit(trim(url))
        port = parts.port
    except ValueError as error:
        raise _make_usage_error(flag, str(error)) from error
    if parts.scheme not in SCHEMES:
        raise _make_usage_error(
            flag, TranslatableText("must start with postgresql://, as in postgresql://USER@HOST:PORT/NAME")
        )
    options = dict(parse_qsl(parts.query, keep_blank_values=True))
    if unknown := sorted(set(options) - {"host", "port", "sslmode"}):
        # The gateway will connect using its settings file, which has no fields for other options.
        raise _make_usage_error(
            flag, f"{unknown[0]} isn't supported; set other libpq options with environment variables, such as PGSSLCERT"
        )
    if "sslmode" in options and options["sslmode"] not in SSLMODES:
        raise _make_usage_error(flag, f"sslmode must be one of {', '.join(SSLMODES)}")
    if parts.fragment:
        raise _make_usage_error(flag, "contains #, which must be encoded as %23")
    host = options.get("host") or parts.hostname or ""
    name = unquote(parts.path.removeprefix("/"))
    if not host:
        raise _make_usage_error(flag, "is missing a host; for a Unix socket, add ?host=/its/folder")
    if not name or "/" in name:
        raise _make_usage_error(flag, "must end with the database name, as in postgresql://USER@HOST:PORT/NAME")
    if "port" in options and not (
        options["port"].isascii() and options["port"].isdigit() and 0 < int(options["port"]) < 1 << 16
    ):
        raise _make_usage_error(flag, "has an invalid port")
    port = int(options["port"]) if "port" in options else port
    return DatabaseAddress(
        host,
        port or DEFAULT_PORT,
        name,
        unquote(parts.username or ""),
        unquote(parts.password or ""),
        options.get("sslmode", ""),
    )


def _make_usage_error(flag: str, reason: str) -> UsageWrong:
    return UsageWrong(reason=format_setting_error(flag, reason))
