"""Parse sizes entered by users, such as 10M, 1,5 GB or 10 Mo."""

from __future__ import annotations

import argparse
import re
from typing import TYPE_CHECKING

from cloudgrpc.base.text.invisible_characters import clean_number
from cloudgrpc.client.terminal.ambiguous_input import disambiguate
from cloudgrpc.errors import UsageWrong

if TYPE_CHECKING:
    from collections.abc import Container, Sequence

SIZE = re.compile(r"([\d.,][\d., ']{0,40}?)\s*([kmgtp]?)(?:i?[bo]|bytes?|octets?)?", re.ASCII | re.IGNORECASE)

# A unit passed as a separate argument. The pattern is strict, because `go` and `M` could be names.
UNIT = re.compile(r"[kKMGTP]i?[Bo]")

DECIMAL = re.compile(r"\d*[.,]?\d+")
GROUPED = re.compile(r"(?P<whole>[1-9]\d{0,2}([., '])\d{3}(?:\2\d{3})*)(?:(?!\2)[.,](?P<fraction>\d+))?")
FACTORS = {"": 1, "k": 1 << 10, "m": 1 << 20, "g": 1 << 30, "t": 1 << 40, "p": 1 << 50}

# The maximum value of int64, the type that the gRPC API uses for sizes.
MAX_SIZE_BYTES = (1 << 63) - 1


def parse_size(value: str) -> int:
    """Parse a size into bytes. 10k, 10kb, 10 ko and 10KiB all mean 10 * 1024, as in the program's output."""
    match = SIZE.fullmatch(clean_number(value))
    bytes_ = -1
    numbers = _list_candidate_values(match[1], has_prefix=bool(match[2])) if match else None
    if match and numbers:
        try:
            # A number such as 1,500 is ambiguous, so a user at a terminal is asked which value they mean.
            number = disambiguate(value, {f"{number:g}{match[2].upper()}B": number for number in numbers})
        except UsageWrong as error:
            raise argparse.ArgumentTypeError(str(error).rstrip(".")) from error
        bytes_ = round(number * FACTORS[match[2].lower()])
    if not 0 <= bytes_ <= MAX_SIZE_BYTES:
        raise argparse.ArgumentTypeError(f"{value} isn't a valid size; use a format like 500k, 10M or 1.5G")
    return bytes_


def join_units(words: Sequence[str], options: Container[str]) -> list[str]:
    """Join an unquoted number and unit that follow one of `options`, as in `--larger 10 MB`."""
    joined: list[str] = []
    for arg in words:
        if UNIT.fullmatch(arg) and len(joined) > 1 and joined[-2] in options and DECIMAL.fullmatch(joined[-1]):
            joined[-1] += f" {arg}"
        else:
            joined.append(arg)
    return joined


def _list_candidate_values(text: str, *, has_prefix: bool) -> list[float]:
    """Return the values that a number could mean: "1,500" may be 1.5 or 1500.

    A single dot is always a decimal point. Without a unit prefix such as k or M (`has_prefix`), the number counts whole
    bytes, so "1,500" can only be 1500.
    """
    decimal = [float(text.replace(",", "."))] if DECIMAL.fullmatch(text) else []
    grouped = GROUPED.fullmatch(text)
    if not grouped or (decimal and "." in text):
        return decimal
    thousands = float(f"{grouped['whole'].replace(grouped[2], '')}.{grouped['fraction'] or 0}")
    return [*decimal, thousands] if has_prefix else [thousands]
