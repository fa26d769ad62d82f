"""Run the shell's `download` command and print its result."""

from __future__ import annotations

import os
import sys
import time
from contextlib import contextmanager
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

from msgspec import Struct

from cloudgrpc.client.shell.transfers.download_conflicts import DownloadConflictResolver, ExistingFilePolicy
from cloudgrpc.client.shell.transfers.outcomes import (
    describe_count,
    describe_excluded,
    describe_existing,
    describe_missing,
    describe_totals,
    describe_transfer,
    print_note,
    raise_failures,
)
from cloudgrpc.client.shell.transfers.resume_hints import explain_how_to_resume, format_command, format_resume_hint
from cloudgrpc.client.terminal import render
from cloudgrpc.client.terminal.progress_bar import show_progress
from cloudgrpc.client.terminal.terminal import can_ask, choose
from cloudgrpc.client.transfers.attributes import (
    is_equal,
    is_transferable_link,
    localise_attributes,
    restore,
)
from cloudgrpc.client.transfers.download_backups import DownloadBackups
from cloudgrpc.client.transfers.file_download import Extent
from cloudgrpc.client.transfers.folder_download import RemoteTree, TreeDownload, tree_into
from cloudgrpc.client.transfers.local_files import destination, local_fault
from cloudgrpc.client.transfers.partial_file import aside, create_symlink
from cloudgrpc.common.system.files import HAS_LINKS, SEPARATORS
from cloudgrpc.core.files.attributes import FileAttributes
from cloudgrpc.errors import InvalidField, Missing, UsageWrong

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence

    from cloudgrpc.client.places import Places, RemotePlace
    from cloudgrpc.client.session import Session
    from cloudgrpc.client.shell.transfers.options import TransferOptions
    from cloudgrpc.client.transfers.partial_file import Replace
    from cloudgrpc.client.transfers.ranges import Range
    from cloudgrpc.client.transfers.remote_entry import RemoteEntry

STDOUT = "-"


class DownloadOptions(Struct, frozen=True):
    is_recursive: bool = False
    # The version to download, or 0 for the latest.
    version: int = 0
    range: Range | None = None
    existing: ExistingFilePolicy | None = None
    keeps_backups: bool = True


class DownloadCommand:
    def __init__(
        self, session: Session, places: Places, options: DownloadOptions, transfer_options: TransferOptions
    ) -> None:
        self._session = session
        self._places = places
        self._options = options
        self._transfer_options = transfer_options
        self._excludes = transfer_options.load_excludes()
        self._transfers = transfer_options.transfers(session)

    def download(self, words: Sequence[str], output: str | None) -> None:
        """Download files and folders. If a file fails, continue with the rest.

        `output` is a local file or folder, or "-" for stdout. If it's None and there are several arguments, the last
        one is the output.

        Raises: a single error covering all failures, with the same type as the first.
        """
        sources, output_path = self._split_output(words, output)
        items = self._places.expand(sources)
        self._check_options(items)
        command = self._resume_command(words, output_path if len(sources) == len(words) > 1 else output)
        target = Path(output_path)
        if len(items) > 1 or items[0].is_folder:
            if output_path == STDOUT:
                raise UsageWrong(reason="only one file can be written to stdout")
            # If the download is interrupted, `explain_how_to_resume` tells the user what was saved and that `command`
            # will resume it.
            with explain_how_to_resume(self._transfers, command, is_resumable=True):
                self._download_many(items, target)
            return
        folder = target if os.path.isdir(target) else target.parent  # noqa: PTH112 - Path raises without access
        if self._excludes.matches_argument(folder / items[0].name, is_folder=False):
            print_note(f"{items[0].path} is excluded")
            return
        if output_path.endswith(SEPARATORS) and not target.is_dir():
            raise UsageWrong(reason=f"{output_path} isn't a folder on this computer")
        if output_path == STDOUT:
            self._write_to_stdout(items[0])
        elif self._options.range:
            self._download_range(items[0], target)
        else:
            with explain_how_to_resume(self._transfers, command):
                self._download_one(items[0], target)

    def _split_output(self, words: Sequence[str], output: str | None) -> tuple[Sequence[str], str]:
        if output is not None:
            return words, output
        return (words[:-1], words[-1]) if len(words) > 1 and not self._is_last_a_source(words) else (words, ".")

    def _is_last_a_source(self, words: Sequence[str]) -> bool:
        """Return whether the last argument is another item to download, rather than the output.

        If it could be either, the user is asked. Raises: UsageWrong if they can't be.
        """
        last = words[-1]
        # ".", ".." and "/" are folders in every drive, but as the last argument they always mean the output.
        if last in {STDOUT, *words[:-1]} or Path(last).name in {"", ".."}:
            return False
        try:
            place = self._places.find(last)
        except Missing, InvalidField, UsageWrong:
            return False
        if any(source.entry_id == place.entry_id for source in self._places.expand(words[:-1])):
            return False
        if not place.is_folder and Path(last).is_file():
            title, as_output = f"{last} exists both on this computer and in your drive.", f"as {last}"
        # After several sources, the output would be a folder, even if it's named like a file.
        elif self._options.is_recursive or (not place.is_folder and len(words) > 2):
            title, as_output = f"{last} exists in your drive.", f"in {last}"
        else:
            return False
        if not can_ask():
            raise UsageWrong(reason=f"{last} is also in your drive, so use -o to name the destination")
        choice = choose(title, ["Download it too", f"Save the download {as_output}"])
        if choice is None:
            raise KeyboardInterrupt
        return choice == 0

    def _check_options(self, items: Sequence[RemotePlace]) -> None:
        """Check that the options are valid for these files and folders. Raises: UsageWrong."""
        for place in items:
            if place.is_shared_list:
                raise UsageWrong(reason=f"{place.path} is a list of items shared with you; specify an item inside it")
            if place.is_folder and not self._options.is_recursive:
                raise UsageWrong(reason=f"{place.path} is a folder; add -r to download it and its contents")
        if (self._options.range or self._options.version) and (len(items) > 1 or items[0].is_folder):
            raise UsageWrong(reason="--range and --version only work with a single file")

    def _download_one(self, place: RemotePlace, target: Path) -> None:
        """Download a single file or symbolic link, unless the local copy is already identical.

        An identical file only has its timestamp and mode updated. If the local file differs, `DownloadConflictResolver`
        uses the flags or a prompt to decide whether to replace it, skip it or use a different name.
        """
        version = self._options.version
        is_known = place.file and place.file.checksum and not version
        file = place.file if place.file and is_known else self._transfers.reader(place.entry_id, version).info()
        attributes = localise_attributes(file)
        is_foreign = attributes.is_foreign or place.permission != "own"
        # Reject a standalone symlink if someone else created it or it points outside its folder. It could point to a
        # private file that a later upload would send.
        if attributes.link_target and (
            is_foreign or not HAS_LINKS or not is_transferable_link(attributes.link_target, 0)
        ):
            reason = (
                f"{place.path} is a symlink to {attributes.link_target}; download the target instead, or a folder that "
                "contains both"
            )
            raise UsageWrong(reason=reason)
        wanted = destination(target, file.filename)
        with show_progress("Comparing", file.file_size) as meter:
            is_identical = is_equal(wanted, file, meter.moved)
        if is_identical:
            if not self._keeps_existing:
                restore(wanted, attributes)
            print(f"{render.printable(str(wanted))} already has the same content, so nothing was downloaded.")
            return
        path = DownloadConflictResolver(self._options.existing).choose_path(wanted, partial(is_equal, file=file))
        if path and attributes.link_target:
            with self._keep_replaced(path.parent, {}) as put_in_place:
                create_symlink(path, attributes, put_in_place)
            print(render.printable(f"Downloaded {path} (symlink to {attributes.link_target})"))
        elif path:
            self._receive(place, path, file.file_size)

    @property
    def _keeps_existing(self) -> bool:
        """Whether local files must be left untouched, including their timestamps and modes."""
        return self._options.existing in {ExistingFilePolicy.SKIP, ExistingFilePolicy.KEEP_BOTH}

    @contextmanager
    def _keep_replaced(self, folder: Path, file_ids: Mapping[Path, str]) -> Iterator[Replace]:
        """Yield the function that puts a download in place, and then say which local files it has kept."""
        backups = DownloadBackups(self._session, folder, file_ids, is_enabled=self._options.keeps_backups)
        try:
            yield backups.replace
        finally:
            backups.close()
            for line in backups.summary.describe():
                print_note(line)

    def _receive(self, place: RemotePlace, path: Path, size: int) -> None:
        started = time.monotonic()
        with (
            self._keep_replaced(path.parent, {path: place.entry_id}) as put_in_place,
            show_progress(place.name, size) as meter,
        ):
            result = self._transfers.download_file(
                place.entry_id, path, meter, version=self._options.version, is_exact=True, replace=put_in_place
            )
        stats = describe_transfer(result.size, result.kept_bytes, "here", time.monotonic() - started)
        print(f"Downloaded {render.printable(str(result.path))} ({stats})")

    def _download_range(self, place: RemotePlace, target: Path) -> None:
        """Download the --range bytes to a file. If the target is a folder, the file is named NAME.FIRST-LAST.

        `aside` writes to a temporary file and only renames it on success.
        """
        reader = self._transfers.reader(place.entry_id, self._options.version)
        info = reader.info()
        extent = self._extent(info.file_size)
        byte_range = f"{extent.start}-{extent.start + (extent.length or 0) - 1}"
        path = DownloadConflictResolver(self._options.existing).choose_path(
            destination(target, f"{place.name}.{byte_range}")
        )
        if path is None:
            return
        started = time.monotonic()
        with (
            self._keep_replaced(path.parent, {}) as put_in_place,
            show_progress(place.name, extent.length or 0) as meter,
            aside(path, put_in_place) as file,
        ):
            restore(file.fileno(), FileAttributes(mode=localise_attributes(info).mode))
            self._transfers.copy_out(reader, file, extent, meter)
        stats = render.speed_text(extent.length or 0, time.monotonic() - started)
        print(
            f"Downloaded bytes {byte_range} of {render.printable(place.path)} to {render.printable(str(path))} "
            f"({stats})"
        )

    def _write_to_stdout(self, place: RemotePlace) -> None:
        reader = self._transfers.reader(place.entry_id, self._options.version)
        extent = self._extent(reader.info().file_size) if self._options.range else Extent()
        sys.stdout.flush()
        self._transfers.copy_out(reader, sys.stdout.buffer, extent)
        sys.stdout.buffer.flush()

    def _extent(self, size: int) -> Extent:
        return Extent(*self._options.range.within(size)) if self._options.range else Extent()

    def _download_many(self, items: Sequence[RemotePlace], target: Path) -> None:
        """Download several files or whole folders into the local folder `target`, and print a summary.

        Identical local files only have their timestamps and modes updated, unless --skip-existing or --keep-both is
        given (`_keeps_existing`). `_resolve_conflicts` resolves all conflicts before the first transfer.

        Raises: a single error covering all failures.
        """
        _make_folder(target)
        tree = tree_into(self._places, items, target, self._excludes)
        equal, differing = self._compare(tree)
        tree.files = self._resolve_conflicts(tree, differing)
        skipped = len(differing) - len(tree.files)
        replaced = sum(os.path.lexists(entry.path) for entry in tree.files)
        for entry in () if self._keeps_existing else equal:
            restore(entry.path, entry.attributes)
        started = time.monotonic()
        file_ids = {entry.path: entry.file.file_id for entry in tree.files}
        with (
            self._keep_replaced(target, file_ids) as put_in_place,
            show_progress("Downloading", tree.size, len(tree.files)) as meter,
        ):
            outcome = TreeDownload(self._transfers, meter, put_in_place=put_in_place).run(tree)
        suffix = describe_existing(len(equal) + outcome.there, "here") + describe_excluded(len(tree.excluded))
        suffix += describe_count(skipped, "skipped") + describe_count(replaced, "replaced")
        result = describe_totals(outcome, time.monotonic() - started)
        print(f"Downloaded {result} to {render.printable(str(target))}{suffix}")
        missing = len(tree.files) - outcome.files - outcome.there + len(tree.failures)
        message = f"The download is incomplete: {describe_missing(missing)}"
        raise_failures(outcome.failures, message, format_resume_hint(self._transfers))

    def _compare(self, tree: RemoteTree) -> tuple[list[RemoteEntry], list[RemoteEntry]]:
        """Split the files into those that already exist locally with the same content, and the rest."""
        list_folders_behind_links = tree.list_folders_behind_links()
        to_compare = []
        for entry in tree.files:
            if (
                not entry.is_different
                and os.path.lexists(entry.path)
                and entry.path.parent not in list_folders_behind_links
            ):
                to_compare.append(entry)

        equal_by_path = {}
        with show_progress("Comparing", sum(entry.size for entry in to_compare), len(to_compare)) as meter:
            for entry in to_compare:
                if is_equal(entry.path, entry.file, meter.moved):
                    equal_by_path[entry.path] = entry
                meter.file_done()

        # This shortcut avoids hashing every path when a large tree is downloaded for the first time.
        if not equal_by_path:
            return [], list(tree.files)
        others = [entry for entry in tree.files if entry.path not in equal_by_path]
        return list(equal_by_path.values()), others

    def _resolve_conflicts(self, tree: RemoteTree, files: Sequence[RemoteEntry]) -> list[RemoteEntry]:
        """Return the files to download with their destinations. All prompts come before any change is made."""
        resolver = DownloadConflictResolver(
            self._options.existing, (entry.path for entry in (*tree.folders, *tree.files))
        )
        blocked = tree.list_folders_behind_links()
        requested = []
        for entry in files:
            if blocked and entry.path.parent in blocked:
                # The download will reject this file's folder and count the file as missing.
                requested.append(entry)
            elif problem := tree.link_fault(entry):
                print_note(f"{entry.place.path} {problem}")
            elif entry.is_different:
                # The file is in a new folder, so it can't overwrite anything.
                requested.append(entry)
            elif path := resolver.choose_path(entry.path, partial(is_equal, file=entry.file)):
                requested.append(replace(entry, path=path, is_different=path == entry.path))
        return requested

    def _resume_command(self, words: Sequence[str], output: str | None) -> str:
        """Return the command line that resumes this download."""
        options = ["-r"] if self._options.is_recursive else []
        options += ["-o", output] if output is not None else []
        options += ["--version", str(self._options.version)] if self._options.version else []
        options += [self._options.existing] if self._options.existing else []
        options += [] if self._options.keeps_backups else ["--no-backup"]
        return format_command("download", options + self._transfer_options.words(), words)


def _make_folder(folder: Path) -> None:
    try:
        folder.mkdir(parents=True, exist_ok=True)
    except OSError as error:
        raise local_fault(error, folder) from error
