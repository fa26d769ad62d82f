"""Tests that a second gateway on the same database only starts if it has the first gateway's secrets."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.errors import Exit
from support.cluster import Cluster
from support.program import HOST, free_port

if TYPE_CHECKING:
    from pathlib import Path

    from support.program import Program
    from support.servers.postgres import Database


def test_a_second_gateway_seals_with_the_key_of_the_first_or_does_not_begin(
    tmp_path: Path, postgres_database: Database
) -> None:
    cluster, data = Cluster(tmp_path, nodes=0, database=postgres_database), tmp_path / "second"
    try:
        cluster.start()
        second = start(cluster, data)
        assert second.wait() == Exit.NOT_NOW
        said = second.err.read_text()
        assert "this database encrypt files with master key" in said
        assert "cloudgrpc secrets backup FILE" in said
        # The hint suggests `secrets restore`, which needs a folder without any secrets.
        assert not list(data.glob("secrets/*"))
        saved = str(tmp_path / "saved.tar")
        for folder, subcommand in ((cluster.data, "backup"), (data, "restore")):
            done = cluster.run("secrets", "--data-dir", str(folder), subcommand, saved)
            assert done.returncode == Exit.OK, done.stderr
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


def start(cluster: Cluster, data: Path) -> Program:
    words = ["gateway", "--host", HOST, "--port", str(free_port()), "--data-dir", str(data)]
    second = cluster._program("second", words, {})
    second.start()
    return second
