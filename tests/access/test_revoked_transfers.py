"""Test that a transfer in progress stops when its session, key, share or link is no longer valid."""

from __future__ import annotations

from contextlib import suppress
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

import pytest
from urllib3.exceptions import ProtocolError

from cloudgrpc.actions.transfers.recheck import RECHECK_S
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin_key
from support.clients.cookie_client import Browser
from support.clients.dav_client import Dav
from support.clients.file_transfers import CHUNK, MIB, someone
from support.clients.grpc_user import CALL_S, refused

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from support.clients.grpc_user import User
    from support.cluster import Cluster

pytestmark = pytest.mark.slow

LONG = 64 * MIB  # larger than the buffers between the gateway and the client


@dataclass(frozen=True)
class Scene:
    """A folder that a guest can edit, containing the large file a.bin."""

    owner: User
    guest: User
    folder: str
    long: str


@pytest.fixture(scope="module")
def stored(calm: Cluster) -> tuple[str, str, str]:
    owner = someone(calm)
    folder = owner.mkdir("folder")
    return owner.email, folder, owner.upload("a.bin", [bytes(MIB)] * (LONG // MIB), size=LONG, folder=folder).file_id


@pytest.fixture
def scene(calm: Cluster, stored: tuple[str, str, str]) -> Iterator[Scene]:
    email, folder, long = stored
    owner, guest = calm.login(email), someone(calm)
    owner.share(folder, guest.email, "write")
    yield Scene(owner, guest, folder, long)
    set_disabled(owner, is_disabled=False)


def set_disabled(user: User, *, is_disabled: bool = True) -> None:
    request = pb.SetUserDisabledRequest(admin_key=admin_key(user.cluster), user=user.email, disabled=is_disabled)
    user.cluster.admin.SetUserDisabled(request, timeout=CALL_S)


def sign_out_elsewhere(user: User) -> None:
    other = user.cluster.login(user.email)
    user.cluster.auth.EndSession(pb.EndSessionRequest(session_token=other.token, others=True), timeout=CALL_S)


ENDS: dict[str, tuple[Callable[[Scene], None], str]] = {
    "signed out": (lambda scene: sign_out_elsewhere(scene.guest), "UNAUTHENTICATED"),
    "disabled": (lambda scene: set_disabled(scene.guest), "PERMISSION_DENIED"),
    "unshared": (lambda scene: scene.owner.unshare(file_id=scene.folder, email=scene.guest.email), "NOT_FOUND"),
    "owner disabled": (lambda scene: set_disabled(scene.owner), "NOT_FOUND"),
}


def rest_of(answer: Any) -> bytes:
    """Read the rest of a response, until it ends or the connection is dropped."""
    pieces = []
    with suppress(ProtocolError):
        while piece := answer.raw.read1(MIB):
            pieces.append(piece)
    return b"".join(pieces)


@pytest.mark.parametrize("end", ENDS)
def test_a_grpc_download_stops_when_its_access_ends(scene: Scene, end: str) -> None:
    pieces = scene.guest.pieces(scene.long)
    next(pieces)
    ENDS[end][0](scene)
    with refused(ENDS[end][1]):
        list(pieces)


@pytest.mark.parametrize(("route", "end"), [("file", "signed out"), ("zip", "unshared"), ("zip", "signed out")])
def test_an_http_download_stops_when_its_access_ends(scene: Scene, route: str, end: str) -> None:
    path = f"/files/{scene.long}/a.bin" if route == "file" else f"/zip?id={scene.folder}"
    answer = Browser(scene.guest).get(path, stream=True)
    assert answer.raw.read(1000)
    ENDS[end][0](scene)
    assert len(rest_of(answer)) < LONG - CHUNK


def test_a_download_by_webdav_stops_with_its_share(scene: Scene) -> None:
    with Dav(scene.guest).connect(
        f"GET /dav/shared/{scene.owner.email}/folder/a.bin HTTP/1.1\r\nConnection: close"
    ) as line:
        assert line.recv(1000).startswith(b"HTTP/1.1 200")
        ENDS["unshared"][0](scene)
        assert len(line.makefile("rb").read()) < LONG - CHUNK


@pytest.mark.parametrize("by_link", [False, True])
def test_a_zip_has_nothing_that_was_stored_after_its_end(calm: Cluster, by_link: bool) -> None:
    user = someone(calm)
    folder = user.mkdir("folder")
    # Each file is too small to trigger its own access check, but together they exceed the buffers.
    first = user.upload("a00", bytes(MIB), folder=folder).file_id
    for number in range(1, 16):
        calm.files.CopyFile(
            pb.CopyFileRequest(
                session_token=user.token, file_id=first, target_folder_id=folder, new_name=f"a{number:02}"
            )
        )
    user.upload("z.txt", b"before", folder=folder)
    link, browser = user.link(folder), Browser(user)
    path = f"{link.url.removeprefix(browser.address)}?download=1" if by_link else f"/zip?id={folder}"
    with browser.connect(f"GET {path} HTTP/1.1\r\nConnection: close", receive_buffer=4096) as line:
        assert line.recv(1000).startswith(b"HTTP/1.1 200")
        if by_link:
            user.end_link(link.link_id)
        else:
            sign_out_elsewhere(user)
        calm.login(user.email).upload("z.txt", b"a later secret", folder=folder)
        assert b"z.txt" not in line.makefile("rb").read()


@pytest.mark.parametrize(("end", "status"), [("signed out", "UNAUTHENTICATED"), ("owner disabled", "ABORTED")])
def test_an_upload_stops_before_its_last_byte(scene: Scene, end: str, status: str) -> None:
    sent = 0

    def pieces() -> Iterator[bytes]:
        nonlocal sent
        yield bytes(MIB)
        scene.owner.cluster.wait(lambda: scene.owner.cluster.used_bytes(scene.owner.email)[1])
        ENDS[end][0](scene)
        for sent in range(1, LONG // MIB):  # noqa: B007
            yield bytes(MIB)

    with refused(status):
        scene.guest.upload("late", pieces(), size=LONG, folder=scene.folder)
    assert sent < LONG // MIB - 1
    scene.owner.cluster.wait(lambda: not scene.owner.cluster.used_bytes(scene.owner.email)[1])


@pytest.mark.parametrize("is_resumable", [False, True])
def test_a_slow_upload_by_the_page_is_not_stored_after_a_sign_out(movable: Cluster, is_resumable: bool) -> None:
    user = someone(movable)
    head = "PUT /files?name=late HTTP/1.1"
    if is_resumable:
        head = (
            f"PATCH /uploads/{user.begin('late', 2)} HTTP/1.1\r\nTus-Resumable: 1.0.0\r\nUpload-Offset: 0\r\n"
            "Content-Type: application/offset+octet-stream"
        )
    with Browser(user).connect(f"{head}\r\nContent-Length: 2\r\nExpect: 100-continue") as line:
        assert line.recv(1000).startswith(b"HTTP/1.1 100")
        sign_out_elsewhere(user)
        movable.advance(RECHECK_S)
        line.sendall(b"ab")
        assert line.recv(1000).startswith(b"HTTP/1.1 401")
    assert movable.login(user.email).names() == []


def test_the_session_that_signs_out_the_others_keeps_its_download(scene: Scene) -> None:
    pieces = scene.owner.pieces(scene.long)
    next(pieces)
    scene.owner.cluster.auth.EndSession(pb.EndSessionRequest(session_token=scene.owner.token, others=True))
    assert sum(len(piece.chunk_data) for piece in pieces) == LONG
