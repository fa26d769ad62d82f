"""Test that booted remote nodes download the executable from their server, and later upgrade themselves."""

from __future__ import annotations

import os
import re
import shutil
import subprocess
import zlib
from contextlib import ExitStack

import pytest

import cloudgrpc
from cloudgrpc import __version__
from support.releases.executable import ARCHIVE, FOLDER
from support.servers.drive import Drive
from support.servers.world import BootedSetupEnvironment

pytestmark = [pytest.mark.executable, pytest.mark.release, pytest.mark.on_disk, pytest.mark.timeout(2700)]

# Has the same length as the current version, so it can be patched into the executable in place.
NEXT_VERSION = "9" + __version__[1:]
SETTINGS = "--set cluster.heartbeat_s=2 --set cluster.offline_after_s=60"
ZLIB_HEADER = re.compile(rb"\x78\x9c")


def patch_version(program: bytes) -> bytes:
    """Patch the version in an executable, to avoid a second build.

    This works because PyInstaller compresses each module separately.
    """
    for header in ZLIB_HEADER.finditer(program):
        stream = zlib.decompressobj()
        window = program[header.start() : header.start() + 10_000]
        try:
            module = stream.decompress(window)
        except zlib.error:
            continue
        if b"cloudgrpc/__init__.py" in module:
            size_bytes = len(window) - len(stream.unused_data)
            # Blank out the docstring to make sure that the patched module compresses to a smaller size.
            docstring = cloudgrpc.__doc__.encode()
            module = module.replace(docstring, b" " * len(docstring))
            packed = zlib.compress(module.replace(__version__.encode(), NEXT_VERSION.encode()), level=9)
            assert len(packed) <= size_bytes
            return program.replace(window[:size_bytes], packed.ljust(size_bytes, b"\0"))
    raise AssertionError("the executable has no module cloudgrpc")


@pytest.fixture
def next_archive(tmp_path):
    if not ARCHIVE.exists():
        (pytest.fail if os.environ.get("CI") else pytest.skip)("needs the executable: scripts/build.py --onedir")
    folder = shutil.copytree(FOLDER, tmp_path / FOLDER.name.replace(__version__, NEXT_VERSION), symlinks=True)
    (folder / "cloudgrpc").write_bytes(patch_version((FOLDER / "cloudgrpc").read_bytes()))
    archive = tmp_path / f"{folder.name}.tar.gz"
    subprocess.run(["tar", "-I", "gzip -1", "-cf", archive, folder.name], cwd=tmp_path, check=True)
    return archive


@pytest.fixture
def drive(tmp_path):
    with ExitStack() as stack:
        yield Drive(BootedSetupEnvironment(stack, tmp_path))


def running_executable_path(node, node_id):
    return node.sh(f"readlink /proc/$(systemctl show --value -p MainPID cloudgrpc-node@{node_id})/exe")


def test_remote_nodes_upgrade_themselves_and_keep_new_version_after_power_cut(drive, next_archive):
    server = drive.server
    # A node is only upgraded while another node can serve its files.
    nodes = {"home": drive.add_remote_machine(), "shop": drive.add_remote_machine()}
    for archive in (ARCHIVE, next_archive):
        server.put(f"/srv/{archive.name}", archive.read_bytes())
    server.sh(f"tar -xzf {ARCHIVE.name}")
    server.sh(f"{FOLDER.name}/cloudgrpc setup {drive.world.setup_flags(server)} {SETTINGS}")
    for node_id, node in nodes.items():
        assert f"{node_id} is running" in node.sh(drive.invite(node_id, "--line"))
        assert running_executable_path(node, node_id).startswith("/opt/cloudgrpc/releases/")
    drive.add_customer()

    with drive.uploading():
        server.sh(f"cloudgrpc upgrade {next_archive.name} --yes")
        assert drive.status()["version"] == NEXT_VERSION
        assert f"Nodes running {NEXT_VERSION}: 2 of 2" in server.sh(
            "timeout 900 cloudgrpc admin node upgrade --wait --yes"
        )
        for node in nodes.values():
            node.power_cut()

    drive.check_files()
    for node_id, node in nodes.items():
        drive.wait_for_node(node_id, version=NEXT_VERSION, status="online", upgrade="allowed")
        assert running_executable_path(node, node_id).startswith(f"/var/lib/cloudgrpc/upgrades/{node_id}/")
        assert not node.sh("systemctl --failed --no-legend")
