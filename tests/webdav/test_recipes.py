"""Runs the recipes in docs/using/rclone.md exactly as written."""

from __future__ import annotations

import os
import subprocess
from pathlib import Path
from typing import TYPE_CHECKING

import pytest

from support.clients.dav_client import DavClient
from support.clients.file_transfers import new_user
from support.clusters.settings import IDLE
from support.docs.manual import PAGES, code_blocks
from support.faults.interrupting_proxy import InterruptingProxy
from support.processes.installed_programs import NEWER_RCLONE, installed
from support.processes.program import free_port

if TYPE_CHECKING:
    from collections.abc import Callable

    from support.clients.grpc_user import GrpcUser
    from support.clusters.cluster import LocalCluster

pytestmark = pytest.mark.slow

RECIPES = [block for _, block in code_blocks(PAGES["docs/using/rclone.md"])]
(CONNECT,) = (recipe for recipe in RECIPES if "create drive s3" in recipe)
(CONNECT_WEBDAV,) = (recipe for recipe in RECIPES if "create dav webdav" in recipe)
(ENCRYPT,) = (recipe for recipe in RECIPES if "create vault crypt" in recipe)
SECRET = "a-long-secret-for-the-recipes"


@pytest.fixture
def dav(idle_cluster: LocalCluster) -> DavClient:
    return DavClient(new_user(idle_cluster))


@pytest.fixture
def rclone_env(dav: DavClient, tmp_path: Path) -> dict[str, str]:
    return connect_rclone(dav.user, dav.origin, tmp_path)


def connect_rclone(user: GrpcUser, origin: str, home: Path) -> dict[str, str]:
    """Create both of the manual's remotes, and return the user's environment variables."""
    added = user.add_key("rclone")
    env = {
        "PATH": f"{Path(installed(NEWER_RCLONE)).parent}:{os.defpath}",
        "HOME": str(home),
        "DRIVE": origin,
        "CLOUDGRPC_KEY": added.key,
        "AWS_ACCESS_KEY_ID": added.s3_access_key_id,
        "AWS_SECRET_ACCESS_KEY": added.s3_secret_access_key,
    }
    (home / "Documents").mkdir()
    (home / "Documents/letter.txt").write_bytes(b"Dear Ada")
    subprocess.run(["bash", "-euc", f"{CONNECT}\n{CONNECT_WEBDAV}"], env=env, check=True)
    assert user.download(user.resolve("/documents/letter.txt").file.file_id) == b"Dear Ada"
    return env


@pytest.mark.parametrize("remote", ["drive", "dav"])
def test_rclone_keeps_every_link_across_a_gateway_restart(
    make_cluster: Callable[..., LocalCluster], tmp_path: Path, remote: str
) -> None:
    port = free_port()
    cluster = make_cluster(nodes=2, web_port=port, **IDLE)
    user = new_user(cluster)

    def restart_gateway() -> None:
        cluster.kill_gateway()
        cluster.start_gateway()

    with InterruptingProxy(port) as proxy:
        env = connect_rclone(user, proxy.origin, tmp_path)
        folder_id = user.resolve("/documents").folder.folder_id
        file_ids = {name: user.upload(name, b"old", folder=folder_id).file_id for name in "abcdef"}
        for name, file_id in file_ids.items():
            user.link(file_id)
            (tmp_path / "Documents" / name).write_text(f"the new {name}")
        proxy.interrupt_uploads(restart_gateway)
        sync = ["rclone", "sync", tmp_path / "Documents", f"{remote}:documents", "--transfers=8"]
        subprocess.run(sync, env=env, check=True)
    assert proxy.lost_uploads
    for name, file_id in file_ids.items():
        assert user.resolve(f"/documents/{name}").file.file_id == file_id
        assert user.download(file_id) == f"the new {name}".encode()
    assert [link.state for link in user.links()] == ["active"] * len(file_ids)


def test_encryption_recipe_round_trips_and_hides_names_and_contents(
    dav: DavClient, rclone_env: dict[str, str], tmp_path: Path
) -> None:
    (tmp_path / "Private/Santé").mkdir(parents=True)
    (tmp_path / "Private/Santé/diary.txt").write_bytes(b"my own words")
    subprocess.run(["bash", "-euc", ENCRYPT], env=rclone_env | {"VAULT_PASSWORD": SECRET}, check=True)
    assert (tmp_path / "Restored/Santé/diary.txt").read_bytes() == b"my own words"
    listing = [NEWER_RCLONE, "lsf", "-R", "--files-only", "drive:vault"]
    (stored,) = subprocess.check_output(listing, env=rclone_env, text=True).splitlines()
    assert "Sant" not in stored
    assert "diary" not in stored
    assert b"my own words" not in dav.read(f"/vault/{stored}")
