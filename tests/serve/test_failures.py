"""Test how a running `cloudgrpc serve` copes with killed processes, missing disks and a missing remote node."""

from __future__ import annotations

import json
import os
import re
import shutil
import sqlite3
import subprocess
import sys
import tempfile
from contextlib import closing
from pathlib import Path
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.errors import Exit
from cloudgrpc.gateway.actions.export import schedule
from support.runs.waiting import wait_until
from support.servers.served import ASKS_FOR_CODE, OWNER, PATIENCE_S, RUNNING, served_server

if TYPE_CHECKING:
    from collections.abc import Iterator

    from support.servers.postgres import Database
    from support.servers.served import ServedServer

pytestmark = [pytest.mark.slow, pytest.mark.on_disk, pytest.mark.timeout(1200)]

LINK = r"http://\S+/signin#\S+(?=\n)"


@pytest.fixture
def server(tmp_path: Path) -> Iterator[ServedServer]:
    """A server with two disks. The second is in memory, because it has to be a separate device."""
    with (
        tempfile.TemporaryDirectory(dir="/dev/shm") as memory,
        served_server(tmp_path, [tmp_path / "a", Path(memory, "b")]) as server,
    ):
        yield server


def wait_until_healthy(server: ServedServer) -> None:
    wait_until(lambda: not server.run("serve", "--check", exit_code=None).returncode, "health", PATIENCE_S)


def test_server_survives_killed_processes_and_a_replaced_disk(server: ServedServer, tmp_path: Path) -> None:
    server.start("--export-to", str(tmp_path / "export"))
    key = server.sign_in(server.wait_for(LINK))
    assert server.request_file("PUT", "notes.txt", key, b"notes").ok

    next(child for child in server.children() if "gateway" in child.cmdline()).kill()
    server.wait_for("Restarting gateway")
    wait_until_healthy(server)

    server.children()
    server.process.kill()
    server.process.wait()
    wait_until(lambda: not server.survivors(), "the children to exit", PATIENCE_S)
    server.run("serve", "--check", exit_code=Exit.FAILED)

    # The disk isn't mounted, and the server was off when the export was due.
    missing_disk = server.disks[1]
    shutil.rmtree(missing_disk)
    missing_disk.mkdir()
    (server.data / schedule.RECORD_FILE).write_text(json.dumps({"folder": str(tmp_path / "export"), "since_at": 0}))
    server.start()
    assert "--replace-disk" in server.output
    assert "signin#" not in server.output
    assert server.request_file("GET", "notes.txt", key).content == b"notes"
    exported = tmp_path / "export" / OWNER / "notes.txt"
    wait_until(exported.exists, "the export", PATIENCE_S, lambda: server.output)
    assert exported.read_bytes() == b"notes"
    assert list(missing_disk.iterdir()) == []

    server.run("serve", "--replace-disk", str(missing_disk), exit_code=Exit.USAGE)
    server.run("serve", "--replace-disk", str(missing_disk), "--yes")
    wait_until(lambda: any(missing_disk.glob("node_storage_*/??/*")), "repair", PATIENCE_S, lambda: server.output)

    (tmp_path / "old").mkdir()
    (tmp_path / "old/letter.txt").write_text("letter")
    server.run("admin", "import", str(tmp_path / "old"), "--to", OWNER, "--yes")
    assert server.request_file("GET", "old/letter.txt", key).content == b"letter"
    server.stop()


def test_lost_disk_is_replaced_by_pasting_the_warnings_command(tmp_path: Path) -> None:
    folder = tmp_path / "Anna's 100% server"
    folder.mkdir()
    with (
        tempfile.TemporaryDirectory(dir="/dev/shm") as memory,
        served_server(folder, [folder / "a", Path(memory, "My $Passport")]) as server,
    ):
        server.start()
        key = server.sign_in(server.wait_for(LINK))
        assert server.request_file("PUT", "notes.txt", key, b"notes").ok

        def find_advice() -> list[str]:
            warnings = server.admin("--status")["warnings"]
            return [warning for warning in warnings if "is missing or has failed" in warning]

        disk = server.disks[1]
        disk.rename(Path(memory, "failed"))
        disk.mkdir()
        (advice,) = wait_until(find_advice, "the warning", PATIENCE_S, lambda: server.output)
        server.paste(advice.partition("run: ")[2], answer="yes")

        wait_until(lambda: any(disk.glob("node_storage_*/??/*")), "repair", PATIENCE_S, lambda: server.output)
        wait_until(lambda: not find_advice(), "the warning to clear", PATIENCE_S)
        wait_until_healthy(server)
        assert server.request_file("GET", "notes.txt", key).content == b"notes"


def test_removed_disk_is_readmitted_and_drained_once_it_is_plugged_in_again(server: ServedServer) -> None:
    server.start()
    key = server.sign_in(server.wait_for(LINK))
    disk = server.disks[1]
    node_id = next(disk.glob("node_storage_*")).name.removeprefix("node_storage_")
    assert server.request_file("PUT", "notes.txt", key, b"notes").ok

    def can_remove(*words: str) -> bool:
        return not server.run("admin", "node", "remove", node_id, "--yes", *words, exit_code=None).returncode

    unplugged = disk.rename(disk.with_name("unplugged"))
    wait_until(lambda: can_remove("--lost"), "the node to go offline", PATIENCE_S, lambda: server.output)
    server.run("admin", "node", "readmit", node_id, "--yes")
    unplugged.rename(disk)

    wait_until(can_remove, "the node to rejoin and drain", PATIENCE_S, lambda: server.output)
    assert server.request_file("GET", "notes.txt", key).content == b"notes"


def test_restart_is_quiet_and_a_wrong_data_folder_is_caught(server: ServedServer, tmp_path: Path) -> None:
    server.start()
    addresses = set(re.findall(r"\w+ registered at \S+", server.output))
    server.stop()

    wrong = tmp_path / "elsewhere"
    for words in ([], ["--recover"]):
        result = server.run("serve", f"--data-dir={wrong}", f"--disk={server.disks[0]}", *words, exit_code=Exit.NOT_NOW)
        assert f"serve --data-dir {server.data}\n" in result.stdout
        assert "--recover" not in result.stdout + result.stderr
    assert not wrong.exists()

    server.start()
    assert set(re.findall(r"\w+ registered at \S+", server.output)) == addresses
    assert "WARNING" not in server.output
    server.stop()


def test_nightly_export_runs_when_the_disks_are_full(server: ServedServer, tmp_path: Path) -> None:
    server.start("--export-to", str(tmp_path / "export"))
    assert server.request_file("PUT", "notes.txt", server.sign_in(server.wait_for(LINK)), b"notes").ok
    server.stop()

    (server.data / schedule.RECORD_FILE).write_text(json.dumps({"folder": str(tmp_path / "export"), "since_at": 0}))
    server.start("--set", "node.disk_reserve_mb=1000000000", until="is storing files")
    wait_until((tmp_path / "export" / OWNER / "notes.txt").exists, "the export", PATIENCE_S, lambda: server.output)
    server.run("serve", "--check", exit_code=Exit.FAILED)
    server.stop()


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can mount a small disk")
def test_full_database_disk_fails_the_check_but_files_can_be_read_after_a_restart(server: ServedServer) -> None:
    server.data.mkdir()
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=64m,mode=700", "none", server.data], check=True)
    try:
        server.start()
        key = server.sign_in(server.wait_for(LINK))
        assert server.request_file("PUT", "notes.txt", key, b"notes").ok
        wait_until_healthy(server)
        fill_disk(server.data / "filler")
        assert "disk is full" in server.run("serve", "--check", exit_code=Exit.FAILED).stdout
        server.stop()

        fill_disk(server.data / "more filler")
        server.start(until=r"(?s)is storing files.*is storing files")
        assert server.request_file("GET", "notes.txt", key).content == b"notes"
        server.stop()
    finally:
        subprocess.run(["umount", "--lazy", server.data], check=True)


def fill_disk(path: Path) -> None:
    with pytest.raises(OSError, match="No space"):
        path.write_bytes(bytes(shutil.disk_usage(path.parent).total))


def test_recovery_waits_for_an_answer_about_missing_nodes(server: ServedServer, tmp_path: Path) -> None:
    server.start()
    key = server.sign_in(server.wait_for(LINK))
    code = server.code

    (tmp_path / "join").write_text(server.run("certs", "invite", "remote").stdout)
    words = ["node", "remote", "0", "1", "--join", "join", "--data-dir", "remote", "--exit-with-parent"]
    command = [sys.executable, "-m", "cloudgrpc", *words]
    with subprocess.Popen(command, cwd=tmp_path, env=server.environment, stdin=subprocess.PIPE):
        sealed_kit = tmp_path / "remote/node_storage_remote/recovery.sealed"
        wait_until(sealed_kit.exists, "the remote node to join", PATIENCE_S, lambda: server.output)
        wait_until(lambda: server.admin("--status")["backup_made_at"], "the first backup", PATIENCE_S)
        assert server.request_file("PUT", "notes.txt", key, b"notes").ok
        server.stop()

    shutil.rmtree(server.data)
    shutil.rmtree(server.disks[1])
    server.disks[1].mkdir()
    server.start(until="--recover")
    server.run("serve", "--recover", "--lost", "remote", typed=code, exit_code=Exit.NOT_NOW)
    assert server.process.poll() is None
    server.run("serve", "--check", exit_code=Exit.FAILED)

    # The first attempt restored the keys, so the recovery code isn't needed again.
    server.run("serve", "--recover", "--lost", "remote,local1,local2")
    server.wait_for(RUNNING)
    assert list(server.disks[1].iterdir()) == []
    server.stop()


def test_recovery_into_empty_postgres_ignores_old_sqlite_file(
    server: ServedServer, postgres_database: Database
) -> None:
    server.start()
    key = server.sign_in(server.wait_for(LINK))
    code = server.code
    wait_until(lambda: any(server.disks[0].glob("*/recovery.sealed")), "the sealed kit", PATIENCE_S)
    wait_until(lambda: server.admin("--status")["backup_made_at"], "the first backup", PATIENCE_S)
    assert server.request_file("PUT", "notes.txt", key, b"notes").ok
    server.stop()

    server.environment |= postgres_database.environment
    server.start(until="admin .*migrate-database")
    server.stop()
    shutil.rmtree(server.data / "secrets")
    server.start(until="--recover")
    server.run("serve", "--recover", typed=code)
    server.wait_for(RUNNING)
    assert server.request_file("GET", "notes.txt", key).content == b"notes"
    server.stop()


def test_vanished_server_starts_when_remounted_or_afresh_when_told_to(tmp_path: Path) -> None:
    with served_server(tmp_path, []) as server:
        server.start()
        # Without a separate disk, a recovery code would have nothing to unlock.
        key = server.sign_in(server.wait_for(LINK))
        assert ASKS_FOR_CODE not in server.output
        assert server.request_file("PUT", "notes.txt", key, b"notes").ok
        server.stop()

        unmounted = server.data.rename(tmp_path / "unmounted")
        server.start(until="Waiting for it to return")
        unmounted.rename(server.data)
        server.wait_for(RUNNING)
        assert server.request_file("GET", "notes.txt", key).content == b"notes"
        server.stop()

        shutil.rmtree(server.data)
        server.start(until="Waiting for it to return")
        server.paste(server.wait_for(r"rm \S+(?=\n)"))
        server.wait_for(LINK)


def test_recovery_replaces_damaged_database_and_keeps_it(server: ServedServer) -> None:
    database = server.data / "metadata.sqlite3"
    server.start()
    key = server.sign_in(server.wait_for(LINK))
    wait_until(lambda: server.admin("--status")["backup_made_at"], "the first backup", PATIENCE_S)
    assert server.request_file("PUT", "notes.txt", key, b"notes").ok
    assert "working server" in server.run("serve", "--recover", exit_code=Exit.NOT_NOW).stderr
    server.stop()

    # The gateway can't start with this damage.
    damaged = bytes(4096) + database.read_bytes()[4096:]
    database.write_bytes(damaged)
    server.start(until="so the server can't start")
    assert "--recover" in server.run("serve", "--check", exit_code=Exit.FAILED).stdout
    server.run("serve", "--recover")
    server.wait_for(RUNNING)
    (kept,) = server.data.glob("damaged-database-*/metadata.sqlite3")
    assert kept.read_bytes() == damaged
    wait_until(lambda: server.admin("--status")["backup_made_at"], "the next backup", PATIENCE_S)
    server.stop()

    # The gateway runs with this damage, so the recovery has to stop it.
    with closing(sqlite3.connect(database)) as connection:
        (page,) = connection.execute("SELECT rootpage FROM sqlite_master WHERE name = 'voucher'").fetchone()
        (page_bytes,) = connection.execute("PRAGMA page_size").fetchone()
    with database.open("r+b") as file:
        file.seek((page - 1) * page_bytes)
        file.write(bytes(page_bytes))
    server.start()
    assert server.request_file("PUT", "last.txt", key, b"last").ok
    server.run("serve", "--recover")
    wait_until_healthy(server)
    assert len(list(server.data.glob("damaged-database-*/metadata.sqlite3"))) == 2
    assert server.request_file("GET", "notes.txt", key).content == b"notes"
    assert server.request_file("GET", "last.txt", key).content == b"last"
    server.stop()
