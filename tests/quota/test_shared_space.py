"""Test that on a server that doesn't sell storage, capacity and quotas track the disks, while values set by the admin
are kept.
"""

from __future__ import annotations

import shutil
import subprocess

import pytest

from cloudgrpc.config import GIB, MIB
from cloudgrpc.core.accounts.shared_quotas import compute_capacity, is_measured_capacity
from cloudgrpc.core.nodes.node_registration import NodeRegistration
from cloudgrpc.gateway.meta import schema
from cloudgrpc.gateway.meta.accounts import accounts, overcommit, shared_quotas
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.accounts.overcommit import OvercommitPolicy
from cloudgrpc.gateway.meta.nodes import nodes
from support.clients.admin_cli import admin, admin_json
from support.clusters.settings import IDLE
from support.metadata.migrations import run_fill
from support.processes.program import ROOT
from support.releases.executable import RELEASE_0_5_0

FAMILY = {"site_sells": "false", "cluster_accepted_copies": 2, **IDLE}
NAMED = {"drive_shared_space": "true", "drive_new_account_mb": 0}
UNNAMED = {"drive_overcommit": 1000, "drive_new_account_mb": 100}


def quotas_mb(cluster):
    cluster.run_round("shared quotas")
    return [size // MIB for (size,) in cluster.rows("SELECT quota_bytes FROM account ORDER BY email")]


def set_disks(database, *sizes_gb):
    database.run(schema.cluster_id)
    for number, size_gb in enumerate(sizes_gb):
        node = NodeRegistration(f"local{number}", str(number) * 32, "localhost", 1, int(size_gb * GIB), 0, 0, 1)
        database.run(nodes.register, node)


def sync_quotas_gb(database, policy):
    for account_id in database.read(shared_quotas.list_outdated, policy):
        database.run(shared_quotas.update_quota, account_id, policy)
    assert database.read(shared_quotas.list_outdated, policy) == []
    return database.read(lambda: [account.quota_bytes / GIB for account in Account.select().order_by(Account.email)])


@pytest.mark.parametrize("settings", [NAMED, UNNAMED], ids=["named", "as 0.5.0 wrote it"])
def test_added_disk_raises_all_quotas_except_those_set_by_admin(make_cluster, settings):
    cluster = make_cluster(nodes=2, capacity_gb=0.25, **FAMILY, **settings)
    cluster.enroll("a@example.org")
    admin(cluster, "user", "add", "b@example.org", "B", "--quota", "100MB", "--yes")
    admin(cluster, "user", "add", "c@example.org", "C", "--yes")
    assert "All accounts share 256" in admin(cluster, "quota", "c@example.org", "256MB", "--yes")
    assert quotas_mb(cluster) == [256, 100, 256]

    cluster.start_node("node3")
    admin(cluster, "user", "add", "d@example.org", "D", "--yes")
    assert quotas_mb(cluster) == [384, 100, 256, 384]
    assert "promised" not in admin_json(cluster, "--status")["warning_codes"]

    admin(cluster, "quota", "b@example.org", "disks", "--yes")
    cluster.start_node("node4")
    assert quotas_mb(cluster) == [512, 512, 256, 512]


@pytest.mark.slow
def test_quotas_track_added_disk_after_upgrade_from_0_5_0(make_cluster, tmp_path):
    as_setup_wrote = UNNAMED | {"drive_new_account_mb": 1024}
    cluster = make_cluster(nodes=2, capacity_gb=1.5, start=False, **FAMILY, **as_setup_wrote)
    cluster.checkout = tmp_path / "release"
    cluster.checkout.mkdir()
    sources = subprocess.check_output(["git", "archive", RELEASE_0_5_0, "cloudgrpc", "config.toml"], cwd=ROOT)
    subprocess.run(["tar", "-xC", cluster.checkout], input=sources, check=True)
    mother = cluster.start().enroll("a@example.org")
    photo = mother.upload("photo", b"before")
    admin(cluster, "user", "add", "b@example.org", "B", "--quota", "100MB", "--yes")
    assert admin_json(cluster, "--status")["pool"]["promisable_bytes"] > 1000 * GIB
    cluster.kill("gateway", "node1", "node2")

    cluster.checkout = ROOT
    cluster.start_gateway()
    cluster.start_nodes("node1", "node2")
    assert quotas_mb(cluster) == [1536, 100]
    cluster.start_node("node3")
    cluster.enroll("c@example.org")
    assert quotas_mb(cluster) == [2304, 100, 2304]
    assert mother.download(photo.file_id) == b"before"


def test_node_created_by_setup_grows_beyond_initial_capacity(make_cluster):
    cluster = make_cluster(nodes=1, capacity_gb=0.1, node_disk_grows=False, **FAMILY, **UNNAMED)
    node = cluster.node("node1")
    node.stop()
    node.environment |= {"NODE_IS_LOCAL": "yes", "CAPACITY_GB": "0.1"}
    node.start()
    cluster.wait_joined("node1")
    assert "up to 102.4 MB" not in node.output
    cluster.enroll("a@example.org")
    assert quotas_mb(cluster) == [pytest.approx(shutil.disk_usage(cluster.data).free * 0.7 / MIB, rel=0.25)]


@pytest.mark.parametrize(("written_gb", "expected_gb"), [(900, 2000), (100, 100)], ids=["by setup", "by the operator"])
@pytest.mark.both_databases
def test_quotas_from_earlier_release_track_disks_if_chosen_by_setup(database, written_gb, expected_gb):
    set_disks(database, 900.6, 950)
    database.run(accounts.create, "a@example.org", "A", written_gb * GIB)
    database.run(accounts.create, "limited@example.org", "L", 5 * GIB)
    database.run(Account.update(follows_disks=None).execute)
    run_fill(database, "0021_lasting")

    set_disks(database, 2000, 2000)
    policy = OvercommitPolicy(
        written_gb * GIB, 2, 1000, accepted_copies=2, has_shared_quotas=True, is_shared_space_implied=True
    )
    assert sync_quotas_gb(database, policy) == [expected_gb, 5]
    assert database.read(overcommit.get_new_quota_bytes, policy) == expected_gb * GIB


def test_quota_ignores_small_changes_and_never_drops_below_usage(database):
    policy = OvercommitPolicy(0, 2, 4, accepted_copies=2, has_shared_quotas=True)
    database.run(accounts.create, "a@example.org", "A", 0, follows_disks=True)
    set_disks(database, 900)
    assert sync_quotas_gb(database, policy) == [900]
    set_disks(database, 900, 899)
    assert sync_quotas_gb(database, policy) == [900]
    database.run(Account.update(used_bytes=600 * GIB).execute)
    set_disks(database, 500, 500)
    assert sync_quotas_gb(database, policy) == [600]


@pytest.mark.parametrize(
    ("used", "free", "expected"), [(0, 1000, 900), (500, 497, 900), (500, 1500, 1800), (100, 400, 450), (500, 0, 500)]
)
def test_capacity_tracks_other_files_on_disk_but_not_own_chunks(used, free, expected):
    assert compute_capacity(900, used, free, share=0.9) == expected


@pytest.mark.parametrize(
    ("variables", "expected"),
    [
        ({"NODE_IS_LOCAL": "yes", "CAPACITY_GB": "1.5", "MEASURED_GB": "1.5"}, True),
        ({"NODE_IS_LOCAL": "yes", "CAPACITY_GB": "0.5", "MEASURED_GB": "1.5"}, False),
        ({"NODE_IS_LOCAL": "yes", "CAPACITY_GB": "500"}, False),
        ({"CAPACITY_GB": "1.5"}, False),
    ],
)
def test_capacity_tracks_disk_only_if_measured_by_setup(variables, expected):
    assert is_measured_capacity(variables) == expected
