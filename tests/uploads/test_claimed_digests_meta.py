"""Tests that a sender's unverified digest can't make anyone else skip an upload."""

from __future__ import annotations

from dataclasses import replace

import pytest

from cloudgrpc.core.accounts.access_keys import KeyScope
from cloudgrpc.meta.files.digests import uploader_id
from cloudgrpc.meta.transfers import deduplication, upload_commit
from support.metadata.meta_database import KEEP

pytestmark = pytest.mark.quick

DIGEST = f"blake3:{'07' * 32}"
SIZE_BYTES = 5


def test_digest_claimed_by_an_access_key_counts_only_for_that_key(database, alice):
    app, other_app = (
        replace(alice, key=KeyScope(name, name, is_confined=False, is_read_only=False)) for name in ("app", "other app")
    )
    upload_id = database.begin(alice, "film", SIZE_BYTES)
    database.send(upload_id, 0, SIZE_BYTES)
    database.run(upload_commit.commit, upload_id, [], DIGEST, 1, KEEP, claimed_by=uploader_id(app))

    def find_source(person):
        return database.read(deduplication.find, person, [deduplication.RequestedContent(SIZE_BYTES, digest=DIGEST)])[0]

    assert find_source(app)
    assert find_source(alice) == find_source(other_app) == ""
