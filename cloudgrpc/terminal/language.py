"""Show the setup and diagnostic commands in the admin's language.

A process has a single user, so it has a single language, which the command-line program selects at startup. All other
commands use English. The translations are in the catalogues in `cloudgrpc.languages`.
"""

from __future__ import annotations

import argparse
import functools
import os
import re
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING

from cloudgrpc import languages
from cloudgrpc.core.accounts.locales import Locale
from cloudgrpc.core.units import format_size
from cloudgrpc.languages import ENGLISH
from cloudgrpc.languages.folders import conventions

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from cloudgrpc.catalogue import Entry

TRANSLATED_SUBCOMMANDS = frozenset({("secrets", "code"), ("secrets", "confirm"), ("admin", "import")})
TRANSLATED_ROLES = frozenset({"setup", "upgrade", "uninstall", "move", "export", "doctor"})

# As in GNU gettext, the first of these variables that is set wins.
VARIABLES = ("LANGUAGE", "LC_ALL", "LC_MESSAGES", "LANG")

# Where Debian and Ubuntu store the system language. It's used if sudo, cron or systemd didn't pass on any of the
# variables.
SYSTEM_DEFAULT = Path("/etc/default/locale")
ASSIGNMENT = re.compile(r"""^\s*(?:export\s+)?(\w+)=["']?([^"'\s]*)""", re.MULTILINE)

_reader = Locale(ENGLISH)


def tr(english: str, /, *, context: str = "", **facts: object) -> str:
    """Translate a message into the selected language. Call this at the point of use, never at import time."""
    return _reader.tr(english, context=context, **facts)


def trn(singular: str, plural: str, n: int, /, *, context: str = "", **facts: object) -> str:
    """Translate a message like `tr`, choosing the plural form for the number in {n}."""
    return _reader.trn(singular, plural, n, context=context, **facts)


def say(what: object) -> str:
    """Translate an error, a warning, or a reason that a lower layer has marked for translation."""
    return _reader.say(what)


def advice_of(entry: Entry) -> str:
    return _reader.advice(entry)


def listed(names: Sequence[str]) -> str:
    """Format names as a list, such as "a and b"."""
    from babel.lists import format_list

    return format_list(names, locale=conventions(_reader.language))


def reader() -> Locale:
    """Return the selected locale, for formatting sizes and numbers."""
    return _reader


def size_words(size_bytes: int) -> str:
    """Format a size, such as "1.5 GB" or "1,5 Go"."""
    return format_size(size_bytes) if _reader.language == ENGLISH else _reader.size(size_bytes)


@functools.cache
def preload() -> None:
    """Load all languages now, before the program's files are deleted or become unreadable to this process."""
    for code in languages.available():
        languages.load(code)
        # Babel loads its modules and locale data on first use.
        Locale(code).number(0)
        Locale(code).day(0)


def select(language: str) -> None:
    global _reader  # noqa: PLW0603 - the process has one language, as it has one terminal
    _reader = Locale(language)


def for_child() -> dict[str, str]:
    """Return the environment variable that passes the language to a child process.

    Unlike --language, it doesn't break older releases.
    """
    return {"LANGUAGE": _reader.language}


def of_command(argv: Sequence[str]) -> str:
    """Return the language for a command line. This runs before parsing, because --help is translated too."""
    words = argv[1:] if argv and argv[0] == "help" else argv
    # Flags may appear between a role and its subcommand.
    has_subcommand = any((words[0], word) in TRANSLATED_SUBCOMMANDS for word in words[1:])
    if not words or not (words[0] in TRANSLATED_ROLES or has_subcommand):
        return ENGLISH
    parser = argparse.ArgumentParser(add_help=False, exit_on_error=False)
    add_flag(parser)
    # The role's own parser reports invalid values.
    with suppress(argparse.ArgumentError):
        if requested := parser.parse_known_args(words)[0].language:
            return str(requested)
    return of_system(os.environ)


def of_system(environment: Mapping[str, str], default_file: Path = SYSTEM_DEFAULT) -> str:
    """Return the language from the environment or the system default, or English if it has no catalogue."""
    locales = _locales_in(environment)
    if not locales:
        with suppress(OSError):
            assignments = ASSIGNMENT.findall(default_file.read_text(encoding="utf-8", errors="replace"))
            locales = _locales_in(dict(assignments))
    # LANGUAGE may list several locales in order of preference, as in "wo_SN:fr_FR:en".
    return languages.best(locales.split(":")) or ENGLISH


def add_flag(parser: argparse.ArgumentParser) -> None:
    words = tr("language for prompts and messages (default: system language)")
    parser.add_argument("--language", choices=languages.available(), help=words)


def _locales_in(variables: Mapping[str, str]) -> str:
    return next((variables[name] for name in VARIABLES if variables.get(name)), "")
