"""Test a node that starts while its disk isn't mounted. The mounts exist only in the test's own namespace."""

from __future__ import annotations

import os
import re
import subprocess
from pathlib import Path
from typing import TYPE_CHECKING, Any

import pytest

from support.cluster import JOINED, Cluster
from support.installed import installed

if TYPE_CHECKING:
    from collections.abc import Iterator

    from support.program import Program

pytestmark = pytest.mark.slow

WAITS = "waiting for the disk"


class Machine(Cluster):
    """A cluster whose nodes can see the mounts created with `sh`."""

    holder: subprocess.Popen[bytes]

    def sh(self, script: str) -> None:
        subprocess.run([*self._inside, "sh", "-ec", script], check=True)

    @property
    def _inside(self) -> list[str]:
        return [installed("nsenter"), f"--mount=/proc/{self.holder.pid}/ns/mnt", f"--wdns={self.logs}"]

    def _program(self, name: str, words: list[str], settings: dict[str, object]) -> Program:
        program = super()._program(name, words, settings)
        program.prefix = self._inside
        return program


@pytest.fixture
def machine(tmp_path: Path) -> Iterator[Machine]:
    command = [installed("unshare"), "--mount", "--propagation", "private", "sh", "-c", "echo made; exec cat"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as holder:
        if not holder.stdout.readline():
            (pytest.fail if os.environ.get("CI") else pytest.skip)("needs root, to mount")
        made = Machine(tmp_path, nodes=0, cluster_secret="a secret that every data folder knows")
        made.holder = holder
        try:
            yield made.start()
        finally:
            made.close()


@pytest.mark.parametrize("mounted", ["node/node_storage_node1", "node"])
def test_a_node_waits_for_its_disk_or_a_new_one_or_the_operators_word(machine: Machine, mounted: str) -> None:
    disk, place = machine.folder / "disk", machine.folder / mounted
    how: dict[str, Any] = {"data": machine.folder / "node"}

    def replaced() -> int:
        return len(machine.rows("SELECT 1 FROM event WHERE kind = 'node.replaced'"))

    def start_without_disk() -> Path:
        machine.silence("node1")
        machine.sh(f"umount {place}")
        before = len(machine.node("node1").err.read_text())
        node = machine.start_node("node1", ready=False, **how)
        machine.wait(lambda: WAITS in node.err.read_text()[before:], what="the node saying why it waits")
        assert JOINED not in node.said
        assert not list(place.iterdir())
        examined = machine.run("doctor", "--data-dir", str(how["data"]))
        assert (examined.returncode, f"nothing is mounted at {place}" in " ".join(examined.stdout.split())) == (1, True)
        return Path(re.findall(r"delete (\S+)", node.err.read_text())[-1])

    machine.sh(f"mkdir -p {disk} {place}; mount -t tmpfs none {disk}; mount --bind {disk} {place}")
    machine.start_node("node1", **how)

    start_without_disk()
    machine.sh(f"mount --bind {disk} {place}")
    machine.wait_joined("node1")
    assert replaced() == 0

    machine.silence("node1")
    machine.sh(f"umount {place}; mount -t tmpfs none {place}; mkdir {place}/lost+found")
    machine.start_node("node1", **how)
    assert replaced() == 1

    start_without_disk().unlink()
    machine.wait_joined("node1")
    assert replaced() == 2
