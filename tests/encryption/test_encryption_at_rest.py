"""Test encryption at rest: what is readable on the disks and in the database of a real cluster."""

from __future__ import annotations

import os
from contextlib import suppress
from typing import TYPE_CHECKING

import grpc
import pytest

from cloudgrpc.common.network import rpc
from cloudgrpc.core.encryption.sealing import TAG_BYTES
from cloudgrpc.errors import Exit
from cloudgrpc.node.stores.disk import HEADER
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.file_transfers import CHUNK, PartialUpload, content, digest, new_user
from support.clients.grpc_user import CALL_S, GrpcUser
from support.clusters.settings import IDLE
from uploads.test_upload_sessions import reset_channel

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from support.clusters.cluster import LocalCluster

NODES = ["node1", "node2"]
MARKER = b"a sentence that nobody but its owner may read; "
PLAINTEXT_MARKER = b"what was stored before anything was encrypted; "
LETTER = MARKER * 40  # a small file, stored as one chunk
FILM = MARKER * (CHUNK // len(MARKER) + 9)  # two chunks


@pytest.fixture(scope="module")
def cluster(make_shared_cluster: Callable[..., LocalCluster]) -> LocalCluster:
    """Start two nodes, so that both store every chunk. Closed accounts are deleted immediately."""
    settings = {**IDLE, "upkeep_round_s": 0.3, "upkeep_closed_account_s": 0.01}
    return make_shared_cluster(nodes=2, capacity_gb=20, encryption_compress=False, **settings)


@pytest.fixture
def alice(cluster: LocalCluster) -> GrpcUser:
    return new_user(cluster)


def restart_gateway(cluster: LocalCluster, **settings: object) -> None:
    cluster.stop_gateway()
    cluster.start_gateway(**settings)
    reset_channel(cluster)


def find_files_containing(cluster: LocalCluster, words: bytes) -> list[Path]:
    """Return all the gateway and node files that contain the given bytes."""
    matches = []
    for path in cluster.data.rglob("*"):
        with suppress(FileNotFoundError):  # temporary files can disappear during the scan
            matches += [path] if path.is_file() and words in path.read_bytes() else []
    return matches


def download_until_error(user: GrpcUser, file_id: str) -> tuple[bytes, str]:
    """Start a download that must fail. Return the bytes received before the failure, and the error code."""
    received = b""
    try:
        for piece in user.pieces(file_id):
            received += piece.chunk_data
    except grpc.RpcError as failure:
        return received, rpc.error_of(failure, "the gateway").code  # type: ignore[arg-type]
    raise AssertionError("the download succeeded")


def swap_chunks(cluster: LocalCluster, first: str, second: str) -> None:
    """Swap two chunks' contents on every node and their checksums in the database, so no node can detect it."""
    for node in NODES:
        files = cluster.chunk_files_and_pieces(node)
        first_data, second_data = (files[chunk_id].read_bytes() for chunk_id in (first, second))
        files[first].write_bytes(second_data)
        files[second].write_bytes(first_data)
    query = "SELECT checksum FROM chunk WHERE chunk_id = '{}'"
    checksums = [cluster.rows(query.format(chunk_id))[0][0] for chunk_id in (first, second)]
    for chunk_id, checksum in zip((second, first), checksums, strict=True):
        cluster.change(f"UPDATE chunk SET checksum = '{checksum}' WHERE chunk_id = '{chunk_id}'")


def test_disks_and_database_reveal_neither_content_nor_digest(cluster: LocalCluster, alice: GrpcUser) -> None:
    letter, film = alice.upload("letter", LETTER).file_id, alice.upload("film", FILM).file_id
    upload = PartialUpload(alice, "resumed", FILM)
    upload.put(1, 1)
    upload.put(0, 1)
    resumed = upload.finish().file_id
    assert [alice.download(file_id) for file_id in (letter, film, resumed)] == [LETTER, FILM, FILM]
    assert find_files_containing(cluster, MARKER) == []
    for data in (LETTER, FILM):
        assert find_files_containing(cluster, digest(data).removeprefix("blake3:").encode()) == [], (
            "nor which known file it is"
        )
    assert {path.name.removesuffix("-wal") for path in find_files_containing(cluster, b"resumed")} == {
        "metadata.sqlite3"
    }
    for node in NODES:
        sizes = sorted(path.stat().st_size - HEADER.size - TAG_BYTES for path in cluster.chunk_files(node).values())
        assert sum(sizes) >= len(LETTER) + 2 * len(FILM), "though it is all there"


def test_digest_is_shown_to_owner_but_encrypted_in_database(cluster: LocalCluster, alice: GrpcUser) -> None:
    response = alice.upload("letter", LETTER)
    assert response.checksum == digest(LETTER) == alice.metadata(response.file_id).checksum
    assert [entry.checksum for entry in alice.ls().files] == [digest(LETTER)]
    where_alice = f"WHERE account_id = '{alice.user_id}'"
    stored = cluster.rows(
        f"SELECT digest FROM version JOIN entry USING (entry_id) {where_alice} UNION ALL "
        f"SELECT digest FROM upload {where_alice} AND state = 'committed'"
    )
    assert {digest.partition(":")[0] for (digest,) in stored} == {"sealed"}


def test_range_downloads_of_encrypted_file_return_correct_bytes(alice: GrpcUser) -> None:
    film = content(2 * CHUNK + 77)
    file_id = alice.upload("film", film).file_id
    for start, end in ((0, 1), (CHUNK - 1, CHUNK + 1), (CHUNK, 2 * CHUNK), (2 * CHUNK + 3, len(film)), (17, 17)):
        request = pb.DownloadFileRequest(session_token=alice.token, file_id=file_id, offset=start, length=end - start)
        response = alice.cluster.files.DownloadFile(request, timeout=CALL_S)
        assert b"".join(piece.chunk_data for piece in response) == film[start:end]


def test_swapped_chunks_within_file_are_reported_as_data_lost(cluster: LocalCluster, alice: GrpcUser) -> None:
    file_id = alice.upload("film", content(2 * CHUNK)).file_id
    swap_chunks(cluster, *cluster.chunks_of(file_id))
    assert download_until_error(alice, file_id) == (b"", "data_lost")


def test_swapped_chunks_between_files_are_reported_as_data_lost(cluster: LocalCluster, alice: GrpcUser) -> None:
    files = [alice.upload(f"letter{n}", os.urandom(1000)).file_id for n in range(2)]
    (first,), (second,) = (cluster.chunks_of(file_id) for file_id in files)
    swap_chunks(cluster, first, second)
    assert [download_until_error(alice, file_id) for file_id in files] == [(b"", "data_lost")] * 2


def test_version_pointing_to_another_files_chunks_is_reported_as_data_lost(
    cluster: LocalCluster, alice: GrpcUser
) -> None:
    mine, other = (alice.upload(f"letter{n}", os.urandom(1000)).file_id for n in range(2))
    (chunk_id,) = cluster.chunks_of(other)
    cluster.change(
        f"UPDATE extent SET chunk_id = '{chunk_id}' WHERE version_id = "
        f"(SELECT version_id FROM entry WHERE entry_id = '{mine}')"
    )
    assert download_until_error(alice, mine) == (b"", "data_lost")
    assert len(alice.download(other)) == 1000


def test_copy_of_shared_file_is_readable_after_owner_is_deleted(cluster: LocalCluster, alice: GrpcUser) -> None:
    owner = new_user(cluster)
    folder = owner.mkdir("shared")
    film = owner.upload("film", FILM, folder=folder).file_id
    owner.share(folder, alice.email)
    copies = []
    for what, name in ((film, "film"), (folder, "folder")):
        request = pb.CopyFileRequest(session_token=alice.token, file_id=what, new_name=name)
        copies.append(cluster.files.CopyFile(request, timeout=CALL_S).file_id)
    before = set(cluster.chunk_files("node1"))
    token = cluster.verify_email(owner.email)
    cluster.auth.CloseAccount(
        pb.CloseAccountRequest(session_token=owner.token, verification_token=token), timeout=CALL_S
    )
    gone = f"SELECT wrapped_key FROM account WHERE account_id = '{owner.user_id}'"
    cluster.wait(lambda: cluster.rows(gone) in ([("",)], []), what="the account being removed")
    in_folder = alice.resolve("/folder/film").file.file_id
    for copied in (copies[0], in_folder):
        assert alice.download(copied) == FILM
    assert set(cluster.chunk_files("node1")) == before, "no byte travelled"


def test_unencrypted_and_encrypted_files_stay_readable_when_setting_changes(
    cluster: LocalCluster, alice: GrpcUser
) -> None:
    restart_gateway(cluster, encryption_at_rest=False, encryption_background_mib_s=0.001)
    letter, film = (data.replace(MARKER, PLAINTEXT_MARKER) for data in (LETTER, FILM))
    plain = alice.upload("plain", letter).file_id
    upload = PartialUpload(alice, "begun plain", film)
    upload.put(0, 1)
    assert find_files_containing(cluster, PLAINTEXT_MARKER)
    restart_gateway(cluster, encryption_background_mib_s=0.001)
    sealed = alice.upload("sealed", letter).file_id
    upload.put(1, 1)
    begun = upload.finish().file_id
    restart_gateway(cluster, encryption_at_rest=False)
    assert [alice.download(file_id) for file_id in (plain, sealed, begun)] == [letter, letter, film]
    restart_gateway(cluster, encryption_background_mib_s=0.001)
    assert [alice.download(file_id) for file_id in (plain, sealed, begun)] == [letter, letter, film]


def test_missing_master_key_stops_gateway_startup_with_instructions(cluster: LocalCluster, alice: GrpcUser) -> None:
    file_id = alice.upload("letter", LETTER).file_id
    key_file, aside = cluster.data / "secrets" / "master.key", cluster.folder / "master.key"
    (key_id,) = {key.partition(":")[0] for (key,) in cluster.rows("SELECT wrapped_key FROM account") if key}
    cluster.stop_gateway()
    key_file.rename(aside)
    log_offset = len(cluster.gateway.err.read_text())
    program = cluster.start_gateway(ready=False)
    assert program.wait() == Exit.NOT_NOW
    output = program.err.read_text()[log_offset:]
    assert f"Master key {key_id} is missing" in output
    assert "cloudgrpc secrets add master --from PATH" in output
    assert not key_file.exists(), "a new one would be in the way of the old"
    aside.rename(key_file)
    cluster.start_gateway()
    reset_channel(cluster)
    assert alice.download(file_id) == LETTER
