"""Split the arguments of `upload` into local paths and a target in the drive."""

from __future__ import annotations

import glob
import os
from pathlib import Path
from typing import TYPE_CHECKING

from cloudgrpc.client.address import ID, is_pattern
from cloudgrpc.client.terminal import render
from cloudgrpc.client.terminal.terminal import can_ask, choose, shell_quote
from cloudgrpc.common.system.files import SEPARATORS
from cloudgrpc.errors import FolderUnknown, InvalidField, LocalFile, Missing, UsageWrong

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.client.places import Places, RemotePlace

STDIN = "-"
NOT_FOUND_REASON = "neither a folder in your drive nor a file on this computer"


class UploadArguments:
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
        last = self._resolve_last_arg(words) if to is None and len(words) > 1 else None
        if to is not None:
            target = self._find_in_drive(to, "not a folder in your drive")
        elif last:
            words = words[:-1]
            target = last
        else:
            target = self._places.folder(".")
        paths = [path for arg in words for path in self._expand_pattern(arg) or [arg]]
        if target.is_shared_list:
            # The list of shares can't contain files, so this raises UsageWrong.
            target = self._places.folder(target.path)
        return list(dict.fromkeys(paths)), target

    def _resolve_last_arg(self, words: Sequence[str]) -> RemotePlace | None:
        """Return the target named by the last argument, or None if that argument is another local path."""
        arg = words[-1]
        if os.path.lexists(arg):
            return self._resolve_ambiguous_arg(arg)
        if arg == STDIN or self._expand_pattern(arg):
            return None
        try:
            return self._find_in_drive(arg, NOT_FOUND_REASON)
        except Missing as error:
            if len(words) > 2:
                raise LocalFile(path=arg, reason=f"is {NOT_FOUND_REASON}") from error
            raise

    def _resolve_ambiguous_arg(self, arg: str) -> RemotePlace | None:
        """Resolve a last argument that exists locally. Return the target, or None if it should be uploaded."""
        try:
            remote = self._places.find(arg)
        except Missing, InvalidField:
            return None
        if not remote.is_folder:
            return None
        if arg == "/" or (Path(arg).is_dir() and not self._is_recursive):
            # The local folder can't be uploaded, so the argument must be the target.
            return remote
        conflict = f"{arg} exists both on this computer and in your drive"
        if not can_ask():
            raise UsageWrong(
                reason=f"{conflict}; use --to {shell_quote(arg)} to upload into it, or add --to . to upload it"
            )
        self.has_asked = True
        current_folder = self._places.working.path
        choice = choose(
            f"{conflict}.",
            [f"Upload it to {current_folder} along with the rest", f"Upload the rest into {remote.path}"],
        )
        if choice is None:
            raise KeyboardInterrupt
        return remote if choice else None

    def _find_in_drive(self, arg: str, reason: str) -> RemotePlace:
        """Look up a file or folder in the drive.

        Raises: Missing, or FolderUnknown if the user could create the folder. The message includes `reason`.
        """
        try:
            return self._places.find(arg)
        except Missing as error:
            if ID.fullmatch(arg) or self._places.address(arg).is_shared:
                raise Missing.with_message(f"{arg} is {reason}.") from error
            raise FolderUnknown(path=arg, reason=reason, folder=render.printable(shell_quote(arg))) from error

    def _expand_pattern(self, arg: str) -> list[str]:
        """Return the local paths matching a pattern. A component that exists literally matches only itself."""
        if not self._is_expanding or not is_pattern(arg):
            return []
        matches = [Path()]
        for part in Path(arg).parts:
            matches = [folder / name for folder in matches for name in _match_names(folder, part)]

        # As in a shell, a pattern that ends in a slash matches only folders.
        if arg.endswith(SEPARATORS):
            matches = [path for path in matches if path.is_dir()]

        # A file named "-" must not be mistaken for standard input.
        paths = [str(path) for path in matches]
        return [f"./{path}" if path == STDIN else path for path in paths]


def _match_names(folder: Path, pattern: str) -> list[str]:
    if os.path.lexists(folder / pattern):
        return [pattern]
    return sorted(glob.glob(pattern, root_dir=folder))  # noqa: PTH207 - Path.glob would match hidden files
