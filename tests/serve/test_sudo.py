"""Tests that root acts as the owner of another user's data folder."""

from __future__ import annotations

import os
import shutil
import site
import sys
import tempfile
from pathlib import Path

import psutil
import pytest

import cloudgrpc
from cloudgrpc.errors import Exit
from support.runs.waiting import wait_until
from support.servers.served import PATIENCE_S, served_server

NOBODY = 65534
PYTHON = Path(sys.executable).resolve()
LIBRARIES = [Path(cloudgrpc.__file__).parents[1], Path(site.getsitepackages()[0])]
IS_PUBLIC = all(folder.stat().st_mode & 0o001 for path in (PYTHON, *LIBRARIES) for folder in (path, *path.parents))

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(os.geteuid() != 0, reason="only root can change its user"),
    pytest.mark.skipif(not IS_PUBLIC, reason="other users can't run this program"),
]


@pytest.fixture
def server():
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        for path in (folder, folder / "data", folder / "disk"):
            path.mkdir(mode=0o700, exist_ok=True)
            os.chown(path, NOBODY, NOBODY)
        with served_server(folder, [folder / "disk"]) as server:
            server.program = [str(PYTHON), "-m", "cloudgrpc"]
            server.environment["PYTHONPATH"] = os.pathsep.join(map(str, LIBRARIES))
            yield server


def test_sudo_leaves_no_root_files_in_another_users_server(server, tmp_path):
    server.start()
    assert psutil.Process(server.process.pid).uids() == (NOBODY,) * 3
    # These can still write where only root can.
    server.run("secrets", "backup", str(tmp_path / "kit"))
    server.run("export", str(tmp_path / "export"), "--yes")
    server.stop()

    (disk,) = server.disks
    shutil.rmtree(disk)
    disk.mkdir()
    os.chown(disk, NOBODY, NOBODY)
    server.run("serve", "--replace-disk", str(disk), "--yes")
    assert [path for top in (server.data, disk) for path in top.rglob("*") if path.lstat().st_uid != NOBODY] == []


@pytest.mark.parametrize("user_id", [0, NOBODY])
def test_sudo_acts_as_folders_owner_unless_server_is_roots(server, user_id):
    (server.data / "secrets").mkdir(mode=0o700)
    os.chown(server.data / "secrets", user_id, user_id)
    server.run("certs", "init", "--name", "localhost", "--yes")
    assert (server.data / "certs").stat().st_uid == user_id


def test_sudo_recovery_on_a_new_machine_gives_the_server_to_the_user_who_ran_it(server):
    server.start()
    code = server.code
    (disk,) = server.disks
    wait_until(lambda: any(disk.glob("*/recovery.sealed")), "the sealed kit", PATIENCE_S)
    server.run("admin", "backups", "--now")
    server.stop()
    shutil.rmtree(server.data)
    server.environment |= {"SUDO_UID": str(NOBODY), "SUDO_GID": str(NOBODY)}
    words = ("serve", "--recover", f"--disk={disk}", "--yes")

    (store,) = disk.iterdir()
    # First one file that root left behind, and then a folder from a machine where the user had another ID.
    for path, user_id in ((store / "recovery.sealed", 0), (store, NOBODY - 1)):
        os.chown(path, user_id, user_id)
        output = server.run(*words, typed=code, exit_code=Exit.NOT_NOW).stderr
        assert f"sudo chown -R {NOBODY}:{NOBODY} {store}" in output
        assert not server.data.exists()
        os.chown(path, NOBODY, NOBODY)

    assert "The recovery is complete" in server.run(*words, typed=code).stdout
    assert [path for top in (server.data, disk) for path in top.rglob("*") if path.lstat().st_uid != NOBODY] == []
