"""Generate the man page: each command's help, followed by the environment variables and files.

argparse-manpage isn't used because it has no wheel, and our installers only accept wheels. It also drops the
subcommands' examples, and lets roff swallow any line that starts with a dot or a quote.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from cloudgrpc import __version__
from cloudgrpc.config import PREFIX, VARIABLE_ALIASES

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping
    from datetime import date

    from cloudgrpc.cli.about.command_tree import CommandNode

ENVIRONMENT = {
    "CLOUDGRPC_CONFIG": "Path to the settings file. Same as --config.",
    "CLOUDGRPC_KEY": "Access key for the shell to use instead of signing in.",
    "CLOUDGRPC_DEDUPLICATE": "Set to 0 to upload a file even if the same content is already in your drive.",
    "CLOUDGRPC_DIRECT": "Set to 0 to send all transfers through the gateway.",
    "CLOUDGRPC_RETRY_S": (
        "Seconds to wait for a dropped connection to come back (default: 300, or no limit in a terminal)."
    ),
    "CLOUDGRPC_KEY_FILE": "Path to a file that contains an access key. Same as --key-file.",
    f"{PREFIX}SECTION_KEY": (
        "Overrides one setting in the settings file, for example CLOUDGRPC_GATEWAY_PORT=50052. To read a secret from a "
        "file, add _FILE to the variable name and set it to the file's path."
    ),
    "NO_COLOR": "If set, disables coloured output.",
    "XDG_CONFIG_HOME": "Folder for the shell's own files (default: ~/.config).",
    "XDG_STATE_HOME": "Folder for the files that sync replaces or deletes (default: ~/.local/state).",
    **{name: f"Same as [{section}] {key}." for name, (section, key) in VARIABLE_ALIASES.items()},
}
FILES = {
    "config.toml": "Settings file, read from the current folder. To list all settings, run: cloudgrpc config",
    ".env": (
        "Environment variables, read from the current folder. Variables already set in the environment take precedence."
    ),
    "cloudgrpc-data/": "Default data folder. Use --data-dir to change it.",
    "cloudgrpc-data/metadata.sqlite3": "Metadata database, unless you use PostgreSQL.",
    "cloudgrpc-data/secrets/": (
        "Secrets that authenticate the gateway, nodes and admins, and the key that encrypts files. Back them up with: "
        "cloudgrpc secrets backup FILE"
    ),
    "cloudgrpc-data/certs/": "Certificates and their keys, if you use TLS.",
    "cloudgrpc-data/node_storage_ID/": "Chunks stored by a storage node.",
    "~/.config/cloudgrpc/": "Shell sessions, the list of gateways that use TLS, and command history.",
}
SEE_ALSO = "The full manual is in the docs folder of CloudGrpc's source code. Start with docs/README.md."

HELP_WIDTH = 78
# roff would replace these characters with typographic ones, which breaks commands that are copied from the page.
ESCAPES = {"\\": r"\e", "-": r"\-", "'": r"\(aq", "`": r"\(ga", "~": r"\(ti", "^": r"\(ha", '"': r"\(dq"}


def render_page(root: CommandNode, build_date: date) -> str:
    """Return the man page as roff source. `build_date` is the date shown in the footer."""
    lines = [
        f'.TH CLOUDGRPC 1 "{build_date.isoformat()}" "CloudGrpc {__version__}" "CloudGrpc"',
        *(".SH NAME", r"cloudgrpc \- self\-hosted cloud storage"),
        *(".SH DESCRIPTION", *_format_help(root)),
        *_format_commands(root),
        *(".SH ENVIRONMENT", *_format_entries(ENVIRONMENT)),
        *(".SH FILES", *_format_entries(FILES)),
        *('.SH "SEE ALSO"', _escape(SEE_ALSO)),
    ]
    return "\n".join(lines) + "\n"


def _format_commands(root: CommandNode) -> Iterator[str]:
    for command in root.walk():
        # The subcommands of `pay` only appear once, under `cloudgrpc pay`.
        if command.path and command.path[:2] != ("shell", "pay"):
            yield f'.SH "{_escape(" ".join(["cloudgrpc", *command.path]))}"'
            yield from _format_help(command)


def _format_help(command: CommandNode) -> list[str]:
    parser = command.parser
    parser.formatter_class = partial(parser.formatter_class, width=HELP_WIDTH)  # type: ignore[call-arg]
    parser.color = False
    # Descriptions are already wrapped for an 80-column terminal, which leaves no room for man's usual indentation.
    return [".nf", ".in 1n", *map(_escape, parser.format_help().splitlines()), ".in", ".fi"]


def _format_entries(descriptions: Mapping[str, str]) -> Iterator[str]:
    for name, description in descriptions.items():
        yield from (".TP", rf"\fB{_escape(name)}\fR", _escape(description))


def _escape(line: str) -> str:
    escaped = (ESCAPES.get(char, char) if char.isascii() else rf"\[u{ord(char):04X}]" for char in line)
    # The zero-width character stops a line that starts with a dot from being read as a request.
    return r"\&" + "".join(escaped)
