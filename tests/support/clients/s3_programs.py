"""Run real S3 programs with their defaults, apart from a CA and the settings in the manual."""

from __future__ import annotations

import os
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING

from support.processes.installed_programs import S3_PROGRAMS, installed

if TYPE_CHECKING:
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

    def _run(self, *command: str, **variables: str) -> str:
        environment = {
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
        result = subprocess.run(
            command, cwd=self.home, env=environment, capture_output=True, text=True, timeout=TIMEOUT_S, check=False
        )
        if result.returncode:
            raise ProgramError(result.stdout + result.stderr)
        return result.stdout


class ProgramError(Exception):
    """A program exited with an error. The message is its output."""
