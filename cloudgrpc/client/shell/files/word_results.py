"""Print the results of `find --contents`."""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING

from cloudgrpc.client.shell.files.entries import to_json
from cloudgrpc.client.terminal import render

if TYPE_CHECKING:
    from cloudgrpc.client.places import Places
    from cloudgrpc.client.search import WordResults

MAX_LISTED_FILES = 20
REASONS = {
    "too_large": "too large",
    "too_long": "only the beginning was read",
    "protected": "password-protected",
    "format": "unsupported format",
    "unreadable": "damaged or unreadable",
    "embedded": "embedded files weren't read",
    "pages": "some scanned pages weren't read",
    "no_ocr": "the server can't read this scan yet",
    "outdated": "waiting to be read again",
}


def print_word_results(results: WordResults, places: Places, *, as_json: bool) -> None:
    """Print each path, with its snippet on a terminal. If the results may be incomplete, say so on stderr."""
    warning = _describe_gaps(results)
    is_terminal = sys.stdout.isatty()
    if as_json:
        render.print_json_list(
            {**to_json(match.place), "snippet": match.snippet or None, "page": match.page or None}
            for match in results.matches
        )
    elif results.matches:
        for match in results.matches:
            print(render.printable(places.near(match.place)))
            if match.snippet and is_terminal:
                page = f"page {match.page}: " if match.page else ""
                print(f"    {page}{render.printable(match.snippet)}")
    elif is_terminal and not warning:
        print("No matches found.")
    if warning:
        print(warning, file=sys.stderr)


def _describe_gaps(results: WordResults) -> str:
    if not results.supports_contents:
        return "Only names were searched. Searching inside files is turned off on this server, or needs an upgrade."
    lines = []
    if results.unread_count:
        lines.append(
            f"The server hasn't read {render.count(results.unread_count, 'file')} yet, so matches may be missing."
        )
    if results.partly_read_count:
        lines.append(f"{render.count(results.partly_read_count, 'file')} couldn't be fully searched:")
        listed = results.partly_read[:MAX_LISTED_FILES]
        lines += [render.printable(f"    {path}: {REASONS.get(reason, reason)}") for path, reason in listed]
        if unlisted_count := results.partly_read_count - len(listed):
            lines.append(f"    and {unlisted_count} more")
    return "\n".join(lines)
