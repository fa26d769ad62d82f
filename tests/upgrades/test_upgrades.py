"""Tests that the current version opens the data left by every earlier version without losing any of it."""

from __future__ import annotations

import hashlib
from dataclasses import replace
from typing import TYPE_CHECKING, Any

import pytest

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin
from support.clients.grpc_user import CALL_S, rejected
from support.clusters.settings import IDLE
from support.releases.earlier_releases import ARCHIVED_STEPS, STEPS
from upgrades.saved_archives import ENGINES, HERE, LAST_RELEASE, SCHEMA_0_10_0, archive_path, unpack

if TYPE_CHECKING:
    from collections.abc import Callable

    from support.clients.grpc_user import GrpcUser
    from support.clusters.cluster import LocalCluster

pytestmark = pytest.mark.slow

LONG_RETENTION = {"drive_trash_days": 36_000, "drive_upload_days": 36_000, "upkeep_event_days": 36_000}
# The oldest archive goes through every migration. Most of the others are only opened in long (`soak`) test runs,
# because copying them from SQLite to PostgreSQL also tests their migrations.
SHORT_RUN = (
    {(ARCHIVED_STEPS[0], engine) for engine in ENGINES}
    | {(ARCHIVED_STEPS[-1], engine) for engine in ENGINES}
    | {(ARCHIVED_STEPS[3], "sqlite")}
)
ARCHIVES = [
    pytest.param(step, engine, marks=[] if (step, engine) in SHORT_RUN else [pytest.mark.soak])
    for engine in ENGINES
    for step in ARCHIVED_STEPS
]


def test_every_released_schema_has_archive_for_both_engines() -> None:
    # The schemas between later releases never shipped.
    released = [step for step in STEPS if step <= SCHEMA_0_10_0 or step == LAST_RELEASE]
    missing = [archive_path(step, engine).name for step in released for engine in ENGINES]
    missing = [name for name in missing if not (HERE / name).exists()]
    assert not missing, f"make them by tests/upgrades/make.py: {missing}"


@pytest.mark.sample
@pytest.mark.parametrize(("step", "engine"), ARCHIVES)
def test_upgrade_preserves_all_data_from_earlier_version(
    step: str, engine: str, make_cluster: Callable[..., LocalCluster], request: pytest.FixtureRequest
) -> None:
    database = request.getfixturevalue("postgres_database") if engine == "postgres" else None
    cluster = make_cluster(start=False, nodes=0, database=database, **{**IDLE, **LONG_RETENTION})
    expected = unpack(step, engine, cluster.folder, database)
    assert _applied_steps(cluster) == STEPS[: STEPS.index(step) + 1]
    cluster.start_gateway()
    assert _applied_steps(cluster) == STEPS
    for node in ("node1", "node2"):
        cluster.start_node(node, ready=False)
    for node in ("node1", "node2"):  # the archived rows already list both as online, on their old ports
        out = cluster.node(node).out
        cluster.wait(lambda out=out: "joined the gateway" in out.read_text(), what=f"{node} taken in")

    alice, bob = (cluster.login(email) for email in expected["people"])
    for path, digest in expected["files"].items():
        assert hashlib.sha256(_download(alice, path)).hexdigest() == digest, path
    search = pb.SearchFilesRequest(session_token=alice.token, name="CAFE")
    assert [match.file.filename for match in cluster.files.SearchFiles(search, timeout=CALL_S).found] == [
        path.rpartition("/")[2] for path in expected["files"] if "caf" in path
    ]
    trash = cluster.history.ListTrash(pb.ListTrashRequest(session_token=alice.token), timeout=CALL_S)
    assert [entry.name for entry in trash.entries] == expected["trash"]
    notes = pb.ListVersionsRequest(session_token=alice.token, file_id=alice.resolve("/notes.txt").file.file_id)
    assert [version.file_size for version in cluster.history.ListVersions(notes).versions] == [700, 500]
    assert alice.resolve("/letter.txt").file.attributes == pb.FileAttributes(**expected.get("attributes", {}))
    space = alice.storage()
    assert (space.used_bytes, space.allocated_bytes) == (expected["used_bytes"], expected["quota_bytes"])
    _check_sharing(alice, bob, expected, step)
    _check_payments(cluster, alice, expected)
    _check_accounts(cluster, expected)
    assert alice.upload("new.txt", b"today").success
    assert _download(alice, "/new.txt") == b"today"
    admin(cluster, "check")  # fails if the metadata and the nodes disagree


def _check_sharing(alice: GrpcUser, bob: GrpcUser, expected: dict[str, Any], step: str) -> None:
    if "shared" in expected:
        assert [(share.filename, share.share_name) for share in bob.shared_with_me()] == [(expected["shared"],) * 2]
        # Since schema 0018, a share from an unknown user has to be accepted first. Older shares count as accepted.
        assert bob.shared_with_me()[0].is_waiting == (step >= "0018")
        assert len(alice.shares()) == 2
    links = alice.cluster.sharing.ListLinks(pb.ListLinksRequest(session_token=alice.token), timeout=CALL_S).links
    assert [link.link_id for link in links] == expected.get("links", [])
    if "access_key" in expected:
        assert replace(alice, token=expected["access_key"]).names() == ["café \U0001f40d.bin"]
    if "unfinished" in expected:
        response = alice.cluster.uploads.ListUploads(pb.ListUploadsRequest(session_token=alice.token), timeout=CALL_S)
        (upload,) = response.uploads
        assert (upload.filename, upload.stored_bytes) == (expected["unfinished"], 1000)


def _check_payments(cluster: LocalCluster, alice: GrpcUser, expected: dict[str, Any]) -> None:
    request = pb.GetPaymentHistoryRequest(session_token=alice.token)
    payments = cluster.payments.GetPaymentHistory(request, timeout=CALL_S).payments
    assert [payment.status for payment in payments] == expected.get("payments", [])


def _check_accounts(cluster: LocalCluster, expected: dict[str, Any]) -> None:
    if "closed" in expected:
        assert cluster.rows(f"SELECT closes_at IS NOT NULL FROM account WHERE email = '{expected['closed']}'") == [(1,)]
    if "disabled" in expected:
        with rejected("PERMISSION_DENIED", "account_disabled"):
            cluster.login(expected["disabled"])
    if "further_key" in expected:
        request = pb.SystemStatusRequest(admin_key=expected["further_key"])
        assert cluster.admin.GetSystemStatus(request, timeout=CALL_S).success


def _download(who: GrpcUser, path: str) -> bytes:
    return who.download(who.resolve(path).file.file_id)


def _applied_steps(cluster: LocalCluster) -> list[str]:
    return [name for (name,) in cluster.rows("SELECT name FROM schema_step ORDER BY name")]
