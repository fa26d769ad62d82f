"""Split the arguments of `upload` into local paths and a target in the drive."""

from __future__ import annotations

import glob
import os
from pathlib import Path
from typing import TYPE_CHECKING

from cloudgrpc.client.address import ID, SHARED, is_pattern
from cloudgrpc.errors import FolderUnknown, InvalidField, LocalFile, Missing, UsageWrong
from cloudgrpc.system.files import SEPARATORS
from cloudgrpc.terminal import render
from cloudgrpc.terminal.terminal import can_ask, choose, shell_quoted

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.client.places import Places, RemotePlace

STDIN = "-"
NEITHER = "neither a folder in your drive nor a file on this computer"


class UploadWords:
    def __init__(self, places: Places, *, is_recursive: bool, is_expanding: bool) -> None:
        """Set `is_expanding` to expand wildcards when the system shell hasn't already done so."""
        self._places = places
        self._is_recursive = is_recursive
        self._is_expanding = is_expanding
        self.has_asked = False

    def split(self, words: Sequence[str], to: str | None) -> tuple[list[str], RemotePlace]:
        """Return the local paths and the target, which is either a folder or a file to replace.

        `to` is the value of --to.

        Raises: Missing, LocalFile, UsageWrong.
        """
        last = self._last_word(words) if to is None and len(words) > 1 else None
        if to is not None:
            target = self._found(to, "not a folder in your drive")
        elif last:
            words = words[:-1]
            target = last
        else:
            target = self._places.folder(".")
        paths = [path for word in words for path in self._matches(word) or [word]]
        if target.is_shared_list:
            # The list of shares can't contain files, so this raises UsageWrong.
            target = self._places.folder(target.path)
        return list(dict.fromkeys(paths)), target

    def _last_word(self, words: Sequence[str]) -> RemotePlace | None:
        """Return the target named by the last argument, or None if that argument is another local path."""
        word = words[-1]
        if os.path.lexists(word):
            return self._also_local(word)
        if word == STDIN or self._matches(word):
            return None
        try:
            return self._found(word, NEITHER)
        except Missing as error:
            if len(words) > 2:
                raise LocalFile(path=word, reason=f"is {NEITHER}") from error
            raise

    def _also_local(self, word: str) -> RemotePlace | None:
        """Resolve a last argument that exists locally. Return the target, or None if it should be uploaded."""
        try:
            found = self._places.find(word)
        except (Missing, InvalidField):
            return None
        if not found.is_folder:
            return None
        if word == "/" or (Path(word).is_dir() and not self._is_recursive):
            # The local folder can't be uploaded, so the argument must be the target.
            return found
        both = f"{word} exists both on this computer and in your drive"
        if can_ask():
            self.has_asked = True
            here = self._places.working.path
            choice = choose(
                f"{both}.", [f"Upload it to {here} along with the rest", f"Upload the rest into {found.path}"]
            )
            if choice is None:
                raise KeyboardInterrupt
            return found if choice else None
        if word.startswith(("/", SHARED)):
            raise UsageWrong(
                reason=f"{both}; use --to {shell_quoted(word)} to upload into it, or add --to . to upload it"
            )
        # Scripts rely on `upload -r a b` uploading both folders every time.
        return None

    def _found(self, word: str, reason: str) -> RemotePlace:
        """Look up a file or folder in the drive.

        Raises: Missing, or FolderUnknown if the user could create the folder. The message includes `reason`.
        """
        try:
            return self._places.find(word)
        except Missing as error:
            if ID.fullmatch(word) or self._places.address(word).is_shared:
                raise Missing.told(f"{word} is {reason}.") from error
            raise FolderUnknown(path=word, reason=reason, folder=render.printable(shell_quoted(word))) from error

    def _matches(self, word: str) -> list[str]:
        """Return the local paths matching a pattern. A component that exists literally matches only itself."""
        if not self._is_expanding or not is_pattern(word):
            return []
        found = [Path()]
        for part in Path(word).parts:
            found = [folder / name for folder in found for name in _names_in(folder, part)]

        # As in a shell, a pattern that ends in a slash matches only folders.
        if word.endswith(SEPARATORS):
            found = [path for path in found if path.is_dir()]

        # A file named "-" must not be mistaken for standard input.
        paths = [str(path) for path in found]
        return [f"./{path}" if path == STDIN else path for path in paths]


def _names_in(folder: Path, pattern: str) -> list[str]:
    if os.path.lexists(folder / pattern):
        return [pattern]
    return sorted(glob.glob(pattern, root_dir=folder))  # noqa: PTH207 - Path.glob would match hidden files
