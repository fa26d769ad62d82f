"""Tests for which certificate authorities are trusted when OpenSSL's own folder has none."""

from __future__ import annotations

import ssl

import certifi
import pytest

from cloudgrpc import config
from cloudgrpc.common.network import rpc, system_cas, tls_diagnosis
from cloudgrpc.gateway.integrations import address_probe, email_sender
from cloudgrpc.gateway.meta import connection
from support.servers.smtp import SelfSignedCertificate

pytestmark = [pytest.mark.quick, pytest.mark.linux]


@pytest.fixture(autouse=True)
def empty_default(tmp_path, monkeypatch):
    """Hide the certificates from OpenSSL, as on a system that keeps them somewhere else."""
    (tmp_path / "certs").mkdir()
    monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "cert.pem"))
    monkeypatch.setenv("SSL_CERT_DIR", str(tmp_path / "certs"))
    monkeypatch.setenv("HOME", str(tmp_path))


def list_trusted(context):
    return set(context.get_ca_certs(binary_form=True))


@pytest.mark.parametrize("has_system_bundle", [True, False])
def test_system_bundle_is_found_and_public_cas_are_the_last_resort(tmp_path, monkeypatch, has_system_bundle):
    bundle = str(SelfSignedCertificate.make(tmp_path).file) if has_system_bundle else certifi.where()
    monkeypatch.setattr(system_cas, "SYSTEM_BUNDLES", [str(tmp_path / "absent.pem"), str(tmp_path / "mail.pem")])
    found = ssl.create_default_context(cafile=bundle)
    assert tls_diagnosis._create_client_context(rpc.Tls(b"", b"", b"")).cert_store_stats() == found.cert_store_stats()
    settings = config.Database(host="db.example.org", sslmode="verify-full")
    assert connection.build_parameters(settings, "test")["sslrootcert"] == bundle
    found.load_verify_locations(certifi.where())
    for context in (email_sender._create_tls_context(""), address_probe._create_tls_context(config.Config())):
        assert context.cert_store_stats() == found.cert_store_stats()


def test_system_bundle_is_preferred_to_the_one_that_comes_with_python(tmp_path, monkeypatch):
    bundle = str(SelfSignedCertificate.make(tmp_path).file)
    python_paths = ssl.get_default_verify_paths()._replace(cafile=certifi.where())
    monkeypatch.delenv("SSL_CERT_FILE")
    monkeypatch.setattr(ssl, "get_default_verify_paths", lambda: python_paths)
    monkeypatch.setattr(system_cas, "SYSTEM_BUNDLES", [bundle])
    assert system_cas.find_ca_file() == bundle


def test_damaged_private_ca_is_named_and_does_not_stop_the_public_ones(tmp_path, caplog):
    lines = SelfSignedCertificate.make(tmp_path).file.read_text(encoding="ascii").splitlines(keepends=True)
    (tmp_path / "cert.pem").write_text("".join(lines[:2] + lines[3:]), encoding="ascii")
    public = list_trusted(ssl.create_default_context(cafile=certifi.where()))
    assert list_trusted(system_cas.create_default_context()) == public
    assert str(tmp_path / "cert.pem") in caplog.text


def test_private_ca_does_not_replace_the_public_ones(tmp_path):
    SelfSignedCertificate.make(tmp_path).file.rename(tmp_path / "cert.pem")
    assert list_trusted(system_cas.create_default_context()) >= list_trusted(
        ssl.create_default_context(cafile=certifi.where())
    )
