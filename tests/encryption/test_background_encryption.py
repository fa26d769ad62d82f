"""Test the background jobs that encrypt existing content and rewrap keys with a new master key.

A crash between any two steps must be harmless. These tests use in-memory nodes.
"""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Any

import pytest

from cloudgrpc import config
from cloudgrpc.core.encryption.rotation import MasterKeys
from cloudgrpc.gateway.actions.encryption.plain_data import BackgroundEncryptor
from cloudgrpc.gateway.actions.encryption.rewrapping import KeyRewrapper
from cloudgrpc.gateway.meta.encryption import plain_data, sealing
from support.metadata.meta_database import MASTER_KEYS, Meta, sealing_with
from support.metadata.transfers import FILM, Gateway, block_reads, downloaded, stored_film, three_nodes
from support.runs.waiting import async_wait_until

if TYPE_CHECKING:
    from collections.abc import Callable

    from cloudgrpc.gateway.actions.nodes.nodes import NodeRegistry
    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from support.metadata.transfers import FakeNode

pytestmark = pytest.mark.quick

FAST = config.Config(encryption=config.Encryption(background_mib_s=1_000_000))
PIECE = FILM[100:200]
SECOND_KEYS = MasterKeys({"0b0b0b0b": b"\x0b" * 32}, "0b0b0b0b")
BOTH_KEYS = MasterKeys({**SECOND_KEYS.keys, **MASTER_KEYS.keys}, "0b0b0b0b")


class GatewayKilled(Exception):
    """Simulates the gateway process being killed."""


class CrashingDatabase:
    """A database that raises Killed before or after the transaction that runs the function `at`."""

    def __init__(self, database: Meta, at: Callable[..., Any], *, is_after: bool) -> None:
        self._db = database.database
        self._at = at
        self._is_after = is_after
        self.read = self._db.read

    async def run(self, function: Callable[..., Any], *args: Any) -> Any:
        if function is not self._at:
            return await self._db.run(function, *args)
        if self._is_after:
            await self._db.run(function, *args)
        raise GatewayKilled


@pytest.fixture
def stores(database: Meta, alice: Caller) -> dict[str, FakeNode]:
    return three_nodes(database)


@pytest.fixture
def gateway(database: Meta, stores: dict[str, FakeNode]) -> Gateway:
    return Gateway(database, stores)


def store_plain_film(gateway: Gateway, alice: Caller) -> str:
    """Store the film unencrypted, and return its file ID."""
    with sealing_with(None):
        return asyncio.run(stored_film(gateway, alice)).file_id


def make_sealer(database: Any, nodes: NodeRegistry) -> BackgroundEncryptor:
    return BackgroundEncryptor(database, nodes, FAST, lambda: 0.0)


def run_encryption(database: Meta, gateway: Gateway) -> None:
    asyncio.run(make_sealer(database.database, gateway.nodes).round())


def has_plaintext(stores: dict[str, FakeNode], of: list[str]) -> bool:
    """Return whether any node stores one of these chunks unencrypted."""

    async def look() -> bool:
        return any(
            [
                PIECE in (await store.get(chunk_id)).data
                for store in stores.values()
                for chunk_id in await store.page("", 99)
                if chunk_id in of
            ]
        )

    return asyncio.run(look())


def has_unencrypted_data(database: Meta) -> bool:
    return database.read(plain_data.read_progress).is_left


def test_background_encryption_does_not_disturb_running_or_later_downloads(
    database: Meta, alice: Caller, gateway: Gateway, stores: dict[str, FakeNode]
) -> None:
    file_id = store_plain_film(gateway, alice)
    old = database.chunks_of(file_id)
    assert has_plaintext(stores, old)

    async def seal_under_a_reader() -> bytes:
        held = block_reads(stores, old[-1])
        reading = asyncio.create_task(downloaded(gateway, alice, file_id))
        await async_wait_until(lambda: gateway.reads >= 3)
        for store in stores.values():
            store.held_reads.clear()  # don't block other readers
        await make_sealer(database.database, gateway.nodes).round()
        held.set()
        return await reading

    assert asyncio.run(seal_under_a_reader()) == FILM
    new = database.chunks_of(file_id)
    assert len(new) == len(old)
    assert not set(new) & set(old)
    assert not has_plaintext(stores, new)
    assert asyncio.run(downloaded(gateway, alice, file_id)) == FILM
    assert not has_unencrypted_data(database)
    run_encryption(database, gateway)  # finds nothing to encrypt, and records completion
    assert (database.events("sealing.begun"), database.events("sealing.done")) == (1, 1)
    assert database.chunks_of(file_id) == new
    database.check_consistency(alice)


@pytest.mark.parametrize(
    ("at", "is_after"),
    [
        (plain_data.record_start, True),
        (plain_data.assign_data_key, True),
        (plain_data.plan_chunk, True),
        (plain_data.swap_chunk, False),
    ],
)
@pytest.mark.lengthy
def test_encryption_resumes_after_crash_at_any_step_without_data_loss(
    database: Meta, alice: Caller, gateway: Gateway, stores: dict[str, FakeNode], at: Callable[..., Any], is_after: bool
) -> None:
    file_id = store_plain_film(gateway, alice)
    with pytest.raises(GatewayKilled):
        asyncio.run(make_sealer(CrashingDatabase(database, at, is_after=is_after), gateway.nodes).round())
    assert asyncio.run(downloaded(gateway, alice, file_id)) == FILM
    run_encryption(database, gateway)
    assert not has_unencrypted_data(database)
    assert not has_plaintext(stores, database.chunks_of(file_id))
    assert asyncio.run(downloaded(gateway, alice, file_id)) == FILM
    known = {chunk_id for (chunk_id,) in database.rows("SELECT chunk_id FROM chunk")}
    for store in stores.values():
        assert set(asyncio.run(store.page("", 99))) <= known, "what was sent is known, so that it is collected"
    database.check_consistency(alice)


def test_background_encryption_does_nothing_when_disabled(database: Meta, alice: Caller, gateway: Gateway) -> None:
    store_plain_film(gateway, alice)
    sealing.bind(lambda: MASTER_KEYS, seals_new=False)
    before = database.digest()
    run_encryption(database, gateway)
    assert database.digest() == before


def test_encryption_waits_for_offline_nodes_and_resumes(database: Meta, alice: Caller, gateway: Gateway) -> None:
    file_id = store_plain_film(gateway, alice)
    old = database.chunks_of(file_id)
    job = make_sealer(database.database, gateway.nodes)
    for node_id in ("node2", "node3"):
        database.set_offline(node_id)
    gateway.nodes.invalidate_view()
    for _ in range(3):  # creates the keys, and then waits for the nodes
        asyncio.run(job.round())
    assert database.chunks_of(file_id) == old
    database.sql("UPDATE node SET is_online = TRUE, offline_since_at = NULL")
    gateway.nodes.invalidate_view()
    asyncio.run(job.round())
    assert not set(database.chunks_of(file_id)) & set(old)
    assert not has_unencrypted_data(database)


def test_unreadable_chunk_does_not_block_encryption_of_others(
    database: Meta, alice: Caller, gateway: Gateway, stores: dict[str, FakeNode]
) -> None:
    file_id = store_plain_film(gateway, alice)
    old = database.chunks_of(file_id)
    first = min(old)
    removed = {name: store.chunks.pop(first) for name, store in stores.items() if first in store.chunks}
    run_encryption(database, gateway)
    assert set(database.chunks_of(file_id)) & set(old) == {first}
    for name, chunk in removed.items():
        stores[name].chunks[first] = chunk
    database.sql("UPDATE copy SET state = 'good'")  # as if the copies had been checked again
    run_encryption(database, gateway)
    assert not set(database.chunks_of(file_id)) & set(old)
    assert asyncio.run(downloaded(gateway, alice, file_id)) == FILM


def test_encryption_leaves_space_on_nearly_full_nodes_for_users(
    database: Meta, alice: Caller, gateway: Gateway
) -> None:
    """A replaced chunk stays on its nodes for the grace period, so encrypting everything could fill them up."""
    file_id = store_plain_film(gateway, alice)
    old = database.chunks_of(file_id)
    database.sql("UPDATE node SET used_bytes = capacity_bytes * 91 / 100")
    gateway.nodes.invalidate_view()
    run_encryption(database, gateway)
    assert database.chunks_of(file_id) == old
    assert asyncio.run(gateway.nodes.place(1)).stores, "people can still store"
    database.sql("UPDATE node SET used_bytes = 0")
    gateway.nodes.invalidate_view()
    run_encryption(database, gateway)
    assert not has_unencrypted_data(database)


def test_encryption_sends_nothing_if_too_few_nodes_have_space(database: Meta, alice: Caller, gateway: Gateway) -> None:
    """With fewer copies, the encrypted chunk couldn't replace the old one and would be resent on every run."""
    gateway.nodes.settings = config.Cluster(offline_after_s=3600, write_quorum=1)
    file_id = store_plain_film(gateway, alice)
    old = database.chunks_of(file_id)
    database.sql("UPDATE node SET used_bytes = capacity_bytes * 91 / 100 WHERE node_id <> 'node1'")
    gateway.nodes.invalidate_view()
    run_encryption(database, gateway)
    assert database.chunks_of(file_id) == old
    assert {chunk_id for (chunk_id,) in database.rows("SELECT chunk_id FROM chunk")} == set(old)
    database.sql("UPDATE node SET used_bytes = 0")
    gateway.nodes.invalidate_view()
    run_encryption(database, gateway)
    assert not has_unencrypted_data(database)


def test_master_key_rotation_rewraps_keys_without_touching_chunks(
    database: Meta, alice: Caller, gateway: Gateway
) -> None:
    file_id = asyncio.run(stored_film(gateway, alice)).file_id
    chunks = database.chunks_of(file_id)
    with sealing_with(BOTH_KEYS):
        rewrapping = KeyRewrapper(database.database)
        asyncio.run(rewrapping.round())
        asyncio.run(rewrapping.round())
    with sealing_with(SECOND_KEYS):
        assert asyncio.run(downloaded(gateway, alice, file_id)) == FILM
    assert database.chunks_of(file_id) == chunks
    assert database.events("master_key.rewrapped") == 1
