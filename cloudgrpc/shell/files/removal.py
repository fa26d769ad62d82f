"""Delete files and folders in the drive: move them to the trash, or delete them permanently."""

from __future__ import annotations

from contextlib import suppress
from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.client import changes, history
from cloudgrpc.client.address import ID
from cloudgrpc.client.places import RemotePlace
from cloudgrpc.errors import CloudError
from cloudgrpc.shell.files.attempts import Attempts
from cloudgrpc.shell.files.changes import check_if_version, words_of
from cloudgrpc.shell.files.confirmation import confirm_entries, needs_confirmation
from cloudgrpc.terminal import render, terminal

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.client.places import Places
    from cloudgrpc.client.session import Session


@dataclass(frozen=True)
class Manner:
    is_recursive: bool
    is_permanent: bool
    # Whether to delete without asking for confirmation.
    is_sure: bool
    if_version: int | None


class Removal:
    def __init__(self, session: Session, places: Places) -> None:
        self._session = session
        self._places = places

    def remove(self, words: Sequence[str], manner: Manner) -> None:
        """Move files and folders to the trash and print how to restore them, or delete them permanently.

        `manner` contains the flags of `rm`, where `is_sure` is --yes.

        Raises: a single error covering all failures.
        """
        attempts = Attempts()
        found = attempts.named(self._places, words)
        if found:
            check_if_version(manner.if_version, found)
        tokens: dict[str, str] | None = {}
        if manner.is_permanent and not manner.is_sure and needs_confirmation([words_of(place) for place in found]):
            if manner.is_recursive:
                found = _without_nested(found)
            tokens = confirm_entries(self._session, {changes.changeable(place): words_of(place) for place in found})
        if tokens is None:
            print("Nothing was deleted.")
            return
        trashed = []
        for place in found:
            with attempts.one():
                # Without -r, a folder is deleted only if it's empty, perhaps because its files have just been deleted.
                must_be_empty = place.is_folder and not manner.is_recursive
                if self._remove(place, manner, if_match="" if must_be_empty else tokens.get(place.entry_id, "")):
                    trashed.append(place)
        self._hint(trashed)
        attempts.finish("deleted")

    def delete(self, word: str, is_permanent: bool) -> None:
        """Delete a file or folder by path or ID.

        IDs aren't looked up first, because an item in the trash has an ID but no path.
        """
        place = RemotePlace(word.lower(), word, word) if ID.fullmatch(word) else self._places.find(word)
        is_permanent = changes.delete(self._session, changes.changeable(place), is_permanent=is_permanent)
        # If the user typed an ID, only the gateway knows whether it refers to a folder.
        words = words_of(place) if place.folder else render.printable(place.path)
        if is_permanent:
            print(f"Permanently deleted {words}.")
        else:
            print(f"Moved {words} to the trash, ID {place.entry_id}")
            self._hint([place])

    def _remove(self, place: RemotePlace, manner: Manner, if_match: str) -> bool:
        """Delete a file or folder, and return whether it was moved to the trash."""
        is_permanent = changes.remove(
            self._session,
            place,
            is_recursive=manner.is_recursive,
            is_permanent=manner.is_permanent,
            if_version=manner.if_version,
            if_match=if_match,
        )
        if is_permanent:
            print(f"Permanently deleted {words_of(place)}.")
        else:
            whose = "the" if place.permission == "own" else "its owner's"
            print(f"Moved {words_of(place)} to {whose} trash")
        return not is_permanent

    def _hint(self, gone: Sequence[RemotePlace]) -> None:
        """Print how to restore the deleted items and the deadline for doing so.

        This costs an extra request to the gateway, so it's only done at a terminal.
        """
        if not gone or not terminal.can_hint():
            return
        # The deletion has already succeeded, so ignore errors and skip the hint.
        with suppress(CloudError, IndexError):
            newest = next(history.trash_pages(self._session, size=1))[0]
            name = terminal.shell_quoted(gone[-1].path) if len(gone) == 1 else "NAME"
            terminal.hint(f"To restore it before {render.local_time(newest.ends_at)}, run: restore {name}")


def _without_nested(places: Sequence[RemotePlace]) -> list[RemotePlace]:
    """Leave out whatever is inside one of the folders. Deleting it first would outdate that folder's change token."""
    folder_paths = tuple(f"{place.path}/" for place in places if place.is_folder)
    return [place for place in places if not place.path.startswith(folder_paths)]
