"""Test that the source code fills in every message's placeholders, even on code paths that no other test reaches."""

from __future__ import annotations

import ast

import pytest

import messages
from cloudgrpc.catalogue import Shown
from cloudgrpc.errors import CloudError, InvalidField
from cloudgrpc.languages import placeholders
from cloudgrpc.remedies import REMEDIES

pytestmark = pytest.mark.quick

# Error placeholders that the code fills with English text.
ENGLISH_PLACEHOLDERS = {"reason", "why", "what", "status_"}


def find_mismatched_placeholders(call):
    """Return the unfilled placeholders and unused keyword arguments of a translation call."""
    name = getattr(call.func, "id", "") or getattr(call.func, "attr", "")
    if name not in {"tr", "trn", "Phrase"} or not isinstance(call.args[0], ast.Constant):
        return set()
    english = " ".join(text.value for text in call.args[: messages.KEYWORDS[name]])
    passed = {keyword.arg for keyword in call.keywords} - {"context"}
    automatic = {"n"} if name == "trn" else set()
    english = placeholders.REMEDY.sub(lambda place: " ".join(filter(None, REMEDIES[place[1]])), english)
    return (placeholders.find_names(english) ^ passed) - automatic


@pytest.mark.lengthy
def test_translation_calls_pass_exactly_the_message_placeholders():
    modules = (path.read_text(encoding="utf-8") for path in messages.PACKAGE.rglob("*.py"))
    trees = map(ast.parse, filter(messages.CALL.search, modules))
    calls = [node for tree in trees for node in ast.walk(tree) if isinstance(node, ast.Call)]
    assert [ast.unparse(call) for call in calls if find_mismatched_placeholders(call)] == []


def test_customer_facing_errors_have_no_english_only_placeholders():
    # The web app only shows an InvalidField's reason if the reason has its own code.
    errors = [cls for cls in CloudError.entries().values() if Shown.PAGE in cls.shown_in and cls is not InvalidField]
    templates = [template for error in errors for template in error.page_words or [error.words]]
    assert [template for template in templates if placeholders.find_names(template) & ENGLISH_PLACEHOLDERS] == []
