"""Test that if a computer overwrites a nearly full drive, the owner is notified and a rewind syncs back to it."""

from __future__ import annotations

from datetime import UTC, datetime
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.file_transfers import limit_quota, someone
from support.clients.sync_folder import SyncFolder, each_app
from support.program import free_port
from support.settings import UNHURRIED

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from support.cluster import Cluster

pytestmark = pytest.mark.slow

# The sizes decrease because, once an upload is rejected, the app only tries smaller files.
GOOD = {f"{number:02}.txt": b"g" * (1000 - number) for number in range(30)}


@each_app
def test_overwriting_that_a_full_drive_stops_is_reported_and_rewound(
    make_cluster: Callable[..., Cluster], tmp_path: Path, app: str
) -> None:
    cluster = make_cluster(nodes=1, web_port=free_port(), **UNHURRIED)
    user = someone(cluster)
    here = SyncFolder(user, tmp_path, app)
    for name, content in GOOD.items():
        here.write(name, content)
    here.sync()
    limit_quota(user, 34_000)
    moment = datetime.now(UTC).isoformat()
    for name, content in GOOD.items():
        here.write(name, content.upper())
    assert not here.try_sync()
    cluster.change("UPDATE job SET due_at = 0 WHERE kind = 'mass_change'")
    cluster.run_round("rewinds")
    (report,) = user.storage().mass_deletions
    assert not here.try_sync()
    assert cluster.rows("SELECT COUNT(*) FROM version WHERE number = 1") == [(len(GOOD),)]
    untouched = {
        name for name, content in GOOD.items() if user.download(user.resolve(f"/{name}").file.file_id) == content
    }
    assert len(GOOD) - len(untouched) == report.overwritten
    cluster.history.Rewind(pb.RewindRequest(session_token=user.token, moment=moment))
    here.try_sync()
    assert all(here.files()[name] == GOOD[name] for name in GOOD.keys() - untouched)
