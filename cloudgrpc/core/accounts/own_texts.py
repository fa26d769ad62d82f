"""Handle the texts that an operator writes herself in several languages: terms, announcements and the sign-in text.

The first two have a released field for English and one for French, and a map for all further languages. The sign-in
text has one released field, so its map also holds French.
"""

from collections.abc import Iterable, Mapping

from cloudgrpc import languages
from cloudgrpc.errors import InvalidField

FRENCH = "fr"


def besides_english() -> list[str]:
    return [code for code in languages.available() if code != languages.ENGLISH]


def further_languages() -> list[str]:
    return [code for code in besides_english() if code != FRENCH]


def by_language(english: str, french: str, translations: Mapping[str, str]) -> dict[str, str]:
    """Return the texts that are not empty by the codes of their languages, English first."""
    texts = {languages.ENGLISH: english, FRENCH: french, **dict(sorted(translations.items()))}
    return {code: text for code, text in texts.items() if text}


def check_languages(field: str, codes: Iterable[str], allowed: list[str]) -> None:
    """Check the keys of a map of texts, because nobody could read one in another language. Raises: InvalidField."""
    if not set(codes) <= set(allowed):
        listed = ", ".join(allowed) or "there are none"
        raise InvalidField(
            field=field, reason=f"can only include this server's languages that don't have their own field ({listed})"
        )
