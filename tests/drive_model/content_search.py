"""Compare a search inside files with what each account can read.

A file may or may not have been read yet, so it must be either found or counted as unread.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from drive_model.drive import InvariantViolation
from drive_model.model import COMMON_WORD, TEXT_EXTENSION

if TYPE_CHECKING:
    from drive_model.drive import Drive
    from drive_model.model import ClusterModel, Entry
    from support.clients.grpc_user import GrpcUser


def list_readable(model: ClusterModel, reader: str) -> dict[str, Entry]:
    """Return the searched text files whose newest version the user may read, by ID."""
    files = [entry for entry in model.entries.values() if entry.ending == TEXT_EXTENSION and model.is_live(entry)]
    files = [file for file in files if not file.is_backup_file]
    return {
        file.entry_id: file
        for file in files
        if file.owner == reader
        or any(model.may_read(share, file, file.content) for share in model.shares_covering(file, reader))
    }


def check(drive: Drive, user: GrpcUser, reader: str, readable: dict[str, Entry]) -> int:
    """Search for the word that every file has, and return how many shared files were found.

    Raises: InvariantViolation.
    """
    own = {file_id: file for file_id, file in readable.items() if file.owner == reader}
    found_ids: set[str] = set()
    for files, with_shares in ((own, False), (readable, True)):
        page = drive.call(user, "SearchFiles", words=COMMON_WORD, in_contents=True, with_shares=with_shares)
        if not page.supports_contents:
            return 0
        found_ids = {result.file.file_id for result in page.found}
        for result in page.found:
            _check_result(reader, result, files.get(result.file.file_id))
        # The model can't always tell whether a share still works, such as after a recovery.
        if page.next_page_token or not len(own) <= len(found_ids) + page.unread_count <= len(files):
            raise InvariantViolation(
                f"invariant 2: {reader} finds {len(found_ids)} files and has {page.unread_count} unread,"
                f" but owns {len(own)} and may read {len(files)}"
            )
    return len(found_ids - own.keys())


def _check_result(reader: str, result: Any, file: Entry | None) -> None:
    if file is None:
        raise InvariantViolation(f"invariant 2: {reader} finds the contents of {result.path}")
    snippet = "".join(part.text for part in result.content_match.snippet)
    # The first three words include the content's unique size.
    if snippet.split()[:3] != file.content.decode().split()[:3]:
        raise InvariantViolation(f"invariant 2: {reader}'s snippet of {result.path} is from other content: {snippet}")
