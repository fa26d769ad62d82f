"""Test that if a computer overwrites a nearly full drive, the owner is notified and a rewind syncs back to it."""

from __future__ import annotations

from datetime import UTC, datetime
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.file_transfers import limit_quota, new_user
from support.clients.sync_folder import SyncFolder, each_app
from support.clusters.settings import UNHURRIED
from support.processes.program import free_port

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from support.clusters.cluster import LocalCluster

pytestmark = pytest.mark.slow

# The sizes decrease because, once an upload is rejected, the app only tries smaller files.
ORIGINAL_FILES = {f"{number:02}.txt": b"g" * (1000 - number) for number in range(30)}


@each_app
def test_mass_overwrite_stopped_by_quota_is_reported_and_can_be_rewound(
    make_cluster: Callable[..., LocalCluster], tmp_path: Path, app: str
) -> None:
    cluster = make_cluster(nodes=1, web_port=free_port(), **UNHURRIED)
    user = new_user(cluster)
    computer = SyncFolder(user, tmp_path, app)
    for name, content in ORIGINAL_FILES.items():
        computer.write(name, content)
    computer.sync()
    limit_quota(user, 34_000)
    moment = datetime.now(UTC).isoformat()
    for name, content in ORIGINAL_FILES.items():
        computer.write(name, content.upper())
    assert not computer.try_sync()
    cluster.change("UPDATE job SET due_at = 0 WHERE kind = 'mass_change'")
    cluster.run_round("rewinds")
    (report,) = user.storage().mass_deletions
    assert not computer.try_sync()
    assert cluster.rows("SELECT COUNT(*) FROM version WHERE number = 1") == [(len(ORIGINAL_FILES),)]
    untouched = {
        name
        for name, content in ORIGINAL_FILES.items()
        if user.download(user.resolve(f"/{name}").file.file_id) == content
    }
    assert len(ORIGINAL_FILES) - len(untouched) == report.overwritten
    cluster.history.Rewind(pb.RewindRequest(session_token=user.token, moment=moment))
    computer.try_sync()
    assert all(computer.files()[name] == ORIGINAL_FILES[name] for name in ORIGINAL_FILES.keys() - untouched)
