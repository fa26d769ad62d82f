"""Detect numbers that mean different things in different countries."""

from __future__ import annotations

import argparse
import re

# People don't end a decimal fraction with a zero, so only numbers that end in 0 are treated as ambiguous, and 1.125 is
# accepted.
_THOUSANDS = re.compile(r"[+-]?[1-9]\d{0,2}\.\d\d0")
_SEPARATED = re.compile(r"[+-]?\d+([.,'\s]\d+)+")
_DECIMAL = re.compile(r"[+-]?\d+\.\d+")


def describe_ambiguity(text: str) -> str:
    """Return the reason for rejecting a number such as 2.000 or 1,5, or "" for any other text."""
    number = text.strip()
    if _THOUSANDS.fullmatch(number):
        return f"{number} is ambiguous; use {number.replace('.', '')} or {float(number):g}"
    if _SEPARATED.fullmatch(number) and not _DECIMAL.fullmatch(number):
        return f"enter {number} without thousands separators and use a dot for decimals, as in 2000 or 1.5"
    return ""


def parse_decimal(value: str) -> float:
    """Parse a flag's value as a decimal number. Raises: ArgumentTypeError, ValueError."""
    if reason := describe_ambiguity(value):
        raise argparse.ArgumentTypeError(reason)
    return float(value)


def parse_float_or_text(literal: str) -> float | str:
    """Parse a TOML or JSON float, leaving an ambiguous one as a string so that its setting can reject it."""
    return literal if describe_ambiguity(literal) else float(literal)
