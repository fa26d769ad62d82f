"""Test nightly restic backups of a fixed-size data set, through rclone and WebDAV.

The tests replay restic_nights.txt, which `RECORD_RESTIC=1 python3 scripts/test.py -k record_restic`
regenerates. test_backup_month.py runs the real programs.
"""

from __future__ import annotations

import os
import random
import re
from pathlib import Path
from typing import TYPE_CHECKING

import pytest
import requests

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.dav_client import DavClient
from support.clients.file_transfers import limit_quota, new_user
from support.clients.grpc_user import CALL_S
from trash.test_retention import set_auto_free, trash_paths
from webdav.test_clients import run

if TYPE_CHECKING:
    from collections.abc import Callable

    from support.clients.grpc_user import GrpcUser
    from support.clusters.cluster import LocalCluster

pytestmark = pytest.mark.slow

RECORDING = Path(__file__).with_name("restic_nights.txt")
DATA_SET_BYTES = 200_000  # all the data changes every night, and two nights are kept
QUOTA_BYTES = 1_000_000
NIGHTS = 7


@pytest.fixture
def ada(idle_cluster: LocalCluster) -> GrpcUser:
    user = new_user(idle_cluster)
    limit_quota(user, QUOTA_BYTES)
    return user


def replay(dav: DavClient, on_full: Callable[[], None] | None = None) -> requests.Response | None:
    """Replay the recorded requests, and return the first error response, or None.

    If the drive is full and `on_full` is given, call it and retry the request once.
    """
    with requests.Session() as session:
        session.trust_env, session.auth = False, ("", dav.key)
        for verb, path, size in map(str.split, RECORDING.read_text().splitlines()):
            response = session.request(verb, dav.address + path, data=bytes(int(size)), timeout=CALL_S)
            if response.status_code == 507 and on_full:
                on_full()
                response = session.request(verb, dav.address + path, data=bytes(int(size)), timeout=CALL_S)
            if not response.ok and (verb, response.status_code) != ("MKCOL", 405):
                return response
    return None


def record(log: str) -> None:
    """Save the method, path and size of each write request in rclone's log."""
    changes = re.findall(r"DEBUG : (MKCOL|PUT|DELETE) /dav(\S+) HTTP/1.1\n((?:[\w-]+: .*\n)+)", log)
    lines = []
    for verb, path, headers in changes:
        size = re.search(r"Content-Length: (\d+)", headers)
        lines.append(f"{verb} {re.sub(r'(?<=[0-9a-f]{8})[0-9a-f]{56}', '', path)} {size[1] if size else 0}\n")
    # Drop unneeded MKCOLs: rclone recreates the parent folders of every file, and restic starts by creating 256
    # folders.
    RECORDING.write_text("".join(line for index, line in enumerate(lines) if _is_needed(line, lines, index)))


def _is_needed(line: str, lines: list[str], index: int) -> bool:
    verb, path, _ = line.split()
    return verb != "MKCOL" or (line not in lines[:index] and any(other.startswith(f"PUT {path}") for other in lines))


def test_restic_with_ordinary_key_gets_quota_error_mentioning_trash(ada: GrpcUser) -> None:
    response = replay(DavClient(ada, folder="/restic"))
    assert response is not None
    assert response.status_code == 507
    assert re.search(r"The trash is using \d{3}(\.\d)? KB", response.text)


def test_restic_with_backup_key_stays_within_quota(ada: GrpcUser) -> None:
    assert replay(DavClient(ada, folder="/restic", for_backups=True)) is None
    assert trash_paths(ada) == []


def test_restic_with_auto_free_stays_within_quota_after_owner_confirms_deletions(ada: GrpcUser) -> None:
    set_auto_free(ada)
    dav, confirmed = DavClient(ada, folder="/restic"), []

    def confirm() -> None:
        [(key_id,)] = ada.cluster.rows(f"SELECT key_id FROM access_key WHERE account_id = '{ada.user_id}'")
        request = pb.DismissMassChangeRequest(session_token=ada.token, key_id=key_id)
        confirmed.append(ada.cluster.history.DismissMassChange(request, timeout=CALL_S))

    assert replay(dav, on_full=confirm) is None
    assert len(confirmed) == 1
    assert QUOTA_BYTES - 1.1 * DATA_SET_BYTES < ada.storage().used_bytes <= QUOTA_BYTES


@pytest.mark.release
@pytest.mark.skipif(not os.environ.get("RECORD_RESTIC"), reason="only regenerates restic_nights.txt")
def test_record_restic_nights(ada: GrpcUser, tmp_path: Path) -> None:
    dav, log = DavClient(ada, folder="/restic", for_backups=True), tmp_path / "rclone.log"
    remote = {"TYPE": "webdav", "URL": dav.address, "VENDOR": "owncloud", "BEARER_TOKEN": dav.key}
    settings = {f"RCLONE_CONFIG_DRIVE_{name}": value for name, value in remote.items()}
    settings |= {"RESTIC_REPOSITORY": "rclone:drive:", "RESTIC_PASSWORD": "secret"}
    settings |= {"RCLONE_DUMP": "headers", "RCLONE_LOG_FILE": str(log)}
    run(tmp_path, "restic", "init", **settings)
    for night in range(NIGHTS):
        (tmp_path / "data").write_bytes(random.Random(night).randbytes(DATA_SET_BYTES))
        run(tmp_path, "restic", "backup", "data", **settings)
        run(tmp_path, "restic", "forget", "--keep-last=2", "--prune", **settings)
    record(log.read_text())
    assert "DELETE" in RECORDING.read_text()
