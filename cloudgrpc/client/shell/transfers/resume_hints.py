"""Tell the user how much of an interrupted transfer was saved, and how to resume it."""

from __future__ import annotations

from contextlib import contextmanager
from typing import TYPE_CHECKING

from cloudgrpc.client.terminal import render
from cloudgrpc.client.terminal.terminal import shell_quote
from cloudgrpc.core.units import format_size
from cloudgrpc.errors import CloudError, TransferStopped

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from cloudgrpc.client.transfers.resumable_upload import UploadProgress
    from cloudgrpc.client.transfers.transfer import Transfers


SAME_COMMAND = "the same command"


@contextmanager
def explain_how_to_resume(
    transfers: Transfers, command: str, how: str = SAME_COMMAND, *, is_resumable: bool = False
) -> Iterator[None]:
    """Tell the user what was saved and how to resume if the block's transfers fail or are interrupted.

    `command` is the command line that resumes the transfers, shown after Ctrl-C. `how` is a short description of that
    command for error messages. If `is_resumable` is set, `command` is shown even if no file was partly transferred,
    because running it again skips finished files.

    Raises: TransferStopped on Ctrl-C, or KeyboardInterrupt if there's nothing to resume. Other errors are re-raised
    with a note about what was saved added to the message.
    """
    try:
        yield
    except KeyboardInterrupt:
        kept = _describe_saved_progress(transfers)
        if not kept and not is_resumable:
            raise
        raise TransferStopped(kept=kept or "completed files have been kept", command=command) from None
    except CloudError as error:
        hint = format_resume_hint(transfers, how)
        if not hint:
            raise
        raise error.with_message(f"{str(error).rstrip('.')}; {hint}.", error.facts) from error


def format_resume_hint(transfers: Transfers, how: str = SAME_COMMAND) -> str:
    """Describe what was saved from interrupted transfers and how to resume them, or return "" if nothing was."""
    kept = _describe_saved_progress(transfers)
    return f"{kept}, and you can resume the transfer with {how}" if kept else ""


def format_command(command: str, options: Sequence[str], words: Sequence[str]) -> str:
    """Return the command line as a user would type it."""
    needs_separator = any(arg.startswith("-") and arg != "-" for arg in words)
    return " ".join(map(shell_quote, [command, *options, *(["--"] if needs_separator else []), *words]))


def _describe_saved_progress(transfers: Transfers) -> str:
    uploads = transfers.kept_uploads()
    if uploads:
        return _describe_partial_uploads(uploads)
    local_bytes = transfers.kept_parts()
    return f"{format_size(local_bytes)} has been saved on this computer" if local_bytes else ""


def _describe_partial_uploads(uploads: Sequence[UploadProgress]) -> str:
    until = render.local_time(uploads[0].ends_at)
    if any(upload.stored_bytes is None for upload in uploads):
        return f"the partial upload will be kept until {until}"
    stored = format_size(sum(upload.stored_bytes or 0 for upload in uploads))
    if len(uploads) > 1:
        return f"{stored} uploaded from {render.count(len(uploads), 'file')} will be kept until {until}"
    return f"{stored} of {uploads[0].path.name} ({format_size(uploads[0].size)}) will be kept until {until}"
