"""Check the syntax of the manual's Mermaid diagrams, as far as that's possible without a browser."""

from __future__ import annotations

import re

import pytest

from support.manual import PAGES, blocks

DIAGRAMS = [(page, block) for page, text in PAGES.items() for language, block in blocks(text) if language == "mermaid"]
NAME = r"[A-Za-z]\w*"
ARROW = r"(?:<<)?--?(?:>>|>|x|\))"
OPENING, BETWEEN = r"(loop|alt|opt|par|critical|break) \S.*", {"else": "alt", "and": "par", "option": "critical"}
WITHOUT_ARROW = re.compile(
    rf"(?:participant|actor) {NAME}(?: as \S.*)?|Note (?:over|left of|right of) ({NAME}(?:,{NAME})?): \S.*"
)


def faults(diagram: str) -> list[str]:
    """Return the lines of a sequence diagram that Mermaid would reject or misinterpret."""
    names = set(re.findall(rf"^\s*(?:participant|actor) ({NAME})", diagram, flags=re.MULTILINE))
    wrong, opened = [], list[str]()
    for line in map(str.strip, diagram.splitlines()[1:]):
        message = re.fullmatch(rf"({NAME}){ARROW}({NAME}): \S.*", line)
        if ";" in line or "#" in line:  # ";" would end the statement, and "#" would start a character code
            wrong.append(line)
        elif message:
            wrong += [line] if {*message.groups()} - names else []
        elif block := re.fullmatch(OPENING, line):
            opened.append(block[1])
        elif line == "end":
            wrong += [] if opened and opened.pop() else [line]
        elif (word := line.partition(" ")[0]) in BETWEEN:
            wrong += [] if opened[-1:] == [BETWEEN[word]] else [line]
        elif not (other := WITHOUT_ARROW.fullmatch(line)) or set((other[1] or "").split(",")) - names - {""}:
            wrong.append(line)
    return wrong + opened


@pytest.mark.parametrize(("page", "diagram"), DIAGRAMS, ids=[f"{page}-{n}" for n, (page, _) in enumerate(DIAGRAMS)])
def test_a_diagram_is_well_formed(page: str, diagram: str) -> None:
    kind = diagram.split(maxsplit=1)[0]
    assert kind in {"sequenceDiagram", "flowchart"}
    if kind == "sequenceDiagram":
        assert faults(diagram) == []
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
def test_a_fault_is_found(line: str) -> None:
    assert faults(f"sequenceDiagram\nparticipant A\nactor B\n{line}\nA->>B: hello")


def test_there_is_a_diagram_of_each_flow() -> None:
    assert len(DIAGRAMS) >= 6
