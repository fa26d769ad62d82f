"""Export files from the nodes' folders when the server is gone, is damaged or ran an earlier release."""

import os
import shutil
import subprocess
import sys

import pytest

from cloudgrpc.errors import Exit
from cloudgrpc.setup import nightly_export
from support.clients.admin_cli import admin
from support.clients.file_transfers import MIB, content
from support.exports import export, export_words, exported, fill_family, secrets, tree
from support.program import ROOT
from support.settings import CALM
from support.waiting import wait_until

pytestmark = pytest.mark.slow

FILM = content(9 * MIB)
HERS = "alice@example.org"


@pytest.fixture
def mirrored(make_cluster):
    """A cluster with two disks, a three-chunk film and a letter. `chunk_ids` lists the film's chunks."""
    cluster = make_cluster(nodes=2, **CALM)
    alice = cluster.enroll(HERS)
    cluster.chunk_ids = cluster.chunks_of(alice.upload("film", FILM).file_id)
    alice.upload("letter", b"intact")
    admin(cluster, "backups", "--now")
    return cluster


def states(folder):
    return {path: (path.stat().st_size, path.stat().st_ctime_ns) for path in [folder, *folder.rglob("*")]}


@pytest.mark.parametrize("commit", ["67a93f1", "1df6326", "ab349c2"], ids=["0.3.0", "0.4.0", "0.5.0"])
def test_one_disk_of_a_released_version_opens_with_its_kit(make_cluster, tmp_path, commit):
    cluster = make_cluster(nodes=2, start=False, production=True)
    # Version 0.3.0 doesn't have this setting.
    del cluster.settings["node_disk_grows"]
    cluster.checkout = tmp_path / "release"
    cluster.checkout.mkdir()
    sources = subprocess.check_output(["git", "archive", commit, "cloudgrpc", "config.toml"], cwd=ROOT)
    subprocess.run(["tar", "-xC", cluster.checkout], input=sources, check=True)
    stored = fill_family(cluster.start())
    admin(cluster, "backups", "--now")
    secrets(cluster, "backup", tmp_path / "kit")
    cluster.close()
    disk = cluster.node_folder("node2").rename(tmp_path / "copied disk")
    shutil.rmtree(cluster.data)

    cluster.checkout = ROOT
    export(cluster, tmp_path / "out", "--from", disk, "--kit", tmp_path / "kit")
    assert exported(tmp_path / "out") == stored


def test_going_back_to_a_release_without_the_export_announces_the_pause(tmp_path):
    sources = subprocess.check_output(["git", "archive", "ab349c2", "cloudgrpc", "config.toml"], cwd=ROOT)
    subprocess.run(["tar", "-xC", tmp_path], input=sources, check=True)

    def consequences(checkout):
        program = tmp_path / "program"
        program.write_text(f'#!/bin/sh\ncd "{checkout}" && exec "{sys.executable}" -m cloudgrpc "$@"\n')
        program.chmod(0o755)
        return nightly_export.consequences_of_switch(program, nightly_export.Destination(tmp_path / "copy", tmp_path))

    assert f"PAUSE the nightly export to {tmp_path}/copy" in consequences(tmp_path)[0]
    assert not consequences(ROOT)


@pytest.mark.parametrize("is_running", [False, True], ids=["disks", "gateway"])
def test_damage_costs_only_the_file_without_any_good_copy(mirrored, tmp_path, is_running):
    first, second, third = mirrored.chunk_ids
    for node_id, chunk_id in [("node1", first), ("node1", second), ("node2", second), ("node2", third)]:
        os.truncate(mirrored.chunk_files(node_id)[chunk_id], 1000)
    if not is_running:
        mirrored.close()
    before = states(mirrored.data)
    out = tmp_path / "out"

    result = export(mirrored, out, *([] if is_running else ["--from", mirrored.folder]), exit_code=Exit.FAILED)

    (failure,) = result["failures"]
    assert failure["path"] == f"{HERS}/film"
    assert tree(out / HERS) == {"letter": b"intact"}
    assert failure["salvaged"] == f"incomplete/{HERS}/film.incomplete"
    assert (out / failure["salvaged"]).read_bytes() == FILM[: 4 * MIB] + bytes(4 * MIB) + FILM[8 * MIB :]
    assert is_running or states(mirrored.data) == before


def test_a_new_version_on_absent_nodes_leaves_the_earlier_copy_in_place(mirrored, tmp_path):
    out = tmp_path / "out"
    export(mirrored, out)
    mirrored.login(HERS).upload("letter", b"newer")
    mirrored.kill("node1", "node2")

    result = export(mirrored, out, exit_code=Exit.FAILED)

    assert [(failure["code"], failure["salvaged"]) for failure in result["failures"]] == [("node_unavailable", "")]
    assert (out / HERS / "letter").read_bytes() == b"intact"

    mirrored.kill_gateway()
    assert "--from" in export(mirrored, out, exit_code=Exit.NOT_NOW)


def test_a_killed_export_continues_within_a_file_and_notices_a_spoiled_part(mirrored, tmp_path):
    mirrored.close()
    disk = mirrored.node_folder("node1")
    first, _, last = (mirrored.chunk_files("node1")[chunk_id] for chunk_id in mirrored.chunk_ids)
    out, spoiled = tmp_path / "out", tmp_path / "spoiled"

    # Reading from this pipe hangs like a failing disk.
    kept = last.rename(tmp_path / "last chunk")
    os.mkfifo(last)
    command = [sys.executable, "-m", "cloudgrpc", *export_words(mirrored, out), "--from", disk]
    with subprocess.Popen(command, env=mirrored.environment(), cwd=tmp_path) as process:
        try:
            (part,) = wait_until(lambda: [path for path in out.rglob("*.part") if path.stat().st_size == 8 * MIB])
        finally:
            process.kill()
    assert "film" not in tree(out / HERS)
    kept.replace(last)

    shutil.copytree(out, spoiled)
    (spoiled / part.relative_to(out)).write_bytes(bytes(5 * MIB))
    export(mirrored, spoiled, "--from", disk)
    first.unlink()
    export(mirrored, out, "--from", disk)
    assert tree(out / HERS) == tree(spoiled / HERS) == {"film": FILM, "letter": b"intact"}
    assert not list(out.rglob("*.part"))


def test_an_unencrypted_drive_opens_only_with_its_own_kit(make_cluster, calm, tmp_path):
    cluster = make_cluster(nodes=1, encryption_at_rest=False)
    cluster.enroll(HERS).upload("film", FILM)
    admin(cluster, "backups", "--now")
    secrets(cluster, "backup", tmp_path / "kit")
    export(cluster, tmp_path / "running")
    export(cluster, tmp_path / "out", "--from", cluster.data, "--kit", tmp_path / "kit")
    assert tree(tmp_path / "running" / HERS) == tree(tmp_path / "out" / HERS) == {"film": FILM}
    assert "opened with these keys" in export(calm, tmp_path / "other", "--from", cluster.data, exit_code=Exit.NOT_NOW)
