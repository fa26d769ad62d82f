"""Exclude files from folder transfers, using patterns in .gitignore syntax."""

from __future__ import annotations

import os
import re
from typing import TYPE_CHECKING

from cloudgrpc.client.transfers.local_files import local_fault
from cloudgrpc.core.files.paths import name_key
from cloudgrpc.errors import UsageWrong
from cloudgrpc.text import text_files

if TYPE_CHECKING:
    from collections.abc import Sequence
    from pathlib import Path, PurePath

IGNORE_FILE = ".cloudgrpcignore"


class ExcludePatterns:
    """Exclude patterns for paths inside a folder. The last matching pattern wins."""

    def __init__(self, patterns: Sequence[str] = ()) -> None:
        """Raises: UsageWrong for an invalid pattern."""
        self._patterns = patterns
        self._spec = None
        if patterns:
            # Imported lazily, because most transfers don't need it and shouldn't wait for it.
            from pathspec import GitIgnoreSpec

            try:
                self._spec = GitIgnoreSpec.from_lines(map(name_key, patterns), backend="simple")
            except (ValueError, re.error) as error:
                raise UsageWrong(reason=f"invalid exclude pattern: {error}") from error

    def __bool__(self) -> bool:
        return self._spec is not None

    def with_ignore_file(self, folder: Path) -> ExcludePatterns:
        """Return the patterns from a local folder's ignore file, followed by this object's patterns.

        Raises: LocalFile, UsageWrong.
        """
        path = folder / IGNORE_FILE
        exists = os.path.isfile(path)  # noqa: PTH113 - Path raises for a folder that cannot be read
        return ExcludePatterns([*read_patterns(path), *self._patterns]) if exists else self

    def matches(self, path: PurePath, top: PurePath, *, is_folder: bool) -> bool:
        """Return whether `path`, which is inside the folder `top`, is excluded."""
        if self._spec is None:
            return False
        relative = name_key(path.relative_to(top).as_posix())
        return self._spec.match_file(f"{relative}/" if is_folder else relative)


NO_EXCLUDES = ExcludePatterns()


def read_patterns(path: Path) -> list[str]:
    """Return the lines of a pattern file. Raises: LocalFile."""
    try:
        return text_files.read(path).splitlines()
    except (OSError, ValueError) as error:
        raise local_fault(error, path) from error
