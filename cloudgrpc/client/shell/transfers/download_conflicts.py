"""Decide what a download should do if a local file has the same name but different content."""

from __future__ import annotations

import itertools
import os
from enum import StrEnum
from typing import TYPE_CHECKING

from cloudgrpc.client.shell.transfers.outcomes import print_note
from cloudgrpc.client.terminal import render
from cloudgrpc.client.terminal.terminal import ask, can_ask
from cloudgrpc.client.transfers.disk_names import fold_name
from cloudgrpc.core.files.paths import make_numbered_name

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable
    from pathlib import Path


class ExistingFilePolicy(StrEnum):
    """What to do with an existing file. The values are the corresponding `download` flags."""

    REPLACE = "--replace"
    SKIP = "--skip-existing"
    KEEP_BOTH = "--keep-both"


ANSWERS = {
    **dict.fromkeys(["y", "yes"], ExistingFilePolicy.REPLACE),
    **dict.fromkeys(["", "n", "no"], ExistingFilePolicy.SKIP),
    **dict.fromkeys(["k", "keep", "keep both"], ExistingFilePolicy.KEEP_BOTH),
}


class DownloadConflictResolver:
    def __init__(self, policy: ExistingFilePolicy | None, planned: Iterable[Path] = ()) -> None:
        """If `policy` is None, ask at a terminal and replace files in a script.

        `planned` contains every destination path of a multi-file download.
        """
        self._policy = policy
        self._planned = set(map(_key, planned))

    def choose_path(self, path: Path, is_equal: Callable[[Path], bool] = lambda _: False) -> Path | None:
        """Return where to save a download whose content isn't already at `path`, or None to skip it.

        `is_equal` returns whether a local file already has that content, so that repeated downloads don't pile up
        copies.
        """
        if not os.path.lexists(path) or not (path.is_symlink() or path.is_file()):
            # There's no need to ask if the path is unused. The download itself rejects folders and special files.
            return path
        match self._policy or self._ask(path):
            case ExistingFilePolicy.REPLACE:
                return path
            case ExistingFilePolicy.SKIP:
                print_note(f"Skipped {path} because it already exists")
                return None
            case ExistingFilePolicy.KEEP_BOTH:
                other = self._find_numbered_path(path, is_equal)
                print_note(f"Keeping {path} and saving the download as {other.name}")
                return other

    def _ask(self, path: Path) -> ExistingFilePolicy:
        """Ask what to do with an existing file. In a script, always replace it.

        An answer ending in "all" also applies to the remaining files.
        """
        if not can_ask():
            print_note(f"Replacing {path}")
            return ExistingFilePolicy.REPLACE
        for_all = '; add "all" to apply to the rest' if self._planned else ""
        question = f"{path} already exists. Replace it? (k to keep both{for_all}) [y/N/k] "
        while True:
            answer = ask(render.printable(question)).lower()
            if policy := ANSWERS.get(answer.removesuffix(" all")):
                self._policy = policy if answer.endswith(" all") else None
                return policy

    def _find_numbered_path(self, path: Path, is_equal: Callable[[Path], bool]) -> Path:
        paths = (path.with_name(make_numbered_name(path.name, number)) for number in itertools.count(2))
        unplanned = (other for other in paths if _key(other) not in self._planned)
        chosen = next(other for other in unplanned if not os.path.lexists(other) or is_equal(other))
        self._planned.add(_key(chosen))
        return chosen


def _key(path: Path) -> str:
    # Case-fold the path, because some file systems are case-insensitive.
    return fold_name(str(path))
