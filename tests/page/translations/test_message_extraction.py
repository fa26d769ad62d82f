"""Tests for extracting translatable messages from the web app's TypeScript."""

from __future__ import annotations

import pytest

from page_messages import extract_from_typescript

pytestmark = pytest.mark.quick


def extract_messages(code: str) -> list[tuple[str, str, str]]:
    return [
        (message.context, message.english, message.plural)
        for message in extract_from_typescript(code, "notes.tsx", "customers")
    ]


@pytest.mark.parametrize(
    ("code", "messages"),
    [
        ("""<p>It's {t("Open (now), {name}?", { name: "x" })}</p>""", [("", "Open (now), {name}?", "")]),
        ('t(note?.state === "new" || has("x", 1) ? "Add" : "Change")', [("", "Add", ""), ("", "Change", "")]),
        ('t(\n  plural("{n} note", "{n} notes",),\n  { n },\n)', [("", "{n} note", "{n} notes")]),
        ('[inContext("verb", "Note"), msg("a\\u00a0b")]', [("verb", "Note", ""), ("", "a\u00a0b", "")]),
        ('split("x"); other.t("y"); translate(TITLE)', []),
    ],
)
def test_every_message_form_is_extracted(code: str, messages: list[tuple[str, str, str]]) -> None:
    assert extract_messages(code) == messages


@pytest.mark.parametrize("code", ["t(title)", "t(`Open ${name}`)", 't("Open " + name)', 't(a ? "Open" : b)', "msg(x)"])
def test_computed_message_is_rejected_with_line_number(code: str) -> None:
    with pytest.raises(SystemExit, match=r"notes\.tsx:2: "):
        extract_messages(f"\n{code}")
