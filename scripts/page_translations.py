"""Compile each language's `.po` files into small modules for the web app, written next to its bundles.

Translations are split the same way as the code, so a first visit only downloads the messages for the first screens. A
message belongs to a part if its English text appears in one of that part's bundles.
"""

from __future__ import annotations

import argparse
import json
import re
from pathlib import Path
from typing import TYPE_CHECKING

import page_messages
from cloudgrpc.base import languages
from cloudgrpc.base.catalogue import Entry, Shown
from cloudgrpc.base.deployment import InstallationKind
from cloudgrpc.base.languages.folders import get_babel_locale
from cloudgrpc.base.languages.placeholders import REMEDY
from cloudgrpc.base.remedies import REMEDIES
from cloudgrpc.core.event_kinds import ClusterEvent
from cloudgrpc.core.field_errors import FieldError
from cloudgrpc.core.monitoring.admin_warnings import AdminWarning
from cloudgrpc.core.nodes.problems import NodeProblem
from cloudgrpc.core.payments.reasons import PaymentFailureReason, PaymentReviewReason
from cloudgrpc.core.units import SizeFact
from cloudgrpc.errors import CloudError
from messages import CUSTOMERS, MessageOccurrence, entry_translations, translate_for_customers

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

# A string, or plural forms keyed by plural category.
Translation = str | dict[str, str]

# The server's catalogues, with their names in lib/catalogue.ts.
ERRORS: dict[type[Entry], str] = {CloudError: "error", FieldError: "fault", SizeFact: "fault"}
REPORTS: dict[type[Entry], str] = {
    AdminWarning: "concern",
    NodeProblem: "problem",
    ClusterEvent: "event",
    PaymentFailureReason: "payment",
    PaymentReviewReason: "payment",
}

# The bundler escapes non-ASCII characters, as in \xE9 or \u2019.
ESCAPE = re.compile(r"\\(x[0-9A-F]{2}|u[0-9A-F]{4})")

# Sample counts that cover every plural category for whole numbers. The first count in a category decides its form, so 0
# comes late: it's where plural rules most often disagree.
SAMPLE_COUNTS = (*range(1, 200), 0, 1_000_000)

FNV_OFFSET = 0x811C9DC5
FNV_PRIME = 0x01000193


def write(folder: Path) -> None:
    """Write messages-LANGUAGE-PART.js. English only has the "errors" part, because the rest is in the code."""
    messages_by_part = _split_into_parts(folder)
    for code in languages.list_available():
        parts = {"errors": _translate_customer_errors(code)}
        if code == languages.ENGLISH:
            parts["errors"] |= _collect_console_errors()
        else:
            parts |= {part: _translate_messages(code, sources) for part, sources in messages_by_part.items()}
            parts["console"] |= _translate_entries(code, ERRORS | REPORTS, Shown.PAGE | Shown.CONSOLE)
            parts["console"] |= _translate_remedies(code, str(parts["console"]))
        for part, translations in parts.items():
            content = json.dumps(translations, ensure_ascii=False, separators=(",", ":"))
            path = folder / f"messages-{code.replace('_', '-')}-{part}.js"
            path.write_text(f"export default {content};\n", encoding="utf-8")


def hash_message(source: MessageOccurrence) -> str:
    """Return a message's FNV-1a hash. Must match `keyOf` in lib/messages.ts."""
    value = FNV_OFFSET
    for char in f"{source.context}|{source.english}":
        value = (value ^ ord(char)) * FNV_PRIME % 2**32
    return f"{value:x}"


def _split_into_parts(folder: Path) -> dict[str, list[MessageOccurrence]]:
    sources = list(page_messages.extract_all())
    _check_hash_collisions(sources)
    customer_sources = [source for source in sources if source.audience == CUSTOMERS]
    first = _filter_bundled(customer_sources, folder / "app.js", folder / "common.js")
    others = [source for source in customer_sources if source not in first]
    guide = [source for source in others if source.path.endswith("/help/guide.ts")]
    return {
        "first": first,
        "later": [source for source in others if source not in guide],
        "help": guide,
        "console": _filter_bundled(sources, folder / "admin.js"),
    }


def _check_hash_collisions(sources: list[MessageOccurrence]) -> None:
    by_key: dict[str, MessageOccurrence] = {}
    for source in sources:
        other = by_key.setdefault(hash_message(source), source)
        if (other.context, other.english) != (source.context, source.english):
            raise SystemExit(f"{source.english!r} and {other.english!r} have the same hash; reword one of them")


def _filter_bundled(sources: list[MessageOccurrence], *bundles: Path) -> list[MessageOccurrence]:
    """Return the messages whose English text appears as a string literal in these bundles."""
    code = "".join(path.read_text(encoding="utf-8") for path in bundles)
    unescaped = ESCAPE.sub(lambda escape: chr(int(escape[1][1:], 16)), code)
    return [source for source in sources if any(f"{quote}{source.english}{quote}" in unescaped for quote in "\"'`")]


def _translate_messages(code: str, sources: list[MessageOccurrence]) -> dict[str, Translation]:
    translated: dict[str, Translation] = {}
    for source in sources:
        if forms := languages.load(code).forms(source.english, source.context):
            translated[hash_message(source)] = _key_by_category(code, forms) if len(forms) > 1 else forms[0]
    return translated


def _translate_customer_errors(code: str) -> dict[str, Translation]:
    return {
        f"customer:{name}:{entry_code}": template
        for base, name in ERRORS.items()
        for entry_code, entry in base.entries().items()
        if (template := translate_for_customers(entry, code))
    }


def _collect_console_errors() -> dict[str, Translation]:
    """Return the English templates of the errors for which the admin console doesn't show the server's message."""
    errors = CloudError.entries().values()
    return {f"words:error:{error.code}": "".join(error.console_words) for error in errors if error.console_words}


def _translate_entries(code: str, catalogues: Mapping[type[Entry], str], shown_in: Shown) -> dict[str, Translation]:
    translated: dict[str, Translation] = {}
    for base, name in catalogues.items():
        for entry_code, texts in entry_translations(base, code, shown_in).items():
            template = texts["words"]
            if "counted_by" in texts:
                template = {**_key_by_category(code, template), "countedBy": texts["counted_by"]}
            translated[f"words:{name}:{entry_code}"] = template
            if "hint" in texts:
                translated[f"hint:{name}:{entry_code}"] = texts["hint"]
    return translated


def _translate_remedies(code: str, templates: str) -> dict[str, Translation]:
    """Translate the remedies that these templates include, for every kind of installation."""
    translated: dict[str, Translation] = {}
    for name in REMEDY.findall(templates):
        for kind in InstallationKind:
            english = REMEDIES[name].get_text(kind)
            translated[f"remedy:{name}:{kind}"] = english and languages.load(code).text(english)
    return translated


def _key_by_category(code: str, forms: Sequence[str]) -> dict[str, str]:
    """Map gettext's numbered plural forms to `Intl.PluralRules` categories, omitting repeats of "other"."""
    named: dict[str, str] = {}
    for count in SAMPLE_COUNTS:
        index = min(languages.load(code).plural_index(count), len(forms) - 1)
        named.setdefault(get_babel_locale(code).plural_form(count), forms[index])
    other = named.get("other", forms[-1])
    return {category: form for category, form in named.items() if form != other} | {"other": other}


def build_parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="page_translations.py", description=(__doc__ or "").partition("\n")[0])
    parser.add_argument("folder", type=Path, help="the folder with the page's bundles")
    return parser


if __name__ == "__main__":
    write(build_parser().parse_args().folder)
