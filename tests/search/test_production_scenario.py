"""Test with the production defaults that an upload becomes findable by itself, and that the index then rests."""

import pytest

from support.clusters.search_index import list_indexed_names

pytestmark = pytest.mark.story


def test_upload_is_indexed_within_30_seconds_and_never_read_again(production):
    alice = production.enroll("alice@example.org")
    alice.upload("lease.txt", b"The tenant pays the rent.")
    production.advance(3)
    production.advance(16)
    production.wait(lambda: list_indexed_names(production, alice.email) == ["lease.txt"], what="the file to be read")
    rows = production.rows("SELECT * FROM search_row ORDER BY kind")
    production.advance(120)
    assert production.rows("SELECT * FROM search_row ORDER BY kind") == rows
    assert not production.rows("SELECT 1 FROM job WHERE kind = 'indexing'")
