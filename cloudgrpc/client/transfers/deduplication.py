"""Avoid uploading content that the account already has by asking the gateway to copy it."""

from __future__ import annotations

import os
from typing import TYPE_CHECKING

from cloudgrpc.client.transfers.retries import AWAY
from cloudgrpc.client.transfers.sending import Uploaded
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.client.session import Session
    from cloudgrpc.client.transfers.retries import Calls

DEDUPLICATE_VARIABLE = "CLOUDGRPC_DEDUPLICATE"

# Uploading a smaller file is faster than the two requests needed to avoid the upload.
MIN_BYTES = 32 << 10


class ClientDeduplication:
    """Finds and copies existing content on the server. Thread-safe."""

    def __init__(self, session: Session, calls: Calls, *, is_on: bool) -> None:
        self._session = session
        self._calls = calls
        self._is_on = is_on and os.environ.get(DEDUPLICATE_VARIABLE) != "0"

    def find(self, files: Sequence[tuple[pb.FileMetadata, str]]) -> list[bool]:
        """Return, for each (file, checksum) pair, whether the drive already has that content.

        An empty checksum checks for any content of the same size, so the caller can avoid hashing a file unnecessarily.
        Files smaller than `MIN_BYTES` return False without querying the gateway.
        """
        queries = {
            index: pb.LocalContent(size=file.file_size, modified_ns=file.attributes.modified_ns, checksum=checksum)
            for index, (file, checksum) in enumerate(files)
            if self._is_on and file.file_size >= MIN_BYTES
        }
        results = dict(zip(queries, self._find(list(queries.values())), strict=False)) if queries else {}
        return [results.get(index, False) for index in range(len(files))]

    def copy(self, file: pb.FileMetadata, checksum: str) -> Uploaded | None:
        """Create a file from content already in the drive, or return None if it has to be uploaded.

        Raises: the same errors as uploading the file.
        """
        request = pb.CopyContentRequest(session_token=self._session.token, metadata=file, checksum=checksum)
        gateway = self._session.gateway
        reply = self._calls.call_with_retries(lambda: gateway.call(gateway.uploads.CopyContent, request), AWAY)
        if not reply.file_id:
            return None
        return Uploaded(reply.file_id, checksum, file.file_size, reply.version, file.file_size, reply.dropped_versions)

    def _find(self, contents: Sequence[pb.LocalContent]) -> Sequence[bool]:
        request = pb.FindContentsRequest(session_token=self._session.token, contents=contents)
        gateway = self._session.gateway
        return self._calls.call_with_retries(lambda: gateway.call(gateway.uploads.FindContents, request), AWAY).found
