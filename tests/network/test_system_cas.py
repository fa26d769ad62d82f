"""Tests for which certificate authorities are trusted when OpenSSL's own folder has none."""

from __future__ import annotations

import ssl

import certifi
import pytest

from cloudgrpc import config
from cloudgrpc.integrations import address_probe, email_sender
from cloudgrpc.meta import connection
from cloudgrpc.network import rpc, system_cas, tls_diagnosis
from support.servers.smtp import SelfSignedCertificate

pytestmark = [pytest.mark.quick, pytest.mark.linux]


@pytest.fixture(autouse=True)
def empty_default(tmp_path, monkeypatch):
    """Hide the certificates from OpenSSL, as on a system that keeps them somewhere else."""
    (tmp_path / "certs").mkdir()
    monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "cert.pem"))
    monkeypatch.setenv("SSL_CERT_DIR", str(tmp_path / "certs"))
    monkeypatch.setenv("HOME", str(tmp_path))


def count_trusted(context):
    return context.cert_store_stats()["x509"]


@pytest.mark.parametrize("has_system_bundle", [True, False])
def test_email_probes_and_postgres_fall_back_to_system_bundle_then_certifi(tmp_path, monkeypatch, has_system_bundle):
    bundle = str(SelfSignedCertificate.make(tmp_path).file) if has_system_bundle else certifi.where()
    monkeypatch.setattr(rpc, "SYSTEM_ROOTS", [str(tmp_path / "absent.pem"), str(tmp_path / "mail.pem")])
    contexts = [
        email_sender._create_tls_context(""),
        address_probe._create_tls_context(config.Config()),
        tls_diagnosis._create_client_context(rpc.Tls(b"", b"", b"")),
    ]
    assert {count_trusted(context) for context in contexts} == {
        count_trusted(ssl.create_default_context(cafile=bundle))
    }
    settings = config.Database(host="db.example.org", sslmode="verify-full")
    assert connection.build_parameters(settings, "test")["sslrootcert"] == bundle


@pytest.mark.parametrize(("name", "count"), [("cert.pem", 1), ("certs/1a2b3c4d.0", 0)])
def test_nothing_is_added_if_default_has_a_certificate(tmp_path, name, count):
    SelfSignedCertificate.make(tmp_path).file.rename(tmp_path / name)
    assert count_trusted(system_cas.create_default_context()) == count
