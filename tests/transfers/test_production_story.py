"""Test that a large file goes directly to the nodes, with the production defaults."""

import pytest

from support.clients.direct_client import connected, read, wait_for_direct_nodes
from support.clients.file_transfers import CHUNK, MIB, content

pytestmark = pytest.mark.story


def test_a_large_file_travels_past_the_gateway_and_comes_back_whole(production, tmp_path):
    alice = production.enroll("alice@example.org")
    wait_for_direct_nodes(alice)
    film = tmp_path / "film.bin"
    film.write_bytes(content(3 * CHUNK))
    with connected(alice) as (transfers, line):
        file_id = transfers.upload_file(film).file_id
        assert read(transfers, file_id) == film.read_bytes()
    assert line.up.count + line.down.count < MIB
