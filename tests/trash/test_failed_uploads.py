"""Test that rclone and DuckDB can't delete the file that a failed upload was replacing."""

from __future__ import annotations

import copy
import os
from contextlib import closing

import pytest

from cloudgrpc.core.accounts import backup_allowance
from support.clients.dav_client import DavClient
from support.clients.file_transfers import CHUNK, count_versions, limit_quota, new_user
from support.clients.mounts import run
from support.clients.s3_client import S3Client
from support.clusters.settings import IDLE
from support.processes.program import HOST, free_port

REJECTION = "delete_after_failed_upload"


class Rclone(DavClient):
    agent = "rclone/v1.73.0"


def list_records(cluster):
    return cluster.rows("SELECT entry_id, until_at FROM failed_upload")


@pytest.mark.parametrize("for_backups", [False, True], ids=["ordinary key", "backup key"])
def test_rclone_copy_to_full_drive_keeps_the_files_it_could_not_replace(user, tmp_path, for_backups):
    dav = DavClient(user, for_backups=for_backups)
    local = tmp_path / "Documents"
    local.mkdir()
    (local / "plan.txt").write_bytes(b"old")
    os.utime(local / "plan.txt", (1_500_000_000, 1_500_000_000))
    options = ("--webdav-url", dav.address, "--webdav-vendor=owncloud", "--webdav-bearer-token", dav.key, "--retries=1")
    command = ("rclone", "copy", local, ":webdav:", *options)
    run(tmp_path, *command)
    file_id = user.resolve("/plan.txt").file.file_id
    user.link(file_id)

    limit_quota(user, 10)
    too_large = bytes(backup_allowance.MAX_FILE_BYTES + 1)
    (local / "plan.txt").write_bytes(too_large)
    with pytest.raises(AssertionError, match="quota_exceeded"):
        run(tmp_path, *command)
    assert user.download(file_id) == b"old"

    limit_quota(user, 2 * len(too_large))
    run(tmp_path, *command)
    assert user.download(file_id) == too_large
    assert len(user.links()) == 1


@pytest.mark.parametrize(
    ("status", "headers"),
    [
        pytest.param(400, {"Content_Range": "bytes 0-2/3"}, id="invalid"),
        pytest.param(400, {"OC_Checksum": f"SHA1:{'0' * 40}"}, id="corrupted"),
        pytest.param(412, {"If_None_Match": "*"}, id="condition"),
    ],
)
def test_delete_after_rejected_upload_is_only_refused_for_that_key_and_path(user, status, headers):
    rclone = Rclone(user)
    for name in ("plan.txt", "other.txt"):
        user.upload(name, b"old")
    rclone("PUT", "/plan.txt", status, b"new", **headers)
    assert REJECTION in rclone("DELETE", "/plan.txt", 409).text
    assert (rclone.read("/plan.txt"), count_versions(user, "plan.txt")) == (b"old", 1)
    rclone("DELETE", "/other.txt", 204)
    Rclone(user)("DELETE", "/plan.txt", 204)


def test_failed_upload_to_folder_path_does_not_delete_folder(user):
    rclone = Rclone(user)
    user.upload("plan.txt", b"old", folder=user.mkdir("Work"))
    rclone("PUT", "/Work", 405, b"new")
    rclone("DELETE", "/Work", 409)
    assert rclone.read("/Work/plan.txt") == b"old"


def test_failed_upload_of_new_file_writes_nothing_and_its_delete_finds_nothing(user):
    rclone = Rclone(user)
    records = list_records(user.cluster)
    limit_quota(user, 1)
    rclone("PUT", "/new.txt", 507, b"new")
    rclone("DELETE", "/new.txt", 404)
    assert set(list_records(user.cluster)) <= set(records)


def test_failed_upload_is_recorded_once_and_outlives_restart_until_it_expires(movable_cluster):
    cluster = movable_cluster
    user = new_user(cluster)
    rclone = Rclone(user)
    user.upload("plan.txt", b"old")
    limit_quota(user, 4)
    rclone("PUT", "/plan.txt", 507, b"too long")
    ((_, until_at),) = list_records(cluster)
    rclone("PUT", "/plan.txt", 507, b"too long")
    ((_, later_until_at),) = list_records(cluster)
    assert later_until_at == until_at or later_until_at - until_at >= 30_000_000

    cluster.kill_gateway()
    cluster.start_gateway()
    rclone("DELETE", "/plan.txt", 409)
    cluster.advance(61)
    rclone("DELETE", "/plan.txt", 204)


def test_delete_via_other_gateway_is_refused_after_rejection_or_crash(make_cluster, postgres_database):
    cluster = make_cluster(nodes=2, capacity_gb=200, database=postgres_database, web_port=free_port(), **IDLE)
    user = new_user(cluster)
    first = Rclone(user)
    second = copy.copy(first)
    port = free_port()
    second.address = f"http://{HOST}:{port}/dav"
    cluster.start_second_gateway(web_port=port, http_port=0)
    for name in ("rejected.txt", "cut.txt"):
        user.upload(name, b"old")

    first("PUT", "/rejected.txt", 412, b"new", If_None_Match="*")
    second("DELETE", "/rejected.txt", 409)

    with closing(first.connect(f"PUT /dav/cut.txt HTTP/1.1\r\nContent-Length: {CHUNK}")):
        cluster.wait(lambda: cluster.used_bytes(user.email)[1], what="the upload's reservation")
        cluster.kill_gateway()
    second("DELETE", "/cut.txt", 409)
    assert second.read("/cut.txt") == second.read("/rejected.txt") == b"old"


@pytest.mark.parametrize("is_member", [False, True], ids=["own file", "shared folder"])
@pytest.mark.parametrize("for_backups", [False, True], ids=["ordinary key", "backup key"])
def test_rclones_delete_and_next_upload_are_one_file(user, for_backups, is_member):
    folder = user.mkdir("Work")
    file_id = user.upload("plan.txt", b"old", folder=folder).file_id
    user.link(file_id)
    writer, path = user, "/Work/plan.txt"
    if is_member:
        writer, path = new_user(user.cluster), f"/shared/{user.email}{path}"
        user.share(folder, writer.email, "write")
    rclone = Rclone(writer, for_backups=for_backups)
    rclone("DELETE", path, 204)
    rclone("PUT", path, 201, b"newer")
    assert (user.resolve("/Work/plan.txt").file.file_id, user.download(file_id)) == (file_id, b"newer")
    assert [link.state for link in user.links()] == ["active"]


def test_upload_is_a_new_file_if_it_is_late_or_from_another_key(movable_cluster):
    user = new_user(movable_cluster)
    rclone = Rclone(user)
    for name, uploader, wait_s in (("other.txt", Rclone(user), 0), ("late.txt", rclone, 31)):
        file_id = user.upload(name, b"old").file_id
        rclone("DELETE", f"/{name}", 204)
        movable_cluster.advance(wait_s)
        uploader("PUT", f"/{name}", 201, b"newer")
        assert user.resolve(f"/{name}").file.file_id != file_id


def send_s3(s3, method, target, agent="duckdb/v1.5.1(linux_amd64) cli", body=b"", **headers):
    signed = s3.sign(method, f"/data/{target}", headers)
    return s3.send(method, f"/data/{target}", signed | {"User-Agent": agent}, body).status_code


@pytest.mark.release
def test_duckdb_cannot_delete_object_after_rejected_upload_even_after_a_restart(movable_cluster):
    user = new_user(movable_cluster)
    s3 = S3Client(user, "data")
    s3.create_bucket()
    for key in ("whole", "parts", "lock", "other program"):
        s3.put(key, b"old")
    upload_id = s3.create_multipart_upload(Key="parts")["UploadId"]
    limit_quota(user, 20)
    assert send_s3(s3, "PUT", "whole", body=bytes(30)) == 507
    assert send_s3(s3, "PUT", f"parts?partNumber=1&uploadId={upload_id}", body=bytes(30)) == 507
    assert send_s3(s3, "PUT", f"parts?partNumber=2&uploadId={upload_id}", body=b"x") == 200
    assert send_s3(s3, "PUT", "lock", body=b"x", **{"If-None-Match": "*"}) == 412
    assert send_s3(s3, "PUT", "other%20program", "Boto3/1.45", bytes(30)) == 507
    assert send_s3(s3, "DELETE", "other%20program", "Boto3/1.45") == 204
    assert [send_s3(s3, "DELETE", key) for key in ("whole", "parts", "lock")] == [409, 409, 204]
    movable_cluster.kill_gateway()
    movable_cluster.start_gateway()
    assert send_s3(s3, "DELETE", "whole") == 409
    assert s3.read("whole") == b"old"
