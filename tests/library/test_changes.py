"""`Drive.changes` and the shell's `watch` report what has changed in a folder since a cursor."""

import json
from datetime import UTC, datetime

import pytest

from cloudgrpc import Drive
from cloudgrpc.client.folder_changes import find_changes
from cloudgrpc.client.places import Places, WorkingFolder
from cloudgrpc.client.session import Gateway, Session
from cloudgrpc.common.system.locks import lock_file
from cloudgrpc.errors import CursorDamaged, CursorForOtherFolder, Exit, FolderBusy, Missing
from support.clients.file_transfers import new_user
from support.clients.shell_user import ShellUser
from support.clients.team_client import create_team, set_disabled
from support.clusters.database_snapshot import DatabaseSnapshot


def connect(user, **options):
    return Drive(user.cluster.address, key=user.add_key(**options).key)


@pytest.fixture
def drive(user):
    with connect(user, name="writer") as drive:
        for path in ("/in/a/one.txt", "/in/b/two.txt", "/in/three.txt"):
            drive.write_bytes(path, b"old")
        yield drive


def describe(changes):
    return [" ".join(filter(None, (item.change, item.path, item.previous_path))) for item in changes.items]


def test_changes_are_reported_until_the_new_cursor_is_used(drive):
    first = drive.changes("/in")
    assert [item.change for item in first.items] == ["added"] * 5
    assert not drive.changes("/in", first.cursor).items
    drive.write_bytes("/in/a/one.txt", b"new")
    drive.move("/in/a", "/in/c")
    drive.move("/in/three.txt", "/in/c/")
    drive.move("/in/b", "/outside")
    drive.write_bytes("/in/four.txt", b"")
    for _ in range(2):
        second = drive.changes("/in", first.cursor)
        assert describe(second) == [
            "deleted /in/b/two.txt",
            "deleted /in/b",
            "moved /in/c /in/a",
            "moved /in/c/one.txt /in/a/one.txt",
            "moved /in/c/three.txt /in/three.txt",
            "added /in/four.txt",
            "changed /in/c/one.txt",
        ]
    drive.move("/in", "/renamed")
    assert not drive.changes("/renamed", second.cursor).items


def test_changes_follow_a_rewind_with_a_key_limited_to_the_folder(user, drive):
    before = datetime.now(UTC)
    with connect(user, folder="/in", read_only=True) as limited:
        drive.remove("/in/three.txt")
        drive.write_bytes("/in/a/one.txt", b"bad")
        cursor = limited.changes("/").cursor
        drive.rewind("/in", before)
        assert describe(limited.changes("/", cursor)) == ["added /three.txt", "changed /a/one.txt"]


@pytest.mark.release
def test_changes_follow_a_restore_that_reuses_version_numbers(cluster):
    user = new_user(cluster)
    user.upload("a.txt", b"one")
    key = user.add_key().key
    snapshot = DatabaseSnapshot(cluster)
    with Drive(cluster.address, key=key) as drive:
        drive.write_bytes("/a.txt", b"two")
        drive.write_bytes("/lost.txt", b"")
        cursor = drive.changes().cursor
    cluster.stop_gateway()
    snapshot.restore()
    snapshot.close()
    cluster.start_gateway()
    with Drive(cluster.address, key=key) as drive:
        assert drive.write_bytes("/a.txt", b"six").version == 2
        assert describe(drive.changes("/", cursor)) == ["deleted /lost.txt", "changed /a.txt"]


def test_unavailable_team_folder_raises_instead_of_reporting_deletions(user):
    team = create_team(user, "Design")
    ben = team.add(new_user(user.cluster), "viewer")
    path = f"shared:{team.short_name}/Design"
    with connect(ben) as drive:
        cursor = drive.changes(path).cursor
        user.upload("plan.txt", b"x", folder=team.folder_id)
        changes = drive.changes(path, cursor)
        assert [(item.change, drive.read_bytes(item.path)) for item in changes.items] == [("added", b"x")]
        set_disabled(team.owner)
        with pytest.raises(Missing):
            drive.changes(path, changes.cursor)
        set_disabled(team.owner, is_disabled=False)
        assert not drive.changes(path, changes.cursor).items
        team.set_role_as_admin(ben.email, "none")
        with pytest.raises(Missing):
            drive.changes(path, changes.cursor)


def test_wrong_cursor_is_rejected(drive):
    cursor = drive.changes("/in").cursor
    for damaged in ("nonsense", cursor[:-12], f"{cursor[:40]}AAAA{cursor[44:]}", f"{cursor}é"):
        with pytest.raises(CursorDamaged):
            drive.changes("/in", damaged)
    drive.remove("/in", recursive=True)
    drive.mkdir("/in")
    with pytest.raises(CursorForOtherFolder):
        drive.changes("/in", cursor)


class InterruptedPlaces(Places):
    """Calls `interrupt` with each folder's path after listing it."""

    def pages(self, folder, *arguments, **options):
        yield from super().pages(folder, *arguments, **options)
        self.interrupt(folder.path)


@pytest.fixture
def places(user):
    with Gateway(user.cluster.address) as gateway:
        yield InterruptedPlaces(Session(gateway, user.token), WorkingFolder())


@pytest.mark.parametrize(("source", "target"), [("/in/a/one.txt", "/in/b/"), ("/in/b/two.txt", "/in/a/")])
def test_move_during_the_listing_is_not_a_deletion(drive, places, source, target):
    cursor = drive.changes("/in").cursor
    for folder in "ab":
        drive.mkdir(f"/in/{folder}/new")
    places.interrupt = lambda path: path == "/in/b" and drive.exists(source) and drive.move(source, target)
    changes, cursor = find_changes(places, places.folder("/in"), cursor)
    assert [change.kind for change in changes] == ["moved", "added", "added"]
    assert not drive.changes("/in", cursor).items


def test_busy_folder_reports_uploads_but_no_deletions(drive, places):
    cursor = drive.changes("/in").cursor
    drive.write_bytes("/in/new.txt", b"")
    places.interrupt = lambda _: drive.write_bytes("/in/busy.txt", datetime.now(UTC).isoformat().encode())
    changes, cursor = find_changes(places, places.folder("/in"), cursor)
    assert [change.path for change in changes] == ["/in/new.txt"]
    drive.remove("/in/new.txt")
    with pytest.raises(FolderBusy):
        find_changes(places, places.folder("/in"), cursor)
    assert describe(drive.changes("/in", cursor)) == ["deleted /in/new.txt", "added /in/busy.txt"]


def test_watch_saves_its_state_only_after_the_command_succeeds(user, drive, tmp_path):
    shell = ShellUser(user.cluster, tmp_path)
    shell.use_session(user)
    watch = ("watch", "/in", "--state", str(tmp_path / "state"))
    assert "added    /in/a/\n" in shell.run_in_process(*watch)
    drive.move("/in/three.txt", "/in/3.txt")
    assert "exit code 3" in shell.run_in_process(*watch, "--exec", "exit 3", exit_code=Exit.FAILED)
    with lock_file(tmp_path / "state.lock"):
        shell.run_in_process(*watch, exit_code=Exit.NOT_NOW)
    printed = json.loads(shell.run_in_process(*watch, "--json", "--dry-run"))
    assert [(each["change"], each["path"], each["from"]) for each in printed] == [
        ("moved", "/in/3.txt", "/in/three.txt")
    ]
    shell.run_in_process(*watch, "--exec", f"cat > {tmp_path}/handled")
    assert json.loads((tmp_path / "handled").read_text()) == printed
    assert shell.run_in_process(*watch, "--exec", "exit 3") == ""


def test_watch_never_overwrites_another_file(user, drive, tmp_path):
    shell = ShellUser(user.cluster, tmp_path)
    shell.use_session(user)
    notes = shell.write("notes.txt", b"precious")
    shell.run_in_process("watch", "/in", "--state", str(notes), exit_code=Exit.BAD_INPUT)
    assert notes.read_bytes() == b"precious"
