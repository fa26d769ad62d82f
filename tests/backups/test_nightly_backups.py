"""Run the manual's backups and restores, on a machine that has nothing but an access key."""

from __future__ import annotations

import os
import re
import shlex
import subprocess
import sys
from datetime import timedelta

import pytest

from support.clients.admin_cli import admin
from support.clients.grpc_user import rejected
from support.clients.s3_client import S3Client
from support.clients.shell_user import ShellUser
from support.clusters.settings import IDLE
from support.docs.manual import PAGES, code_blocks, section
from support.processes.installed_programs import installed
from support.processes.program import ROOT

pytestmark = pytest.mark.slow

PAGE = PAGES["docs/using/computer-backup.md"]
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
        (line,) = re.findall(r"^0 2 \* \* \* (cloudgrpc .+)", PAGE, re.MULTILINE)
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
def test_restic_recipe_backs_up_and_restores_through_s3(user, tmp_path):
    installed("restic")
    s3 = S3Client(user, folder="/restic", for_backups=True)
    _, settings, first_backup, cron_line, restore, prune = (
        block for _, block in code_blocks(section("docs/using/computer-backup.md", "With restic"))
    )
    settings = settings.replace("YOUR-ID", s3.credentials.access_key).replace("YOUR-SECRET", s3.credentials.secret_key)
    (tmp_path / "restic.env").write_text(settings.replace("https://drive.example.org", s3.origin))
    documents = tmp_path / "Documents"
    documents.mkdir()
    for day, script in enumerate([first_backup, cron_line.removeprefix("0 2 * * *"), restore]):
        if script != restore:
            (documents / "diary").write_text(f"day {day}")
        subprocess.run(["/bin/sh", "-ec", script], env={"HOME": str(tmp_path), "PATH": os.defpath}, check=True)
    assert [path.read_text() for path in (tmp_path / "Restored").rglob("diary")] == ["day 1"]
    assert user.resolve("/restic/laptop/config").file.file_id
    subprocess.run(["/bin/sh", "-ec", prune], env={"HOME": str(tmp_path), "PATH": os.defpath}, check=True)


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
