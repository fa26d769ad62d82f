"""Handle the custom texts that an admin writes in several languages: terms, announcements and the sign-in text.

Terms and announcements have separate fields for English and French, plus a map for all other languages. The sign-in
text has only one separate field, so its map includes French.
"""

lazy from collections.abc import Iterable, Mapping

from cloudgrpc.base import languages
from cloudgrpc.errors import InvalidField

FRENCH = "fr"


def list_non_english_languages() -> list[str]:
    return [code for code in languages.list_available() if code != languages.ENGLISH]


def list_extra_languages() -> list[str]:
    return [code for code in list_non_english_languages() if code != FRENCH]


def index_by_language(english: str, french: str, translations: Mapping[str, str]) -> dict[str, str]:
    """Return the non-empty texts keyed by language code, with English first."""
    texts = {languages.ENGLISH: english, FRENCH: french, **dict(sorted(translations.items()))}
    return {code: text for code, text in texts.items() if text}


def check_languages(field: str, codes: Iterable[str], allowed: list[str]) -> None:
    """Check that a map of texts only uses the allowed language codes.

    No one would ever see a text in any other language.

    Raises: InvalidField.
    """
    if not set(codes) <= set(allowed):
        listed = ", ".join(allowed) or "there are none"
        raise InvalidField(
            field=field, reason=f"can only include this server's languages that don't have their own field ({listed})"
        )
