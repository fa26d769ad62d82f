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
from cloudgrpc.errors import Exit
from support import media_files
from support.executable import ARCHIVE, FOLDER, Place, maps
from support.heic_libraries import INSTALLED, copy_libraries, decode
from support.program import HOST, PATIENCE_S, ROOT, free_port

if TYPE_CHECKING:
    import subprocess
    from collections.abc import Iterator
    from pathlib import Path

    from support.servers.postgres import Database

pytestmark = pytest.mark.executable

without_x265 = pytest.mark.skipif(not x265.is_replaceable(), reason="this system keeps x265")


@pytest.fixture
def place(tmp_path: Path) -> Place:
    """Unpack the program's archive outside the build folder."""
    with tarfile.open(ARCHIVE) as archive:
        archive.extraction_filter = getattr(tarfile, "data_filter", None)  # since Python 3.11.4
        archive.extractall(tmp_path)
    return Place(tmp_path, tmp_path / FOLDER.name / "cloudgrpc")


def test_it_speaks_french_and_has_the_dates_and_numbers_for_it(place: Place) -> None:
    assert "par défaut" in place.run("setup", "--language", "fr", "--help").stdout
    for name in ("languages/fr/customers.po", "locale-data/fr.dat"):
        assert any(place.program.parent.rglob(name))


def test_it_holds_what_belongs_to_a_program(place: Place) -> None:
    told = place.run("--version")
    assert told.stdout == f"cloudgrpc {__version__}\n", told.stderr
    beside = {path.relative_to(place.program.parent).as_posix() for path in place.program.parent.rglob("*")}
    wanted = {
        "LICENSE",
        "LICENCES.txt",
        "config.toml",
        "cloudgrpc.1",
        *(f"completion/{name}" for name in ("cloudgrpc.bash", "_cloudgrpc")),
    }
    assert wanted <= beside
    languages = {path.stem for path in place.program.parent.rglob("locale-data/*.dat")}
    assert languages == {"en", "fr", "root"}
    assert place.run("config").stdout == (ROOT / "config.toml").read_text(encoding="utf-8")
    assert place.folders() == []


@without_x265
def test_no_file_holds_x265_or_a_library_of_python_under_the_gpl() -> None:
    files = [path for path in FOLDER.rglob("*.so*") if not path.is_symlink()]
    # x265 embeds its vendor's name in every video.
    (original,) = INSTALLED.glob("pillow_heif.libs/libx265*")
    assert b"Multicoreware" in original.read_bytes()
    assert [path.name for path in files if b"Multicoreware" in path.read_bytes()] == []
    assert [path.name for path in files if re.search("readline|gdbm|libdb-", path.name)] == []


@without_x265
def test_its_libraries_decode_a_heic_photo_to_the_same_pixels(tmp_path: Path) -> None:
    photo = media_files.heic()
    built = decode(copy_libraries(FOLDER / "_internal", tmp_path / "built"), photo)
    original = decode(copy_libraries(INSTALLED, tmp_path / "original"), photo)
    assert built.pixels_digest == original.pixels_digest
    assert built.encoder_name != original.encoder_name


@without_x265
def test_its_licences_have_the_gpl_only_with_exceptions_and_announce_each_part_under_the_lgpl(tmp_path: Path) -> None:
    listed = json.loads(Place(tmp_path, FOLDER / "cloudgrpc").run("version", "--licences", "--json").stdout)
    licences = {each["name"]: each["licence"] for each in listed if not each["name"].endswith("(full text)")}
    under_gpl = {name for name, licence in licences.items() if re.search(r"\bGPL", licence)}
    assert under_gpl == {"gcc-runtime", "pyinstaller"}
    assert all("exception" in licences[name] for name in under_gpl)

    notice, _, texts = (FOLDER / "LICENCES.txt").read_text(encoding="utf-8").partition("This program includes the")
    under_lgpl = {name for name, licence in licences.items() if "LGPL" in licence}
    assert "libheif" in under_lgpl
    assert [name for name in under_lgpl if name not in notice] == []
    assert "GNU LESSER GENERAL PUBLIC LICENSE" in texts


def test_a_gateway_on_postgres_starts_and_stops_as_from_source(place: Place, postgres_database: Database) -> None:
    settings = [f"{name}={value}" for name, value in postgres_database.environment.items()]
    (place.folder / ".env").write_text("\n".join(settings))
    with gateway_of(place) as (gateway, address):
        process = psutil.Process(gateway.pid)
        assert process.children() == []
        if sys.platform == "linux":
            assert re.search(r"_internal/psycopg2_binary\.libs/libpq", maps(process))
        told = place.run("shell", "--gateway", address, "ls")
        assert told.returncode == Exit.NOT_SIGNED_IN, told.stderr
    assert gateway.returncode == Exit.OK


def test_certificates_are_made_and_whom_nobody_vouches_for_is_refused(place: Place) -> None:
    made = place.run("certs", "init", "--yes")
    assert made.returncode == Exit.OK, made.stderr
    with gateway_of(place) as (_, address):
        # The bundled root certificates don't include the new CA. If they were missing, the error would be different.
        refused = place.run("shell", "--gateway", address, "--tls", "login", "alice@example.com")
        assert refused.returncode == Exit.NOT_NOW, refused.stderr
        assert "trusted certificate authority" in refused.stderr
        ca = place.folder / "cloudgrpc-data" / "certs" / "ca.crt"
        trusted = place.run("shell", "--gateway", address, "--ca", str(ca), "ls")
        assert trusted.returncode == Exit.NOT_SIGNED_IN, trusted.stderr


@contextmanager
def gateway_of(place: Place) -> Iterator[tuple[subprocess.Popen[str], str]]:
    """Start a gateway, yield its process and address, and stop it on exit."""
    port = free_port()
    with place.start("gateway", "--port", str(port)) as gateway:
        try:
            assert gateway.stdout
            said = []
            while "listens on" not in (line := gateway.stdout.readline()):
                said.append(line)
                assert line, said
            yield gateway, f"{HOST}:{port}"
        finally:
            gateway.terminate()
            gateway.wait(PATIENCE_S)


def test_the_archive_names_nobody_and_no_hour() -> None:
    """Owners and times in the archive would make two builds of the same sources differ."""
    with tarfile.open(ARCHIVE) as archive:
        entries = archive.getmembers()
    assert len({entry.mtime for entry in entries}) == 1
    assert {(entry.uid, entry.gid, entry.uname, entry.gname) for entry in entries} == {(0, 0, "", "")}
    assert [entry.name for entry in entries] == sorted(
        (entry.name for entry in entries), key=lambda name: name.split("/")
    )


def test_doctor_compares_its_libraries_with_those_of_the_system(place: Place) -> None:
    assert re.search(r"build .*libraries", place.run("doctor").stdout)
