"""Test with in-memory nodes that a copy is verified before it's served, copied or used to justify a deletion."""

from __future__ import annotations

import asyncio
from dataclasses import replace
from typing import TYPE_CHECKING, Any, TypeVar, cast

import pytest

from cloudgrpc import config
from cloudgrpc.common.chunks.base import ChunkData, compute_checksum
from cloudgrpc.common.system.meters import ProcessMetrics
from cloudgrpc.errors import DataLost, NodeUnavailable
from cloudgrpc.gateway.actions.replication.chunk_copier import ChunkCopier, Throttle
from cloudgrpc.gateway.actions.replication.garbage_collection import GarbageCollector
from cloudgrpc.gateway.actions.replication.repair import ChunkRepair
from cloudgrpc.gateway.actions.replication.scrub import ChunkScrubber
from cloudgrpc.gateway.actions.replication.surplus_copies import SurplusCopies
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.nodes import node_admin
from cloudgrpc.gateway.meta.replication import copies, scrubs, spread
from cloudgrpc.node.node_disk import NodeDisk
from support.metadata.meta_database import HOUR, Meta, upload_request
from support.metadata.transfers import FakeNode, Gateway, downloaded, reader

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Sequence

    from cloudgrpc.core.replication.scrub import ExpectedChunk, VerificationResult
    from cloudgrpc.gateway.meta.accounts.accounts import Caller

# These checks are made outside the database, so one engine is enough.
pytestmark = [pytest.mark.quick, pytest.mark.parametrize("database", ["sqlite"], indirect=True)]

T = TypeVar("T")

CONTENT = b"the right bytes"
WRONG_CONTENT = b"the wrong bytes"
DAMAGE = ["missing", "corrupt", "swapped"]


class VerifyingNode(FakeNode):
    """An in-memory node that verifies and copies chunks with a real node's code."""

    reads_at_once = 1

    def __init__(self, name: str, peers: dict[str, FakeNode]) -> None:
        super().__init__(name)
        self.can_reach_peers = True
        self._disk = NodeDisk(cast("Any", self), lambda node_id, _host, _port: peers[node_id])

    async def get_as(self, chunk_id: str, make: Callable[[ChunkData], T]) -> T:
        return make(await self.get(chunk_id))

    async def verify(self, claims: Sequence[ExpectedChunk]) -> VerificationResult:
        return await self._disk.verify([(claim.chunk_id, claim.checksum) for claim in claims])

    async def copy_from(self, chunk_id: str, checksum: str, host: str, port: int, source_id: str = "") -> None:
        if not self.can_reach_peers:
            raise NodeUnavailable.with_message("the source doesn't respond")
        await self._disk.copy_from_node(ChunkData(chunk_id, b"", checksum), source_id, host, port)


class OneChunkCluster:
    """A gateway with one file, whose only chunk is on the nodes `first` and `second`. The node `spare` is empty."""

    def __init__(self, database: Meta, owner: Caller) -> None:
        self.database = database
        stores: dict[str, FakeNode] = {}
        self.first, self.second, self.spare = (VerifyingNode(name, stores) for name in ("first", "second", "spare"))
        stores.update(first=self.first, second=self.second, spare=self.spare)
        self.gateway = Gateway(database, stores)
        self.nodes = self.gateway.nodes
        database.sql("DELETE FROM node")
        database.add_node("first")
        database.add_node("second")
        request = upload_request(owner, "file", len(CONTENT))
        self.file_id = self.run(self.gateway.uploads.upload(request, reader([memoryview(CONTENT)]))).file_id
        ((self.chunk_id, self.chunk),) = self.first.chunks.items()
        database.add_node("spare")

    def run(self, work: Awaitable[T]) -> T:
        """Run the work, and wait until any bad copies that it found have been recorded."""

        async def run_and_close() -> T:
            try:
                return await work
            finally:
                await self.nodes.close()

        self.nodes.invalidate_view()
        return asyncio.run(run_and_close())

    def damage(self, node: FakeNode, fault: str) -> None:
        if fault == "missing":
            del node.chunks[self.chunk_id]
        elif fault == "corrupt":
            node.chunks[self.chunk_id] = replace(self.chunk, data=WRONG_CONTENT)
        elif fault == "swapped":
            # Another chunk's file, which matches its own checksum.
            node.chunks[self.chunk_id] = ChunkData(self.chunk_id, WRONG_CONTENT, compute_checksum(WRONG_CONTENT))
        elif fault == "unreachable":
            node.is_away = True

    def state(self, node: FakeNode) -> str | None:
        return self.database.state(self.chunk_id, node.name)

    def make_repair(self) -> ChunkRepair:
        throttle = Throttle(1e6, lambda: 0)
        copier = ChunkCopier(self.database.database, self.nodes)
        return ChunkRepair(self.database.database, self.nodes, copier, ProcessMetrics(), fast=throttle, slow=throttle)


@pytest.fixture
def site(database: Meta, alice: Caller, unsealed: None) -> OneChunkCluster:
    """Store the chunk unencrypted, so that only its checksum can reveal damage."""
    return OneChunkCluster(database, alice)


@pytest.mark.parametrize("fault", ["none", "unreachable", *DAMAGE])
def test_drain_deletes_copy_only_if_remaining_copies_are_intact(
    database: Meta, site: OneChunkCluster, fault: str
) -> None:
    site.spare.chunks[site.chunk_id] = site.chunk
    database.run(copies.record_good_copy, site.chunk_id, "spare")
    database.run(node_admin.drain, "spare", 2, "boss")
    site.damage(site.first, fault)
    surplus = SurplusCopies(database.database, site.nodes, 1e6, lambda: 0, ProcessMetrics())
    site.run(surplus.drop_surplus(database.read(spread.take_survey, 2, HOUR), lambda: False))
    assert site.state(site.spare) == ("doomed" if fault == "none" else "good")
    assert site.state(site.first) == ("bad" if fault in DAMAGE else "good")


@pytest.mark.parametrize("fault", ["none", "unreachable", *DAMAGE])
def test_unrecorded_copy_is_deleted_only_if_recorded_copies_are_intact(
    database: Meta, site: OneChunkCluster, fault: str
) -> None:
    site.spare.chunks[site.chunk_id] = site.chunk
    database.compare("spare", site.chunk_id, wanted=2)
    database.age("stray", "first_seen_at", 2 * HOUR)
    site.damage(site.first, fault)
    site.run(GarbageCollector(database.database, site.nodes, config.Upkeep(grace_s=3600)).collect())
    assert list(site.spare.chunks) == ([] if fault == "none" else [site.chunk_id])


@pytest.mark.parametrize("route", ["direct", "relayed"])
@pytest.mark.parametrize("fault", ["none", "swapped"])
def test_repair_copies_only_the_expected_content(database: Meta, site: OneChunkCluster, fault: str, route: str) -> None:
    database.set_offline("second", for_us=2 * HOUR)
    site.damage(site.first, fault)
    site.spare.can_reach_peers = route == "direct"
    site.run(site.make_repair().restore_missing(database.read(spread.take_survey, 2, HOUR), lambda: False))
    outcome = site.state(site.first), site.state(site.spare), list(site.spare.chunks.values())
    assert outcome == (("good", "good", [site.chunk]) if fault == "none" else ("bad", None, []))


def test_bad_copy_counts_again_only_if_it_has_the_expected_content(database: Meta, site: OneChunkCluster) -> None:
    database.mark_copy_bad(site.chunk_id, "first")
    database.mark_copy_bad(site.chunk_id, "second")
    site.damage(site.first, "swapped")
    site.run(site.make_repair().check_bad_copies())
    assert (site.state(site.first), site.state(site.second)) == ("bad", "good")


@pytest.mark.parametrize("fault", ["unreachable", *DAMAGE])
def test_scrub_marks_damaged_copy_and_waits_for_unreachable_one(
    database: Meta, site: OneChunkCluster, fault: str
) -> None:
    site.damage(site.first, fault)
    database.run(scrubs.request_pass, "", "boss")
    site.run(ChunkScrubber(database.database, site.nodes, config.Upkeep(), lambda: 0, ProcessMetrics()).run_once())
    assert (site.state(site.first), site.state(site.second)) == ("bad" if fault in DAMAGE else "good", "good")
    unfinished = database.rows("SELECT node_id FROM node WHERE scrubbed_at IS NULL")
    assert unfinished == ([] if fault in DAMAGE else [("first",)])


@pytest.mark.parametrize("fault", DAMAGE)
def test_proof_passes_only_with_the_expected_content(database: Meta, site: OneChunkCluster, fault: str) -> None:
    site.damage(site.first, fault)
    database.sql(f"UPDATE node SET inventory_at = {database.run(now)}, proved_at = 0, proofs = 0")
    site.run(ChunkScrubber(database.database, site.nodes, config.Upkeep(), lambda: 0, ProcessMetrics()).run_proofs())
    assert site.state(site.first) == "bad"
    assert database.rows("SELECT node_id FROM node WHERE proofs > 0") == [("second",)]


@pytest.mark.parametrize("route", ["single", "batch"])
@pytest.mark.parametrize("fault", ["corrupt", "swapped"])
def test_download_withholds_damaged_copies_and_marks_them_for_repair(
    alice: Caller, site: OneChunkCluster, fault: str, route: str
) -> None:
    site.damage(site.first, fault)
    site.damage(site.second, fault)
    if route == "batch":
        assert site.run(site.gateway.small_downloads.download(alice, [site.file_id])) == []
    else:
        with pytest.raises(DataLost):
            site.run(downloaded(site.gateway, alice, site.file_id))
    assert site.state(site.first) == site.state(site.second) == "bad"
