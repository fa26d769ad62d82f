"""Find out why a TLS connection failed, by connecting once more without gRPC.

gRPC reports little more than that the connection was closed.
"""

from __future__ import annotations

import socket
import ssl
import time
from datetime import UTC, datetime
from typing import TYPE_CHECKING

from cloudgrpc.errors import (
    CertificateElsewhere,
    CertificateExpired,
    CertificateRefused,
    CertificateUntrusted,
    PlaintextExpected,
    TlsExpected,
)
from cloudgrpc.network import rpc
from cloudgrpc.network.tls_contexts import load_certificate

if TYPE_CHECKING:
    from cloudgrpc.errors import CloudError
    from cloudgrpc.network.rpc import Tls

# The timeout is long, because the server has just answered gRPC but may be busy.
PATIENCE_S = 5.0

# In gRPC's message if the connection was never established; otherwise the TLS handshake had succeeded.
NEVER_CONNECTED = "failed to connect"
# Parts of gRPC's messages if the server answered, but the TLS handshake failed. If no server answers, there is nothing
# to diagnose.
DISAGREED = ("Socket closed", "andshake", "erification", "onnection reset", "SSL")
# The first bytes that every HTTP/2 client sends. A server that accepted the client's certificate answers them.
# Otherwise it has closed the connection.
PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + b"\0\0\0\4\0\0\0\0\0"
# OpenSSL's error codes X509_V_ERR_… for an unacceptable certificate.
EXPIRED = 10
NOT_YET = 9
OTHER_NAME = 62
OTHER_ADDRESS = 64
PLAINTEXT = {"WRONG_VERSION_NUMBER", "HTTP_REQUEST", "RECORD_LAYER_FAILURE"}
# These errors mean that the peer closed the connection, as a proxy does while its server is away. Which of them is
# raised depends on the version of Python.
HUNG_UP = (ssl.SSLEOFError, ssl.SSLZeroReturnError, ssl.SSLSyscallError, ConnectionError)
WAY_OUT = "turn off TLS on this machine too."


def is_diagnosable(details: str) -> bool:
    """Return whether `diagnose` may find the reason for a failed call. `details`: gRPC's message about it."""
    return NEVER_CONNECTED in details and any(word in details for word in DISAGREED)


def diagnose(host: str, port: int, tls: Tls | None, expected: str = "", way_out: str = WAY_OUT) -> CloudError | None:
    """Return the TLS problem between this machine and a server, or None if there is none or no server answers.

    This can take seconds. `tls`: None if this machine uses plaintext. `expected`: the name in the server's certificate,
    if it is not `host`. `way_out`: advice to the user if the server uses plaintext but this machine uses TLS.
    """
    address = rpc.address(host, port)
    try:
        if tls is None:
            return TlsExpected(address=address) if _speaks_tls(host, port) else None
        return _diagnose_tls(host, port, tls, expected or host.strip("[]"), way_out)
    except OSError:
        # OSError includes the errors of the module `ssl`.
        return None


def _diagnose_tls(host: str, port: int, tls: Tls, wanted: str, way_out: str) -> CloudError | None:
    """Make a TLS handshake, and return the error that explains its failure, or None if the server answers.

    `wanted`: the name that the server's certificate must contain. `way_out`: advice for the user if the server uses
    plaintext. Raises: OSError if the server cannot be reached or hangs up during the handshake.
    """
    address = rpc.address(host, port)
    try:
        answer = _first_answer(host, port, _context(tls), wanted)
    except ssl.SSLCertVerificationError as error:
        if error.verify_code in {EXPIRED, NOT_YET}:
            return CertificateExpired(address=address, reason=error.verify_message)
        if error.verify_code in {OTHER_NAME, OTHER_ADDRESS}:
            return CertificateElsewhere(address=address, names=_names_at(host, port), wanted=wanted)
        return CertificateUntrusted(address=address, reason=error.verify_message)
    except HUNG_UP:
        # The server hung up during the handshake. That is not about our certificate, which TLS 1.3 refuses only
        # afterwards.
        raise
    except ssl.SSLError as error:
        if error.reason in PLAINTEXT:
            return PlaintextExpected(address=address, way_out=way_out)
        return CertificateRefused(
            address=address, reason=error.reason or "it closed the connection during the handshake"
        )
    return None if answer else CertificateRefused(address=address, reason=_certificate_fault(tls))


def _first_answer(host: str, port: int, context: ssl.SSLContext, wanted: str) -> bytes:
    """Connect with TLS. Return the first bytes that the server sends, or b"" if it closes the connection."""
    with _connect(host, port) as raw, context.wrap_socket(raw, server_hostname=wanted) as connection:
        try:
            connection.sendall(PREFACE)
            return connection.recv(9)
        except HUNG_UP:
            return b""


def _context(tls: Tls) -> ssl.SSLContext:
    roots = tls.roots or rpc.system_roots()
    context = ssl.create_default_context(cadata=roots.decode() if roots else None)
    context.set_alpn_protocols(["h2"])
    if tls.key:
        load_certificate(context, tls)
    return context


def _speaks_tls(host: str, port: int) -> bool:
    """Return whether the server answers a TLS handshake in TLS, even if it then refuses the handshake."""
    try:
        with _connect(host, port) as raw, _unverified().wrap_socket(raw, server_hostname=host.strip("[]")):
            return True
    except HUNG_UP:
        return False
    except ssl.SSLError as error:
        return error.reason not in PLAINTEXT


def _names_at(host: str, port: int) -> str:
    """Return the names and IP addresses in the server's certificate, unverified, for an error message."""
    from cryptography import x509

    with _connect(host, port) as raw, _unverified().wrap_socket(raw, server_hostname=host.strip("[]")) as connection:
        presented = connection.getpeercert(binary_form=True)
    try:
        extension = x509.load_der_x509_certificate(presented or b"").extensions.get_extension_for_class(
            x509.SubjectAlternativeName
        )
    except (x509.ExtensionNotFound, ValueError):
        return "nobody"
    names = [
        *extension.value.get_values_for_type(x509.DNSName),
        *map(str, extension.value.get_values_for_type(x509.IPAddress)),
    ]
    return ", ".join(names) or "nobody"


def _unverified() -> ssl.SSLContext:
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


def _certificate_fault(tls: Tls) -> str:
    """Return the probable fault of this machine's certificate. The server closes the connection without a reason."""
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
