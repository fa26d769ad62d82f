"""Runs the recipes in docs/using/rclone.md exactly as written."""

from __future__ import annotations

import os
import subprocess
from pathlib import Path
from typing import TYPE_CHECKING

import pytest

from support.clients.dav_client import DavClient
from support.clients.file_transfers import new_user
from support.docs.manual import PAGES, code_blocks
from support.processes.installed_programs import NEWER_RCLONE, installed

if TYPE_CHECKING:
    from support.clusters.cluster import LocalCluster

pytestmark = pytest.mark.slow

RECIPES = [block for _, block in code_blocks(PAGES["docs/using/rclone.md"])]
(CONNECT,) = (recipe for recipe in RECIPES if "create drive webdav" in recipe)
(ENCRYPT,) = (recipe for recipe in RECIPES if "create vault crypt" in recipe)
SECRET = "a-long-secret-for-the-recipes"


@pytest.fixture
def dav(idle_cluster: LocalCluster) -> DavClient:
    return DavClient(new_user(idle_cluster))


@pytest.fixture
def rclone_env(dav: DavClient, tmp_path: Path) -> dict[str, str]:
    """The environment variables of a user who has connected rclone."""
    path = f"{Path(installed(NEWER_RCLONE)).parent}:{os.defpath}"
    env = {"PATH": path, "HOME": str(tmp_path), "DRIVE": dav.origin, "CLOUDGRPC_KEY": dav.key}
    (tmp_path / "Documents").mkdir()
    (tmp_path / "Documents/letter.txt").write_bytes(b"Dear Ada")
    subprocess.run(["bash", "-euc", CONNECT], env=env, check=True)
    assert dav.read("/Documents/letter.txt") == b"Dear Ada"
    return env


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
