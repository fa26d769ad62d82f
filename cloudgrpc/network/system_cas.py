"""Find the certificate authorities (CAs) to trust when the admin hasn't named any.

OpenSSL looks in a folder that was fixed when it was built. An executable built on Debian finds nothing there on Fedora.
"""

from __future__ import annotations

import os
import ssl
from contextlib import suppress
from pathlib import Path

from cloudgrpc.network import rpc


def find_ca_file() -> str:
    """Return OpenSSL's default bundle, or else the system's, or else certifi's: the first that has a certificate."""
    # On Windows, any user could create an \etc folder.
    for path in (ssl.get_default_verify_paths().cafile, *(rpc.SYSTEM_ROOTS if os.name == "posix" else ())):
        with suppress(OSError):
            if path and b"CERTIFICATE-----" in Path(path).read_bytes():
                return str(path)
    # Imported lazily, because few systems need it and it slows down every start.
    import certifi

    return certifi.where()


def create_default_context() -> ssl.SSLContext:
    """Return Python's default client context. Only if that trusts no one, add the CAs from `find_ca_file`."""
    context = ssl.create_default_context()
    # OpenSSL loads a folder's certificates on demand, so its statistics don't count them.
    folder = ssl.get_default_verify_paths().capath
    if not context.cert_store_stats()["x509"] and not (folder and any(Path(folder).glob("*.0"))):
        context.load_verify_locations(find_ca_file())
    return context
