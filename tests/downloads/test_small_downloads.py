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
from cloudgrpc.errors import LocalFile
from cloudgrpc.network import rpc
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.file_transfers import content, digest, someone
from support.clients.grpc_user import CALL_S, User, refused, small_file
from support.settings import CALM

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from support.cluster import Cluster

pytestmark = [pytest.mark.slow, pytest.mark.on_disk]

OLDER = """
from cloudgrpc.api.grpc.services import file, node_disk
from cloudgrpc.cli import main

async def unknown(*_):
    raise NotImplementedError

file.FileService.DownloadFiles = node_disk.NodeDiskService.RetrieveChunks = unknown
main()
"""
FEW = {"empty": b"", "one": b"1", "page": content(4096)}


@pytest.fixture
def out(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    for name in ("XDG_CONFIG_HOME", "XDG_CACHE_HOME"):
        monkeypatch.setenv(name, str(tmp_path / name))
    (tmp_path / "out").mkdir()
    return tmp_path / "out"


def store(user: User, files: dict[str, bytes], folder: str = "") -> list[str]:
    return [user.upload_small(small_file(name, data, folder=folder))[0].file_id for name, data in files.items()]


def batch(user: User, *file_ids: str) -> dict[str, bytes]:
    request = pb.DownloadFilesRequest(session_token=user.token, file_ids=file_ids)
    files = user.cluster.files.DownloadFiles(request, timeout=CALL_S).files
    assert all(file.info.checksum == digest(file.content) for file in files)
    return {file.info.filename: file.content for file in files}


def found_in(folder: Path) -> dict[str, bytes]:
    return {path.name: path.read_bytes() for path in folder.iterdir() if path.is_file()}


def drive_of(user: User, *, flush: bool = False) -> Drive:
    return Drive(user.cluster.address, key=user.add_key(read_only=True).key, flush=flush)


def test_a_batch_brings_the_newest_versions_that_fit(calm_on_either: Cluster) -> None:
    user = someone(calm_on_either)
    store(user, {"one": b"older"})
    large = user.upload("large", content(rpc.SMALL_FILE_BYTES + 1)).file_id
    assert batch(user, large, *store(user, FEW)) == FEW
    full = store(user, dict.fromkeys("abcdefghi", content(rpc.SMALL_FILE_BYTES)))
    assert "".join(batch(user, *full)) == "abcdefgh"
    for count in (0, rpc.BATCH_FILES + 1):
        with refused("INVALID_ARGUMENT"):
            batch(user, *[large] * count)


def test_a_readable_file_opens_no_other_in_its_batch(calm: Cluster) -> None:
    owner, guest = someone(calm), someone(calm)
    folder, binned = owner.mkdir("folder"), owner.mkdir("binned")
    shared, sibling, trashed = store(owner, FEW, folder)
    (outside,), (below_trash,) = store(owner, {"a": b"a"}), store(owner, {"b": b"b"}, binned)
    owner.share(shared, guest.email)
    owner.delete(trashed)
    owner.delete(binned)
    program = replace(owner, token=owner.add_key(folder="/folder").key)
    for user, other in ((guest, sibling), (program, outside), (owner, trashed), (owner, below_trash), (owner, folder)):
        assert batch(user, shared) == {"empty": b""}
        with refused("NOT_FOUND"):
            batch(user, shared, other)


@pytest.mark.parametrize("flush", [False, True])
def test_a_batch_is_flushed_before_it_is_named_and_a_large_file_only_on_request(
    calm: Cluster, out: Path, monkeypatch: pytest.MonkeyPatch, flush: bool
) -> None:
    user, large = someone(calm), content(rpc.SMALL_FILE_BYTES + 1)
    store(user, FEW, user.mkdir("few"))
    user.upload("large", large)
    flushed: list[tuple[int, int]] = []  # (inode, number of files that had their final names)

    def note(handle: int) -> None:
        flushed.append((os.fstat(handle).st_ino, len(list(out.glob("[!.]*")))))

    with drive_of(user, flush=flush) as drive:
        monkeypatch.setattr(os, "fsync", note)
        drive.download_folder("/few", out)
        ours = {path.stat().st_ino for path in (out, *out.iterdir())}  # leaves out the caches, which are flushed too
        assert [one for one in flushed if one[0] in ours] == [
            *(((out / name).stat().st_ino, 0) for name in FEW),
            (out.stat().st_ino, 3),
        ]
        flushed.clear()
        drive.download("/large", out)
    assert len(flushed) == 2 * flush
    assert found_in(out) == {**FEW, "large": large}


def test_a_failing_flush_leaves_the_old_files(calm: Cluster, out: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def fail(handle: int) -> None:
        if stat.S_ISREG(os.fstat(handle).st_mode):
            raise OSError(errno.EIO, "Input/output error")

    user = someone(calm)
    store(user, FEW)
    (out / "one").write_bytes(b"old")
    monkeypatch.setattr(os, "fsync", fail)
    with drive_of(user) as drive, pytest.raises(LocalFile, match="Input/output"):
        drive.download_folder("/", out)
    assert [path.read_bytes() for path in out.glob("[!.]*")] == [b"old"]


def test_a_blocked_path_and_a_stale_part_do_not_hinder_a_batch(calm: Cluster, out: Path) -> None:
    user = someone(calm)
    _, one, _ = store(user, FEW)
    os.mkfifo(out / "page")
    (out / f".one.{one[:8]}v1.part").write_bytes(b"stale")
    with Gateway(calm.address) as gateway:
        transfers = Transfers(Session(gateway, user.token), owns_process=False)
        outcomes = transfers.download_together([(file, out / file.filename) for file in user.ls().files])
    assert [outcome is None for outcome in outcomes] == [False, False, True]
    assert found_in(out) == {"empty": b"", "one": b"1"}


def test_files_arrive_despite_damage_a_dead_node_and_older_servers(
    make_cluster: Callable[..., Cluster], tmp_path: Path, out: Path
) -> None:
    older = tmp_path / "older.py"
    older.write_text(OLDER)
    cluster = make_cluster(nodes=1, encryption_at_rest=False, **CALM)
    cluster.start_node("node2", launcher=older)
    user = someone(cluster)
    damaged = store(user, {"a": b"a", "b": b"b"})
    for node_id, file_id in zip(("node1", "node2"), damaged, strict=True):
        cluster.chunk_files(node_id)[cluster.chunks_of(file_id)[0]].write_bytes(b"damaged")
    assert batch(user, *damaged) == {"a": b"a", "b": b"b"}
    cluster.wait(lambda: cluster.rows("SELECT 1 FROM event WHERE kind = 'copy.bad'"), what="the damage recorded")

    cluster.change(f"UPDATE version SET digest = '{digest(b'other')}' WHERE entry_id = '{damaged[0]}'")
    with Gateway(cluster.address) as gateway:
        transfers = Transfers(Session(gateway, user.token), owns_process=False)
        assert transfers.download_together([(user.ls().files[0], out / "a")]) == [None]
    assert not found_in(out)

    few = store(user, FEW, user.mkdir("few"))
    cluster.kill("node1")
    assert all(batch(user, *few) == FEW for _ in range(8))
    cluster.kill_gateway()
    cluster.start_gateway(launcher=older)
    grpc.channel_ready_future(cluster.channel).result(CALL_S)
    with drive_of(user) as drive:
        drive.download_folder("/few", out)
    assert found_in(out) == FEW


def test_a_list_without_checksums_lacks_nothing_else(calm_on_either: Cluster) -> None:
    user = someone(calm_on_either)
    user.link(store(user, FEW)[0])
    expected = list(user.ls().files)
    for file in expected:
        assert file.checksum
        file.checksum = ""
    with Gateway(user.cluster.address) as gateway:
        places = Places(Session(gateway, user.token), WorkingFolder())
        pages = places.pages(ROOT_PLACE, size=1, with_checksums=False, ahead=True)
        assert [place.file for (place,) in pages] == expected


def test_a_brief_list_has_what_ls_shows_wherever_its_pages_end(calm_on_either: Cluster) -> None:
    user = someone(calm_on_either)
    for name in ("z", "Cafe\u0301"):
        user.mkdir(name)
    user.delete(store(user, {"gone": b"", "e\u0301": b"", "ü": b"", **FEW})[0])
    user.upload_small(small_file("link", b"one", attributes=pb.FileAttributes(modified_ns=0, link_target="one")))

    def shown(file: pb.FileEntry) -> tuple[object, ...]:
        moment = file.attributes.modified_ns if file.attributes.HasField("modified_ns") else file.modified_at
        return file.file_id, file.filename, file.file_size, moment, file.attributes.link_target

    whole = user.cluster.files.ListFiles(pb.ListFilesRequest(session_token=user.token, natural_order=True))
    with Gateway(user.cluster.address) as gateway:
        places = Places(Session(gateway, user.token), WorkingFolder())
        for size in (1, 2, 3, 8, 9):
            found = [place for page in places.pages(ROOT_PLACE, size=size, briefly=True) for place in page]
            assert [place.folder for place in found[:2]] == list(whole.folders)
            assert [shown(place.file) for place in found[2:]] == list(map(shown, whole.files))
    request = pb.ListFilesRequest(session_token=someone(user.cluster).token, page_size=9, is_brief=True)
    request.folder_id = whole.folders[0].folder_id
    with pytest.raises(grpc.RpcError, match="NOT_FOUND"):
        user.cluster.files.ListFiles(request, timeout=CALL_S)
