"""Test that the source code fills in every message's placeholders, even on code paths that no other test reaches."""

from __future__ import annotations

import ast

import pytest

import messages
from cloudgrpc.catalogue import Shown
from cloudgrpc.errors import CloudError, InvalidField
from cloudgrpc.languages import placeholders

pytestmark = pytest.mark.quick

# Error placeholders that the code fills with English text.
ENGLISH_FACTS = {"reason", "why", "what", "status_"}


def mismatched_facts(call):
    """Return the unfilled placeholders and unused keyword arguments of a translation call."""
    name = getattr(call.func, "id", "") or getattr(call.func, "attr", "")
    if name not in {"tr", "trn", "Phrase"} or not isinstance(call.args[0], ast.Constant):
        return set()
    english = " ".join(text.value for text in call.args[: messages.KEYWORDS[name]])
    given = {keyword.arg for keyword in call.keywords} - {"context"}
    automatic = {"n"} if name == "trn" else set()
    return (placeholders.names_in(english) ^ given) - automatic


def test_every_call_passes_exactly_the_placeholders_of_its_message():
    modules = (path.read_text(encoding="utf-8") for path in messages.PACKAGE.rglob("*.py"))
    trees = map(ast.parse, filter(messages.CALL.search, modules))
    calls = [node for tree in trees for node in ast.walk(tree) if isinstance(node, ast.Call)]
    assert [ast.unparse(call) for call in calls if mismatched_facts(call)] == []


def test_no_error_puts_english_words_into_a_customers_translation():
    # The web app only shows an InvalidField's reason if the reason has its own code.
    errors = [one for one in CloudError.entries().values() if Shown.PAGE in one.shown_in and one is not InvalidField]
    templates = [template for error in errors for template in error.page_words or [error.words]]
    assert [template for template in templates if placeholders.names_in(template) & ENGLISH_FACTS] == []
