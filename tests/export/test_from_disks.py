"""Export files from the nodes' folders when the server is gone, is damaged or ran an earlier release."""

import os
import shutil
import subprocess
import sys

import pytest

from cloudgrpc.errors import Exit
from support.clients.admin_cli import admin
from support.clients.file_transfers import MIB, content
from support.clusters.exports import add_family_files, export, export_args, exported_digests, run_secrets, tree
from support.clusters.settings import IDLE
from support.processes.program import ROOT
from support.runs.waiting import wait_until

pytestmark = pytest.mark.slow

FILM = content(9 * MIB)
EMAIL = "alice@example.org"


@pytest.fixture
def mirrored(make_cluster):
    """A cluster with two disks, a three-chunk film and a letter. `chunk_ids` lists the film's chunks."""
    cluster = make_cluster(nodes=2, **IDLE)
    alice = cluster.enroll(EMAIL)
    cluster.chunk_ids = cluster.chunks_of(alice.upload("film", FILM).file_id)
    alice.upload("letter", b"intact")
    admin(cluster, "backups", "--now")
    return cluster


def snapshot_stats(folder):
    return {path: (path.stat().st_size, path.stat().st_ctime_ns) for path in [folder, *folder.rglob("*")]}


@pytest.mark.parametrize("commit", ["67a93f1", "1df6326", "ab349c2"], ids=["0.3.0", "0.4.0", "0.5.0"])
def test_export_reads_single_disk_from_earlier_release_with_recovery_kit(make_cluster, tmp_path, commit):
    cluster = make_cluster(nodes=2, start=False, production=True)
    # Version 0.3.0 doesn't have this setting.
    del cluster.settings["node_disk_grows"]
    cluster.checkout = tmp_path / "release"
    cluster.checkout.mkdir()
    sources = subprocess.check_output(["git", "archive", commit, "cloudgrpc", "config.toml"], cwd=ROOT)
    subprocess.run(["tar", "-xC", cluster.checkout], input=sources, check=True)
    stored = add_family_files(cluster.start())
    admin(cluster, "backups", "--now")
    run_secrets(cluster, "backup", tmp_path / "kit")
    cluster.close()
    disk = cluster.node_folder("node2").rename(tmp_path / "copied disk")
    shutil.rmtree(cluster.data)

    cluster.checkout = ROOT
    export(cluster, tmp_path / "out", "--from", disk, "--kit", tmp_path / "kit")
    assert exported_digests(tmp_path / "out") == stored


@pytest.mark.parametrize("is_running", [False, True], ids=["disks", "gateway"])
def test_export_loses_only_file_with_no_good_chunk_copy(mirrored, tmp_path, is_running):
    first, second, third = mirrored.chunk_ids
    for node_id, chunk_id in [("node1", first), ("node1", second), ("node2", second), ("node2", third)]:
        os.truncate(mirrored.chunk_files(node_id)[chunk_id], 1000)
    if not is_running:
        mirrored.close()
    before = snapshot_stats(mirrored.data)
    out = tmp_path / "out"

    result = export(mirrored, out, *([] if is_running else ["--from", mirrored.folder]), exit_code=Exit.FAILED)

    (failure,) = result["failures"]
    assert failure["path"] == f"{EMAIL}/film"
    assert tree(out / EMAIL) == {"letter": b"intact"}
    assert failure["salvaged"] == f"incomplete/{EMAIL}/film.incomplete"
    assert (out / failure["salvaged"]).read_bytes() == FILM[: 4 * MIB] + bytes(4 * MIB) + FILM[8 * MIB :]
    assert is_running or snapshot_stats(mirrored.data) == before


def test_export_keeps_earlier_copy_when_new_version_is_on_offline_nodes(mirrored, tmp_path):
    out = tmp_path / "out"
    export(mirrored, out)
    mirrored.login(EMAIL).upload("letter", b"newer")
    mirrored.kill("node1", "node2")

    result = export(mirrored, out, exit_code=Exit.FAILED)

    assert [(failure["code"], failure["salvaged"]) for failure in result["failures"]] == [("node_unavailable", "")]
    assert (out / EMAIL / "letter").read_bytes() == b"intact"

    mirrored.kill_gateway()
    assert "--from" in export(mirrored, out, exit_code=Exit.NOT_NOW)


@pytest.mark.release
def test_killed_export_resumes_mid_file_and_detects_corrupt_part_file(mirrored, tmp_path):
    mirrored.close()
    disk = mirrored.node_folder("node1")
    first, _, last = (mirrored.chunk_files("node1")[chunk_id] for chunk_id in mirrored.chunk_ids)
    out, corrupted = tmp_path / "out", tmp_path / "spoiled"

    # Reading from this pipe hangs like a failing disk.
    kept = last.rename(tmp_path / "last chunk")
    os.mkfifo(last)
    command = [sys.executable, "-m", "cloudgrpc", *export_args(mirrored, out), "--from", disk]
    with subprocess.Popen(command, env=mirrored.environment(), cwd=tmp_path) as process:
        try:
            (part,) = wait_until(lambda: [path for path in out.rglob("*.part") if path.stat().st_size == 8 * MIB])
        finally:
            process.kill()
    assert "film" not in tree(out / EMAIL)
    kept.replace(last)

    shutil.copytree(out, corrupted)
    (corrupted / part.relative_to(out)).write_bytes(bytes(5 * MIB))
    export(mirrored, corrupted, "--from", disk)
    first.unlink()
    export(mirrored, out, "--from", disk)
    assert tree(out / EMAIL) == tree(corrupted / EMAIL) == {"film": FILM, "letter": b"intact"}
    assert not list(out.rglob("*.part"))


@pytest.mark.release
def test_export_of_unencrypted_server_requires_its_own_recovery_kit(make_cluster, idle_cluster, tmp_path):
    cluster = make_cluster(nodes=1, encryption_at_rest=False)
    cluster.enroll(EMAIL).upload("film", FILM)
    admin(cluster, "backups", "--now")
    run_secrets(cluster, "backup", tmp_path / "kit")
    export(cluster, tmp_path / "running")
    export(cluster, tmp_path / "out", "--from", cluster.data, "--kit", tmp_path / "kit")
    assert tree(tmp_path / "running" / EMAIL) == tree(tmp_path / "out" / EMAIL) == {"film": FILM}
    assert "opened with these keys" in export(
        idle_cluster, tmp_path / "other", "--from", cluster.data, exit_code=Exit.NOT_NOW
    )
