"""Format the result of a transfer: the number of files, the speed and any failures."""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING

from cloudgrpc.client.terminal import render
from cloudgrpc.core.units import format_size

if TYPE_CHECKING:
    from collections.abc import Sequence
    from pathlib import Path

    from cloudgrpc.client.transfers.parallel import Outcome
    from cloudgrpc.errors import CloudError


def print_note(text: str) -> None:
    """Print a message to stderr."""
    print(render.printable(text), file=sys.stderr)


def warn_file_grew(path: Path, size: int) -> None:
    print_note(
        f"{path} grew during the upload. It was uploaded as it was when the upload started ({format_size(size)})."
    )


def warn_versions_dropped(name: str, count: int) -> None:
    versions = render.count(count, "previous version")
    print_note(f"Your storage is full, so {versions} of {name} had to be permanently deleted.")


def describe_transfer(size: int, kept_bytes: int, where: str, seconds: float) -> str:
    """Describe a transferred file: its size, the speed, and how much of it was already at the destination.

    `where` is "here" for a download and "there" for an upload. `kept_bytes` is the amount that didn't need to be
    transferred again.
    """
    transferred = render.speed_text(size - kept_bytes, seconds)
    if not kept_bytes:
        return transferred
    if kept_bytes == size:
        return f"{format_size(size)}, all of which was already {where}"
    _, _, speed = transferred.partition(", ")
    sizes = f"{format_size(size)}, of which {format_size(kept_bytes)} was already {where}"
    return f"{sizes}, {speed}" if speed else sizes


def describe_totals(outcome: Outcome, seconds: float) -> str:
    if not outcome.files:
        return render.count(0, "file")
    rate = f"{outcome.files / max(seconds, 0.001):,.0f} files/s"
    return f"{render.count(outcome.files, 'file')} ({render.speed_text(outcome.size, seconds)}, {rate})"


def describe_existing(count: int, where: str) -> str:
    """Describe how many files were skipped because the target already had them, or return "" if none were."""
    if not count:
        return ""
    return f"; {render.count(count, 'file')} {'was' if count == 1 else 'were'} already {where}"


def describe_excluded(count: int) -> str:
    return describe_count(count, "excluded")


def describe_count(count: int, label: str) -> str:
    """Return a part of a summary line, such as "; 3 skipped", or "" if the count is zero."""
    return f"; {count:,} {label}" if count else ""


def describe_missing(count: int) -> str:
    return "1 file or folder is missing" if count == 1 else f"{count:,} files or folders are missing"


def raise_failures(failures: Sequence[CloudError], words: str, resume_hint: str = "") -> None:
    """Print each failure, then raise a single error for all of them.

    `words` is the error message. `resume_hint` explains how to resume the transfer, or is "".

    Raises: an error of the same type as the first failure, which determines the exit code and the hint.
    """
    if not failures:
        return
    for failure in failures:
        print_note(str(failure))
    raise type(failures[0]).with_message(f"{words}; {resume_hint}." if resume_hint else f"{words}.")
