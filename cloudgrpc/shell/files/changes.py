"""Create, move and copy files and folders in the drive, for `mkdir`, `mv` and `cp`."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.client import changes
from cloudgrpc.client.address import ID
from cloudgrpc.client.changes import Target
from cloudgrpc.core.files.paths import name_key
from cloudgrpc.core.units import format_size
from cloudgrpc.errors import Missing, NameTaken, UsageWrong
from cloudgrpc.shell.files.attempts import Attempts
from cloudgrpc.terminal import render

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from cloudgrpc.client.places import Places, RemotePlace
    from cloudgrpc.client.session import Session
    from cloudgrpc.errors import CloudError
    from cloudgrpc.pb import cloud_storage_pb2 as pb


class Changes:
    """Creates, moves and copies the signed-in user's files and folders."""

    def __init__(self, session: Session, places: Places) -> None:
        self._session = session
        self._places = places

    def make_folders(self, words: Sequence[str], with_parents: bool) -> None:
        """Create folders. Raises: a single error covering all failures."""
        attempts = Attempts()
        for word in words:
            with attempts.one():
                if with_parents:
                    changes.make_folders(self._places, word, _print_made)
                else:
                    _print_made(changes.make_folder(self._places, word))
        attempts.finish("created")

    def move(self, words: Sequence[str], to: str, if_version: int | None) -> None:
        """Move files and folders, or rename a single item.

        Raises: UsageWrong; Missing if the target doesn't exist; a single error covering all failures.
        """

        def move(source: RemotePlace, target: Target) -> None:
            changes.move(self._session, source, target, if_version)
            print(f"Moved {words_of(source)} to {render.path_words(target.path(source), source.is_folder)}")

        self._each(words, to, if_version, move, "moved")

    def copy(
        self, words: Sequence[str], to: str, is_recursive: bool, may_replace: bool, if_version: int | None
    ) -> None:
        """Copy files and folders.

        Raises: UsageWrong; Missing if the target doesn't exist; a single error covering all failures.
        """
        if if_version is not None and not may_replace:
            raise UsageWrong(reason="--if-version requires --replace, because it applies to the file being replaced")

        def copy(source: RemotePlace, target: Target) -> None:
            if source.is_folder and not is_recursive:
                raise UsageWrong(reason=f"{source.path} is a folder; add -r to copy it and its contents")
            try:
                copied = changes.copy(self._session, source, target, may_replace, if_version)
            except NameTaken as error:
                raise _taken(target.path(source), source.is_folder or may_replace) from error
            there = render.path_words(target.path(source), source.is_folder)
            print(f"Copied {words_of(source)} to {there} ({_what(copied)})")

        self._each(words, to, if_version, copy, "copied")

    def _each(
        self,
        words: Sequence[str],
        to: str,
        if_version: int | None,
        change: Callable[[RemotePlace, Target], None],
        done: str,
    ) -> None:
        """Apply `change` (a move or a copy) to each source, and report any failures at the end.

        `to` must be an existing folder or, if there's only one source, its new name. `if_version` is only used here to
        check that the source is a single file. `done` is the past participle to use in the failure summary, such as
        "moved".
        """
        attempts = Attempts()
        sources = attempts.named(self._places, words)
        if sources:
            is_one = len(words) == len(sources) == 1
            target = self._target(to, sources[0]) if is_one else Target(self._places.folder(to), "")
            check_if_version(if_version, sources)
        for source in sources:
            with attempts.one():
                change(source, target)
        attempts.finish(done)

    def _target(self, word: str, source: RemotePlace) -> Target:
        """Return the target for a single item. If `word` isn't an existing folder, it's the item's new name."""
        try:
            found = self._places.find(word)
        except Missing:
            # A file's new name can't end with a slash.
            if ID.fullmatch(word) or (word.endswith("/") and not source.is_folder):
                raise
            return Target(*self._places.new(word))
        # A folder can't be moved into itself. If `word` resolves to the source, it must be the same name in a different
        # Unicode form, so treat this as a rename.
        if found.is_folder and found.entry_id != source.entry_id:
            return Target(self._places.folder(word), "")
        if self._places.address(found.path).parent.is_shared_list:
            raise UsageWrong(reason=f"{found.path} can't be replaced because it was shared without its parent folder")
        # Never replace an item whose name only looks like the one the user typed.
        is_exact = ID.fullmatch(word) or name_key(self._places.address(word).name) == name_key(found.name)
        return Target(*self._places.new(found.path if is_exact else word))


def _print_made(folder: RemotePlace) -> None:
    print(f"Created {words_of(folder)}, ID {folder.entry_id}")


def check_if_version(number: int | None, places: Sequence[RemotePlace]) -> None:
    """Check that --if-version is used with a single file. Raises: UsageWrong."""
    if number is not None and (len(places) != 1 or places[0].is_folder):
        raise UsageWrong(reason="--if-version only works with a single file")


def words_of(place: RemotePlace) -> str:
    return render.path_words(place.path, place.is_folder)


def _taken(path: str, is_final: bool) -> CloudError:
    """Return the error for a name conflict. Set `is_final` if --replace wouldn't help, to avoid suggesting it."""
    if is_final:
        return NameTaken(name=path)
    return NameTaken.told(f"{path} already exists. Add --replace to save the copy as a new version.")


def _what(copied: pb.CopyFileResponse) -> str:
    counts = [render.count(copied.files, "file")] if copied.files != 1 or copied.folders else []
    if copied.folders:
        counts.append(render.count(copied.folders, "folder"))
    return ", ".join([*counts, format_size(copied.bytes)])
