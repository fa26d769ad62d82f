"""Transfer files with boto3, the AWS CLI and rclone, using each one's default part size and concurrency.

rclone always reads a folder in order, so curl makes the reads that need another order or a single connection.

The servers are on loopback without TLS, where boto3 and the AWS CLI would sign each body's SHA-256. That's turned off,
because they don't do it over TLS.
"""

from __future__ import annotations

import os
import shutil
import subprocess
from typing import TYPE_CHECKING

from boto3.s3.transfer import S3Transfer  # type: ignore[import-untyped]
from botocore.credentials import Credentials  # type: ignore[import-untyped]

from bench.dav import run_rclone
from bench.peers import BUCKET, build_curl_flags

# isort: split
from support.clients.s3_client import REGION, connect
from support.processes.program import HOST

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

SMALL_FILE_CONCURRENCY = 8
AWS_CONFIG = "[default]\ns3 =\n  addressing_style = path\n  payload_signing_enabled = false\n"


class S3Clients:
    """The clients of one server, and a new bucket on it."""

    def __init__(self, port: object, key_id: str, secret: str, home: Path) -> None:
        self._origin = f"http://{HOST}:{port}"
        self._key_id = key_id
        self._secret = secret
        self._home = home
        self._api = connect(self._origin, Credentials(key_id, secret), payload_signing_enabled=False)
        self._api.create_bucket(Bucket=BUCKET)

    def list_uploaders(self) -> dict[str, Callable[[Path, str], None]]:
        """Return the functions that upload a file to a key, by client."""
        uploaders: dict[str, Callable[[Path, str], None]] = {
            "boto3 PUT": self._put,
            "boto3": self._upload_with_boto3,
            "rclone": self.upload_with_rclone,
        }
        if shutil.which("aws"):
            uploaders["AWS CLI"] = self._upload_with_aws_cli
        return uploaders

    def upload_with_rclone(self, source: Path, key: str) -> None:
        self._copy_with_rclone(str(source), f":s3:{BUCKET}/{key}")

    def download_with_rclone(self, key: str, target: Path) -> None:
        self._copy_with_rclone(f":s3:{BUCKET}/{key}", str(target))

    def download_with_curl(self, key: str, target: Path, names: list[str], connections: int) -> None:
        """Download these files of a folder, in the given order."""
        requests = [f"output = {target / name}\nurl = {self._origin}/{BUCKET}/{key}/{name}" for name in names]
        flags = build_curl_flags(self._key_id, self._secret, connections)
        command = ["curl", "-q", "-fsS", "--no-progress-meter", "--create-dirs", *flags, "-K", "-"]
        subprocess.run(command, env={"PATH": os.environ["PATH"]}, input="\n".join(requests), text=True, check=True)

    def _put(self, source: Path, key: str) -> None:
        with source.open("rb") as file:
            self._api.put_object(Bucket=BUCKET, Key=key, Body=file)

    def _upload_with_boto3(self, source: Path, key: str) -> None:
        with S3Transfer(self._api) as transfer:
            transfer.upload_file(str(source), BUCKET, key)

    def _upload_with_aws_cli(self, source: Path, key: str) -> None:
        config = self._home / "aws-config"
        config.write_text(AWS_CONFIG)
        env = {
            "PATH": os.environ["PATH"],
            "HOME": str(self._home),
            "AWS_CONFIG_FILE": str(config),
            "AWS_ACCESS_KEY_ID": self._key_id,
            "AWS_SECRET_ACCESS_KEY": self._secret,
            "AWS_EC2_METADATA_DISABLED": "true",
            "AWS_MAX_ATTEMPTS": "1",
        }
        command = ["aws", f"--endpoint-url={self._origin}", f"--region={REGION}", "s3", "cp", "--only-show-errors"]
        subprocess.run([*command, str(source), f"s3://{BUCKET}/{key}"], env=env, check=True)

    def _copy_with_rclone(self, source: str, target: str) -> None:
        server = ["--s3-provider=Other", f"--s3-endpoint={self._origin}", f"--s3-region={REGION}"]
        keys = [f"--s3-access-key-id={self._key_id}", f"--s3-secret-access-key={self._secret}"]
        # By default, rclone sends a file of up to 200 MiB in one request, so a smaller run wouldn't test its parts.
        flags = ["--s3-upload-cutoff=8Mi", f"--transfers={SMALL_FILE_CONCURRENCY}", "--retries=1"]
        run_rclone(self._home, "copyto", source, target, *server, *keys, *flags)
