"""Diagnose a failed TLS connection by connecting again without gRPC.

gRPC reports little more than that the connection was closed.
"""

from __future__ import annotations

import socket
import ssl
import time
from datetime import UTC, datetime
from typing import TYPE_CHECKING

from cloudgrpc.common.network import rpc, system_cas
from cloudgrpc.common.network.tls_contexts import load_certificate
from cloudgrpc.errors import (
    CertificateElsewhere,
    CertificateExpired,
    CertificateRefused,
    CertificateUntrusted,
    GrpcNotForwarded,
    PlaintextExpected,
    TlsExpected,
)

if TYPE_CHECKING:
    from cloudgrpc.common.network.rpc import Tls
    from cloudgrpc.errors import CloudError

# A generous timeout, because the server has just responded to gRPC but may be busy.
PATIENCE_S = 5.0

# Part of gRPC's message if the connection was never established. If it's absent, the TLS handshake succeeded.
NEVER_CONNECTED = "failed to connect"
# Parts of gRPC's message if the server responded but the TLS handshake failed. If no server responds, there's nothing
# to diagnose.
HANDSHAKE_FAILURES = ("Socket closed", "andshake", "erification", "onnection reset", "SSL", "ALPN")
# The first bytes that every HTTP/2 client sends. A server responds to them if it accepted the client's certificate, and
# closes the connection if it didn't.
PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + b"\0\0\0\4\0\0\0\0\0"
# OpenSSL's X509_V_ERR_* codes for certificates that fail verification.
EXPIRED = 10
NOT_YET_VALID = 9
HOSTNAME_MISMATCH = 62
IP_ADDRESS_MISMATCH = 64
PLAINTEXT_REASONS = {"WRONG_VERSION_NUMBER", "HTTP_REQUEST", "RECORD_LAYER_FAILURE"}
# Errors that mean the peer closed the connection, as a proxy does when its backend is down. Which one is raised depends
# on the Python version.
DISCONNECT_ERRORS = (ssl.SSLEOFError, ssl.SSLZeroReturnError, ssl.SSLSyscallError, ConnectionError)
NO_HTTP2 = "HTTP/2 is turned off"
DEFAULT_ADVICE = "turn off TLS on this machine too."


def is_diagnosable(details: str) -> bool:
    """Return whether `diagnose` might explain a failed call, given gRPC's error message."""
    return NEVER_CONNECTED in details and any(fragment in details for fragment in HANDSHAKE_FAILURES)


def diagnose(
    host: str, port: int, tls: Tls | None, expected: str = "", way_out: str = DEFAULT_ADVICE
) -> CloudError | None:
    """Return the TLS error between this machine and a server, or None if there isn't one or no server responds.
    This can take several seconds. `tls` is None if this machine uses plaintext. `expected` is the name expected in the
    server's certificate, if different from `host`. `way_out` is the advice to show if the server uses plaintext but
    this machine uses TLS.
    """
    address = rpc.address(host, port)
    try:
        if tls is None:
            return TlsExpected(address=address) if _speaks_tls(host, port) else None
        return _diagnose_tls(host, port, tls, expected or host.strip("[]"), way_out)
    except OSError:
        # This also catches errors from the `ssl` module.
        return None


def _diagnose_tls(host: str, port: int, tls: Tls, wanted: str, way_out: str) -> CloudError | None:
    """Attempt a TLS handshake and return an error explaining why it failed, or None if the server responds.

    `wanted` is the name that the server's certificate must contain. `way_out` is the advice to show if the server uses
    plaintext.

    Raises: OSError if the server is unreachable or disconnects during the handshake.
    """
    address = rpc.address(host, port)
    try:
        protocol, response = _read_first_bytes(host, port, _create_client_context(tls), wanted)
    except ssl.SSLCertVerificationError as error:
        return _explain_verification_error(error, host, port, wanted)
    except DISCONNECT_ERRORS:
        # The server disconnected during the handshake. Our certificate isn't the cause, because in TLS 1.3 a client
        # certificate is only rejected after the handshake.
        raise
    except ssl.SSLError as error:
        if error.reason in PLAINTEXT_REASONS:
            return PlaintextExpected(address=address, way_out=way_out)
        # Python has no name for this alert, so `reason` is None.
        if "no application protocol" in str(error):
            return GrpcNotForwarded(address=address, reason=NO_HTTP2)
        return CertificateRefused(
            address=address, reason=error.reason or "it closed the connection during the handshake"
        )
    if response and protocol != "h2":
        return GrpcNotForwarded(address=address, reason=NO_HTTP2)
    return None if response else CertificateRefused(address=address, reason=_guess_certificate_problem(tls))


def _explain_verification_error(error: ssl.SSLCertVerificationError, host: str, port: int, wanted: str) -> CloudError:
    address = rpc.address(host, port)
    if error.verify_code in {EXPIRED, NOT_YET_VALID}:
        return CertificateExpired(address=address, reason=error.verify_message)
    if error.verify_code in {HOSTNAME_MISMATCH, IP_ADDRESS_MISMATCH}:
        return CertificateElsewhere(address=address, names=_fetch_certificate_names(host, port), wanted=wanted)
    return CertificateUntrusted(address=address, reason=error.verify_message)


def _read_first_bytes(host: str, port: int, context: ssl.SSLContext, wanted: str) -> tuple[str | None, bytes]:
    """Connect with TLS. Return the negotiated protocol, and the server's first bytes or b"" if it disconnects."""
    with _connect(host, port) as raw, context.wrap_socket(raw, server_hostname=wanted) as connection:
        protocol = connection.selected_alpn_protocol()
        try:
            connection.sendall(PREFACE)
            return protocol, connection.recv(9)
        except DISCONNECT_ERRORS:
            return protocol, b""


def _create_client_context(tls: Tls) -> ssl.SSLContext:
    context = system_cas.create_empty_context()
    # Python only accepts ASCII, but some bundles have comments with accents.
    context.load_verify_locations(cadata=rpc.read_roots(tls).decode("ascii", "ignore"))
    context.set_alpn_protocols(["h2"])
    if tls.key:
        load_certificate(context, tls)
    return context


def _speaks_tls(host: str, port: int) -> bool:
    """Return whether the server speaks TLS, even if it rejects the handshake."""
    try:
        with (
            _connect(host, port) as raw,
            _create_unverified_context().wrap_socket(raw, server_hostname=host.strip("[]")),
        ):
            return True
    except DISCONNECT_ERRORS:
        return False
    except ssl.SSLError as error:
        return error.reason not in PLAINTEXT_REASONS


def _fetch_certificate_names(host: str, port: int) -> str:
    """Return the hostnames and IP addresses in the server's unverified certificate, for an error message."""
    from cryptography import x509

    with (
        _connect(host, port) as raw,
        _create_unverified_context().wrap_socket(raw, server_hostname=host.strip("[]")) as connection,
    ):
        presented = connection.getpeercert(binary_form=True)
    try:
        extension = x509.load_der_x509_certificate(presented or b"").extensions.get_extension_for_class(
            x509.SubjectAlternativeName
        )
    except x509.ExtensionNotFound, ValueError:
        return "nobody"
    names = [
        *extension.value.get_values_for_type(x509.DNSName),
        *map(str, extension.value.get_values_for_type(x509.IPAddress)),
    ]
    return ", ".join(names) or "nobody"


def _create_unverified_context() -> ssl.SSLContext:
    """Return a TLS context that accepts every certificate.

    Use it only to read the server's certificate. Never send data with it.
    """
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    context.set_alpn_protocols(["h2"])
    return context


def _connect(host: str, port: int) -> socket.socket:
    return socket.create_connection((host.strip("[]"), port), timeout=PATIENCE_S)


def _guess_certificate_problem(tls: Tls) -> str:
    """Return the likely problem with this machine's certificate, since the server doesn't give a reason."""
    from cryptography import x509

    if not tls.certificate:
        return "no certificate was presented, and this port only accepts machines in the cluster"
    presented = x509.load_pem_x509_certificate(tls.certificate)
    now = datetime.fromtimestamp(time.time(), UTC)
    if presented.not_valid_after_utc < now:
        return f"it expired on {presented.not_valid_after_utc:%Y-%m-%d %H:%M} UTC"
    if presented.not_valid_before_utc > now:
        return (
            f"it isn't valid until {presented.not_valid_before_utc:%Y-%m-%d %H:%M} UTC; check the clocks on both "
            "machines"
        )
    return "the other machine doesn't trust the certificate authority, or its clock is wrong"
