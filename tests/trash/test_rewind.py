"""Test rewinding from the library and the shell, what devices see afterwards, and recovery from a crash."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime, timedelta

import pytest

from cloudgrpc.actions.files.rewinds import STEPS_PER_CALL
from cloudgrpc.client import history
from cloudgrpc.client.session import Gateway, Session, client_words
from cloudgrpc.errors import Exit
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support import large_folder
from support.clients.dav_client import Dav
from support.clients.file_transfers import limit_quota, someone, versions_of
from support.clients.grpc_user import refused
from support.settings import UNHURRIED
from trash.test_retention import library_of, save, shell_of


def an_hour_ago() -> datetime:
    return datetime.now(UTC) - timedelta(hours=1)


def test_ransomware_is_undone_by_shell_and_library_and_a_device_sees_it(calm, tmp_path):
    ada = someone(calm)
    device, shell = Dav(ada), shell_of(ada, tmp_path)
    for name in "ab":
        device("PUT", f"/{name}", 201, f"good {name}")
    with calm.transaction("rw") as cursor:
        cursor.execute(f"UPDATE entry SET created_at = 1 WHERE account_id = '{ada.user_id}'")
    device("PUT", "/a", 204, "encrypted")
    device("PUT", "/b.locked", 201, "encrypted")
    device("DELETE", "/b", 204)
    tag = device("GET", "/a", 200).headers["ETag"]
    shown = shell.here("rewind", "/", "--to", "1h", "--dry-run")
    assert shown.splitlines() == [
        "Revert to earlier content: 1 (1 file, 6 B)",
        "  /a",
        "Restore from the trash: 1 (1 file, 6 B)",
        "  /b",
        "Move to the trash: 1 (1 file, 9 B)",
        "  /b.locked",
    ]
    assert ada.names() == ["a", "b.locked"]
    assert "rewind --undo" in shell.here("rewind", "/", "--to", "1h")
    assert [device("GET", f"/{name}", 200).text for name in ada.names()] == ["good a", "good b"]
    assert device("GET", "/a", 200).headers["ETag"] != tag
    assert "nothing to undo" in shell.here("rewind", "/", "--to", "1h")
    with library_of(ada) as drive:
        assert drive.undo_rewind().counts == {"reverted": 1, "restored": 1, "trashed": 1}
        assert drive.rewind("/", an_hour_ago(), dry_run=True).paths["trashed"] == ["/b.locked"]
    assert device("GET", "/a", 200).text == "encrypted"
    shell.here("rewind", "--undo")
    assert ada.names() == ["a", "b"]
    for wrong in (["/"], ["--to", "1h"], ["/", "--undo"], ["/", "--to", "never"]):
        shell.here("rewind", *wrong, exit_code=Exit.USAGE)
    with refused("PERMISSION_DENIED"):
        token = ada.add_key(folder="/f").key
        calm.history.Rewind(pb.RewindRequest(session_token=token, moment=an_hour_ago().isoformat()))


def test_the_shell_names_what_it_leaves_out_and_the_options_include_it(calm, tmp_path):
    ada = someone(calm)
    shell = shell_of(ada, tmp_path)
    shell.here("mkdir", "/trip")
    device = Dav(ada)
    device("PUT", "/trip/passport", 201, "private")
    with calm.transaction("rw") as cursor:
        cursor.execute(f"UPDATE entry SET created_at = 1 WHERE account_id = '{ada.user_id}'")
    device("DELETE", "/trip/passport", 204)
    device("PUT", "/new.jpg", 201, "photo")
    shell.here("share", "member@example.org", "/trip")
    shown = shell.here("rewind", "/", "--to", "1h")
    assert "--trash-photos): 1 (1 file, 5 B)\n  /new.jpg" in shown
    assert "(add --reveal to rewind them): 1 (1 file, 7 B)\n  /trip/passport" in shown
    device("GET", "/trip/passport", 404)
    shell.here("rewind", "/", "--to", "1h", "--reveal", "--trash-photos")
    device("GET", "/trip/passport", 200)
    device("GET", "/new.jpg", 404)


@pytest.mark.parametrize(("size", "free_files"), [(1000, 11), (300_000, 4)])
def test_what_a_signed_in_shell_overwrites_on_a_nearly_full_drive_is_protected_and_reported(
    calm, tmp_path, size, free_files
):
    ada = someone(calm)
    shell = shell_of(ada, tmp_path)
    # The fixture doesn't sign in the way the shell does, so set the client name by hand.
    calm.change(f"UPDATE session SET client = '{client_words('laptop')}' WHERE account_id = '{ada.user_id}'")
    folder = tmp_path / "work"
    folder.mkdir()

    def sync(mark: bytes, exit_code: int | None) -> None:
        for number in range(30):
            (folder / str(number)).write_bytes((mark + bytes([number])) * (size // 2))
        shell.here("sync", str(folder), "drive:/work", exit_code=exit_code)

    sync(b"g", 0)
    limit_quota(ada, (30 + free_files) * size)
    # Uploads accepted before the protection started are still stored, so it's possible that none are rejected.
    sync(b"x", None)
    is_hers = f"account_id = '{ada.user_id}'"
    calm.change(f"UPDATE job SET due_at = 0 WHERE kind = 'mass_change' AND {is_hers}")
    calm.run_round("rewinds")
    (report,) = ada.storage().mass_deletions
    assert report.device.endswith("on laptop")
    sync(b"y", Exit.LIMIT)
    first_versions = f"SELECT COUNT(*) FROM version JOIN entry USING (entry_id) WHERE number = 1 AND {is_hers}"
    assert calm.rows(f"{first_versions} AND purged_at IS NULL") == [(30,)]


def overwritten(cluster, count):
    """Create a user whose files have all just been overwritten.

    Return the user and a function that counts the files that have their original content.
    """
    ada = someone(cluster)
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
def test_a_rewind_is_finished_after_the_gateway_was_killed_midway(make_cluster):
    cluster = make_cluster(nodes=1, **UNHURRIED)
    ada, good = overwritten(cluster, 2000)
    limit_quota(ada, 1)
    call = cluster.history.Rewind.future(pb.RewindRequest(session_token=ada.token, moment=an_hour_ago().isoformat()))
    cluster.wait(good, what="the first steps")
    cluster.kill_gateway()
    call.cancel()
    cluster.change("UPDATE job SET due_at = 0 WHERE kind = 'rewind'")  # the rewind is unfinished
    cluster.start_gateway()
    cluster.wait(lambda: good() == 2000, 180, "the rest")


@pytest.mark.slow
@pytest.mark.timeout(600)
def test_a_client_that_wakes_after_the_gateway_has_finished_its_rewind_trashes_nothing(make_cluster):
    cluster = make_cluster(nodes=1, **UNHURRIED)
    ada, good = overwritten(cluster, STEPS_PER_CALL + 1)
    request = pb.PreviewRewindRequest(session_token=ada.token, moment=an_hour_ago().isoformat())
    previews_of_the_rest = []

    def sleep_between_calls(_left):
        previews_of_the_rest.append(cluster.history.PreviewRewind(request))
        cluster.change("UPDATE job SET due_at = 0 WHERE kind = 'rewind'")
        cluster.run_round("rewinds")
        cluster.wait(lambda: not cluster.rows("SELECT 1 FROM job WHERE kind = 'rewind'"), 180, "the rest")
        ada.upload("saved meanwhile", b"new")

    with Gateway(cluster.address) as gateway:
        session = Session(gateway, ada.token)
        assert history.rewind(session, cluster.history.PreviewRewind(request), sleep_between_calls) == 0
        # A preview of the unfinished rewind can also be confirmed after the rewind has finished.
        assert history.rewind(session, previews_of_the_rest[0]) == 0
    assert ada.names() == ["saved meanwhile"]
    assert good() == STEPS_PER_CALL + 2


@pytest.mark.soak
@pytest.mark.timeout(1800)
def test_others_can_write_while_100_000_files_are_rewound(make_cluster):
    cluster = make_cluster(nodes=1, **UNHURRIED)
    ada, good = overwritten(cluster, 100_000)
    bob = someone(cluster)
    with library_of(ada) as drive, ThreadPoolExecutor() as pool:
        rewound = pool.submit(drive.rewind, "/", an_hour_ago())
        cluster.wait(lambda: good() or rewound.done(), 900, "the first steps")
        for number in range(10):
            bob.mkdir(str(number))
        assert good() < 100_000, "the writes have waited for the end of the rewind"
    assert (rewound.result().counts, good()) == ({"reverted": 100_000}, 100_000)


def test_the_shell_asks_before_it_restores_a_version_that_a_link_has_never_shown(calm, tmp_path):
    ada = someone(calm)
    shell = shell_of(ada, tmp_path)
    ada.link(save(ada, "plan", 1, 2))

    asked = shell.terminal("versions", "restore", "plan", "1")
    asked.expect_exact("will see version 1 for the first time. Restore it? [y/N]")
    asked.sendline("n")
    assert asked.left() == Exit.OK
    assert versions_of(ada, "plan") == 2

    assert shell.terminal("versions", "restore", "plan", "1", "--yes").left() == Exit.OK
    assert versions_of(ada, "plan") == 3
