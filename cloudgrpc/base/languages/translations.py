"""Read the `.po` files for one language, and keep the usable translations."""

from __future__ import annotations

import gettext
import logging
from typing import TYPE_CHECKING

from cloudgrpc.base.languages import placeholders

if TYPE_CHECKING:
    from collections.abc import Iterable
    from pathlib import Path

    from babel.messages import Catalog, Message

log = logging.getLogger(__name__)

ENGLISH_PLURALS = "(n != 1)"


class Translations:
    """The translated messages for one language. `plural_expression` is the plural rule from the file header, in C
    syntax.
    """

    def __init__(self, files: Iterable[Path]) -> None:
        self.plural_expression = ENGLISH_PLURALS
        self.plural_index = gettext.c2py(ENGLISH_PLURALS)
        self._forms: dict[tuple[str, str], tuple[str, ...]] = {}
        for path in files:
            try:
                self._add(read(path))
            except (OSError, ValueError) as error:
                log.warning(
                    "some messages will appear in English because their translation file can't be read: %s", error
                )

    def forms(self, english: str, context: str = "") -> tuple[str, ...]:
        """Return a message's translation or plural forms, or an empty tuple if it's missing, fuzzy or invalid."""
        return self._forms.get((context, english), ())

    def text(self, english: str, context: str = "") -> str:
        forms = self.forms(english, context)
        return forms[0] if forms else english

    def plural(self, singular: str, plural: str, count: int, context: str = "") -> str:
        """Return the correct plural form of a message for `count`."""
        try:
            return self.forms(singular, context)[self.plural_index(count)]
        except IndexError, ZeroDivisionError:
            return singular if count == 1 else plural

    def _add(self, catalog: Catalog) -> None:
        self.plural_index = gettext.c2py(catalog.plural_expr)
        self.plural_expression = catalog.plural_expr
        for message in catalog:
            if message.id and not find_problem(message):
                self._forms[message_key(message)] = to_forms(message.string)


def read(path: Path) -> Catalog:
    """Parse a `.po` file. Raises: OSError, ValueError."""
    # Babel takes a while to import, and a process that only outputs English never reads these files.
    from babel.messages.pofile import PoFileError, read_po

    try:
        with path.open(encoding="utf-8-sig") as file:
            catalog = read_po(file, abort_invalid=True)
        # `c2py` only accepts arithmetic on n, so the rule is safe to evaluate both here and in the web app.
        gettext.c2py(catalog.plural_expr)
    except (PoFileError, ValueError) as error:
        raise ValueError(f"{path}: {error}") from error
    return catalog


def message_key(message: Message) -> tuple[str, str]:
    """Return a message's key: its context and its English text (the singular, if it has plural forms)."""
    return message.context or "", to_forms(message.id)[0]


def to_forms(text: str | Iterable[str] | None) -> tuple[str, ...]:
    """Return a message's ID or translation as a tuple. Babel only uses tuples for messages with plurals."""
    if text is None or isinstance(text, str):
        return (text or "",)
    return tuple(text)


def find_problem(message: Message) -> str:
    """Return why the translation of a message cannot be used, or "" if it can."""
    if message.fuzzy:
        return "is marked as fuzzy"
    english = " ".join(to_forms(message.id))
    problems = (placeholders.find_problem(form, english) for form in to_forms(message.string))
    return next(filter(None, problems), "")
