"""Mark text for translation before the user's language is known. gettext calls this deferred translation."""

from typing import Self

from cloudgrpc.base.languages import placeholders


class TranslatableText(str):
    """English text for `Locale.tr` to translate later. `context` distinguishes different meanings of the same text."""

    context: str

    def __new__(cls, english: str, /, *, context: str = "") -> Self:
        message = super().__new__(cls, english)
        message.context = context
        return message


class Phrase(str):
    """English text with its placeholders filled in.

    It keeps the original message and the values, so that `Locale.say` can translate it.
    """

    message: TranslatableText
    facts: dict[str, object]

    def __new__(cls, english: str, /, *, context: str = "", **facts: object) -> Self:
        phrase = super().__new__(cls, placeholders.fill(english, facts))
        phrase.message = (
            english if isinstance(english, TranslatableText) else TranslatableText(english, context=context)
        )
        phrase.facts = facts
        return phrase
