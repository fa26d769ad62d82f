"""Decide who may rely on a version's digest.

The gateway doesn't see the bytes of a direct upload, so it stores the digest that the uploader claims. That digest is
only trusted for the uploader until `actions.transfers.checksums` has read the content.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.gateway.meta.encryption import sealing
from cloudgrpc.gateway.meta.files.tree import get_key_id

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.files.models import Version
    from cloudgrpc.gateway.meta.files.tree import Principal


def uploader_id(principal: Principal) -> str:
    """Return the `Version.claimed_by` value for a digest that the person claims.

    A claim made with an access key belongs to that key, not to its whole account.
    """
    return get_key_id(principal) or principal.account_id


def is_trusted(claimed_by: str, principal: Principal | None) -> bool:
    """Return whether the person may rely on a digest with this `Version.claimed_by` value."""
    if not claimed_by:
        return True
    # A link visitor has the owner's account ID, but no email address.
    return (
        principal is not None and principal.email != "" and claimed_by in {principal.account_id, get_key_id(principal)}
    )


def get_trusted_digest(version: Version, owners_key: str, principal: Principal | None) -> str:
    """Return a version's decrypted digest, or "" if the person must not rely on it or its key is damaged."""
    if not is_trusted(version.claimed_by, principal):
        return ""
    return sealing.decrypt_digest_or_empty(owners_key, version.wrapped_key, version.digest)


def have_same_content(version: Version, other: Version, owners_key: str, principal: Principal | None) -> bool:
    """Return whether two versions with the same owner are known to have identical content."""
    digest = get_trusted_digest(version, owners_key, principal)
    if digest and digest == get_trusted_digest(other, owners_key, principal):
        return True
    # Each upload has its own data key, so only copies of the same upload share a key.
    return version.wrapped_key == other.wrapped_key != "" and version.digest == other.digest
