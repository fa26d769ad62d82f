"""Run real rclone and restic every night for a simulated month, and check that no file or snapshot is lost.

The cluster has the production defaults. During the month, the drive fills up, nodes die, a command is mistyped, and the
whole drive is rewound after a prune. To test another rclone, put its folder first in PATH.
"""

from __future__ import annotations

import json
import os
import random
import re
import shutil
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.core.accounts.backup_allowance import TOTAL_BYTES
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin_key
from support.clients.dav_client import DavClient
from support.clients.grpc_user import CALL_S
from support.clients.mounts import run

if TYPE_CHECKING:
    from pathlib import Path

    from support.clusters.cluster import LocalCluster

pytestmark = [pytest.mark.slow, pytest.mark.release]

EMAIL = "ada@example.org"
DAY_S = 86_400
NIGHTS = 30
KEPT_SNAPSHOTS = 4
PRUNE_EVERY_NIGHTS = 3
# The database changes completely every night. A month of it is twice the quota, so pruning must really free storage.
DATABASE_BYTES = 200_000
QUOTA_BYTES = 3_000_000
DOCUMENT_BYTES = 5_000
DOCUMENTS = [f"report {number}.txt" for number in range(5)]

Files = dict[str, bytes]


def read_files(folder: Path) -> Files:
    return {str(path.relative_to(folder)): path.read_bytes() for path in folder.rglob("*") if path.is_file()}


class Office:
    """Ada's computer, which syncs her documents with rclone and backs up everything with restic.

    `synced` and `snapshots` are what the programs have reported as saved, and so what the drive must be able to return.
    """

    def __init__(self, cluster: LocalCluster, folder: Path) -> None:
        self.cluster = cluster
        self.folder = folder
        self.ada = cluster.enroll(EMAIL)
        self.admin_key = admin_key(cluster)
        self.set_quota(QUOTA_BYTES)
        self.night = 0
        self.synced: Files = {}
        self.snapshots: dict[str, Files] = {}  # by ID, oldest first
        self._rng = random.Random(0)
        self._environment = {"RESTIC_REPOSITORY": "rclone:restic:", "RESTIC_PASSWORD": "secret"}
        # rclone's retries take real time, and meet the same rejection.
        self._environment |= {"RCLONE_RETRIES": "1", "RCLONE_LOW_LEVEL_RETRIES": "1"}
        self._add_remote("DRIVE")
        self._add_remote("RESTIC", folder="/restic", for_backups=True)
        self._add_remote("EVERYTHING", for_backups=True)
        (folder / "home/Documents").mkdir(parents=True)

    def _add_remote(self, name: str, **key_options: object) -> None:
        dav = DavClient(self.ada, **key_options)
        remote = {"TYPE": "webdav", "URL": dav.address, "VENDOR": "owncloud", "BEARER_TOKEN": dav.key}
        self._environment |= {f"RCLONE_CONFIG_{name}_{setting}": value for setting, value in remote.items()}

    def run(self, *command: str) -> str:
        return run(self.folder, *command, **self._environment)

    def set_quota(self, quota_bytes: int) -> None:
        request = pb.SetQuotaRequest(admin_key=self.admin_key, user=EMAIL, quota_bytes=quota_bytes)
        self.cluster.admin.SetQuota(request, timeout=CALL_S)

    def get_time(self) -> str:
        """Return the server's current time."""
        file_id = self.ada.upload("clock", b"").file_id
        created_at = self.ada.metadata(file_id).file.created_at
        self.ada.delete(file_id, permanent=True)
        return created_at

    def work_for_a_day(self, edited: list[str], size_bytes: int = DOCUMENT_BYTES) -> None:
        self.night += 1
        self.cluster.pass_time(DAY_S)
        self.cluster.advance_to_heartbeat()
        self.cluster.run_round("old trash", "garbage collection")
        self.ada = self.cluster.login(EMAIL)
        (self.folder / "home/database").write_bytes(self._rng.randbytes(DATABASE_BYTES))
        for name in edited:
            path = self.folder / "home/Documents" / name
            path.write_bytes(self._rng.randbytes(size_bytes))
            os.utime(path, (1_500_000_000 + self.night * DAY_S,) * 2)

    def sync(self) -> None:
        self.run("rclone", "sync", "home/Documents", "drive:Documents")
        self.synced = read_files(self.folder / "home/Documents")

    def back_up(self) -> None:
        output = self.run("restic", "backup", "home")
        (snapshot_id,) = re.findall(r"snapshot (\w+) saved", output)
        self.snapshots[snapshot_id] = read_files(self.folder / "home")

    def prune(self) -> None:
        self.run("restic", "forget", f"--keep-last={KEPT_SNAPSHOTS}", "--prune", "--max-unused=0")
        self.snapshots = dict(list(self.snapshots.items())[-KEPT_SNAPSHOTS:])

    def run_until(self, night: int) -> None:
        while self.night < night:
            self.work_for_a_day(edited=[DOCUMENTS[self.night % len(DOCUMENTS)]])
            self.sync()
            self.back_up()
            if self.night % PRUNE_EVERY_NIGHTS == 0:
                self.prune()

    def check_documents(self) -> None:
        self.run("rclone", "copy", "drive:Documents", "restored")
        assert self._take_restored("") == self.synced

    def check_snapshots(self) -> None:
        self.run("restic", "check", "--read-data", "--no-cache")
        listed = json.loads(self.run("restic", "snapshots", "--json", "--no-cache").splitlines()[0])
        assert [snapshot["short_id"] for snapshot in listed] == list(self.snapshots)
        for snapshot_id, files in self.snapshots.items():
            self.run("restic", "restore", snapshot_id, "--target=restored", "--no-cache")
            assert self._take_restored("home") == files

    def _take_restored(self, subfolder: str) -> Files:
        files = read_files(self.folder / "restored" / subfolder)
        shutil.rmtree(self.folder / "restored")
        return files


def fill_drive(office: Office) -> None:
    """For one night, there's no room for the edited documents, or for a video that exceeds restic's allowance."""
    office.work_for_a_day(edited=DOCUMENTS, size_bytes=10 * DOCUMENT_BYTES)
    office.set_quota(office.ada.storage().used_bytes + 1000)
    with pytest.raises(AssertionError, match="quota_exceeded"):
        office.sync()
    video = office.folder / "home/video"
    video.write_bytes(random.Random(1).randbytes(TOTAL_BYTES))
    with pytest.raises(AssertionError, match="quota_exceeded"):
        office.back_up()
    video.unlink()
    office.check_documents()
    office.set_quota(QUOTA_BYTES)


def lose_nodes(office: Office) -> None:
    """One node dies for good. Before it's replaced, another is off for a night, so nothing can be uploaded."""
    cluster = office.cluster
    cluster.kill("node1")
    shutil.rmtree(cluster.node_folder("node1"))
    office.run_until(office.night + 3)
    cluster.kill("node2")
    office.work_for_a_day(edited=DOCUMENTS)
    with pytest.raises(AssertionError, match="503"):
        office.sync()
    cluster.start_nodes("node2", "node4")
    office.check_documents()


def mistype_sync(office: Office) -> None:
    """A backup key for the whole drive syncs the wrong folder over the documents, and Ada notices two days later."""
    (office.folder / "wrong").mkdir()
    (office.folder / "wrong" / DOCUMENTS[0]).write_text("something else")
    since = office.get_time()
    office.run("rclone", "sync", "wrong", "everything:Documents")
    for _ in range(2):
        office.work_for_a_day(edited=[])
    request = pb.RestoreSinceRequest(session_token=office.ada.token, since=since, kept_only=True)
    assert office.cluster.history.RestoreSince(request, timeout=CALL_S).restored == len(DOCUMENTS)
    office.check_documents()


def rewind_after_prune(office: Office) -> None:
    """Ada rewinds the whole drive by four days, during which restic has pruned its repository."""
    moment, documents, snapshot_ids = office.get_time(), office.synced, set(office.snapshots)
    office.run_until(office.night + PRUNE_EVERY_NIGHTS + 1)
    assert snapshot_ids - office.snapshots.keys()
    request = pb.RewindRequest(session_token=office.ada.token, moment=moment)
    while not (response := office.cluster.history.Rewind(request, timeout=CALL_S)).is_finished:
        request.rewind_id = response.rewind_id
    assert response.left == 0
    office.synced = documents
    office.check_documents()
    office.check_snapshots()


@pytest.mark.timeout(1800)  # restic retries each rejected upload for about a minute
def test_month_of_rclone_and_restic_loses_no_file_or_snapshot(production: LocalCluster, tmp_path: Path) -> None:
    office = Office(production, tmp_path / "office")
    office.run("restic", "init")
    office.run_until(6)
    file_ids = [office.ada.resolve(f"/Documents/{name}").file.file_id for name in DOCUMENTS]
    link = office.ada.link(file_ids[0])

    fill_drive(office)
    office.run_until(10)
    lose_nodes(office)
    office.run_until(17)
    mistype_sync(office)
    office.run_until(21)
    rewind_after_prune(office)
    office.run_until(NIGHTS)

    office.check_documents()
    office.check_snapshots()
    assert [office.ada.resolve(f"/Documents/{name}").file.file_id for name in DOCUMENTS] == file_ids
    assert [item.link_id for item in office.ada.links()] == [link.link_id]
