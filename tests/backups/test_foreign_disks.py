"""Test export and recovery when a disk is out of date or belongs to another installation."""

from __future__ import annotations

import shutil

import pytest

from cloudgrpc.client.terminal.recovery_kit import open_kit
from cloudgrpc.host.setup.disk_choice import choose_own_folders
from cloudgrpc.host.setup.recovery_kit_secrets import read_secrets
from support.clients.admin_cli import admin
from support.clusters.exports import export, export_args, run_secrets, tree
from support.clusters.node_backups import lose_database, upload_and_log
from support.clusters.settings import IDLE

pytestmark = pytest.mark.slow

SETTINGS = IDLE | {"cluster_heartbeat_s": 0.5}
ALICE = "alice@example.org"


@pytest.fixture(scope="module")
def disks(make_shared_cluster, tmp_path_factory):
    """Return our cluster, a stale copy of its first disk, and a newer disk from another installation.

    The stale copy is taken before the file "new" is uploaded.
    """
    folder = tmp_path_factory.mktemp("disks")
    ours = make_shared_cluster(nodes=2, **SETTINGS)
    alice = ours.enroll(ALICE)
    ours.run_round("backups")
    upload_and_log(alice, "old")
    stale = shutil.copytree(ours.node_folder("node1"), folder / "stale/node_storage_node1")
    upload_and_log(alice, "new")

    theirs = make_shared_cluster(nodes=1, **SETTINGS)
    bob = theirs.enroll("bob@example.org")
    theirs.run_round("backups")
    # Each segment's name is at least a second later than the previous one, so these sort after all of ours.
    upload_and_log(bob, *"0123456789")
    foreign = shutil.copytree(theirs.node_folder("node1"), folder / "foreign/node_storage_node1")
    return ours, stale, foreign


@pytest.mark.release
def test_export_from_a_stale_disk_names_the_disk_that_may_have_later_changes(disks, tmp_path):
    ours, stale, _ = disks
    process = ours.run(*export_args(ours, tmp_path / "out"), "--from", str(stale))
    assert process.returncode == 0
    assert list(tree(tmp_path / "out" / ALICE)) == ["old"]
    assert "is complete" not in process.stdout
    assert "node2" in process.stdout.splitlines()[-1]

    result = export(ours, tmp_path / "out", "--from", stale)
    assert result["nodes_missing"] == ["node2"]
    assert "node2" in result["warnings"][0]

    result = export(ours, tmp_path / "out", "--from", stale, "--from", ours.node_folder("node2"))
    assert (result["files"], result["warnings"], result["nodes_missing"]) == (2, [], [])


def test_export_ignores_another_installations_disk_with_a_note(disks, tmp_path):
    ours, _, foreign = disks
    result = export(ours, tmp_path / "out", "--from", foreign, "--from", ours.node_folder("node2"))
    assert sorted(tree(tmp_path / "out" / ALICE)) == ["new", "old"]
    note, _ = result["warnings"]
    assert f"Skipping {foreign}" in note
    # The other installation's disk is called node1 too, but doesn't count as ours.
    assert result["nodes_missing"] == ["node1"]


@pytest.mark.release
def test_empty_gateway_prefers_own_disks_to_foreign_disk_that_connects_first(disks, make_cluster):
    _, _, foreign = disks
    cluster = make_cluster(nodes=0, **SETTINGS)
    cluster.start_node("node2")
    alice = cluster.enroll(ALICE)
    cluster.run_round("backups")
    upload_and_log(alice, "ours")
    cluster.kill("node2")
    lose_database(cluster)
    shutil.copytree(foreign, cluster.node_folder("node1"))
    foreign_files = tree(cluster.node_folder("node1"))
    cluster.start_node("node1")

    cluster.start_node("node2", ready=False)
    cluster.wait(lambda: cluster.online() == ["node2"], what="our own node")
    cluster.wait(lambda: "rejected node1" in cluster.gateway.err.read_text(), what="the foreign node's next attempt")
    assert cluster.online() == ["node2"]
    admin(cluster, "backups", "--restore", "newest", "--yes")
    assert cluster.login(ALICE).names() == ["ours"]
    assert tree(cluster.node_folder("node1")) == foreign_files


@pytest.mark.parametrize("damage", ["none", "no backups", "no identity"])
def test_recovery_kit_chooses_its_own_disks_even_if_they_are_damaged(disks, tmp_path, damage):
    ours, stale, foreign = disks
    run_secrets(ours, "backup", tmp_path / "kit")
    keys = read_secrets(open_kit(tmp_path / "kit"))
    damaged = shutil.copytree(stale, tmp_path / "node_storage_node1")
    if damage == "no backups":
        for piece in damaged.glob("ff/fffffffffff*"):
            piece.write_bytes(piece.read_bytes()[:-1])
    if damage == "no identity":
        (damaged / "identity.json").write_text("{")

    for own_folders in ([damaged], [damaged, ours.node_folder("node2")]):
        notes = []
        assert choose_own_folders([foreign, *own_folders], keys, notes.append) == own_folders
        assert [str(foreign) in note for note in notes] == [True]
