"""Test rewinding from the library and the shell, what devices see afterwards, and recovery from a crash."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime, timedelta

import pytest

from cloudgrpc.client import history
from cloudgrpc.client.session import Gateway, Session, client_words
from cloudgrpc.errors import Exit, WouldReveal
from cloudgrpc.gateway.actions.files.rewinds import STEPS_PER_CALL
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.dav_client import DavClient
from support.clients.file_transfers import count_versions, limit_quota, new_user
from support.clients.grpc_user import rejected
from support.clusters.settings import UNHURRIED
from support.metadata import large_folder
from trash.test_retention import make_shell, open_library, save


def an_hour_ago() -> datetime:
    return datetime.now(UTC) - timedelta(hours=1)


def test_rewind_from_shell_and_library_undoes_ransomware_and_device_sees_it(idle_cluster, tmp_path):
    ada = new_user(idle_cluster)
    device, shell = DavClient(ada), make_shell(ada, tmp_path)
    for name in "ab":
        device("PUT", f"/{name}", 201, f"good {name}")
    with idle_cluster.transaction("rw") as cursor:
        cursor.execute(f"UPDATE entry SET created_at = 1 WHERE account_id = '{ada.user_id}'")
    device("PUT", "/a", 204, "encrypted")
    device("PUT", "/b.locked", 201, "encrypted")
    device("DELETE", "/b", 204)
    tag = device("GET", "/a", 200).headers["ETag"]
    output = shell.run_in_process("rewind", "/", "--to", "1h", "--dry-run")
    assert output.splitlines() == [
        "Revert to earlier content: 1 (1 file, 6 B)",
        "  /a",
        "Restore from the trash: 1 (1 file, 6 B)",
        "  /b",
        "Move to the trash: 1 (1 file, 9 B)",
        "  /b.locked",
    ]
    assert ada.names() == ["a", "b.locked"]
    assert "rewind --undo" in shell.run_in_process("rewind", "/", "--to", "1h", "--yes")
    assert [device("GET", f"/{name}", 200).text for name in ada.names()] == ["good a", "good b"]
    assert device("GET", "/a", 200).headers["ETag"] != tag
    assert "nothing to undo" in shell.run_in_process("rewind", "/", "--to", "1h", "--yes")
    with open_library(ada) as drive:
        assert drive.undo_rewind().counts == {"reverted": 1, "restored": 1, "trashed": 1}
        assert drive.rewind("/", an_hour_ago(), dry_run=True).paths["trashed"] == ["/b.locked"]
    assert device("GET", "/a", 200).text == "encrypted"
    shell.run_in_process("rewind", "--undo", "--yes")
    assert ada.names() == ["a", "b"]
    for wrong in (["/"], ["--to", "1h"], ["/", "--undo"], ["/", "--to", "never"]):
        shell.run_in_process("rewind", *wrong, exit_code=Exit.USAGE)
    with rejected("PERMISSION_DENIED"):
        token = ada.add_key(folder="/f").key
        idle_cluster.history.Rewind(pb.RewindRequest(session_token=token, moment=an_hour_ago().isoformat()))


def test_shell_rewind_fails_after_doing_the_rest_if_something_is_lost_but_not_if_skipped(idle_cluster, tmp_path):
    ada = new_user(idle_cluster)
    shell = make_shell(ada, tmp_path)
    gone_id = ada.upload("gone", b"good").file_id
    essay_id = ada.upload("essay", b"good").file_id
    backup_app = DavClient(ada, folder="/restic", for_backups=True)
    with idle_cluster.transaction("rw") as cursor:
        cursor.execute(f"UPDATE entry SET created_at = 1 WHERE account_id = '{ada.user_id}'")
    backup_app("PUT", "/pack", 201, "new")
    ada.upload("essay", b"encrypted")
    output = shell.run_in_process("rewind", "/", "--to", "1h", "--yes")
    assert "could break its backups: 1 (1 file, 3 B)\n  /restic/\n" in output
    assert backup_app.read("/pack") == b"new"

    ada.upload("essay", b"encrypted")
    ada.delete(gone_id)
    ada.delete(gone_id, permanent=True)
    shell.run_in_process("rewind", "/", "--to", "1h", "--dry-run")
    for _ in range(2):
        shell.run_in_process("rewind", "/", "--to", "1h", "--yes", exit_code=Exit.FAILED)
        assert ada.download(essay_id) == b"good"


def test_shell_rewind_lists_skipped_files_and_options_include_them(idle_cluster, tmp_path):
    ada = new_user(idle_cluster)
    shell = make_shell(ada, tmp_path)
    shell.run_in_process("mkdir", "/trip")
    device = DavClient(ada)
    device("PUT", "/trip/passport", 201, "private")
    with idle_cluster.transaction("rw") as cursor:
        cursor.execute(f"UPDATE entry SET created_at = 1 WHERE account_id = '{ada.user_id}'")
    device("DELETE", "/trip/passport", 204)
    device("PUT", "/new.jpg", 201, "photo")
    shell.run_in_process("share", "member@example.org", "/trip")
    output = shell.run_in_process("rewind", "/", "--to", "1h", "--yes", exit_code=WouldReveal.exit_code)
    assert "nothing else to undo" not in output
    assert "--trash-photos): 1 (1 file, 5 B)\n  /new.jpg" in output
    assert "(add --reveal to rewind them): 1 (1 file, 7 B)\n  /trip/passport" in output
    device("GET", "/trip/passport", 404)
    shell.run_in_process("rewind", "/", "--to", "1h", "--reveal", "--trash-photos", "--yes")
    device("GET", "/trip/passport", 200)
    device("GET", "/new.jpg", 404)


@pytest.mark.parametrize(("size", "free_files"), [(1000, 11), (300_000, 4)])
def test_shell_mass_overwrite_on_nearly_full_drive_is_protected_and_reported(idle_cluster, tmp_path, size, free_files):
    ada = new_user(idle_cluster)
    shell = make_shell(ada, tmp_path)
    # The fixture doesn't sign in the way the shell does, so set the client name by hand.
    idle_cluster.change(f"UPDATE session SET client = '{client_words('laptop')}' WHERE account_id = '{ada.user_id}'")
    folder = tmp_path / "work"
    folder.mkdir()

    def sync(mark: bytes, exit_code: int | None) -> None:
        for number in range(30):
            (folder / str(number)).write_bytes((mark + bytes([number])) * (size // 2))
        shell.run_in_process("sync", str(folder), "drive:/work", exit_code=exit_code)

    sync(b"g", 0)
    limit_quota(ada, (30 + free_files) * size)
    # Overwrite every file, and accept any exit code. Uploads accepted before the mass change protection started are
    # still stored, so it's possible that none are rejected.
    sync(b"x", None)
    owner_filter = f"account_id = '{ada.user_id}'"
    idle_cluster.change(f"UPDATE job SET due_at = 0 WHERE kind = 'mass_change' AND {owner_filter}")
    idle_cluster.run_round("rewinds")
    (report,) = ada.storage().mass_deletions
    assert report.device.endswith("on laptop")
    sync(b"y", Exit.LIMIT)
    first_versions = f"SELECT COUNT(*) FROM version JOIN entry USING (entry_id) WHERE number = 1 AND {owner_filter}"
    assert idle_cluster.rows(f"{first_versions} AND purged_at IS NULL") == [(30,)]


def make_overwritten_drive(cluster, count):
    """Create a user whose files have all just been overwritten.

    Return the user and a function that counts the files that have their original content.
    """
    ada = new_user(cluster)
    large_folder.fill(cluster, ada, ada.mkdir("all"), count)
    at, files = int(datetime.now(UTC).timestamp() * 1e6), "FROM entry WHERE kind = 'file'"
    for statement in (
        "UPDATE entry SET created_at = 1 WHERE kind = 'folder'",
        f"""INSERT INTO former_state (entry_id, ended_at, account_id, parent_id, name, version_id, created_at)
            SELECT entry_id, {at}, account_id, parent_id, name, version_id, 1 {files}""",
        f"""INSERT INTO version (version_id, entry_id, number, size_bytes, digest, mime_type, created_at)
            SELECT 'x' || entry_id, entry_id, 2, 0, '', 'text/plain', {at} {files}""",
        f"UPDATE entry SET version_id = 'x' || entry_id, modified_at = {at} WHERE kind = 'file'",
    ):
        with cluster.transaction("rw") as cursor:
            cursor.execute(statement)
    return ada, lambda: cluster.rows(f"SELECT COUNT(*) {files} AND version_id NOT LIKE 'x%'")[0][0]


@pytest.mark.slow
def test_rewind_finishes_after_gateway_is_killed(make_cluster):
    cluster = make_cluster(nodes=1, **UNHURRIED)
    ada, count_good = make_overwritten_drive(cluster, 2000)
    limit_quota(ada, 1)
    call = cluster.history.Rewind.future(pb.RewindRequest(session_token=ada.token, moment=an_hour_ago().isoformat()))
    cluster.wait(count_good, what="the first steps")
    cluster.kill_gateway()
    call.cancel()
    cluster.change("UPDATE job SET due_at = 0 WHERE kind = 'rewind'")  # the rewind is unfinished
    cluster.start_gateway()
    cluster.wait(lambda: count_good() == 2000, 180, "the rest")


@pytest.mark.release
@pytest.mark.timeout(600)
def test_client_resuming_already_finished_rewind_trashes_nothing(make_cluster):
    cluster = make_cluster(nodes=1, **UNHURRIED)
    ada, count_good = make_overwritten_drive(cluster, STEPS_PER_CALL + 1)
    request = pb.PreviewRewindRequest(session_token=ada.token, moment=an_hour_ago().isoformat())
    later_previews = []

    def sleep_between_calls(_left):
        later_previews.append(cluster.history.PreviewRewind(request))
        cluster.change("UPDATE job SET due_at = 0 WHERE kind = 'rewind'")
        cluster.run_round("rewinds")
        cluster.wait(lambda: not cluster.rows("SELECT 1 FROM job WHERE kind = 'rewind'"), 180, "the rest")
        ada.upload("saved meanwhile", b"new")

    with Gateway(cluster.address) as gateway:
        session = Session(gateway, ada.token)
        assert history.rewind(session, cluster.history.PreviewRewind(request), sleep_between_calls) == 0
        # A preview of the unfinished rewind can also be confirmed after the rewind has finished.
        assert history.rewind(session, later_previews[0]) == 0
    assert ada.names() == ["saved meanwhile"]
    assert count_good() == STEPS_PER_CALL + 2


@pytest.mark.soak
@pytest.mark.timeout(1800)
def test_rewind_of_100_000_files_does_not_block_other_writers(make_cluster):
    cluster = make_cluster(nodes=1, **UNHURRIED)
    ada, count_good = make_overwritten_drive(cluster, 100_000)
    bob = new_user(cluster)
    with open_library(ada) as drive, ThreadPoolExecutor() as pool:
        rewound = pool.submit(drive.rewind, "/", an_hour_ago())
        cluster.wait(lambda: count_good() or rewound.done(), 900, "the first steps")
        for number in range(10):
            bob.mkdir(str(number))
        assert count_good() < 100_000, "the writes have waited for the end of the rewind"
    assert (rewound.result().counts, count_good()) == ({"reverted": 100_000}, 100_000)


def test_shell_asks_before_restoring_version_never_shown_by_link(idle_cluster, tmp_path):
    ada = new_user(idle_cluster)
    shell = make_shell(ada, tmp_path)
    ada.link(save(ada, "plan", 1, 2))

    terminal = shell.terminal("versions", "restore", "plan", "1")
    terminal.expect_exact("through a link or share. Restore it? [y/N]")
    terminal.sendline("n")
    assert terminal.wait_for_exit() == Exit.OK
    assert count_versions(ada, "plan") == 2

    assert shell.terminal("versions", "restore", "plan", "1", "--yes").wait_for_exit() == Exit.OK
    assert count_versions(ada, "plan") == 3
