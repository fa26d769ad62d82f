"""Tests that a file that the server has lost is shown as damaged, is sent again, and is repaired by that."""

from __future__ import annotations

import os
import re

import pytest
import requests

from cloudgrpc.errors import Exit
from support.clients.admin_cli import admin_args
from support.clients.cookie_client import CookieClient
from support.clients.dav_client import DavClient
from support.clients.direct_client import DATA, upload_with_checksum
from support.clients.file_transfers import digest, new_user
from support.clients.shell_user import ShellUser
from support.faults.lost_files import delete_last_chunk, lose_files, run_check
from support.files.media_files import DOUALA, jpeg
from support.processes.program import free_port

pytestmark = pytest.mark.slow

CONTENT = os.urandom(100_000)


@pytest.fixture
def shell(anna, tmp_path):
    shell = ShellUser(anna.cluster, tmp_path)
    shell.use_session(anna)
    shell.write("work/old/report", CONTENT)
    shell.write("work/notes", b"notes")
    shell.shell("sync", "work", "drive:/work")
    return shell


@pytest.mark.parametrize(
    "command", ["sync work drive:/work", "upload -r work", "upload work/old/report --to /work/old", "import"]
)
def test_sending_again_repairs_file_and_its_copy_on_full_quota(anna, shell, command):
    cluster = anna.cluster
    # The second sync caches the listings.
    shell.script("cp /work/old/report /copy", "sync work drive:/work")
    cluster.change(f"UPDATE account SET quota_bytes = used_bytes WHERE account_id = '{anna.user_id}'", owner=anna)
    lose_files(anna, "/work/old/report")
    assert shell.run_in_process("find", "--damaged").split() == ["copy", "work/old/report"]
    assert "report  (damaged)" in shell.run_in_process("ls", "/work/old")

    if command == "import":
        cluster.run(
            *admin_args(cluster, "import", shell.folder / "work", "--to", anna.email, "--yes")
        ).check_returncode()
    else:
        shell.shell(*command.split())

    assert run_check(anna) == Exit.OK
    assert anna.search(only_damaged=True) == []
    for path in ("/work/old/report", "/copy"):
        file = anna.resolve(path).file
        assert (file.version, anna.download(file.file_id)) == (1, CONTENT)
    assert cluster.used_bytes(anna.email) == (anna.quota(), 0)


def test_different_content_of_same_size_does_not_erase_damaged_version_on_full_quota(anna, shell):
    anna.cluster.change(f"UPDATE account SET quota_bytes = used_bytes WHERE account_id = '{anna.user_id}'", owner=anna)
    lose_files(anna, "/work/old/report")
    shell.write("work/old/report", CONTENT[::-1])
    shell.shell("upload", "work/old/report", "--to", "/work/old")
    file_id = anna.resolve("/work/old/report").file.file_id
    assert sorted(anna.cluster.rows(f"SELECT number FROM version WHERE entry_id = '{file_id}'")) == [(1,), (2,)]

    shell.write("work/old/report", CONTENT[1:] + b"!")
    shell.shell("upload", "work/old/report", "--to", "/work/old", exit_code=Exit.LIMIT)
    # Other tests run `admin check` on this cluster.
    anna.delete(file_id, permanent=True)


@pytest.mark.release
def test_sending_again_stores_files_whose_only_node_is_offline(make_cluster, tmp_path):
    cluster = make_cluster(nodes=1, web_port=free_port(), cluster_replication_factor=1, cluster_write_quorum=1)
    anna = new_user(cluster)
    shell = ShellUser(cluster, tmp_path)
    shell.use_session(anna)
    contents = {name: os.urandom(100_000) for name in ("sync", "tree", "single", "import", "webdav")}
    for name, content in contents.items():
        shell.write(f"{name}/report", content)
        # The second sync caches the listings.
        shell.script(*[f"sync {name} drive:/{name}"] * 2)
    cluster.change(f"UPDATE account SET quota_bytes = used_bytes WHERE account_id = '{anna.user_id}'", owner=anna)
    cluster.take_offline("node1")
    cluster.start_nodes("node2")

    shell.shell("sync", "sync", "drive:/sync")
    unsent = anna.resolve("/sync/report").file
    assert (unsent.is_unreadable, unsent.is_damaged) == (True, False)

    shell.script("sync --checksum sync drive:/sync", "upload -r tree", "upload single/report --to /single")
    cluster.run(*admin_args(cluster, "import", shell.folder / "import", "--to", anna.email, "--yes")).check_returncode()
    DavClient(anna)("PUT", "/webdav/report", 204, contents["webdav"])
    for name, content in contents.items():
        file = anna.resolve(f"/{name}/report").file
        assert (name, file.is_unreadable, file.version) == (name, False, 1)
        assert anna.download(file.file_id) == content
    assert cluster.used_bytes(anna.email) == (anna.quota(), 0)


def test_sync_keeps_good_local_copy_and_sends_it_after_rename(anna, shell):
    lose_files(anna, "/work/old/report")
    shell.shell("sync", "--delete", "--yes", "--checksum", "drive:/work", "work")
    assert (shell.folder / "work/old/report").read_bytes() == CONTENT
    (shell.folder / "work/old/report").rename(shell.folder / "work/renamed")
    shell.shell("sync", "--delete", "--yes", "work", "drive:/work")
    assert run_check(anna) == Exit.OK


def test_forced_upload_sends_content_that_server_thinks_it_has(anna, shell):
    file_id = anna.resolve("/work/old/report").file.file_id
    seen = set(anna.cluster.chunks_of(file_id))
    for words in (["-r", "work"], ["work/old/report", "--to", "/work/old"]):
        shell.shell("upload", "--force", *words)
        assert not seen.issuperset(anna.cluster.chunks_of(file_id))
        seen.update(anna.cluster.chunks_of(file_id))


def test_webdav_checksums_of_damaged_file_only_differ_for_clients_that_download_safely(anna):
    dav, old_rclone = DavClient(anna), DavClient(anna)
    # Debian's 1.60 and a distribution's 1.73 only differ in the properties that they request.
    dav.agent = old_rclone.agent = "rclone/"
    old_rclone.checksums_request = re.sub(r"<oc:permissions ?/>", "", dav.checksums_request)
    dav("PUT", "/film", 201, CONTENT)
    intact = dav.checksums("/")
    anna.upload("never-hashed", CONTENT[::-1])
    lose_files(anna, "/film", "/never-hashed")
    # Only the listing itself finds this loss.
    anna.upload("unnoticed", CONTENT[1:])
    delete_last_chunk(anna, "/unnoticed")

    assert old_rclone.checksums("/") == DavClient(anna).checksums("/") == intact
    placeholders = dav.checksums("/")
    assert len({*placeholders.values(), intact["film"]}) == 4
    assert dav.checksums("/film", "0")["film"] == placeholders["film"]

    for name, content in {"film": CONTENT, "never-hashed": CONTENT[::-1], "unnoticed": CONTENT[1:]}.items():
        dav("PUT", f"/{name}", 204, content)
        assert dav.read(f"/{name}") == content
    assert dav.checksums("/film", "0") == intact


def test_download_of_lost_range_says_so_before_first_byte(anna):
    file_id = anna.upload("film", DATA).file_id
    lose_files(anna, "/film")
    dav = DavClient(anna)
    assert CookieClient(anna).get(f"/files/{file_id}/film").json()["error"] == "data_lost"
    assert "This file is damaged" in requests.get(f"{anna.link(file_id).url}?download=1", timeout=60).text
    dav("GET", "/film", 500)
    dav("GET", "/film", 500, Range="bytes=5-")
    assert dav("GET", "/film", 206, Range="bytes=0-4").content == DATA[:5]
    dav("HEAD", "/film", 200)
    dav("PUT", "/film", 204, DATA)
    assert dav.read("/film") == DATA


def test_repair_needs_same_content_and_verified_checksum(anna):
    guest = new_user(anna.cluster)
    folder = anna.mkdir("shared")
    anna.share(folder, guest.email, "write")
    anna.upload("film", DATA)
    lose_files(anna, "/film")
    anna.upload("other", DATA[::-1])
    upload_with_checksum(guest, "false", DATA[::-1], digest(DATA), folder)
    assert anna.resolve("/film").file.is_damaged

    upload_with_checksum(guest, "true", DATA, digest(DATA), folder)
    # Asking for checksums makes the gateway verify the claims.
    DavClient(anna).checksums("/shared")
    assert run_check(anna) == Exit.OK
    assert anna.download(anna.resolve("/film").file.file_id) == DATA


def test_repaired_photo_gets_its_preview_and_location_back(anna):
    photo = jpeg(position=DOUALA)
    file_id = anna.upload("beach.jpg", photo).file_id
    preview = CookieClient(anna).get(f"/previews/{file_id}").content
    lose_files(anna, "/beach.jpg")
    anna.upload("beach.jpg", photo)
    assert CookieClient(anna).get(f"/previews/{file_id}").content == preview
    located = f"SELECT 1 FROM media JOIN entry USING (version_id) WHERE entry_id = '{file_id}' AND location <> ''"
    anna.cluster.wait(lambda: anna.cluster.rows(located))
    assert run_check(anna) == Exit.OK
