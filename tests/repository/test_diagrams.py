"""Check the syntax of the manual's Mermaid diagrams, as far as that's possible without a browser."""

from __future__ import annotations

import re

import pytest

from support.docs.manual import PAGES, code_blocks

DIAGRAMS = [
    (page, block) for page, text in PAGES.items() for language, block in code_blocks(text) if language == "mermaid"
]
NAME = r"[A-Za-z]\w*"
ARROW = r"(?:<<)?--?(?:>>|>|x|\))"
OPENING, BETWEEN = r"(loop|alt|opt|par|critical|break) \S.*", {"else": "alt", "and": "par", "option": "critical"}
WITHOUT_ARROW = re.compile(
    rf"(?:participant|actor) {NAME}(?: as \S.*)?|Note (?:over|left of|right of) ({NAME}(?:,{NAME})?): \S.*"
)


def find_syntax_errors(diagram: str) -> list[str]:
    """Return the lines of a sequence diagram that Mermaid would reject or misinterpret."""
    names = set(re.findall(rf"^\s*(?:participant|actor) ({NAME})", diagram, flags=re.MULTILINE))
    errors, open_blocks = [], list[str]()
    for line in map(str.strip, diagram.splitlines()[1:]):
        message = re.fullmatch(rf"({NAME}){ARROW}({NAME}): \S.*", line)
        if ";" in line or "#" in line:  # ";" would end the statement, and "#" would start a character code
            errors.append(line)
        elif message:
            errors += [line] if {*message.groups()} - names else []
        elif block := re.fullmatch(OPENING, line):
            open_blocks.append(block[1])
        elif line == "end":
            errors += [] if open_blocks and open_blocks.pop() else [line]
        elif (word := line.partition(" ")[0]) in BETWEEN:
            errors += [] if open_blocks[-1:] == [BETWEEN[word]] else [line]
        elif not (other := WITHOUT_ARROW.fullmatch(line)) or set((other[1] or "").split(",")) - names - {""}:
            errors.append(line)
    return errors + open_blocks


@pytest.mark.parametrize(("page", "diagram"), DIAGRAMS, ids=[f"{page}-{n}" for n, (page, _) in enumerate(DIAGRAMS)])
def test_diagram_has_valid_syntax(page: str, diagram: str) -> None:
    kind = diagram.split(maxsplit=1)[0]
    assert kind in {"sequenceDiagram", "flowchart"}
    if kind == "sequenceDiagram":
        assert find_syntax_errors(diagram) == []
    else:
        assert all(diagram.count(left) == diagram.count(right) for left, right in ("[]", "()", "{}"))
        assert diagram.count('"') % 2 == 0


@pytest.mark.parametrize(
    "line",
    [
        "A->>C: to nobody",
        "A->>B",
        "A->>B: one; two",
        "end",
        "else what",
        "loop for ever",
        "Note over A,C: where",
        "A B",
    ],
)
def test_diagram_check_detects_syntax_errors(line: str) -> None:
    assert find_syntax_errors(f"sequenceDiagram\nparticipant A\nactor B\n{line}\nA->>B: hello")


def test_manual_has_a_diagram_for_each_flow() -> None:
    assert len(DIAGRAMS) >= 6
