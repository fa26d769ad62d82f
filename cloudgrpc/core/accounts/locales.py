"""Format messages, sizes, times and amounts of money for a user's language and time zone.

Python's `locale` and `gettext` modules have a single setting for the whole process, but a gateway serves users in
several languages at the same time, so each user gets their own `Locale`. Babel is slow to import, so it's loaded on
first use.
"""

from __future__ import annotations

from dataclasses import dataclass
from datetime import UTC, date, datetime, tzinfo
from typing import TYPE_CHECKING, Any

from cloudgrpc.base import languages
from cloudgrpc.base.catalogue import Entry
from cloudgrpc.base.languages import ENGLISH, Phrase, TranslatableText, placeholders
from cloudgrpc.base.languages.folders import get_babel_locale
from cloudgrpc.core.units import round_size
from cloudgrpc.errors import CloudError

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

NO_BREAK_SPACE = "\u00a0"

# The Unicode CLDR uses this space to group digits, but the fonts on older phones and terminals don't have it.
NARROW_SPACE = "\u202f"

# The CLDR's English is American, but most English speakers put the day first.
ENGLISH_DATE = "d MMM y"

UNITS = {
    "B": TranslatableText("B", context="unit"),
    "KB": TranslatableText("KB", context="unit"),
    "MB": TranslatableText("MB", context="unit"),
    "GB": TranslatableText("GB", context="unit"),
    "TB": TranslatableText("TB", context="unit"),
    "PB": TranslatableText("PB", context="unit"),
}

# Currencies that people wouldn't recognise by their codes. All others are shown as codes, because a symbol such as $ is
# used by many currencies.
CURRENCY_NAMES = {
    "XAF": TranslatableText("FCFA", context="currency"),
    "XOF": TranslatableText("XOF", context="currency"),
}


@dataclass(frozen=True)
class Locale:
    """A user's language and time zone. An unknown language is "", in which case the methods use English."""

    language: str = ""
    zone: tzinfo = UTC

    def versions(self, country: str) -> list[Locale]:
        """Return the locales to write to this user in, given the site's country (such as "CM").

        If the user's language is unknown, they get English plus the country's main other language that has a
        translation.
        """
        from babel.languages import get_official_languages

        if best_language := languages.best_match([self.language]):
            return [Locale(best_language, self.zone)]
        official_languages = get_official_languages(country, de_facto=True)
        second_language = languages.best_match(
            f"{language}_{country}" for language in official_languages if language != ENGLISH
        )
        return [Locale(language, self.zone) for language in (ENGLISH, second_language) if language]

    def pick_custom_text(self, texts: Mapping[str, str]) -> str:
        """Pick one of an admin's texts by language: the user's language, then English, then the first text."""
        return texts.get(self.language) or texts.get(ENGLISH) or next(filter(None, texts.values()), "")

    def tr(self, english: str, /, *, context: str = "", **facts: object) -> str:
        """Translate a message and fill in its placeholders.

        `context` distinguishes different meanings of the same English text.
        """
        return self._fill_placeholders(self._translate(english, context), facts)

    def trn(self, singular: str, plural: str, n: int, /, *, context: str = "", **facts: object) -> str:
        """Translate a message that has plural forms. `n` selects the form and fills the {n} placeholder."""
        text = languages.load(self.language).plural(singular, plural, n, context)
        return self._fill_placeholders(text, {"n": self.number(n), **facts})

    def say(self, what: object) -> str:
        """Translate a catalogue entry, a `Phrase` or a `TranslatableText`. Anything else is just converted to a
        string.
        """
        if isinstance(what, Phrase):
            return self._fill_placeholders(self._translate(what.message), what.facts)
        if isinstance(what, TranslatableText):
            return self.tr(what)
        # An error reported by another process comes with its own message, and its placeholder values may be missing.
        is_remote_error = isinstance(what, CloudError) and what.is_told
        if isinstance(what, Entry) and not is_remote_error and not self._is_english:
            return self.words(what)
        return str(what)

    def advice(self, entry: Entry) -> str:
        """Translate an entry's advice: either its hint or a `Phrase` about the state of this machine."""
        advice = entry.advice
        if self._is_english or isinstance(advice, Phrase):
            return self.say(advice)
        return self.fill(entry, entry.fitting_hint)

    def words(self, entry: Entry) -> str:
        """Translate an entry. Unlike `say`, this localises dates and sizes even in English."""
        translations = languages.load(self.language)
        if entry.counted_by:
            template = translations.plural(entry.singular_words, entry.words, getattr(entry, entry.counted_by, 0))
        else:
            template = translations.text(entry.words)
        suffix = "".join(map(translations.text, entry.more))
        return entry.fill(self._include_remedies(template + suffix), self._build_formatters(entry))

    def fill(self, entry: Entry, template: str) -> str:
        """Translate one of an entry's templates and fill it in with the entry's values."""
        return entry.fill(self._include_remedies(self._translate(template)), self._build_formatters(entry))

    def size(self, size_bytes: int) -> str:
        """Format a size, such as "1.5 GB" or "1,5 Go"."""
        number, unit = round_size(size_bytes)
        return f"{self.number(number, is_grouped=False)}{NO_BREAK_SPACE}{self.tr(UNITS[unit])}"

    def day(self, at: int) -> str:
        """Format a date, such as "3 Feb 2026". `at` is in microseconds since 1970."""
        return self._format_calendar_date(self._to_local_time(at).date())

    def minute(self, at: int) -> str:
        """Format a date and time, such as "3 Feb 2026, 14:05 WAT"."""
        return f"{self.day(at)}, {self._to_local_time(at):%H:%M %Z}"

    def format_money(self, amount: int, currency: str) -> str:
        """Format an amount of money, such as "1,500 KES" or "1 500 FCFA"."""
        return f"{self.number(amount)}{NO_BREAK_SPACE}{self.currency(currency)}"

    def number(self, value: float, *, is_grouped: bool = True) -> str:
        """Format a number, such as "1,500" or "1 500"."""
        from babel.numbers import format_decimal

        text = format_decimal(value, locale=get_babel_locale(self.language), group_separator=is_grouped)
        return text.replace(NARROW_SPACE, NO_BREAK_SPACE)

    def currency(self, code: str) -> str:
        """Return the label to show for an ISO 4217 currency code. For most currencies, it's the code itself."""
        return self.say(CURRENCY_NAMES.get(code, code))

    @property
    def _is_english(self) -> bool:
        return self.language in {"", ENGLISH}

    def _translate(self, english: str, context: str = "") -> str:
        if isinstance(english, TranslatableText):
            context = english.context
        return languages.load(self.language).text(english, context)

    def _include_remedies(self, template: str) -> str:
        return placeholders.include_remedies(template, self._translate)

    def _fill_placeholders(self, text: str, facts: dict[str, object]) -> str:
        return placeholders.fill(self._include_remedies(text), {name: self.say(fact) for name, fact in facts.items()})

    def _build_formatters(self, entry: Entry) -> dict[str, Callable[[Any], str]]:
        return {
            **entry.formats,
            "": self.say,
            "size": self.size,
            "day": self.day,
            "minute": self.minute,
            "duration": self._format_duration,
            "number": self.number,
            ",": self.number,
            "currency": self.currency,
            "totals": lambda totals: " + ".join(self.format_money(amount, code) for code, amount in totals.items()),
        }

    def _format_calendar_date(self, day: date) -> str:
        from babel.dates import format_date

        babel_locale = get_babel_locale(self.language)
        pattern = ENGLISH_DATE if babel_locale.language == ENGLISH else "medium"
        return format_date(day, pattern, babel_locale).replace(NARROW_SPACE, NO_BREAK_SPACE)

    def _format_duration(self, seconds: float) -> str:
        from babel.dates import format_timedelta

        return format_timedelta(round(seconds), threshold=2, locale=get_babel_locale(self.language))

    def _to_local_time(self, at: int) -> datetime:
        return datetime.fromtimestamp(at // 1_000_000, self.zone)
