"""Test that our hand-written message encoding and parsing match protobuf byte for byte."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudgrpc.common.network.wire import (
    pack_data,
    pack_retrieve_response,
    pack_store_request,
    split_data,
)
from cloudgrpc.pb import cloud_storage_pb2 as pb

pytestmark = pytest.mark.quick

SIZES = st.sampled_from([0, 1, 127, 128, 16_383, 16_384, 4 << 20])
DATA = st.binary() | SIZES  # bytes, or a count of zero bytes, so that Hypothesis doesn't print 4 million of them


@pytest.mark.lengthy
@given(st.text("0123456789abcdef", max_size=40), st.lists(DATA, max_size=3), st.text(max_size=70))
def test_packed_chunk_messages_match_protobuf(chunk_id: str, drawn: list[bytes | int], checksum: str) -> None:
    parts = [bytes(part) for part in drawn]
    data = b"".join(parts)
    request = pb.StoreChunkRequest(chunk_id=chunk_id, chunk_data=data, checksum=checksum)
    response = pb.RetrieveChunkResponse(success=True, chunk_data=data, checksum=checksum)
    packed, payload = pack_store_request(chunk_id, parts, checksum)
    assert packed == request.SerializeToString(deterministic=True)
    assert payload == data
    assert pack_retrieve_response(data, checksum) == response.SerializeToString(deterministic=True)


@given(DATA.filter(bool))
def test_packed_file_data_matches_protobuf_for_upload_and_download(drawn: bytes | int) -> None:
    data = bytes(drawn)
    assert pack_data(data) == pb.UploadFileRequest(chunk_data=data).SerializeToString()
    assert pack_data(data) == pb.DownloadFileResponse(chunk_data=data).SerializeToString()


@given(st.text(max_size=40), DATA, st.text(max_size=70))
def test_split_data_is_lossless(chunk_id: str, drawn: bytes | int, checksum: str) -> None:
    data = bytes(drawn)
    message = pb.StoreChunkRequest(chunk_id=chunk_id, chunk_data=data, checksum=checksum).SerializeToString()
    payload, rest = split_data(message)
    assert payload == data
    assert pb.StoreChunkRequest.FromString(rest) == pb.StoreChunkRequest(chunk_id=chunk_id, checksum=checksum)


@given(st.binary(max_size=200))
def test_split_data_handles_arbitrary_bytes(message: bytes) -> None:
    payload, rest = split_data(message)
    assert len(payload) + len(rest) <= len(message)
    assert rest == message or len(rest) < len(message)
