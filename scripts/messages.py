"""Extract translatable messages from the Python code, the public link templates and the catalogue entries."""

from __future__ import annotations

import ast
import importlib
import inspect
import re
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

import jinja2
from jinja2 import nodes

from cloudgrpc.base import languages
from cloudgrpc.base.catalogue import Entry, Shown
from cloudgrpc.base.remedies import REMEDIES
from environment import ROOT

if TYPE_CHECKING:
    from collections.abc import Iterator

PACKAGE = ROOT / "cloudgrpc"
CUSTOMERS = "customers"
ADMINS = "operators"

# The parts of the package whose messages only admins see.
ADMIN_PATHS = (
    *("cli", "host", "node", "config", "client/admin", "client/shell", "client/terminal"),
    *("gateway/process", "gateway/actions/monitoring", "common/servers", "common/language.py"),
    *("core/backups", "core/database_url.py", "core/monitoring", "core/nodes"),
    *("base/text/reasons.py", "base/text/text_files.py"),
)

# The calls that take a message, each with the number of leading arguments that are English text.
KEYWORDS = {"tr": 1, "trn": 2, "TranslatableText": 1, "Phrase": 1}
CALL = re.compile(rf"\b({'|'.join(KEYWORDS)})\(")
COMMENT = "# Translators: "

# A module that sets this attribute declares a catalogue.
DECLARES_ENTRIES = re.compile(r"^    shown_in\b", re.MULTILINE)


@dataclass(frozen=True)
class MessageOccurrence:
    """One occurrence of a message.

    If it has a `plural`, `english` is the singular. `path` is relative to the repository root.
    """

    english: str
    path: str
    audience: str
    plural: str = ""
    context: str = ""
    comment: str = ""
    # The placeholder whose value selects the plural form.
    counted_by: str = "n"


def extract_from_package() -> Iterator[MessageOccurrence]:
    """Yield all messages except the web app's."""
    for path in sorted(PACKAGE.rglob("*.py")):
        code = path.read_text(encoding="utf-8")
        if CALL.search(code):
            yield from extract_from_python(code, path)
        if DECLARES_ENTRIES.search(code):
            importlib.import_module(".".join(path.relative_to(ROOT).with_suffix("").parts))
    for path in sorted(PACKAGE.glob("web/templates/*.html")):
        yield from _extract_from_template(path)
    for entry in _collect_entries(Entry):
        yield from _extract_from_entry(entry)
    for remedy in REMEDIES.values():
        for template in filter(None, remedy):
            yield MessageOccurrence(template, "cloudgrpc/base/remedies.py", ADMINS)


def extract_from_python(code: str, path: Path) -> Iterator[MessageOccurrence]:
    """Yield a module's messages. Babel's own extractor can't read a context passed as a keyword argument."""
    is_for_admins = any(path.is_relative_to(PACKAGE / part) for part in ADMIN_PATHS)
    lines = code.split("\n")
    calls = [node for node in ast.walk(ast.parse(code)) if isinstance(node, ast.Call)]
    for call in sorted(calls, key=lambda call: (call.lineno, call.col_offset)):
        name = getattr(call.func, "id", "") or getattr(call.func, "attr", "")
        texts = [_literal(argument) for argument in call.args[: KEYWORDS.get(name, 0)]]
        if not texts or not all(map(_has_text, texts)):
            continue
        keywords = {keyword.arg: _literal(keyword.value) for keyword in call.keywords}
        line_above = lines[call.lineno - 2]
        yield MessageOccurrence(
            english=texts[0],
            path=_relative(path),
            # Phrases come from lower layers, and appear in terminal errors or the weekly report.
            audience=ADMINS if is_for_admins or name == "Phrase" else CUSTOMERS,
            plural="".join(texts[1:]),
            context=keywords.get("context", ""),
            comment=line_above.partition(COMMENT)[2],
        )


def entry_translations(base: type[Entry], code: str, shown_in: Shown) -> dict[str, dict[str, Any]]:
    """Return a catalogue's translated templates for the admin console, keyed by entry code."""
    translations = languages.load(code)
    by_code = {}
    for entry_code, entry in base.entries().items():
        templates = entry.console_words or [entry.singular_words or entry.words]
        is_translated = all(map(translations.forms, filter(_has_text, templates)))
        if not entry.shown_in & shown_in or not is_translated:
            continue
        more = "".join(map(translations.text, entry.more))
        texts: dict[str, Any] = {"words": "".join(map(translations.text, templates)) + more}
        if entry.counted_by:
            texts["words"] = [form + more for form in translations.forms(entry.singular_words)]
            texts["counted_by"] = entry.counted_by
        if hints := entry.list_hints(shown_in):
            texts["hint"] = " ".join(map(translations.text, hints))
        by_code[entry_code] = texts
    return by_code


def translate_for_customers(entry: type[Entry], code: str) -> str:
    """Return the template that customers see for an error, or "" if they never see it."""
    if not entry.customer_words and Shown.PAGE not in entry.shown_in:
        return ""
    return "".join(map(languages.load(code).text, [entry.customer_words or entry.words, *entry.more]))


def _extract_from_template(path: Path) -> Iterator[MessageOccurrence]:
    template = jinja2.Environment(autoescape=True).parse(path.read_text(encoding="utf-8"))
    for call in template.find_all(nodes.Call):
        arguments = call.args[: KEYWORDS.get(getattr(call.node, "name", ""), 0)]
        texts = [argument.value for argument in arguments if isinstance(argument, nodes.Const)]
        if texts:
            context = "".join(keyword.value.as_const() for keyword in call.kwargs if keyword.key == "context")
            yield MessageOccurrence(texts[0], _relative(path), CUSTOMERS, plural="".join(texts[1:]), context=context)


def _collect_entries(base: type[Entry]) -> list[type[Entry]]:
    """Return the translatable entries of all catalogues. `Entry.entries` would drop those that share a code."""
    entries = [base] if base.shown_in and hasattr(base, "code") else []
    for subclass in sorted(base.__subclasses__(), key=lambda subclass: subclass.__module__):
        entries += _collect_entries(subclass)
    return entries


def _extract_from_entry(entry: type[Entry]) -> Iterator[MessageOccurrence]:
    path = _relative(Path(inspect.getfile(entry)))
    audience = CUSTOMERS if Shown.PAGE in entry.shown_in and not entry.customer_words else ADMINS
    source = partial(MessageOccurrence, comment=entry.note_for_translators())
    if entry.counted_by:
        yield source(entry.singular_words, path, audience, plural=entry.words, counted_by=entry.counted_by)
    for template in filter(_has_text, entry.templates()):
        if entry.customer_words and template in (entry.customer_words, *entry.more):
            yield MessageOccurrence(template, path, CUSTOMERS)
        else:
            yield source(template, path, audience)
    for hint in filter(_has_text, entry.list_hints(entry.shown_in)):
        yield source(hint, path, ADMINS)


def _has_text(template: str) -> bool:
    """Return whether a template is more than a single placeholder."""
    return not re.fullmatch(r"(\{[^{}]+\})?", template)


def _literal(node: ast.expr) -> str:
    return node.value if isinstance(node, ast.Constant) and isinstance(node.value, str) else ""


def _relative(path: Path) -> str:
    return path.relative_to(ROOT).as_posix()
