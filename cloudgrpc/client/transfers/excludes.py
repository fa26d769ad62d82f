"""Exclude files from folder transfers, using patterns in .gitignore syntax and local paths."""

from __future__ import annotations

import os
import re
from contextlib import suppress
from pathlib import Path, PurePath
from typing import TYPE_CHECKING

from cloudgrpc.base.text import text_files
from cloudgrpc.client.transfers.disk_names import DiskFolder
from cloudgrpc.client.transfers.local_files import local_fault
from cloudgrpc.core.files.ignore_rules import IgnoreRule, parse_rule, strip_trailing_blanks
from cloudgrpc.core.files.paths import name_key
from cloudgrpc.errors import UsageWrong

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

IGNORE_FILE = ".cloudgrpcignore"


class ExcludePatterns:
    """Exclude patterns for paths inside a folder. The last matching pattern wins."""

    def __init__(
        self, patterns: Sequence[str] = (), folder: Path | None = None, ignore_lines: Sequence[str] = ()
    ) -> None:
        """`ignore_lines` come from an ignore file, and `patterns` override them.

        A pattern that is also a path to something in the local `folder`, such as ./private, matches that item too.
        As in git, patterns ignore case if that folder's disk does.

        Raises: UsageWrong for an invalid pattern.
        """
        self._patterns = patterns
        flags = _get_flags(folder) if folder and (patterns or ignore_lines) else re.NOFLAG
        # An ignore file must mean the same whichever folder the command is run from.
        self._rules = [
            *(rule for line in ignore_lines for rule in _build_rules(line, folder, folder, flags)),
            *(rule for line in patterns for rule in _build_rules(line, folder, Path(), flags)),
        ]
        self._is_folder_excluded = {"": False}

    def __bool__(self) -> bool:
        return bool(self._rules)

    def anchored_to(self, folder: Path, ignore_lines: Sequence[str] = ()) -> ExcludePatterns:
        """Return the patterns for a transfer to or from a local folder. Raises: UsageWrong."""
        return ExcludePatterns(self._patterns, folder, ignore_lines)

    def with_ignore_file(self, folder: Path) -> ExcludePatterns:
        """Like `anchored_to`, but also apply the folder's ignore file. Raises: LocalFile, UsageWrong."""
        path = folder / IGNORE_FILE
        exists = os.path.isfile(path)  # noqa: PTH113 - Path raises for a folder that cannot be read
        lines = read_patterns(path) if exists else []
        for line in lines:
            # The file may have come from someone else, so say where the pattern is.
            _parse(line, source=f" in {path}")
        return self.anchored_to(folder, lines)

    def matches(self, path: PurePath, top: PurePath, *, is_folder: bool) -> bool:
        """Return whether `path`, which is inside the folder `top`, is excluded or is in an excluded folder."""
        if not self._rules:
            return False
        relative = name_key(path.relative_to(top).as_posix())
        return self._excludes_folder(relative.rpartition("/")[0]) or self._apply_rules(relative, is_folder=is_folder)

    def matches_argument(self, path: Path, *, is_folder: bool, is_alone: bool = False) -> bool:
        """Return whether an item that was named in the command is excluded. `path` is its local path.

        Patterns describe a named folder's contents, so the folder itself is only excluded by its path, and
        never if it's the only item (`is_alone`): `upload -r app --exclude app/` is about app/app.
        """
        if not self._patterns or (is_folder and is_alone):
            return False
        name = name_key(Path(os.path.abspath(path)).name)  # noqa: PTH100 - resolve() would follow a link
        flags = _get_flags(path.parent)
        rules: list[IgnoreRule] = []
        for line in self._patterns:
            if not is_folder:
                rules += _build_rules(line, path.parent, Path(), flags)
            elif set(line).isdisjoint("*?"):
                rules += _anchor(line, path.parent, Path(), flags, is_dot_the_folder=False)
        return _is_excluded(rules, name, is_folder=is_folder)

    def _excludes_folder(self, relative: str) -> bool:
        unknown = []
        while relative not in self._is_folder_excluded:
            unknown.append(relative)
            relative = relative.rpartition("/")[0]
        is_excluded = self._is_folder_excluded[relative]
        for folder in reversed(unknown):
            is_excluded = is_excluded or self._apply_rules(folder, is_folder=True)
            self._is_folder_excluded[folder] = is_excluded
        return is_excluded

    def _apply_rules(self, relative: str, *, is_folder: bool) -> bool:
        return _is_excluded(self._rules, relative, is_folder=is_folder)


NO_EXCLUDES = ExcludePatterns()


def read_patterns(path: Path) -> list[str]:
    """Return the lines of a pattern file. Raises: LocalFile."""
    try:
        return text_files.read(path).splitlines()
    except (OSError, ValueError) as error:
        raise local_fault(error, path) from error


def _is_excluded(rules: Sequence[IgnoreRule], relative: str, *, is_folder: bool) -> bool:
    name = relative.rpartition("/")[2]
    for rule in reversed(rules):
        if rule.matches(relative, name, is_folder=is_folder):
            return not rule.is_negated
    return False


def _get_flags(folder: Path) -> re.RegexFlag:
    return re.IGNORECASE if DiskFolder(folder).ignores_case else re.NOFLAG


def _build_rules(line: str, folder: Path | None, base: Path | None, flags: re.RegexFlag) -> list[IgnoreRule]:
    anchored = _anchor(line, folder, base, flags) if folder and base else ()
    return [*_parse(line, flags), *anchored]


def _parse(line: str, flags: re.RegexFlag = re.NOFLAG, source: str = "") -> list[IgnoreRule]:
    # On Windows, Tab ends a folder's path with a backslash, which would be an unfinished escape.
    pattern = f"{line[:-1]}/" if line.endswith(os.sep) else line
    try:
        rule = parse_rule(name_key(pattern), flags)
    except ValueError as error:
        raise UsageWrong(reason=f"invalid exclude pattern {line}{source}: {error}") from error
    return [rule] if rule else []


def _anchor(
    line: str, folder: Path, base: Path, flags: re.RegexFlag, *, is_dot_the_folder: bool = True
) -> Iterator[IgnoreRule]:
    """Yield rules for the item in `folder` that a pattern names, if it's read as a local path starting from `base`.

    With `is_dot_the_folder`, ./NAME starts from `folder` if it would otherwise be outside it.
    """
    is_negated = line.startswith("!")
    typed = strip_trailing_blanks(line).removeprefix("!").replace(os.sep, "/")
    if "/" not in typed or "\0" in typed or line.startswith("#"):
        return
    path = base / os.path.expanduser(typed)  # noqa: PTH111 - Path raises for an unknown user
    relative = _find_relative_path(path, folder, flags)
    if not relative and is_dot_the_folder and typed.startswith("./"):
        path = folder / typed
        relative = _find_relative_path(path, folder, flags)
    if not relative:
        return
    # Tab also adds a slash to a symlink that points to a folder.
    is_folder_only = typed.endswith("/") and not os.path.islink(path)  # noqa: PTH114 - Path raises without access
    if os.path.lexists(path) or "[" in relative:
        # Tab doesn't escape the brackets in a name such as "Tax [2026]".
        yield IgnoreRule(re.compile(re.escape(relative), flags), is_negated, is_folder_only)
    yield from _parse(f"{'!' if is_negated else ''}/{relative}{'/' if is_folder_only else ''}", flags)


def _find_relative_path(path: Path, folder: Path, flags: re.RegexFlag) -> str:
    """Return `path` relative to `folder`, or "" if it isn't inside it. Either may be reached through a symlink."""
    # Making a path absolute fails if the current folder has been deleted.
    with suppress(OSError):
        for resolve in (os.path.abspath, os.path.realpath):
            inner = PurePath(name_key(os.path.normpath(Path(resolve(path.parent), path.name))))
            outer = PurePath(name_key(resolve(folder)))
            prefix = f"{outer.as_posix().rstrip('/')}/"
            if match := re.fullmatch(f"{re.escape(prefix)}(.+)", inner.as_posix(), flags | re.DOTALL):
                return match[1]
    return ""
