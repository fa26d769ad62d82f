"""Tests that a file that the server has lost is shown as damaged, is sent again, and is repaired by that."""

from __future__ import annotations

import os

import pytest

from cloudgrpc.errors import Exit
from support.clients.admin_cli import admin_args
from support.clients.cookie_client import CookieClient
from support.clients.dav_client import DavClient
from support.clients.direct_client import DATA, upload_with_checksum
from support.clients.file_transfers import digest, new_user
from support.clients.shell_user import ShellUser
from support.faults.lost_files import lose_files, run_check
from support.media_files import DOUALA, jpeg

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


def test_webdav_lists_damaged_file_with_checksum_that_matches_nothing(anna):
    dav = DavClient(anna)
    dav("PUT", "/film", 201, DATA)
    intact = dav.checksums("/")["film"]
    lose_files(anna, "/film")
    assert dav.checksums("/")["film"] not in {"", intact}
    dav("GET", "/film", 500)
    dav("PUT", "/film", 204, DATA)
    assert (dav.checksums("/")["film"], dav.read("/film")) == (intact, DATA)
    assert run_check(anna) == Exit.OK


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
