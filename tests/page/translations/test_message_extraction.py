"""Tests for extracting translatable messages from the web app's TypeScript."""

from __future__ import annotations

import pytest

from page_messages import in_typescript

pytestmark = pytest.mark.quick


def extracted(code: str) -> list[tuple[str, str, str]]:
    return [(one.context, one.english, one.plural) for one in in_typescript(code, "notes.tsx", "customers")]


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
def test_each_form_of_a_message_is_extracted(code: str, messages: list[tuple[str, str, str]]) -> None:
    assert extracted(code) == messages


@pytest.mark.parametrize("code", ["t(title)", "t(`Open ${name}`)", 't("Open " + name)', 't(a ? "Open" : b)', "msg(x)"])
def test_a_computed_text_is_refused_with_its_line(code: str) -> None:
    with pytest.raises(SystemExit, match=r"notes\.tsx:2: "):
        extracted(f"\n{code}")
