"""Test the status text that tells admins how much of the stored data is encrypted."""

from __future__ import annotations

import pytest

from cloudgrpc.admin.views import status_text, status_view
from cloudgrpc.pb import cloud_storage_pb2 as pb

pytestmark = pytest.mark.quick

GB = 1 << 30


def status(unsealed: int, size: int, *, encrypts: bool) -> pb.SystemStatusResponse:
    chunks = pb.ChunkCounts(unsealed=unsealed, bytes_unsealed=size)
    return pb.SystemStatusResponse(total_chunks=1000, chunks=chunks, encrypts=encrypts)


@pytest.mark.parametrize(
    ("told", "words"),
    [
        (status(0, 0, encrypts=True), "all data"),
        (status(600, 3 * GB, encrypts=True), "encrypting existing data: 40%, 3.0 GB left"),
        (status(1, 10, encrypts=True), "encrypting existing data: 99%, 10 B left"),
        (status(600, 3 * GB, encrypts=False), "off: 3.0 GB stored unencrypted"),
        (status(0, 0, encrypts=False), "off for new data"),
    ],
)
def test_how_far_encryption_is_stands_in_the_status(told: pb.SystemStatusResponse, words: str) -> None:
    assert status_text.encryption(told) == words


def test_the_json_status_reports_how_much_is_left_to_encrypt() -> None:
    told = status_view.facts(status(600, 3 * GB, encrypts=True))["encryption"]
    assert told == {"at_rest": True, "chunks_left": 600, "bytes_left": 3 * GB}
