"""Listings don't lose entries to concurrent renames or moves, and a sync lists only the folders that have changed."""

from __future__ import annotations

import threading
from concurrent.futures import ThreadPoolExecutor
from itertools import count
from typing import TYPE_CHECKING

import pytest

from cloudgrpc import Drive
from cloudgrpc.client.places import ROOT_PLACE, Places, WorkingFolder
from cloudgrpc.client.transfers import sync
from cloudgrpc.client.transfers.excludes import ExcludePatterns
from cloudgrpc.client.transfers.sync_directions import DownloadSync
from cloudgrpc.client.transfers.sync_drive import DriveSide
from cloudgrpc.client.transfers.sync_local import LocalSide
from cloudgrpc.client.transfers.sync_plan import plan_sync
from cloudgrpc.client.transfers.transfer import UNWATCHED
from cloudgrpc.errors import FolderBusy
from cloudgrpc.gateway.meta.webdav.read_operations import ENTRIES_PER_PAGE
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.dav_client import DavClient
from support.clients.grpc_user import small_file

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from pathlib import Path

    from support.clients.grpc_user import GrpcUser


class MutatingExcludes(ExcludePatterns):
    """A filter that excludes nothing, but changes the drive whenever the walk reaches `name`."""

    def __init__(self, name: str, change: Callable[[], object]) -> None:
        super().__init__(["nothing"])  # without a pattern, the walk wouldn't call the filter
        self._name, self._change = name, change

    def matches(self, path: Path, top: Path, *, is_folder: bool) -> bool:
        if path.name == self._name:
            self._change()
        return False


@pytest.fixture
def drive(user: GrpcUser) -> Iterator[Drive]:
    with Drive(user.cluster.address, key=user.add_key().key) as drive:
        yield drive


@pytest.fixture
def places(drive: Drive) -> Places:
    return Places(drive._session, WorkingFolder())


def fill(user: GrpcUser, files: int, folder: str = "") -> list[str]:
    """Create empty files, and return their IDs in name order."""
    batch = [small_file(f"m{number:05}", b"", folder=folder) for number in range(files)]
    return [item.file_id for start in range(0, files, 64) for item in user.upload_small(*batch[start : start + 64])]


@pytest.mark.both_databases
def test_webdav_lists_each_file_once_during_repeated_renames(anna: GrpcUser) -> None:
    file_ids, dav, is_done = fill(anna, ENTRIES_PER_PAGE + 1), DavClient(anna), threading.Event()

    def rename() -> None:
        for number in count():
            anna.move(file_ids[0], name="az"[number % 2])
            if is_done.is_set():
                return

    with ThreadPoolExecutor(1) as threads:
        renaming = threads.submit(rename)
        try:
            lengths = {len(dav.find("/", wanted="getetag")) for _ in range(6)}
        finally:
            is_done.set()
        renaming.result()
    assert lengths == {1 + len(file_ids)}


@pytest.mark.parametrize("briefly", [False, True])
def test_paged_listing_has_each_file_once_after_renames(user: GrpcUser, places: Places, *, briefly: bool) -> None:
    file_ids = fill(user, 5)
    entries = places.children(ROOT_PLACE, page=2, briefly=briefly)
    first = next(entries)
    user.move(file_ids[0], name="z")
    user.move(file_ids[-1], name="a")
    assert sorted(item.entry_id for item in (first, *entries)) == sorted(file_ids)


def test_listing_fails_when_renames_keep_interrupting_it(user: GrpcUser, places: Places) -> None:
    file_ids = fill(user, 3)

    def disturb() -> None:
        for number, _ in enumerate(places.pages(ROOT_PLACE, size=2)):
            user.move(file_ids[0], name=f"a{number}")

    with pytest.raises(FolderBusy):
        disturb()


def test_sync_finds_file_moved_into_already_listed_folder(user: GrpcUser, places: Places) -> None:
    first, last = user.mkdir("a"), user.mkdir("z")
    user.upload("marker", b"", folder=first)
    file_id = user.upload("moved", b"", folder=last).file_id
    side = DriveSide(places, "/", MutatingExcludes("marker", lambda: user.move(file_id, first)), is_target=False)
    assert ("a", "moved") in [item.names for item in side.items]
    assert not side.is_busy


def test_sync_deletes_nothing_while_source_keeps_changing(
    user: GrpcUser, drive: Drive, places: Places, tmp_path: Path
) -> None:
    user.upload("marker", b"")
    (tmp_path / "kept").touch()
    numbers = count()
    side = DriveSide(places, "/", MutatingExcludes("marker", lambda: user.mkdir(str(next(numbers)))), is_target=False)
    with drive._create_operation() as operation:
        direction = DownloadSync(operation.transfers, side, LocalSide(tmp_path))
        plan = plan_sync(direction, UNWATCHED, [], is_deleting=True)
        result = sync.run_sync(direction, plan, lambda _title, size, _files: operation.begin(size))
    assert [type(failure) for failure in result.failures] == [FolderBusy]
    assert {"kept", "marker"} <= {path.name for path in tmp_path.iterdir()}


def test_sync_lists_only_ancestors_of_changed_file(drive: Drive, tmp_path: Path) -> None:
    for path in ("a/b/c/deep", "a/b/other/file", "a/x/file", "z/file"):
        drive.write_bytes(f"/{path}", b"old")
    listed: list[str] = []

    class Watched(Places):
        def _replies(self, request: pb.ListFilesRequest, *, ahead: bool) -> Iterator[pb.ListFilesResponse]:
            listed.append(request.folder_id)
            return super()._replies(request, ahead=ahead)

    def lists_of_a_sync() -> list[str]:
        listed.clear()
        DriveSide(Watched(drive._session, WorkingFolder()), "/", is_target=False)
        return listed

    assert len(lists_of_a_sync()) == 7
    assert lists_of_a_sync() == []
    drive.write_bytes("/a/b/c/deep", b"newer")
    assert lists_of_a_sync() == ["", *(drive.stat(path).id for path in ("/a", "/a/b", "/a/b/c"))]
    assert drive.download_folder("/", tmp_path).transferred == 4
    assert (tmp_path / "a/b/c/deep").read_bytes() == b"newer"
    assert {item.name: (item.size_bytes, item.total_bytes) for item in drive.ls("/")} == {"a": (0, 11), "z": (0, 3)}


def test_unchanged_change_token_returns_no_listing(user: GrpcUser) -> None:
    folder = user.mkdir("inner", user.mkdir("outer"))

    def ask(**options: str) -> pb.ListFilesResponse:
        return user.cluster.files.ListFiles(pb.ListFilesRequest(session_token=user.token, with_stamp=True, **options))

    change_token = ask().stamp
    assert ask(known_stamp=change_token) == pb.ListFilesResponse(success=True, stamp=change_token)
    user.upload("deep", b"12345", folder=folder)
    assert [item.total_bytes for item in ask(known_stamp=change_token).folders] == [5]
