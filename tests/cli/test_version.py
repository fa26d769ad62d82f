"""Test `cloudgrpc version`: its report on the program and database, and the licences of all packages."""

from __future__ import annotations

import json
import re
import sqlite3
import tomllib
from contextlib import closing
from importlib import metadata
from typing import TYPE_CHECKING

import msgspec
import pytest
from packaging.requirements import Requirement

from cloudgrpc import __version__, cli
from cloudgrpc.cli.about import bundle, crates, licences
from support.processes.program import HOST, ROOT, free_port

if TYPE_CHECKING:
    from pathlib import Path

    from support.servers.postgres import Database


# The project that each shared library bundled in a package comes from.
LIBRARIES = {
    **dict.fromkeys(["libgssapi_krb5", "libk5crypto", "libkrb5", "libkrb5support"], "krb5"),
    **dict.fromkeys(["libcrypto", "libssl"], "openssl"),
    **dict.fromkeys(["liblber", "libldap"], "openldap"),
    # Pillow's licence text includes the licences for these libraries.
    **dict.fromkeys(["libXau", "libavif", "libbrotlicommon", "libbrotlidec", "libfreetype", "libharfbuzz"], "pillow"),
    **dict.fromkeys(["libjpeg", "liblcms2", "liblzma", "libopenjp2", "libpng16", "libsharpyuv", "libtiff"], "pillow"),
    **dict.fromkeys(["libwebp", "libwebpdemux", "libwebpmux", "libxcb", "libzstd"], "pillow"),
    "libde265": "libde265",
    "libheif": "libheif",
    "libx265": "x265",
    "libcom_err": "libcom_err",
    "libcrypt": "libxcrypt",
    "libkeyutils": "keyutils",
    "libpcre": "pcre",
    "libpq": "libpq",
    "libsasl2": "cyrus-sasl",
    "libselinux": "libselinux",
}


def run_version(capsys: pytest.CaptureFixture[str], *words: str) -> str:
    assert cli.run(["version", *words]) == 0
    return capsys.readouterr().out


def required_packages() -> set[str]:
    """Return all of the program's dependencies, including transitive ones."""
    project = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))["project"]
    pending, seen = [Requirement(entry) for entry in project["dependencies"]], set()
    while pending:
        package = pending.pop()
        key = re.sub(r"[-_.]+", "-", package.name).lower()
        is_required = package.marker is None or package.marker.evaluate({"extra": ""})
        if key not in seen and is_required:
            seen.add(key)
            pending += [Requirement(entry) for entry in metadata.requires(package.name) or []]
    return seen


def test_every_package_has_licence_text() -> None:
    report = {re.sub(r"[-_.]+", "-", entry.name).lower(): entry for entry in licences.gather()}
    assert required_packages() - report.keys() == set()
    assert len(required_packages()) > 30
    assert {"cloudgrpc", "python", "openssl", "libpq"} <= report.keys()
    for entry in report.values():
        assert len(entry.text) > 300, entry.name
        assert entry.licence, entry.name
    assert "Permission is hereby granted" in report["cloudgrpc"].text
    assert "GNU LESSER GENERAL PUBLIC LICENSE" in report["lgpl-3 (full text)"].text
    assert " GPL-2.0" in report["pillow-heif"].licence  # its wheel contains x265


def test_every_bundled_shared_library_has_licence() -> None:
    report = {entry.name for entry in licences.gather()}
    bundled = [
        file.name
        for package in licences.find_runtime_packages()
        for file in package.files or []
        if ".libs/" in str(file)
    ]
    unknown = {name for name in bundled if LIBRARIES.get(re.split(r"[-.]", name)[0]) not in report}
    assert unknown == set()
    assert bundled


def test_every_package_built_with_rust_lists_its_crates_and_their_licence_texts() -> None:
    report = {entry.name: entry for entry in licences.gather()}
    built_with_rust = {
        package.name
        for package in licences.find_runtime_packages()
        for file in package.files or []
        # The compiler leaves the path of its standard library in every binary.
        if file.suffix == ".so" and b"/rustc/" in file.read_binary()
    }
    assert built_with_rust >= {"blake3", "cryptography", "obstore", "python-calamine"}
    for name in built_with_rust:
        entry = report[f"{name} (Rust crates)"]
        assert re.search(r"(?m)^pyo3 [\d.]+ \(MIT OR Apache-2.0\), by \w", entry.text), name
        assert [licence for licence in entry.licence.split(" AND ") if f"{licence} (full text)" not in report] == []
    assert "BSD-3-Clause" in report["cryptography (Rust crates)"].licence  # its ASN.1 parser has no other licence
    assert "\npyo3-build-config " not in report["blake3 (Rust crates)"].text


@pytest.mark.parametrize(
    ("expression", "chosen"),
    [
        ("GPL-2.0-only OR Apache-2.0", {"Apache-2.0"}),
        ("(Unlicense OR MIT) AND Unicode-3.0", {"MIT", "Unicode-3.0"}),
        ("ISC AND (BSL-1.0 OR (Zlib AND MIT))", {"ISC", "Zlib", "MIT"}),
        ("MIT AND GPL-3.0-only", {"MIT", "GPL-3.0-only"}),
    ],
)
def test_crate_is_used_under_a_permissive_licence_only_if_it_offers_one(expression: str, chosen: set[str]) -> None:
    assert crates.choose_licences(expression, licences.CRATE_LICENCES) == chosen


def test_crate_that_declares_several_licences_is_used_under_all_of_them() -> None:
    declared = (crates.DeclaredLicence("Unlicense OR MIT"), crates.DeclaredLicence(license={"id": "GPL-3.0-only"}))
    crate = crates.Component("example", licenses=declared)
    assert crates.choose_licences(crate.licence, licences.CRATE_LICENCES) == {"MIT", "GPL-3.0-only"}


def test_licences_flag_shows_list_and_full_texts(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    report = run_version(capsys, "--licences")
    assert re.search(r"^  grpcio [\d.]+ +Apache-2.0$", report, re.MULTILINE)
    assert "Python Software Foundation" in report
    listed = json.loads(run_version(capsys, "--licences", "--json"))
    assert {"name", "version", "licence", "text"} == listed[0].keys()


def test_executable_reports_details_recorded_at_build_time(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    """The executable has neither git nor package metadata, so it reads a file that the build wrote."""
    build_info = bundle.BuildInfo("0123456789ab", [licences.Licence("grpcio", "9.9.9", "Apache-2.0", "its text")])
    (tmp_path / "bundle.json").write_bytes(msgspec.json.encode(build_info))
    monkeypatch.setattr(bundle, "FILE", tmp_path / "bundle.json")
    monkeypatch.setattr("sys.frozen", True, raising=False)
    report = json.loads(run_version(capsys, "--json"))
    assert (report["commit"], report["form"], report["packages"]) == ("0123456789ab", "executable", {"grpcio": "9.9.9"})
    assert "its text" in run_version(capsys, "--licences")


def test_version_reports_latest_and_applied_schema_steps(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(tmp_path)
    report = json.loads(run_version(capsys, "--json", "--data-dir", "data"))
    assert report["version"] == __version__
    assert re.fullmatch(r"\d{4}_\w+", report["schema"]["known"])
    assert report["schema"]["here"] is None
    assert not (tmp_path / "data").exists()
    (tmp_path / "data").mkdir()
    with closing(sqlite3.connect(tmp_path / "data" / "metadata.sqlite3")) as connection:
        connection.execute("CREATE TABLE schema_step (name TEXT)")
        connection.execute("INSERT INTO schema_step VALUES ('0001_first'), ('0002_accounts')")
        connection.commit()
    report = json.loads(run_version(capsys, "--json", "--data-dir", "data"))
    assert report["schema"]["here"] == "0002_accounts"
    output = run_version(capsys, "--data-dir", "data")
    assert output.startswith(f"cloudgrpc {__version__}")
    assert "schema 0002_accounts" in output


def test_version_queries_postgresql_but_works_without_it(
    postgres_database: Database, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(tmp_path)
    for name, value in postgres_database.environment.items():
        monkeypatch.setenv(name, str(value))
    assert re.match(r"\d+", json.loads(run_version(capsys, "--json"))["schema"]["server"])
    monkeypatch.setenv("DB_PORT", str(free_port()))
    assert (
        f"PostgreSQL {postgres_database.name} on {HOST}"
        in json.loads(run_version(capsys, "--json"))["schema"]["database"]
    )
    assert "refused" in run_version(capsys)


def test_version_works_with_invalid_settings(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setenv("CLOUDGRPC_NODE_ZONE", "a b")
    assert "CLOUDGRPC_NODE_ZONE" in run_version(capsys)
