"""Run random edits, renames, exclusions and failures on both sides of a sync, and check what it promises."""

from __future__ import annotations

import itertools
import random
import shutil
from contextlib import suppress
from pathlib import Path, PurePosixPath
from typing import TYPE_CHECKING

import pytest
from blake3 import blake3

from cloudgrpc import Drive
from cloudgrpc.errors import CloudError
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.local_folders import after_planning, read_files, write_files

if TYPE_CHECKING:
    from support.clients.grpc_user import GrpcUser

pytestmark = pytest.mark.slow

ROUNDS = 25
NAMES = ("a", "b", "c", "skip")


class Interrupted(Exception):
    pass


class RandomSides:
    """A local folder and a remote one. Every edit writes unique content, all of the same size."""

    def __init__(self, rng: random.Random, user: GrpcUser, drive: Drive, local: Path) -> None:
        self.rng, self.user, self.drive, self.local = rng, user, drive, local
        self._contents = (f"{number:06}" for number in itertools.count())
        local.mkdir()
        drive.mkdir("/top")

    def pick_path(self) -> str:
        return "/".join(self.rng.choices(NAMES, weights=(3, 3, 3, 1), k=self.rng.choice((1, 2, 2, 3))))

    def pick_existing(self, files: dict[str, str]) -> str:
        """Return a file or one of the folders above it."""
        names = self.rng.choice(sorted(files) or ["none"]).split("/")
        return "/".join(names[: self.rng.randint(1, len(names))])

    def change_local(self) -> None:
        existing = self.local / self.pick_existing(read_files(self.local))
        path = self.pick_path()
        with suppress(OSError):
            match self.rng.choice(("write", "write", "write", "rename", "delete")):
                case "write":
                    write_files(self.local, {path: next(self._contents)})
                case "rename":
                    existing.rename(self.local / path)
                case "delete":
                    shutil.rmtree(existing) if existing.is_dir() else existing.unlink()

    def change_remote(self) -> None:
        existing = f"/top/{self.pick_existing(self.list_remote())}"
        path = f"/top/{self.pick_path()}"
        with suppress(CloudError):
            match self.rng.choice(("write", "write", "write", "rename", "delete")):
                case "write":
                    self.drive.write_bytes(path, next(self._contents).encode())
                case "rename":
                    self.drive.move(existing, path)
                case "delete":
                    self.drive.remove(existing, recursive=True)

    def list_remote(self) -> dict[str, str]:
        """Return the ID of every remote file, by its path."""
        files = {}
        pending = [("", self.user.resolve("/top").folder.folder_id)]
        while pending:
            path, folder_id = pending.pop()
            listing = self.user.ls(folder_id)
            files |= {path + file.filename: file.file_id for file in listing.files}
            pending += [(f"{path}{folder.folder_name}/", folder.folder_id) for folder in listing.folders]
        return files

    def read_remote(self) -> dict[str, str]:
        return {path: self.user.download(file_id).decode() for path, file_id in self.list_remote().items()}


class Disturbance:
    """What goes wrong once the sync has made its plan."""

    def __init__(self, sides: RandomSides, *, is_upload: bool) -> None:
        self.kind = sides.rng.choice(("none", "none", "none", "source changes", "target saved", "interrupted"))
        self.saved: set[str] = set()
        # The paths whose earlier content the disturbance itself destroyed.
        self.overwritten: set[str] = set()
        self._sides = sides
        self._is_upload = is_upload

    def __call__(self) -> None:
        sides = self._sides
        if self.kind == "interrupted":
            raise Interrupted
        if self.kind == "source changes" and self._is_upload:
            # Make every upload fail, without destroying anything.
            sides.local.rename(sides.local.with_name("unplugged"))
        elif self.kind == "source changes":
            with suppress(CloudError):
                sides.drive.remove(f"/top/{sides.pick_existing(sides.list_remote())}", recursive=True)
        elif self.kind == "target saved":
            path, text = sides.pick_path(), f"late {sides.rng.random()}"
            with suppress(OSError, CloudError):
                if self._is_upload:
                    sides.drive.write_bytes(f"/top/{path}", text.encode())
                else:
                    write_files(sides.local, {path: text})
                self.saved.add(text)
                self.overwritten.add(path)


def is_excluded(path: str, patterns: list[str]) -> bool:
    return not set(patterns).isdisjoint(PurePosixPath(path).parts)


@pytest.mark.sample
@pytest.mark.parametrize("seed", range(2))
def test_sync_loses_nothing_and_success_means_everything_arrived(
    user: GrpcUser, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, seed: int
) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    rng = random.Random(seed)
    outcomes = set()
    with Drive(user.cluster.address, key=user.add_key().key) as drive:
        sides = RandomSides(rng, user, drive, tmp_path / "local")
        for _ in range(ROUNDS):
            for _ in range(rng.randint(2, 8)):
                rng.choice((sides.change_local, sides.change_remote))()
            outcomes.add(check_one_sync(sides, tmp_path / "state"))
    assert outcomes == {True, False}, "the history has both successes and failures"


def check_one_sync(sides: RandomSides, state: Path) -> bool:
    """Run one sync with random options, check its promises, and return whether it succeeded."""
    rng, drive, local = sides.rng, sides.drive, sides.local
    is_upload, delete, backup = rng.random() < 0.5, rng.random() < 0.75, rng.random() < 0.85
    patterns = rng.choice(([], ["skip"], ["skip", "b"]))
    disturbance = Disturbance(sides, is_upload=is_upload)
    options = {"delete": delete, "exclude": patterns, "progress": after_planning(disturbance)}
    local_before, remote_before, ids_before = read_files(local), sides.read_remote(), sides.list_remote()
    synced = None
    with suppress(CloudError, Interrupted):
        if is_upload:
            synced = drive.upload_folder(local, "/top", **options)
        else:
            # Only a sync that returns can list what it didn't keep.
            synced = drive.download_folder("/top", local, backup=backup, **options)
    with suppress(FileNotFoundError):
        local.with_name("unplugged").rename(local)
    local_after, remote_after = read_files(local), sides.read_remote()
    source, target_before, target = (
        (local_before, remote_before, remote_after) if is_upload else (remote_before, local_before, local_after)
    )

    if is_upload:
        assert local_after == local_before
        gone = {ids_before[path]: text for path, text in remote_before.items() if text not in remote_after.values()}
        check_recoverable(sides, gone)
    elif backup or synced:
        reported = (
            {local_before.get(path.relative_to(local).as_posix()) for path in synced.not_kept} if synced else set()
        )
        assert not (backup and reported)
        expected = {text for path, text in local_before.items() if path not in disturbance.overwritten}
        assert expected | disturbance.saved <= {*local_after.values(), *read_files(state).values(), *reported}
    for path, text in target_before.items():
        if is_excluded(path, patterns) and path not in disturbance.overwritten:
            assert target.get(path) == text, "excluded files are left alone"

    if synced and disturbance.kind != "source changes":
        wanted = {path: text for path, text in source.items() if not is_excluded(path, patterns)}
        arrived = {path: text for path, text in target.items() if not is_excluded(path, patterns)}
        for path in disturbance.overwritten:
            wanted.pop(path, None), arrived.pop(path, None)
        assert arrived == wanted if delete else arrived.items() >= wanted.items()
    elif synced:
        assert all(target.get(path) == text for path, text in source.items() if not is_excluded(path, patterns))
    if is_upload and disturbance.saved - set(remote_after.values()):
        (path,) = disturbance.overwritten
        check_recoverable(sides, dict.fromkeys([drive.stat(f"/top/{path}").id], *disturbance.saved))
    return synced is not None


def check_recoverable(sides: RandomSides, texts_by_id: dict[str, str]) -> None:
    """Check that each file still has that content as one of its versions, in the trash or not."""
    for file_id, text in texts_by_id.items():
        checksum = f"blake3:{blake3(text.encode()).hexdigest()}"
        item = {"session_token": sides.user.token, "file_id": file_id}
        if sides.user.cluster.files.GetFileMetadata(pb.FileMetadataRequest(**item)).checksum != checksum:
            versions = sides.user.cluster.history.ListVersions(pb.ListVersionsRequest(**item)).versions
            assert checksum in {version.checksum for version in versions}
