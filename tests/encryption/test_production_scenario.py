"""Test that no disk contains readable file content with the production defaults."""

import pytest

from support.clients.file_transfers import content

pytestmark = pytest.mark.story


def test_uploaded_content_is_not_readable_on_nodes_or_in_cache_or_database(production):
    alice = production.enroll("alice@example.org")
    # This data is incompressible, so only encryption can hide it.
    letter = content(5000)
    file_id = alice.upload("letter.bin", letter).file_id
    assert alice.download(file_id) == letter

    (chunk_id,) = production.chunks_of(file_id)
    assert len(production.holders(chunk_id)) == 2
    production.kill(*production.programs)
    stored = [path for path in production.data.rglob("*") if path.is_file()]
    assert [path for path in stored if letter[100:132] in path.read_bytes()] == []
