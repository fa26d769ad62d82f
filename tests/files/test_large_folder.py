"""A folder of 100,000 files can be listed, searched, restored and deleted using little more memory than a small folder.

test_query_plans.py checks that these requests read no more rows than they need.
"""

from __future__ import annotations

import re
from pathlib import Path
from typing import TYPE_CHECKING, Any

import pytest

from cloudgrpc.gateway.meta.db import READER_CACHE_KIB, SQLITE_READER_THREADS
from cloudgrpc.gateway.meta.sqlite_writer import WRITER_CACHE_KIB
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.grpc_user import CALL_S
from support.metadata.large_folder import FILE_BYTES, fill

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from support.clusters.cluster import LocalCluster

pytestmark = [pytest.mark.soak, pytest.mark.timeout(1200)]

FEW, MANY = 1_000, 100_000
PAGE = 1000

# The maximum growth of the gateway's own memory.
MAX_GROWTH_MIB = 40

# The readers, the writer and the event loop each have a SQLite connection with its own page cache. Which caches fill up
# depends on thread scheduling, so the growth on SQLite varies by tens of megabytes between runs and gets a margin. The
# PostgreSQL case checks the gateway's own memory without one.
SQLITE_CACHES_MIB = ((SQLITE_READER_THREADS + 1) * READER_CACHE_KIB + WRITER_CACHE_KIB) / 1024
PAGE_CACHES_MIB = {"sqlite": 1.25 * SQLITE_CACHES_MIB, "postgres": 0}


@pytest.mark.parametrize("engine", ["sqlite", "postgres"])
def test_large_folder_operations_use_bounded_memory(
    make_cluster: Callable[..., LocalCluster], request: pytest.FixtureRequest, engine: str
) -> None:
    database = request.getfixturevalue("postgres_database") if engine == "postgres" else None
    cluster = make_cluster(nodes=1, database=database, as_deployed=True, upkeep_inventory_s=600)
    exercise_folder(cluster, "few", FEW)
    earlier_mib = peak_mib(cluster)
    exercise_folder(cluster, "many", MANY)
    assert peak_mib(cluster) - earlier_mib < MAX_GROWTH_MIB + PAGE_CACHES_MIB[engine]


def exercise_folder(cluster: LocalCluster, name: str, count: int) -> None:
    """Create a user with a folder of `count` files, and check each operation up to permanent deletion."""
    user = cluster.enroll(f"{name}@example.org")
    folder = user.mkdir("folder")
    fill(cluster, user, folder, count)
    files, history, token = cluster.files, cluster.history, user.token

    def page(after: str = "", **how: Any) -> pb.ListFilesResponse:
        request = pb.ListFilesRequest(session_token=token, folder_id=folder, page_size=PAGE, page_token=after, **how)
        return files.ListFiles(request, timeout=CALL_S)

    def pages() -> Iterator[pb.ListFilesResponse]:
        response = page()
        yield response
        while response.next_page_token:
            response = page(response.next_page_token)
            yield response

    def search() -> int:
        request = pb.SearchFilesRequest(session_token=token, name="*7.jpg", page_size=PAGE)
        match_count = 0
        while True:
            response = files.SearchFiles(request, timeout=CALL_S)
            match_count += len(response.found)
            if not response.next_page_token:
                return match_count
            request.page_token = response.next_page_token

    assert len(page().files) == PAGE
    assert len(page(name_prefix="file0000").files) == 100
    assert len(page(include_deleted=True).files) == PAGE
    assert search() == count // 10

    files.RenameFile(pb.RenameFileRequest(session_token=token, file_id=folder, new_name="others"), timeout=CALL_S)
    user.delete(folder)
    history.RestoreFile(pb.RestoreFileRequest(session_token=token, file_id=folder), timeout=CALL_S)
    assert sum(len(listing.files) for listing in pages()) == count

    user.delete(folder)
    emptied = history.EmptyTrash(pb.EmptyTrashRequest(session_token=token), timeout=CALL_S)
    assert (emptied.entries, emptied.bytes) == (1, count * FILE_BYTES)
    assert user.storage().used_bytes == 0
    any_file = f"SELECT 1 FROM entry WHERE account_id = '{user.user_id}' AND kind = 'file' LIMIT 1"
    cluster.wait(lambda: not cluster.rows(any_file), 900, "the deletion of all rows")


def peak_mib(cluster: LocalCluster) -> float:
    status = Path(f"/proc/{cluster.gateway.pid}/status").read_text()
    return int(re.findall(r"^VmHWM:\s+(\d+) kB$", status, re.MULTILINE)[0]) / 1024
