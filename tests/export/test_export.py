"""Export one account from a running server, including repeated exports and failure cases."""

import fcntl
import json
import os
import shutil
import stat
import subprocess
import sys

import pexpect
import pytest

from cloudgrpc.errors import Exit
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support import media_files
from support.clients.admin_cli import admin_key
from support.clients.file_transfers import MIB, content, someone
from support.clients.grpc_user import refused, small_file
from support.exports import export, export_words, tree
from support.sticks import mounted_stick

CHRISTMAS_NS = 1_545_732_000 * 10**9


@pytest.fixture
def out(tmp_path):
    return tmp_path / "out"


def export_of(user, folder, **options):
    return export(user.cluster, folder, "--user", user.email, **options)


def store(user, name, data, **attributes):
    user.upload_small(small_file(name, data, attributes=pb.FileAttributes(modified_ns=CHRISTMAS_NS, **attributes)))


def test_files_keep_their_dates_and_marks_go_into_a_readable_file(anna, out):
    files, token = anna.cluster.files, anna.token
    store(anna, "old", b"dated")
    anna.mkdir("empty")
    photo = media_files.jpeg()
    photo_id = anna.upload("a.jpg", photo, folder=anna.mkdir("Photos")).file_id
    trashed_id = anna.upload("trashed", b"gone").file_id
    anna.album("Été", photo_id, trashed_id)
    anna.delete(trashed_id)
    files.SetFavourite(pb.SetFavouriteRequest(session_token=token, file_id=photo_id, is_favourite=True))
    files.SetPhotoDate(pb.SetPhotoDateRequest(session_token=token, file_id=photo_id, taken_at="1965-05-01T12:00:00Z"))
    files.SetOnThisDayChoices(pb.SetOnThisDayChoicesRequest(session_token=token, hide_day="2024-03-15"))
    someone(anna.cluster).upload("not hers", b"private")

    export_of(anna, out)

    hers = out / anna.email
    assert sorted(path.name for path in out.glob("*@*")) == [anna.email, f"{anna.email}.json"]
    assert tree(hers) == {"old": b"dated", "Photos/a.jpg": photo}
    assert (hers / "old").stat().st_mtime_ns == CHRISTMAS_NS
    assert (hers / "empty").is_dir()
    assert stat.S_IMODE(hers.stat().st_mode) == 0o700
    marks = json.loads((out / f"{anna.email}.json").read_text())
    assert marks["albums"] == [{"name": "Été", "members": ["Photos/a.jpg"]}]
    assert marks["favourites"] == ["Photos/a.jpg"]
    assert marks["corrected_dates"]["Photos/a.jpg"].startswith("1965-05-01T12:00:00")
    assert marks["hidden_days"] == ["2024-03-15"]


def test_a_later_run_writes_only_changes_and_keeps_what_ransomware_replaced(user, out):
    store(user, "thesis", b"genuine")
    store(user, "same", b"stays")
    deleted_id = user.upload("deleted", b"missed").file_id
    folder = user.mkdir("2024")
    user.upload("moved", b"not written again", folder=folder)
    export_of(user, out)

    store(user, "thesis", b"garbage")
    user.delete(deleted_id)
    user.mkdir("deleted")
    user.move(folder, name="2025")
    second = export_of(user, out)
    store(user, "thesis", b"rubbish")
    third = export_of(user, out)

    assert second["written_files"] == 1
    assert tree(out / second["earlier"] / user.email) == {"thesis": b"genuine", "deleted": b"missed"}
    assert tree(out / third["earlier"] / user.email) == {"thesis": b"garbage"}
    assert tree(out / user.email) == {"thesis": b"rubbish", "same": b"stays", "2025/moved": b"not written again"}


def test_a_damaged_index_and_a_changed_copy_are_mended(user, out):
    store(user, "a", b"first")
    store(user, "b", b"second")
    export_of(user, out)
    (out / user.email / "a").write_bytes(b"edits")
    assert export_of(user, out)["written_files"] == 1
    (out / ".cloudgrpc-export/index.sqlite3").write_bytes(b"x" * 5000)
    assert export_of(user, out)["written_files"] == 0
    assert tree(out / user.email) == {"a": b"first", "b": b"second"}
    assert list(tree(out / "earlier").values()) == [b"edits"]


def test_no_link_in_the_drive_or_the_target_leads_outside(user, out, tmp_path):
    outside = tmp_path / "outside"
    outside.mkdir()
    (outside / "file").write_bytes(b"untouched")
    store(user, "file", b"ours")
    user.upload("file", b"ours too", folder=user.mkdir("folder"))
    store(user, "near", b"folder/file", link_target="folder/file")
    store(user, "far", b"../../outside", link_target="../../outside")
    hers = out / user.email
    hers.mkdir(parents=True)
    (hers / "folder").symlink_to(outside)
    (hers / "file").symlink_to(outside / "file")
    (out / "earlier").symlink_to(outside)

    export_of(user, out, exit_code=Exit.FAILED)
    (out / "earlier").unlink()
    export_of(user, out)

    assert list(outside.iterdir()) == [outside / "file"]
    assert tree(outside) == {"file": b"untouched"}
    assert tree(hers) == {"file": b"ours", "folder/file": b"ours too", "near": b"ours too", "far": b"../../outside"}


def test_a_path_longer_than_the_system_allows_is_exported(user, out):
    folder = ""
    for _ in range(16):
        folder = user.mkdir("x" * 254, folder)
    user.upload("deep", b"found", folder=folder)
    export_of(user, out)
    assert subprocess.check_output(["find", out, "-name", "deep", "-printf", "%s"]) == b"5"


def test_an_admin_key_without_the_machines_secrets_exports_nothing(user, out):
    cluster = user.cluster
    chunk_ids = cluster.chunks_of(user.upload("a", b"private").file_id)
    done = cluster.run("export", str(out), "--yes", "--language", "fr", admin_key=admin_key(cluster))
    assert "Une clé d’administration ne suffit pas" in done.stderr
    assert not out.exists()
    with refused("PERMISSION_DENIED", "export_needs_secrets"):
        list(cluster.admin.ExportChunks(pb.ExportChunksRequest(admin_key=admin_key(cluster), chunk_ids=chunk_ids)))


def test_a_second_export_into_the_same_folder_is_refused(user, out):
    out.mkdir()
    descriptor = os.open(out, os.O_RDONLY)
    fcntl.flock(descriptor, fcntl.LOCK_EX)
    assert "in use" in export_of(user, out, exit_code=Exit.NOT_NOW)
    os.close(descriptor)


@pytest.mark.slow
def test_a_file_that_the_disk_refuses_stops_no_other(user, out):
    user.upload("a too large", content(9 * MIB))
    user.upload("b", b"fits")
    words = [*export_words(user.cluster, out), "--user", user.email]
    command = [shutil.which("prlimit"), f"--fsize={3 * MIB}", sys.executable, "-m", "cloudgrpc", *words]
    done = subprocess.run(
        command, env=user.cluster.environment(), cwd=out.parent, capture_output=True, text=True, check=False
    )
    assert "a too large (File too large)" in done.stdout
    assert tree(out / user.email) == {"b": b"fits"}


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["exfat", "ntfs"])
def test_a_disk_of_windows_gets_every_file_and_is_refused_when_full_or_absent(user, tmp_path, kind):
    names = ["a.jpg", "A.JPG", "a (2).jpg", "10:30?", "10_30_", "dot.", "NUL.txt", "..\\x", "é" * 127, "É" * 127]
    for name in names:
        store(user, name, name.encode())
    for name in ("Docs", "docs"):
        user.upload("x", name.encode(), folder=user.mkdir(name))

    with mounted_stick(tmp_path / "stick", kind) as stick:
        export_of(user, stick)
        written = tree(stick / user.email)
        assert sorted(data.decode() for data in written.values()) == sorted([*names, "Docs", "docs"])
        assert {"a.jpg", "A (3).JPG", "10_30_ (2)", "dot._", "_NUL.txt", ".._x", "docs (2)/x"} <= set(written)
        assert (stick / user.email / "a.jpg").stat().st_mtime_ns == CHRISTMAS_NS
        assert json.loads((stick / f"{user.email}.json").read_text())["original_names"]["dot._"] == "dot."

        store(user, "A.JPG", b"newer")
        second = export_of(user, stick)
        assert second["written_files"] == 1
        assert tree(stick / second["earlier"] / user.email) == {"A (3).JPG": b"A.JPG"}

        user.upload("large", content(9 * MIB))
        assert not export_of(user, stick, exit_code=Exit.NOT_NOW)["fits"]
    assert "no disk is mounted" in export_of(user, stick, exit_code=Exit.NOT_NOW)
    assert not list(stick.iterdir())


@pytest.mark.slow
def test_a_disk_that_fills_after_the_plan_keeps_the_old_copy_and_takes_a_later_version(user, tmp_path):
    user.upload("film", b"first cut")
    with mounted_stick(tmp_path / "stick", "exfat") as stick:
        export_of(user, stick)
        film_bytes = shutil.disk_usage(stick).free - MIB
        user.upload("film", content(film_bytes))
        words = ["export", str(stick), "--data-dir", str(user.cluster.data), "--user", user.email, "--language", "fr"]
        environment = user.cluster.environment()
        with pexpect.spawn(
            sys.executable, ["-m", "cloudgrpc", *words], env=environment, cwd=tmp_path, encoding="utf-8", timeout=120
        ) as terminal:
            terminal.expect("Continuer")
            (stick / "other").write_bytes(bytes(2 * MIB))
            terminal.sendline("oui")
            said = terminal.read()
        assert tree(stick / user.email) == {"film": b"first cut"}

        (stick / "other").unlink()
        user.upload("film", bytes(film_bytes))
        export_of(user, stick)
        assert tree(stick / user.email) == {"film": bytes(film_bytes)}
    assert "est plein ; libérez de la place" in said


def test_an_export_does_not_keep_full_nodes_from_freeing_space(user, out):
    firm_holds = "SELECT backup_id FROM backup WHERE NOT is_yielding"
    before = user.cluster.rows(firm_holds)
    export_of(user, out)
    assert user.cluster.rows(firm_holds) == before


def test_the_folder_of_a_running_node_is_refused_as_the_target(user):
    inside = user.cluster.node_folder("node1") / "copy"
    assert "inside a node's folder" in export_of(user, inside, exit_code=Exit.USAGE)
    assert not inside.exists()


def test_a_closed_node_folder_is_named_with_the_remedy(calm, out, tmp_path):
    closed = tmp_path / "disk/node_storage_a"
    closed.mkdir(mode=0, parents=True)
    without_privileges = ["setpriv", "--bounding-set=-all", "--inh-caps=-all"] if os.geteuid() == 0 else []
    command = [
        *without_privileges,
        sys.executable,
        "-m",
        "cloudgrpc",
        *export_words(calm, out),
        "--from",
        closed.parent,
    ]
    done = subprocess.run(command, env=calm.environment(), cwd=tmp_path, capture_output=True, text=True, check=False)
    closed.rmdir()
    assert f"only the owner of {closed} can read it; run the command with sudo" in done.stderr
