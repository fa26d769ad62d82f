"""Scenario with production defaults: open the data left by the last release."""

import hashlib

import pytest

from upgrades.saved_archives import LAST_RELEASE, unpack

pytestmark = pytest.mark.story


def test_upgrade_from_last_release_reads_old_files_and_stores_new_ones(make_production):
    cluster = make_production(nodes=2, start=False)
    truth = unpack(LAST_RELEASE, "sqlite", cluster.folder, None)
    cluster.start()
    alice = cluster.login(truth["people"][0])
    for path, expected in truth["files"].items():
        stored = alice.download(alice.resolve(path).file.file_id)
        assert hashlib.sha256(stored).hexdigest() == expected, path
    assert alice.download(alice.upload("new.txt", b"new").file_id) == b"new"
