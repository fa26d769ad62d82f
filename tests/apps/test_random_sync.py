"""Make random changes to a drive from two computers and the library, while killing gateways and restoring a backup.

At the end, all clients must have the same files, and any content that no one knowingly replaced must still be in a
file, a previous version or the trash. This must hold even if a share is stopped, moved or made read-only. A link or
share must never serve another file's content.
"""

from __future__ import annotations

import shutil
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import ExitStack
from datetime import UTC, datetime
from functools import partial
from itertools import count
from pathlib import PurePosixPath
from typing import TYPE_CHECKING
from urllib.parse import urlsplit

import pytest
import requests

from backups.test_lost_gateway import lose_gateway
from cloudgrpc import Drive
from support.clients.admin_cli import admin, admin_json
from support.clients.file_transfers import MIB
from support.clients.sync_folder import SyncFolder, each_app
from support.clusters.acknowledged_files import seeded_rng
from support.clusters.settings import UNHURRIED
from support.processes.program import HOST, free_port

if TYPE_CHECKING:
    import random
    from collections.abc import Callable, Iterator
    from pathlib import Path

    from support.clusters.cluster import LocalCluster
    from support.servers.postgres import Database

pytestmark = pytest.mark.slow

ANN, BOB, CARL = "ann@example.org", "bob@example.org", "carl@example.org"
SCAN_PREFIX = "scan "  # name prefix of the files that have a link and are shared with Carl
TEAM_PATH = f"shared/{BOB}/team"  # path of Bob's folder on Ann's computers
ANCHORS = ("anchor", f"{TEAM_PATH}/anchor")  # never changed, because the app stops to prompt if all its files are gone
FILES, FOLDERS = ("a.txt", "b.txt", "é c.bin"), ("one", "two", "three")
HANG_TIMEOUT_S = 20
SETTINGS = {**UNHURRIED, "upkeep_inventory_s": 1, "drive_keep_versions": 1000, "cluster_secret": "of this cluster" * 2}


class SyncedFolderActor:
    """Edits a synced folder the way a user would."""

    def __init__(self, folder: SyncFolder) -> None:
        self.folder = folder
        self.files, self.write = folder.files, folder.write

    def move(self, path: str, target: str) -> None:
        (self.folder.path / target).parent.mkdir(parents=True, exist_ok=True)
        (self.folder.path / path).rename(self.folder.path / target)

    def remove(self, path: str) -> None:
        local = self.folder.path / path
        shutil.rmtree(local) if local.is_dir() else local.unlink()

    def exists(self, path: str) -> bool:
        return (self.folder.path / path).exists()


class LibraryActor:
    """Edits a drive folder through the library. `prefix` is that folder's path on Ann's computers."""

    def __init__(self, drive: Drive, top: str, prefix: str, mirror: Path) -> None:
        self.drive, self.top, self._prefix, self._mirror = drive, top, prefix, mirror

    def files(self) -> dict[str, bytes]:
        """Sync to a local mirror and return its files. A wrong change token would leave the mirror stale."""
        self.drive.download_folder(self.top, self._mirror, delete=True)
        paths = (path for path in self._mirror.rglob("*") if path.is_file())
        return {self._prefix + path.relative_to(self._mirror).as_posix(): path.read_bytes() for path in paths}

    def write(self, path: str, content: bytes) -> None:
        self.drive.write_bytes(self._path(path), content)

    def move(self, path: str, target: str) -> None:
        self.drive.mkdir(self._path(target).parent)
        self.drive.move(self._path(path), self._path(target))

    def remove(self, path: str) -> None:
        self.drive.remove(self._path(path), recursive=True)

    def exists(self, path: str) -> bool:
        return self.drive.exists(self._path(path))

    def read_all_versions(self) -> set[bytes]:
        """Restore everything in the trash, and return the contents of every version of every file."""
        self.drive.restore_since(datetime.fromtimestamp(1, UTC))
        paths = [one.path for one in self.drive.find("/") if not one.is_folder]
        return {self.drive.read_bytes(path, version=one.number) for path in paths for one in self.drive.versions(path)}

    def _path(self, path: str) -> PurePosixPath:
        return PurePosixPath(self.top, path.removeprefix(self._prefix))


class RandomSyncScenario:
    """The state of a random test run. `needed` is the set of file contents that must not be lost.

    Each step prints what it does, so that it appears in the failure report.
    """

    def __init__(self, cluster: LocalCluster, chance: random.Random, folder: Path, stack: ExitStack, app: str) -> None:
        self.cluster, self.chance, self._folder, self._stack = cluster, chance, folder, stack
        self.needed, self._backed_up, self._numbers = set[bytes](), set[bytes](), count()
        self.permission, self._team = "", "/team"  # Ann's permission, and the folder's path in Bob's drive
        self._backed_up_share = self.permission, self._team
        self._saved: dict[str, tuple[str, set[bytes]]] = {}  # original file name -> (link, contents)
        self._users = {email: cluster.enroll(email) for email in (ANN, BOB, CARL)}
        self.computers = [
            SyncedFolderActor(SyncFolder(self._users[ANN], folder / name, app)) for name in ("left", "right")
        ]
        self._sign_in()
        for program, anchor in zip(self.programs, ANCHORS, strict=True):
            program.write(anchor, anchor.encode())
            for _ in range(3):
                self._write(program, self._new_path(anchor.removesuffix("anchor"), FILES), {})
        self.share("write")
        self._users[ANN].answer(BOB)

    def change(self) -> None:
        """Create, edit, move or delete something on a random client."""
        number = self.chance.choice([0, 0, 1, 1, 2, 3])
        client = [*self.computers, *self.programs][number]
        seen = client.files()
        tops = [anchor.removesuffix("anchor") for anchor in ANCHORS if anchor in seen]
        files = sorted(path for path in seen.keys() - ANCHORS if not path.startswith(SCAN_PREFIX))
        folders = sorted(
            {str(parent) for path in files for parent in PurePosixPath(path).parents if parent.name in FOLDERS}
        )
        kind = self.chance.choice(["create", "edit", "edit", "move", "move", "remove"]) if files else "create"
        is_folder = kind in {"move", "remove"} and folders and self.chance.random() < 0.35
        path = self.chance.choice(folders if is_folder else files or [""])
        target = self._new_path(self.chance.choice(tops), FOLDERS if is_folder else FILES)
        print(f"side {number}: {kind} {path * (kind != 'create')} {target * (kind in {'create', 'move'})}")
        if kind in {"create", "edit"}:
            self._write(client, target if kind == "create" else path, seen)
        elif kind == "remove":
            self.needed -= {content for name, content in seen.items() if f"{name}/".startswith(f"{path}/")}
            client.remove(path)
        elif not client.exists(target) and not target.startswith(f"{path}/"):
            client.move(path, target)

    def sync(self) -> None:
        """Sync one computer, or both concurrently. The app may report errors, for example if it loses a race."""
        numbers = self.chance.choice([[0], [1], [0], [1], [0, 1]])
        self._allow_read_only_losses()
        with ThreadPoolExecutor() as threads:
            print("sync", numbers, list(threads.map(lambda number: self.computers[number].folder.try_sync(), numbers)))

    def share(self, permission: str) -> None:
        """Share Bob's folder with Ann, or stop sharing it if `permission` is empty."""
        print("share:", permission or "ended")
        bob = self._users[BOB]
        team_id = bob.resolve(self._team).folder.folder_id
        if permission:
            bob.share(team_id, ANN, permission)
        elif self.permission:
            bob.unshare(file_id=team_id, email=ANN)
        self.permission = permission

    def remove_share(self) -> None:
        self._users[ANN].remove_ended_share(BOB, "team")

    def move_share(self) -> None:
        """Move and rename the shared folder as Bob."""
        target, bob = f"/archive {next(self._numbers)}/renamed", self.programs[1]
        print("share moves to", target)
        bob.drive.mkdir(PurePosixPath(target).parent)
        bob.drive.move(self._team, target)
        bob.top = self._team = target

    def reuse_name(self) -> None:
        """Link, share and edit a file on a computer, then delete or rename it and reuse its name."""
        computer, ann, name = (
            self.chance.choice(self.computers),
            self._users[ANN],
            f"{SCAN_PREFIX}{next(self._numbers)}.pdf",
        )
        print("reuse", name)
        self._allow_read_only_losses()

        def save() -> bytes:
            self._write(computer, name, computer.files())
            computer.folder.try_sync()
            assert self.programs[0].drive.read_bytes(name) == computer.files()[name]
            return computer.files()[name]

        first = save()
        file_id = ann.resolve(f"/{name}").file.file_id
        ann.share(file_id, CARL)
        self._saved[name] = ann.link(file_id).url, {first, last := save()}
        assert self._download_via_link_and_share(name) == [last, last]
        if self.chance.random() < 0.7:
            computer.remove(name)
        else:
            computer.move(name, f"{name}.old")
        computer.folder.try_sync()
        save()

    def check_links(self) -> None:
        for name, (_, contents) in self._saved.items():
            assert set(self._download_via_link_and_share(name)) <= contents, (
                f"the link or share of {name} gives another file"
            )

    def _download_via_link_and_share(self, name: str) -> list[bytes]:
        """Return the contents served by a file's link and share, skipping either if it no longer works."""
        url = f"http://{HOST}:{self.computers[0].folder.port}{urlsplit(self._saved[name][0]).path}"
        response, carl = requests.get(url, params={"download": 1}, timeout=60), self._users[CARL]
        shared = [carl.download(share.file_id) for share in carl.shared_with_me() if share.share_name == name]
        return [response.content] * response.ok + shared

    def kill_gateway(self) -> None:
        """Kill the gateway once a computer starts uploading changes, one of them large enough to be multipart."""
        computer, events = self.chance.choice(self.computers), "SELECT COUNT(*) FROM event"
        print("kill during the sync of", self.computers.index(computer))
        for padding in (0, 0, 11 * MIB):
            self._write(computer, self._new_path("", FILES), computer.files(), padding)
        self._allow_read_only_losses()
        before = self.cluster.rows(events)
        with ThreadPoolExecutor(1) as threads:
            syncing = threads.submit(computer.folder.try_sync)
            self.cluster.wait(lambda: syncing.done() or self.cluster.rows(events) != before)
            self.cluster.kill_gateway()
            self.cluster.start_gateway()
            if not wait([syncing], HANG_TIMEOUT_S).done:  # app 3.16 sometimes hangs after losing its connections
                print("the app hangs")
                computer.folder.kill()
            syncing.result()

    def back_up(self) -> None:
        print("backup")
        (self._folder / "backup").unlink(missing_ok=True)
        admin(self.cluster, "backup", self._folder / "backup")
        self._backed_up = {content for program in self.programs for content in program.files().values()}
        self._backed_up_share = self.permission, self._team

    def restore(self, database: Database | None) -> None:
        """Destroy and restore the database. Content that isn't in the backup or on a computer is lost."""
        print("restore")
        self.needed &= self._backed_up.union(*(computer.files().values() for computer in self.computers))
        lose_gateway(self.cluster, database)
        admin(self.cluster, "restore", self._folder / "backup", "--yes")
        self.cluster.start_nodes("node1")
        self.cluster.wait(lambda: not admin_json(self.cluster, "reconcile")["nodes_waiting"])
        admin(self.cluster, "reconcile", "--open", "--yes")
        self.permission, self._team = self._backed_up_share
        self._users = {email: self.cluster.login(email) for email in self._users}
        self._sign_in()
        for computer in self.computers:
            computer.folder.user = self._users[ANN]
            computer.folder.sign_in()

    def settle(self) -> None:
        """Sync until all clients have the same files."""
        for _ in range(6):
            results = [computer.folder.try_sync() for computer in self.computers]
            in_drives = self.programs[0].files() | (self.programs[1].files() if self.permission else {})
            if all(results) and all(computer.files() == in_drives for computer in self.computers):
                return
        for computer in self.computers:
            assert _summarise(computer.files()) == _summarise(in_drives), computer.folder.log[-6000:]
            computer.folder.sync()

    def _sign_in(self) -> None:
        self.programs = []
        for email, top, prefix in ((ANN, "/", ""), (BOB, self._team, f"{TEAM_PATH}/")):
            key = self._users[email].add_key(f"library {next(self._numbers)}").key
            drive = self._stack.enter_context(Drive(self.cluster.address, key=key))
            self.programs.append(LibraryActor(drive, top, prefix, self._folder / email))

    def _allow_read_only_losses(self) -> None:
        """Stop requiring unsynced work in a read-only share. The manual says that the app may delete it."""
        if self.permission == "read":
            inside = (
                content
                for computer in self.computers
                for path, content in computer.files().items()
                if path.startswith(TEAM_PATH)
            )
            self.needed -= set(inside) - set(self.programs[1].files().values())

    def _new_path(self, top: str, names: tuple[str, ...]) -> str:
        return top + "/".join([*self.chance.choices(FOLDERS, k=self.chance.randint(0, 2)), self.chance.choice(names)])

    def _write(
        self, client: SyncedFolderActor | LibraryActor, path: str, seen: dict[str, bytes], padding: int = 0
    ) -> None:
        content = f"content {next(self._numbers)}".encode() + bytes(padding + self.chance.randrange(3))
        print(f"    {path}: {_summarise({path: content})[path]}")
        self.needed = (self.needed - {seen.get(path)}) | {content}
        client.write(path, content)


def _summarise(files: dict[str, bytes]) -> dict[str, str]:
    return {path: f"{content[:20].rstrip(bytes(1)).decode()} ({len(content)})" for path, content in files.items()}


@pytest.fixture(params=["sqlite", "postgres"])
def new_database(request: pytest.FixtureRequest) -> Iterator[Callable[[], Database | None]]:
    with ExitStack() as stack:

        def create() -> Database | None:
            if request.param == "sqlite":
                return None
            database: Database = (postgres := request.getfixturevalue("postgres")).fresh_database()
            stack.callback(postgres.drop, database)
            return database

        yield create


@each_app
@pytest.mark.timeout(3600)
@pytest.mark.release
def test_random_sync_converges_without_data_loss(
    new_database: Callable[[], Database | None],
    make_cluster: Callable[..., LocalCluster],
    tmp_path: Path,
    pytestconfig: pytest.Config,
    app: str,
) -> None:
    is_long = pytestconfig.getoption("--soak")
    cluster = make_cluster(nodes=1, database=new_database(), web_port=free_port(), **SETTINGS)
    with ExitStack() as stack:
        world = RandomSyncScenario(cluster, seeded_rng(), tmp_path, stack, app)
        world.settle()
        for _ in range(4 if is_long else 1):
            disruptions = [world.back_up, world.kill_gateway, world.move_share, world.reuse_name]
            disruptions += [partial(world.share, permission) for permission in ("", "read", "write")]
            disruptions += [world.sync] * (20 if is_long else 1)
            world.chance.shuffle(disruptions)
            for disruption in (*disruptions, lambda: world.restore(new_database())):
                for _ in range(3):
                    world.change()
                world.sync()
                disruption()
                world.check_links()
            world.share("write")  # lets the computers upload their pending changes to the share
            world.settle()
        world.share("")
        world.remove_share()
        world.settle()
        kept = set[bytes]().union(*(program.read_all_versions() for program in world.programs))
    assert not _summarise({str(number): content for number, content in enumerate(world.needed - kept)})
    admin(cluster, "check")
