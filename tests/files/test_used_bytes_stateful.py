"""Run uploads, deletions and garbage collection in random order, and check that the used bytes always match a small
model.
"""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING

import pytest
from hypothesis import settings
from hypothesis import strategies as st
from hypothesis.stateful import Bundle, RuleBasedStateMachine, consumes, invariant, rule, run_state_machine_as_test
from peewee import fn

from cloudgrpc.errors import QuotaExceeded, UploadEnded
from cloudgrpc.gateway.meta.db import rows
from cloudgrpc.gateway.meta.files import changes, folder_lists, purging
from cloudgrpc.gateway.meta.files.models import Extent
from cloudgrpc.gateway.meta.nodes import nodes
from cloudgrpc.gateway.meta.replication import copies, orphans
from cloudgrpc.gateway.meta.replication.models import Chunk, Copy
from cloudgrpc.gateway.meta.transfers import uploads
from cloudgrpc.gateway.meta.transfers.models import UploadChunk
from support.metadata.meta_database import HOUR, Meta

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.accounts.accounts import Caller

pytestmark = pytest.mark.quick

NODES = ["node1", "node2", "node3"]
QUORUM = 2
QUOTA = 100
KEPT_VERSIONS = 3  # versions kept per file
GRACE = HOUR  # longer than any run, so that only chunks aged by the test are old
NAMES = st.sampled_from(["a", "b"])


class Drive(RuleBasedStateMachine):
    """A user's drive, and a model of it that tracks the sizes of open uploads and file versions."""

    database: Meta
    open_uploads = Bundle("open_uploads")
    file_ids = Bundle("file_ids")

    def __init__(self) -> None:
        super().__init__()
        self.person: Caller = self.database.enroll(quota=QUOTA)
        self.database.sql("DELETE FROM node WHERE node_id = 'pool'")
        for node_id in NODES:
            self.database.add_node(node_id)
        self.reserved: dict[str, tuple[str, int]] = {}
        self.sent: Counter[str] = Counter()
        self.chunks: dict[str, int] = {}
        self.versions: dict[str, list[int]] = {}
        self.live: dict[str, str] = {}
        self.expired: set[str] = set()

    def teardown(self) -> None:
        # Delete everything, since the next run uses the same database and the same nodes.
        for file_id in list(self.versions):
            self.database.run(changes.purge, self.person, file_id)
        for upload_id in self.reserved:
            self.database.run(uploads.abort, upload_id)
        self.database.sweep()

    @property
    def free(self) -> int:
        used = sum(map(sum, self.versions.values()))
        return QUOTA - used - sum(size for _, size in self.reserved.values())

    @rule(target=open_uploads, name=NAMES, size=st.integers(0, 60))
    def begin(self, name: str, size: int) -> str:
        if size > self.free and name in self.live:
            return ""  # its versions may be deleted to free space; see tests/quota/test_version_eviction_meta.py
        if size > self.free:
            with pytest.raises(QuotaExceeded):
                self.database.begin(self.person, name, size)
            return ""
        upload_id = self.database.begin(self.person, name, size)
        self.reserved[upload_id] = name, size
        self.chunks[upload_id] = 0
        return upload_id

    @rule(upload_id=open_uploads, part=st.integers(1, 60), on=st.permutations(NODES), count=st.integers(QUORUM, 3))
    def send(self, upload_id: str, part: int, on: list[str], count: int) -> None:
        if upload_id not in self.reserved:
            return
        remaining = self.reserved[upload_id][1] - self.sent[upload_id]
        if upload_id in self.expired:
            with pytest.raises(UploadEnded):
                self.database.send(upload_id, self.chunks[upload_id], 1, on[:count])
            self.chunks[upload_id] += 1  # the chunk's ID was recorded, but the chunk wasn't stored
        elif remaining:
            length = min(part, remaining)
            self.database.send(upload_id, self.chunks[upload_id], length, on[:count])
            self.sent[upload_id] += length
            self.chunks[upload_id] += 1

    @rule(target=file_ids, upload_id=open_uploads, in_time=st.integers(0, 9))
    def commit(self, upload_id: str, in_time: int) -> str:
        name, size = self.reserved.get(upload_id, ("", -1))
        if not in_time:
            self.database.age("upload", "lease_until_at", 2 * HOUR, f"upload_id = '{upload_id}'")
            self.expired.add(upload_id)
        if upload_id in self.expired or self.sent[upload_id] != size:
            with pytest.raises(UploadEnded):
                self.database.commit(upload_id, QUORUM)
            return ""
        file_id = self.database.commit(upload_id, QUORUM, KEPT_VERSIONS).file_id
        assert file_id == self.live.get(name, file_id)
        del self.reserved[upload_id]
        self.live[name] = file_id
        self.versions[file_id] = [*self.versions.get(file_id, []), size][-KEPT_VERSIONS:]
        return file_id

    @rule(upload_id=consumes(open_uploads))
    def abort_upload(self, upload_id: str) -> None:
        assert self.database.run(uploads.abort, upload_id) is (upload_id in self.reserved)
        self.reserved.pop(upload_id, None)

    @rule(file_id=file_ids)
    def trash(self, file_id: str) -> None:
        if file_id in self.live.values():
            self.database.run(changes.trash, self.person, file_id)
            self.live = {name: live_id for name, live_id in self.live.items() if live_id != file_id}

    @rule(file_id=consumes(file_ids))
    def purge(self, file_id: str) -> None:
        if file_id in self.versions:
            self.database.run(changes.purge, self.person, file_id)
            self.live = {name: live_id for name, live_id in self.live.items() if live_id != file_id}
            del self.versions[file_id]

    @rule(limit=st.integers(1, 5))
    def sweep(self, limit: int) -> None:
        self.database.run(purging.sweep, limit)

    @rule(node_id=st.sampled_from(NODES), is_repaired=st.booleans())
    def lose_and_repair(self, node_id: str, is_repaired: bool) -> None:
        """Mark every copy on a node as bad, then recreate the copies if `is_repaired`."""
        good_copies = Copy.select(Copy.chunk).where((Copy.node == node_id) & (Copy.state == "good"))
        for (chunk_id,) in self.database.run(rows, good_copies):
            self.database.mark_copy_bad(chunk_id, node_id)
        if is_repaired:
            for (chunk_id,) in self.database.run(rows, Copy.select(Copy.chunk).where(Copy.node == node_id)):
                is_unreferenced = self.database.unreferenced_at(chunk_id) is not None
                assert self.database.run(copies.record_good_copy, chunk_id, node_id) is not is_unreferenced

    @rule(waits=st.booleans())
    def collect(self, waits: bool) -> None:
        if waits:
            self.database.age("chunk", "unreferenced_at", 3 * GRACE, "unreferenced_at IS NOT NULL")
        count = self.database.run(orphans.mark_orphans_for_deletion, GRACE, 1000)
        assert waits or not count
        for node_id in NODES:
            self.database.run(
                orphans.confirm_deleted, node_id, self.database.read(orphans.list_pending_deletions, node_id, 1000)
            )
            self.database.run(nodes.record_inventory, node_id, is_collecting=True, files=0, unknown=0)
        self.database.run(orphans.prune_chunk_rows, GRACE, 1000)
        if waits:
            orphaned = Chunk.select().where(Chunk.unreferenced_at.is_null(False))
            assert self.database.run(orphaned.count) == 0

    @invariant()
    def usage_matches_model(self) -> None:
        used = sum(map(sum, self.versions.values()))
        reserved = sum(size for _, size in self.reserved.values())
        assert self.database.used(self.person.account_id) == (used, reserved)
        assert self.database.recount_usage(self.person.account_id) == (used, reserved)
        assert self.free >= 0
        page = self.database.read(folder_lists.list_page, self.person, "", with_trash=False, after=None, limit=100)
        assert {file.name: (file.file_id, file.size_bytes) for file in page.files} == {
            name: (file_id, self.versions[file_id][-1]) for name, file_id in self.live.items()
        }

    @invariant()
    def chunks_are_kept_exactly_while_referenced(self) -> None:
        self.database.run(check_chunks)


def check_chunks() -> None:
    referenced = {chunk_id for (chunk_id,) in rows(Extent.select(Extent.chunk))}
    unreferenced = {
        chunk_id for (chunk_id,) in rows(Chunk.select(Chunk.chunk_id).where(Chunk.unreferenced_at.is_null(False)))
    }
    known = {chunk_id for (chunk_id,) in rows(Chunk.select(Chunk.chunk_id))}
    copy_counts = dict(rows(Copy.select(Copy.chunk, fn.COUNT(Copy.node)).group_by(Copy.chunk)))
    marked_for_deletion = {chunk_id for (chunk_id,) in rows(Copy.select(Copy.chunk).where(Copy.state == "doomed"))}
    uploading = {chunk_id for (chunk_id,) in rows(UploadChunk.select(UploadChunk.chunk_id))}
    assert known == referenced | unreferenced
    assert not referenced & unreferenced
    assert not referenced & marked_for_deletion
    assert not uploading & known
    assert all(copy_counts[chunk_id] >= QUORUM for chunk_id in referenced)


@pytest.mark.timeout(1800)
@pytest.mark.slow
@pytest.mark.sample
@pytest.mark.lengthy
def test_used_bytes_match_stored_files_after_any_uploads_deletions_and_losses(
    database: Meta, pytestconfig: pytest.Config
) -> None:
    is_long = pytestconfig.getoption("--soak")
    runs = settings(max_examples=100 if is_long else 6, stateful_step_count=60 if is_long else 20)
    machine = type("Drive", (Drive,), {"database": database})
    run_state_machine_as_test(machine, settings=runs)
