"""Find the certificate authorities (CAs) to trust when the admin hasn't named any.

OpenSSL looks in a folder that was fixed when it was built. An executable built on Debian finds nothing there on Fedora.
truststore can't replace this module: gRPC and libpq need a file, and it trusts no one on a system that has no CAs.
"""

from __future__ import annotations

import os
import ssl
from contextlib import suppress
from pathlib import Path

import certifi

# Paths of the system CA bundle on Debian, Fedora and macOS.
SYSTEM_BUNDLES = ("/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/cert.pem")


def find_ca_file() -> str:
    """Return OpenSSL's default bundle, or else the system's, or else certifi's: the first that has a certificate."""
    # On Windows, any user could create an \etc folder.
    for path in (ssl.get_default_verify_paths().cafile, *(SYSTEM_BUNDLES if os.name == "posix" else ())):
        with suppress(OSError):
            if path and b"CERTIFICATE-----" in Path(path).read_bytes():
                return str(path)
    return certifi.where()


def create_default_context() -> ssl.SSLContext:
    """Return a client context that trusts this machine's CAs and the public ones.

    `SSL_CERT_FILE` often has only the private CA of one service, which mustn't stop payments, email or alerts.
    """
    context = ssl.create_default_context()
    for path in {find_ca_file(), certifi.where()}:
        context.load_verify_locations(path)
    return context
