"""Read the pages of the manual, which are README.md and the files in docs/, and find code blocks and links in them."""

from __future__ import annotations

import re
from pathlib import Path
from textwrap import dedent
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Iterator

ROOT = Path(__file__).parents[3]
PATHS = [
    ROOT / "README.md",
    ROOT / "CHANGELOG.md",
    ROOT / ".github/SECURITY.md",
    *sorted((ROOT / "docs").rglob("*.md")),
]
PAGES = {str(path.relative_to(ROOT)): path.read_text(encoding="utf-8") for path in PATHS}

_FENCED = re.compile(r"^( *)```(\w*)\n(.*?)^\1```$", re.MULTILINE | re.DOTALL)


def code_blocks(text: str) -> Iterator[tuple[str, str]]:
    """Yield the language and the text of each fenced code block."""
    for _, language, block in _FENCED.findall(text):
        yield language, dedent(block)


def section(page: str, heading: str) -> str:
    """Return the text under a second-level heading, including its subsections."""
    _, rest = PAGES[page].split(f"\n## {heading}\n")
    return rest.partition("\n## ")[0]


def strip_code_blocks(text: str) -> str:
    """Return the page without its fenced code blocks."""
    return _FENCED.sub("", text)


def code_spans(text: str) -> list[str]:
    """Return all inline code spans (text between single backticks) outside code blocks."""
    return [span.replace("\\|", "|") for span in re.findall(r"`([^`\n]+)`", strip_code_blocks(text))]


def anchors(text: str) -> list[str]:
    """Return the anchors of a page's headings, as GitHub creates them for links."""
    headings = re.findall(r"^#+ (.+)$", strip_code_blocks(text), flags=re.MULTILINE)
    return [re.sub(r"[^\w\- ]", "", heading.strip().lower()).replace(" ", "-") for heading in headings]
