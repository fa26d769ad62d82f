"""Reject requests that ask for a feature we lack. Ignoring a lock or an encryption key would be a false promise."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.core.s3 import checksums
from cloudgrpc.core.s3.metadata import USER_PREFIX
from cloudgrpc.errors import S3NotImplemented

if TYPE_CHECKING:
    from collections.abc import Mapping

# The x-amz- headers that we either support, or that ask for nothing.
_KNOWN_HEADERS = frozenset(
    {
        *("date", "content-sha256", "decoded-content-length", "trailer", "metadata-directive", "mp-object-size"),
        *("sdk-checksum-algorithm", "checksum-algorithm", "checksum-mode", "checksum-type"),
        *(f"checksum-{algorithm}" for algorithm in checksums.ALGORITHMS),
        *("copy-source", "copy-source-range", "copy-source-if-match", "copy-source-if-none-match"),
        *("copy-source-if-modified-since", "copy-source-if-unmodified-since"),
        *("api-version", "te", "user-agent", "security-token", "request-payer", "optional-object-attributes"),
        # These have no effect, because no object has tags, annotations or a lock.
        *("tagging-directive", "object-annotation-directive", "bypass-governance-retention"),
    }
)

ENCRYPTION_HEADER = "x-amz-server-side-encryption"
# Encryption with the server's own keys, which is what a drive does unless its admin has turned that off.
SERVER_KEY_ENCRYPTION = "AES256"

# The x-amz- headers that are only accepted with values that ask for no more than a drive does anyway.
_DEFAULTS = {
    "acl": {"private", "bucket-owner-full-control", "bucket-owner-read"},
    "storage-class": {
        *("standard", "standard_ia", "onezone_ia", "reduced_redundancy", "intelligent_tiering"),
        *("glacier", "glacier_ir", "deep_archive"),
    },
    "object-ownership": {"bucketownerenforced"},
    "bucket-object-lock-enabled": {"false"},
    "object-lock-legal-hold": {"off"},
    "server-side-encryption-bucket-key-enabled": {"false"},
}


def check_headers(headers: Mapping[str, str], *, is_encrypting: bool) -> None:
    """Raises: S3NotImplemented."""
    for name, value in headers.items():
        is_met = is_encrypting and (name, value) == (ENCRYPTION_HEADER, SERVER_KEY_ENCRYPTION)
        if not (is_met or _is_supported(name, value)):
            raise S3NotImplemented(reason=f'The header "{name[:100]}: {value[:20]}" isn\'t supported.')


def _is_supported(name: str, value: str) -> bool:
    if not name.startswith("x-amz-"):
        # The range would replace the whole object.
        return name != "content-range"
    feature = name.removeprefix("x-amz-")
    is_default = not value or value.lower() in _DEFAULTS.get(feature, ())
    return feature in _KNOWN_HEADERS or name.startswith(USER_PREFIX) or is_default
