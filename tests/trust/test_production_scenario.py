"""Scenario with production defaults: nodes join with a join code and communicate over TLS."""

from contextlib import closing

import grpc
import pytest

from cloudgrpc.pb import cloud_storage_pb2 as pb
from cloudgrpc.pb.cloud_storage_pb2_grpc import FileServiceStub
from support.clients.grpc_user import CALL_S
from support.clusters.tls_cluster import TlsCluster

pytestmark = pytest.mark.story


def test_nodes_join_by_code_and_plaintext_client_is_rejected(tmp_path):
    with closing(TlsCluster(tmp_path / "cluster", nodes=2, production=True, web_port=0)) as cluster:
        cluster.start()
        alice = cluster.enroll("alice@example.org")
        assert alice.download(alice.upload("notes.txt", b"notes").file_id) == b"notes"
        request = pb.ListFilesRequest(session_token=alice.token)
        with grpc.insecure_channel(cluster.address) as plain, pytest.raises(grpc.RpcError) as failure:
            FileServiceStub(plain).ListFiles(request, timeout=CALL_S)
        assert failure.value.code() == grpc.StatusCode.UNAVAILABLE
