"""A file keeps its ID, links, shares and versions, whatever steps a program takes to save it."""

from __future__ import annotations

import random
import shlex
import socket
from contextlib import closing
from pathlib import Path
from typing import TYPE_CHECKING, Any
from urllib.parse import quote, urlsplit

import grpc
import pytest
import requests

from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.files.saves import MAX_SAVE_DURATION_US
from cloudgrpc.library.filesystem import DriveFileSystem
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.app_client import SyncAppClient
from support.clients.cookie_client import CookieClient
from support.clients.dav_client import LOCK_BODY, DavClient
from support.clients.file_transfers import CHUNK, content, digest, limit_quota, new_user
from support.clients.grpc_user import CALL_S, small_file
from support.clients.mounts import davfs2, rclone_mount, run
from support.clients.sync_folder import SyncFolder
from support.files.media_files import jpeg

if TYPE_CHECKING:
    from collections.abc import Iterator

    from support.clients.grpc_user import GrpcUser
    from support.clusters.cluster import LocalCluster

pytestmark = pytest.mark.slow

RECORDINGS = sorted(Path(__file__).with_name("saves").glob("*.txt"))
NAME = "report.odt"
KEEP_VERSIONS = 10
WRITERS = ("owner", "guest of the folder", "guest of the file")


def trashed_names(user: GrpcUser) -> list[str]:
    response = user.cluster.history.ListTrash(pb.ListTrashRequest(session_token=user.token))
    return sorted(entry.name for entry in response.entries)


class SharedDocument:
    """A file with a link and a share, and a client that can edit it. `contents` is its expected content history."""

    def __init__(self, cluster: LocalCluster, writer: str = "owner") -> None:
        self.owner, self.guest, self.contents = new_user(cluster), new_user(cluster), [b"original"]
        for user in (self.owner, self.guest):
            limit_quota(user, 10 * CHUNK)  # many tests share the cluster's pool
        self.folder_id = self.owner.mkdir("work")
        self.file_id = self.owner.upload(NAME, self.contents[0], folder=self.folder_id).file_id
        self.owner.share(self.file_id, self.guest.email, "write")
        self.guest.answer(self.owner.email)
        self.dav, self.folder = DavClient(self.owner if writer == "owner" else self.guest), "/work"
        if writer == "guest of the folder":
            self.owner.share(self.folder_id, self.guest.email, "write")
            self.folder = f"/shared/{self.owner.email}/work"
        elif writer == "guest of the file":
            self.folder = f"/shared/{self.owner.email}"
        self.path = f"{self.folder}/{NAME}"
        self._link = self.dav.origin + urlsplit(self.owner.link(self.file_id).url).path

    def read_via_link(self) -> bytes | None:
        response = requests.get(self._link, params={"download": 1}, timeout=CALL_S)
        return response.content if response.ok else None

    def history(self) -> list[str]:
        request = pb.ListVersionsRequest(session_token=self.owner.token, file_id=self.file_id)
        return [item.checksum for item in reversed(self.owner.cluster.history.ListVersions(request).versions)]

    def check(self, *contents: bytes, beside: tuple[str, ...] = ()) -> None:
        """Check that the file keeps its ID, has `contents` as new versions, and has no unexpected leftovers."""
        self.contents += contents
        assert self.owner.resolve(f"/work/{NAME}").file.file_id == self.file_id
        assert (
            self.dav.read(self.path) == self.read_via_link() == self.guest.download(self.file_id) == self.contents[-1]
        )
        assert self.history()[-KEEP_VERSIONS:] == [digest(data) for data in self.contents[-KEEP_VERSIONS:]]
        assert sorted(self.owner.names(self.folder_id)) == sorted([NAME, *beside])
        assert set(self.dav.find(self.folder)) == {f"{self.folder}/{name}" for name in ("", NAME, *beside)}
        assert trashed_names(self.owner) == trashed_names(self.guest) == []
        if not beside and len(self.contents) <= KEEP_VERSIONS:
            assert self.owner.cluster.used_bytes(self.owner.email) == (sum(map(len, self.contents)), 0)
            counts = f"SELECT entry_count, version_count FROM account WHERE account_id = '{self.owner.user_id}'"
            assert self.owner.cluster.rows(counts) == [(2, len(self.contents))]
        assert self.owner.cluster.used_bytes(self.guest.email) == (0, 0)

    def set_aside_and_delete(self) -> None:
        """Rename the file and then delete it, as vim does on a mount with delayed uploads."""
        self.dav("MOVE", self.path, 201, to=f"{self.path}~")
        self.dav("DELETE", f"{self.path}~", 204)

    def replay(self, recording: Path) -> Iterator[None]:
        """Replay a recording, one request per step, and track the contents that a local disk would have."""
        title, *lines = recording.read_text().splitlines()
        known, tokens, disk = {"0": b"", "1": self.contents[-1]}, dict[str, str](), dict[str, bytes]()
        for line in lines:
            verb, status, name, *fields = shlex.split(line.replace(title.split()[1], NAME))
            pairs = [word.split("=", 1) for word in fields]
            path, headers = f"{self.folder}/{name}", dict(pairs)
            lock_tokens = [tokens[value] for key, value in pairs if key == "token"]
            number, new_token, to, _ = (headers.pop(key, "") for key in ("content", "gets", "to", "token"))
            body = known.setdefault(number, f"{len(self.contents)} {number} {recording.stem}".encode())
            if lock_tokens:
                headers["Lock-Token" if verb == "UNLOCK" else "If"] = (
                    lock_tokens[0] if verb == "UNLOCK" else _if_header(lock_tokens)
                )
            if verb == "CUT":
                with closing(self.dav.connect(f"PUT /dav{quote(path)} HTTP/1.1\r\nContent-Length: 100")) as connection:
                    connection.sendall(b"half")
                    connection.shutdown(socket.SHUT_WR)
                    connection.recv(1)  # wait until the gateway notices the disconnect
            elif verb == "PROPPATCH":
                self.dav.patch(path, '<executable xmlns="http://apache.org/dav/props/">F</executable>', **headers)
            elif verb == "LOCK":
                reply = self.dav(verb, path, int(status), "" if lock_tokens else LOCK_BODY, **headers)
                tokens.setdefault(new_token, reply.headers.get("Lock-Token", ""))
            else:
                headers |= {"to": f"{self.folder}/{to}"} if to else {}
                self.dav(verb, path, int(status), body if verb == "PUT" else None, **headers)
            if verb == "PUT" and body:
                disk[name] = body
            elif verb in {"MOVE", "DELETE"} and name in disk:
                disk[to] = disk.pop(name)
            if disk.get(NAME, self.contents[-1]) != self.contents[-1]:
                self.contents.append(disk[NAME])
            yield


def _if_header(tokens: list[str]) -> str:
    return " ".join(f"({token})" for token in tokens)


@pytest.fixture
def document(idle_cluster: LocalCluster) -> SharedDocument:
    return SharedDocument(idle_cluster)


def recordings_for(writer: str) -> list[Path]:
    """Return the recordings to replay as `writer`.

    The "rclone-retry" recording is skipped for a guest with whom only the file is shared, because that guest's DELETE
    is rejected. rclone retries regardless.
    """
    return [path for path in RECORDINGS if (path.stem, writer) != ("rclone-retry", "guest of the file")]


@pytest.mark.parametrize(
    ("recording", "writer"),
    [pytest.param(one, writer, id=f"{one.stem}-{writer}") for writer in WRITERS[::2] for one in recordings_for(writer)],
)
def test_recorded_saves_preserve_file_identity(idle_cluster: LocalCluster, recording: Path, writer: str) -> None:
    document = SharedDocument(idle_cluster, writer)
    for _ in document.replay(recording):
        assert document.read_via_link() != b""
    assert len(document.contents) > 1
    document.check()


def test_random_saves_in_all_styles_keep_content_links_and_shares(any_db_cluster: LocalCluster) -> None:
    rng = random.Random(34)

    def saving(document: SharedDocument, recordings: list[Path]) -> Iterator[None]:
        for recording in recordings:
            yield from document.replay(recording)
            document.check()

    players = [
        saving(SharedDocument(any_db_cluster, writer), rng.sample(recordings_for(writer), 3)) for writer in WRITERS
    ]
    while players:
        player = rng.choice(players)
        if next(player, "end") == "end":
            players.remove(player)


def test_placeholders_never_evict_previous_versions(document: SharedDocument) -> None:
    dav = document.dav
    for _ in range(KEEP_VERSIONS + 1):
        token = dav.lock("/work/lu1.tmp", 201)
        dav("COPY", "/work/lu1.tmp", 204, to=document.path)
        dav("MOVE", "/work/lu1.tmp", 204, to=document.path, If=f"({token})")
    dav("PUT", "/work/new.tmp", 201, User_Agent="WebDAVFS/3.0.0")
    dav("DELETE", document.path, 204)
    dav("MOVE", "/work/new.tmp", 201, to=document.path)
    document.check()


def test_placeholder_at_deleted_name_is_empty_until_write_restores_file(document: SharedDocument) -> None:
    document.set_aside_and_delete()
    token = document.dav.lock(document.path, 201)
    assert document.dav.read(document.path) == b""
    _advance_time(document)  # the editor keeps the file open
    document.dav("PUT", document.path, 204, b"new", If=f"({token})")
    document.check(b"new")


def test_file_can_be_emptied_deliberately(document: SharedDocument) -> None:
    dav = document.dav
    dav("PUT", "/work/sedAbCdEf", 201)
    dav("MOVE", "/work/sedAbCdEf", 204, to=document.path)
    document.check(b"")
    _advance_time(document)
    dav("PUT", document.path, 204, b"again")
    dav("PUT", document.path, 204, If=f"({dav.lock(document.path)})", User_Agent="WebDAVFS/3.0.0")
    document.check(b"again", b"")


def test_editor_backup_that_is_kept_becomes_separate_copy(document: SharedDocument) -> None:
    dav, backup = document.dav, f"{document.path}~"
    for text in (b"one", b"two"):
        dav("MOVE", document.path, 201, to=backup)
        dav("PUT", document.path, 201, text)
        assert dav.read(backup) == document.contents[-1]
        document.check(text, beside=(f"{NAME}~",))
        _advance_time(document)
        dav("DELETE", backup, 204)
    document.check()


@pytest.mark.parametrize("aside", ["/work/~WRL0002.tmp", "/elsewhere.tmp", "/work/report.odt.bak"])
def test_save_via_rename_and_delete_preserves_file_even_at_full_quota(document: SharedDocument, aside: str) -> None:
    limit_quota(document.owner, len(b"original" + b"new"))
    document.dav("MOVE", document.path, 201, to=aside)
    document.dav("PUT", document.path, 201, b"new")
    assert document.dav.read(aside) == document.read_via_link() == b"original"
    document.dav("DELETE", aside, 204)
    document.check(b"new")


@pytest.mark.parametrize("difference", ["another key", "a session", "later", "restored", "an old file", "a shared one"])
def test_unrelated_file_at_deleted_name_inherits_nothing(document: SharedDocument, difference: str) -> None:
    dav, owner = document.dav, document.owner
    other_id = owner.upload("other.tmp", b"private").file_id
    if difference == "a session":
        owner.delete(document.file_id)
    else:
        dav("DELETE", document.path, 204)
    if difference == "later":
        _advance_time(document)
    elif difference == "restored":
        owner.cluster.history.RestoreFile(pb.RestoreFileRequest(session_token=owner.token, file_id=document.file_id))
        owner.delete(document.file_id)
    elif difference == "an old file":
        owner.cluster.change(f"UPDATE entry SET created_at = 1 WHERE entry_id = '{other_id}'")
    elif difference == "a shared one":
        owner.link(other_id)
    (DavClient(owner) if difference == "another key" else dav)("MOVE", "/other.tmp", 201, to=document.path)
    assert owner.resolve(document.path).file.file_id == other_id
    assert (document.read_via_link(), trashed_names(owner)) == (None, [NAME])


USER_STEPS = {
    "deleted": "DELETE @; PUT @",
    "deleted, then locked": "DELETE @; LOCK @; PUT @",
    "deleted, then copied": "PUT scan.tmp; DELETE @; COPY scan.tmp @",
    "deleted, then downloaded": "DELETE @; PUT @.part; MOVE @.part @",
    "deleted, then renamed": "PUT new-@; DELETE @; MOVE new-@ @",
    "renamed, then deleted": "MOVE @ old.odt; PUT @; DELETE old.odt",
}
APP_STEPS = {"app": "PUT @.tmp; DELETE @; MOVE @.tmp @", "app with a backup": "MOVE @ @.bak; PUT @; DELETE @.bak"}


@pytest.mark.parametrize("case", [*USER_STEPS, *APP_STEPS])
def test_new_file_reusing_name_inherits_no_link_share_album_or_version(document: SharedDocument, case: str) -> None:
    dav, owner, lock_headers = document.dav, document.owner, dict[str, str]()
    dav.agent = SyncAppClient.agent if case in APP_STEPS else dav.agent
    for step in (USER_STEPS | APP_STEPS)[case].replace("@", NAME).split("; "):
        verb, path, *to = (f"/work/{word}" if number else word for number, word in enumerate(step.split()))
        if verb == "LOCK":
            lock_headers["If"] = f"({dav.lock(path, 201)})"
        else:
            headers = {"to": to[0]} if to else lock_headers
            dav(
                verb,
                path,
                204 if verb == "DELETE" or lock_headers else 201,
                b"passport" if verb == "PUT" else None,
                **headers,
            )
    new = owner.resolve(document.path).file
    assert (dav.read(document.path), document.read_via_link()) == (b"passport", None)
    assert new.file_id != document.file_id, "shares and albums name files by their IDs"
    listed = owner.cluster.history.ListVersions(pb.ListVersionsRequest(session_token=owner.token, file_id=new.file_id))
    assert [item.checksum for item in listed.versions] == [digest(b"passport")]


def test_synced_file_at_deleted_name_does_not_revive_deleted_file(document: SharedDocument, tmp_path: Path) -> None:
    folder = SyncFolder(document.owner, tmp_path)
    folder.write("stays", b"stays")
    folder.sync()
    (folder.path / "work" / NAME).unlink()
    folder.sync()
    folder.write(f"work/{NAME}", b"passport")
    folder.sync()
    assert (document.read_via_link(), trashed_names(document.owner)) == (None, [NAME])


def test_viewer_cannot_access_versions_from_before_share_by_any_route(idle_cluster: LocalCluster) -> None:
    owner, reader = new_user(idle_cluster), new_user(idle_cluster)
    file_id = owner.upload("a.jpg", jpeg(seed=1)).file_id
    owner.upload("a.jpg", jpeg(seed=2))
    owner.share(file_id, reader.email)
    owner.upload("a.jpg", jpeg(seed=3))
    app, browser = SyncAppClient(reader), CookieClient(reader)
    listed = idle_cluster.history.ListVersions(pb.ListVersionsRequest(session_token=reader.token, file_id=file_id))
    assert [item.version for item in listed.versions] == [3, 2]
    for address in (f"/files/{file_id}/a.jpg", f"/thumbnails/{file_id}"):
        assert [browser.get(f"{address}?version={number}").status_code for number in (1, 2)] == [404, 200]
    with pytest.raises(grpc.RpcError, match="NOT_FOUND"):
        list(
            idle_cluster.files.DownloadFile(
                pb.DownloadFileRequest(session_token=reader.token, file_id=file_id, version=1)
            )
        )
    number = app.details(f"/shared/{owner.email}/a.jpg")["oc:fileid"]
    _, older = app.multistatus("PROPFIND", f"/remote.php/dav/versions/{app.user_id}/versions/{number}")
    assert app.send("GET", older, 200).content == jpeg(seed=2)
    link = app.origin + urlsplit(owner.link(file_id).url).path
    assert requests.get(link, params={"download": 1, "version": 1}, timeout=CALL_S).content == jpeg(seed=3)


@pytest.mark.parametrize("aside", ["swap", "swap.tmp", f"{NAME}.bak"])
def test_files_that_swap_names_keep_their_links(document: SharedDocument, aside: str) -> None:
    dav = document.dav
    dav("PUT", "/work/private.odt", 201, b"private")
    other_id = document.owner.resolve("/work/private.odt").file.file_id
    for old, new in ((NAME, aside), ("private.odt", NAME), (aside, "private.odt")):
        dav("MOVE", f"/work/{old}", 201, to=f"/work/{new}")
        assert document.read_via_link() == b"original"
    assert document.owner.resolve(document.path).file.file_id == other_id
    assert document.owner.resolve("/work/private.odt").file.file_id == document.file_id


def test_placeholder_does_not_revive_link_days_later(document: SharedDocument) -> None:
    document.set_aside_and_delete()
    document.dav("PUT", document.path, 201, User_Agent="WebDAVFS/3.0.0")
    _advance_time(document, 2 * DAY_US)
    document.dav("PUT", document.path, 204, b"private")
    assert (document.read_via_link(), trashed_names(document.owner)) == (None, [f"{NAME}~"])


def test_copying_placeholder_does_not_empty_deleted_file(document: SharedDocument) -> None:
    document.dav.lock("/work/lu1.tmp", 201)
    document.set_aside_and_delete()
    document.dav("COPY", "/work/lu1.tmp", 201, to=document.path)
    assert document.read_via_link() != b""
    _advance_time(document)
    document.dav("PUT", document.path, 204, b"new")
    document.check(b"new", beside=("lu1.tmp",))


def test_deleting_long_lived_backup_or_empty_file_moves_it_to_trash(document: SharedDocument) -> None:
    names = {f"{NAME}.bak": b"original", "job.done.marker": b""}
    for name, body in names.items():
        document.dav("PUT", f"/work/{name}", 201, body)
    document.dav("PUT", f"/work/.~lock.{NAME}#", 201, b"open all day")
    with document.owner.cluster.transaction("rw") as cursor:
        cursor.execute(f"UPDATE entry SET created_at = 1 WHERE parent_id = '{document.folder_id}'")
    for name in (*names, f".~lock.{NAME}#"):
        document.dav("DELETE", f"/work/{name}", 204)
    assert trashed_names(document.owner) == sorted(names)


def test_temporary_save_backup_does_not_auto_free_trash(document: SharedDocument) -> None:
    dav, owner = document.dav, document.owner
    owner.delete(owner.upload("deleted", b"still wanted").file_id)
    limit_quota(owner, len(b"original" + b"new" + b"still wanted"))
    owner.cluster.storage.SetAutoFree(pb.SetAutoFreeRequest(session_token=owner.token, enabled=True))
    dav("MOVE", document.path, 201, to=f"{document.path}~")
    dav("PUT", document.path, 201, b"new")
    dav("DELETE", f"{document.path}~", 204)
    assert (document.read_via_link(), trashed_names(owner)) == (b"new", ["deleted"])


def test_save_with_backup_key_creates_separate_file(document: SharedDocument) -> None:
    dav = DavClient(document.owner, for_backups=True)
    dav("MOVE", document.path, 201, to=f"{document.path}.bak")
    dav("PUT", document.path, 201, b"new")
    assert document.read_via_link() == b"original"


def test_guest_cannot_bypass_trash_by_moving_owners_new_file(idle_cluster: LocalCluster) -> None:
    document = SharedDocument(idle_cluster, "guest of the folder")
    document.owner.upload("draft", b"draft", folder=document.folder_id)
    document.dav("MOVE", f"{document.folder}/draft", 204, to=document.path)
    assert (document.read_via_link(), trashed_names(document.owner)) == (b"draft", ["draft"])


def test_user_files_with_temporary_looking_names_go_to_trash(document: SharedDocument) -> None:
    dav, owner = document.dav, document.owner
    names = ["budget.tmp", f"{NAME}~", f"{NAME}.bak", "4913", "sediments", "~$other.docx", ".other.swp", f"~${NAME}"]
    for name in names:
        dav("PUT", f"/work/{name}", 201, name.encode() * 200)
    owner.upload(f".~lock.{NAME}#", b"by a session", folder=document.folder_id)
    DavClient(owner)("PUT", f"/work/.{NAME}.swp", 201, b"by another key")
    dav("PUT", "/work/empty", 201)
    dav("PUT", "/work/linked.tmp", 201, b"original")
    owner.link(owner.resolve("/work/linked.tmp").file.file_id)
    names += [f".~lock.{NAME}#", f".{NAME}.swp", "empty", "linked.tmp"]
    for name in names:
        dav("DELETE", f"/work/{name}", 204)
    assert trashed_names(owner) == sorted(names)


@pytest.mark.parametrize("size", [100, CHUNK + 1])
def test_identical_content_creates_new_version_only_via_rpc(document: SharedDocument, size: int) -> None:
    dav, owner, data = document.dav, document.owner, content(size)
    for seconds in (1, 2):
        dav("PUT", document.path, 204, data, X_OC_Mtime=str(seconds))
    assert dav.properties(document.path)["getlastmodified"] == "Thu, 01 Jan 1970 00:00:02 GMT"
    dav("PUT", document.path, 204)
    dav("PUT", document.path, 204, iter([data]))
    dav("PUT", "/work/new", 201, data)
    dav("COPY", "/work/new", 204, to=document.path)
    dav("MOVE", "/work/new", 204, to=document.path)
    response = CookieClient(owner).upload(NAME, data, document.folder_id, only_if_changed=1, request_id="once")
    assert response == CookieClient(owner).upload(NAME, data, document.folder_id, only_if_changed=1, request_id="once")
    newest = owner.resolve(document.path).file
    assert (response["fileId"], response["version"]) == (newest.file_id, newest.version)
    document.check(data)
    owner.upload(NAME, data, folder=document.folder_id)
    document.check(data)


def test_identical_content_repairs_damaged_version(document: SharedDocument) -> None:
    (chunk_id,) = document.owner.cluster.chunks_of(document.file_id)
    with document.owner.cluster.transaction("rw") as cursor:
        cursor.execute(f"UPDATE copy SET state = 'bad' WHERE chunk_id = '{chunk_id}'")
    try:
        document.dav("PUT", document.path, 204, b"original")
        document.check()
        assert chunk_id not in document.owner.cluster.chunks_of(document.file_id)
    finally:  # other tests expect the shared cluster to be healthy
        with document.owner.cluster.transaction("rw") as cursor:
            cursor.execute(f"UPDATE copy SET state = 'good' WHERE chunk_id = '{chunk_id}'")


def test_batch_upload_preserves_file_identity(document: SharedDocument) -> None:
    document.set_aside_and_delete()
    files = [small_file(name, b"new", folder=document.folder_id) for name in ("a", NAME, "b")]
    request = pb.UploadFilesRequest(session_token=document.dav.key, files=files)
    outcome = document.owner.cluster.files.UploadFiles(request, timeout=CALL_S).outcomes[1]
    assert (outcome.file_id, outcome.version) == (document.file_id, 2)
    document.check(b"new", beside=("a", "b"))


def test_fsspec_save_with_access_key_preserves_file_identity(
    document: SharedDocument, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))
    fs = DriveFileSystem(document.owner.cluster.address, key=document.dav.key, skip_instance_cache=True)
    path, temporary = document.path, f"{document.path}.tmp"
    with fs.drive:
        fs.pipe(path, b"one")
        fs.pipe(temporary, b"two")
        fs.rm(path)
        fs.mv(temporary, path)
        fs.pipe(temporary, b"three")
        fs.mv(temporary, path)
        fs.mv(path, f"{path}.old")
        fs.pipe(path, b"four")
        fs.rm(f"{path}.old")
    document.check(b"one", b"two", b"three", b"four")


def test_guest_of_file_cannot_remove_it_or_add_sibling_files(idle_cluster: LocalCluster) -> None:
    document = SharedDocument(idle_cluster, "guest of the file")
    dav, path = document.dav, document.path
    dav("PUT", f"{document.folder}/photo.jpg", 403, b"looks delivered")
    dav("MOVE", path, 403, to="/mine")
    dav("PUT", f"{document.folder}/.~lock.{NAME}#", 201, b"open")
    dav("DELETE", path, 403)
    dav("MOVE", path, 201, to=f"{path}~")
    dav("GET", path, 404)
    assert DavClient(document.guest).read(path) == document.read_via_link() == b"original"
    assert document.owner.names(document.folder_id) == [NAME]
    _advance_time(document)
    assert dav.read(path) == b"original"
    document.owner.share(document.file_id, document.guest.email, "read")
    dav("PUT", f"{path}.tmp", 403)
    dav("MOVE", path, 403, to=f"{path}.bak")


SED = ("sed", "-i", "s/original/edited/")
VIM = ("vim", "-N", "-u", "NONE", "--not-a-term", "+set backupskip= nofixeol", "+s/original/edited/", "+wq")


@pytest.mark.parametrize("writer", ["owner", "guest of the file"])
@pytest.mark.parametrize(
    ("editor", "mount", "options"),
    [
        pytest.param(SED, davfs2, [1], id="sed-davfs2"),
        pytest.param(VIM, davfs2, [1], id="vim-davfs2"),
        pytest.param(SED, rclone_mount, [], id="sed-rclone"),
        pytest.param(VIM, rclone_mount, ["--vfs-cache-mode=writes", "--vfs-write-back=1s"], id="vim-rclone"),
    ],
)
def test_editor_on_real_mount_preserves_file_identity(
    idle_cluster: LocalCluster, tmp_path: Path, *, writer: str, editor: tuple[str, ...], mount: Any, options: list[Any]
) -> None:
    document = SharedDocument(idle_cluster, writer)
    with mount(tmp_path, document.dav.address, document.dav.key, *options) as mounted:
        run(tmp_path, *editor, str(mounted / document.path[1:]))
        idle_cluster.wait(
            lambda: document.read_via_link() == b"edited" and len(document.dav.find(document.folder)) == 2
        )
    document.check(b"edited")


def _advance_time(document: SharedDocument, span_us: int = 2 * MAX_SAVE_DURATION_US) -> None:
    owner_filter = f"entry_id IN (SELECT entry_id FROM entry WHERE account_id = '{document.owner.user_id}')"
    with document.owner.cluster.transaction("rw") as cursor:
        for table, column in (("vacated_name", "vacated_at"), ("version", "created_at"), ("entry", "modified_at")):
            earlier = f"UPDATE {table} SET {column} = {column} - {span_us}"
            cursor.execute(f"{earlier} WHERE {owner_filter}")
