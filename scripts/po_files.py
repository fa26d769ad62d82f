"""Merge the source messages into a language's `.po` files, like gettext's msgmerge, and check the translations.

The files contain no dates or line numbers, so they only change when a message does.
"""

from __future__ import annotations

import gettext
import io
import re
from collections import defaultdict
from typing import TYPE_CHECKING

from babel.messages import Catalog, Message
from babel.messages.pofile import read_po, write_po

import old_terms
import translator_notes
from cloudgrpc.base.deployment import SERVER_ROLES, SETUP_ROLES
from cloudgrpc.base.languages import placeholders, translations
from cloudgrpc.base.languages.translations import message_key, to_forms
from messages import ADMINS, CUSTOMERS

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator
    from pathlib import Path

    from messages import MessageOccurrence

# A message is identified by its context and its English text.
Key = tuple[str, str]

# The web app turns tags such as <link>...</link> into elements.
TAG = re.compile(r"</?\w+>")

# A command that isn't in a placeholder. A path to the program, such as ./cloudgrpc, is the same everywhere.
LITERAL_COMMAND = re.compile(rf"(?<![\w/-])cloudgrpc (?:{'|'.join((*SERVER_ROLES, *SETUP_ROLES))})\b")

HEADER = r"""# The texts that the {audience} of CloudGrpc read. See docs/developing/translating.md.
msgid ""
msgstr ""
"Project-Id-Version: CloudGrpc\n"
"Language: {code}\n"
"MIME-Version: 1.0\n"
"Content-Type: text/plain; charset=utf-8\n"
"Content-Transfer-Encoding: 8bit\n"
"Plural-Forms: {plural_forms}\n"

"""


class LanguageCatalogue:
    """The translations in a language's folder, together with the source messages to translate."""

    def __init__(self, folder: Path, sources: Iterable[MessageOccurrence]) -> None:
        """Read the folder's files, if it has any. Raises: ValueError."""
        self.folder = folder
        self.uses: dict[Key, list[MessageOccurrence]] = defaultdict(list)
        for source in sorted(sources, key=_reading_order):
            self.uses[source.context, source.english].append(source)

        catalogs = [translations.read(path) for path in sorted(folder.glob("*.po"))]
        # A new language gets its plural rule from Babel. After that, the rule comes from the header of customers.po.
        self._header = catalogs[0] if catalogs else Catalog(locale=folder.name)

        obsolete = [message for catalog in catalogs for message in catalog.obsolete.values()]
        current = [message for catalog in catalogs for message in catalog if message.id]
        self.translated = {
            message_key(message): message for message in obsolete + current if any(to_forms(message.string))
        }

    def files(self, *, keeps_obsolete: bool = True) -> dict[Path, str]:
        """Return each file's expected content. Any message that customers can see goes into customers.po."""
        catalogs = {CUSTOMERS: Catalog(), ADMINS: Catalog()}
        for key, uses in self.uses.items():
            audience = CUSTOMERS if any(use.audience == CUSTOMERS for use in uses) else ADMINS
            message = self._merge(key)
            catalogs[audience][message.id] = message

        # Keep obsolete translations, so that translators have a starting point when the English text changes.
        if keeps_obsolete:
            for key in sorted(self.translated.keys() - self.uses.keys()):
                catalogs[ADMINS].obsolete[key] = self.translated[key]
        return {self.folder / f"{name}.po": self._render(name, catalog) for name, catalog in catalogs.items()}

    def stale_files(self) -> Iterator[Path]:
        """Yield the files that don't match the source. Other tools may re-wrap lines and add to the header."""
        for path, text in self.files().items():
            if not path.exists() or _source_parts(translations.read(path)) != _source_parts(read_po(io.StringIO(text))):
                yield path

    def find_problems(self, *, must_be_complete: bool) -> Iterator[str]:
        """Yield a line for each broken translation, and for missing or fuzzy ones if `must_be_complete` is set."""
        for key, uses in self.uses.items():
            message = self._merge(key)
            is_finished = all(to_forms(message.string)) and not message.fuzzy
            if not is_finished and not must_be_complete:
                continue
            if (
                problem := translations.find_problem(message)
                or _check_commands(message)
                or self._check_placeholders(message, uses[0].counted_by)
                or _check_tags(message)
                or old_terms.check_translation(self.folder.name, to_forms(message.string))
            ):
                yield f"{self.folder.name}: {uses[0].english!r} of {uses[0].path} {problem}"

    def _check_placeholders(self, message: Message, counted_by: str) -> str:
        """Describe a placeholder that one of the forms has dropped, or return "". A singular may omit its count."""
        english, forms = to_forms(message.id), to_forms(message.string)
        singular_index = gettext.c2py(self._header.plural_expr)(1) if len(forms) > 1 else None
        for index, form in enumerate(forms):
            is_singular = index == singular_index
            for placeholder, name in _find_placeholders(english[0] if is_singular else english[-1]).items():
                if placeholder not in _find_placeholders(form) and not (is_singular and name == counted_by):
                    return f"lacks the placeholder {placeholder}"
        return ""

    def _merge(self, key: Key) -> Message:
        """Return a source message with its translation, marked fuzzy if the English plural has changed."""
        context, english = key
        uses = self.uses[key]
        plural = max(use.plural for use in uses)
        comments = [use.comment for use in uses if use.comment]
        message = Message(
            (english, plural) if plural else english,
            context=context or None,
            locations=[(use.path, 0) for use in uses],
            auto_comments=[*comments, *translator_notes.explain_syntax(plural or english)],
        )
        existing = self.translated.get(key, message)
        forms = to_forms(existing.string) + ("",) * self._header.num_plurals
        message.string = forms[: self._header.num_plurals] if plural else forms[0]
        message.user_comments = existing.user_comments

        # Replacing the flags below also drops the format flags that Babel guesses, which would make translation editors
        # mistake "5% of" for a placeholder.
        is_outdated = existing.fuzzy or to_forms(existing.id) != to_forms(message.id)
        message.flags = {"fuzzy"} if is_outdated else set()
        return message

    def _render(self, audience: str, catalog: Catalog) -> str:
        plural_forms = self._header.plural_forms
        catalog.mime_headers = [("Plural-Forms", plural_forms)]
        body = io.BytesIO()
        write_po(body, catalog, width=0, omit_header=True, include_lineno=False)
        header = HEADER.format(audience=audience, code=self.folder.name, plural_forms=plural_forms)
        return (header + body.getvalue().decode()).rstrip() + "\n"


def _source_parts(catalog: Catalog) -> list[tuple[object, ...]]:
    """Return the parts of each message that come from the source, regardless of line breaks."""
    return [
        (message.context, message.id, message.locations, "".join("".join(message.auto_comments).split()))
        for message in catalog
        if message.id
    ]


def _reading_order(source: MessageOccurrence) -> tuple[bool, bool, bool, str]:
    """Sort screens first and rare errors last, so that even a half-finished translation is useful."""
    is_error = source.path.startswith("cloudgrpc/errors/")
    is_screen = source.path.startswith("cloudgrpc/web/")
    return source.audience != CUSTOMERS, is_error, not is_screen, source.path


def _check_tags(message: Message) -> str:
    expected = sorted(TAG.findall(to_forms(message.id)[-1]))
    are_same = all(sorted(TAG.findall(form)) == expected for form in to_forms(message.string))
    return "" if are_same else "has other tags than the English"


def _check_commands(message: Message) -> str:
    english, translation = " ".join(to_forms(message.id)), " ".join(to_forms(message.string))
    if literal := LITERAL_COMMAND.search(f"{english} {translation}"):
        return f"contains the literal command {literal[0]!r}; write it as {{cloudgrpc:…}}"
    return ""


def _find_placeholders(text: str) -> dict[str, str]:
    """Return each placeholder as it's written, with its name."""
    return {match[0]: match[1] for match in placeholders.PLACEHOLDER.finditer(placeholders.mask_metavariables(text))}
