"""Describe the result of a transfer in words: the number of files, the speed, and the failures."""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING

from cloudgrpc.core.units import format_size
from cloudgrpc.terminal import render

if TYPE_CHECKING:
    from collections.abc import Sequence
    from pathlib import Path

    from cloudgrpc.client.transfers.parallel import Outcome
    from cloudgrpc.errors import CloudError


def tell(text: str) -> None:
    """Print a remark on stderr."""
    print(render.printable(text), file=sys.stderr)


def tell_grown(path: Path, size: int) -> None:
    tell(f"{path} grew during the upload. It was uploaded as it was when the upload started ({format_size(size)}).")


def travel_words(size: int, kept_bytes: int, where: str, seconds: float) -> str:
    """Describe one transferred file: its size, the speed, and how much was already there before.

    `where`: "here" for a download, "there" for an upload. `kept_bytes`: the part that was not transferred again.
    """
    travelled = render.speed_text(size - kept_bytes, seconds)
    if not kept_bytes:
        return travelled
    if kept_bytes == size:
        return f"{format_size(size)}, all of which was already {where}"
    _, _, speed = travelled.partition(", ")
    sizes = f"{format_size(size)}, of which {format_size(kept_bytes)} was already {where}"
    return f"{sizes}, {speed}" if speed else sizes


def many_words(outcome: Outcome, seconds: float) -> str:
    if not outcome.files:
        return render.count(0, "file")
    rate = f"{outcome.files / max(seconds, 0.001):,.0f} files/s"
    return f"{render.count(outcome.files, 'file')} ({render.speed_text(outcome.size, seconds)}, {rate})"


def there_words(count: int, where: str) -> str:
    """Describe how many files were skipped because the target already had them. Return "" for none."""
    if not count:
        return ""
    return f"; {render.count(count, 'file')} {'was' if count == 1 else 'were'} already {where}"


def excluded_words(count: int) -> str:
    return f"; {count:,} excluded" if count else ""


def missing_words(count: int) -> str:
    return "1 file or folder is missing" if count == 1 else f"{count:,} files or folders are missing"


def raise_failures(failures: Sequence[CloudError], words: str, going_on: str = "") -> None:
    """Print every failure, then raise one error for all of them.

    `words`: the message of that error. `going_on`: how to resume the transfer, or "".

    Raises: an error of the first failure's type, which sets the exit code and the hint.
    """
    if not failures:
        return
    for failure in failures:
        tell(str(failure))
    raise type(failures[0]).told(f"{words}; {going_on}." if going_on else f"{words}.")
