"""Helpers for setting up a cluster whose files can survive the loss of its server."""

from __future__ import annotations

import json
import subprocess
import sys
from typing import TYPE_CHECKING

from cloudgrpc.pb import cloud_storage_pb2 as pb
from cloudgrpc.trust import kit_sealing, sealed_kit
from support.clients.grpc_user import CALL_S
from support.every_rpc import admin_key
from support.processes.environment import clean_environment
from support.program import FAULTS, HOST, free_port

if TYPE_CHECKING:
    from pathlib import Path

    from support.cluster import Cluster


def start_remote_node(cluster: Cluster, node_id: str) -> None:
    """Start a node that looks remote to the gateway: it has a different clock and uses a tunnel."""
    nowhere = f"{HOST}:{free_port()}"
    cluster.start_node(node_id, launcher=FAULTS / "elsewhere_launcher.py", node_address=nowhere, node_zone=node_id)


def save_kit(cluster: Cluster) -> None:
    done = cluster.run("secrets", "backup", str(cluster.folder / "kit"), "--data-dir", str(cluster.data))
    assert done.returncode == 0, done.stderr


def run_secrets(data: Path, *words: object, typed: str = "", exit_code: int = 0) -> str:
    """Run `cloudgrpc secrets` non-interactively, and return its standard output."""
    command = [sys.executable, "-m", "cloudgrpc", "secrets", "--data-dir", str(data), *map(str, words)]
    done = subprocess.run(command, input=typed, env=clean_environment(), capture_output=True, text=True, check=False)
    assert done.returncode == exit_code, done.stderr
    return done.stdout


def keep_code(cluster: Cluster) -> str:
    """Get and confirm a recovery code. Return it once every online node has its sealed recovery kit."""
    code: str = json.loads(run_secrets(cluster.data, "code", "--json"))["code"]
    run_secrets(cluster.data, "confirm", typed=code)
    cluster.wait(lambda: all(kit_on(cluster, node_id, code) for node_id in cluster.online()), what="the sealed kits")
    return code


def kit_on(cluster: Cluster, node_id: str, code: str) -> dict[str, bytes]:
    """Decrypt the recovery kit in a node's folder with the code, and return its files."""
    path = cluster.node_folder(node_id) / sealed_kit.NAME
    sealed = path.read_bytes() if path.exists() else b""
    return kit_sealing.unseal(sealed, code) or {}


def back_up_later(cluster: Cluster) -> None:
    """Advance the clock by two minutes, and back up the metadata. The cluster must have a movable clock."""
    cluster.advance(120)
    cluster.admin.ListNodeBackups(
        pb.ListNodeBackupsRequest(admin_key=admin_key(cluster), make_first=True), timeout=3 * CALL_S
    )
