"""Run the manual's cron job for a month, on a machine that has nothing but an access key."""

from __future__ import annotations

import re
import shlex
import subprocess
import sys
from datetime import timedelta

import pytest

from support.clients.admin_cli import admin
from support.clients.grpc_user import rejected
from support.clients.shell_user import ShellUser
from support.clusters.settings import IDLE
from support.processes.program import ROOT

pytestmark = pytest.mark.slow

PAGE = (ROOT / "docs" / "using" / "access-keys.md").read_text(encoding="utf-8")
YEAR_S = 365 * 86400


class NightlyBackupMachine(ShellUser):
    def __init__(self, cluster, folder):
        super().__init__(cluster, folder)
        self.documents = folder / "home" / "Documents"
        self.day = 0

    def simulate_day(self):
        self.day += 1
        self.cluster.set_wrong_clock(timedelta(days=self.day))
        self.write(f"home/Documents/{self.day}.txt", b"a page")
        self.write("home/Documents/diary", b"a line" * self.day)

    def run_cron_job(self):
        """Run the nightly command as cron would, and return the output that cron would email."""
        self.simulate_day()
        (line,) = re.findall(r"^0 2 \* \* \* (.+)", PAGE, re.MULTILINE)
        line, count = re.subn(r"--gateway \S+ --tls", f"--gateway {self.cluster.address}", line)
        assert count == 1
        command = ["/bin/sh", "-c", f"exec 2>&1; {shlex.quote(sys.executable)} -m {line}"]
        home = self.documents.parent
        return subprocess.check_output(
            command, cwd=home, env={"HOME": str(home), "PYTHONPATH": str(ROOT)}, input="", text=True
        )

    def run_nights_in_process(self, count):
        """Run `count` nightly backups without starting a process for each one."""
        self.environment["CLOUDGRPC_KEY"] = (self.folder / "home" / "backup.key").read_text()
        for _ in range(count):
            self.simulate_day()
            self.run_in_process("sync", str(self.documents), "drive:/Documents")


def read_files(folder):
    return {path.name: path.read_bytes() for path in folder.iterdir()}


@pytest.mark.release
def test_month_of_nightly_backups_reports_each_failure_and_loses_nothing(make_cluster, tmp_path):
    cluster = make_cluster(
        nodes=1,
        start=False,
        movable=True,
        **IDLE | {"cluster_replication_factor": 1, "cluster_write_quorum": 1, "cluster_offline_after_s": YEAR_S},
    )
    cluster.start_gateway()
    cluster.start_node("node1")
    owner, machine = cluster.enroll("alice@example.org"), NightlyBackupMachine(cluster, tmp_path)
    machine.write("home/backup.key", owner.add_key(folder="/backup").key.encode())
    machine.run_nights_in_process(7)
    with rejected("UNAUTHENTICATED", "session_ended"):
        owner.ls()
    assert machine.run_cron_job() == ""

    cluster.kill_gateway()
    assert re.fullmatch(r"Can't reach a gateway .+\n.+\n.+ exit code 10.\n", machine.run_cron_job())
    cluster.start_gateway()
    machine.run_nights_in_process(7)

    admin(cluster, "quota", owner.email, "1MB", "--yes")
    machine.write("home/Documents/film", bytes(2 << 20))
    assert re.fullmatch(
        r".*film needs 2.+ is available. The trash is using .+\n.+\n.+\n.+ exit code 20.\n", machine.run_cron_job()
    )
    admin(cluster, "quota", owner.email, "9MB", "--yes")
    machine.run_nights_in_process(7)

    cluster.login(owner.email).revoke_key()
    assert f"```text\n{machine.run_cron_job()}```" in PAGE
    machine.write("home/backup.key", cluster.login(owner.email).add_key(folder="/backup").key.encode())
    machine.run_nights_in_process(6)

    assert machine.day == 31
    machine.run_in_process("sync", "drive:/Documents", str(tmp_path / "restored"))
    assert read_files(tmp_path / "restored") == read_files(machine.documents)
