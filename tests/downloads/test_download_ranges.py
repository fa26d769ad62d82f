"""Tests for downloading byte ranges and previous versions of files, including across chunk boundaries."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import pytest

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.file_transfers import CHUNK, MIB, content, digest, new_user
from support.clients.grpc_user import CALL_S, GrpcUser, rejected

if TYPE_CHECKING:
    from support.clusters.cluster import LocalCluster

FILM = content(9 * MIB + 7)  # three chunks
OLD = content(CHUNK + 3)
SIZE = len(FILM)


@pytest.fixture(scope="module")
def alice(idle_cluster: LocalCluster) -> GrpcUser:
    return new_user(idle_cluster)


@pytest.fixture(scope="module")
def film(alice: GrpcUser) -> str:
    """Upload a file with three versions. No test modifies it."""
    alice.upload("film", OLD)
    alice.upload("film", b"")
    return alice.upload("film", FILM).file_id


def download(user: GrpcUser, file_id: str, **wanted: Any) -> tuple[pb.FileInfo, bytes]:
    request = pb.DownloadFileRequest(session_token=user.token, file_id=file_id, **wanted)
    first, *pieces = user.cluster.files.DownloadFile(request, timeout=CALL_S)
    assert max((piece.ByteSize() for piece in pieces), default=0) <= MIB + 16
    assert all(piece.chunk_data for piece in pieces)
    return first.file_info, b"".join(piece.chunk_data for piece in pieces)


EDGES = [0, CHUNK - 1, CHUNK, CHUNK + 1, 2 * CHUNK, SIZE - 1, SIZE]
RANGES: list[tuple[int, int | None]] = [(start, end - start) for start in EDGES for end in EDGES if start <= end]
RANGES += [(start, None) for start in EDGES]
RANGES += [(MIB - 1, 2), (CHUNK - 3, 6), (0, SIZE + 1), (CHUNK + 1, 2**62), (5, 2**63 - 1)]


def test_range_download_returns_exact_bytes(alice: GrpcUser, film: str) -> None:
    for offset, length in RANGES:
        info, data = download(alice, film, offset=offset, **({} if length is None else {"length": length}))
        expected = FILM[offset : None if length is None else offset + length]
        assert data == expected, (offset, length)
        assert (info.offset, info.length) == (offset, len(expected))
        assert (info.file_size, info.checksum, info.version) == (SIZE, digest(FILM), 3), "those are of the whole"
        assert info.total_chunks == 3


def test_every_version_can_be_downloaded_whole_or_by_range(alice: GrpcUser, film: str) -> None:
    for version, sent in ((0, FILM), (1, OLD), (2, b""), (3, FILM)):
        info, data = download(alice, film, version=version)
        assert data == sent
        assert (info.version, info.file_size, info.checksum) == (version or 3, len(sent), digest(sent))
    info, data = download(alice, film, version=1, offset=CHUNK - 1, length=3)
    assert data == OLD[CHUNK - 1 : CHUNK + 2]
    assert (info.offset, info.length, info.file_size) == (CHUNK - 1, 3, len(OLD))


@pytest.mark.parametrize(
    ("field", "wanted"),
    [
        ("offset", {"offset": -1}),
        ("offset", {"offset": SIZE + 1}),
        ("offset", {"offset": 2**63 - 1}),
        ("offset", {"version": 2, "offset": 1}),
        ("length", {"length": -1}),
        ("length", {"offset": 5, "length": -(2**63)}),
        ("version", {"version": -1}),
        ("version", {"version": -(2**31)}),
    ],
)
def test_invalid_range_or_version_is_rejected_with_field_name(
    alice: GrpcUser, film: str, field: str, wanted: dict[str, int]
) -> None:
    with rejected("INVALID_ARGUMENT", "invalid_field") as errors:
        download(alice, film, **wanted)
    assert str(errors[0]).startswith(f"{field}:")


@pytest.mark.parametrize("version", [4, 2**31 - 1])
def test_unknown_version_is_not_found(alice: GrpcUser, film: str, version: int) -> None:
    with rejected("NOT_FOUND", "version_unknown") as errors:
        download(alice, film, version=version)
    assert f"Version {version} of film" in str(errors[0])
