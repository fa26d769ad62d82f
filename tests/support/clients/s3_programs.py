"""Run real S3 programs with their defaults, apart from a CA and the settings in the manual."""

from __future__ import annotations

import json
import os
import socket
import subprocess
import sys
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING

from support.clients.mounts import make_mount_point
from support.processes.installed_programs import S3_PROGRAMS, S3_TOOLS, installed
from support.processes.program import HOST, free_port
from support.runs.waiting import wait_until

if TYPE_CHECKING:
    from collections.abc import Iterator

    from botocore.credentials import Credentials

TIMEOUT_S = 240

_BOTO3_UPLOAD = "import boto3, sys; boto3.client('s3').upload_file(*sys.argv[1:])"


@dataclass(frozen=True)
class S3Programs:
    """One user's programs, which run in the folder `home`. Each method returns the program's output.

    A program that fails raises ProgramError.
    """

    url: str
    ca: str
    credentials: Credentials
    home: Path

    def rclone(self, program: str, *words: str) -> str:
        """Run rclone, with the drive as the remote `drive:`."""
        remote = {"TYPE": "s3", "PROVIDER": "Other", "ENDPOINT": self.url, "ENV_AUTH": "true", "UPLOAD_CUTOFF": "50M"}
        variables = {f"RCLONE_CONFIG_DRIVE_{name}": value for name, value in remote.items()}
        return self._run(installed(program), *words, **variables)

    def restic(self, program: str, bucket: str, *words: str) -> str:
        return self._run(installed(program), "-r", f"s3:{self.url}/{bucket}", *words, RESTIC_PASSWORD="a password")

    def aws(self, *words: str) -> str:
        """Run the AWS CLI with `AWS_MAX_ATTEMPTS` set as in the manual.

        The default of 3 isn't always enough: after a connection drops, retries can also fail on healthy connections.
        """
        return self._run(installed(f"{S3_PROGRAMS}/bin/aws"), *words, AWS_CA_BUNDLE=self.ca, AWS_MAX_ATTEMPTS="10")

    def upload_with_boto3(self, file: str, bucket: str, key: str) -> str:
        return self.python(_BOTO3_UPLOAD, file, bucket, key)

    def python(self, script: str, *words: str) -> str:
        return self._run(sys.executable, "-c", script, *words, AWS_CA_BUNDLE=self.ca)

    def duckdb(self, statements: str) -> str:
        """Run SQL statements, and return their rows as CSV."""
        program = installed(f"{S3_PROGRAMS}/bin/duckdb")
        (extension,) = Path(S3_PROGRAMS).glob("duckdb/extensions/*/*/httpfs.duckdb_extension")
        setup = f"""
            SET autoinstall_known_extensions = false;
            LOAD '{extension}';
            SET ca_cert_file = '{self.ca}';
            CREATE SECRET (
                TYPE s3, ENDPOINT '{self.url.removeprefix("https://")}', URL_STYLE 'path',
                KEY_ID '{self.credentials.access_key}', SECRET '{self.credentials.secret_key}'
            );
        """
        # conda-forge's extensions aren't signed by DuckDB's makers.
        output = self._run(program, "-unsigned", "-bail", "-csv", "-noheader", "-c", setup + statements)
        return output.removeprefix("true\n")

    def mc(self, *words: str) -> str:
        """Run MinIO's client, with the drive as the alias `drive`."""
        login = f"https://{self.credentials.access_key}:{self.credentials.secret_key}@"
        return self._run(installed(f"{S3_TOOLS}/bin/mc"), *words, MC_HOST_drive=self.url.replace("https://", login))

    def tofu(self, *words: str) -> str:
        return self._run(installed(f"{S3_TOOLS}/bin/tofu"), *words, "-no-color")

    def python_with_tools(self, script: str) -> str:
        """Run a script that can import pyarrow and django-storages."""
        return self._run(installed(f"{S3_TOOLS}/bin/python"), "-c", script, AWS_CA_BUNDLE=self.ca)

    @contextmanager
    def s3fs(self, bucket: str) -> Iterator[Path]:
        mounted = make_mount_point(self.home)
        command = installed("s3fs"), "-f", bucket, str(mounted), "-o", f"url={self.url},use_path_request_style"
        with self._start(*command, CURL_CA_BUNDLE=self.ca) as process:
            wait_until(lambda: mounted.is_mount() or process.poll() is not None)
            assert mounted.is_mount()
            yield mounted

    @contextmanager
    def registry(self, bucket: str) -> Iterator[str]:
        """Run Docker's registry, and yield its address."""
        address = f"{HOST}:{free_port()}"
        keys = {"accesskey": self.credentials.access_key, "secretkey": self.credentials.secret_key}
        storage = {"s3": {"regionendpoint": self.url, "region": "us-east-1", "bucket": bucket, **keys}}
        settings = self.home / "registry.yml"
        settings.write_text(json.dumps({"version": 0.1, "storage": storage, "http": {"addr": address}}))
        with self._start(installed("docker-registry"), "serve", str(settings)):
            wait_until(lambda: _is_listening(address))
            yield address

    def skopeo(self, *words: str) -> str:
        return self._run(installed("skopeo"), "--insecure-policy", *words)

    @contextmanager
    def _start(self, *command: str, **variables: str) -> Iterator[subprocess.Popen[bytes]]:
        with subprocess.Popen(command, cwd=self.home, env=self._build_environment(variables)) as process:
            try:
                yield process
            finally:
                process.terminate()

    def _build_environment(self, variables: dict[str, str]) -> dict[str, str]:
        return {
            "PATH": os.defpath,
            "HOME": str(self.home),
            "LANG": "C.UTF-8",
            "SSL_CERT_FILE": self.ca,
            "AWS_ENDPOINT_URL": self.url,
            "AWS_ACCESS_KEY_ID": self.credentials.access_key,
            "AWS_SECRET_ACCESS_KEY": self.credentials.secret_key,
            "AWS_EC2_METADATA_DISABLED": "true",
            **variables,
        }

    def _run(self, *command: str, **variables: str) -> str:
        environment = self._build_environment(variables)
        result = subprocess.run(
            command, cwd=self.home, env=environment, capture_output=True, text=True, timeout=TIMEOUT_S, check=False
        )
        if result.returncode:
            raise ProgramError(result.stdout + result.stderr)
        return result.stdout


def _is_listening(address: str) -> bool:
    host, _, port = address.partition(":")
    with socket.socket() as probe:
        return probe.connect_ex((host, int(port))) == 0


class ProgramError(Exception):
    """A program exited with an error. The message is its output."""
