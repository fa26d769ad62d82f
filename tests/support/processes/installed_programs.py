"""Find the programs that some tests need, such as rclone or nginx."""

from __future__ import annotations

import os
import shutil

import pytest

# Debian's rclone is old, and can't send more than 100 WebDAV requests a second. The environment variable's name must
# not start with CLOUDGRPC_, because the tests remove those variables from their environment.
NEWER_RCLONE = os.environ.get("TEST_RCLONE", "/var/tmp/cloudgrpc-rclone/bin/rclone")

# Versions of ffmpeg differ in which videos they reject: 7.1 (Debian 13) rejects some that 5.1 and 9.0 accept. The
# environment variable can therefore list several programs, separated by colons.
NEWER_FFMPEGS = os.environ.get("TEST_FFMPEG", "/var/tmp/cloudgrpc-ffmpeg/bin/ffmpeg").split(os.pathsep)

# Debian doesn't package Traefik.
TRAEFIK = os.environ.get("TEST_TRAEFIK", "/var/tmp/cloudgrpc-traefik/bin/traefik")

# A conda environment with the AWS CLI, DuckDB and its httpfs extension, and a newer restic than Debian's.
S3_PROGRAMS = os.environ.get("TEST_S3_PROGRAMS", "/var/tmp/cloudgrpc-s3-programs")
# Another with mc, OpenTofu, pyarrow and django-storages, which would hold the AWS CLI at an older version.
S3_TOOLS = os.environ.get("TEST_S3_TOOLS", "/var/tmp/cloudgrpc-s3-tools")


def search_path() -> str:
    return f"{os.environ['PATH']}:/usr/sbin"


def installed(*names: str) -> str:
    """Return the path of the first of these programs that is installed.

    If none is installed, skip the test, or fail it if `CI` is set.
    """
    for name in names:
        if path := shutil.which(name, path=search_path()):
            return path
    return (pytest.fail if os.environ.get("CI") else pytest.skip)(f"needs {names[0]}; .ci/run names the packages")
