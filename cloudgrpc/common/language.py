"""Show the setup and diagnostic commands in the admin's language.

A process has a single user, so it has a single language, which the command-line program selects at startup. All other
commands use English. The translations are in the catalogues in `cloudgrpc.base.languages`.
"""

from __future__ import annotations

import argparse
import functools
import os
import re
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING

from cloudgrpc.base import languages
from cloudgrpc.base.languages import ENGLISH
from cloudgrpc.base.languages.folders import get_babel_locale
from cloudgrpc.core.accounts.locales import Locale
from cloudgrpc.core.units import format_size

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from cloudgrpc.base.catalogue import Entry

TRANSLATED_SUBCOMMANDS = frozenset({("secrets", "code"), ("secrets", "confirm"), ("admin", "import")})
TRANSLATED_ROLES = frozenset({"serve", "setup", "upgrade", "uninstall", "move", "export", "doctor"})

# As in GNU gettext, the first of these variables that is set wins.
LOCALE_VARIABLES = ("LANGUAGE", "LC_ALL", "LC_MESSAGES", "LANG")

# Where Debian and Ubuntu store the system language. It's used if sudo, cron or systemd didn't pass on any of the
# variables.
SYSTEM_LOCALE_FILE = Path("/etc/default/locale")
ASSIGNMENT = re.compile(r"""^\s*(?:export\s+)?(\w+)=["']?([^"'\s]*)""", re.MULTILINE)

_current_locale = Locale(ENGLISH)


def tr(english: str, /, *, context: str = "", **facts: object) -> str:
    """Translate a message into the selected language. Call this at the point of use, never at import time."""
    return _current_locale.tr(english, context=context, **facts)


def trn(singular: str, plural: str, n: int, /, *, context: str = "", **facts: object) -> str:
    """Translate a message like `tr`, choosing the plural form for the number in {n}."""
    return _current_locale.trn(singular, plural, n, context=context, **facts)


def translate(what: object) -> str:
    """Translate an error, a warning, or a reason that a lower layer has marked for translation."""
    return _current_locale.say(what)


def translate_advice(entry: Entry) -> str:
    return _current_locale.advice(entry)


def format_name_list(names: Sequence[str]) -> str:
    """Format names as a list, such as "a and b"."""
    from babel.lists import format_list

    return format_list(names, locale=get_babel_locale(_current_locale.language))


def current_locale() -> Locale:
    """Return the selected locale, for formatting sizes and numbers."""
    return _current_locale


def size_words(size_bytes: int) -> str:
    """Format a size, such as "1.5 GB" or "1,5 Go"."""
    return format_size(size_bytes) if _current_locale.language == ENGLISH else _current_locale.size(size_bytes)


@functools.cache
def preload() -> None:
    """Load all languages now, before the program's files are deleted or become unreadable to this process."""
    for code in languages.list_available():
        languages.load(code)
        # Babel loads its modules and locale data on first use.
        Locale(code).number(0)
        Locale(code).day(0)


def select(language: str) -> None:
    global _current_locale  # noqa: PLW0603 - the process has one language, as it has one terminal
    _current_locale = Locale(language)


def child_environment() -> dict[str, str]:
    """Return the environment variable that passes the language to a child process."""
    return {"LANGUAGE": _current_locale.language}


def detect_command_language(argv: Sequence[str]) -> str:
    """Return the language for a command line. This runs before parsing, because --help is translated too."""
    args = argv[1:] if argv and argv[0] == "help" else argv
    # Flags may appear between a role and its subcommand.
    has_subcommand = any((args[0], arg) in TRANSLATED_SUBCOMMANDS for arg in args[1:])
    if not args or not (args[0] in TRANSLATED_ROLES or has_subcommand):
        return ENGLISH
    parser = argparse.ArgumentParser(add_help=False, exit_on_error=False)
    add_flag(parser)
    # The role's own parser reports invalid values.
    with suppress(argparse.ArgumentError):
        if requested := parser.parse_known_args(args)[0].language:
            return str(requested)
    return detect_system_language(os.environ)


def detect_system_language(environment: Mapping[str, str], default_file: Path = SYSTEM_LOCALE_FILE) -> str:
    """Return the language from the environment or the system default, or English if it has no catalogue."""
    locales = _get_locales(environment)
    if not locales:
        with suppress(OSError):
            assignments = ASSIGNMENT.findall(default_file.read_text(encoding="utf-8", errors="replace"))
            locales = _get_locales(dict(assignments))
    # LANGUAGE may list several locales in order of preference, as in "wo_SN:fr_FR:en".
    return languages.best_match(locales.split(":")) or ENGLISH


def add_flag(parser: argparse.ArgumentParser) -> None:
    help_text = tr("language for prompts and messages (default: system language)")
    parser.add_argument("--language", choices=languages.list_available(), help=help_text)


def _get_locales(variables: Mapping[str, str]) -> str:
    return next((variables[name] for name in LOCALE_VARIABLES if variables.get(name)), "")
