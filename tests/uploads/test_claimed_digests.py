"""Tests that the digest claimed in a direct upload doesn't affect anyone else until the gateway has verified it."""

from __future__ import annotations

import importlib
from dataclasses import replace
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.cookie_client import Browser
from support.clients.dav_client import Dav
from support.clients.direct_client import DATA, upload_claiming
from support.clients.file_transfers import digest, someone
from support.clients.grpc_user import CALL_S
from support.clients.shell_user import Person
from support.settings import UNHURRIED

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from support.clients.grpc_user import User
    from support.cluster import Cluster

pytestmark = pytest.mark.slow

OTHER = DATA[::-1]


class Shared:
    """An owner's file, /f/film, in a folder that a guest can edit."""

    def __init__(self, cluster: Cluster) -> None:
        self.owner, self.guest = someone(cluster), someone(cluster)
        self.folder = self.owner.mkdir("f")
        self.file_id = self.owner.upload("film", DATA, folder=self.folder).file_id
        self.owner.share(self.folder, self.guest.email, "write")

    def forge(self) -> None:
        upload_claiming(self.guest, "film", OTHER, digest(DATA), self.folder)


@pytest.fixture
def shared(calm_on_either: Cluster) -> Shared:
    return Shared(calm_on_either)


def restore(user: User, file_id: str, version: int) -> int:
    request = pb.RestoreVersionRequest(session_token=user.token, file_id=file_id, version=version)
    return user.cluster.history.RestoreVersion(request, timeout=CALL_S).version


def copy(user: User, file_id: str, folder: str, name: str) -> str:
    request = pb.CopyFileRequest(session_token=user.token, file_id=file_id, target_folder_id=folder, new_name=name)
    return user.cluster.files.CopyFile(request, timeout=CALL_S).file_id


def shown(user: User, file_id: str) -> str:
    """Return the file's checksum, and check that every view of the file reports the same one."""
    found = user.metadata(file_id)
    folder, name = found.file.parent_folder_id, found.file.filename
    request = pb.ListVersionsRequest(session_token=user.token, file_id=file_id)
    (checksum,) = {
        found.checksum,
        user.resolve(f"/{name}", folder).file.checksum,
        user.cluster.history.ListVersions(request, timeout=CALL_S).versions[0].checksum,
        *(one.checksum for one in user.ls(folder).files if one.file_id == file_id),
    }
    return checksum


def corrections(user: User) -> list[str]:
    return [one.message for one in user.history() if one.event_type == "version.corrected"]


def test_a_false_digest_does_not_keep_the_owner_from_restoring(shared: Shared) -> None:
    shared.forge()
    assert (shown(shared.owner, shared.file_id), shown(shared.guest, shared.file_id)) == ("", digest(DATA))
    assert restore(shared.owner, shared.file_id, 1) == 3
    assert shared.owner.download(shared.file_id) == DATA
    assert [restore(shared.owner, shared.file_id, 2) for _ in range(2)] == [4, 4], "a retry adds no version"
    assert shown(shared.owner, shared.file_id) == ""


def test_a_claim_stays_one_in_copies_and_a_key_does_not_speak_for_its_account(shared: Shared) -> None:
    own = upload_claiming(shared.guest, "own", OTHER, digest(DATA))
    assert shown(shared.owner, copy(shared.guest, own, shared.folder, "copy")) == ""
    program = replace(shared.guest, token=shared.guest.add_key().key)
    by_key = upload_claiming(program, "by key", OTHER, digest(DATA), shared.folder)
    assert [shown(one, by_key) for one in (program, shared.guest)] == [digest(DATA), ""]


def test_sync_upload_and_download_do_not_believe_a_false_digest(calm: Cluster, tmp_path: Path) -> None:
    shared, person = Shared(calm), Person(calm, tmp_path)
    person.is_signed_in_as(shared.owner)
    (tmp_path / "f").mkdir()
    (tmp_path / "f" / "film").write_bytes(DATA)
    for command in (
        ("sync", "--checksum", str(tmp_path / "f"), "drive:/f"),
        ("upload", str(tmp_path / "f" / "film"), "/f"),
    ):
        shared.forge()
        person.here(*command)
        assert shared.owner.download(shared.file_id) == DATA, command
    shared.forge()
    told = person.here("download", "--replace", "/f/film", str(tmp_path / "f" / "film"), exit_code=18)
    assert "doesn't match its checksum" in told
    assert (tmp_path / "f" / "film").read_bytes() == DATA


def test_a_false_digest_passes_for_no_entity_tag(calm: Cluster) -> None:
    shared = Shared(calm)
    browser, dav, path = Browser(shared.owner), Dav(shared.owner), f"/files/{shared.file_id}/film"
    in_page, in_dav = browser.head(path).headers["ETag"], dav.properties("/f/film")["getetag"]
    shared.forge()
    assert browser.get(path, headers={"If-None-Match": in_page}).status_code == 200
    dav("GET", "/f/film", 412, Range="bytes=9-", If_Match=in_dav)
    dav("PUT", "/f/film", 412, b"edit", If_Match=in_dav)
    meanwhile = dav.properties("/f/film")["getetag"]
    assert dav("PUT", "/f/film", 204, User_Agent="WebDAVFS/3.0").headers["ETag"] == meanwhile
    dav.checksums("/f/film")
    assert shown(shared.owner, shared.file_id) == digest(OTHER)
    assert dav("GET", "/f/film", 206, Range="bytes=-9", If_Range=meanwhile).content == OTHER[-9:]


def test_equal_content_by_webdav_replaces_a_forged_version(calm: Cluster) -> None:
    shared = Shared(calm)
    shared.forge()
    Dav(shared.owner)("PUT", "/f/film", 204, DATA)
    assert shared.owner.download(shared.file_id) == DATA


@pytest.mark.parametrize("engine", ["sqlite", "postgres"])
def test_maintenance_verifies_what_others_need_and_corrects_a_false_digest(
    make_cluster: Callable[..., Cluster], engine: str, request: pytest.FixtureRequest
) -> None:
    database = request.getfixturevalue("postgres_database") if engine == "postgres" else None
    cluster = make_cluster(nodes=2, database=database, **UNHURRIED)
    shared, alone = Shared(cluster), someone(cluster)
    honest = upload_claiming(shared.owner, "honest", OTHER, digest(OTHER), shared.folder)
    private = upload_claiming(alone, "private", DATA, digest(DATA))
    shared.forge()
    cluster.wait(lambda: shared.guest.metadata(honest).checksum == digest(OTHER), 60)
    cluster.wait(lambda: corrections(shared.owner), 60)
    assert shown(shared.owner, shared.file_id) == shown(shared.guest, shared.file_id) == digest(OTHER)
    assert corrections(shared.owner) == [
        "version 2 of /f/film was uploaded with an incorrect checksum; check its contents"
    ]
    assert cluster.rows("SELECT entry_id FROM version WHERE claimed_by <> ''") == [(private,)]
    alone.share(private, shared.guest.email)
    cluster.wait(lambda: shared.guest.metadata(private).checksum == digest(DATA), 60)


def test_large_files_of_earlier_releases_count_as_claimed(shared: Shared) -> None:
    owner, guest = shared.owner, shared.guest
    forged = upload_claiming(guest, "forged", OTHER, digest(DATA), shared.folder)
    copied = copy(owner, forged, shared.folder, "copied")
    small = guest.upload("small", b"small", folder=shared.folder).file_id
    these = f"entry_id IN {(shared.file_id, forged, copied, small)}"
    statements = importlib.import_module("cloudgrpc.meta.migrations.0015_fair_use").FILLS
    (marking,) = (one for one in statements if one.startswith("UPDATE version SET claimed_by"))
    with owner.cluster.transaction("rw") as cursor:
        cursor.execute(f"UPDATE version SET claimed_by = '' WHERE {these}")  # as earlier releases left them
        cursor.execute(f"{marking} AND {these}")
    files = shared.file_id, forged, copied, small
    assert [shown(owner, one) for one in files] == [digest(DATA), "", "", digest(b"small")]
    assert shown(guest, shared.file_id) == ""
    Dav(owner).checksums("/f")
    assert [shown(guest, one) for one in files] == [digest(DATA), digest(OTHER), digest(OTHER), digest(b"small")]
