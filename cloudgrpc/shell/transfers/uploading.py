"""Run the shell's `upload` command and print its result."""

from __future__ import annotations

import sys
import time
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING

from cloudgrpc.client.transfers.attributes import (
    keeps_attributes,
    update_in_drive,
)
from cloudgrpc.client.transfers.file_source import LONG_BYTES, Source, pieces_of, source_of, spooled
from cloudgrpc.client.transfers.folder_upload import TreeUpload, existing_file
from cloudgrpc.client.transfers.local_files import check_local_name
from cloudgrpc.client.transfers.local_tree import left_out_words, plan
from cloudgrpc.core.files.paths import check_name
from cloudgrpc.core.units import format_size
from cloudgrpc.errors import UsageWrong, VersionMoved
from cloudgrpc.shell.transfers.interrupted import going_on_words, line_of, resumable
from cloudgrpc.shell.transfers.outcomes import (
    excluded_words,
    many_words,
    missing_words,
    raise_failures,
    tell,
    tell_grown,
    there_words,
    travel_words,
)
from cloudgrpc.shell.transfers.upload_words import STDIN, UploadWords
from cloudgrpc.system import console
from cloudgrpc.terminal import render
from cloudgrpc.terminal.progress_bar import metered

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence

    from cloudgrpc.client.places import Places, RemotePlace
    from cloudgrpc.client.session import Session
    from cloudgrpc.client.transfers.local_tree import LocalTree
    from cloudgrpc.client.transfers.parallel import Outcome
    from cloudgrpc.pb import cloud_storage_pb2 as pb
    from cloudgrpc.shell.transfers.options import CommonOptions

RESUME = "--resume"
STDIN_NAME = "stdin"


@dataclass(frozen=True)
class UploadOptions:
    is_recursive: bool = False
    is_resuming: bool = False
    expected_version: int | None = None
    # Whether to upload content even if the drive already has it.
    is_forced: bool = False
    # The filename for data read from stdin.
    name: str | None = None
    # Whether the command came from the shell's prompt or a script, rather than from the program's arguments.
    is_typed: bool = False


class Uploading:
    def __init__(self, session: Session, places: Places, options: UploadOptions, common: CommonOptions) -> None:
        self._session = session
        self._places = places
        self._options = options
        self._common = common
        self._excludes = common.excludes()
        self._transfers = common.transfers(session)

    def upload(self, words: Sequence[str], to: str | None) -> None:
        """Upload files and folders. If a file fails, continue with the remaining files.

        `to` is the target in the drive, as given with --to.

        Raises: a single error covering all failures, of the same type as the first.
        """
        if not all(words):
            raise UsageWrong(reason="paths can't be empty; use . for the current folder")
        is_expanding = self._options.is_typed or not console.EXPANDS_WILDCARDS
        reader = UploadWords(self._places, is_recursive=self._options.is_recursive, is_expanding=is_expanding)
        paths, target = reader.split(words, to)
        self._check_stdin(paths)
        local = [Path(path) for path in paths]
        is_single = len(local) == 1 and (STDIN in paths or not local[0].is_dir())
        if self._options.expected_version is not None and not is_single:
            raise UsageWrong(reason="--if-version only works with a single file")
        if not target.is_folder and not is_single:
            raise UsageWrong(reason=f"{target.path} is a file, so it can only be replaced by a single file")
        # If we had to ask what the last argument means, put the answer in the resume command as --to.
        command = self._command(paths, target.path) if reader.has_asked else self._command(words, to)
        if not is_single or self._excludes.matches(Path(local[0].name), Path(), is_folder=False):
            with resumable(self._transfers, command, RESUME, goes_on=True):
                self._upload_many(local, target)
            return
        with resumable(self._transfers, command, RESUME), self._opened(paths[0], target) as source:
            self._upload_one(source, target)

    def _check_stdin(self, paths: Sequence[str]) -> None:
        """Validate the use of "-" and --name. Raises: UsageWrong.

        At the prompt or in a script (`is_typed`), commands are read from stdin, so a file can't be read from there too.
        """
        if STDIN not in paths:
            if self._options.name is not None:
                raise UsageWrong(reason="--name only works with - (standard input)")
        elif len(paths) > 1:
            raise UsageWrong(reason="- (standard input) can't be combined with other paths")
        elif self._options.is_typed or sys.stdin is None or sys.stdin.isatty():
            raise UsageWrong(
                reason="- requires piped input, for example: tar c photos | cloudgrpc shell upload - --name photos.tar"
            )

    @contextmanager
    def _opened(self, word: str, target: RemotePlace) -> Iterator[Source]:
        """Open a local file for upload. For "-", first copy stdin to a temporary file to find its size."""
        if word != STDIN:
            with source_of(Path(word), tell_grown) as source:
                yield source
            return
        name = STDIN_NAME if self._options.name is None else check_name(self._options.name, "--name")
        name = target.name if target.file else name
        with spooled(Path(name), pieces_of(Path(name), sys.stdin.fileno())) as source:
            # Set the name directly, because a Windows path would drop part of a name such as "a:b".
            source.name = name
            yield source

    def _upload_one(self, source: Source, target: RemotePlace) -> None:
        """Upload a single file and print the result.

        `target` is either the destination folder or a file that gets a new version. If the drive already has the same
        content under that name, only the time and mode are updated.
        """
        name = check_local_name(source.path, source.name)
        shown = render.printable(target.path if target.file else f"{target.path.rstrip('/')}/{name}")
        if there := self._equal_file(source, target):
            update_in_drive(self._session, there, source.attributes)
            print(
                f"{shown} already has the same content, so nothing was uploaded; version {there.version}, ID "
                f"{there.file_id}"
            )
            return
        started = time.monotonic()
        with metered(name, source.size) as meter:
            uploaded = self._transfers.upload_source(
                source,
                target.entry_id,
                meter,
                unfinished=self._unfinished(source, target),
                expected_version=self._options.expected_version,
            )
        took = travel_words(uploaded.size, uploaded.kept_bytes, "there", time.monotonic() - started)
        self._tell_resumed(is_any=uploaded.kept_bytes > 0)
        version = f", version {uploaded.version}" if uploaded.version > 1 else ""
        print(f"Uploaded {shown} ({took}){version}, ID {uploaded.file_id}")

    def _tell_resumed(self, *, is_any: bool) -> None:
        """Tell the user that the whole file was uploaded if --resume found nothing to resume.

        `is_any` is true if there was an upload to resume.
        """
        if self._options.is_resuming and not is_any:
            print("There was no upload to resume, so the whole file was uploaded.", file=sys.stderr)

    def _equal_file(self, source: Source, target: RemotePlace) -> pb.FileEntry | None:
        """Return the file that the upload would replace, if it has the same content.

        Raises: VersionMoved if --if-version is out of date. The gateway would only report this after the whole
        transfer.
        """
        name = source.name
        there = target.file or existing_file(self._session, target.entry_id, name)
        expected = self._options.expected_version
        version = there.version if there else 0
        is_expected = expected in {None, version}
        # With --resume, the unexpected version may have been created by the interrupted command.
        may_skip = (is_expected or self._options.is_resuming) and not self._options.is_forced
        if there and may_skip and there.file_size == source.size and not there.attributes.link_target:
            with metered("Comparing", source.size) as meter:
                if source.whole_checksum(meter.moved) == there.checksum:
                    return there
        if not is_expected:
            raise VersionMoved(name=there.filename if there else name, version=version, expected=expected or 0)
        return None

    def _unfinished(self, source: Source, target: RemotePlace) -> Mapping[str, pb.UploadStatus]:
        """Return the uploads that can be resumed.

        Without --resume, return an empty mapping, but tell the user if an earlier upload of this file was interrupted.
        """
        if source.size <= LONG_BYTES:
            return {}
        found = self._transfers.unfinished()
        if self._options.is_resuming:
            return found
        earlier = found.get(source.fingerprint(target.entry_id))
        if earlier is not None and earlier.stored_bytes:
            far = f"{format_size(earlier.stored_bytes)} of {format_size(earlier.file_size)}"
            words = f"An earlier upload of {earlier.filename} was interrupted after {far}."
            tell(f"{words} Add --resume to continue it.")
        return {}

    def _upload_many(self, paths: Sequence[Path], target: RemotePlace) -> None:
        """Upload multiple files or whole folders into the `target` folder, and print a summary.

        Files that are already in the drive are skipped unless --force is given. Symlinks are only preserved if the
        gateway stores attributes, because an older gateway would turn them into text files.
        """
        is_recursive = self._options.is_recursive
        with_links = is_recursive and keeps_attributes(self._session)
        found = plan(paths, target.path, target.entry_id, is_recursive, self._excludes, with_links=with_links)
        for path in found.left_out:
            tell(left_out_words(path, with_links=with_links))
        for folder in found.folders:
            # The names differ if the user specified the folder as "." or "..".
            if folder.path.name != folder.name:
                contents = line_of("sync", [], [str(folder.path), f"drive:{target.path}"])
                tell(
                    f"The folder {folder.path} will be uploaded as {folder.drive_path}. To upload only its contents, "
                    f"run: {contents}"
                )
        is_resuming = self._options.is_resuming
        unfinished = self._transfers.unfinished() if is_resuming else {}
        started = time.monotonic()
        with metered("Uploading", found.size, len(found.files)) as meter:
            upload = TreeUpload(
                self._session, self._transfers, meter, unfinished, is_skipping=not self._options.is_forced
            )
            outcome = upload.run(found)
        self._tell_resumed(is_any=bool(unfinished or outcome.there))
        self._print_outcome(found, outcome, target, time.monotonic() - started)

    def _print_outcome(self, found: LocalTree, outcome: Outcome, target: RemotePlace, seconds: float) -> None:
        there = there_words(outcome.there, "there") + excluded_words(len(found.excluded))
        print(f"Uploaded {many_words(outcome, seconds)} to {render.printable(target.path)}{there}")
        missing = len(found.files) - outcome.files - outcome.there + len(found.failures)
        words = f"The upload is incomplete: {missing_words(missing)}"
        raise_failures(outcome.failures, words, going_on_words(self._transfers, RESUME))

    def _command(self, words: Sequence[str], to: str | None) -> str:
        """Return the command line that resumes this upload."""
        options = [RESUME]
        if self._options.is_recursive:
            options.append("-r")
        if self._options.expected_version is not None:
            options += ["--if-version", str(self._options.expected_version)]
        if to is not None:
            options += ["--to", to]
        if self._options.name:
            options.append(f"--name={self._options.name}")
        if self._options.is_forced:
            options.append("--force")
        options += self._common.words()
        return line_of("upload", options, words)
