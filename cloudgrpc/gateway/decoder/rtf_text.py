"""Find the text in an RTF file, including the parts that striprtf skips."""

from __future__ import annotations

import re

from striprtf.striprtf import rtf_to_text

# Pictures are stored in hexadecimal, and striprtf would spend the whole time limit on stepping through them.
PICTURE_DATA = re.compile(rb"(?<=\s)[0-9a-fA-F]{64}[0-9a-fA-F\r\n]*")
# The start of a header, footer, note, comment or text box. An invoice has its phone and tax numbers in its footer.
_ASIDE = rb"\{\s*(?:\\\*\s*)?\\(?:(?:header|footer)[lrf]?|footnote|annotation|shptxt|dptxbxtext)\b"
_GROUP_EDGE = re.compile(rb"(?P<aside>%b)|(?P<escape>\\[\\{}])|[{}]" % _ASIDE)
# OpenOffice marks a character style as optional in the middle of a group, and striprtf would skip the text after it.
_OPTIONAL_STYLE = re.compile(rb"(?<=[a-z\d])\\\*(?=\\cs\d)")


def read_rtf(content: bytes) -> str:
    """Return the body's text, followed by that of the headers, footers, notes, comments and text boxes."""
    content = _OPTIONAL_STYLE.sub(b"", content)
    # striprtf's pattern for links is greedy, and takes quadratic time on a long line. Line breaks mean nothing in RTF.
    content = _move_asides_to_end(content).replace(b"{\\field", b"{\n\\field")
    return rtf_to_text(content.decode("cp1252", errors="replace"), errors="replace")


def _move_asides_to_end(content: bytes) -> bytes:
    """Turn each aside into a paragraph after the body, so that it's read and doesn't split a phrase."""
    body = bytearray()
    asides: list[bytearray] = []
    # For each open group, where its content goes.
    targets: list[bytearray] = []
    position = 0
    for edge in _GROUP_EDGE.finditer(content):
        if edge["escape"]:
            continue
        target = targets[-1] if targets else body
        target += content[position : edge.start()]
        position = edge.end()
        if edge["aside"]:
            # An empty group takes its place, to end any control word before it.
            target += b"{}"
            asides.append(bytearray(rb"{\par"))
            targets.append(asides[-1])
        elif edge[0] == b"{":
            target += b"{"
            targets.append(target)
        elif len(targets) > 1:
            targets.pop().extend(b"}")
        else:
            return b"".join([body, *asides, b"}"])
    # The file is cut short.
    (targets[-1] if targets else body).extend(content[position:])
    for target in targets[1:]:
        target.extend(b"}")
    return b"".join([body, *asides])
