"""Test the standard gRPC health and reflection services on a gateway and on a node."""

from __future__ import annotations

import os
import queue
import signal
import threading
from contextlib import suppress
from typing import TYPE_CHECKING, Any

import grpc
import pytest
from grpc_health.v1 import health_pb2, health_pb2_grpc
from grpc_reflection.v1alpha.proto_reflection_descriptor_database import ProtoReflectionDescriptorDatabase

from cloudgrpc.pb import cloud_storage_pb2 as pb
from cloudgrpc.pb import cloud_storage_pb2_grpc as stubs
from support.clients.grpc_user import CALL_S
from support.processes.program import HOST

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from support.clusters.cluster import LocalCluster

OUR_SERVICES = {f"cloudstorage.{name}" for name in pb.DESCRIPTOR.services_by_name}
WRITE_SERVICES = {"cloudstorage.FileService", "cloudstorage.UploadService"}
STANDARD_SERVICES = {"grpc.health.v1.Health", "grpc.reflection.v1alpha.ServerReflection"}


@pytest.fixture(scope="module")
def cluster(make_shared_cluster: Callable[..., LocalCluster]) -> LocalCluster:
    return make_shared_cluster(nodes=2)


@pytest.fixture(scope="module")
def node(cluster: LocalCluster) -> Iterator[grpc.Channel]:
    with grpc.insecure_channel(f"{HOST}:{cluster.node_port('node1')}") as channel:
        yield channel


def check_health(channel: grpc.Channel, service: str = "") -> str:
    request = health_pb2.HealthCheckRequest(service=service)
    response = health_pb2_grpc.HealthStub(channel).Check(request, timeout=CALL_S)
    return str(health_pb2.HealthCheckResponse.ServingStatus.Name(response.status))


def wait_for(status: str, channel: grpc.Channel, services: set[str], cluster: LocalCluster) -> None:
    """Wait until all the given services report `status`, since they change one at a time."""
    cluster.wait(
        lambda: {check_health(channel, service) for service in services} == {status}, what=f"{services} {status}"
    )


def test_all_services_report_serving_when_healthy(cluster: LocalCluster) -> None:
    wait_for("SERVING", cluster.channel, {"", *OUR_SERVICES}, cluster)


def test_health_check_of_unknown_service_is_not_found(cluster: LocalCluster) -> None:
    with pytest.raises(grpc.RpcError) as error:
        check_health(cluster.channel, "cloudstorage.NoService")
    assert error.value.code() is grpc.StatusCode.NOT_FOUND


def test_node_reports_serving_after_joining(node: grpc.Channel, cluster: LocalCluster) -> None:
    wait_for("SERVING", node, {"", "cloudstorage.NodeService"}, cluster)


def test_reflection_lists_every_service_and_message(cluster: LocalCluster, node: grpc.Channel) -> None:
    reflection = ProtoReflectionDescriptorDatabase(cluster.channel)
    assert set(reflection.get_services()) == OUR_SERVICES | STANDARD_SERVICES
    file = reflection.FindFileContainingSymbol("cloudstorage.FileService")
    assert {message.name for message in file.message_type} == set(pb.DESCRIPTOR.message_types_by_name)
    assert (
        set(ProtoReflectionDescriptorDatabase(node).get_services()) == {"cloudstorage.NodeService"} | STANDARD_SERVICES
    )


def test_node_rpcs_require_authentication_unlike_health_and_reflection(
    cluster: LocalCluster, node: grpc.Channel
) -> None:
    for channel in (cluster.channel, node):
        for call, request in (("Heartbeat", pb.HeartbeatRequest()), ("ListChunks", pb.ListChunksRequest())):
            with pytest.raises(grpc.RpcError) as error:
                getattr(stubs.NodeServiceStub(channel), call)(request, timeout=CALL_S)
            assert error.value.code() is grpc.StatusCode.UNAUTHENTICATED


def test_reflection_rejects_malformed_messages(cluster: LocalCluster) -> None:
    reflection_rpc: Any = cluster.channel.stream_stream(
        "/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo"
    )
    for sent in ([b"\xff\xff"], [b"\x0a\x00", b"\x3a\x05"]):
        with pytest.raises(grpc.RpcError) as error:
            list(reflection_rpc(iter(sent), timeout=CALL_S))
        assert error.value.code() is grpc.StatusCode.INVALID_ARGUMENT


def test_health_watch_reports_loss_of_write_quorum_immediately(cluster: LocalCluster) -> None:
    wait_for("SERVING", cluster.channel, {"", *OUR_SERVICES}, cluster)
    seen: queue.Queue[str] = queue.Queue()
    names = health_pb2.HealthCheckResponse.ServingStatus
    stream = health_pb2_grpc.HealthStub(cluster.channel).Watch(health_pb2.HealthCheckRequest(service=""))

    def watch() -> None:
        with suppress(grpc.RpcError):
            for told in stream:
                seen.put(names.Name(told.status))

    def told(status: str) -> None:
        while seen.get(timeout=CALL_S) != status:
            pass

    watcher = threading.Thread(target=watch, daemon=True)
    watcher.start()
    told("SERVING")
    cluster.take_offline("node2")
    told("NOT_SERVING")
    wait_for("NOT_SERVING", cluster.channel, WRITE_SERVICES, cluster)
    wait_for("SERVING", cluster.channel, OUR_SERVICES - WRITE_SERVICES, cluster)
    cluster.start_node("node2")
    told("SERVING")
    stream.cancel()
    watcher.join()


def test_gateway_reports_not_serving_before_shutdown(cluster: LocalCluster) -> None:
    """A client watching the health service is notified before the gateway closes its connections."""
    wait_for("SERVING", cluster.channel, {""}, cluster)
    stream = health_pb2_grpc.HealthStub(cluster.channel).Watch(health_pb2.HealthCheckRequest(service=""))
    assert next(stream).status == health_pb2.HealthCheckResponse.SERVING
    os.kill(cluster.gateway.pid, signal.SIGTERM)
    assert next(stream).status == health_pb2.HealthCheckResponse.NOT_SERVING
    assert cluster.gateway.wait() == 0
