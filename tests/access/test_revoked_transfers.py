"""Test that a transfer in progress stops when its session, key, share or link is no longer valid."""

from __future__ import annotations

from contextlib import suppress
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

import pytest
from urllib3.exceptions import ProtocolError

from cloudgrpc.gateway.actions.transfers.access_recheck import RECHECK_S
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin_key
from support.clients.cookie_client import CookieClient
from support.clients.dav_client import DavClient
from support.clients.file_transfers import CHUNK, MIB, new_user
from support.clients.grpc_user import CALL_S, rejected

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from support.clients.grpc_user import GrpcUser
    from support.clusters.cluster import LocalCluster

pytestmark = pytest.mark.slow

LARGE_BYTES = 64 * MIB  # larger than the buffers between the gateway and the client


@dataclass(frozen=True)
class RevokedTransferScenario:
    """A folder that a guest can edit, containing the large file a.bin."""

    owner: GrpcUser
    guest: GrpcUser
    folder: str
    long: str


@pytest.fixture(scope="module")
def large_file(idle_cluster: LocalCluster) -> tuple[str, str, str]:
    owner = new_user(idle_cluster)
    folder = owner.mkdir("folder")
    return (
        owner.email,
        folder,
        owner.upload("a.bin", [bytes(MIB)] * (LARGE_BYTES // MIB), size=LARGE_BYTES, folder=folder).file_id,
    )


@pytest.fixture
def scene(idle_cluster: LocalCluster, large_file: tuple[str, str, str]) -> Iterator[RevokedTransferScenario]:
    email, folder, long = large_file
    owner, guest = idle_cluster.login(email), new_user(idle_cluster)
    owner.share(folder, guest.email, "write")
    yield RevokedTransferScenario(owner, guest, folder, long)
    set_disabled(owner, is_disabled=False)


def set_disabled(user: GrpcUser, *, is_disabled: bool = True) -> None:
    request = pb.SetUserDisabledRequest(admin_key=admin_key(user.cluster), user=user.email, disabled=is_disabled)
    user.cluster.admin.SetUserDisabled(request, timeout=CALL_S)


def sign_out_elsewhere(user: GrpcUser) -> None:
    other = user.cluster.login(user.email)
    user.cluster.auth.EndSession(pb.EndSessionRequest(session_token=other.token, others=True), timeout=CALL_S)


REVOCATIONS: dict[str, tuple[Callable[[RevokedTransferScenario], None], str]] = {
    "signed out": (lambda scene: sign_out_elsewhere(scene.guest), "UNAUTHENTICATED"),
    "disabled": (lambda scene: set_disabled(scene.guest), "PERMISSION_DENIED"),
    "unshared": (lambda scene: scene.owner.unshare(file_id=scene.folder, email=scene.guest.email), "NOT_FOUND"),
    "owner disabled": (lambda scene: set_disabled(scene.owner), "NOT_FOUND"),
}


def read_remaining(answer: Any) -> bytes:
    """Read the rest of a response, until it ends or the connection is dropped."""
    pieces = []
    with suppress(ProtocolError):
        while piece := answer.raw.read1(MIB):
            pieces.append(piece)
    return b"".join(pieces)


@pytest.mark.parametrize("end", REVOCATIONS)
def test_grpc_download_stops_when_access_is_revoked(scene: RevokedTransferScenario, end: str) -> None:
    pieces = scene.guest.pieces(scene.long)
    next(pieces)
    REVOCATIONS[end][0](scene)
    with rejected(REVOCATIONS[end][1]):
        list(pieces)


@pytest.mark.parametrize(("route", "end"), [("file", "signed out"), ("zip", "unshared"), ("zip", "signed out")])
def test_http_download_stops_when_access_is_revoked(scene: RevokedTransferScenario, route: str, end: str) -> None:
    path = f"/files/{scene.long}/a.bin" if route == "file" else f"/zip?id={scene.folder}"
    response = CookieClient(scene.guest).get(path, stream=True)
    assert response.raw.read(1000)
    REVOCATIONS[end][0](scene)
    assert len(read_remaining(response)) < LARGE_BYTES - CHUNK


def test_webdav_download_stops_when_sharing_stops(scene: RevokedTransferScenario) -> None:
    with DavClient(scene.guest).connect(
        f"GET /dav/shared/{scene.owner.email}/folder/a.bin HTTP/1.1\r\nConnection: close"
    ) as connection:
        assert connection.recv(1000).startswith(b"HTTP/1.1 200")
        REVOCATIONS["unshared"][0](scene)
        assert len(connection.makefile("rb").read()) < LARGE_BYTES - CHUNK


@pytest.mark.parametrize("by_link", [False, True])
def test_zip_excludes_files_stored_after_access_is_revoked(idle_cluster: LocalCluster, by_link: bool) -> None:
    user = new_user(idle_cluster)
    folder = user.mkdir("folder")
    # Each file is too small to trigger its own access check, but together they exceed the buffers.
    first = user.upload("a00", bytes(MIB), folder=folder).file_id
    for number in range(1, 16):
        idle_cluster.files.CopyFile(
            pb.CopyFileRequest(
                session_token=user.token, file_id=first, target_folder_id=folder, new_name=f"a{number:02}"
            )
        )
    user.upload("z.txt", b"before", folder=folder)
    link, browser = user.link(folder), CookieClient(user)
    path = f"{link.url.removeprefix(browser.address)}?download=1" if by_link else f"/zip?id={folder}"
    with browser.connect(f"GET {path} HTTP/1.1\r\nConnection: close", receive_buffer=4096) as connection:
        assert connection.recv(1000).startswith(b"HTTP/1.1 200")
        if by_link:
            user.end_link(link.link_id)
        else:
            sign_out_elsewhere(user)
        idle_cluster.login(user.email).upload("z.txt", b"a later secret", folder=folder)
        assert b"z.txt" not in connection.makefile("rb").read()


@pytest.mark.parametrize(("end", "status"), [("signed out", "UNAUTHENTICATED"), ("owner disabled", "ABORTED")])
def test_upload_stops_before_last_byte_when_access_is_revoked(
    scene: RevokedTransferScenario, end: str, status: str
) -> None:
    sent = 0

    def pieces() -> Iterator[bytes]:
        nonlocal sent
        yield bytes(MIB)
        scene.owner.cluster.wait(lambda: scene.owner.cluster.used_bytes(scene.owner.email)[1])
        REVOCATIONS[end][0](scene)
        for sent in range(1, LARGE_BYTES // MIB):  # noqa: B007
            yield bytes(MIB)

    with rejected(status):
        scene.guest.upload("late", pieces(), size=LARGE_BYTES, folder=scene.folder)
    assert sent < LARGE_BYTES // MIB - 1
    scene.owner.cluster.wait(lambda: not scene.owner.cluster.used_bytes(scene.owner.email)[1])


@pytest.mark.parametrize("is_resumable", [False, True])
def test_slow_web_upload_is_not_stored_after_sign_out(movable_cluster: LocalCluster, is_resumable: bool) -> None:
    user = new_user(movable_cluster)
    head = "PUT /files?name=late HTTP/1.1"
    if is_resumable:
        head = (
            f"PATCH /uploads/{user.begin('late', 2)} HTTP/1.1\r\nTus-Resumable: 1.0.0\r\nUpload-Offset: 0\r\n"
            "Content-Type: application/offset+octet-stream"
        )
    with CookieClient(user).connect(f"{head}\r\nContent-Length: 2\r\nExpect: 100-continue") as connection:
        assert connection.recv(1000).startswith(b"HTTP/1.1 100")
        sign_out_elsewhere(user)
        movable_cluster.advance(RECHECK_S)
        connection.sendall(b"ab")
        assert connection.recv(1000).startswith(b"HTTP/1.1 401")
    assert movable_cluster.login(user.email).names() == []


def test_download_continues_in_session_that_signs_out_others(scene: RevokedTransferScenario) -> None:
    pieces = scene.owner.pieces(scene.long)
    next(pieces)
    scene.owner.cluster.auth.EndSession(pb.EndSessionRequest(session_token=scene.owner.token, others=True))
    assert sum(len(piece.chunk_data) for piece in pieces) == LARGE_BYTES
