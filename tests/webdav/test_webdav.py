"""Tests for WebDAV: access keys, shares, versions, the trash, locks, and requests that must change nothing."""

from __future__ import annotations

import time
from contextlib import ExitStack, closing
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.gateway.actions.transfers.path_writer import LOCK_RECHECK_AFTER_S
from cloudgrpc.gateway.meta.models import new_id
from cloudgrpc.gateway.meta.webdav.read_operations import ENTRIES_PER_PAGE
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.cookie_client import CookieClient
from support.clients.dav_client import DavClient
from support.clients.file_transfers import (
    CHUNK,
    MIB,
    assert_nothing_stored,
    content,
    count_versions,
    limit_quota,
    new_user,
)
from support.clients.grpc_user import small_file

if TYPE_CHECKING:
    import socket

    from support.clusters.cluster import LocalCluster


@pytest.fixture
def dav(idle_cluster: LocalCluster) -> DavClient:
    return DavClient(new_user(idle_cluster))


def trashed_names(dav: DavClient) -> list[str]:
    response = dav.user.cluster.history.ListTrash(pb.ListTrashRequest(session_token=dav.user.token))
    return sorted(entry.name for entry in response.entries)


def read_status(connection: socket.socket) -> int:
    return int(connection.recv(4096).split()[1])


def check_read_only(dav: DavClient, folder: str) -> None:
    file = f"{folder}/a"
    assert dav.read(file) == b"a"
    for verb, path in (("PUT", file), ("DELETE", file), ("MKCOL", f"{folder}/b"), ("MOVE", file), ("COPY", file)):
        dav(verb, path, 403, to=f"{folder}/b")
    dav("MOVE", file, 403, to="/b")
    dav.lock(file, 403)
    dav.patch(file, "<colour/>", 403)


def test_webdav_requires_valid_access_key(dav: DavClient) -> None:
    dav("GET", "/", 200)
    assert CookieClient(dav.user).get("/dav/").status_code == 401
    dav.user.revoke_key(dav.key_name)
    for wrong in (dav.key, dav.user.token, "", "é"):
        dav.key = wrong
        assert "WWW-Authenticate" in dav("GET", "/", 401).headers


def test_a_read_only_key_changes_nothing(dav: DavClient) -> None:
    dav("PUT", "/a", 201, b"a")
    reader = DavClient(dav.user, read_only=True)
    check_read_only(reader, "")
    reader("UNLOCK", "/a", 403, Lock_Token=dav.lock("/a"))
    assert reader("OPTIONS", "/", 200).headers["DAV"] == "1"


def test_folder_scoped_key_cannot_reach_outside_its_folder(dav: DavClient) -> None:
    other = new_user(dav.user.cluster)
    other.share(other.mkdir("theirs"), dav.user.email)
    dav.user.mkdir("inner", dav.user.mkdir("private"))
    confined = DavClient(dav.user, folder="/private/inner")
    confined("PUT", "/a", 201, b"a")
    assert dav.read("/private/inner/a") == b"a"
    assert set(confined.find("/")) == {"/", "/a"}
    confined("GET", "/shared", 404)
    confined("DELETE", "/", 403)
    confined("MOVE", "/a", 400, to="/../a")
    token = dav.lock("/private")
    confined("PUT", "/a", 423)
    confined("UNLOCK", "/a", 423, Lock_Token=token)
    assert "private" not in str(confined.find("/"))


def test_shares_are_grouped_by_owner_and_enforce_permissions(dav: DavClient) -> None:
    owner = DavClient(new_user(dav.user.cluster))
    assert set(dav.find("/")) == {"/"}
    token = owner.user.share(owner.user.mkdir("work"), dav.user.email, "read")
    owner.user.share(owner.user.mkdir("work", owner.user.mkdir("private")), dav.user.email, "write")
    owner("PUT", "/work/a", 201, b"a")
    dav.user.answer(owner.user.email)
    theirs = f"/shared/{owner.user.email}"
    assert set(dav.find("/")) == {"/", "/shared/"}
    assert set(dav.find("/shared")) == {"/shared/", f"{theirs}/"}
    assert set(dav.find(theirs)) == {f"{theirs}/", f"{theirs}/work/", f"{theirs}/work (2)/"}
    check_read_only(dav, f"{theirs}/work")
    for path in ("/shared", theirs, f"{theirs}/work (2)"):
        dav("DELETE", path, 403)
    dav("PUT", f"{theirs}/new", 403)
    assert dav.properties(f"{theirs}/work", "quota-used-bytes") == {}
    dav("COPY", f"{theirs}/work/a", 201, to="/mine")
    dav("MOVE", "/mine", 201, to=f"{theirs}/work (2)/b")
    assert (owner.read("/private/work/b"), trashed_names(dav)) == (b"a", ["mine"])
    owner.user.unshare(token)
    dav("GET", f"{theirs}/work/a", 404)


def test_path_of_removed_share_never_points_to_another_share(dav: DavClient) -> None:
    owner = new_user(dav.user.cluster)
    first, second = owner.mkdir("work"), owner.mkdir("work", owner.mkdir("private"))
    token, theirs = owner.share(first, dav.user.email, "write"), f"/shared/{owner.email}"
    owner.share(second, dav.user.email, "write")
    owner.upload("a", b"a", folder=second)
    owner.unshare(token)
    owner.move(second, name="renamed")
    dav("DELETE", f"{theirs}/work/a", 404)
    assert set(dav.find(theirs)) == {f"{theirs}/", f"{theirs}/work (2)/"}
    assert dav.read(f"{theirs}/work (2)/a") == b"a"


def test_shares_folder_and_own_shared_folder_never_swap_paths(dav: DavClient) -> None:
    owner = new_user(dav.user.cluster)
    token = owner.share(owner.mkdir("work"), dav.user.email, "write")
    dav.user.answer(owner.email)
    dav.user.upload("mine", b"mine", folder=dav.user.mkdir("shared"))
    assert set(dav.find("/")) == {"/", "/shared/", "/shared (own)/"}
    assert set(dav.find("/shared")) == {"/shared/", f"/shared/{owner.email}/"}
    dav("PUT", "/shared (own)/new", 201, b"new")
    assert dav.user.names(dav.user.resolve("/shared").folder.folder_id) == ["mine", "new"]
    owner.unshare(token)
    dav("DELETE", "/shared/mine", 404)
    dav("MKCOL", "/shared", 403)
    assert dav.read("/shared (own)/mine") == b"mine"

    early = DavClient(new_user(dav.user.cluster))
    early("MKCOL", "/shared", 201)
    owner.share(owner.mkdir("more"), early.user.email)
    early.user.answer(owner.email)
    early("DELETE", "/shared", 204)
    assert set(early.find("/")) == {"/", "/shared (2)/"}


def test_name_shared_is_available_after_last_stopped_share_is_removed(dav: DavClient) -> None:
    owner = new_user(dav.user.cluster)
    token = owner.share(owner.mkdir("work"), dav.user.email)
    dav.user.answer(owner.email)
    owner.unshare(token)
    dav.user.remove_ended_share(owner.email, "work")
    dav("MKCOL", "/shared", 201)
    dav("PUT", "/shared/a", 201, b"mine")
    owner.share(owner.mkdir("more"), dav.user.email)
    assert (set(dav.find("/")), dav.read("/shared/a")) == ({"/", "/shared/", "/shared (2)/"}, b"mine")


def test_saving_via_temporary_file_preserves_file_mode(dav: DavClient) -> None:
    CookieClient(dav.user).upload("diary", b"old", mode="600")
    dav("PUT", "/new.tmp", 201, b"new")
    dav("MOVE", "/new.tmp", 204, to="/diary")
    assert dav.user.resolve("/diary").file.attributes.mode == 0o600


def test_renamed_temporary_file_gets_mime_type_of_final_name(dav: DavClient) -> None:
    for status in (201, 204):
        dav("PUT", "/new.tmp", 201, b"new")
        dav("MOVE", "/new.tmp", status, to="/a.pdf")
        assert dav.properties("/a.pdf")["getcontenttype"] == "application/pdf"
    dav("MOVE", "/a.pdf", 201, to="/a")
    assert dav.properties("/a")["getcontenttype"] == "application/pdf"


def test_own_folder_named_shared_stays_visible(dav: DavClient) -> None:
    dav("MKCOL", "/shared", 201)
    dav("PUT", "/shared/a", 201, b"mine")
    owner = new_user(dav.user.cluster)
    file_id = owner.upload("a", b"theirs").file_id
    owner.share(file_id, dav.user.email, "write")
    dav.user.answer(owner.email)
    assert set(dav.find("/")) == {"/", "/shared/", "/shared (2)/"}
    dav("PUT", f"/shared (2)/{owner.email}/a", 204, b"edited")
    assert (dav.read("/shared/a"), owner.download(file_id)) == (b"mine", b"edited")


def test_overwrite_adds_version_and_delete_moves_to_trash(dav: DavClient) -> None:
    file_id = dav.user.upload("report", b"1").file_id
    dav("PUT", "/report", 204, b"2")
    dav("PUT", "/temporary", 201, b"3")
    dav("MOVE", "/temporary", 204, to="/report")
    assert (dav.user.download(file_id), count_versions(dav.user, "report")) == (b"3", 3)
    dav("MKCOL", "/folder", 201)
    dav("COPY", "/report", 204, to="/folder")
    dav("DELETE", "/report", 204)
    assert trashed_names(dav) == ["folder", "report"]


@pytest.mark.parametrize("size", [100, CHUNK + 5])
def test_download_supports_ranges_reports_mtime_and_is_sandboxed(dav: DavClient, size: int) -> None:
    stored = dav("PUT", "/a.html", 201, content(size), X_OC_Mtime="86400.5").headers
    part = dav("GET", "/a.html", 206, Range=f"bytes={size - 10}-{size - 2}", If_Range=stored["ETag"])
    assert part.content == content(size)[-10:-1]
    listed = dav.properties("/a.html")
    assert part.headers["Last-Modified"] == listed["getlastmodified"] == "Fri, 02 Jan 1970 00:00:00 GMT"
    assert (stored["X-OC-Mtime"], dav.user.ls().files[0].attributes.modified_ns) == ("accepted", 86_400_500_000_000)
    assert part.headers["Content-Type"].startswith("text/plain")
    assert part.headers["Content-Security-Policy"].startswith("sandbox")
    dav("GET", "/a.html", 304, If_None_Match=listed["getetag"])


def test_quota_is_reported_and_enforced_for_uploads_of_unknown_length(dav: DavClient) -> None:
    limit_quota(dav.user, 6 * MIB)
    dav("PUT", "/a", 201, iter([content(MIB)] * 5))
    assert dav.read("/a") == content(MIB) * 5
    assert list(dav.properties("/", "quota-used-bytes quota-available-bytes").values()) == [str(5 * MIB), str(MIB)]
    dav("MKCOL", "/folder", 201)
    with assert_nothing_stored(dav.user):
        assert "quota_exceeded" in dav("PUT", "/b", 507, content(2 * MIB)).text
        assert "at least" in dav("PUT", "/a", 507, iter([content(MIB)] * 8)).text
        dav("COPY", "/a", 507, to="/folder")
    dav("PUT", "/b", 201, iter([content(MIB)]))


def test_interrupted_upload_of_unknown_length_keeps_old_content(dav: DavClient) -> None:
    dav("PUT", "/a", 201, b"old")
    with dav.connect("PUT /dav/a HTTP/1.1\r\nTransfer-Encoding: chunked\r\nExpect: 100-continue") as connection:
        assert read_status(connection) == 100
        connection.sendall(b"4\r\nhalf\r\n")
    for name in "bc":  # give a buggy gateway time to store the partial upload
        dav("PUT", f"/{name}", 201, iter([b"whole"]))
    assert dav.read("/a") == b"old"


@pytest.mark.parametrize("status", [412, 423])
def test_a_running_upload_respects_a_newer_version_or_lock(dav: DavClient, status: int) -> None:
    tag = dav("PUT", "/a", 201, b"old").headers["ETag"]
    with dav.connect(
        f"PUT /dav/a HTTP/1.1\r\nContent-Length: 4\r\nIf-Match: {tag}\r\nExpect: 100-continue"
    ) as connection:
        assert read_status(connection) == 100
        if status == 412:
            dav("PUT", "/a", 204, b"newer")
        else:
            dav.lock("/a")
        time.sleep(LOCK_RECHECK_AFTER_S)
        connection.sendall(b"late")
        assert read_status(connection) == status
    assert dav.read("/a") != b"late"


def test_concurrent_uploads_each_get_their_own_status(dav: DavClient) -> None:
    limit_quota(dav.user, 1000)
    sizes = [2000 if number % 3 == 1 else number + 1 for number in range(40)]
    heads = [f"PUT /dav/{n} HTTP/1.1\r\nContent-Length: {size}\r\nExpect: 100-continue" for n, size in enumerate(sizes)]
    with ExitStack() as stack:
        connections = [stack.enter_context(dav.connect(head)) for head in heads]
        assert set(map(read_status, connections)) == {100}
        for connection, size in zip(connections, sizes, strict=True):
            connection.sendall(content(size))
        assert list(map(read_status, connections)) == [507 if size > 1000 else 201 for size in sizes]
    assert all(dav.read(f"/{number}") == content(size) for number, size in enumerate(sizes) if size < 1000)


def test_small_downloads_never_serve_replaced_deleted_or_unshared_files(any_db_cluster: LocalCluster) -> None:
    owner, reader = new_user(any_db_cluster), DavClient(new_user(any_db_cluster))
    folder, path = owner.mkdir("f"), f"/shared/{owner.email}/f"
    files = owner.upload_small(*(small_file(f"{n}", content(n + 1), folder=folder) for n in range(9)))
    share = owner.share(folder, reader.user.email)
    assert all(reader.read(f"{path}/{n}") == content(n + 1) for n in range(5))
    assert reader("GET", f"{path}/5", 206, Range="bytes=2-3").content == content(6)[2:4]
    owner.upload_small(small_file("6", b"changed", folder=folder))
    assert reader.read(f"{path}/6") == b"changed"
    owner.delete(files[7].file_id)
    reader("GET", f"{path}/7", 404)
    owner.unshare(share)
    reader("GET", f"{path}/8", 404)


def test_lock_blocks_other_users_until_it_expires(any_db_cluster: LocalCluster) -> None:
    owner, guest = DavClient(new_user(any_db_cluster)), DavClient(new_user(any_db_cluster))
    owner.user.share(owner.user.mkdir("é"), guest.user.email, "write")
    path = f"/shared/{owner.user.email}/é/a"
    token = owner.lock("/e\u0301/a", 201, Timeout="Second-4100000000")
    assert "Second-35" in guest.find(path.removesuffix("a"))[path]["lockdiscovery"]
    guest("PUT", path, 423, If=f"({token})")
    guest("UNLOCK", path, 423, Lock_Token=token)
    guest("PUT", f"{path}b", 201)
    owner("DELETE", "/é", 423)
    any_db_cluster.change(f"UPDATE dav_lock SET until_at = 1 WHERE token = '{token[1:-1]}'")
    owner("PUT", "/é/a", 412, If=f"({token})")
    owner("UNLOCK", "/é/a", 204, Lock_Token=guest.lock(path))
    owner("MOVE", "/é/a", 201, to="/b", If=f"({owner.lock('/é/a')})")
    guest("PUT", path, 201)


def test_properties_are_updated_atomically_and_copied_with_file(any_db_cluster: LocalCluster) -> None:
    dav = DavClient(new_user(any_db_cluster))
    dav("MKCOL", "/f", 201)
    dav("PUT", "/f/a", 201)
    assert dav.patch("/f/a", "<colour>&lt;bleu&#13;é</colour>") == [200]
    assert dav.patch("/f/a", "<colour/><D:getetag/>") == [403, 424]
    assert dav.patch("/f/a", "<colour/><D:lastmodified>soon</D:lastmodified>") == [409, 424]
    assert dav.patch("/f/a", f"<colour>{'x' * 9000}</colour>") == [507]
    dav("PUT", "/f/a", 204, b"newer")
    dav("COPY", "/f", 201, to="/g")
    assert dav.find("/g")["/g/a"]["colour"] == "<bleu\ré"


def test_listing_handles_large_folder_and_name_invalid_in_xml(dav: DavClient) -> None:
    folder_id = dav.user.mkdir("f")
    names = ["\uffff", *(str(number) for number in range(ENTRIES_PER_PAGE))]
    rows = [(new_id(), dav.user.user_id, folder_id, name, name) for name in names]
    columns = "entry_id, account_id, parent_id, name, name_key, kind, created_at, modified_at"
    with closing(dav.user.cluster._connect("rw")) as connection, connection:
        connection.executemany(f"INSERT INTO entry ({columns}) VALUES (?, ?, ?, ?, ?, 'folder', 1, 1)", rows)
    assert set(dav.find("/f")) == {"/f/", *(f"/f/{name}/" for name in names)}


def test_bad_requests_change_nothing(dav: DavClient) -> None:
    dav("MKCOL", "/f", 201)
    dav("PUT", "/f/a", 201, b"a")
    with assert_nothing_stored(dav.user):
        for path in ("f/../f", "f%2Fa", "%2e%2e/f", "%00", "%ff", "n" * 256, "f/#a"):
            with dav.connect(f"DELETE /dav/{path} HTTP/1.1") as connection:
                assert read_status(connection) == 400, path
        for name, value, status in (
            ("Content-Range", "bytes 0-0/9", 400),
            ("X-OC-Mtime", "nan", 400),
            ("X-OC-Mtime", "9" * 12, 400),
            ("X-Expected-Entity-Length", "5", 400),
            ("X-Expected-Entity-Length", "9" * 30, 400),
            ("If", "(" + " " * 8000 + "<a>", 400),
            ("If", "(<a>)" * 101, 400),
            ("If-Match", '"other"', 412),
            ("If-None-Match", "*", 412),
            ("If-Unmodified-Since", "Fri, 02 Jan 1970 00:00:00 GMT", 412),
        ):
            dav("PUT", "/f/a", status, **{name: value})
        for path, status in (("/", 405), ("/f", 405), ("/f/a/b", 409), ("/g/a", 409)):
            dav("PUT", path, status)
        for source, target in (("/f/a", "/f"), ("/f", "/f/a"), ("/f/a", "/f/a"), ("/f", "/"), ("/", "/g")):
            dav("MOVE", source, 403, to=target)
        for address, status in (("", 400), ("/files/b", 403), ("https://other.invalid/dav/b", 403)):
            dav("MOVE", "/f", status, Destination=address)
        dav("POST", "/f/a", 405)
        assert "propfind-finite-depth" in dav("PROPFIND", "/", 403).text
        for start in ('<!DOCTYPE a [<!ENTITY b "c">]>', '<?xml version="1.0" encoding="none"?>'):
            dav("PROPFIND", "/f/a", 400, f'{start}<propfind xmlns="DAV:"><allprop/></propfind>')
        dav.patch("/f", "<a>" * 2000 + "</a>" * 2000, 400)
        with dav.connect("PROPFIND /dav HTTP/1.1\r\nContent-Length: 70000") as connection:
            assert read_status(connection) == 413
