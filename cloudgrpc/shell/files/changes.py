"""Create, move and copy files and folders in the drive, for `mkdir`, `mv` and `cp`."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.client.address import ID
from cloudgrpc.client.session import TREE_TIMEOUT_S
from cloudgrpc.console import render
from cloudgrpc.core.files.paths import name_key
from cloudgrpc.core.units import format_size
from cloudgrpc.errors import Missing, NameTaken, UsageWrong
from cloudgrpc.pb import cloud_storage_pb2 as pb
from cloudgrpc.shell.files.attempts import Attempts

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from cloudgrpc.client.places import Places, RemotePlace
    from cloudgrpc.client.session import Session
    from cloudgrpc.errors import CloudError


@dataclass(frozen=True)
class Target:
    """The folder and the name that a moved or copied item gets."""

    folder: RemotePlace
    name: str  # "" keeps the old name

    def path(self, source: RemotePlace) -> str:
        return inside(self.folder, self.name or source.name)


class Changes:
    """Create, move and copy files and folders of the signed-in user."""

    def __init__(self, session: Session, places: Places) -> None:
        self._session = session
        self._files = session.gateway.files
        self._places = places

    def make_folders(self, words: Sequence[str], with_parents: bool) -> None:
        """Create folders. Raises: one error for all failures."""
        attempts = Attempts()
        for word in words:
            with attempts.one():
                if with_parents:
                    self._make_all(word)
                else:
                    self._make(word)
        attempts.finish("created")

    def move(self, words: Sequence[str], to: str, if_version: int | None) -> None:
        """Move files and folders, or rename a single one.

        Raises: UsageWrong; Missing if the target does not exist; one error for all failures.
        """

        def move(source: RemotePlace, target: Target) -> None:
            request = pb.MoveFileRequest(
                session_token=self._session.token,
                file_id=changeable(source),
                target_folder_id=target.folder.entry_id,
                new_name=target.name,
                expected_version=if_version,
            )
            try:
                self._session.call(self._files.MoveFile, request, TREE_TIMEOUT_S)
            except NameTaken as error:
                raise NameTaken(name=target.path(source)) from error
            print(f"Moved {words_of(source)} to {render.path_words(target.path(source), source.is_folder)}")

        self._each(words, to, if_version, move, "moved")

    def copy(
        self, words: Sequence[str], to: str, is_recursive: bool, may_replace: bool, if_version: int | None
    ) -> None:
        """Copy files and folders.

        Raises: UsageWrong; Missing if the target does not exist; one error for all failures.
        """
        if if_version is not None and not may_replace:
            raise UsageWrong(reason="--if-version refers to the file that is replaced, so it needs --replace")

        def copy(source: RemotePlace, target: Target) -> None:
            if source.is_folder and not is_recursive:
                raise UsageWrong(reason=f"{source.path} is a folder; add -r to copy it with its contents")
            request = pb.CopyFileRequest(
                session_token=self._session.token,
                file_id=changeable(source),
                target_folder_id=target.folder.entry_id,
                new_name=target.name or source.name,
                replace=may_replace,
                expected_version=if_version,
            )
            try:
                copied = self._session.call(self._files.CopyFile, request, TREE_TIMEOUT_S)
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
        """Return the target for a single item. If `word` is no existing folder, it is the item's new name."""
        try:
            found = self._places.find(word)
        except Missing:
            # A file's new name must not end with a slash.
            if ID.fullmatch(word) or (word.endswith("/") and not source.is_folder):
                raise
            return Target(*self._places.new(word))
        # A folder cannot move into itself. So if `word` finds the source, it is the source's name in another Unicode
        # form, and the user wants to rename the folder.
        if found.is_folder and found.entry_id != source.entry_id:
            return Target(self._places.folder(word), "")
        if self._places.address(found.path).parent.is_shared_list:
            raise UsageWrong(reason=f"{found.path} is shared without its folder, so it cannot be replaced")
        # A name that only looks like the typed one is never replaced.
        is_exact = ID.fullmatch(word) or name_key(self._places.address(word).name) == name_key(found.name)
        return Target(*self._places.new(found.path if is_exact else word))

    def _make(self, word: str) -> None:
        folder, name = self._places.new(word)
        request = pb.CreateFolderRequest(
            session_token=self._session.token, folder_name=name, parent_folder_id=folder.entry_id
        )
        path = inside(folder, name)
        try:
            made = self._session.call(self._files.CreateFolder, request)
        except NameTaken as error:
            raise NameTaken(name=path) from error
        print(f"Created {render.path_words(path, True)}, ID {made.folder_id}")

    def _make_all(self, word: str) -> None:
        """Create a folder and all missing folders above it.

        Raises: the errors of `Places.new`; UsageWrong if a file has one of the names.
        """
        try:
            self._places.folder(word)
        except Missing:
            holder, slash, _ = word.rstrip("/").rpartition("/")
            if slash and holder:
                self._make_all(holder)
            try:
                self._make(word)
            except NameTaken:
                self._places.folder(word)  # succeeds if another client has just created the folder


def check_if_version(number: int | None, places: Sequence[RemotePlace]) -> None:
    """Check that --if-version is used with a single file. Raises: UsageWrong."""
    if number is not None and (len(places) != 1 or places[0].is_folder):
        raise UsageWrong(reason="--if-version works with one file only")


def inside(folder: RemotePlace, name: str) -> str:
    return f"{folder.path.rstrip('/')}/{name}"


def words_of(place: RemotePlace) -> str:
    return render.path_words(place.path, place.is_folder)


def changeable(place: RemotePlace) -> str:
    """Return the ID of a file or folder. Raises: UsageWrong if it cannot be moved, copied or deleted."""
    if not place.entry_id:
        raise UsageWrong(reason="the root folder cannot be moved, copied or deleted")
    if place.is_shared_list:
        raise UsageWrong(reason=f"{place.path} lists what others share; it cannot be moved, copied or deleted")
    return place.entry_id


def _taken(path: str, is_final: bool) -> CloudError:
    """Return the error for a name that already exists. `is_final`: do not suggest --replace, which would fail, too."""
    if is_final:
        return NameTaken(name=path)
    return NameTaken.told(f"{path} already exists; --replace makes the copy its next version.")


def _what(copied: pb.CopyFileResponse) -> str:
    counts = [render.count(copied.files, "file")] if copied.files != 1 or copied.folders else []
    if copied.folders:
        counts.append(render.count(copied.folders, "folder"))
    return ", ".join([*counts, format_size(copied.bytes)])
