"""Tests that a second gateway on the same database only starts if it has the first gateway's secrets."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from cloudgrpc.errors import Exit
from support.clusters.cluster import LocalCluster
from support.processes.program import HOST, free_port

if TYPE_CHECKING:
    from pathlib import Path

    from support.processes.program import ClusterProcess
    from support.servers.postgres import Database


@pytest.mark.release
def test_second_gateway_starts_only_with_master_key_of_first(tmp_path: Path, postgres_database: Database) -> None:
    cluster, data = LocalCluster(tmp_path, nodes=0, database=postgres_database), tmp_path / "second"
    try:
        cluster.start()
        second = start(cluster, data)
        assert second.wait() == Exit.NOT_NOW
        stderr = second.err.read_text()
        assert "this database encrypt files with master key" in stderr
        assert "cloudgrpc secrets backup FILE" in stderr
        # The hint suggests `secrets restore`, which needs a folder without any secrets.
        assert not list(data.glob("secrets/*"))
        saved = str(tmp_path / "saved.tar")
        for folder, subcommand in ((cluster.data, "backup"), (data, "restore")):
            result = cluster.run("secrets", "--data-dir", str(folder), subcommand, saved)
            assert result.returncode == Exit.OK, result.stderr
        second.start()
        cluster.wait(lambda: "listens on" in second.out.read_text(), what="the second gateway")
        assert "digest key" not in second.err.read_text()
        second.stop()
        (data / "secrets" / "digest.key").write_text("as nobody else has it\n")
        second.start()
        cluster.wait(lambda: second.out.read_text().count("listens on") == 2, what="the second gateway again")
        assert "need to sign in again" in " ".join(second.err.read_text().split())
    finally:
        cluster.close()


def start(cluster: LocalCluster, data: Path) -> ClusterProcess:
    args = ["gateway", "--host", HOST, "--port", str(free_port()), "--data-dir", str(data)]
    second = cluster._program("second", args, {})
    second.start()
    return second
