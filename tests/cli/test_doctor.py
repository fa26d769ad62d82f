"""Test `cloudgrpc doctor` on working and broken servers. It must find every problem without changing anything."""

from __future__ import annotations

import json
import os
import socket
import sqlite3
import subprocess
import sys
import time
from contextlib import closing
from typing import TYPE_CHECKING, Any

import psycopg2
import pytest

from cloudgrpc import cli
from cloudgrpc.common.trust.certificate_authority import DAY_S, CertificateAuthority
from cloudgrpc.common.trust.credentials import Credentials
from cloudgrpc.common.trust.gateway_credentials import certify
from cloudgrpc.common.trust.identity import GATEWAY_IDENTITY
from cloudgrpc.gateway.meta.backups import inspection
from cloudgrpc.host.doctor import checks_folder, checks_machine, role
from support.clients.admin_cli import admin
from support.processes.program import HOST, ROOT, free_port
from support.servers.campay_sandbox import SandboxServer
from support.servers.smtp import SelfSignedCertificate, SmtpServer

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from support.clusters.cluster import LocalCluster
    from support.servers.postgres import Database, Postgres

    Doctor = Callable[..., "DoctorRunResult"]

pytestmark = [pytest.mark.slow, pytest.mark.on_disk]

NOBODY = 65_534


class DoctorRunResult:
    """The result of one `doctor` run."""

    def __init__(self, code: int, document: dict[str, Any]) -> None:
        self.code = code
        self.document = document

    def text(self, check: str, status: str) -> str:
        """Return the messages and advice for a check's findings with this status: "ok", "note" or "wrong"."""
        findings = [
            certificate
            for certificate in self.document["checks"]
            if (certificate["check"], certificate["standing"]) == (check, status)
        ]
        return "\n".join(f"{certificate['words']}\n{certificate['to_do']}" for certificate in findings)

    @property
    def failed_checks(self) -> set[str]:
        return {certificate["check"] for certificate in self.document["checks"] if certificate["standing"] == "wrong"}


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    """Return the path of the data folder, which does not exist yet."""
    return tmp_path / "data"


@pytest.fixture
def doctor(folder: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> Doctor:
    """Return a function that runs `doctor` in an empty folder, with settings such as gateway_port=50051."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("CLOUDGRPC_GATEWAY_PORT", str(free_port()))

    def run(**settings: object) -> DoctorRunResult:
        with monkeypatch.context() as environment:
            for name, value in settings.items():
                environment.setenv(name if name.isupper() else f"CLOUDGRPC_{name.upper()}", str(value))
            code = cli.run(["doctor", "--json", "--data-dir", str(folder)])
        return DoctorRunResult(code, json.loads(capsys.readouterr().out))

    return run


def test_fresh_install_has_no_problems_and_doctor_creates_nothing(doctor: Doctor, folder: Path) -> None:
    report = doctor()
    assert (report.code, report.failed_checks) == (0, set())
    assert "when it first starts" in report.text("database", "note")
    assert "codes to its console" in report.text("mail", "note")
    assert "can't buy storage" in report.text("campay", "note")
    assert report.document["wrong"] == 0
    assert list(folder.parent.iterdir()) == []


def test_previews_check_names_missing_programs(doctor: Doctor, tmp_path: Path) -> None:
    report = doctor(PATH=tmp_path)
    assert report.text("previews", "ok").strip() == "available for images and PDFs"
    assert "sudo apt install ffmpeg" in report.text("previews", "note")


def test_search_check_names_missing_tesseract_or_language(doctor: Doctor, tmp_path: Path) -> None:
    report = doctor(PATH=tmp_path)
    assert report.code == 0
    assert "tesseract isn't installed" in report.text("search", "note")
    assert "sudo apt install tesseract-ocr tesseract-ocr-fra" in report.text("search", "note")

    tesseract = tmp_path / "tesseract"
    tesseract.write_text("#!/bin/sh\necho eng; echo osd\n")
    tesseract.chmod(0o755)
    assert "missing language data: fra" in doctor(PATH=tmp_path).text("search", "note")
    tesseract.write_text(f"{tesseract.read_text()}echo fra\n")
    assert "doesn't work in the sandbox" in doctor(PATH=tmp_path).text("search", "note")
    tesseract.write_text('#!/bin/sh\n[ "$1" != --list-langs ] || printf "eng\nfra\nosd\n"\n')
    assert "French and English" in doctor(PATH=tmp_path).text("search", "ok")


def test_slow_tesseract_is_not_a_problem(doctor: Doctor, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("cloudgrpc.host.doctor.checks_search.TIMEOUT_S", 0.5)
    tesseract = tmp_path / "tesseract"
    tesseract.write_text('#!/bin/sh\n[ "$1" = --list-langs ] || exec /bin/sleep 60\nprintf "eng\nfra\nosd\n"\n')
    tesseract.chmod(0o755)
    report = doctor(PATH=tmp_path)
    assert report.code == 0
    assert "busy" in report.text("search", "note")


def test_text_output_has_line_per_finding_and_summary(
    doctor: Doctor, folder: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    assert cli.run(["doctor", "--data-dir", str(folder)]) == 0
    *lines, empty, last = capsys.readouterr().out.splitlines()
    assert all(connection.startswith(("ok     ", "note   ", "wrong  ", " " * 21 + "> ")) for connection in lines)
    assert (empty, last[:17]) == ("", "No problems found")


def test_all_invalid_settings_are_reported_and_other_checks_still_run(doctor: Doctor) -> None:
    report = doctor(node_zone="a b", mail_colour="red", campay_base_url="nowhere")
    assert report.code == 1
    for name in ("CLOUDGRPC_NODE_ZONE", "CLOUDGRPC_MAIL_COLOUR", "CLOUDGRPC_CAMPAY_BASE_URL"):
        assert name in report.text("settings", "wrong")
    assert report.failed_checks == {"settings"}
    assert report.text("disk", "ok")


def test_running_cluster_passes_checks_and_is_left_unchanged(
    make_cluster: Callable[..., LocalCluster], doctor: Doctor, folder: Path
) -> None:
    cluster = make_cluster(nodes=2)
    cluster.data.chmod(0o700)
    folder.symlink_to(cluster.data)
    reports: list[DoctorRunResult] = []

    def is_served() -> bool:
        """Run `doctor`, and return whether it reports that the gateway accepts files.

        The gateway does so a second after the nodes join, once all their files exist.
        """
        reports.append(doctor(gateway_port=cluster.port))
        return "and accepting files" in reports[-1].text("gateway", "ok")

    cluster.wait(is_served, what="being served")
    before = sorted(cluster.data.rglob("*"))
    cluster.wait(is_served, what="being served")
    report = reports[-1]
    assert (report.code, report.failed_checks) == (0, set())
    assert "is intact; schema is up to date (0" in report.text("database", "ok")
    assert "node_storage_node2" in report.text("node", "ok")
    assert "secrets code" in report.text("secrets", "note")
    assert sorted(cluster.data.rglob("*")) == before
    assert cluster.gateway.is_running
    cluster.kill_gateway()
    report = doctor(gateway_port=cluster.port)
    assert "not running on this machine" in report.text("gateway", "note")
    assert "schema is up to date (0" in report.text("database", "ok")


def test_read_only_server_fails_checks_and_is_not_said_to_accept_files(make_cluster, doctor, folder):
    cluster = make_cluster(nodes=3)
    cluster.data.chmod(0o700)
    folder.symlink_to(cluster.data)
    cluster.take_offline("node3")
    report = doctor(gateway_port=cluster.port)
    assert (report.code, "node3 is offline" in report.text("copies", "note")) == (0, True)
    cluster.start_nodes("node3")
    admin(cluster, "move", "--yes")
    report = doctor(gateway_port=cluster.port)
    assert report.code == 1
    assert "read-only" in report.text("status", "wrong")
    assert "not accepting files" in report.text("gateway", "note")


def test_port_in_use_is_reported_with_its_process(doctor: Doctor) -> None:
    with closing(socket.create_server((HOST, 0))) as listener:
        port = listener.getsockname()[1]
        report = doctor(gateway_port=port, http_port=port)
    assert report.code == 1
    assert f"{HOST}:{port} is in use by" in report.text("ports", "wrong")
    assert f"process {os.getpid()}" in report.text("ports", "wrong")
    assert "[http] port" in report.text("ports", "wrong")


def test_old_sqlite_version_is_reported_and_nothing_is_created(
    doctor: Doctor, folder: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(sqlite3, "sqlite_version_info", (3, 34, 1))
    monkeypatch.setattr(sqlite3, "sqlite_version", "3.34.1")
    report = doctor()
    assert "SQLite 3.34.1" in report.text("database", "wrong")
    assert "3.35.5 or later" in report.text("database", "wrong")
    assert (report.code, folder.exists()) == (1, False)


def test_damaged_or_newer_sqlite_database_is_reported(doctor: Doctor, folder: Path) -> None:
    folder.mkdir(mode=0o700)
    file = folder / "metadata.sqlite3"
    with closing(sqlite3.connect(file)) as connection:
        connection.execute("CREATE TABLE schema_step (name TEXT)")
        connection.execute("INSERT INTO schema_step VALUES ('0001_first'), ('9999_later')")
        connection.execute(
            "CREATE TABLE filler AS WITH RECURSIVE n(x) AS (SELECT 1 UNION ALL SELECT x+1 FROM n LIMIT 9999)"
            " SELECT x, hex(randomblob(50)) AS y FROM n"
        )
        connection.commit()
    assert "unknown schema migrations: 9999_later" in doctor().text("database", "wrong")
    with file.open("r+b") as raw:
        raw.seek(40_000)
        raw.write(os.urandom(40_000))
    report = doctor()
    assert "damaged" in report.text("database", "wrong") or "malformed" in report.text("database", "wrong")
    file.write_bytes(b"no database at all, but a text of some length" * 100)
    assert "not a database" in doctor().text("database", "wrong")
    assert sorted(path.name for path in folder.iterdir()) == ["metadata.sqlite3"]


def test_older_schema_gets_note_and_database_is_left_unchanged(doctor: Doctor, folder: Path) -> None:
    folder.mkdir(mode=0o700)
    file = folder / "metadata.sqlite3"
    with closing(sqlite3.connect(file)) as connection:
        connection.execute("PRAGMA journal_mode = wal")
        connection.execute("CREATE TABLE schema_step (name TEXT)")
        connection.execute("INSERT INTO schema_step VALUES ('0001_first')")
        connection.commit()
    before = file.read_bytes()
    report = doctor()
    assert "will apply 0002_accounts" in report.text("database", "note")
    assert report.code == 0
    assert [path.name for path in folder.iterdir()] == [file.name]
    assert file.read_bytes() == before


def test_postgresql_is_checked_for_gateway_requirements(
    postgres: Postgres, postgres_database: Database, doctor: Doctor
) -> None:
    name = postgres_database.name
    with closing(psycopg2.connect(host=HOST, port=postgres.port, user=postgres.user, dbname=name)) as connection:
        connection.autocommit = True
        cursor = connection.cursor()
        cursor.execute(f"CREATE ROLE clerk_{name} LOGIN CONNECTION LIMIT 5")
        cursor.execute("CREATE TABLE schema_step (name TEXT)")
        report = doctor(**postgres_database.environment)
        assert "empty" in report.text("database", "note")
        assert "doesn't flush" in report.text("database", "wrong")  # the tests start PostgreSQL with fsync off
        assert "of PostgreSQL's" in report.text("clock", "ok")
        report = doctor(**{**postgres_database.environment, "DB_USER": f"clerk_{name}"})
        assert "write access to schema_step" in report.text("database", "wrong")
        cursor.execute(f"GRANT SELECT ON schema_step TO clerk_{name}")
        report = doctor(**{**postgres_database.environment, "DB_USER": f"clerk_{name}"})
        for expected in (
            "permission to create tables",
            "write access to schema_step",
            " of 5 connections",
            "the owner of these tables",
        ):
            assert expected in report.text("database", "wrong")
        cursor.execute(f"REVOKE ALL ON schema_step FROM clerk_{name}")
        cursor.execute(f"DROP ROLE clerk_{name}")
    report = doctor(**{**postgres_database.environment, "DB_NAME": "nowhere"})
    assert 'database "nowhere" does not exist' in report.text("database", "wrong")
    report = doctor(**{**postgres_database.environment, "DB_PORT": str(free_port())})
    assert "refused" in report.text("database", "wrong")
    assert "DB_HOST" in report.text("database", "wrong")


def test_collation_that_sorts_ids_differently_is_reported(
    postgres_database: Database, doctor: Doctor, monkeypatch: pytest.MonkeyPatch
) -> None:
    assert "sorts IDs" not in doctor(**postgres_database.environment).text("database", "wrong")
    # The server may not have a Danish collation, so imitate its sort order in the query.
    as_in_danish = inspection.SORTS_IDS.replace("ORDER BY id)", "ORDER BY id = 'aa', id)")
    monkeypatch.setattr(inspection, "SORTS_IDS", as_in_danish)
    assert "sorts IDs" in doctor(**postgres_database.environment).text("database", "wrong")


def test_node_folder_missing_from_disk_suggests_running_setup(doctor: Doctor, folder: Path, tmp_path: Path) -> None:
    folder.mkdir(mode=0o700)
    (folder / "node_storage_a").symlink_to(tmp_path / "disk" / "node_storage_a")
    assert "run: sudo cloudgrpc setup" in doctor().text("node", "wrong")


def test_unreachable_web_app_on_home_network_is_reported(doctor: Doctor) -> None:
    report = doctor(web_public_url=f"http://127.0.0.1:{free_port()}", cluster_gateway_host="127.0.0.1")
    assert report.failed_checks == {"page"}
    assert "change to this machine's address" in report.text("page", "wrong")


def test_email_check_signs_in_without_sending_email(doctor: Doctor, tmp_path: Path) -> None:
    with SmtpServer(SelfSignedCertificate.make(tmp_path)) as server:
        report = doctor(**server.variables())
        assert "drive@example.org can sign in" in report.text("mail", "ok")
        assert server.received == []
        report = doctor(**server.variables(password="a wrong one"))
        assert "not accepted" in report.text("mail", "wrong")
        assert "a wrong one" not in json.dumps(report.document)
        assert "app password" in report.text("mail", "wrong")
        assert "2-Step Verification" in report.text("mail", "wrong")
        server.manner = "trickling"
        assert "timed out after 1 s" in doctor(**server.variables(timeout_s=1)).text("mail", "wrong")


def test_sign_in_links_replace_email_only_if_site_sells_nothing(doctor: Doctor) -> None:
    assert "links from an admin" in doctor(mail_print_codes=False, site_sells=False).text("mail", "ok")
    assert "can't sign up without email" in doctor(mail_print_codes=False).text("mail", "note")


def test_campay_check_only_requests_token(doctor: Doctor) -> None:
    with SandboxServer() as campay:
        report = doctor(**campay.variables())
        assert "sandbox" in report.text("campay", "ok")
        assert campay.sandbox.transactions == {}
        report = doctor(**campay.variables(password="another one"))
        assert "couldn't get a token" in report.text("campay", "wrong")
        assert "another one" not in json.dumps(report.document)
    assert "refused" in doctor(**campay.variables()).text("campay", "wrong")


def test_expired_and_expiring_certificates_are_reported(doctor: Doctor, folder: Path) -> None:
    certs = folder / "certs"
    long_ago = time.time() - 3640 * DAY_S  # a CA is valid for ten years, so this one expires within days
    folder.mkdir(mode=0o700)
    authority = CertificateAuthority.create(certs, 1, clock=lambda: long_ago)
    certify(authority, Credentials(certs, GATEWAY_IDENTITY), ["localhost"])
    report = doctor()
    assert "certificate for gateway expired on" in report.text("certificates", "wrong")
    assert "Start the gateway" in report.text("certificates", "wrong")
    assert "is valid until" in report.text("certificates", "wrong")  # the CA, which expires within days
    (certs / "gateway.key").chmod(0o644)
    assert "chmod 600" in doctor().text("certificates", "wrong")


def test_untrusted_or_not_yet_valid_certificates_are_reported(doctor: Doctor, folder: Path, tmp_path: Path) -> None:
    certs = folder / "certs"
    folder.mkdir(mode=0o700)
    authority = CertificateAuthority.create(certs)
    certify(authority, credentials := Credentials(certs, GATEWAY_IDENTITY), ["localhost"])
    assert "certificate for gateway is valid until" in doctor().text("certificates", "ok")
    certify(CertificateAuthority(certs, 90, clock=lambda: time.time() + 5 * DAY_S), credentials, ["localhost"])
    assert "isn't valid before" in doctor().text("certificates", "wrong")
    other = CertificateAuthority.create(tmp_path / "other")
    (certs / "gateway.crt").write_bytes(other.issue(credentials.create_csr(), GATEWAY_IDENTITY).certificate)
    report = doctor().text("certificates", "wrong")
    assert "isn't signed by a certificate authority" in report
    assert "certs init" in report


def test_public_tls_certificate_must_match_its_key(doctor: Doctor, folder: Path, tmp_path: Path) -> None:
    folder.mkdir(mode=0o700)
    certify(
        authority := CertificateAuthority.create(folder / "certs"),
        Credentials(folder / "certs", GATEWAY_IDENTITY),
        ["localhost"],
    )
    assert authority.trusted_cas
    (tmp_path / "second").mkdir()
    mine, other = SelfSignedCertificate.make(tmp_path), SelfSignedCertificate.make(tmp_path / "second")
    for certificate in (mine, other):
        certificate.key.chmod(0o600)
    report = doctor(tls_certificate_file=mine.file, tls_key_file=mine.key)
    assert "is valid until" in report.text("certificates", "note")  # it expires in two days
    report = doctor(tls_certificate_file=mine.file, tls_key_file=other.key)
    assert "[tls] certificate_file and key_file" in report.text("certificates", "wrong")


def test_secrets_readable_by_others_are_reported(doctor: Doctor, folder: Path) -> None:
    (folder / "secrets").mkdir(parents=True, mode=0o700)
    key = folder / "secrets" / "cluster.key"
    key.write_text("a secret of some length\n")
    key.chmod(0o644)
    report = doctor()
    assert str(key) in report.text("secrets", "wrong")
    assert "a secret of some length" not in json.dumps(report.document)


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can look at what another user's gateway keeps")
def test_root_gets_no_error_or_chown_advice_for_other_users_secrets(doctor: Doctor, folder: Path) -> None:
    for name in ("secrets", "certs"):
        (folder / name).mkdir(parents=True, mode=0o700)
        os.chown(folder / name, NOBODY, NOBODY)
        key = folder / name / "cluster.key"
        key.write_text("a secret of some length\n")
        key.chmod(0o600)
        os.chown(key, NOBODY, NOBODY)
    report = doctor()
    assert report.failed_checks == set()
    assert "another user" in report.text("secrets", "note")
    assert "another user" in report.text("certificates", "note")
    assert "chown" not in json.dumps(report.document)


def test_invalid_secret_in_settings_is_reported_by_name_not_value(doctor: Doctor) -> None:
    report = doctor(cluster_secret="hush")
    assert report.text("secrets", "wrong").startswith("[cluster] secret: the contents are damaged")
    assert "hush" not in json.dumps(report.document)


def test_low_disk_space_and_invalid_data_folder_are_reported(doctor: Doctor, folder: Path) -> None:
    report = doctor(node_disk_reserve_mb=1_000_000_000)
    assert "Free up some disk space" in report.text("disk", "wrong")
    folder.write_text("a file in its place")
    assert "isn't a folder" in doctor().text("data folder", "wrong")


def test_gateway_on_non_loopback_address_needs_certificates(doctor: Doctor) -> None:
    report = doctor(gateway_host="0.0.0.0")
    assert "without TLS" in report.text("certificates", "wrong")


def test_clock_skew_is_reported() -> None:
    assert checks_machine.check_clock_skew(-29, "Campay").status == "ok"
    behind = checks_machine.check_clock_skew(-31.4, "Campay")
    assert (behind.status, behind.words.partition(";")[0]) == ("wrong", "31 s behind Campay's clock")
    assert "31 s ahead of" in checks_machine.check_clock_skew(31, "PostgreSQL").words


def test_clock_set_back_is_reported(doctor: Doctor, folder: Path) -> None:
    folder.mkdir(mode=0o700)
    (folder / "gateway.lock").touch()
    os.utime(folder / "gateway.lock", (time.time() + 3600,) * 2)
    assert "set back" in doctor().text("clock", "wrong")


def test_hanging_check_does_not_block_other_checks(doctor: Doctor, monkeypatch: pytest.MonkeyPatch) -> None:
    """Use a server that accepts connections but never responds, like a broken load balancer."""
    monkeypatch.setattr(inspection, "CONNECT_S", 60)  # long enough that doctor's own timeout fires first
    monkeypatch.setattr(role, "PATIENCE_S", 4.0)
    exit_codes: list[int] = []
    monkeypatch.setattr(os, "_exit", exit_codes.append)
    with closing(socket.create_server((HOST, 0))) as silent:
        report = doctor(DB_HOST=HOST, DB_PORT=silent.getsockname()[1])
        assert "no response after" in report.text("database", "wrong")
        assert report.text("disk", "ok")
        assert exit_codes == [1]


def test_slow_imports_do_not_count_towards_timeout(folder: Path) -> None:
    program = f"""
import sys, time
from cloudgrpc import cli
sys.addaudithook(lambda event, args: event == "import" and args[0] == "peewee" and time.sleep({role.PATIENCE_S + 1}))
cli.main()
"""
    command = [sys.executable, "-c", program, "doctor", "--data-dir", str(folder)]
    result = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    assert "when it first starts" in result.stdout
    assert "no response after" not in result.stdout


def test_file_system_type_comes_from_nearest_mount(tmp_path: Path) -> None:
    mounts = tmp_path / "mounts"
    mount_point = f"{tmp_path}/a b"
    escaped = mount_point.replace(" ", "\\040")
    mounts.write_text(
        "none / ext4 rw 0 0\n"
        f"none {escaped} tmpfs rw 0 0\n"
        f"nas:/x {escaped}/c nfs4 rw 0 0\n"
        f"none {escaped}/c xfs rw 0 0\n"
    )
    (tmp_path / "a b" / "c" / "d").mkdir(parents=True)
    (tmp_path / "a bc").mkdir()
    kinds = [checks_folder.detect_file_system(tmp_path / name, mounts) for name in ("a b", "a b/c/d", "a bc")]
    assert kinds == ["tmpfs", "xfs", "ext4"]
