"""Tests for translating gRPC's TLS handshake errors into plain language."""

from __future__ import annotations

import os
import sys

import pytest

from cloudgrpc.servers.tls_failures import TRACE, describe_error, watch_handshakes

pytestmark = pytest.mark.quick


@pytest.mark.parametrize(
    ("told", "words"),
    [
        (
            "SSL_ERROR_SSL: error:100000f7:SSL routines:OPENSSL_internal:WRONG_VERSION_NUMBER: …",
            "the client used plaintext",
        ),
        (
            ":OPENSSL_internal:CERTIFICATE_VERIFY_FAILED: certificate has expired",
            "the client's certificate has expired",
        ),
        (
            ":OPENSSL_internal:CERTIFICATE_VERIFY_FAILED: self-signed certificate",
            "isn't signed by this cluster's certificate authority",
        ),
        (":OPENSSL_internal:TLSV1_ALERT_UNKNOWN_CA: …", "the client rejected this machine's certificate"),
        (":OPENSSL_internal:NO_SHARED_CIPHER: …", "no shared cipher"),
    ],
)
def test_handshake_failure_is_explained_in_plain_language(told: str, words: str) -> None:
    assert words in describe_error(told)


def test_descriptor_2_is_left_alone_when_stderr_is_closed(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("GRPC_TRACE", TRACE)
    monkeypatch.setattr(sys, "stderr", None)
    before = os.fstat(2)
    with watch_handshakes(lambda _: None):
        assert os.path.samestat(os.fstat(2), before)
