"""Helpers for setting up a cluster whose files can survive the loss of its server."""

from __future__ import annotations

import json
import subprocess
import sys
from typing import TYPE_CHECKING

from cloudgrpc.common.trust import recovery_kit_sealing, sealed_recovery_kit
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.every_rpc import admin_key
from support.clients.grpc_user import CALL_S
from support.processes.environment import clean_environment
from support.processes.program import FAULTS, HOST, free_port

if TYPE_CHECKING:
    from pathlib import Path

    from support.clusters.cluster import LocalCluster


def start_remote_node(cluster: LocalCluster, node_id: str) -> None:
    """Start a node that looks remote to the gateway: it has a different clock and uses a tunnel."""
    unreachable = f"{HOST}:{free_port()}"
    cluster.start_node(
        node_id, launcher=FAULTS / "remote_node_launcher.py", node_address=unreachable, node_zone=node_id
    )


def save_kit(cluster: LocalCluster) -> None:
    result = cluster.run("secrets", "backup", str(cluster.folder / "kit"), "--data-dir", str(cluster.data))
    assert result.returncode == 0, result.stderr


def run_secrets(data: Path, *words: object, typed: str = "", exit_code: int = 0) -> str:
    """Run `cloudgrpc secrets` non-interactively, and return its standard output."""
    command = [sys.executable, "-m", "cloudgrpc", "secrets", "--data-dir", str(data), *map(str, words)]
    result = subprocess.run(command, input=typed, env=clean_environment(), capture_output=True, text=True, check=False)
    assert result.returncode == exit_code, result.stderr
    return result.stdout


def set_up_recovery_code(cluster: LocalCluster) -> str:
    """Get and confirm a recovery code. Return it once every online node has its sealed recovery kit."""
    code: str = json.loads(run_secrets(cluster.data, "code", "--json"))["code"]
    run_secrets(cluster.data, "confirm", typed=code)
    cluster.wait(
        lambda: all(read_node_kit(cluster, node_id, code) for node_id in cluster.online()), what="the sealed kits"
    )
    return code


def read_node_kit(cluster: LocalCluster, node_id: str, code: str) -> dict[str, bytes]:
    """Decrypt the recovery kit in a node's folder with the code, and return its files."""
    path = cluster.node_folder(node_id) / sealed_recovery_kit.FILE_NAME
    sealed = path.read_bytes() if path.exists() else b""
    return recovery_kit_sealing.unseal(sealed, code) or {}


def back_up_later(cluster: LocalCluster) -> None:
    """Advance the clock by two minutes, and back up the metadata. The cluster must have a movable clock."""
    cluster.advance(120)
    cluster.admin.ListNodeBackups(
        pb.ListNodeBackupsRequest(admin_key=admin_key(cluster), make_first=True), timeout=3 * CALL_S
    )
