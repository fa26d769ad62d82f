"""Find the languages that have a folder in this package, and choose the best match for a user."""

from __future__ import annotations

import functools
import re
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Iterable

    import babel

    from cloudgrpc.base.languages.translations import Translations

FOLDER = Path(__file__).parent
ENGLISH = "en"

# A language code may include a script and a region. Examples: "fr", "pt_BR", "es_419", "zh_Hant_TW".
CODE_PATTERN = re.compile(r"[a-z]{2,3}(_[A-Z][a-z]{3})?(_[A-Z]{2}|_\d{3})?")


@functools.cache
def list_available() -> tuple[str, ...]:
    """Return the codes of all languages, English first."""
    names = {path.parent.name for path in FOLDER.glob("*/*.po")}
    return ENGLISH, *sorted(filter(CODE_PATTERN.fullmatch, names - {ENGLISH}))


def best_match(preferred: Iterable[str]) -> str:
    """Return the first available language among tags such as "fr-CA" or "pt_BR.UTF-8", or "" if none is.

    If there's no folder for the user's region, fall back to the base language, and then to another region's variant.
    """
    for tag in preferred:
        without_encoding = re.split(r"[.@]", tag)[0]
        wanted = re.split(r"[-_]", without_encoding.lower())
        related = [code for code in list_available() if code.partition("_")[0] == wanted[0]]
        matching = [code for code in related if set(code.lower().split("_")) <= set(wanted)]
        if related:
            return max(matching, key=len, default=related[0])
    return ""


def load(code: str) -> Translations:
    """Return the translations for a language, reading its files only once.

    An unknown code is treated as English, which has no translations.
    """
    return _load_translations(code if code in list_available() else ENGLISH)


def native_name(code: str) -> str:
    """Return a language's native name, such as "Français", or its code if Babel doesn't know it."""
    locale = get_babel_locale(code)
    if locale.language != code.partition("_")[0]:
        return code
    name = locale.display_name or code
    return name[0].upper() + name[1:]


def to_tag(code: str) -> str:
    """Convert a language code to the tag used in HTML and HTTP, such as "pt-BR"."""
    return code.replace("_", "-")


@functools.lru_cache
def get_babel_locale(code: str) -> babel.Locale:
    """Return the Babel locale used to format dates and numbers in a language.

    Falls back to English for a language that isn't in the Unicode CLDR.
    """
    # Babel takes a while to import, and most commands do not need it.
    import babel

    if code in list_available():
        for name in (code, code.partition("_")[0]):
            with suppress(babel.UnknownLocaleError):
                return babel.Locale.parse(name)
    return babel.Locale(ENGLISH)


@functools.cache
def _load_translations(code: str) -> Translations:
    from cloudgrpc.base.languages.translations import Translations

    # Load customers.po last so that its plural rule wins: a translator may never have opened the other file.
    return Translations(sorted((FOLDER / code).glob("*.po"), reverse=True))
