"""Format and parse yes/no answers. Prompts and parsing use the same two catalogue entries, so they always agree."""

from __future__ import annotations

from cloudgrpc.base import languages
from cloudgrpc.common.language import current_locale
from cloudgrpc.core.accounts.locales import Locale


def get_answer_word(*, is_yes: bool) -> str:
    yes, no = _translate_answers(current_locale())
    return yes if is_yes else no


def get_answer_letter(*, is_yes: bool) -> str:
    return get_answer_word(is_yes=is_yes)[0]


def choices(*, default: bool | None) -> str:
    """Return a hint such as "[y/N]", where the capital letter is the default answer."""
    yes = get_answer_letter(is_yes=True)
    no = get_answer_letter(is_yes=False)
    return f"[{yes.upper() if default else yes}/{no.upper() if default is False else no}]"


def read(answer: str) -> bool | None:
    """Parse "yes", "no" or their first letters into a boolean. Return None for any other answer.

    The selected language takes priority, because "n" means yes in Swahili. English and all the other languages are also
    accepted.
    """
    for locale in (current_locale(), *map(Locale, languages.list_available())):
        yes, no = _translate_answers(locale)
        if answer.lower() in {yes, yes[0]}:
            return True
        if answer.lower() in {no, no[0]}:
            return False
    return None


def _translate_answers(locale: Locale) -> tuple[str, str]:
    # Translators: Users type this word or its first letter, which must differ from the first letter of "no".
    yes = locale.tr("yes", context="typed answer").lower()
    no = locale.tr("no", context="typed answer").lower()
    return (yes, no) if yes[0] != no[0] else ("yes", "no")
