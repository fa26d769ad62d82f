"""Build a cluster's search index, and look at what it contains."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.grpc_user import CALL_S, GrpcUser

if TYPE_CHECKING:
    from support.clusters.cluster import LocalCluster

# OCR has the lowest priority, so it takes ten times as long while other tests keep the cores busy.
OCR_PATIENCE_S = 500


def index_everything(cluster: LocalCluster) -> None:
    """Sweep every drive, and wait until the queued files have been read."""
    cluster.run_round("content indexing")

    def is_done() -> bool:
        # After a restart, the reader's own loop may still be waiting for the previous gateway's lease.
        cluster.run_round("document reading")
        return not cluster.rows("SELECT 1 FROM job WHERE kind = 'indexing'")

    cluster.wait(is_done, what="the files to be read")


def read_scans(cluster: LocalCluster) -> None:
    """Wait for the previews, index every drive, and wait until OCR has read every page."""
    cluster.wait(lambda: not cluster.rows("SELECT 1 FROM job WHERE kind = 'preview'"), what="the previews")
    index_everything(cluster)

    def is_done() -> bool:
        cluster.run_round("scan reading")
        return not cluster.rows("SELECT 1 FROM job WHERE kind = 'ocr'")

    cluster.wait(is_done, seconds=OCR_PATIENCE_S, what="the scans to be read")


def search_contents(user: GrpcUser, words: str) -> pb.SearchFilesResponse:
    request = pb.SearchFilesRequest(session_token=user.token, words=words, in_contents=True)
    response: pb.SearchFilesResponse = user.cluster.files.SearchFiles(request, timeout=CALL_S)
    return response


def list_indexed_names(cluster: LocalCluster, email: str) -> list[str]:
    """Return the file name for each of an account's versions that has a word list, in alphabetical order."""
    rows = cluster.rows(
        "SELECT email, name FROM search_row JOIN version USING (version_id) JOIN entry USING (entry_id)"
        " JOIN account USING (account_id) WHERE search_row.kind = 'words'"
    )
    return sorted(name for owner, name in rows if owner == email)
