"""Take, inspect, damage and recover the backups on a test cluster's nodes."""

from __future__ import annotations

import json

from cloudgrpc.core.backups.node_backups import is_piece
from cloudgrpc.gateway.actions.backups.log_maintenance import BUSY_INTERVAL_RUNS
from support.clients.admin_cli import admin, admin_json
from support.clients.authenticator import PAGE
from support.clusters.settings import LOGGED, UNHURRIED
from support.servers.remote_nodes import run_secrets

SETTINGS = {**UNHURRIED, **LOGGED, "upkeep_inventory_s": 0.5, "upkeep_round_s": 0.3, "web_public_url": PAGE}
HOUR_S = 3600


def pieces(cluster, node_id):
    return {chunk_id: path for chunk_id, path in cluster.chunk_files_and_pieces(node_id).items() if is_piece(chunk_id)}


def lose_database(cluster, database=None):
    """Restart the gateway with its secrets and an empty database, and wait for running nodes to connect."""
    cluster.kill_gateway()
    for path in cluster.data.glob("metadata.sqlite3*"):
        path.unlink()
    cluster.database = database
    cluster.start_gateway()
    running = sorted(name for name, program in cluster.programs.items() if name != "gateway" and program.is_running)
    cluster.wait(lambda: cluster.online() == running, what="the nodes at the empty gateway")


def back_up(cluster):
    """Take a full backup, and return its name."""
    admin(cluster, "backups", "--now")
    return cluster.rows("SELECT MAX(name) FROM node_backup WHERE is_base")[0][0]


def reopen(cluster):
    cluster.wait(lambda: not admin_json(cluster, "reconcile")["nodes_waiting"], what="all nodes compared")
    admin(cluster, "reconcile", "--open", "--yes")


def stored_pieces(cluster, prefix, node_id="node1"):
    return {name: path for name, path in sorted(pieces(cluster, node_id).items()) if name.startswith(prefix)}


def upload_and_log(user, *names):
    """Upload each file, and write it to its own change log segment."""
    for name in names:
        user.upload(name, name.encode())
        user.cluster.run_round("change log")


def compare_nodes(cluster):
    cluster.run_round(*["backup copies"] * BUSY_INTERVAL_RUNS)


def recover(cluster, name="newest"):
    lose_database(cluster)
    return admin(cluster, "backups", "--restore", name, "--yes")


def recover_and_list(cluster, name="newest"):
    recover(cluster, name)
    return sorted(cluster.login("alice@example.org").names())


def pass_hours(cluster, hours):
    cluster.pass_time(hours * HOUR_S)
    cluster.advance_to_heartbeat()
    cluster.run_round("change log", "backups")
    compare_nodes(cluster)


def flip_last_bit(path):
    content = path.read_bytes()
    path.write_bytes(content[:-1] + bytes([content[-1] ^ 1]))


def rotate_master_key(cluster):
    """Rotate the master key, wait until no account uses the old key, and return its fingerprint."""
    run_secrets(cluster.data, "add", "master")
    (master,) = (
        secret for secret in json.loads(run_secrets(cluster.data, "list", "--json")) if secret["name"] == "master"
    )
    old, new = master["fingerprints"]
    run_secrets(cluster.data, "use", "master", new)

    def is_rewrapped():
        cluster.run_round("key rewrapping")
        return cluster.rows("SELECT substr(wrapped_key, 1, 8) FROM account") == [(new,)]

    cluster.wait(is_rewrapped)
    return old
