"""Test the background jobs that encrypt existing content and rewrap keys with a new master key.

A crash between any two steps must be harmless. These tests use in-memory nodes.
"""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Any

import pytest

from cloudgrpc import config
from cloudgrpc.actions.encryption.plain_data import Sealer
from cloudgrpc.actions.encryption.rewrapping import KeyRewrapping
from cloudgrpc.core.encryption.rotation import MasterKeys
from cloudgrpc.meta.encryption import plain_data, sealing
from support.metadata.meta_database import MASTER_KEYS, Meta, sealing_with
from support.metadata.transfers import FILM, Gateway, downloaded, hold_reading, stored_film, three_nodes
from support.waiting import until

if TYPE_CHECKING:
    from collections.abc import Callable

    from cloudgrpc.actions.nodes.nodes import Nodes
    from cloudgrpc.meta.accounts.accounts import Caller
    from support.metadata.transfers import FakeNode

pytestmark = pytest.mark.quick

FAST = config.Config(encryption=config.Encryption(background_mib_s=1_000_000))
PIECE = FILM[100:200]
SECOND_KEYS = MasterKeys({"0b0b0b0b": b"\x0b" * 32}, "0b0b0b0b")
BOTH_KEYS = MasterKeys({**SECOND_KEYS.keys, **MASTER_KEYS.keys}, "0b0b0b0b")


class Killed(Exception):
    """Simulates the gateway process being killed."""


class Mortal:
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
        raise Killed


@pytest.fixture
def stores(database: Meta, alice: Caller) -> dict[str, FakeNode]:
    return three_nodes(database)


@pytest.fixture
def gateway(database: Meta, stores: dict[str, FakeNode]) -> Gateway:
    return Gateway(database, stores)


def film(gateway: Gateway, alice: Caller) -> str:
    """Store the film unencrypted, and return its file ID."""
    with sealing_with(None):
        return asyncio.run(stored_film(gateway, alice)).file_id


def sealer(database: Any, nodes: Nodes) -> Sealer:
    return Sealer(database, nodes, FAST, lambda: 0.0)


def seal(database: Meta, gateway: Gateway) -> None:
    asyncio.run(sealer(database.database, gateway.nodes).round())


def is_readable(stores: dict[str, FakeNode], of: list[str]) -> bool:
    """Return whether any node stores one of these chunks unencrypted."""

    async def look() -> bool:
        return any(
            [
                PIECE in (await store.get(one)).data
                for store in stores.values()
                for one in await store.page("", 99)
                if one in of
            ]
        )

    return asyncio.run(look())


def left(database: Meta) -> bool:
    return database.read(plain_data.look).is_left


def test_a_film_is_sealed_and_reads_as_before_also_for_who_began_before(
    database: Meta, alice: Caller, gateway: Gateway, stores: dict[str, FakeNode]
) -> None:
    file_id = film(gateway, alice)
    old = database.chunks_of(file_id)
    assert is_readable(stores, old)

    async def seal_under_a_reader() -> bytes:
        held = hold_reading(stores, old[-1])
        reading = asyncio.create_task(downloaded(gateway, alice, file_id))
        await until(lambda: gateway.reads >= 3)
        for store in stores.values():
            store.held_reads.clear()  # don't block other readers
        await sealer(database.database, gateway.nodes).round()
        held.set()
        return await reading

    assert asyncio.run(seal_under_a_reader()) == FILM
    new = database.chunks_of(file_id)
    assert len(new) == len(old)
    assert not set(new) & set(old)
    assert not is_readable(stores, new)
    assert asyncio.run(downloaded(gateway, alice, file_id)) == FILM
    assert not left(database)
    seal(database, gateway)  # finds nothing to encrypt, and records completion
    assert (database.events("sealing.begun"), database.events("sealing.done")) == (1, 1)
    assert database.chunks_of(file_id) == new
    database.check_books(alice)


@pytest.mark.parametrize(
    ("at", "is_after"),
    [(plain_data.begin, True), (plain_data.give_key, True), (plain_data.plan, True), (plain_data.swap, False)],
)
@pytest.mark.lengthy
def test_wherever_the_gateway_is_killed_the_film_is_whole_and_sealed_by_the_next(
    database: Meta, alice: Caller, gateway: Gateway, stores: dict[str, FakeNode], at: Callable[..., Any], is_after: bool
) -> None:
    file_id = film(gateway, alice)
    with pytest.raises(Killed):
        asyncio.run(sealer(Mortal(database, at, is_after=is_after), gateway.nodes).round())
    assert asyncio.run(downloaded(gateway, alice, file_id)) == FILM
    seal(database, gateway)
    assert not left(database)
    assert not is_readable(stores, database.chunks_of(file_id))
    assert asyncio.run(downloaded(gateway, alice, file_id)) == FILM
    known = {chunk_id for (chunk_id,) in database.rows("SELECT chunk_id FROM chunk")}
    for store in stores.values():
        assert set(asyncio.run(store.page("", 99))) <= known, "what was sent is known, so that it is collected"
    database.check_books(alice)


def test_nothing_is_sealed_while_it_is_switched_off(database: Meta, alice: Caller, gateway: Gateway) -> None:
    film(gateway, alice)
    sealing.bind(lambda: MASTER_KEYS, seals_new=False)
    before = database.digest()
    seal(database, gateway)
    assert database.digest() == before


def test_it_waits_while_nodes_are_away_and_goes_on_when_they_are_back(
    database: Meta, alice: Caller, gateway: Gateway
) -> None:
    file_id = film(gateway, alice)
    old = database.chunks_of(file_id)
    same = sealer(database.database, gateway.nodes)
    for node_id in ("node2", "node3"):
        database.set_offline(node_id)
    gateway.nodes.forget_view()
    for _ in range(3):  # creates the keys, and then waits for the nodes
        asyncio.run(same.round())
    assert database.chunks_of(file_id) == old
    database.sql("UPDATE node SET is_online = TRUE, offline_since_at = NULL")
    gateway.nodes.forget_view()
    asyncio.run(same.round())
    assert not set(database.chunks_of(file_id)) & set(old)
    assert not left(database)


def test_a_chunk_that_cannot_be_read_now_does_not_keep_the_others_waiting(
    database: Meta, alice: Caller, gateway: Gateway, stores: dict[str, FakeNode]
) -> None:
    file_id = film(gateway, alice)
    old = database.chunks_of(file_id)
    first = min(old)
    held = {name: store.chunks.pop(first) for name, store in stores.items() if first in store.chunks}
    seal(database, gateway)
    assert set(database.chunks_of(file_id)) & set(old) == {first}
    for name, chunk in held.items():
        stores[name].chunks[first] = chunk
    database.sql("UPDATE copy SET state = 'good'")  # as if the copies had been checked again
    seal(database, gateway)
    assert not set(database.chunks_of(file_id)) & set(old)
    assert asyncio.run(downloaded(gateway, alice, file_id)) == FILM


def test_nodes_that_are_nearly_full_are_left_to_people(database: Meta, alice: Caller, gateway: Gateway) -> None:
    """A replaced chunk stays on its nodes for the grace period, so encrypting everything could fill them up."""
    file_id = film(gateway, alice)
    old = database.chunks_of(file_id)
    database.sql("UPDATE node SET used_bytes = capacity_bytes * 91 / 100")
    gateway.nodes.forget_view()
    seal(database, gateway)
    assert database.chunks_of(file_id) == old
    assert asyncio.run(gateway.nodes.place(1)).stores, "people can still store"
    database.sql("UPDATE node SET used_bytes = 0")
    gateway.nodes.forget_view()
    seal(database, gateway)
    assert not left(database)


def test_nothing_is_sent_where_fewer_nodes_have_space_than_the_old_copies_are_on(
    database: Meta, alice: Caller, gateway: Gateway
) -> None:
    """With fewer copies, the encrypted chunk couldn't replace the old one and would be resent on every run."""
    gateway.nodes.settings = config.Cluster(offline_after_s=3600, write_quorum=1)
    file_id = film(gateway, alice)
    old = database.chunks_of(file_id)
    database.sql("UPDATE node SET used_bytes = capacity_bytes * 91 / 100 WHERE node_id <> 'node1'")
    gateway.nodes.forget_view()
    seal(database, gateway)
    assert database.chunks_of(file_id) == old
    assert {chunk_id for (chunk_id,) in database.rows("SELECT chunk_id FROM chunk")} == set(old)
    database.sql("UPDATE node SET used_bytes = 0")
    gateway.nodes.forget_view()
    seal(database, gateway)
    assert not left(database)


def test_keys_are_wrapped_with_the_new_master_key_and_no_chunk_is_touched(
    database: Meta, alice: Caller, gateway: Gateway
) -> None:
    file_id = asyncio.run(stored_film(gateway, alice)).file_id
    chunks = database.chunks_of(file_id)
    with sealing_with(BOTH_KEYS):
        rewrapping = KeyRewrapping(database.database)
        asyncio.run(rewrapping.round())
        asyncio.run(rewrapping.round())
    with sealing_with(SECOND_KEYS):
        assert asyncio.run(downloaded(gateway, alice, file_id)) == FILM
    assert database.chunks_of(file_id) == chunks
    assert database.events("master_key.rewrapped") == 1
