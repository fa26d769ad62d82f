"""Apply one operation to several items: continue after a failure, and report all failures at the end."""

from __future__ import annotations

import sys
from contextlib import contextmanager
from typing import TYPE_CHECKING

from cloudgrpc.errors import BadInput, CloudError, Missing, NotSignedIn, OutputFailed, Unavailable, UsageWrong
from cloudgrpc.terminal import render

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from cloudgrpc.client.places import Places, RemotePlace


class Attempts:
    def __init__(self) -> None:
        self._made = 0
        self._failures: list[CloudError] = []

    @contextmanager
    def one(self) -> Iterator[None]:
        """Count one attempt, and keep its failure for `finish`.

        Raises: errors that would make all other attempts fail as well, such as an unreachable gateway.
        """
        self._made += 1
        try:
            yield
        except (NotSignedIn, Unavailable, OutputFailed):
            raise
        except CloudError as error:
            self._failures.append(error)

    @contextmanager
    def naming(self) -> Iterator[None]:
        """Count a failed attempt if the block looks up a path or ID that does not exist."""
        try:
            yield
        except (Missing, BadInput, UsageWrong) as error:
            self._made += 1
            self._failures.append(error)

    def named(self, places: Places, words: Sequence[str]) -> list[RemotePlace]:
        """Return the files and folders to which the words refer, without duplicates. Expand wildcards."""
        found: dict[str, RemotePlace] = {}
        for word in words:
            with self.naming():
                found |= {place.entry_id: place for place in places.expand([word])}
        return list(found.values())

    def finish(self, done: str) -> None:
        """Report the failures, if there are any. `done`: what should have happened, such as "deleted".

        Raises: the failure itself if there was only one attempt. After several attempts, it prints each failure and
        raises a summary, which has the type of the first failure.
        """
        if not self._failures:
            return
        first = self._failures[0]
        if self._made == 1:
            raise first
        for failure in self._failures:
            print(render.printable(str(failure)), file=sys.stderr)
        raise type(first).told(f"{len(self._failures)} of {self._made} couldn't be {done}.")
