"""Parse the URL of a server, wherever the admin enters it: in a flag, an answer, a variable or the settings file."""

from __future__ import annotations

import re
from typing import NamedTuple

from cloudgrpc.base.text.invisible_characters import trim

DEFAULT_PORTS = {"http": 80, "https": 443}

_SERVER_URL = re.compile(r"(?:(https?)://)?(\[[0-9a-f:.]+(?:%[\w.-]+)?\]|[^\s/\\?#@:\[\]]+)(?::([0-9]{0,5}))?/*")
_ASCII_HOST = re.compile(r"([a-z0-9](?:[a-z0-9.-]{0,251}[a-z0-9])?)\.?")


class ServerUrl(NamedTuple):
    """A URL without a path, in lower case. A missing scheme is "", and a missing port is None."""

    scheme: str
    # An IPv6 address has no brackets here.
    host: str
    port: int | None

    @property
    def ascii_host(self) -> str:
        """The host without a final dot if it's a plain hostname or an IPv4 address, or else ""."""
        match = _ASCII_HOST.fullmatch(self.host)
        return match[1] if match else ""

    def format_host_port(self, scheme: str) -> str:
        """Return `ascii_host`, with the port unless it's the default for `scheme`."""
        return self.ascii_host if self.port in {None, DEFAULT_PORTS[scheme]} else f"{self.ascii_host}:{self.port}"


def parse_server_url(text: str) -> ServerUrl | None:
    """Parse [SCHEME://]HOST[:PORT], ignoring case, surrounding whitespace and final slashes. None if it's invalid."""
    match = _SERVER_URL.fullmatch(trim(text).lower())
    if match is None:
        return None
    port = int(match[3]) if match[3] else None
    if port is not None and not 0 < port <= 65535:
        return None
    return ServerUrl(match[1] or "", match[2].strip("[]"), port)


def clean_server_url(text: str) -> str:
    """Return a pasted server URL without surrounding whitespace, capitals in its scheme, or repeated final slashes.

    The host and port keep their spelling, because the redirect URI registered with a sign-in provider contains them.
    """
    trimmed = trim(text)
    url = parse_server_url(trimmed)
    if url is None:
        return trimmed
    return url.scheme + re.sub(r"/+$", "/", trimmed[len(url.scheme) :])
