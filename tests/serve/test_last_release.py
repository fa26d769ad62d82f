"""Upgrade, recover and export a server that the last release has filled with `serve`."""

import re
import shutil
import subprocess
import sys
import tempfile
from contextlib import ExitStack
from pathlib import Path

import pytest

from support.clusters.exports import tree
from support.processes.program import ROOT
from support.releases.earlier_releases import check_out
from support.releases.executable import RELEASE_0_11_0, kill
from support.runs.waiting import wait_until
from support.servers.served import OWNER, PATIENCE_S, served_server
from upgrades.last_release import (
    DELETE_RECORDING,
    LAST_VERSION,
    RECORDING,
    SHOP_FLAGS,
    Installation,
    hash_files,
    run_scenario,
)

pytestmark = [pytest.mark.release, pytest.mark.on_disk, pytest.mark.timeout(1500)]


class ServeInstallation(Installation):
    """A server with two disks, and a remote node that isn't upgraded."""

    def __init__(self, server, cleanup):
        self.url = server.url
        self.client_prefix = []
        self.client_folder = str(server.folder)
        self._server = server
        self._install(check_out(RELEASE_0_11_0, server.folder / "released"))
        server.start(*SHOP_FLAGS, "--set=node.zone=office")
        self._remote_folder = server.folder / "remote"
        self._remote = cleanup.enter_context(self._start_remote_node())
        self._wait_for_nodes()

    def _start_remote_node(self):
        server = self._server
        (server.folder / "join").write_text(self.run("certs invite remote"))
        words = ["node", "remote", "0", "1", "--join", "join", "--data-dir", "remote", "--exit-with-parent"]
        # In a zone of its own, it gets a copy of every chunk.
        environment = {**server.environment, "CLOUDGRPC_NODE_ZONE": "home"}
        command = [sys.executable, "-m", "cloudgrpc", *words]
        return subprocess.Popen(command, cwd=server.folder, env=environment, stdin=subprocess.PIPE)

    def _wait_for_nodes(self):
        self.wait(lambda: self.read_status()["nodes"] == {"total": 3, "online": 3})

    def run(self, line, typed="", *, may_fail=False):
        return self._server.run(*line.split(), typed=typed, exit_code=None if may_fail else 0).stdout

    def logs(self):
        return self._server.output

    def upgrade(self):
        self._server.stop()
        self._install(ROOT)
        self._server.start()
        self._wait_for_nodes()

    def lose_recording(self):
        folders = [*self._server.disks, self._remote_folder]
        subprocess.run(["find", *folders, "-ignore_readdir_race", *DELETE_RECORDING], check=True)

    def lose_and_recover(self, code):
        server = self._server
        children = server.children()
        server.process.kill()
        kill(children)
        server.process.wait()
        self.wait(lambda: not server.survivors())
        shutil.rmtree(server.data)
        server.run("serve", "--recover", *(f"--disk={disk}" for disk in server.disks), typed=code)
        server.start()
        self._wait_for_nodes()

    def export(self, code):
        server = self._server
        self.run("export drive --yes")
        server.stop()
        self._remote.communicate(timeout=PATIENCE_S)
        shutil.rmtree(server.data)
        # `run` would add --data-dir, which uses that folder's secrets instead of the code.
        command = [sys.executable, "-m", "cloudgrpc", "export", "rescued", "--from", self._remote_folder, "--yes"]
        subprocess.run(command, cwd=server.folder, env=server.environment, input=code, text=True, check=True)
        for name in ("drive", "rescued"):
            yield hash_files(tree(server.folder / name, "*@*/**/*"))

    def _install(self, source):
        self._server.environment["PYTHONPATH"] = str(source)


@pytest.fixture
def installation(tmp_path):
    # The second disk is in memory, because it has to be a separate device.
    with (
        tempfile.TemporaryDirectory(dir="/dev/shm") as memory,
        served_server(tmp_path, [tmp_path / "disk1", Path(memory, "disk2")]) as server,
        ExitStack() as cleanup,
    ):
        yield ServeInstallation(server, cleanup)
        assert "Traceback" not in server.whole_log


def test_serve_from_last_release_survives_upgrade_and_loss(installation):
    run_scenario(installation)


def sign_in(server, key_name):
    link = server.run("admin", "sign-in-link", OWNER).stdout
    return server.sign_in(re.search(r"code=([\w-]+)", link)[1], key_name)


def test_manual_restores_pre_upgrade_backup_on_last_release(tmp_path):
    released = str(check_out(RELEASE_0_11_0, tmp_path / "released"))
    with served_server(tmp_path, [tmp_path / "disk"]) as server:
        server.environment["PYTHONPATH"] = released
        server.start()
        key = sign_in(server, "laptop")
        assert server.request_file("PUT", "before.bin", key, RECORDING).ok
        server.stop()
        server.environment["PYTHONPATH"] = str(ROOT)
        server.start()
        assert server.request_file("PUT", "after.txt", key, b"after").ok
        server.stop()

        (backup,) = (server.data / "before-upgrade").glob("*.backup")
        server.run("admin", "reset-database", "--force", "--yes")
        server.environment["PYTHONPATH"] = released
        server.start(until="The database is empty")
        server.run("admin", "restore", str(backup), "--yes")
        server.run("admin", "restored-access", "--suspend", "--yes")
        wait_until(lambda: server.admin("reconcile")["nodes_waiting"] == [], "the nodes' checks", PATIENCE_S)
        server.run("admin", "reconcile", "--open", "--force", "--yes")

        assert server.admin("--status")["version"] == LAST_VERSION
        key = sign_in(server, "tablet")
        assert server.request_file("GET", "before.bin", key).content == RECORDING
        assert server.request_file("GET", "after.txt", key).status_code == 404
        assert server.request_file("PUT", "new.txt", key, b"new").ok
