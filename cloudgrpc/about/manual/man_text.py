"""Generate the man page: all subcommands and their options, settings, exit codes, files and examples."""

from __future__ import annotations

import re
from itertools import chain
from typing import TYPE_CHECKING, Any

from cloudgrpc import __version__, config
from cloudgrpc.about.manual import roff
from cloudgrpc.about.manual.roff import (
    bold,
    entry,
    escape,
    format_example,
    format_paragraphs,
    format_sentence,
    format_title,
    italic,
)
from cloudgrpc.config import PREFIX, SECRET_KEYS, VARIABLE_ALIASES

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator
    from datetime import date

    from cloudgrpc.about.command_tree import CommandArgument, CommandNode, CommandOption

PROG = "cloudgrpc"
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
}
FILES = {
    "config.toml": "Settings file, read from the current folder.",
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
EXAMPLES = """\
cloudgrpc demo-cluster
cloudgrpc shell enroll you@example.com "Your Name"
cloudgrpc shell upload -r holidays
cloudgrpc admin --status
cloudgrpc doctor
"""
SEE_ALSO = "The full manual is in the docs folder of CloudGrpc's source code. Start with docs/README.md."


def render_page(root: CommandNode, build_date: date) -> str:
    """Return the man page as roff source. `build_date` is the date shown in the footer."""
    shared = _find_global_options(root)
    roles = (line for role in root.words for line in _render_role(role, shared))
    lines = chain(
        _render_header(root, build_date),
        _format_section("GLOBAL OPTIONS", _format_options(shared)),
        _format_section("ROLES", roles),
        _format_section("SHELL COMMANDS", _format_shell_commands(root)),
        _format_section("SETTINGS", _format_settings()),
        _format_section("EXIT STATUS", _exit_codes(root)),
        _format_section("ENVIRONMENT", _format_environment()),
        _format_section(
            "FILES", (line for name, description in FILES.items() for line in entry(italic(name), description))
        ),
        _format_section("EXAMPLES", format_example(EXAMPLES)),
        _format_section("SEE ALSO", format_paragraphs(SEE_ALSO)),
    )
    return roff.join_lines(lines)


def _render_header(root: CommandNode, build_date: date) -> Iterator[str]:
    """Yield the title line and the NAME, SYNOPSIS and DESCRIPTION sections, with a usage line for each role."""
    description = (root.parser.description or "").strip()
    yield f'.TH CLOUDGRPC 1 "{build_date.isoformat()}" "CloudGrpc {__version__}" "CloudGrpc"'
    yield from (".SH NAME", rf"cloudgrpc \- {escape(description.splitlines()[0].rstrip('.'))}")
    yield ".SH SYNOPSIS"
    for number, role in enumerate(root.words):
        yield from ((".br",) if number else ())
        yield _format_usage(role)
    yield from (".SH DESCRIPTION", *format_paragraphs(description))
    yield from format_paragraphs("The first argument selects which role to run. Add --help to any command for details.")


def _format_section(name: str, lines: Iterable[str]) -> Iterator[str]:
    yield format_title("SH", name)
    yield from lines


def _find_global_options(root: CommandNode) -> list[CommandOption]:
    return [option for option in root.words[0].options if all(option in role.options for role in root.words)]


def _render_role(role: CommandNode, shared: list[CommandOption]) -> Iterator[str]:
    """Yield the section for a role (a top-level command such as `gateway` or `admin`) and its subcommands.

    `shared` contains the options common to all roles. The man page lists those only once, so they're omitted here.
    """
    yield format_title("SS", f"{PROG} {role.name}")
    yield _format_usage(role)
    yield from _render_description(role)
    yield from _format_options([option for option in role.options if option not in shared])
    yield from _format_epilog(role)
    if role.name == "shell":
        yield from format_paragraphs("The commands are listed under SHELL COMMANDS.")
    else:
        for child in role.words:
            yield from _render_subcommand(child, shared)


def _render_subcommand(command: CommandNode, shared: list[CommandOption]) -> Iterator[str]:
    """Yield the sections for a subcommand and all subcommands below it.

    `shared` contains the options common to all roles, which the man page lists only once. A command that only groups
    other subcommands doesn't get its own section.
    """
    if not command.words or command.arguments or any(option not in shared for option in command.options):
        yield from (".PP", _format_usage(command), ".RS 4")
        yield from _render_description(command)
        yield from _format_options([option for option in command.options if option not in shared])
        yield from _format_epilog(command)
        yield ".RE"
    for child in command.words:
        yield from _render_subcommand(child, shared)


def _format_shell_commands(root: CommandNode) -> Iterator[str]:
    """Yield a section for each `cloudgrpc shell` command, with its usage as typed at the shell prompt."""
    (shell,) = (node for node in root.words if node.name == "shell")
    for command in shell.words:
        yield format_title("SS", command.name)
        # Describe the subcommands of `pay` only once, under `cloudgrpc pay`.
        for node in [command] if command.name == "pay" else command.walk():
            yield from (".PP", _format_usage(node, from_word=1), ".RS 4")
            yield from _render_description(node)
            yield from _format_options(node.options)
            yield from _format_epilog(node)
            yield ".RE"


def _render_description(command: CommandNode) -> Iterator[str]:
    yield from format_paragraphs(command.parser.description or format_sentence(command.meaning))
    # Skip arguments that have no help text, because the description explains them.
    for argument in command.arguments:
        if argument.meaning:
            yield from entry(italic(argument.metavar), format_sentence(argument.meaning))


def _format_epilog(command: CommandNode) -> Iterator[str]:
    """Yield the parser's epilog, which mostly contains examples."""
    text = command.parser.epilog or ""
    yield from format_paragraphs(f"{text[:1].upper()}{text[1:]}") if text else ()


def _format_usage(command: CommandNode, from_word: int = 0) -> str:
    """Return a subcommand's usage line.

    `from_word` is the index of the first path word to show, where 0 also shows "cloudgrpc". At the shell prompt,
    commands are typed without `cloudgrpc shell`, so 1 omits both words.
    """
    path = command.path if from_word else (PROG, *command.path)
    parts = [bold(" ".join(path[from_word:]))]
    if any("--help" not in option.names for option in command.options):
        parts.append(r"[\fIOPTION\fR ...]")
    if command.words:
        placeholders = {"shell": "[COMMAND ...]", "admin": "[SUBCOMMAND ...]"}
        parts.append(italic(placeholders.get(command.path[-1] if len(command.path) == 1 else "", "SUBCOMMAND ...")))
    return " ".join([*parts, *map(_format_argument, command.arguments)])


def _format_argument(argument: CommandArgument) -> str:
    text = italic(argument.metavar) + (" ..." if argument.is_many else "")
    return f"[{text}]" if argument.may_lack else text


def _format_options(options: Iterable[CommandOption]) -> Iterator[str]:
    for option in options:
        if "--help" in option.names:
            continue
        names = ", ".join(map(bold, option.names))
        value = italic(option.metavar) if option.metavar else ""
        yield from entry(
            f"{names} {f'[{value}]' if option.may_lack else value}".rstrip(), format_sentence(option.meaning)
        )


def _format_settings() -> Iterator[str]:
    """Yield the settings reference: each section of the file with its description, keys and defaults."""
    yield from format_paragraphs(
        "The settings file is in TOML format. Its sections, keys and defaults are listed below. Run cloudgrpc config "
        "for a description of each one. Keys marked with * can be read from a file: add _file to the key name and set "
        "it to the file's path."
    )
    for section, kind in config.sections().items():
        keys = [
            f"{key}{'*' if (section, key) in SECRET_KEYS else ''} = {_format_default(kind(), key)}"
            for key in _keys(kind)
        ]
        yield from (".PP", f"{bold(f'[{section}]')} {escape(kind.__doc__ or '')}", *format_example("\n".join(keys)))


def _keys(kind: type[Any]) -> tuple[str, ...]:
    return tuple(kind.__struct_fields__)


def _format_default(section: object, key: str) -> str:
    """Format a setting's default for the man page, mostly as TOML. Storage tiers are shown by ID only."""
    value = getattr(section, key)
    match value:
        case bool():
            return str(value).lower()
        case str():
            return f'"{value}"'
        case tuple() if value and not isinstance(value[0], str):
            return "[" + ", ".join(item.tier_id for item in value) + "]"
        case tuple():
            return "[" + ", ".join(f'"{item}"' for item in value) + "]"
        case _:
            return f"{value:g}" if isinstance(value, float) else str(value)


def _exit_codes(root: CommandNode) -> Iterator[str]:
    for code, description in re.findall(r"(?:^|  ) *(\d+) (.+?)(?=  |$)", root.parser.epilog or "", re.MULTILINE):
        yield from entry(bold(code), format_sentence(description))


def _format_environment() -> Iterator[str]:
    for name, description in ENVIRONMENT.items():
        yield from entry(bold(name), description)
    for name, (section, key) in VARIABLE_ALIASES.items():
        yield from entry(bold(name), f"Same as [{section}] {key}.")
