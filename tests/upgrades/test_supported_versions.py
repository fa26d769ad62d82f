"""Test this gateway and shell with the programs of the oldest supported release, and of the one before it."""

from __future__ import annotations

import json
import subprocess
import sys
from typing import TYPE_CHECKING

import pytest

from cloudgrpc import __version__
from cloudgrpc.client.session import Gateway, SessionStore, SignIn
from cloudgrpc.common.network import rpc
from cloudgrpc.core import version_check
from cloudgrpc.errors import Exit, NotOffered
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin, admin_args, admin_json, warning_codes
from support.clients.file_transfers import CHUNK, content
from support.clients.grpc_user import GrpcUser, rejected
from support.processes.program import ROOT
from support.releases.earlier_releases import check_out
from support.releases.executable import RELEASE_0_10_0, RELEASE_0_11_0

if TYPE_CHECKING:
    from pathlib import Path

    from support.clusters.cluster import LocalCluster

OLDEST_SUPPORTED = RELEASE_0_11_0
OUTDATED = RELEASE_0_10_0
# A client of 0.11.0 whose first request is a change probes the gateway with an invalid message.
CHANGE_FIRST = """
import sys
from cloudgrpc.client.session import Gateway
from cloudgrpc.pb import cloud_storage_pb2 as pb
with Gateway(sys.argv[1]) as gateway:
    gateway.call(gateway.files.CreateFolder, pb.CreateFolderRequest(session_token=sys.argv[2], folder_name="probed"))
"""
FILES = {"small": content(100), "large": content(CHUNK + 100)}


def run_release(release: Path, cluster: LocalCluster, *words: object) -> subprocess.CompletedProcess[str]:
    environment = cluster.environment() | {"PYTHONPATH": str(release)}
    command = [sys.executable, "-m", "cloudgrpc", *map(str, words)]
    return subprocess.run(command, cwd=release, env=environment, capture_output=True, text=True, check=False)


def sign_in(cluster: LocalCluster, user: GrpcUser) -> None:
    store = SessionStore(cluster.folder / "home" / ".config" / "cloudgrpc")
    store.remember(cluster.address, SignIn(user.email, user.token))


def start_nodes(cluster: LocalCluster, release: Path) -> None:
    cluster.checkout = release
    for node_id in ("node1", "node2"):
        cluster.start_node(node_id)
    cluster.checkout = ROOT


@pytest.mark.quick
@pytest.mark.parametrize(
    ("version", "is_outdated"),
    [("0.10.0", True), ("0.2.0", True), ("0.11.0", False), ("0.100.1", False), ("1.0.0rc1", False), ("x", False)],
)
def test_versions_are_compared_by_number(version: str, is_outdated: bool) -> None:
    assert version_check.is_outdated(version) is is_outdated


@pytest.mark.quick
def test_client_rejects_any_gateway_older_than_itself() -> None:
    for version in (__version__, "99.0.0"):
        version_check.check_gateway(version, "drive:1")
    for version in ("", "0.2.0", "0.10.99"):
        with pytest.raises(NotOffered, match=f"too old. It needs CloudGrpc {__version__} or later"):
            version_check.check_gateway(version, "drive:1")


@pytest.mark.slow
def test_oldest_supported_shell_admin_and_nodes_work_with_this_gateway(make_cluster, tmp_path: Path) -> None:
    release = check_out(OLDEST_SUPPORTED, tmp_path / "release")
    cluster = make_cluster(nodes=0)
    start_nodes(cluster, release)
    alice = cluster.enroll("alice@example.org")
    sign_in(cluster, alice)
    environment = cluster.environment() | {"PYTHONPATH": str(release)}
    subprocess.run(
        [sys.executable, "-c", CHANGE_FIRST, cluster.address, alice.token], cwd=release, env=environment, check=True
    )
    assert alice.resolve("/probed").folder.folder_id

    def run(*words: object) -> str:
        result = run_release(release, cluster, *words)
        assert result.returncode == Exit.OK, result.stderr
        return result.stdout

    (source := tmp_path / "source").mkdir()
    for name, data in FILES.items():
        (source / name).write_bytes(data)
    shell = ("shell", "--gateway", cluster.address)
    run(*shell, "upload", "-r", source, "/")
    run(*shell, "sync", "drive:/source", tmp_path / "copy")
    assert {path.name: path.read_bytes() for path in (tmp_path / "copy").iterdir()} == FILES
    assert "large" in run(*shell, "find", "/", "--words", "large")
    assert json.loads(run(*shell, "pay", "tiers", "--json"))["tiers"]
    assert "alice@example.org" in run(*admin_args(cluster, "--users"))
    run(*shell, "share", "bob@example.org", "/source")
    run(*shell, "unshare", "bob@example.org", "/source")
    assert not alice.shares()
    assert "node_outdated" not in warning_codes(cluster)


@pytest.mark.slow
def test_outdated_nodes_stay_readable_and_outdated_shell_is_told_to_upgrade(make_cluster, tmp_path: Path) -> None:
    release = check_out(OUTDATED, tmp_path / "release")
    cluster = make_cluster(nodes=0)
    start_nodes(cluster, release)
    alice = cluster.enroll("alice@example.org")
    for name, data in FILES.items():
        assert alice.download(alice.upload(name, data).file_id) == data
    status = admin_json(cluster, "--status")
    assert sum("older than 0.11.0" in warning for warning in status["warnings"]) == 2
    admin(cluster, "check")

    sign_in(cluster, alice)
    result = run_release(release, cluster, "shell", "--gateway", cluster.address, "mkdir", "/new")
    assert "Upgrade CloudGrpc on this computer to 0.11.0 or later" in result.stderr
    assert run_release(release, cluster, *admin_args(cluster, "--nodes")).returncode == Exit.OK

    request = pb.ListFilesRequest(session_token=alice.token)
    with rejected("PERMISSION_DENIED", "client_outdated"):
        cluster.files.ListFiles(request, metadata=((rpc.CLIENT_KEY, "shell 0.4.0 on laptop"),))
    assert not cluster.files.ListFiles(request, metadata=((rpc.CLIENT_KEY, "shell script 0.1.0"),)).folders


@pytest.mark.slow
def test_client_rejects_older_gateway_and_can_still_back_it_up(make_cluster, tmp_path: Path) -> None:
    cluster = make_cluster(nodes=1, start=False)
    cluster.checkout = check_out(OUTDATED, tmp_path / "release")
    alice = cluster.start().enroll("alice@example.org")
    calls = {
        "CreateFolder": pb.CreateFolderRequest(session_token=alice.token, folder_name="new"),
        "ListFiles": pb.ListFilesRequest(session_token=alice.token),
    }
    for name, request in calls.items():
        with Gateway(cluster.address) as gateway, pytest.raises(NotOffered, match="too old"):
            gateway.call(getattr(gateway.files, name), request)
    assert not alice.ls().folders
    assert not cluster.rows("SELECT kind FROM event WHERE kind LIKE '%refused%'")

    cluster.checkout = ROOT
    assert admin_json(cluster, "--status")["can_write"]
    assert admin_json(cluster, "--nodes")
    admin(cluster, "backup", tmp_path / "backup")
    admin(cluster, "backups", "--now")
