"""Declare which settings the client commands use.

Clients run in any folder, where config.toml, .env and variables such as DB_PORT may belong to another project. A
setting that isn't listed here has its default value in a client.
"""

from __future__ import annotations

from msgspec import Struct


class ClientScope(Struct, frozen=True):
    """The settings that a client reads: whole `sections`, and single `keys` as (section, key)."""

    sections: frozenset[str]
    keys: frozenset[tuple[str, str]]

    def includes(self, section: str, key: str) -> bool:
        return section in self.sections or (section, key) in self.keys


# Every mistake in [gateway] or [tls] is reported, because ignoring one could send files to the wrong server.
SHELL = ClientScope(
    frozenset({"gateway", "tls"}),
    frozenset({("data", "folder"), ("cluster", "allow_plaintext"), ("logging", "level")}),
)
ADMIN = ClientScope(SHELL.sections, SHELL.keys | {("admin", "key"), ("admin", "key_file")})
