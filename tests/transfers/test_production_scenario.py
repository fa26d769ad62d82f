"""Test that a large file goes directly to the nodes, with the production defaults."""

import pytest

from support.clients.direct_client import connect_client, read, wait_for_direct_nodes
from support.clients.file_transfers import CHUNK, MIB, content

pytestmark = pytest.mark.story


def test_large_file_bypasses_gateway_and_downloads_intact(production, tmp_path):
    alice = production.enroll("alice@example.org")
    wait_for_direct_nodes(alice)
    film = tmp_path / "film.bin"
    film.write_bytes(content(3 * CHUNK))
    with connect_client(alice) as (transfers, proxy):
        file_id = transfers.upload_file(film).file_id
        assert read(transfers, file_id) == film.read_bytes()
    assert proxy.up.count + proxy.down.count < MIB
