"""A gateway that starts without its settings deletes nothing until an admin confirms the lower values."""

from cloudgrpc.errors import Exit
from support.clients.admin_cli import admin, admin_json, admin_streams, warning_codes
from support.clusters.node_backups import lose_database, reopen
from support.clusters.settings import IDLE
from support.processes.program import HOST

GENEROUS = {"drive_keep_versions": 100, "drive_trash_days": 365, "cluster_replication_factor": 3}
TASKS = ("old versions", "extra versions", "old trash", "purged trash", "audit", "replication")


def count(cluster):
    """Return the numbers of counted versions and trashed items, and the most copies that a chunk in use has."""
    cluster.run_round(*TASKS)
    (counts,) = cluster.rows(
        "SELECT (SELECT count(*) FROM version WHERE NOT is_extra),"
        " (SELECT count(*) FROM entry WHERE trashed_at IS NOT NULL),"
        " (SELECT max(n) FROM (SELECT count(*) AS n FROM copy"
        " WHERE state = 'good' AND chunk_id IN (SELECT chunk_id FROM extent) GROUP BY chunk_id) AS copies)"
    )
    return counts


def restart(cluster, **settings):
    cluster.stop_gateway()
    cluster.start_gateway(**settings)


def test_start_without_settings_deletes_nothing_until_admin_confirms(make_cluster, tmp_path):
    cluster = make_cluster(nodes=0, start=False, **IDLE | {"cluster_heartbeat_s": 0.5, "upkeep_backup_s": 0})
    cluster.start_gateway(**GENEROUS)
    cluster.start_nodes("node1", "node2", "node3")
    alice = cluster.enroll("alice@example.org")
    for number in range(14):
        alice.upload("report", bytes([number]))
    alice.delete(alice.mkdir("old"))
    cluster.change(f"UPDATE entry SET trashed_at = trashed_at - {40 * 86_400_000_000} WHERE trashed_at IS NOT NULL")
    assert count(cluster) == (14, 1, 3)

    restart(cluster)
    assert "keep_versions was lowered from 100 to 10" in cluster.tail()
    alice.upload("report", b"saved without the settings")
    assert count(cluster) == (15, 1, 3)
    assert "retention_lowered" in warning_codes(cluster)
    doctor = cluster.run("doctor", "--data-dir", str(cluster.data), gateway_host=HOST, gateway_port=cluster.port)
    assert "trash_days was lowered from 365 to 30" in doctor.stdout
    waiting = {each["name"]: each["loss_count"] for each in admin_json(cluster, "retention") if each["lower_value"]}
    assert waiting == {"keep_versions": 5, "trash_days": 1, "replication_factor": 15}

    restart(cluster, **GENEROUS)
    assert "retention_lowered" not in warning_codes(cluster)

    # The values come back with a backup, even on a new gateway that has never had them.
    admin(cluster, "backup", tmp_path / "backup")
    lose_database(cluster)
    admin(cluster, "restore", tmp_path / "backup", "--yes")
    cluster.wait(lambda: cluster.run_round("inventories") or not admin_json(cluster, "reconcile")["nodes_waiting"])
    reopen(cluster)
    assert count(cluster) == (15, 1, 3)

    admin(cluster, "retention", "--confirm", exit_code=Exit.USAGE)
    _, warnings = admin_streams(cluster, "retention", "keep_versions", "--confirm", "--yes")
    assert "Up to 5 previous versions will be permanently deleted" in warnings
    assert count(cluster) == (10, 1, 3)
    admin(cluster, "retention", "--confirm", "--yes")
    assert count(cluster) == (10, 0, 2)
    assert "retention_lowered" not in warning_codes(cluster)
