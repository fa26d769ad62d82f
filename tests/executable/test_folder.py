"""The one-folder build, which suits frequent starts: its archive is complete, and its gateway runs on PostgreSQL."""

from __future__ import annotations

import json
import re
import sys
import tarfile
from contextlib import contextmanager
from typing import TYPE_CHECKING

import psutil
import pytest

import x265
from cloudgrpc import __version__
from cloudgrpc.cli.about import licences
from cloudgrpc.errors import Exit
from support.files import media_files
from support.files.heic_libraries import INSTALLED, copy_libraries, decode
from support.processes.program import HOST, PATIENCE_S, ROOT, free_port
from support.releases.executable import ARCHIVE, FOLDER, ExecutableSandbox, loaded_libraries

if TYPE_CHECKING:
    import subprocess
    from collections.abc import Iterator
    from pathlib import Path

    from support.servers.postgres import Database

pytestmark = pytest.mark.executable

# The project that each of Python's shared libraries comes from.
PYTHON_LIBRARIES = {
    **dict.fromkeys(["libcrypto", "libssl"], "openssl"),
    **dict.fromkeys(["libgcc_s", "libstdc++"], "gcc-runtime"),
    "libbz2": "bzip2",
    "libexpat": "expat",
    "libffi": "libffi",
    "liblzma": "xz",
    "libmpdec": "mpdecimal",
    "libpython3": "Python",
    "libsqlite3": "sqlite",
    "libuuid": "libuuid",
    "libz": "zlib",
    "libzstd": "zstd",
}

without_x265 = pytest.mark.skipif(not x265.is_replaceable(), reason="this system keeps x265")


@pytest.fixture
def workspace(tmp_path: Path) -> ExecutableSandbox:
    """Unpack the program's archive outside the build folder."""
    with tarfile.open(ARCHIVE) as archive:
        archive.extractall(tmp_path)
    return ExecutableSandbox(tmp_path, tmp_path / FOLDER.name / "cloudgrpc")


def test_folder_build_includes_french_translations_and_locale_data(workspace: ExecutableSandbox) -> None:
    assert "par défaut" in workspace.run("setup", "--language", "fr", "--help").stdout
    for name in ("languages/fr/customers.po", "locale-data/fr.dat"):
        assert any(workspace.program.parent.rglob(name))


def test_folder_build_includes_licences_config_man_page_and_completions(workspace: ExecutableSandbox) -> None:
    result = workspace.run("--version")
    assert result.stdout == f"cloudgrpc {__version__}\n", result.stderr
    bundled = {path.relative_to(workspace.program.parent).as_posix() for path in workspace.program.parent.rglob("*")}
    expected = {
        "LICENSE",
        "LICENCES.txt",
        "config.toml",
        "cloudgrpc.1",
        *(f"completion/{name}" for name in ("cloudgrpc.bash", "_cloudgrpc")),
    }
    assert expected <= bundled
    languages = {path.stem for path in workspace.program.parent.rglob("locale-data/*.dat")}
    assert languages == {"en", "fr", "root"}
    assert workspace.run("config").stdout == (ROOT / "config.toml").read_text(encoding="utf-8")
    assert workspace.folders() == []


@without_x265
def test_folder_build_contains_no_x265_or_gpl_python_libraries() -> None:
    files = [path for path in FOLDER.rglob("*.so*") if not path.is_symlink()]
    # x265 embeds its vendor's name in every video.
    (original,) = INSTALLED.glob("pillow_heif.libs/libx265*")
    assert b"Multicoreware" in original.read_bytes()
    assert [path.name for path in files if b"Multicoreware" in path.read_bytes()] == []
    assert [path.name for path in files if re.search("readline|gdbm|libdb-", path.name)] == []


@without_x265
def test_bundled_libraries_decode_heic_to_same_pixels(tmp_path: Path) -> None:
    photo = media_files.heic()
    built = decode(copy_libraries(FOLDER / "_internal", tmp_path / "built"), photo)
    original = decode(copy_libraries(INSTALLED, tmp_path / "original"), photo)
    assert built.pixels_digest == original.pixels_digest
    assert built.encoder_name != original.encoder_name


@without_x265
def test_licences_include_gpl_only_with_exceptions_and_list_all_lgpl_parts(tmp_path: Path) -> None:
    listed = json.loads(ExecutableSandbox(tmp_path, FOLDER / "cloudgrpc").run("version", "--licences", "--json").stdout)
    licences = {item["name"]: item["licence"] for item in listed if not item["name"].endswith("(full text)")}
    under_gpl = {name for name, licence in licences.items() if re.search(r"\bGPL", licence)}
    assert under_gpl == {"gcc-runtime", "pyinstaller"}
    assert all("exception" in licences[name] for name in under_gpl)

    notice, _, texts = (FOLDER / "LICENCES.txt").read_text(encoding="utf-8").partition("This program includes the")
    under_lgpl = {name for name, licence in licences.items() if "LGPL" in licence}
    assert "libheif" in under_lgpl
    assert [name for name in under_lgpl if name not in notice] == []
    assert "GNU LESSER GENERAL PUBLIC LICENSE" in texts


@pytest.mark.linux
def test_every_library_that_python_brings_has_a_licence() -> None:
    """Libraries from wheels are symlinks here, and tests/cli/test_version.py checks those."""
    paths = [path for path in FOLDER.glob("_internal/lib*.so*") if not path.is_symlink()]
    projects = {PYTHON_LIBRARIES.get(path.name.partition(".")[0], path.name) for path in paths}
    assert projects - {"Python", *licences.LIBRARIES} == set()


def test_gateway_on_postgres_starts_and_stops_cleanly(
    workspace: ExecutableSandbox, postgres_database: Database
) -> None:
    settings = [f"{name}={value}" for name, value in postgres_database.environment.items()]
    (workspace.folder / ".env").write_text("\n".join(settings))
    with running_gateway(workspace) as (gateway, address):
        process = psutil.Process(gateway.pid)
        assert process.children() == []
        if sys.platform == "linux":
            assert re.search(r"_internal/psycopg2_binary\.libs/libpq", loaded_libraries(process))
        result = workspace.run("shell", "--gateway", address, "ls")
        assert result.returncode == Exit.NOT_SIGNED_IN, result.stderr
    assert gateway.returncode == Exit.OK


def test_generated_certificate_is_rejected_unless_its_ca_is_trusted(workspace: ExecutableSandbox) -> None:
    result = workspace.run("certs", "init", "--yes")
    assert result.returncode == Exit.OK, result.stderr
    with running_gateway(workspace) as (_, address):
        # The bundled root certificates don't include the new CA. If they were missing, the error would be different.
        rejected = workspace.run("shell", "--gateway", address, "--tls", "login", "alice@example.com")
        assert rejected.returncode == Exit.NOT_NOW, rejected.stderr
        assert "trusted certificate authority" in rejected.stderr
        ca = workspace.folder / "cloudgrpc-data" / "certs" / "ca.crt"
        trusted = workspace.run("shell", "--gateway", address, "--ca", str(ca), "ls")
        assert trusted.returncode == Exit.NOT_SIGNED_IN, trusted.stderr


@contextmanager
def running_gateway(place: ExecutableSandbox) -> Iterator[tuple[subprocess.Popen[str], str]]:
    """Start a gateway, yield its process and address, and stop it on exit."""
    port = free_port()
    with place.start("gateway", "--port", str(port)) as gateway:
        try:
            assert gateway.stdout
            output = []
            while "listens on" not in (line := gateway.stdout.readline()):
                output.append(line)
                assert line, output
            yield gateway, f"{HOST}:{port}"
        finally:
            gateway.terminate()
            gateway.wait(PATIENCE_S)


def test_archive_has_no_owners_and_fixed_timestamps_and_order() -> None:
    """Owners and times in the archive would make two builds of the same sources differ."""
    with tarfile.open(ARCHIVE) as archive:
        entries = archive.getmembers()
    assert len({entry.mtime for entry in entries}) == 1
    assert {(entry.uid, entry.gid, entry.uname, entry.gname) for entry in entries} == {(0, 0, "", "")}
    assert [entry.name for entry in entries] == sorted(
        (entry.name for entry in entries), key=lambda name: name.split("/")
    )


def test_doctor_compares_bundled_libraries_with_system_libraries(workspace: ExecutableSandbox) -> None:
    assert re.search(r"build .*libraries", workspace.run("doctor").stdout)
