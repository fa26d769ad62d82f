"""Scenario: a disk corrupts a chunk, with production defaults."""

import grpc
import pytest

from support.clients.file_transfers import CHUNK, content

pytestmark = pytest.mark.story


def test_download_succeeds_with_one_damaged_replica_of_each_chunk(production):
    alice = production.enroll("alice@example.org")
    film = content(2 * CHUNK + 5)
    file_id = alice.upload("film.bin", film).file_id
    chunk_ids = production.chunks_of(file_id)
    for chunk_id in chunk_ids:
        first, _second = production.holders(chunk_id)
        path = production.chunk_files(first)[chunk_id]
        stored = path.read_bytes()
        path.write_bytes(stored[:-1] + bytes([stored[-1] ^ 1]))

    # The gateway picks a replica at random, so kill the good replica's node to force it to read the damaged one.
    _damaged, good = production.holders(chunk_ids[0])
    production.kill(good)
    with pytest.raises(grpc.RpcError):
        alice.download(file_id)

    production.start_node(good)
    assert alice.download(file_id) == film
