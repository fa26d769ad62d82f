"""Test the admin RPCs that report on the cluster, nodes and users and that disable accounts, against a real gateway."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import grpc
import pytest

from cloudgrpc import __version__
from cloudgrpc.common.network import rpc
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.every_rpc import admin_key
from support.clients.grpc_user import CALL_S, upload_messages

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from support.clients.grpc_user import GrpcUser
    from support.clusters.cluster import LocalCluster

GB = 1 << 30


@pytest.fixture(scope="module")
def cluster(make_shared_cluster: Callable[..., LocalCluster]) -> LocalCluster:
    return make_shared_cluster(nodes=2, capacity_gb=100, node_zone="hall")


@pytest.fixture
def alice(cluster: LocalCluster, request: pytest.FixtureRequest) -> GrpcUser:
    return cluster.enroll(f"alice-{abs(hash(request.node.name))}@example.org", "Alice Person")


def call_admin(cluster: LocalCluster, method: str, request: Any) -> Any:
    request.admin_key = admin_key(cluster)
    return getattr(cluster.admin, method)(request, timeout=CALL_S)


def get_status(cluster: LocalCluster) -> pb.SystemStatusResponse:
    response: pb.SystemStatusResponse = call_admin(cluster, "GetSystemStatus", pb.SystemStatusRequest())
    return response


def list_nodes(cluster: LocalCluster) -> list[pb.NodeInfo]:
    return list(call_admin(cluster, "ListAllNodes", pb.ListNodesRequest()).nodes)


def get_user_info(cluster: LocalCluster, person: GrpcUser) -> pb.UserInfo:
    response: pb.UserInfo = call_admin(cluster, "GetUserDetails", pb.UserDetailsRequest(user_id=person.user_id)).user
    return response


def set_quota(cluster: LocalCluster, person: GrpcUser, quota: int, expected: int | None = None) -> pb.SetQuotaResponse:
    request = pb.SetQuotaRequest(user=person.email, quota_bytes=quota, expected_bytes=expected)
    response: pb.SetQuotaResponse = call_admin(cluster, "SetQuota", request)
    return response


def set_disabled(cluster: LocalCluster, person: GrpcUser, reason: str = "", *, disabled: bool = True) -> pb.UserInfo:
    request = pb.SetUserDisabledRequest(user=person.email, disabled=disabled, reason=reason)
    response: pb.UserInfo = call_admin(cluster, "SetUserDisabled", request).user
    return response


def status_and_code(error: pytest.ExceptionInfo[grpc.RpcError]) -> tuple[str, str]:
    """Return the gRPC status and the error code."""
    failure: Any = error.value
    return failure.code().name, dict(failure.trailing_metadata())[rpc.ERROR_KEY]


def test_the_status_reports_the_totals_of_the_cluster(cluster: LocalCluster, alice: GrpcUser) -> None:
    alice.upload("a", b"x" * 1000)
    alice.begin("resting", 5)
    cluster.wait(lambda: get_status(cluster).chunks.whole == 1, what="counted")
    events = "SELECT count(*) FROM event"
    cluster.wait(
        lambda: get_status(cluster).last_event_id == cluster.rows(events)[0][0] > 0, what="all events numbered"
    )
    response = get_status(cluster)
    assert response.version == __version__
    assert (response.total_nodes, response.online_nodes, response.can_write, response.mode) == (2, 2, True, "open")
    assert response.system_health == pytest.approx(1, abs=0.5)
    assert response.global_capacity_bytes == 200 * GB
    assert (response.total_users, response.sessions, response.global_allocated_bytes) == (1, 1, GB)
    assert (response.global_used_bytes, response.total_files, response.uploads) == (1000, 1, 1)
    assert (response.chunks.copies_wanted, response.chunks.write_quorum, response.chunks.copies_missing) == (2, 2, 0)
    assert response.chunks.repair_seconds_left == 0
    assert response.promisable_bytes == 200 * GB // 2 * 4  # two replicas per chunk, overcommit factor of four
    assert response.started_at < response.asked_at


def test_status_reports_current_and_recent_transfer_speeds(cluster: LocalCluster, alice: GrpcUser) -> None:
    def is_told() -> bool:
        """Transfer a file and return whether the upload and download speeds are both above 0.

        The test retries this in case the machine stalls for a moment.
        """
        alice.download(alice.upload("a", bytes(3 << 20)).file_id)
        response = get_status(cluster)
        return response.up_bytes_s > 0 and response.down_bytes_s > 0

    cluster.wait(is_told, what="the speed of now")
    cluster.wait(lambda: any(speed.down_bytes_s for speed in get_status(cluster).speeds), what="a span of five seconds")
    assert sum(speed.up_bytes_s * speed.span_s for speed in get_status(cluster).speeds) >= 3 << 20


def test_node_list_reports_health(cluster: LocalCluster) -> None:
    cluster.wait(lambda: all(0 < node.heartbeat_age_s < 1 for node in list_nodes(cluster)), what="heartbeats")
    response = list_nodes(cluster)
    assert [node.node_id for node in response] == ["node1", "node2"]
    for node in response:
        assert (node.status, node.zone, node.reason, node.collecting) == ("online", "hall", "", True)
        assert node.port == cluster.node_port(node.node_id)
        assert 0 < node.health_score <= 1
        assert node.storage_capacity == 100 * GB
    cluster.wait(lambda: all(node.latency_ms > 0 for node in list_nodes(cluster)), what="latencies are measured")


def test_user_list_supports_pagination_and_search(cluster: LocalCluster, alice: GrpcUser) -> None:
    bob = cluster.enroll("bob-of-the-list@example.org", "Bob Person")
    emails, token = list[str](), ""
    while True:
        page = call_admin(cluster, "ListAllUsers", pb.ListUsersRequest(page_size=1, page_token=token))
        emails += [user.email for user in page.users]
        token = page.next_page_token
        if not token:
            break
    all_users = call_admin(cluster, "ListAllUsers", pb.ListUsersRequest())
    assert emails == [user.email for user in all_users.users]
    assert emails[:2] == [bob.email, alice.email]
    searched = call_admin(cluster, "ListAllUsers", pb.ListUsersRequest(search="OF-THE-LIST"))
    assert [user.user_id for user in searched.users] == [bob.user_id]


@pytest.mark.parametrize(("size", "token"), [(-1, ""), (10_001, ""), (1, "nonsense")])
def test_invalid_page_size_or_token_is_rejected(cluster: LocalCluster, size: int, token: str) -> None:
    with pytest.raises(grpc.RpcError) as error:
        call_admin(cluster, "ListAllUsers", pb.ListUsersRequest(page_size=size, page_token=token))
    assert status_and_code(error) == ("INVALID_ARGUMENT", "invalid_field")


def test_user_details_report_files_usage_sessions_and_events(cluster: LocalCluster, alice: GrpcUser) -> None:
    folder = alice.mkdir("folder")
    file_id = alice.upload("a", b"one", folder=folder).file_id
    alice.upload("a", b"three", folder=folder)
    alice.delete(alice.upload("gone", b"1234567").file_id)
    response = call_admin(cluster, "GetUserDetails", pb.UserDetailsRequest(user_id=alice.email))
    assert (response.user.user_id, response.user.name, response.user.file_count) == (alice.user_id, "Alice Person", 1)
    assert [(file.file_id, file.version, file.file_size) for file in response.files] == [(file_id, 2, 5)]
    assert (response.trash_bytes, response.version_bytes, response.folder_count) == (7, 3, 1)
    assert response.user.storage_used == 15
    assert len(response.sessions) == 1
    assert response.events[0].event_type == "entry.trashed"
    assert response.events[0].by == alice.email


def test_user_details_for_unknown_user_is_not_found(cluster: LocalCluster) -> None:
    with pytest.raises(grpc.RpcError) as error:
        call_admin(cluster, "GetUserDetails", pb.UserDetailsRequest(user_id="nobody@example.org"))
    assert status_and_code(error) == ("NOT_FOUND", "user_unknown")


def test_set_quota_returns_new_totals_and_rejects_stale_update(cluster: LocalCluster, alice: GrpcUser) -> None:
    before = get_status(cluster).promised_bytes
    response = set_quota(cluster, alice, 3 * GB, expected=GB)
    assert response.user.storage_allocated == 3 * GB
    assert response.promised_bytes == before + 2 * GB
    assert response.promisable_bytes == get_status(cluster).promisable_bytes
    with pytest.raises(grpc.RpcError) as error:
        set_quota(cluster, alice, GB, expected=2 * GB)
    assert status_and_code(error) == ("ABORTED", "quota_moved")


def test_event_is_identical_in_user_details_and_event_stream(cluster: LocalCluster, alice: GrpcUser) -> None:
    set_quota(cluster, alice, 2 * GB)
    request = pb.StreamEventsRequest(
        admin_key=admin_key(cluster), after_id=0, types=["quota."], user=alice.user_id, stop_at_end=True
    )
    streamed = list(cluster.admin.StreamSystemEvents(request, timeout=CALL_S))
    details = call_admin(cluster, "GetUserDetails", pb.UserDetailsRequest(user_id=alice.email))
    assert streamed == [event for event in details.events if event.event_type == "quota.changed"]
    assert [event.by for event in streamed] == ["operator the gateway's own key"]


@pytest.mark.parametrize("quota", [-1, (1 << 50) + 1])
def test_invalid_quota_is_rejected_and_quota_is_unchanged(cluster: LocalCluster, alice: GrpcUser, quota: int) -> None:
    with pytest.raises(grpc.RpcError) as error:
        set_quota(cluster, alice, quota)
    assert status_and_code(error) == ("INVALID_ARGUMENT", "invalid_field")
    assert get_user_info(cluster, alice).storage_allocated == GB


def test_user_over_quota_can_still_download_and_delete(cluster: LocalCluster, alice: GrpcUser) -> None:
    file_id = alice.upload("a", b"0123456789").file_id
    set_quota(cluster, alice, 5)
    with pytest.raises(grpc.RpcError) as error:
        alice.upload("b", b"x")
    assert status_and_code(error) == ("RESOURCE_EXHAUSTED", "quota_exceeded")
    assert alice.download(file_id) == b"0123456789"
    alice.delete(file_id, permanent=True)
    assert alice.upload("b", b"x").file_id


def test_disabled_user_is_locked_out_until_enabled_again(cluster: LocalCluster, alice: GrpcUser) -> None:
    file_id = alice.upload("a", b"kept").file_id
    pending_upload = alice.begin("resting", 0)
    response = set_disabled(cluster, alice, "the bill is open")
    assert response.disabled_reason == "the bill is open"
    assert response.disabled_at
    assert response.sessions == 0
    with pytest.raises(grpc.RpcError) as error:
        alice.download(file_id)
    assert status_and_code(error) == ("UNAUTHENTICATED", "session_ended")
    with pytest.raises(grpc.RpcError) as error:
        cluster.uploads.FinishUpload(pb.FinishUploadRequest(session_token=alice.token, upload_id=pending_upload))
    assert status_and_code(error) == ("UNAUTHENTICATED", "session_ended")
    with pytest.raises(grpc.RpcError, match="disabled this account: the bill is open") as error:
        cluster.login(alice.email)
    assert status_and_code(error) == ("PERMISSION_DENIED", "account_disabled")
    with pytest.raises(grpc.RpcError) as error:
        cluster.enroll(alice.email)
    assert status_and_code(error) == ("PERMISSION_DENIED", "account_disabled")
    assert get_status(cluster).disabled_users == 1
    set_disabled(cluster, alice, disabled=False)
    assert cluster.login(alice.email).download(file_id) == b"kept"


def test_disabling_user_discards_upload_in_progress(cluster: LocalCluster, alice: GrpcUser) -> None:
    """Disable the account mid-upload, after the gateway has already accepted the stream."""
    messages = list(upload_messages(alice.token, "late", bytes(3 << 20)))

    def sent() -> Iterator[pb.UploadFileRequest]:
        yield from messages[:-1]
        cluster.wait(lambda: cluster.used_bytes(alice.email)[1] > 0, what="the upload has begun")
        set_disabled(cluster, alice, "now")
        yield messages[-1]

    with pytest.raises(grpc.RpcError, match="disabled this account: now") as error:
        cluster.files.UploadFile(sent(), timeout=CALL_S)
    assert status_and_code(error) == ("PERMISSION_DENIED", "account_disabled")
    assert cluster.used_bytes(alice.email) == (0, 0)
    set_disabled(cluster, alice, disabled=False)


@pytest.mark.parametrize("reason", ["x" * 201, "two\nlines"])
def test_too_long_or_multiline_disable_reason_is_rejected(cluster: LocalCluster, alice: GrpcUser, reason: str) -> None:
    with pytest.raises(grpc.RpcError) as error:
        set_disabled(cluster, alice, reason)
    assert status_and_code(error) == ("INVALID_ARGUMENT", "invalid_field")
    assert not get_user_info(cluster, alice).disabled_at


def test_status_reports_offline_node_and_missing_copies(cluster: LocalCluster, alice: GrpcUser) -> None:
    alice.upload("a", b"x" * 500)
    cluster.take_offline("node2")
    cluster.wait(lambda: not get_status(cluster).can_write, what="node2 known to be offline")
    cluster.wait(lambda: get_status(cluster).chunks.missing > 0, what="counted")
    response = get_status(cluster)
    assert (response.online_nodes, response.system_health) == (1, 0)
    assert response.chunks.whole == response.chunks.lost == 0
    assert response.chunks.copies_missing == response.total_chunks
    assert response.chunks.repair_seconds_left < 0  # negative because no node can store the missing replicas
    assert [line.partition(":")[0] for line in response.warnings[:2]] == ["Nothing can be stored", "node2 is offline."]
    offline = list_nodes(cluster)[1]
    assert (offline.status, offline.health_score) == ("offline", 0)
    assert offline.offline_since
    assert "offline" in offline.reason
