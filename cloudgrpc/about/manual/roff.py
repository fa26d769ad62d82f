"""Format text as roff, the man page format. Both groff and mandoc can display the result."""

from __future__ import annotations

import re
import textwrap
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

# roff would replace these characters with typographic ones, breaking commands copied from the man page.
ESCAPES = {"\\": r"\e", "-": r"\-", "'": r"\(aq", "^": r"\(ha", "~": r"\(ti", "`": r"\(ga", "…": "..."}


def escape(text: str) -> str:
    escaped = "".join(ESCAPES.get(char, char) for char in text)
    return re.sub(r"^\.", r"\\&.", escaped, flags=re.MULTILINE)


def bold(text: str) -> str:
    return rf"\fB{escape(text)}\fR"


def italic(text: str) -> str:
    return rf"\fI{escape(text)}\fR"


def format_sentence(text: str) -> str:
    """Return the text as one line that begins with a capital letter and ends with a full stop."""
    line = " ".join(text.split()).rstrip(".")
    return f"{line[:1].upper()}{line[1:]}." if line else ""


def format_title(macro: str, text: str) -> str:
    return f'.{macro} "{escape(text)}"'


def entry(tag: str, text: str) -> Iterator[str]:
    """Yield a list entry with a term and its description. `tag` is the term, already formatted as roff."""
    yield from (".TP", tag, escape(text) or r"\&")


def join_lines(lines: Iterable[str]) -> str:
    """Join the lines of the man page.

    Drop any .PP (new paragraph) that follows a heading, because the heading already starts a paragraph.
    """
    kept: list[str] = []
    for line in lines:
        if line != ".PP" or not kept or not kept[-1].startswith((".SH", ".SS")):
            kept.append(line)
    return "\n".join(kept) + "\n"


def format_paragraphs(text: str) -> Iterator[str]:
    """Yield the text as roff paragraphs. Lines that are indented or contain columns keep their line breaks.

    `text_lines` collects running text, which the viewer wraps. `verbatim_lines` collects the lines after it, which are
    shown as an example.
    """
    for paragraph in re.split(r"\n\s*\n", textwrap.dedent(text).strip("\n")):
        text_lines: list[str] = []
        verbatim_lines: list[str] = []
        for line in paragraph.splitlines():
            if line.startswith(" ") or "   " in line:
                verbatim_lines.append(line)
            elif verbatim_lines:
                yield from _format_paragraph(text_lines, verbatim_lines)
                text_lines = [line]
                verbatim_lines = []
            else:
                text_lines.append(line)
        yield from _format_paragraph(text_lines, verbatim_lines)


def _format_paragraph(text_lines: list[str], verbatim_lines: list[str]) -> Iterator[str]:
    if text_lines:
        yield from (".PP", escape(" ".join(line.strip() for line in text_lines)))
    if verbatim_lines:
        yield from format_example("\n".join(verbatim_lines))


def format_example(text: str) -> Iterator[str]:
    """Yield the text as a preformatted block."""
    yield from (".PP", ".RS 4", ".nf", *escape(textwrap.dedent(text)).splitlines(), ".fi", ".RE")
