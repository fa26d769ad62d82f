"""Test a node that starts while its disk isn't mounted. The mounts exist only in the test's own namespace."""

from __future__ import annotations

import os
import re
import subprocess
from pathlib import Path
from typing import TYPE_CHECKING, Any

import pytest

from support.clusters.cluster import JOINED_MESSAGE, LocalCluster
from support.processes.installed_programs import installed

if TYPE_CHECKING:
    from collections.abc import Iterator

    from support.processes.program import ClusterProcess

pytestmark = pytest.mark.slow

WAITING_MESSAGE = "waiting for the disk"


class MountNamespaceCluster(LocalCluster):
    """A cluster whose nodes can see the mounts created with `sh`."""

    holder: subprocess.Popen[bytes]

    def sh(self, script: str) -> None:
        subprocess.run([*self._inside, "sh", "-ec", script], check=True)

    @property
    def _inside(self) -> list[str]:
        return [installed("nsenter"), f"--mount=/proc/{self.holder.pid}/ns/mnt", f"--wdns={self.logs}"]

    def _program(self, name: str, words: list[str], settings: dict[str, object]) -> ClusterProcess:
        program = super()._program(name, words, settings)
        program.prefix = self._inside
        return program


@pytest.fixture
def machine(tmp_path: Path) -> Iterator[MountNamespaceCluster]:
    command = [installed("unshare"), "--mount", "--propagation", "private", "sh", "-c", "echo made; exec cat"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as holder:
        if not holder.stdout.readline():
            (pytest.fail if os.environ.get("CI") else pytest.skip)("needs root, to mount")
        made = MountNamespaceCluster(tmp_path, nodes=0, cluster_secret="a secret that every data folder knows")
        made.holder = holder
        try:
            yield made.start()
        finally:
            made.close()


@pytest.mark.parametrize("mounted", ["node/node_storage_node1", "node"])
def test_unmounted_node_waits_for_its_disk_a_new_disk_or_admin_override(
    machine: MountNamespaceCluster, mounted: str
) -> None:
    disk, mount_point = machine.folder / "disk", machine.folder / mounted
    options: dict[str, Any] = {"data": machine.folder / "node"}

    def replaced() -> int:
        return len(machine.rows("SELECT 1 FROM event WHERE kind = 'node.replaced'"))

    def start_without_disk() -> Path:
        machine.take_offline("node1")
        machine.sh(f"umount {mount_point}")
        before = len(machine.node("node1").err.read_text())
        node = machine.start_node("node1", ready=False, **options)
        machine.wait(lambda: WAITING_MESSAGE in node.err.read_text()[before:], what="the node saying why it waits")
        assert JOINED_MESSAGE not in node.output
        assert not list(mount_point.iterdir())
        examined = machine.run("doctor", "--data-dir", str(options["data"]))
        assert (examined.returncode, f"nothing is mounted at {mount_point}" in " ".join(examined.stdout.split())) == (
            1,
            True,
        )
        return Path(re.findall(r"delete (\S+)", node.err.read_text())[-1])

    machine.sh(f"mkdir -p {disk} {mount_point}; mount -t tmpfs none {disk}; mount --bind {disk} {mount_point}")
    machine.start_node("node1", **options)

    start_without_disk()
    machine.sh(f"mount --bind {disk} {mount_point}")
    machine.wait_joined("node1")
    assert replaced() == 0

    machine.take_offline("node1")
    machine.sh(f"umount {mount_point}; mount -t tmpfs none {mount_point}; mkdir {mount_point}/lost+found")
    machine.start_node("node1", **options)
    assert replaced() == 1

    start_without_disk().unlink()
    machine.wait_joined("node1")
    assert replaced() == 2
