"""Recognise the typed numbers that mean different things in different countries."""

from __future__ import annotations

import argparse
import re

# Somebody who means a fraction writes no zero at its end, so 1.125 is not doubted.
_THOUSANDS = re.compile(r"[+-]?[1-9]\d{0,2}\.\d\d0")
_SEPARATED = re.compile(r"[+-]?\d+([.,'\s]\d+)+")
_DECIMAL = re.compile(r"[+-]?\d+\.\d+")


def doubt(text: str) -> str:
    """Return why a number such as 2.000 or 1,5 is refused, or "" for any other text."""
    number = text.strip()
    if _THOUSANDS.fullmatch(number):
        return f"{number} is ambiguous; use {number.replace('.', '')} or {float(number):g}"
    if _SEPARATED.fullmatch(number) and not _DECIMAL.fullmatch(number):
        return f"enter {number} without thousands separators and use a dot for decimals, as in 2000 or 1.5"
    return ""


def decimal(word: str) -> float:
    """Convert the argument of a flag. Raises: ArgumentTypeError, ValueError."""
    if reason := doubt(word):
        raise argparse.ArgumentTypeError(reason)
    return float(word)


def float_or_text(literal: str) -> float | str:
    """Convert a number of TOML or JSON, but keep a doubtful one as text, so that its setting can refuse it."""
    return literal if doubt(literal) else float(literal)
