"""Runs the recipes in docs/using/rclone.md exactly as written."""

from __future__ import annotations

import os
import socket
import subprocess
from pathlib import Path
from typing import TYPE_CHECKING

import boto3
import pytest
from botocore.config import Config
from botocore.exceptions import ClientError

from support.clients.dav_client import DavClient
from support.clients.file_transfers import content, new_user
from support.docs.manual import PAGES, code_blocks
from support.processes.installed_programs import NEWER_RCLONE, installed
from support.processes.program import HOST, free_port
from support.runs.waiting import wait_until

if TYPE_CHECKING:
    from botocore.client import BaseClient

    from support.clusters.cluster import LocalCluster

pytestmark = pytest.mark.slow

CONNECT, SERVE_S3, ENCRYPT = (block for _, block in code_blocks(PAGES["docs/using/rclone.md"]))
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


def s3_client(port: int, secret: str) -> BaseClient:
    """Create an S3 client with an explicit endpoint, region and credentials, so boto3 doesn't look them up."""
    config = Config(proxies={}, s3={"addressing_style": "path"}, defaults_mode="legacy")
    account = boto3.Session("drive", secret, region_name="us-east-1")
    return account.client("s3", endpoint_url=f"http://{HOST}:{port}", config=config)


def is_listening(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex((HOST, port)) == 0


def test_s3_recipe_stores_objects_as_drive_files(dav: DavClient, rclone_env: dict[str, str], tmp_path: Path) -> None:
    port, large = free_port(), content(9 << 20)  # boto3 uses multipart uploads above 8 MiB
    (tmp_path / "large").write_bytes(large)
    env = rclone_env | {"S3_SECRET": SECRET, "S3_PORT": str(port)}
    with subprocess.Popen(["bash", "-euc", SERVE_S3], env=env) as server:  # bash execs its last command
        try:
            wait_until(lambda: is_listening(port) or server.poll() is not None)
            s3 = s3_client(port, SECRET)
            s3.put_object(Bucket="archive", Key="2026/note.txt", Body=b"hello")
            s3.upload_file(str(tmp_path / "large"), "archive", "large")
            listed = s3.list_objects_v2(Bucket="archive")["Contents"]
            assert {item["Key"]: item["Size"] for item in listed} == {"2026/note.txt": 5, "large": len(large)}
            assert s3.get_object(Bucket="archive", Key="large")["Body"].read() == large
            with pytest.raises(ClientError, match="SignatureDoesNotMatch"):
                s3_client(port, "wrong").get_object(Bucket="archive", Key="large")
        finally:
            server.terminate()
    assert (dav.read("/s3/archive/2026/note.txt"), dav.read("/s3/archive/large")) == (b"hello", large)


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
