"""Run the manual's cron job for a month, on a machine that has nothing but an access key."""

from __future__ import annotations

import re
import shlex
import subprocess
import sys
from datetime import timedelta

import pytest

from support.clients.admin_cli import admin
from support.clients.grpc_user import refused
from support.clients.shell_user import Person
from support.program import ROOT
from support.settings import CALM

pytestmark = pytest.mark.slow

PAGE = (ROOT / "docs" / "using" / "access-keys.md").read_text(encoding="utf-8")
YEAR_S = 365 * 86400


class Machine(Person):
    def __init__(self, cluster, folder):
        super().__init__(cluster, folder)
        self.documents = folder / "home" / "Documents"
        self.day = 0

    def work(self):
        self.day += 1
        self.cluster.set_wrong_clock(timedelta(days=self.day))
        self.write(f"home/Documents/{self.day}.txt", b"a page")
        self.write("home/Documents/diary", b"a line" * self.day)

    def night(self):
        """Run the nightly command as cron would, and return the output that cron would email."""
        self.work()
        (line,) = re.findall(r"^0 2 \* \* \* (.+)", PAGE, re.MULTILINE)
        line, count = re.subn(r"--gateway \S+ --tls", f"--gateway {self.cluster.address}", line)
        assert count == 1
        command = ["/bin/sh", "-c", f"exec 2>&1; {shlex.quote(sys.executable)} -m {line}"]
        home = self.documents.parent
        return subprocess.check_output(
            command, cwd=home, env={"HOME": str(home), "PYTHONPATH": str(ROOT)}, input="", text=True
        )

    def quiet_nights(self, count):
        """Run `count` nightly backups without starting a process for each one."""
        self.environment["CLOUDGRPC_KEY"] = (self.folder / "home" / "backup.key").read_text()
        for _ in range(count):
            self.work()
            self.here("sync", str(self.documents), "drive:/Documents")


def contents(folder):
    return {path.name: path.read_bytes() for path in folder.iterdir()}


@pytest.mark.release
def test_a_month_of_nightly_backups_reports_each_failure_and_loses_nothing(make_cluster, tmp_path):
    cluster = make_cluster(
        nodes=1,
        start=False,
        movable=True,
        **CALM | {"cluster_replication_factor": 1, "cluster_write_quorum": 1, "cluster_offline_after_s": YEAR_S},
    )
    cluster.start_gateway()
    cluster.start_node("node1")
    owner, machine = cluster.enroll("alice@example.org"), Machine(cluster, tmp_path)
    machine.write("home/backup.key", owner.add_key(folder="/backup").key.encode())
    machine.quiet_nights(7)
    with refused("UNAUTHENTICATED", "session_ended"):
        owner.ls()
    assert machine.night() == ""

    cluster.kill_gateway()
    assert re.fullmatch(r"Can't reach a gateway .+\n.+\n.+ exit code 10.\n", machine.night())
    cluster.start_gateway()
    machine.quiet_nights(7)

    admin(cluster, "quota", owner.email, "1MB", "--yes")
    machine.write("home/Documents/film", bytes(2 << 20))
    assert re.fullmatch(
        r".*film needs 2.+ is available. The trash is using .+\n.+\n.+\n.+ exit code 20.\n", machine.night()
    )
    admin(cluster, "quota", owner.email, "9MB", "--yes")
    machine.quiet_nights(7)

    cluster.login(owner.email).end_key()
    assert f"```text\n{machine.night()}```" in PAGE
    machine.write("home/backup.key", cluster.login(owner.email).add_key(folder="/backup").key.encode())
    machine.quiet_nights(6)

    assert machine.day == 31
    machine.here("sync", "drive:/Documents", str(tmp_path / "restored"))
    assert contents(tmp_path / "restored") == contents(machine.documents)
