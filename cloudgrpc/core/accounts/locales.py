"""Write messages, sizes, times and amounts of money in a reader's language and time zone.

Python's modules `locale` and `gettext` have one setting for the whole process, but a gateway writes to readers of
several languages at the same time. So each reader has a `Locale`. Babel is slow to import, and is loaded on first use.
"""

from __future__ import annotations

from dataclasses import dataclass
from datetime import UTC, date, datetime, tzinfo
from typing import TYPE_CHECKING, Any

from cloudgrpc import languages
from cloudgrpc.catalogue import Entry
from cloudgrpc.core.units import round_size
from cloudgrpc.errors import CloudError
from cloudgrpc.languages import ENGLISH, Message, Phrase, placeholders
from cloudgrpc.languages.folders import conventions

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

NO_BREAK_SPACE = "\u00a0"

# The Unicode CLDR groups digits with this space, which the fonts of older phones and terminals lack.
NARROW_SPACE = "\u202f"

# The CLDR's English is American, but most readers of English put the day first.
ENGLISH_DATE = "d MMM y"

UNITS = {
    "B": Message("B", context="unit"),
    "KB": Message("KB", context="unit"),
    "MB": Message("MB", context="unit"),
    "GB": Message("GB", context="unit"),
    "TB": Message("TB", context="unit"),
    "PB": Message("PB", context="unit"),
}

# People do not know these currencies by their codes. All others keep their codes, because a sign such as $ stands for
# many currencies.
CURRENCY_NAMES = {"XAF": Message("FCFA", context="currency"), "XOF": Message("XOF", context="currency")}


@dataclass(frozen=True)
class Locale:
    """A reader's language and time zone. If the language is not known, it is "", and the methods write English."""

    language: str = ""
    zone: tzinfo = UTC

    def versions(self, country: str) -> list[Locale]:
        """Return the locales in which to write to this reader of a drive in a country such as "CM".

        If her language is not known, she gets English, and the country's main other language that has a translation.
        """
        from babel.languages import get_official_languages

        if known := languages.best([self.language]):
            return [Locale(known, self.zone)]
        spoken = get_official_languages(country, de_facto=True)
        second = languages.best(f"{language}_{country}" for language in spoken if language != ENGLISH)
        return [Locale(language, self.zone) for language in (ENGLISH, second) if language]

    def own_text(self, texts: Mapping[str, str]) -> str:
        """Choose among an operator's texts by language: the reader's, or else the English one, or else the first."""
        return texts.get(self.language) or texts.get(ENGLISH) or next(filter(None, texts.values()), "")

    def tr(self, english: str, /, *, context: str = "", **facts: object) -> str:
        """Translate a message, and fill its placeholders. `context` tells apart two meanings of the same English."""
        if isinstance(english, Message):
            context = english.context
        text = languages.load(self.language).text(english, context)
        return self._with_facts(text, facts)

    def trn(self, singular: str, plural: str, n: int, /, *, context: str = "", **facts: object) -> str:
        """Translate a message whose wording depends on the number `n`, which fills the placeholder {n}."""
        text = languages.load(self.language).plural(singular, plural, n, context)
        return self._with_facts(text, {"n": self.number(n), **facts})

    def say(self, what: object) -> str:
        """Translate an entry of a catalogue, a `Phrase` or a `Message`. Anything else is only turned into text."""
        if isinstance(what, Phrase):
            return self._with_facts(self.tr(what.message), what.facts)
        if isinstance(what, Message):
            return self.tr(what)
        # An error that another process has reported has its own message, and may lack its facts.
        is_told = isinstance(what, CloudError) and what.is_told
        if isinstance(what, Entry) and not is_told and not self._is_english:
            return self.words(what)
        return str(what)

    def advice(self, entry: Entry) -> str:
        """Translate an entry's advice, which is its hint, or a `Phrase` about the state of this machine."""
        advice = entry.advice
        if self._is_english or isinstance(advice, Phrase):
            return self.say(advice)
        return self.fill(entry, entry.fitting_hint)

    def words(self, entry: Entry) -> str:
        """Translate an entry. Unlike `say`, this writes dates and sizes in the reader's way even in English."""
        translations = languages.load(self.language)
        if entry.counted_by:
            words = translations.plural(entry.words_for_one, entry.words, getattr(entry, entry.counted_by, 0))
        else:
            words = translations.text(entry.words)
        more = "".join(map(translations.text, entry.more))
        return entry.fill(words + more, self._formats(entry))

    def fill(self, entry: Entry, template: str) -> str:
        """Translate one of an entry's templates, and put the entry's facts into it."""
        return entry.fill(self.tr(template), self._formats(entry))

    def size(self, size_bytes: int) -> str:
        """Return a size such as "1.5 GB" or "1,5 Go"."""
        number, unit = round_size(size_bytes)
        return f"{self.number(number, is_grouped=False)}{NO_BREAK_SPACE}{self.tr(UNITS[unit])}"

    def day(self, at: int) -> str:
        """Return a date such as "3 Feb 2026". `at` is in microseconds since 1970."""
        return self._date(self._local_time(at).date())

    def minute(self, at: int) -> str:
        """Return a time such as "3 Feb 2026, 14:05 WAT"."""
        return f"{self.day(at)}, {self._local_time(at):%H:%M %Z}"

    def money(self, amount: int, currency: str) -> str:
        """Return an amount such as "1,500 KES" or "1 500 FCFA"."""
        return f"{self.number(amount)}{NO_BREAK_SPACE}{self.currency(currency)}"

    def number(self, value: float, *, is_grouped: bool = True) -> str:
        """Return a number such as "1,500" or "1 500"."""
        from babel.numbers import format_decimal

        text = format_decimal(value, locale=conventions(self.language), group_separator=is_grouped)
        return text.replace(NARROW_SPACE, NO_BREAK_SPACE)

    def currency(self, code: str) -> str:
        """Return what this reader calls the currency with an ISO 4217 code."""
        return self.say(CURRENCY_NAMES.get(code, code))

    @property
    def _is_english(self) -> bool:
        return self.language in {"", ENGLISH}

    def _with_facts(self, text: str, facts: dict[str, object]) -> str:
        return placeholders.fill(text, {name: self.say(fact) for name, fact in facts.items()})

    def _formats(self, entry: Entry) -> dict[str, Callable[[Any], str]]:
        return {
            **entry.formats,
            "": self.say,
            "size": self.size,
            "day": self.day,
            "minute": self.minute,
            "duration": self._duration,
            "number": self.number,
            "currency": self.currency,
        }

    def _date(self, day: date) -> str:
        from babel.dates import format_date

        known = conventions(self.language)
        pattern = ENGLISH_DATE if known.language == ENGLISH else "medium"
        return format_date(day, pattern, known).replace(NARROW_SPACE, NO_BREAK_SPACE)

    def _duration(self, seconds: float) -> str:
        from babel.dates import format_timedelta

        return format_timedelta(round(seconds), threshold=2, locale=conventions(self.language))

    def _local_time(self, at: int) -> datetime:
        return datetime.fromtimestamp(at // 1_000_000, self.zone)
