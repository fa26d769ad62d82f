"""Tests that the digest claimed in a direct upload doesn't affect anyone else until the gateway has verified it."""

from __future__ import annotations

import hashlib
import importlib
from dataclasses import replace
from typing import TYPE_CHECKING

import pytest
import requests

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.app_client import SyncAppClient
from support.clients.cookie_client import CookieClient
from support.clients.dav_client import RCLONE_PROPFIND, DavClient
from support.clients.direct_client import DATA, upload_with_checksum
from support.clients.file_transfers import digest, new_user
from support.clients.grpc_user import CALL_S
from support.clients.shell_user import ShellUser
from support.clusters.settings import UNHURRIED
from support.processes.program import free_port

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from support.clients.grpc_user import GrpcUser
    from support.clusters.cluster import LocalCluster

pytestmark = pytest.mark.slow

OTHER = DATA[::-1]


class SharedFileScenario:
    """An owner's file, /f/film, in a folder that a guest can edit."""

    def __init__(self, cluster: LocalCluster) -> None:
        self.owner, self.guest = new_user(cluster), new_user(cluster)
        self.folder = self.owner.mkdir("f")
        self.file_id = self.owner.upload("film", DATA, folder=self.folder).file_id
        self.owner.share(self.folder, self.guest.email, "write")

    def forge(self) -> None:
        upload_with_checksum(self.guest, "film", OTHER, digest(DATA), self.folder)


@pytest.fixture
def shared(any_db_cluster: LocalCluster) -> SharedFileScenario:
    return SharedFileScenario(any_db_cluster)


def restore(user: GrpcUser, file_id: str, version: int) -> int:
    request = pb.RestoreVersionRequest(session_token=user.token, file_id=file_id, version=version)
    return user.cluster.history.RestoreVersion(request, timeout=CALL_S).version


def copy(user: GrpcUser, file_id: str, folder: str, name: str) -> str:
    request = pb.CopyFileRequest(session_token=user.token, file_id=file_id, target_folder_id=folder, new_name=name)
    return user.cluster.files.CopyFile(request, timeout=CALL_S).file_id


def shown(user: GrpcUser, file_id: str) -> str:
    """Return the file's checksum, and check that every view of the file reports the same one."""
    metadata = user.metadata(file_id)
    folder, name = metadata.file.parent_folder_id, metadata.file.filename
    request = pb.ListVersionsRequest(session_token=user.token, file_id=file_id)
    (checksum,) = {
        metadata.checksum,
        user.resolve(f"/{name}", folder).file.checksum,
        user.cluster.history.ListVersions(request, timeout=CALL_S).versions[0].checksum,
        *(file.checksum for file in user.ls(folder).files if file.file_id == file_id),
    }
    return checksum


def correction_messages(user: GrpcUser) -> list[str]:
    return [event.message for event in user.history() if event.event_type == "version.corrected"]


def test_false_digest_does_not_stop_owner_from_restoring(shared: SharedFileScenario) -> None:
    shared.forge()
    assert (shown(shared.owner, shared.file_id), shown(shared.guest, shared.file_id)) == ("", digest(DATA))
    assert restore(shared.owner, shared.file_id, 1) == 3
    assert shared.owner.download(shared.file_id) == DATA
    assert [restore(shared.owner, shared.file_id, 2) for _ in range(2)] == [4, 4], "a retry adds no version"
    assert shown(shared.owner, shared.file_id) == ""


def test_claimed_digest_stays_unverified_in_copies_and_for_account_of_key(shared: SharedFileScenario) -> None:
    own = upload_with_checksum(shared.guest, "own", OTHER, digest(DATA))
    assert shown(shared.owner, copy(shared.guest, own, shared.folder, "copy")) == ""
    program = replace(shared.guest, token=shared.guest.add_key().key)
    by_key = upload_with_checksum(program, "by key", OTHER, digest(DATA), shared.folder)
    assert [shown(caller, by_key) for caller in (program, shared.guest)] == [digest(DATA), ""]


def test_sync_upload_and_download_do_not_trust_false_digest(idle_cluster: LocalCluster, tmp_path: Path) -> None:
    shared, person = SharedFileScenario(idle_cluster), ShellUser(idle_cluster, tmp_path)
    person.use_session(shared.owner)
    (tmp_path / "f").mkdir()
    (tmp_path / "f" / "film").write_bytes(DATA)
    for command in (
        ("sync", "--checksum", str(tmp_path / "f"), "drive:/f"),
        ("upload", str(tmp_path / "f" / "film"), "/f"),
    ):
        shared.forge()
        person.run_in_process(*command)
        assert shared.owner.download(shared.file_id) == DATA, command
    shared.forge()
    output = person.run_in_process("download", "--replace", "/f/film", str(tmp_path / "f" / "film"), exit_code=18)
    assert "doesn't match its checksum" in output
    assert (tmp_path / "f" / "film").read_bytes() == DATA


def test_false_digest_does_not_match_previous_etag(idle_cluster: LocalCluster) -> None:
    shared = SharedFileScenario(idle_cluster)
    browser, dav, path = CookieClient(shared.owner), DavClient(shared.owner), f"/files/{shared.file_id}/film"
    web_etag, dav_etag = browser.head(path).headers["ETag"], dav.properties("/f/film")["getetag"]
    shared.forge()
    assert browser.get(path, headers={"If-None-Match": web_etag}).status_code == 200
    dav("GET", "/f/film", 412, Range="bytes=9-", If_Match=dav_etag)
    dav("PUT", "/f/film", 412, b"edit", If_Match=dav_etag)
    interim_etag = dav.properties("/f/film")["getetag"]
    assert dav("PUT", "/f/film", 204, User_Agent="WebDAVFS/3.0").headers["ETag"] == interim_etag
    dav.checksums("/f/film")
    assert shown(shared.owner, shared.file_id) == digest(OTHER)
    assert dav("GET", "/f/film", 206, Range="bytes=-9", If_Range=interim_etag).content == OTHER[-9:]


def test_webdav_put_of_claimed_content_replaces_forged_version(idle_cluster: LocalCluster) -> None:
    shared = SharedFileScenario(idle_cluster)
    shared.forge()
    DavClient(shared.owner)("PUT", "/f/film", 204, DATA)
    assert shared.owner.download(shared.file_id) == DATA


@pytest.mark.parametrize("engine", ["sqlite", "postgres"])
def test_maintenance_verifies_shared_files_and_corrects_false_digest(
    make_cluster: Callable[..., LocalCluster], engine: str, request: pytest.FixtureRequest
) -> None:
    database = request.getfixturevalue("postgres_database") if engine == "postgres" else None
    cluster = make_cluster(nodes=2, database=database, web_port=free_port(), **UNHURRIED)
    shared, alone = SharedFileScenario(cluster), new_user(cluster)
    honest = upload_with_checksum(shared.owner, "honest", OTHER, digest(OTHER), shared.folder)
    private = upload_with_checksum(alone, "private", DATA, digest(DATA))
    shared.forge()
    cluster.wait(lambda: shared.guest.metadata(honest).checksum == digest(OTHER), 60)
    sha1, md5 = (hashlib.new(name, OTHER).hexdigest() for name in ("sha1", "md5"))
    assert SyncAppClient(shared.owner).checksums("/f/honest", "0") == {"honest": f"SHA1:{sha1}"}
    assert DavClient(shared.owner).checksums("/f/honest", "0") == {"honest": f"SHA1:{sha1} MD5:{md5}"}
    cluster.wait(lambda: correction_messages(shared.owner), 60)
    assert shown(shared.owner, shared.file_id) == shown(shared.guest, shared.file_id) == digest(OTHER)
    assert correction_messages(shared.owner) == [
        "version 2 of /f/film was uploaded with an incorrect checksum; check its contents"
    ]
    assert cluster.rows("SELECT entry_id FROM version WHERE claimed_by <> ''") == [(private,)]
    alone.share(private, shared.guest.email)
    cluster.wait(lambda: shared.guest.metadata(private).checksum == digest(DATA), 60)


def test_client_that_joins_background_read_gets_md5(make_cluster: Callable[..., LocalCluster]) -> None:
    cluster = make_cluster(nodes=1, web_port=free_port(), **UNHURRIED)
    dav, guest = DavClient(new_user(cluster)), new_user(cluster)
    file_id = upload_with_checksum(dav.user, "film", DATA, digest(DATA))
    cluster.pause("node1")
    dav.user.share(file_id, guest.email)
    cluster.wait(lambda: cluster.rows("SELECT 1 FROM job WHERE kind = 'digest' AND lease_id IS NOT NULL"), 60)
    with requests.request(
        "PROPFIND",
        dav.address,
        data=RCLONE_PROPFIND,
        headers={"Depth": "1"},
        auth=("", dav.key),
        stream=True,
        timeout=CALL_S,
    ) as reply:
        pieces = reply.iter_content(None)
        assert b"\n" in pieces, "a keep-alive shows that the listing is waiting"
        cluster.resume("node1")
        assert hashlib.md5(DATA, usedforsecurity=False).hexdigest().encode() in b"".join(pieces)


def test_migration_marks_digests_of_old_large_files_as_claimed(shared: SharedFileScenario) -> None:
    owner, guest = shared.owner, shared.guest
    forged = upload_with_checksum(guest, "forged", OTHER, digest(DATA), shared.folder)
    copied = copy(owner, forged, shared.folder, "copied")
    small = guest.upload("small", b"small", folder=shared.folder).file_id
    condition = f"entry_id IN {(shared.file_id, forged, copied, small)}"
    statements = importlib.import_module("cloudgrpc.gateway.meta.migrations.0015_fair_use").FILLS
    (marking,) = (item for item in statements if item.startswith("UPDATE version SET claimed_by"))
    with owner.cluster.transaction("rw") as cursor:
        cursor.execute(f"UPDATE version SET claimed_by = '' WHERE {condition}")  # as earlier releases left them
        cursor.execute(f"{marking} AND {condition}")
    files = shared.file_id, forged, copied, small
    assert [shown(owner, item) for item in files] == [digest(DATA), "", "", digest(b"small")]
    assert shown(guest, shared.file_id) == ""
    DavClient(owner).checksums("/f")
    assert [shown(guest, item) for item in files] == [digest(DATA), digest(OTHER), digest(OTHER), digest(b"small")]
