"""Test which files the container changes at startup, without Docker."""

import os
import stat
import subprocess
import sys

import pytest

from cloudgrpc.host.serve import container_files

pytestmark = pytest.mark.quick
needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="only root can change a file's owner")

OLD_USER, NEW_USER, OTHER_APP, MEDIA_GROUP = 10001, 1026, 999, 44


def create(folder, user_id, *names):
    """Create files and their missing folders for a user, and return everything that's new."""
    before = set(folder.rglob("*"))
    for name in names:
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).touch()
    created = set(folder.rglob("*")) - before
    for path in created:
        os.chown(path, user_id, -1)
    return created


def hand_over(kind, folder):
    script = f"""
import os, pathlib
from cloudgrpc.host.serve import container_files
os.setreuid({NEW_USER}, 0)
container_files.hand_over_{kind}(pathlib.Path({str(folder)!r}), ({NEW_USER}, {NEW_USER}))
"""
    subprocess.run([sys.executable, "-c", script], check=True)


def get_owners(paths):
    return {path.lstat().st_uid for path in paths}


@needs_root
@pytest.mark.parametrize(
    ("kind", "names"),
    [
        ("data", ["serve.json", "secrets/master.key", "metadata.sqlite3-wal", ".config/cloudgrpc/known"]),
        ("disk", ["node_storage_local1/ff/chunk"]),
        ("export", [".cloudgrpc-export/index.sqlite3", "a@example.org/photo", "a@example.org.json", "earlier/photo"]),
    ],
)
def test_container_changes_only_its_own_entries(tmp_path, kind, names):
    ours = create(tmp_path, OLD_USER, *names)
    theirs = create(tmp_path, OTHER_APP, "postgres/base", "certs/site.key", "cache/1/page", ".env")
    same_user = create(tmp_path, OLD_USER, "Documents/letter")
    (tmp_path / "node_storage_link").symlink_to("postgres")
    hand_over(kind, tmp_path)
    assert get_owners(ours) == {NEW_USER}
    assert get_owners(theirs) == {OTHER_APP}
    assert get_owners(same_user) == {OLD_USER}
    assert get_owners([tmp_path]) == {0}


@needs_root
def test_container_takes_an_empty_disk_but_keeps_its_group(tmp_path):
    os.chown(tmp_path, 0, MEDIA_GROUP)
    system_files = create(tmp_path, 0, "lost+found/1")
    hand_over("disk", tmp_path)
    assert (tmp_path.stat().st_uid, tmp_path.stat().st_gid) == (NEW_USER, MEDIA_GROUP)
    assert get_owners(system_files) == {0}


@needs_root
def test_container_takes_a_data_folder_with_only_settings(tmp_path):
    create(tmp_path, 0, "config.toml", ".env")
    hand_over("data", tmp_path)
    assert get_owners([tmp_path]) == {NEW_USER}


def test_container_makes_only_its_own_secrets_private(tmp_path):
    for path in create(tmp_path, os.geteuid(), "serve.json", "secrets/master.key", "film"):
        path.chmod(0o777 if path.is_dir() else 0o666)
    (tmp_path / "secrets/link").symlink_to(tmp_path / "film")
    container_files.make_secrets_private(tmp_path)
    modes = [stat.S_IMODE((tmp_path / name).stat().st_mode) for name in ("secrets", "secrets/master.key", "film")]
    assert modes == [0o700, 0o600, 0o666]


@needs_root
def test_container_leaves_the_secrets_of_an_app_with_the_same_user_alone(tmp_path):
    create(tmp_path, OLD_USER, "serve.json")
    theirs = create(tmp_path, OLD_USER, "secrets/postgres-password", "certs/site.key")
    for path in theirs:
        path.chmod(0o755)
    container_files.make_secrets_private(tmp_path)
    hand_over("data", tmp_path)
    assert {stat.S_IMODE(path.stat().st_mode) for path in theirs} == {0o755}
    assert get_owners(theirs) == {OLD_USER}
