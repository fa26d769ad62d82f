"""Sync a local folder and a folder of the drive: make one contain the same as the other, and transfer only changes."""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

from cloudgrpc.client.transfers import sync_names
from cloudgrpc.client.transfers.attributes import (
    drive_attributes,
    is_in_drive,
    restore,
    update_in_drive,
)
from cloudgrpc.client.transfers.folder_download import RemoteTree, TreeDownload
from cloudgrpc.client.transfers.folder_upload import TreeUpload
from cloudgrpc.client.transfers.local_tree import LocalFolder, LocalTree
from cloudgrpc.client.transfers.remote_entry import RemoteEntry
from cloudgrpc.client.transfers.retries import HOPELESS
from cloudgrpc.client.transfers.reuse import Reuse
from cloudgrpc.core.files.attributes import Attributes
from cloudgrpc.core.files.sync import (
    Action,
    Item,
    Kind,
    Step,
    compare,
    doubtful,
    is_within,
    maybe_renamed,
    reusing,
    sparing_links,
)
from cloudgrpc.errors import CloudError, FolderBusy
from cloudgrpc.network.rpc import SMALL_FILE_BYTES

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence
    from contextlib import AbstractContextManager

    from cloudgrpc.client.progress import Meter
    from cloudgrpc.client.session import Session
    from cloudgrpc.client.transfers.parallel import Outcome
    from cloudgrpc.client.transfers.sync_sides import DriveSide, LocalSide
    from cloudgrpc.client.transfers.transfer import Transfers
    from cloudgrpc.core.files.sync import Comparison


class Up:
    """A sync from this computer to the drive."""

    verb = "upload"
    doing = "Uploading"
    done = "Uploaded"

    def __init__(self, session: Session, transfers: Transfers, local: LocalSide, drive: DriveSide) -> None:
        self.source = local
        self.local = local
        self.target = drive
        self.drive = drive
        self._session = session
        self._transfers = transfers

    @property
    def deleted(self) -> str:
        return "permanently deleted" if self.drive.has_purged else "moved to the trash:"

    def apply(self, steps: Sequence[Step], meter: Meter) -> tuple[Outcome, Counter[Action]]:
        """Run all steps but deletions. Return the outcome, and how many files were copied, moved and updated.

        Folders are created first. Then content that the drive has already is copied or moved there, and last the
        other files are uploaded, with those whose reuse failed (`to_send`). A hopeless failure, such as an
        unreachable gateway, ends the run early.
        """
        made = self.bring(_items_of(steps, Action.MAKE), meter)
        reuse = Reuse(self._session, self._transfers, self.local, self.drive)
        reused = Counter[Action]()
        for action in (Action.COPY, Action.MOVE, Action.UPDATE):
            if any(isinstance(failure, HOPELESS) for failure in made.failures):
                return made, reused
            done = reuse.run([step for step in steps if step.action is action])
            reused[action] = done.files
            made.failures += done.failures
        files = [*_items_of(steps, Action.SEND), *reuse.to_send]
        sent = self.bring([item for item in files if self.local.files[item.key].folder.folder_id is not None], meter)
        sent.folders = made.folders
        sent.failures = made.failures + sent.failures
        return sent, reused

    def update_folders(self) -> None:
        """Give the folders that existed before their local times and modes. Raises: what the gateway refuses."""
        for key, folder in self.local.folders.items():
            there = self.drive.places.get(key)
            if there and there.folder and there.entry_id and there.permission != "read":
                update_in_drive(self._session, there.folder, folder.attributes)

    def bring(self, items: Sequence[Item], meter: Meter) -> Outcome:
        """Upload the files among these items and create the folders, and remember the digests for the next sync.

        Folders that the drive has already get their IDs first. The empty key stands for the top folder.
        """
        tree = LocalTree()
        for key, folder in self.local.folders.items():
            existing = self.drive.places.get(key)
            if existing is not None and existing.is_folder:
                folder.folder_id = existing.entry_id
            if not key:
                self._set_target(folder)
        for item in items:
            if item.kind is Kind.FOLDER:
                tree.folders.append(self.local.folders[item.key])
            else:
                tree.files.append(self.local.files[item.key])
        upload = TreeUpload(self._session, self._transfers, meter, self._transfers.unfinished() if tree.files else None)
        try:
            return upload.run(tree)
        finally:
            for file, checksum in upload.checksums.copy().items():
                self.local.remember(file, checksum)

    def _set_target(self, top: LocalFolder) -> None:
        """Give the top folder the name and path of its target in the drive, which may differ from those here."""
        top.name = self.drive.name
        top.drive_path = self.drive.path
        if self.drive.parent is not None:
            top.parent = LocalFolder(top.path.parent, "", None, "", self.drive.parent.entry_id)


class Down:
    """A sync from the drive to this computer."""

    verb = "download"
    doing = "Downloading"
    done = "Downloaded"
    deleted = "deleted"

    def __init__(self, transfers: Transfers, drive: DriveSide, local: LocalSide) -> None:
        self.source = drive
        self.drive = drive
        self.target = local
        self.local = local
        self._transfers = transfers

    def apply(self, steps: Sequence[Step], meter: Meter) -> tuple[Outcome, Counter[Action]]:
        """Run all steps but deletions. Return the outcome, and how many files were updated."""
        updated = _items_of(steps, Action.UPDATE)
        for item in updated:
            restore(self.local.files[item.key].path, item.attributes)
        return self.bring(_items_of(steps, Action.MAKE, Action.SEND), meter), Counter({Action.UPDATE: len(updated)})

    def update_folders(self) -> None:
        """Give the local folders that existed before the sync their times and modes from the drive.

        The top folder, whose key is empty, keeps its mode, because it may be a home folder or /tmp. A mode that
        another person chose is ignored too, so that nobody else can make a local folder accessible.
        """
        for key, folder in self.local.folders.items():
            there = self.drive.places.get(key)
            if there and there.is_folder:
                attributes = drive_attributes(there.folder)
                restore(
                    folder.path, attributes if key and not attributes.is_foreign else Attributes(attributes.modified_ns)
                )

    def bring(self, items: Sequence[Item], meter: Meter) -> Outcome:
        """Download the files among these items and create the folders, and remember the digests for the next sync."""
        tree = RemoteTree(top=self.local.path)
        for item in items:
            entry = RemoteEntry(self.drive.places[item.key], self.local.path_of(item.names), len(item.names) - 1)
            (tree.folders if item.kind is Kind.FOLDER else tree.files).append(entry)
        # Another person's link may lead only to something in the synced folder, so that check needs all its entries.
        if any(entry.link_target for entry in tree.files):
            local_paths = {self.local.path_of(path.parts): entry for path, entry in self.drive.listed.items()}
            tree.listed = {path: replace(entry, path=path) for path, entry in local_paths.items()}
        download = TreeDownload(self._transfers, meter, is_keeping_times=True)
        try:
            return download.run(tree)
        finally:
            for stamp, checksum in download.checksums.copy().items():
                self.local.digests.put(stamp, checksum)


def compared(way: Up | Down, meter: Meter, doubts: Sequence[Item], *, is_deleting: bool) -> Comparison:
    """Compare both sides, and return the steps that make the target equal to the source.

    `way`: the direction. `doubts`: the local files that must be read, because only a digest can tell whether the
    drive has their content. `is_deleting`: delete what only the target has. In an upload, `reusing` replaces
    transfers by moves and copies within the drive.
    """
    checksums = {item.key: way.local.known_checksum(item.key) for item in _compared_by_digest(way)}
    for item in doubts:
        checksums[item.key] = way.local.read_checksum(item.key, meter.moved)
        meter.file_done()
    in_drive = {item.key: item.checksum for item in way.drive.items}
    differing = {key for key, checksum in checksums.items() if not checksum or checksum != in_drive.get(key)}
    # An item that the local disk cannot hold only seems to be deleted here. As Kind.OTHER it is left alone.
    spared = sync_names.excused(way.drive.items, way.local) if isinstance(way, Up) and is_deleting else {}
    if isinstance(way, Up):
        target = [
            replace(item, kind=Kind.OTHER) if spared and is_within(item.key, spared) else item
            for item in way.drive.items
        ]
    else:
        # A local link stays if its folder was uploaded by a program that skips links.
        target = sparing_links(way.drive.items, way.local.items)
    found = compare(way.source.items, target, differing, is_deleting=is_deleting)
    if isinstance(way, Up):
        found.steps = reusing(
            [step for step in found.steps if not _differs_by_umask(way, step)]
            + [Step(Action.LEAVE, item) for item in way.local.twins]
            + list(spared.values()),
            way.drive.items,
            {key: checksum for key, checksum in checksums.items() if key not in in_drive},
            # A batch of small files is faster than a call to copy each of them.
            min_copy_bytes=SMALL_FILE_BYTES,
            # A file in a folder that cannot be read only seems to be gone, so it must not be moved.
            may_move=not way.local.failures,
        )
        # A file of the drive is not deleted if the disk cannot tell its name from that of a local file.
        found.steps = sync_names.sparing_twins(found.steps, way.drive.items, way.local)
    else:
        # Names that the local disk cannot hold are skipped with a reason.
        found.steps = sync_names.fitting(found.steps, way.local)
    return found


def left_out_words(way: Up | Down, step: Step) -> str:
    """Return a message that says why the item of a step Action.LEAVE is left alone."""
    if not step.reason:
        return way.source.left_out_words(step.item)
    path = way.drive.display_path(step.item)
    return f"{path} {'was kept' if isinstance(way, Up) else 'was skipped'} because {step.reason}"


def doubts(way: Up | Down, *, is_trusting_times: bool) -> list[Item]:
    """Return the local files that must be read. `is_trusting_times`: use the digests that earlier syncs have kept."""
    return [item for item in _compared_by_digest(way) if not (is_trusting_times and way.local.known_checksum(item.key))]


@dataclass
class Deletions:
    """The result of deletions: the number of deleted items, and the errors."""

    done: int = 0
    failures: list[CloudError] = field(default_factory=list)


def delete(way: Up | Down, comparison: Comparison, action: Action) -> Deletions:
    """Delete the items of all steps with this action, Action.CLEAR or Action.DELETE.

    CLEAR removes items that are in the way of a transfer. DELETE removes items that the source does not have.
    """
    deletions = Deletions()
    for step in comparison.steps:
        if step.action is action:
            try:
                way.target.delete(step.item)
                deletions.done += 1
            except CloudError as error:
                deletions.failures.append(error)
    return deletions


@dataclass
class Done:
    """The result of a sync."""

    outcome: Outcome
    # This counts the files that needed no transfer.
    reused: Counter[Action]
    deleted: int
    failures: list[CloudError]


def carry_out(
    way: Up | Down, comparison: Comparison, metered: Callable[[str, int, int], AbstractContextManager[Meter]]
) -> Done:
    """Run the steps of a sync: clear what is in the way, transfer, and last delete what only the target has.

    The last deletions are skipped after any failure, and if the source changed while it was listed (`is_busy`),
    because an item may then only seem to be gone. `metered` opens a progress bar for a title, bytes and files.
    """
    cleared = delete(way, comparison, Action.CLEAR)
    files = [step.item for step in comparison.steps if step.action is Action.SEND]
    with metered(way.doing, sum(file.size for file in files), len(files)) as meter:
        outcome, reused = way.apply(comparison.steps, meter)
    failures = [*way.source.failures, *way.target.failures, *cleared.failures, *outcome.failures]
    if way.drive.is_busy and any(step.action is Action.DELETE for step in comparison.steps):
        failures.append(FolderBusy(name=way.drive.path))
    if failures:
        return Done(outcome, reused, cleared.done, failures)
    deleted = delete(way, comparison, Action.DELETE)
    try:
        # The folders come last, because a deletion changes the time of its folder.
        way.update_folders()
    except CloudError as error:
        deleted.failures.append(error)
    return Done(outcome, reused, cleared.done + deleted.done, deleted.failures)


def would_empty(way: Up | Down) -> bool:
    """Return whether a sync that deletes would leave nothing of its target, as with a disk that is not mounted."""
    return _is_empty(way.source) and not _is_empty(way.target)


def _differs_by_umask(way: Up, step: Step) -> bool:
    return step.action is Action.UPDATE and is_in_drive(way.drive.places[step.item.key].file, step.item.attributes)


def _is_empty(side: LocalSide | DriveSide) -> bool:
    return not any(item.names and item.kind in {Kind.FILE, Kind.FOLDER} for item in side.items)


def _compared_by_digest(way: Up | Down) -> list[Item]:
    renamed = maybe_renamed(way.local.items, way.drive.items) if isinstance(way, Up) else []
    return [*doubtful(way.source.items, way.target.items), *renamed]


def _items_of(steps: Sequence[Step], *actions: Action) -> list[Item]:
    return [step.item for step in steps if step.action in actions]
