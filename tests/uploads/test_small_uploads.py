"""Tests for batch uploads of small files. Each file is stored or rejected just as if it were uploaded alone."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from typing import TYPE_CHECKING

import grpc
import pytest

from cloudgrpc.common.network import rpc
from cloudgrpc.gateway.actions.transfers.small_uploads import MAX_CONCURRENT_BATCHES_PER_ACCOUNT
from cloudgrpc.pb import cloud_storage_pb2 as pb
from cloudgrpc.pb.cloud_storage_pb2_grpc import FileServiceStub
from support.clients.file_transfers import (
    assert_nothing_stored,
    content,
    count_versions,
    digest,
    gateway_proxy,
    limit_quota,
    new_user,
)
from support.clients.grpc_user import CALL_S, GrpcUser, rejected, small_file
from support.clusters.settings import IDLE

if TYPE_CHECKING:
    from collections.abc import Callable

    from support.clusters.cluster import LocalCluster

pytestmark = pytest.mark.slow

UNKNOWN_FOLDER_ID = "f" * 32


def error_codes(outcomes: list[pb.UploadOutcome]) -> list[str]:
    return [outcome.error_code for outcome in outcomes]


def test_batch_stores_each_file_like_single_upload(anna: GrpcUser) -> None:
    folder = anna.mkdir("folder")
    contents = {"empty": b"", "one": b"1", "page": content(4096), "most": content(rpc.SMALL_FILE_BYTES)}
    files = [small_file(name, data, folder=folder, mime_type="text/plain") for name, data in contents.items()]
    outcomes = anna.upload_small(*files)
    assert error_codes(outcomes) == [""] * 4
    for (name, data), outcome in zip(contents.items(), outcomes, strict=True):
        assert (outcome.checksum, outcome.version, outcome.chunks_stored) == (digest(data), 1, int(bool(data)))
        assert anna.download(outcome.file_id) == data
        file = anna.metadata(outcome.file_id).file
        assert (file.filename, file.mime_type, file.parent_folder_id) == (name, "text/plain", folder)
        for chunk_id in anna.cluster.chunks_of(outcome.file_id):
            assert len(anna.cluster.holders(chunk_id)) == 2, "on its quorum of nodes"
    assert anna.cluster.used_bytes(anna.email) == (sum(map(len, contents.values())), 0)
    assert [entry.event_type for entry in anna.history()].count("file.uploaded") == 4


def test_rejected_file_does_not_affect_rest_of_batch(anna: GrpcUser) -> None:
    other = new_user(anna.cluster)
    foreign = other.mkdir("foreign")
    anna.mkdir("taken")
    outcomes = anna.upload_small(
        small_file("a", b"a"),
        small_file("x/y", b"x"),
        small_file("nowhere", b"x", folder=UNKNOWN_FOLDER_ID),
        small_file("foreign", b"x", folder=foreign),
        small_file("no id", b"x", folder="../../x"),
        small_file("taken", b"x"),
        small_file("cut", b"x", size=2),
        small_file("more", b"xx", size=1),
        small_file("large", bytes(rpc.SMALL_FILE_BYTES + 1)),
        small_file("moved", b"x", expected_version=7),
        small_file("b", b"b"),
    )
    assert error_codes(outcomes) == [
        "",
        "invalid_field",
        *["not_found"] * 3,
        "name_taken",
        *["upload_size_wrong"] * 2,
        "invalid_field",
        "version_moved",
        "",
    ]
    assert [outcome.status for outcome in outcomes[1:4]] == ["INVALID_ARGUMENT", "NOT_FOUND", "NOT_FOUND"]
    assert outcomes[3].message.replace(foreign, UNKNOWN_FOLDER_ID) == outcomes[2].message, (
        "what is not yours does not exist"
    )
    assert "filename" in outcomes[1].message
    assert not any(outcome.file_id for outcome in outcomes[1:-1])
    assert anna.names() == ["a", "b"]
    assert other.names(foreign) == []
    assert anna.cluster.used_bytes(anna.email) == (2, 0)
    assert anna.cluster.used_bytes(other.email) == (0, 0)


def test_batch_errors_match_those_of_single_upload(user: GrpcUser) -> None:
    limit_quota(user, 10)
    for name, data, folder in (("x/y", b"x", ""), ("a", b"x", UNKNOWN_FOLDER_ID), ("a", b"x" * 11, "")):
        (outcome,) = user.upload_small(small_file(name, data, folder=folder))
        with rejected(outcome.status, outcome.error_code) as errors:
            user.upload(name, data, folder=folder)
        assert str(errors[0]) == outcome.message


def test_batch_enforces_quota_to_the_byte(anna: GrpcUser) -> None:
    limit_quota(anna, 25)
    outcomes = anna.upload_small(
        *(small_file(f"{number}", bytes(10)) for number in range(4)), small_file("5", bytes(5))
    )
    assert error_codes(outcomes) == ["", "", "quota_exceeded", "quota_exceeded", ""]
    assert anna.cluster.used_bytes(anna.email) == (25, 0)


@pytest.mark.parametrize(
    "files",
    [
        [],
        [small_file(f"{number}", b"x") for number in range(rpc.BATCH_FILES + 1)],
        [small_file(f"{number}", bytes(rpc.SMALL_FILE_BYTES)) for number in range(8)] + [small_file("9", b"x")],
        [small_file("a", b"x", request_id="same"), small_file("b", b"x", request_id="same")],
    ],
    ids=["none", "too many", "too many bytes", "a request_id twice"],
)
def test_invalid_batch_stores_nothing(user: GrpcUser, files: list[pb.SmallFile]) -> None:
    with assert_nothing_stored(user), rejected("INVALID_ARGUMENT", "invalid_field") as errors:
        user.upload_small(*files)
    assert str(errors[0]).startswith("files: ")


def test_batch_of_maximum_size_is_stored(user: GrpcUser) -> None:
    files = [small_file(f"{number}", content(rpc.BATCH_BYTES // 64)) for number in range(rpc.BATCH_FILES)]
    assert error_codes(user.upload_small(*files)) == [""] * rpc.BATCH_FILES


def test_batch_without_session_is_rejected(user: GrpcUser) -> None:
    nobody = GrpcUser(user.cluster, "", "", "no token")
    with rejected("UNAUTHENTICATED"):
        nobody.upload_small(small_file("a", b"x", session_token=user.token))


def test_batch_retry_returns_original_result_for_each_file(anna: GrpcUser) -> None:
    files = [small_file(name, b"12345", request_id=name) for name in ("a", "b")]
    first = anna.upload_small(*files)
    anna.upload("a", b"newer")
    again = anna.upload_small(*files, small_file("c", b"x", request_id="c"))
    assert again[:2] == first
    assert again[2].version == 1
    assert anna.upload("b", b"12345", request_id="b").file_id == first[1].file_id, "as with UploadFile"
    (other,) = anna.upload_small(small_file("other", b"12345", request_id="a"))
    assert other.error_code == "request_id_reused"
    assert (count_versions(anna, "a"), count_versions(anna, "b")) == (2, 1)


def test_batch_retry_after_lost_response_stores_each_file_once(anna: GrpcUser) -> None:
    files = [small_file(f"file{number}", b"12345", request_id=f"{number}") for number in range(10)]
    with (
        gateway_proxy(anna.cluster) as proxy,
        closing(grpc.insecure_channel(proxy.address, options=rpc.CHANNEL_OPTIONS)) as channel,
    ):
        grpc.channel_ready_future(channel).result(CALL_S)
        proxy.swallows_replies = True
        request = pb.UploadFilesRequest(session_token=anna.token, files=files)
        call = FileServiceStub(channel).UploadFiles.future(request, timeout=CALL_S)
        anna.cluster.wait(lambda: len(anna.names()) == 10, what="the batch to be committed")
        assert not call.done()
        proxy.cut()
        with rejected("UNAVAILABLE"):
            call.result()
    outcomes = anna.upload_small(*files)
    assert [outcome.version for outcome in outcomes] == [1] * 10
    assert anna.cluster.used_bytes(anna.email) == (50, 0)


def test_same_name_twice_in_batch_creates_two_versions(user: GrpcUser) -> None:
    first, second = user.upload_small(small_file("a", b"old"), small_file("a", b"new"))
    assert (first.file_id, first.version, second.version) == (second.file_id, 1, 2)
    assert user.download(first.file_id) == b"new"


def test_batch_into_shared_folder_needs_edit_permission_and_charges_owner(anna: GrpcUser) -> None:
    owner = new_user(anna.cluster)
    shared, read_only = owner.mkdir("shared"), owner.mkdir("shown")
    owner.share(shared, anna.email, "write")
    owner.share(read_only, anna.email, "read")
    files = [small_file("a", b"12345", folder=folder) for folder in (shared, read_only, "")]
    assert error_codes(anna.upload_small(*files)) == ["", "read_only_share", ""]
    assert anna.cluster.used_bytes(owner.email) == (5, 0)
    assert anna.cluster.used_bytes(anna.email) == (5, 0)


# Node failures


def test_batch_fails_over_from_dead_or_hung_nodes(make_cluster: Callable[..., LocalCluster]) -> None:
    cluster = make_cluster(nodes=4, upkeep_round_s=3600, cluster_offline_after_s=3600, cluster_node_timeout_s=4)
    user = new_user(cluster)
    cluster.kill("node1")
    cluster.pause("node2")
    files = [small_file(f"{number}", content(1000 + number)) for number in range(40)]
    outcomes = user.upload_small(*files)
    cluster.resume("node2")
    assert error_codes(outcomes) == [""] * 40
    for number, outcome in enumerate(outcomes):
        (chunk_id,) = cluster.chunks_of(outcome.file_id)
        assert {"node3", "node4"} <= set(cluster.holders(chunk_id))
        assert user.download(outcome.file_id) == content(1000 + number)


def test_batch_with_too_few_nodes_fails_each_file_and_stores_nothing(make_cluster: Callable[..., LocalCluster]) -> None:
    cluster = make_cluster(nodes=2, **IDLE)
    user = new_user(cluster)
    cluster.kill("node2")
    with assert_nothing_stored(user):
        outcomes = user.upload_small(*(small_file(f"{number}", b"x") for number in range(5)), small_file("empty", b""))
        assert {(outcome.error_code, outcome.status) for outcome in outcomes[:5]} == {("quorum_missed", "UNAVAILABLE")}
        user.delete(outcomes[5].file_id, permanent=True)  # an empty file has no chunks, so it didn't need a node
        cluster.change("DELETE FROM version WHERE size_bytes = 0")
        cluster.change("DELETE FROM entry WHERE purged_at IS NOT NULL")
    assert cluster.rows("SELECT * FROM upload WHERE state = 'open'") == []


def test_batch_stores_files_that_fit_when_nodes_fill_up(make_cluster: Callable[..., LocalCluster]) -> None:
    cluster = make_cluster(nodes=2, capacity_gb=0.0001, drive_new_account_mb=1, drive_overcommit=1000, **IDLE)
    user = new_user(cluster)
    outcomes = user.upload_small(*(small_file(f"{number}", content(10_000)) for number in range(20)))
    stored = [outcome for outcome in outcomes if not outcome.error_code]
    assert 1 <= len(stored) <= 10
    assert {outcome.error_code for outcome in outcomes} == {"", "pool_full"}
    assert cluster.used_bytes(user.email) == (10_000 * len(stored), 0)
    assert user.download(stored[0].file_id) == content(10_000)


def test_pending_batches_are_limited_per_account(make_cluster: Callable[..., LocalCluster]) -> None:
    """The gateway limits pending batches because their content is already in memory."""
    cluster = make_cluster(nodes=2, **IDLE)
    user, other = new_user(cluster), new_user(cluster)
    cluster.pause("node1", "node2")
    with ThreadPoolExecutor(MAX_CONCURRENT_BATCHES_PER_ACCOUNT + 8) as pool:
        calls = [
            pool.submit(user.upload_small, small_file(f"{number}", b"x"))
            for number in range(MAX_CONCURRENT_BATCHES_PER_ACCOUNT + 8)
        ]
        cluster.wait(lambda: sum(call.done() for call in calls) == 8, what="those that are too many to be refused")
        others = pool.submit(other.upload_small, small_file("a", b"x"))
        cluster.resume("node1", "node2")
        assert error_codes(others.result()) == [""]
    errors = [call.exception() for call in calls]
    assert sum(error is None for error in errors) == MAX_CONCURRENT_BATCHES_PER_ACCOUNT
    assert {error.code() for error in errors if isinstance(error, grpc.RpcError)} == {  # type: ignore[attr-defined]
        grpc.StatusCode.RESOURCE_EXHAUSTED
    }
