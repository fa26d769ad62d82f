"""Find the certificate authorities (CAs) to trust when the admin hasn't named any.

OpenSSL looks in a folder that was fixed when it was built. An executable built on Debian finds nothing there on Fedora,
and a Python with its own OpenSSL finds a private bundle, which lacks the CAs that the admin has added to the system.
truststore can't replace this module: gRPC and libpq need a file, and it trusts no one on a system that has no CAs.
"""

from __future__ import annotations

import logging
import os
import ssl
import sys
from contextlib import suppress
from pathlib import Path

lazy import certifi

log = logging.getLogger(__name__)

# Paths of the system CA bundle on Debian, Fedora and macOS.
SYSTEM_BUNDLES = ("/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/cert.pem")


def find_ca_file() -> str:
    """Return the first bundle that has a certificate: `SSL_CERT_FILE`, the system's, OpenSSL's or certifi's."""
    default = ssl.get_default_verify_paths().cafile
    # On macOS, OpenSSL's bundle comes first, because Homebrew fills it from the keychain.
    preferred = os.environ.get("SSL_CERT_FILE") if sys.platform == "linux" else default
    # On Windows, any user could create an \etc folder.
    for path in (preferred, *(SYSTEM_BUNDLES if os.name == "posix" else ()), default):
        with suppress(OSError):
            if path and b"CERTIFICATE-----" in Path(path).read_bytes():
                return str(path)
    return certifi.where()


def create_empty_context() -> ssl.SSLContext:
    """Return a client context that verifies servers, and trusts no CAs until some are loaded.

    Python's and urllib3's default contexts also set `VERIFY_X509_STRICT`. That rejects a CA without a key usage
    extension, such as one made by `openssl req -x509`, although browsers, gRPC and libpq accept it.
    """
    return ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)


def create_default_context(ca_file: str = "") -> ssl.SSLContext:
    """Return a client context that trusts only `ca_file`, or else this machine's CAs and the public ones.

    `SSL_CERT_FILE` often has only the private CA of one service, which mustn't stop payments, email or alerts.

    Raises: OSError.
    """
    context = create_empty_context()
    if ca_file:
        context.load_verify_locations(ca_file)
        return context
    context.load_default_certs()
    for path in {find_ca_file(), certifi.where()}:
        try:
            context.load_verify_locations(path)
        except ssl.SSLError as error:
            log.warning("ignoring the certificate authorities in %s, because the file is damaged: %s", path, error)
    return context
