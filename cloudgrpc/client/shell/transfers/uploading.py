"""Run the shell's `upload` command and print its result."""

from __future__ import annotations

import sys
import time
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING

from cloudgrpc.client.shell.transfers.outcomes import (
    describe_existing,
    describe_missing,
    describe_totals,
    describe_transfer,
    print_note,
    raise_failures,
)
from cloudgrpc.client.shell.transfers.resume_hints import explain_how_to_resume, format_command, format_resume_hint
from cloudgrpc.client.shell.transfers.upload_arguments import STDIN, UploadArguments
from cloudgrpc.client.shell.transfers.upload_counts import UploadCounts
from cloudgrpc.client.terminal import render
from cloudgrpc.client.terminal.progress_bar import show_progress
from cloudgrpc.client.terminal.terminal import ProgressLine
from cloudgrpc.client.transfers.attributes import (
    is_unreadable,
    update_in_drive,
)
from cloudgrpc.client.transfers.file_source import LONG_BYTES, Source, read_pieces, source_of, spool_to_file
from cloudgrpc.client.transfers.folder_upload import TreeUpload, existing_file
from cloudgrpc.client.transfers.local_files import check_local_name
from cloudgrpc.client.transfers.local_tree import left_out_words, plan
from cloudgrpc.client.transfers.merge_plan import FileComparer, MergePlan, build_plan
from cloudgrpc.client.transfers.parallel import Outcome
from cloudgrpc.common.system import console
from cloudgrpc.core.files.paths import check_name
from cloudgrpc.core.units import format_size
from cloudgrpc.errors import UsageWrong, VersionMoved

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence

    from cloudgrpc.client.places import Places, RemotePlace
    from cloudgrpc.client.session import Session
    from cloudgrpc.client.shell.transfers.options import TransferOptions
    from cloudgrpc.client.transfers.local_tree import LocalTree
    from cloudgrpc.pb import cloud_storage_pb2 as pb

RESUME_FLAG = "--resume"
STDIN_NAME = "stdin"


@dataclass(frozen=True)
class UploadOptions:
    is_recursive: bool = False
    is_resuming: bool = False
    expected_version: int | None = None
    # Whether to upload content even if the drive already has it.
    is_forced: bool = False
    # Whether to number a file whose name is taken, instead of replacing the file that has it.
    keeps_both: bool = False
    # The filename for data read from stdin.
    name: str | None = None
    # Whether the command came from the shell's prompt or a script, rather than from the program's arguments.
    is_typed: bool = False
    is_json: bool = False


class UploadCommand:
    def __init__(
        self, session: Session, places: Places, options: UploadOptions, transfer_options: TransferOptions
    ) -> None:
        self._session = session
        self._places = places
        self._options = options
        self._transfer_options = transfer_options
        self._excludes = transfer_options.load_excludes()
        self._counts = UploadCounts()
        # Only set with --keep-both.
        self._merge: MergePlan | None = None
        self._transfers = transfer_options.transfers(
            session, deduplicate=not options.is_forced, on_grown=self._counts.record_growth, prepare=self._prepare
        )

    def upload(self, words: Sequence[str], to: str | None) -> None:
        """Upload files and folders. If a file fails, continue with the remaining files.

        `to` is the target in the drive, as given with --to.

        Raises: a single error covering all failures, of the same type as the first.
        """
        if not all(words):
            raise UsageWrong(reason="paths can't be empty; use . for the current folder")
        is_expanding = self._options.is_typed or not console.EXPANDS_WILDCARDS
        parser = UploadArguments(self._places, is_recursive=self._options.is_recursive, is_expanding=is_expanding)
        paths, target = parser.split(words, to)
        self._check_stdin(paths)
        local = [Path(path) for path in paths]
        is_single = len(local) == 1 and (STDIN in paths or not local[0].is_dir())
        if self._options.expected_version is not None and not is_single:
            raise UsageWrong(reason="--if-version only works with a single file")
        if not target.is_folder and not is_single:
            raise UsageWrong(reason=f"{target.path} is a file, so it can only be replaced by a single file")
        if self._options.keeps_both:
            self._check_keep_both(paths, target)
        # If we had to ask what the last argument means, put the answer in the resume command as --to.
        command = (
            self._build_resume_command(paths, target.path)
            if parser.has_asked
            else self._build_resume_command(words, to)
        )
        if not is_single or self._options.keeps_both or self._excludes.matches_argument(local[0], is_folder=False):
            with explain_how_to_resume(self._transfers, command, RESUME_FLAG, is_resumable=True):
                self._upload_many(local, target)
            return
        with (
            explain_how_to_resume(self._transfers, command, RESUME_FLAG),
            self._open_source(paths[0], target) as source,
        ):
            self._upload_one(source, target)

    def _check_keep_both(self, paths: Sequence[str], target: RemotePlace) -> None:
        """Raises: UsageWrong."""
        if self._options.is_forced or self._options.expected_version is not None or STDIN in paths:
            raise UsageWrong(reason="--keep-both can't be combined with --force, --if-version or - (standard input)")
        if not target.is_folder:
            raise UsageWrong(reason=f"{target.path} is a file, but --keep-both needs a folder to upload into")

    def _prepare(self, source: Source) -> None:
        if self._merge:
            self._merge.prepare(source)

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
    def _open_source(self, arg: str, target: RemotePlace) -> Iterator[Source]:
        """Open a local file for upload. For "-", first copy stdin to a temporary file to find its size."""
        if arg != STDIN:
            with source_of(Path(arg), self._counts.record_growth) as source:
                yield source
            return
        name = STDIN_NAME if self._options.name is None else check_name(self._options.name, "--name")
        name = target.name if target.file else name
        with spool_to_file(Path(name), read_pieces(Path(name), sys.stdin.fileno())) as source:
            # Set the name directly, because a Windows path would drop part of a name such as "a:b".
            source.name = name
            yield source

    def _upload_one(self, source: Source, target: RemotePlace) -> None:
        """Upload a single file and print the result.

        `target` is either the destination folder or a file that gets a new version. If the drive already has the same
        content under that name, only the time and mode are updated.
        """
        name = check_local_name(source.path, source.name)
        path = target.path if target.file else f"{target.path.rstrip('/')}/{name}"
        display_path = render.printable(path)
        if existing := self._find_identical_file(source, target):
            update_in_drive(self._session, existing, source.attributes)
            message = (
                f"{display_path} already has the same content, so nothing was uploaded; version {existing.version}, ID "
                f"{existing.file_id}"
            )
            self._print_result(message, path, Outcome(there=1), file_id=existing.file_id, version=existing.version)
            return
        started = time.monotonic()
        with show_progress(name, source.size) as meter:
            uploaded = self._transfers.upload_source(
                source,
                target.entry_id,
                meter,
                unfinished=self._get_resumable_uploads(source, target),
                expected_version=self._options.expected_version,
            )
        stats = describe_transfer(uploaded.size, uploaded.kept_bytes, "there", time.monotonic() - started)
        self._warn_if_not_resumed(is_any=uploaded.kept_bytes > 0)
        version = f", version {uploaded.version}" if uploaded.version > 1 else ""
        message = f"Uploaded {display_path} ({stats}){version}, ID {uploaded.file_id}"
        self._counts.replaced = int(uploaded.version > 1)
        outcome = Outcome(files=1, size=uploaded.size)
        self._print_result(message, path, outcome, file_id=uploaded.file_id, version=uploaded.version)

    def _print_result(
        self, message: str, path: str, outcome: Outcome, *, file_id: str | None = None, version: int | None = None
    ) -> None:
        """Print the message, or with --json an object that has the same keys for one file and for many."""
        if not self._options.is_json:
            print(message)
            return
        render.print_json(
            {
                "path": path,
                "id": file_id,
                "version": version,
                "files": outcome.files,
                "bytes": outcome.size,
                "folders": outcome.folders,
                "same": outcome.there,
                **self._counts.to_json(),
                "failures": [str(failure) for failure in outcome.failures],
            }
        )

    def _warn_if_not_resumed(self, *, is_any: bool) -> None:
        """Tell the user that the whole file was uploaded if --resume found nothing to resume.

        `is_any` is true if there was an upload to resume.
        """
        if self._options.is_resuming and not is_any:
            print("There was no upload to resume, so the whole file was uploaded.", file=sys.stderr)

    def _find_identical_file(self, source: Source, target: RemotePlace) -> pb.FileEntry | None:
        """Return the file that the upload would replace, if it has the same content.

        Raises: VersionMoved if --if-version is out of date. The gateway would only report this after the whole
        transfer.
        """
        name = source.name
        existing = target.file or existing_file(self._session, target.entry_id, name)
        expected = self._options.expected_version
        version = existing.version if existing else 0
        is_expected = expected in {None, version}
        # With --resume, the unexpected version may have been created by the interrupted command.
        may_skip = (is_expected or self._options.is_resuming) and not self._options.is_forced
        is_intact_file = existing and not (is_unreadable(existing) or existing.attributes.link_target)
        if existing and may_skip and is_intact_file and existing.file_size == source.size:
            with show_progress("Comparing", source.size) as meter:
                if source.whole_checksum(meter.moved) == existing.checksum:
                    return existing
        if not is_expected:
            raise VersionMoved(name=existing.filename if existing else name, version=version, expected=expected or 0)
        return None

    def _get_resumable_uploads(self, source: Source, target: RemotePlace) -> Mapping[str, pb.UploadStatus]:
        """Return the uploads that can be resumed.

        Without --resume, return an empty mapping, but tell the user if an earlier upload of this file was interrupted.
        """
        if source.size <= LONG_BYTES:
            return {}
        uploads = self._transfers.unfinished()
        if self._options.is_resuming:
            return uploads
        earlier = uploads.get(source.fingerprint(target.entry_id))
        if earlier is not None and earlier.stored_bytes:
            progress = f"{format_size(earlier.stored_bytes)} of {format_size(earlier.file_size)}"
            message = f"An earlier upload of {earlier.filename} was interrupted after {progress}."
            print_note(f"{message} Add --resume to continue it.")
        return {}

    def _upload_many(self, paths: Sequence[Path], target: RemotePlace) -> None:
        """Upload multiple files or whole folders into the `target` folder, and print a summary.

        Files that are already in the drive are skipped unless --force is given.
        """
        is_recursive = self._options.is_recursive
        tree = plan(paths, target.path, target.entry_id, is_recursive, self._excludes, with_links=is_recursive)
        for path in tree.left_out:
            print_note(left_out_words(path, with_links=is_recursive))
        for folder in tree.folders:
            # If the user typed "." or "..", the folder is uploaded under its real name. They may have meant only its
            # contents, so suggest `sync`.
            if folder.path.name != folder.name:
                sync_command = format_command("sync", [], [str(folder.path), f"drive:{target.path}"])
                print_note(
                    f"The folder {folder.path} will be uploaded as {folder.drive_path}. To upload only its contents, "
                    f"run: {sync_command}"
                )
        self._counts.skipped = len(tree.left_out)
        self._counts.excluded = len(tree.excluded)
        self._merge = self._plan_merge(tree) if self._options.keeps_both else None
        to_send = self._merge.get_missing_tree() if self._merge else tree
        is_resuming = self._options.is_resuming
        unfinished = self._transfers.unfinished() if is_resuming else {}
        started = time.monotonic()
        with show_progress("Uploading", to_send.size, len(to_send.files)) as meter:
            is_skipping = not (self._options.is_forced or self._merge)
            upload = TreeUpload(self._session, self._transfers, meter, unfinished, is_skipping=is_skipping)
            outcome = upload.run(to_send)
        if self._merge:
            outcome.there += len(self._merge.present)
        else:
            self._counts.replaced = len(upload.replacements)
        self._warn_if_not_resumed(is_any=bool(unfinished or outcome.there))
        self._print_outcome(tree, outcome, target, time.monotonic() - started)

    def _plan_merge(self, tree: LocalTree) -> MergePlan:
        """Choose a free name for each file that would replace a different one, and print those names."""
        progress = ProgressLine()
        comparer = FileComparer(on_read=lambda count: progress.update(f"Files compared: {count:,}"))
        merge = build_plan(self._session, tree, {}, comparer)
        progress.end()
        # Upload an unreadable file anyway, so that it's reported as a failure.
        for file in merge.assumed:
            del merge.present[file]
            merge.missing.append(file)
        present_paths = {file.path for file in merge.present}
        for path, name in merge.renamed.items():
            if path not in present_paths:
                self._counts.renamed += 1
                print_note(f"{path} will be uploaded as {name}")
        return merge

    def _print_outcome(self, tree: LocalTree, outcome: Outcome, target: RemotePlace, seconds: float) -> None:
        skipped = describe_existing(outcome.there, "there") + self._counts.describe()
        summary = f"Uploaded {describe_totals(outcome, seconds)} to {render.printable(target.path)}{skipped}"
        self._print_result(summary, target.path, outcome)
        missing = len(tree.files) - outcome.files - outcome.there + len(tree.failures)
        message = f"The upload is incomplete: {describe_missing(missing)}"
        raise_failures(outcome.failures, message, format_resume_hint(self._transfers, RESUME_FLAG))

    def _build_resume_command(self, words: Sequence[str], to: str | None) -> str:
        """Return the command line that resumes this upload."""
        options = [RESUME_FLAG]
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
        if self._options.keeps_both:
            options.append("--keep-both")
        if self._options.is_json:
            options.append("--json")
        options += self._transfer_options.words()
        return format_command("upload", options, words)
