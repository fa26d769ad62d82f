"""Run the documented commands for a manual recovery on a TLS cluster that loses its gateway."""

from __future__ import annotations

import os
import shlex
import shutil
from contextlib import closing

import pytest

from cloudgrpc import cli
from support.clusters.settings import UNHURRIED
from support.clusters.tls_cluster import TlsCluster
from support.docs.manual import code_blocks, section
from support.processes.program import HOST

pytestmark = pytest.mark.slow

NODES = ("node1", "node2")


def run_documented_commands(cluster: TlsCluster, text: str) -> None:
    """Run the commands in `text`, changing only the server addresses."""
    for line in (line for _, block in code_blocks(text) for line in block.splitlines()):
        _, *args = shlex.split(line.replace("0.0.0.0", HOST), comments=True)
        if args[0] == "gateway":
            cluster._program("gateway", args, {"data_folder": cluster.data}).start()
            cluster.wait_ready(cluster.gateway, cluster.port)
        elif args[0] == "node":
            args[2] = str(cluster.node_port(args[1]))
            cluster._program(args[1], args, {"data_folder": cluster.folder / args[1]}).start()
            cluster.wait_joined(args[1])
        else:
            if "reconcile" in args:
                cluster.wait(lambda: not cluster.rows("SELECT 1 FROM node WHERE inventory_at IS NULL"))
            assert cli.run(args) == 0, line


def test_documented_steps_recover_cluster_from_backup_secrets_and_disks(tmp_path, monkeypatch, postgres_database):
    before = section("docs/running/backup.md", "Prepare for a manual recovery")
    after = section("docs/running/backup.md", "Recover manually")
    with closing(TlsCluster(tmp_path, nodes=0, database=postgres_database, **UNHURRIED)) as cluster:
        cluster.start()
        for node in NODES:
            (code := tmp_path / "code").write_text(cluster.invite(node))
            cluster.start_node(node, data=tmp_path / node, more_words=["--join", str(code)])
        monkeypatch.chdir(cluster.logs)
        monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path / "home"))
        monkeypatch.setenv("CLOUDGRPC_DATA_FOLDER", str(cluster.data))
        monkeypatch.setenv("CLOUDGRPC_GATEWAY_PORT", str(cluster.port))
        alice, data, ca_certificate = cluster.enroll("alice@example.org"), os.urandom(5 << 20), cluster.ca.read_bytes()
        kept = alice.upload("kept", data).file_id
        run_documented_commands(cluster, before)
        alice.upload("late", b"after the backup")

        cluster.kill("gateway", *NODES)
        shutil.rmtree(cluster.data)
        cluster.database = None
        run_documented_commands(cluster, after)

        assert cluster.ca.read_bytes() == ca_certificate
        alice = cluster.login(alice.email)
        assert [file.filename for file in alice.ls().files] == ["kept"]
        assert alice.download(kept) == data
        assert alice.download(alice.upload("new", b"written again").file_id) == b"written again"
