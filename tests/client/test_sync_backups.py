"""Test that a sync keeps the local files that it replaces or deletes, and that they never fill a disk."""

from __future__ import annotations

import json
import os
import secrets
import shutil
from datetime import UTC, datetime, timedelta
from typing import TYPE_CHECKING

import pytest

from cloudgrpc import Drive
from cloudgrpc.client.transfers.partial_file import make_partial_name
from cloudgrpc.common.system import files
from cloudgrpc.errors import Exit, LocalFile, UsageWrong
from cloudgrpc.library.filesystem import DriveFileSystem
from support.clients.local_folders import after_planning, read_files, write_files
from support.clients.shell_user import ShellUser
from support.clusters.settings import IDLE
from support.files.usb_drives import mounted_stick

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from support.clients.grpc_user import GrpcUser

MIB = 1 << 20


@pytest.fixture(autouse=True)
def state(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "user/state"))
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "user/cache"))
    return tmp_path / "user/state/cloudgrpc/sync-backups"


@pytest.fixture
def drive(user: GrpcUser) -> Iterator[Drive]:
    with Drive(user.cluster.address, key=user.add_key().key) as drive:
        drive.write_bytes("/docs/plan", b"last night")
        yield drive


@pytest.fixture
def mirror(tmp_path: Path) -> Path:
    write_files(tmp_path / "mirror", {"plan": "today", "new/idea": "idea"})
    return tmp_path / "mirror"


@pytest.fixture
def shell(user: GrpcUser, tmp_path: Path) -> ShellUser:
    person = ShellUser(user.cluster, tmp_path)
    person.environment |= {"NO_COLOR": "1", "XDG_STATE_HOME": os.environ["XDG_STATE_HOME"]}
    person.use_session(user)
    return person


@pytest.fixture
def stick(tmp_path: Path) -> Iterator[Path]:
    """A disk without hard links that has about 6 MiB free."""
    with mounted_stick(tmp_path / "stick", "exfat") as folder:
        yield folder


def backdate(run: Path, days: int) -> Path:
    """Rename a run, and its pin if it has one, as if the sync had been some days ago."""
    name = f"{datetime.now(UTC) - timedelta(days=days):%Y-%m-%dT%H-%M-%SZ}"
    for path in run.parent.glob(f"{run.name}.keep"):
        path.rename(path.with_stem(name))
    return run.rename(run.with_name(name))


def test_sync_keeps_replaced_and_deleted_files_privately(drive: Drive, mirror: Path, state: Path) -> None:
    (mirror / "link").symlink_to("plan")
    drive.upload_folder(mirror / "new", "/docs")
    with (mirror / "plan").open("a") as editor:
        synced = drive.download_folder("/docs", mirror, delete=True, exclude=["/idea"])
        editor.write(", saved late")
    assert read_files(mirror) == {"plan": "last night"}
    assert read_files(synced.backup_dir) == {"plan": "today, saved late", "new/idea": "idea"}
    assert synced.backup_dir.is_relative_to(state)
    assert state.stat().st_mode & 0o777 == 0o700
    assert f"for 30 days in {synced.backup_dir}" in synced.notes[0]


@pytest.mark.parametrize("size", [1, MIB], ids=["batched", "streamed"])
def test_files_saved_during_download_are_kept(drive: Drive, mirror: Path, size: int) -> None:
    drive.write_bytes("/docs/other", b"x" * size)
    saves = {"plan": "saved again", "other": "created meanwhile"}
    synced = drive.download_folder("/docs", mirror, progress=after_planning(lambda: write_files(mirror, saves)))
    assert read_files(synced.backup_dir) == saves


def test_no_backup_keeps_nothing_but_spares_a_late_save(drive: Drive, mirror: Path, state: Path) -> None:
    save = after_planning(lambda: write_files(mirror, {"plan": "saved again"}))
    with pytest.raises(LocalFile, match="changed during the sync"):
        drive.download_folder("/docs", mirror, backup=False, progress=save)
    synced = drive.download_folder("/docs", mirror, delete=True, backup=False)
    assert set(synced.not_kept) == {mirror / "plan", mirror / "new/idea"}
    assert not {"saved again", "idea"} & set(read_files(state).values())


def test_backup_dir_is_never_overwritten_pruned_or_synced(drive: Drive, mirror: Path) -> None:
    old = mirror / "kept/old"
    for text in ("first", "second"):
        write_files(mirror, {"plan": text})
        drive.download_folder("/docs", mirror, delete=True, backup_dir=old)
    assert read_files(old) == {"plan": "first", "plan (2)": "second", "new/idea": "idea"}
    for unusable in (mirror, mirror.parent, mirror / "plan"):
        with pytest.raises(UsageWrong):
            drive.download_folder("/docs", mirror, backup_dir=unusable)


def test_copies_expire_after_30_days(drive: Drive, mirror: Path, tmp_path: Path) -> None:
    recent = backdate(drive.download_folder("/docs", mirror).backup_dir, days=29)
    expired = backdate(drive.download_folder("/docs", mirror, delete=True).backup_dir, days=31)
    drive.download_folder("/docs", tmp_path / "another mirror")
    assert (recent.exists(), expired.exists()) == (True, False)


def test_copies_of_a_running_sync_are_not_removed(drive: Drive, mirror: Path, tmp_path: Path) -> None:
    run = backdate(drive.download_folder("/docs", mirror).backup_dir, days=31)
    with os.fdopen(files.open_locked(f"{run}.lock", 0o600)):
        drive.download_folder("/docs", tmp_path / "other")
    assert read_files(run) == {"plan": "today"}


def test_sync_of_home_folder_leaves_backups_and_cache_alone(drive: Drive, tmp_path: Path) -> None:
    home = tmp_path / "user"
    write_files(home, {"plan": "today", "usb/.cloudgrpc-backups-7/a": "someone else's"})
    kept = drive.download_folder("/docs", home, delete=True).backup_dir
    assert drive.upload_folder(home, "/docs", exclude=["!*"]).transferred == 0
    drive.write_bytes(f"/docs/{kept.relative_to(home)}/plan", b"planted")
    drive.write_bytes("/docs/cache/cloudgrpc/planted", b"planted")
    synced = drive.download_folder("/docs", home, delete=True)
    assert (synced.transferred, synced.deleted, synced.excluded) == (0, 0, 3)
    assert read_files(kept) == {"plan": "today"}
    with pytest.raises(UsageWrong, match="reserved"):
        drive.download_folder("/docs", kept, delete=True)


def test_dry_run_predicts_the_report(shell: ShellUser, drive: Drive, mirror: Path, state: Path) -> None:
    write_files(mirror, {"new/more": "more", "build/a": "a", "build/b": "b"})
    words = ["sync", "--delete", "--exclude=build", "drive:/docs", str(mirror)]
    assert "delete 2 files and 1 folder; 0 files unchanged, 1 excluded\nWould keep 3" in shell.run_in_process(
        *words, "--dry-run"
    )
    predicted = json.loads(shell.run_in_process(*words, "--json", "--dry-run"))["report"]
    assert not state.exists()
    document = json.loads(shell.run_in_process(*words, "--json"))
    assert document["report"] | {"backup_dir": None} == predicted | {"backup_dir": None}
    assert (document["done"]["deleted"], predicted["deleted_files"], predicted["kept_files"]) == (1, 2, 3)


def test_backup_options_in_shell(shell: ShellUser, drive: Drive, mirror: Path, tmp_path: Path) -> None:
    option = f"--backup-dir={tmp_path / 'old'}"
    shell.run_in_process("sync", option, str(mirror), "drive:/docs", exit_code=Exit.USAGE)
    shell.run_in_process("sync", option, "--no-backup", "drive:/docs", str(mirror), exit_code=Exit.USAGE)
    assert f"in {tmp_path / 'old'}\n" in shell.run_in_process("sync", option, "drive:/docs", str(mirror))
    assert "Kept" not in shell.run_in_process("sync", "--no-backup", "--delete", "drive:/docs", str(mirror))
    assert read_files(tmp_path / "old") == {"plan": "today"}


def test_copies_stay_on_target_disk_unless_target_is_its_top(drive: Drive, stick: Path, state: Path) -> None:
    write_files(stick, {"mirror/plan": "inner", "plan": "outer"})
    inner = drive.download_folder("/docs", stick / "mirror")
    assert inner.backup_dir.is_relative_to(stick / f".cloudgrpc-backups-{os.getuid()}")
    outer = drive.download_folder("/docs", stick, delete=True)
    assert outer.backup_dir.is_relative_to(state)
    assert "different disk" in outer.notes[0]
    assert read_files(inner.backup_dir) == {"plan": "inner"}
    assert read_files(outer.backup_dir) == {"plan": "outer", "mirror/plan": "last night"}


def test_oldest_copies_are_pruned_to_make_room(drive: Drive, stick: Path) -> None:
    size = shutil.disk_usage(stick).free * 2 // 7
    runs = []
    for number in range(4):
        drive.write_bytes("/docs/film", str(number).encode() * size)
        synced = drive.download_folder("/docs", stick / "mirror")
        runs += [backdate(synced.backup_dir, days=9 - number)] if synced.kept else []
    assert [run.exists() for run in runs] == [False, True, True]
    assert "Removed the copies from 1 earlier sync" in synced.notes[1]


def test_no_copy_is_given_up_for_a_file_that_can_never_fit(drive: Drive, stick: Path) -> None:
    write_files(stick / "mirror", {"plan": "yesterday"})
    earlier = drive.download_folder("/docs", stick / "mirror").backup_dir
    write_files(stick / "mirror", {"plan": "today"})
    drive.write_bytes("/docs/film", b"n" * shutil.disk_usage(stick).total)
    with pytest.raises(LocalFile):
        drive.download_folder("/docs", stick / "mirror")
    assert read_files(earlier) == {"plan": "yesterday"}
    assert "today" in read_files(stick).values()


def test_resumed_download_only_needs_room_for_the_rest(shell: ShellUser, drive: Drive, stick: Path) -> None:
    size = shutil.disk_usage(stick).free * 55 // 100
    write_files(stick / "mirror", {"plan": "y" * MIB})
    drive.download_folder("/docs", stick / "mirror")
    drive.write_bytes("/docs/film", b"n" * size)
    film = drive.stat("/docs/film")
    partial_name = make_partial_name("film", film.id, film.version)
    write_files(stick / "mirror", {"plan": "today", partial_name: "n" * (size - MIB)})
    report = json.loads(shell.shell("sync", "drive:/docs", str(stick / "mirror"), "--json"))["report"]
    assert (report["kept_files"], report["pruned_backups"], report["extra_files"]) == (1, 0, 0)


def fill_with_film(drive: Drive, stick: Path) -> None:
    """Set up a mirror whose old film leaves no margin on the disk once the new film has arrived."""
    size = shutil.disk_usage(stick).free * 49 // 100
    write_files(stick / "mirror", {"film": "o" * size, "plan": "today"})
    drive.write_bytes("/docs/film", b"n" * size)


def test_file_is_kept_on_a_nearly_full_disk_because_a_rename_needs_no_room(drive: Drive, stick: Path) -> None:
    fill_with_film(drive, stick)
    drive.download_folder("/docs", stick / "mirror")
    assert sorted(text[:5] for text in read_files(stick).values()) == ["last ", "nnnnn", "ooooo", "today"]


def test_file_that_cannot_be_kept_is_left_unchanged(shell: ShellUser, drive: Drive, mirror: Path, stick: Path) -> None:
    write_files(mirror, {"film": "o" * shutil.disk_usage(stick).total})
    drive.write_bytes("/docs/film", b"new")
    output = shell.shell("sync", "drive:/docs", str(mirror), "--backup-dir", str(stick), exit_code=Exit.NOT_NOW)
    assert "film: was left unchanged because there isn't enough room" in output
    assert (read_files(mirror)["film"][0], read_files(mirror)["plan"]) == ("o", "last night")


def test_no_copy_is_given_up_for_files_that_together_cannot_fit(drive: Drive, stick: Path) -> None:
    write_files(stick / "mirror", {"plan": "yesterday"})
    earlier = drive.download_folder("/docs", stick / "mirror").backup_dir
    for name in "abc":
        drive.write_bytes(f"/docs/{name}", name.encode() * (shutil.disk_usage(stick).total // 2))
    with pytest.raises(LocalFile):
        drive.download_folder("/docs", stick / "mirror")
    assert read_files(earlier) == {"plan": "yesterday"}


def open_file_system(user: GrpcUser) -> DriveFileSystem:
    return DriveFileSystem(user.cluster.address, key=user.add_key(secrets.token_hex(4)).key)


DOWNLOADS = {
    "shell": lambda shell, _user, mirror: shell.shell("download", "/docs/plan", "-o", str(mirror)),
    "shell, several files": lambda shell, _user, mirror: shell.shell("download", "/docs/*", "-o", str(mirror)),
    "library": lambda _shell, user, mirror: open_file_system(user).drive.download("/docs/plan", mirror),
    "fsspec": lambda _shell, user, mirror: open_file_system(user).get("/docs/*", str(mirror)),
}


@pytest.mark.parametrize("way", DOWNLOADS)
def test_download_keeps_local_edit_but_not_one_of_the_drives_versions(
    shell: ShellUser, drive: Drive, user: GrpcUser, mirror: Path, state: Path, way: str
) -> None:
    drive.write_bytes("/docs/other", b"other")
    for next_version in (b"this night", b"tomorrow", b"tomorrow"):
        DOWNLOADS[way](shell, user, mirror)
        drive.write_bytes("/docs/plan", next_version)
    DOWNLOADS[way](shell, user, mirror)
    assert read_files(mirror)["plan"] == "tomorrow"
    assert [text for name, text in read_files(state).items() if not name.endswith(".json")] == ["today"]


def test_download_keeps_local_edit_with_the_size_of_a_version(drive: Drive, mirror: Path, state: Path) -> None:
    drive.write_bytes("/docs/plan", b"mark: 12")
    (mirror / "plan").write_text("mark: 17")
    drive.download("/docs/plan", mirror / "plan")
    assert "mark: 17" in read_files(state).values()


def test_download_of_a_range_keeps_the_file_that_it_replaces(shell: ShellUser, drive: Drive, mirror: Path, state: Path):
    output = shell.shell("download", "/docs/plan", "--range", "0-3", "-o", str(mirror / "plan"))
    assert "Kept 1 replaced" in output
    assert (read_files(mirror)["plan"], "today" in read_files(state).values()) == ("last", True)


def test_download_leaves_file_that_cannot_be_kept_unless_backups_are_off(drive: Drive, mirror: Path, state: Path):
    state.parent.mkdir(parents=True)
    state.write_text("not a folder")
    with pytest.raises(LocalFile, match="was left unchanged"):
        drive.download("/docs/plan", mirror)
    assert read_files(mirror)["plan"] == "today"
    assert drive.download("/docs/plan", mirror, backup=False).backup_dir is None
    assert read_files(mirror)["plan"] == "last night"


def test_recursive_uploads_leave_out_backups(shell: ShellUser, drive: Drive, user: GrpcUser, mirror: Path, tmp_path):
    drive.download("/docs/plan", mirror)
    write_files(tmp_path / "user", {"letter": "hello"})
    shell.shell("upload", "-r", str(tmp_path / "user"), "--to", "/docs")
    file_system = open_file_system(user)
    file_system.put(str(tmp_path / "user"), "/docs/again", recursive=True)
    assert file_system.find("/docs") == ["/docs/again/letter", "/docs/plan", "/docs/user/letter"]


def test_copies_never_expire_or_go_missing_after_server_is_reverted(make_cluster, mirror: Path) -> None:
    cluster = make_cluster(nodes=1, **IDLE)
    alice = cluster.enroll("alice@example.org")
    with Drive(cluster.address, key=alice.add_key().key) as drive:
        drive.write_bytes("/docs/plan", b"last night")
        earlier = backdate(drive.download_folder("/docs", mirror).backup_dir, days=29)
    earlier = backdate(earlier, days=31)
    cluster.run("admin", "mark-reverted", "--data-dir", str(cluster.data), "--yes").check_returncode()

    with Drive(cluster.address, key=cluster.login(alice.email).add_key("new").key) as drive:
        drive.download_folder("/docs", mirror.with_name("first sync after the revert"))
        assert "restored or reverted" in drive.download_folder("/docs", mirror).notes[0]
        save = after_planning(lambda: write_files(mirror, {"new/idea": "a better idea"}))
        with pytest.raises(LocalFile, match="changed during the sync"):
            drive.download_folder("/docs", mirror, delete=True, progress=save)
        during = backdate(drive.download_folder("/docs", mirror, delete=True).backup_dir, days=32)
        write_files(mirror, {"plan": "later"})
        after = backdate(drive.download_folder("/docs", mirror).backup_dir, days=33)
        assert drive.download_folder("/docs", mirror).notes == ()
        assert (earlier.exists(), during.exists(), after.exists()) == (True, True, False)
