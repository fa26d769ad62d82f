"""Apply an operation to several items, continuing after failures and reporting them all at the end."""

from __future__ import annotations

import sys
from contextlib import contextmanager
from typing import TYPE_CHECKING

from cloudgrpc.client.terminal import render
from cloudgrpc.errors import BadInput, CloudError, Missing, NotSignedIn, OutputFailed, Unavailable, UsageWrong

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from cloudgrpc.client.places import Places, RemotePlace


class BulkOperation:
    def __init__(self, *, ignores_missing: bool = False) -> None:
        self._ignores_missing = ignores_missing
        self._made = 0
        self._failures: list[CloudError] = []

    @contextmanager
    def attempt(self) -> Iterator[None]:
        """Count an attempt and, if it fails, record the error for `finish`.

        Raises: errors that would make every other attempt fail too, such as an unreachable gateway.
        """
        self._made += 1
        try:
            yield
        except NotSignedIn, Unavailable, OutputFailed:
            raise
        except CloudError as error:
            self._record(error)

    @contextmanager
    def catch_lookup_errors(self) -> Iterator[None]:
        """Record a failed attempt if the block looks up a path or ID that doesn't exist."""
        try:
            yield
        except (Missing, BadInput, UsageWrong) as error:
            self._made += 1
            self._record(error)

    def _record(self, error: CloudError) -> None:
        if not (self._ignores_missing and isinstance(error, Missing)):
            self._failures.append(error)

    def resolve(self, places: Places, words: Sequence[str]) -> list[RemotePlace]:
        """Resolve paths, IDs and wildcards to a list of files and folders without duplicates."""
        matches: dict[str, RemotePlace] = {}
        for pattern in words:
            with self.catch_lookup_errors():
                matches |= {place.entry_id: place for place in places.expand([pattern])}
        return list(matches.values())

    def finish(self, verb: str) -> None:
        """Report any failures. `verb` is the past participle to use in the summary, such as "deleted".

        Raises: the original error if there was only one attempt. Otherwise, each error is printed and a summary is
        raised, with the same type as the first error.
        """
        if not self._failures:
            return
        first = self._failures[0]
        if self._made == 1:
            raise first
        for failure in self._failures:
            print(render.printable(str(failure)), file=sys.stderr)
        raise type(first).with_message(f"{len(self._failures)} of {self._made} couldn't be {verb}.")
