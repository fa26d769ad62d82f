"""Create, move and copy files and folders in the drive, for `mkdir`, `mv` and `cp`."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.client import changes
from cloudgrpc.client.address import ID
from cloudgrpc.client.changes import MoveOrCopyTarget
from cloudgrpc.client.shell.files import access_changes
from cloudgrpc.client.shell.files.bulk_operations import BulkOperation
from cloudgrpc.client.terminal import render
from cloudgrpc.core.files.paths import name_key
from cloudgrpc.core.units import format_size
from cloudgrpc.errors import Missing, NameTaken, UsageWrong

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from cloudgrpc.client.places import Places, RemotePlace
    from cloudgrpc.client.session import Session
    from cloudgrpc.errors import CloudError
    from cloudgrpc.pb import cloud_storage_pb2 as pb


class ShellFileOperations:
    """Creates, moves and copies the signed-in user's files and folders."""

    def __init__(self, session: Session, places: Places, *, is_confirmed: bool = False) -> None:
        """With `is_confirmed`, don't ask before changing who has access."""
        self._is_confirmed = is_confirmed
        self._session = session
        self._places = places

    def make_folders(self, words: Sequence[str], with_parents: bool) -> None:
        """Create folders. Raises: a single error covering all failures."""
        operation = BulkOperation()
        for path in words:
            with operation.attempt():
                if with_parents:
                    changes.make_folders(self._places, path, _print_created)
                else:
                    _print_created(changes.make_folder(self._places, path))
        operation.finish("created")

    def move(self, words: Sequence[str], to: str, if_version: int | None) -> None:
        """Move files and folders, or rename a single item.

        Raises: UsageWrong; Missing if the target doesn't exist; a single error covering all failures.
        """

        def move(source: RemotePlace, target: MoveOrCopyTarget) -> None:
            changes.move(self._session, source, target, if_version)
            print(f"Moved {format_path(source)} to {render.path_words(target.path(source), source.is_folder)}")

        self._apply_to_each(words, to, if_version, move, "move")

    def copy(
        self, words: Sequence[str], to: str, is_recursive: bool, may_replace: bool, if_version: int | None
    ) -> None:
        """Copy files and folders.

        Raises: UsageWrong; Missing if the target doesn't exist; a single error covering all failures.
        """
        if if_version is not None and not may_replace:
            raise UsageWrong(reason="--if-version requires --replace, because it applies to the file being replaced")

        def copy(source: RemotePlace, target: MoveOrCopyTarget) -> None:
            if source.is_folder and not is_recursive:
                raise UsageWrong(reason=f"{source.path} is a folder; add -r to copy it and its contents")
            try:
                copied = changes.copy(self._session, source, target, may_replace, if_version)
            except NameTaken as error:
                raise _build_name_taken_error(target.path(source), source.is_folder or may_replace) from error
            there = render.path_words(target.path(source), source.is_folder)
            print(f"Copied {format_path(source)} to {there} ({_summarise_copy(copied)})")

        self._apply_to_each(words, to, if_version, copy, "copy")

    def _apply_to_each(
        self,
        words: Sequence[str],
        to: str,
        if_version: int | None,
        change: Callable[[RemotePlace, MoveOrCopyTarget], None],
        action: str,
    ) -> None:
        """Apply `change` (a move or a copy) to each source, and report any failures at the end.

        `to` must be an existing folder or, if there's only one source, its new name. `if_version` is only used here to
        check that the source is a single file. `action` is "move" or "copy".
        """
        operation = BulkOperation()
        sources = operation.resolve(self._places, words)
        if sources:
            is_single = len(words) == len(sources) == 1
            target = (
                self._resolve_target(to, sources[0]) if is_single else MoveOrCopyTarget(self._places.folder(to), "")
            )
            check_if_version(if_version, sources)
            if not (self._is_confirmed or access_changes.confirm(self._session, action, sources, target.folder)):
                return
        for source in sources:
            with operation.attempt():
                change(source, target)
        operation.finish("moved" if action == "move" else "copied")

    def _resolve_target(self, path: str, source: RemotePlace) -> MoveOrCopyTarget:
        """Return the target for a single item. If `path` isn't an existing folder, it's the item's new name."""
        path = self._places.strip_drive_prefix(path)
        try:
            existing = self._places.find(path)
        except Missing:
            # A file's new name can't end with a slash.
            if ID.fullmatch(path) or (path.endswith("/") and not source.is_folder):
                raise
            return MoveOrCopyTarget(*self._places.new(path))
        # A folder can't be moved into itself. If `path` resolves to the source, it must be the same name in a different
        # Unicode form, so treat this as a rename.
        if existing.is_folder and existing.entry_id != source.entry_id:
            return MoveOrCopyTarget(self._places.folder(path), "")
        if self._places.address(existing.path).parent.is_shared_list:
            raise UsageWrong(
                reason=f"{existing.path} can't be replaced because it was shared without its parent folder"
            )
        # Never replace an item whose name only looks like the one the user typed.
        is_exact = ID.fullmatch(path) or name_key(self._places.address(path).name) == name_key(existing.name)
        return MoveOrCopyTarget(*self._places.new(existing.path if is_exact else path))


def _print_created(folder: RemotePlace) -> None:
    print(f"Created {format_path(folder)}, ID {folder.entry_id}")


def check_if_version(number: int | None, places: Sequence[RemotePlace]) -> None:
    """Check that --if-version is used with a single file. Raises: UsageWrong."""
    if number is not None and (len(places) != 1 or places[0].is_folder):
        raise UsageWrong(reason="--if-version only works with a single file")


def format_path(place: RemotePlace) -> str:
    return render.path_words(place.path, place.is_folder)


def _build_name_taken_error(path: str, is_final: bool) -> CloudError:
    """Return the error for a name conflict. Set `is_final` if --replace wouldn't help, to avoid suggesting it."""
    if is_final:
        return NameTaken(name=path)
    return NameTaken.with_message(f"{path} already exists. Add --replace to save the copy as a new version.")


def _summarise_copy(copied: pb.CopyFileResponse) -> str:
    counts = [render.count(copied.files, "file")] if copied.files != 1 or copied.folders else []
    if copied.folders:
        counts.append(render.count(copied.folders, "folder"))
    return ", ".join([*counts, format_size(copied.bytes)])
