"""Restore items from the trash, for `restore`.

Items are restored to their original folder. If the name is taken or the folder no longer exists, the user chooses a
different target.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from cloudgrpc.client import history
from cloudgrpc.errors import NameTaken, PathTooLong, PlaceGone, UsageWrong
from cloudgrpc.shell.files.attempts import Attempts
from cloudgrpc.shell.files.trash import Trash, counted_items, words_of
from cloudgrpc.terminal import dates, render, terminal

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.client.places import Places, RemotePlace
    from cloudgrpc.client.session import Session
    from cloudgrpc.errors import CloudError
    from cloudgrpc.pb import cloud_storage_pb2 as pb


@dataclass(frozen=True)
class RestoreOptions:
    """The folder and name to restore an item to."""

    # The destination folder, or None for the item's original folder.
    folder: RemotePlace | None = None
    # The new name, or "" to keep the original name.
    name: str = ""
    # Whether to fall back to an unused name if the name is taken, and to the root folder if the folder no longer
    # exists.
    is_anyway: bool = False


class Restoring:
    def __init__(self, session: Session, places: Places) -> None:
        self._session = session
        self._places = places

    def restore(self, words: Sequence[str], options: RestoreOptions) -> None:
        """Restore the given items. Raises: UsageWrong; a single error covering all failures."""
        if options.name and len(words) > 1:
            raise UsageWrong(reason="--as only works with a single item")
        attempts = Attempts()
        for entry in Trash(self._session, self._places).named(words, attempts):
            with attempts.one():
                self._restore(entry, options)
        attempts.finish("restored")

    def restore_since(self, word: str) -> None:
        """Restore everything deleted since the given time, such as 2h. Raises: UsageWrong, PathTooLong."""
        since = dates.start(word, self._session.now())
        done = history.restore_since(self._session, since)
        if not done.restored and not done.failed:
            print(f"There are no items in the trash deleted since {render.local_time(since)}.")
            return
        print(f"Restored {counted_items(done.restored)} deleted since {render.local_time(since)}.")
        if done.displaced:
            print(
                f"Restored {done.displaced:,} of them with a numbered name or to the root folder. For details, run: "
                "history"
            )
        if done.failed:
            raise PathTooLong.told(
                f"Couldn't restore {counted_items(done.failed)} from the trash because the path would be too long."
            )

    def _restore(self, entry: pb.TrashEntry, options: RestoreOptions) -> None:
        """Restore an item, asking for a different target after each conflict until the user gives up.

        Raises: NameTaken or PlaceGone in a script.
        """
        while True:
            try:
                path = history.restore(self._session, entry.file_id, options.folder, options.name, options.is_anyway)
            except (NameTaken, PlaceGone) as error:
                other = self._other(entry, options, error)
            else:
                _print(entry, path)
                return
            if other is None:
                print(f"Left {words_of(entry)} in the trash.")
                return
            options = other

    def _other(self, entry: pb.TrashEntry, options: RestoreOptions, error: CloudError) -> RestoreOptions | None:
        """Ask the user for a different name or folder. Return None to leave the item in the trash.

        `error` is the reason the item couldn't be restored. It's raised if there's no terminal to prompt at.
        """
        is_taken = isinstance(error, NameTaken)
        if not terminal.can_ask():
            raise _taken(options.name or entry.name) if is_taken else error
        usual = "restore it with a number added to its name" if is_taken else "restore it to the root folder"
        another = "restore it with a different name" if is_taken else "restore it to a different folder"
        choice = terminal.choose(str(error), [usual, another, "leave it in the trash"])
        if choice == 0:
            return replace(options, is_anyway=True)
        prompt = "New name: " if is_taken else "Folder: "
        word = terminal.ask(prompt) if choice == 1 else ""
        if not word:
            return None
        return replace(options, name=word) if is_taken else replace(options, folder=self._places.folder(word))


def _taken(name: str) -> CloudError:
    return NameTaken.told(
        f"{name} already exists. Add --anyway to restore it with an unused name, or --as NAME to choose one."
    )


def _print(entry: pb.TrashEntry, path: str) -> None:
    now = render.path_words(path, entry.is_folder)
    print(f"Restored {now}" if path == entry.path else f"Restored {words_of(entry)} as {now}")
