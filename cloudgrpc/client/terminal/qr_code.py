"""Draw a short text as a QR code in a terminal."""

from __future__ import annotations

from itertools import zip_longest

# Higher QR code versions don't fit in an 80-column terminal, and phones can't scan a code whose lines wrap.
MAX_VERSION = 13

# Each character shows two vertically stacked modules. The colours are set explicitly, because a dark theme would invert
# the code.
HALF_BLOCKS = {(0, 0): " ", (1, 0): "▀", (0, 1): "▄", (1, 1): "█"}
BLACK_ON_WHITE = "\x1b[30;107m"
RESET = "\x1b[0m"


def render_for_terminal(text: str, *, has_colors: bool = True) -> str:
    """Render `text` as a QR code, or return "" if it is too long."""
    # The library is slow to import, and few commands draw a code.
    import segno

    try:
        code = segno.make_qr(text, encoding="utf-8")
    except segno.DataOverflowError:
        return ""
    if int(code.version) > MAX_VERSION:
        return ""
    rows = [list(row) for row in code.matrix_iter()]
    lines = []
    for upper, lower in zip_longest(rows[::2], rows[1::2], fillvalue=[0] * len(rows)):
        line = "".join(HALF_BLOCKS[pair] for pair in zip(upper, lower, strict=True))
        lines.append(f"{BLACK_ON_WHITE}{line}{RESET}" if has_colors else line)
    return "\n".join(lines)
