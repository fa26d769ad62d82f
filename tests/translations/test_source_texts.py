"""Test that the source code fills in every message's placeholders, even on code paths that no other test reaches."""

from __future__ import annotations

import ast
import re

import pytest

import messages
from cloudgrpc.base.languages import placeholders
from cloudgrpc.base.remedies import REMEDIES
from cloudgrpc.errors import CloudError

pytestmark = pytest.mark.quick

# Error placeholders that the code fills with English text.
ENGLISH_PLACEHOLDERS = {"reason", "what", "status_"}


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


def list_customer_errors():
    return [messages.translate_for_customers(error, "en") for error in CloudError.entries().values()]


def test_customer_facing_errors_have_no_english_only_placeholders():
    assert [text for text in list_customer_errors() if placeholders.find_names(text) & ENGLISH_PLACEHOLDERS] == []


def test_customer_facing_errors_mention_no_commands_or_server_internals():
    jargon = re.compile(r"\b(nodes?|chunks?|gateway|checksum|cloudgrpc|remedy)\b", re.IGNORECASE)
    assert list(filter(jargon.search, list_customer_errors())) == []
