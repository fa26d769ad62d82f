"""Export a family's files from a running server, and again as an heir with only one disk, the executable and the
recovery code.
"""

import os
import shutil
import subprocess
import tempfile
from pathlib import Path

import pytest

from support.clusters.exports import add_family_files, export, exported_digests
from support.releases.executable import FILE
from support.servers.remote_nodes import set_up_recovery_code

pytestmark = pytest.mark.executable

NOBODY = 65534
WITHOUT_NETWORK_OR_ROOT = ["unshare", "--net", f"--setuid={NOBODY}", f"--setgid={NOBODY}"]


def test_export_from_running_server_or_single_disk_matches_stored_files(make_cluster, tmp_path):
    cluster = make_cluster(nodes=2, production=True)
    code = set_up_recovery_code(cluster)
    stored = add_family_files(cluster)
    export(cluster, tmp_path / "running")
    assert exported_digests(tmp_path / "running") == stored
    cluster.stop_gateway()
    cluster.close()

    with tempfile.TemporaryDirectory() as name:
        home = Path(name)
        shutil.move(cluster.node_folder("node2"), home / "disk/node_storage_node2")
        shutil.rmtree(cluster.data)
        assert "cloudgrpc export" in (home / "disk/node_storage_node2/README-LISEZMOI.txt").read_text()
        command = [shutil.copy(FILE, home), "export", "rescued", "--from", "disk", "--yes"]
        if os.geteuid() == 0:
            subprocess.run(["chown", "-R", str(NOBODY), home], check=True)
            command = [*WITHOUT_NETWORK_OR_ROOT, *command]
        subprocess.run(command, cwd=home, env={"HOME": name}, input=f"{code.lower()}\n", text=True, check=True)
        assert exported_digests(home / "rescued") == stored
