"""Tests for the output and errors of `cloudgrpc secrets`, with and without a running gateway."""

from __future__ import annotations

import io
import json
import os
import time
from contextlib import redirect_stderr, redirect_stdout
from typing import TYPE_CHECKING

import pytest

from cloudgrpc import cli
from cloudgrpc.common.trust import secret_files
from cloudgrpc.errors import Exit
from support.clients.admin_cli import admin_json
from support.processes.program import HOST, free_port

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from support.clusters.cluster import LocalCluster

pytestmark = pytest.mark.slow

UNSAVED_KEY_WARNING = "Back up the master key, or"


@pytest.fixture(scope="module")
def idle_cluster(make_shared_cluster: Callable[..., LocalCluster]) -> LocalCluster:
    return make_shared_cluster(nodes=0)


def run_secrets(data: Path, *words: object, exit_code: int = Exit.OK) -> str:
    output = io.StringIO()
    with redirect_stdout(output), redirect_stderr(output):
        actual_code = cli.run(["secrets", "--data-dir", str(data), *map(str, words)])
    assert actual_code == exit_code, f"{actual_code} instead of {exit_code}:\n{output.getvalue()}"
    return output.getvalue()


def unsaved_key_warnings(cluster: LocalCluster) -> list[str]:
    return [
        warning for warning in admin_json(cluster, "--status")["warnings"] if warning.startswith(UNSAVED_KEY_WARNING)
    ]


def test_gateway_warns_until_master_key_is_backed_up(idle_cluster: LocalCluster, tmp_path: Path) -> None:
    advice = "cloudgrpc secrets code"
    assert advice in idle_cluster.gateway.out.read_text()
    assert [warning.endswith(advice) for warning in unsaved_key_warnings(idle_cluster)] == [True]
    assert "secrets/master.key" in run_secrets(idle_cluster.data, "backup", tmp_path / "saved.tar")
    idle_cluster.wait(lambda: not unsaved_key_warnings(idle_cluster), what="the warning gone, without a restart")
    run_secrets(idle_cluster.data, "add", "master")
    idle_cluster.wait(lambda: unsaved_key_warnings(idle_cluster), what="the warning about the new one")


def test_list_shows_fingerprints_but_no_secrets(idle_cluster: LocalCluster) -> None:
    output = run_secrets(idle_cluster.data, "list") + run_secrets(idle_cluster.data, "list", "--json")
    entries = json.loads(run_secrets(idle_cluster.data, "list", "--json"))
    assert [entry["name"] for entry in entries] == ["cluster", "master", "digest", "admin"]
    for entry in entries:
        assert entry["fingerprints"][0] in output
        assert (idle_cluster.data / "secrets" / f"{entry['name']}.key").read_text().strip() not in output


def test_gateway_does_not_start_if_others_can_read_master_key(make_cluster: Callable[..., LocalCluster]) -> None:
    cluster = make_cluster(start=False)
    run_secrets(cluster.data, "add", "master")
    key = cluster.data / "secrets" / "master.key"
    key.chmod(0o640)
    result = cluster.run("gateway", "--data-dir", str(cluster.data), "--port", str(cluster.port))
    assert result.returncode == Exit.USAGE
    assert f"chmod 600 {key}" in result.stderr


def test_add_reads_secret_from_file_or_stdin_never_from_argument(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    output = run_secrets(tmp_path / "data", "add", "cluster", "a secret of 16 letters", exit_code=Exit.USAGE)
    assert not (tmp_path / "data").exists(), output
    monkeypatch.setattr("sys.stdin", io.TextIOWrapper(io.BytesIO("a secret of 16 letters\r\n".encode("utf-8-sig"))))
    run_secrets(tmp_path / "data", "add", "cluster", "--from", "-")
    assert (tmp_path / "data" / "secrets" / "cluster.key").read_text() == "a secret of 16 letters\n"
    (tmp_path / "two").write_text("one secret of 16 letters\nanother of 16 letters\n")
    run_secrets(tmp_path / "data", "add", "cluster", "--from", tmp_path / "two", exit_code=Exit.USAGE)


def test_master_key_is_kept_even_with_yes_if_gateway_is_unreachable(tmp_path: Path) -> None:
    data = tmp_path / "data"
    run_secrets(data, "add", "master")
    spare = run_secrets(data, "add", "master").split()[0]
    os.utime(data / "secrets" / "master.key", (0, 0))  # backdate the change, so every process must have read it
    remove_args = ("--gateway", f"{HOST}:{free_port()}", "remove", "master", spare, "--yes")
    assert "Couldn't check with the gateway" in run_secrets(data, *remove_args, exit_code=Exit.NOT_NOW)
    assert len((data / "secrets" / "master.key").read_text().split()) == 2


def test_removing_cluster_secret_with_yes_warns_that_it_cannot_check(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    run_secrets(tmp_path, "add", "cluster")
    spare = run_secrets(tmp_path, "add", "cluster").split()[0]
    os.utime(tmp_path / "secrets" / "cluster.key", (0, 0))
    assert cli.run(["secrets", "--data-dir", str(tmp_path), "remove", "cluster", spare, "--yes"]) == Exit.OK
    assert "can't check other machines" in capsys.readouterr().err


def test_removing_master_key_waits_for_reload_before_asking_gateway(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(secret_files, "SETTLED_S", 0.1)
    data = tmp_path / "data"
    run_secrets(data, "add", "master")
    run_secrets(data, "add", "master")
    (master,) = (entry for entry in json.loads(run_secrets(data, "list", "--json")) if entry["name"] == "master")
    old, new = master["fingerprints"]
    run_secrets(data, "use", "master", new)
    in_an_hour = time.time() + 3600
    # Make the change count as recent for the whole test.
    os.utime(data / "secrets" / "master.key", (in_an_hour, in_an_hour))
    output = run_secrets(
        data, "--gateway", f"{HOST}:{free_port()}", "remove", "master", old, "--yes", exit_code=Exit.NOT_NOW
    )
    assert -1 < output.find("Waiting") < output.find("Couldn't check with the gateway")
