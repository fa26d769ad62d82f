"""Test the status text that tells admins how much of the stored data is encrypted."""

from __future__ import annotations

import pytest

from cloudgrpc.client.admin.views import status_text, status_view
from cloudgrpc.pb import cloud_storage_pb2 as pb

pytestmark = pytest.mark.quick

GB = 1 << 30


def make_status(unsealed: int, size: int, *, encrypts: bool) -> pb.SystemStatusResponse:
    chunks = pb.ChunkCounts(unsealed=unsealed, bytes_unsealed=size)
    return pb.SystemStatusResponse(total_chunks=1000, chunks=chunks, encrypts=encrypts)


@pytest.mark.parametrize(
    ("told", "words"),
    [
        (make_status(0, 0, encrypts=True), "all data"),
        (make_status(600, 3 * GB, encrypts=True), "encrypting existing data: 40%, 3.0 GB left"),
        (make_status(1, 10, encrypts=True), "encrypting existing data: 99%, 10 B left"),
        (make_status(600, 3 * GB, encrypts=False), "off: 3.0 GB stored unencrypted"),
        (make_status(0, 0, encrypts=False), "off for new data"),
    ],
)
def test_status_text_shows_encryption_progress(told: pb.SystemStatusResponse, words: str) -> None:
    assert status_text.describe_encryption(told) == words


def test_the_json_status_reports_how_much_is_left_to_encrypt() -> None:
    encryption = status_view.to_json(make_status(600, 3 * GB, encrypts=True))["encryption"]
    assert encryption == {"at_rest": True, "chunks_left": 600, "bytes_left": 3 * GB}
