"""Tests for batch downloads of small files, flushing downloads to disk, and listings without checksums."""

from __future__ import annotations

import errno
import os
import stat
from dataclasses import replace
from typing import TYPE_CHECKING

import grpc
import pytest

from cloudgrpc import Drive
from cloudgrpc.client.places import ROOT_PLACE, Places, WorkingFolder
from cloudgrpc.client.session import Gateway, Session
from cloudgrpc.client.transfers.transfer import Transfers
from cloudgrpc.common.network import rpc
from cloudgrpc.errors import LocalFile
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.file_transfers import content, digest, new_user
from support.clients.grpc_user import CALL_S, GrpcUser, rejected, small_file
from support.clusters.settings import IDLE

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from support.clusters.cluster import LocalCluster

pytestmark = [pytest.mark.slow, pytest.mark.on_disk]

OLD_NODE_SCRIPT = """
from cloudgrpc.node.service import NodeDiskService
from cloudgrpc.cli import main

async def unknown(*_):
    raise NotImplementedError

NodeDiskService.RetrieveChunks = NodeDiskService.ShareMemory = unknown
main()
"""
SAMPLE_FILES = {"empty": b"", "one": b"1", "page": content(4096)}


@pytest.fixture
def out(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    for name in ("XDG_CONFIG_HOME", "XDG_CACHE_HOME"):
        monkeypatch.setenv(name, str(tmp_path / name))
    (tmp_path / "out").mkdir()
    return tmp_path / "out"


def store(user: GrpcUser, files: dict[str, bytes], folder: str = "") -> list[str]:
    return [user.upload_small(small_file(name, data, folder=folder))[0].file_id for name, data in files.items()]


def download_batch(user: GrpcUser, *file_ids: str) -> dict[str, bytes]:
    request = pb.DownloadFilesRequest(session_token=user.token, file_ids=file_ids)
    files = user.cluster.files.DownloadFiles(request, timeout=CALL_S).files
    assert all(file.info.checksum == digest(file.content) for file in files)
    return {file.info.filename: file.content for file in files}


def read_files(folder: Path) -> dict[str, bytes]:
    return {path.name: path.read_bytes() for path in folder.iterdir() if path.is_file()}


def open_drive(user: GrpcUser) -> Drive:
    return Drive(user.cluster.address, key=user.add_key(read_only=True).key)


def test_batch_returns_latest_versions_within_size_limits(any_db_cluster: LocalCluster) -> None:
    user = new_user(any_db_cluster)
    store(user, {"one": b"older"})
    large = user.upload("large", content(rpc.SMALL_FILE_BYTES + 1)).file_id
    assert download_batch(user, large, *store(user, SAMPLE_FILES)) == SAMPLE_FILES
    full = store(user, dict.fromkeys("abcdefghi", content(rpc.SMALL_FILE_BYTES)))
    assert "".join(download_batch(user, *full)) == "abcdefgh"
    for count in (0, rpc.BATCH_FILES + 1):
        with rejected("INVALID_ARGUMENT"):
            download_batch(user, *[large] * count)


def test_batch_checks_access_to_every_file(idle_cluster: LocalCluster) -> None:
    owner, guest = new_user(idle_cluster), new_user(idle_cluster)
    folder, trashed_folder = owner.mkdir("folder"), owner.mkdir("binned")
    shared, sibling, trashed = store(owner, SAMPLE_FILES, folder)
    (outside,), (below_trash,) = store(owner, {"a": b"a"}), store(owner, {"b": b"b"}, trashed_folder)
    owner.share(shared, guest.email)
    owner.delete(trashed)
    owner.delete(trashed_folder)
    program = replace(owner, token=owner.add_key(folder="/folder").key)
    for user, other in ((guest, sibling), (program, outside), (owner, trashed), (owner, below_trash), (owner, folder)):
        assert download_batch(user, shared) == {"empty": b""}
        with rejected("NOT_FOUND"):
            download_batch(user, shared, other)


def test_batch_and_large_file_are_flushed_before_rename(
    idle_cluster: LocalCluster, out: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    user, large = new_user(idle_cluster), content(rpc.SMALL_FILE_BYTES + 1)
    store(user, SAMPLE_FILES, user.mkdir("few"))
    user.upload("large", large)
    flushed: list[tuple[int, int]] = []  # (inode, number of files that had their final names)

    def record_fsync(handle: int) -> None:
        flushed.append((os.fstat(handle).st_ino, len(list(out.glob("[!.]*")))))

    with open_drive(user) as drive:
        monkeypatch.setattr(os, "fsync", record_fsync)
        drive.download_folder("/few", out)
        output_inodes = {
            path.stat().st_ino for path in (out, *out.iterdir())
        }  # leaves out the caches, which are flushed too
        assert [record for record in flushed if record[0] in output_inodes] == [
            *(((out / name).stat().st_ino, 0) for name in SAMPLE_FILES),
            (out.stat().st_ino, 3),
        ]
        flushed.clear()
        drive.download("/large", out)
    assert len(flushed) == 2
    assert read_files(out) == {**SAMPLE_FILES, "large": large}


def test_failed_flush_keeps_existing_files(
    idle_cluster: LocalCluster, out: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def fail(handle: int) -> None:
        if stat.S_ISREG(os.fstat(handle).st_mode):
            raise OSError(errno.EIO, "Input/output error")

    user = new_user(idle_cluster)
    store(user, SAMPLE_FILES)
    (out / "one").write_bytes(b"old")
    monkeypatch.setattr(os, "fsync", fail)
    with open_drive(user) as drive, pytest.raises(LocalFile, match="Input/output"):
        drive.download_folder("/", out)
    assert [path.read_bytes() for path in out.glob("[!.]*")] == [b"old"]


def test_batch_continues_despite_blocked_path_and_stale_partial_file(idle_cluster: LocalCluster, out: Path) -> None:
    user = new_user(idle_cluster)
    _, file_id, _ = store(user, SAMPLE_FILES)
    os.mkfifo(out / "page")
    (out / f".one.{file_id[:8]}v1.part").write_bytes(b"stale")
    with Gateway(idle_cluster.address) as gateway:
        transfers = Transfers(Session(gateway, user.token), owns_process=False)
        outcomes = transfers.download_together([(file, out / file.filename) for file in user.ls().files])
    assert [outcome is None for outcome in outcomes] == [False, False, True]
    assert read_files(out) == {"empty": b"", "one": b"1"}


def test_batch_download_handles_corruption_dead_node_and_node_without_batches(
    make_cluster: Callable[..., LocalCluster], tmp_path: Path, out: Path
) -> None:
    older = tmp_path / "older.py"
    older.write_text(OLD_NODE_SCRIPT)
    cluster = make_cluster(nodes=1, encryption_at_rest=False, **IDLE)
    cluster.start_node("node2", launcher=older)
    user = new_user(cluster)
    damaged = store(user, {"a": b"a", "b": b"b"})
    for node_id, file_id in zip(("node1", "node2"), damaged, strict=True):
        cluster.chunk_files(node_id)[cluster.chunks_of(file_id)[0]].write_bytes(b"damaged")
    assert download_batch(user, *damaged) == {"a": b"a", "b": b"b"}
    cluster.wait(lambda: cluster.rows("SELECT 1 FROM event WHERE kind = 'copy.bad'"), what="the damage recorded")

    cluster.change(f"UPDATE version SET digest = '{digest(b'other')}' WHERE entry_id = '{damaged[0]}'")
    with Gateway(cluster.address) as gateway:
        transfers = Transfers(Session(gateway, user.token), owns_process=False)
        assert transfers.download_together([(user.ls().files[0], out / "a")]) == [None]
    assert not read_files(out)

    few = store(user, SAMPLE_FILES, user.mkdir("few"))
    cluster.kill("node1")
    assert all(download_batch(user, *few) == SAMPLE_FILES for _ in range(8))


def test_listing_without_checksums_includes_all_other_fields(any_db_cluster: LocalCluster) -> None:
    user = new_user(any_db_cluster)
    user.link(store(user, SAMPLE_FILES)[0])
    expected = list(user.ls().files)
    for file in expected:
        assert file.checksum
        file.checksum = ""
    with Gateway(user.cluster.address) as gateway:
        places = Places(Session(gateway, user.token), WorkingFolder())
        pages = places.pages(ROOT_PLACE, size=1, with_checksums=False, ahead=True)
        assert [place.file for (place,) in pages] == expected


def test_brief_listing_has_all_ls_fields_for_any_page_size(any_db_cluster: LocalCluster) -> None:
    user = new_user(any_db_cluster)
    for name in ("z", "Cafe\u0301"):
        user.mkdir(name)
    user.delete(store(user, {"gone": b"", "e\u0301": b"", "ü": b"", **SAMPLE_FILES})[0])
    user.upload_small(small_file("link", b"one", attributes=pb.FileAttributes(modified_ns=0, link_target="one")))

    def displayed_fields(file: pb.FileEntry) -> tuple[object, ...]:
        mtime = file.attributes.modified_ns if file.attributes.HasField("modified_ns") else file.modified_at
        return file.file_id, file.filename, file.file_size, mtime, file.attributes.link_target

    full_listing = user.cluster.files.ListFiles(pb.ListFilesRequest(session_token=user.token, natural_order=True))
    with Gateway(user.cluster.address) as gateway:
        places = Places(Session(gateway, user.token), WorkingFolder())
        for size in (1, 2, 3, 8, 9):
            entries = [place for page in places.pages(ROOT_PLACE, size=size, briefly=True) for place in page]
            assert [place.folder for place in entries[:2]] == list(full_listing.folders)
            assert [displayed_fields(place.file) for place in entries[2:]] == list(
                map(displayed_fields, full_listing.files)
            )
    request = pb.ListFilesRequest(session_token=new_user(user.cluster).token, page_size=9, is_brief=True)
    request.folder_id = full_listing.folders[0].folder_id
    with pytest.raises(grpc.RpcError, match="NOT_FOUND"):
        user.cluster.files.ListFiles(request, timeout=CALL_S)
