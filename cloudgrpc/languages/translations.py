"""Read the `.po` files of one language, and keep the translations that can be used."""

from __future__ import annotations

import gettext
import logging
from typing import TYPE_CHECKING

from cloudgrpc.languages import placeholders

if TYPE_CHECKING:
    from collections.abc import Iterable
    from pathlib import Path

    from babel.messages import Catalog, Message

log = logging.getLogger(__name__)

ENGLISH_PLURALS = "(n != 1)"


class Translations:
    """The messages of one language. `plural_expression` is the rule of its files' header, in the syntax of C."""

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
        """Return a message's translation or plural forms, or nothing if it is missing, fuzzy or broken."""
        return self._forms.get((context, english), ())

    def text(self, english: str, context: str = "") -> str:
        forms = self.forms(english, context)
        return forms[0] if forms else english

    def plural(self, singular: str, plural: str, count: int, context: str = "") -> str:
        """Return the form of a message that goes with a count."""
        try:
            return self.forms(singular, context)[self.plural_index(count)]
        except (IndexError, ZeroDivisionError):
            return singular if count == 1 else plural

    def _add(self, catalog: Catalog) -> None:
        self.plural_index = gettext.c2py(catalog.plural_expr)
        self.plural_expression = catalog.plural_expr
        for message in catalog:
            if message.id and not fault_of(message):
                self._forms[key_of(message)] = forms_of(message.string)


def read(path: Path) -> Catalog:
    """Parse a `.po` file. Raises: OSError, ValueError."""
    # Babel takes a while to import, and a process that writes only English reads no file.
    from babel.messages.pofile import PoFileError, read_po

    try:
        with path.open(encoding="utf-8-sig") as file:
            catalog = read_po(file, abort_invalid=True)
        # This accepts only arithmetic on n, so the rule is safe to run here and in the page.
        gettext.c2py(catalog.plural_expr)
    except (PoFileError, ValueError) as error:
        raise ValueError(f"{path}: {error}") from error
    return catalog


def key_of(message: Message) -> tuple[str, str]:
    """Return what identifies a message: its context and its English, which is the singular if it has a plural."""
    return message.context or "", forms_of(message.id)[0]


def forms_of(text: str | Iterable[str] | None) -> tuple[str, ...]:
    """Return a message's ID or translation as a tuple. Babel has a tuple only for a message with a plural."""
    if text is None or isinstance(text, str):
        return (text or "",)
    return tuple(text)


def fault_of(message: Message) -> str:
    """Return why the translation of a message cannot be used, or "" if it can."""
    if message.fuzzy:
        return "is marked as fuzzy"
    english = " ".join(forms_of(message.id))
    faults = (placeholders.fault_of(form, english) for form in forms_of(message.string))
    return next(filter(None, faults), "")
