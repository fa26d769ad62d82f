"""Decide who may rely on a version's digest.

The gateway doesn't see the bytes of a direct upload, so it stores the digest that the uploader claims. That digest is
only trusted for the uploader until `actions.transfers.checksums` has read the content.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.meta.encryption import sealing
from cloudgrpc.meta.files.tree import get_key_id

if TYPE_CHECKING:
    from cloudgrpc.meta.files.models import Version
    from cloudgrpc.meta.files.tree import Principal


def uploader_id(person: Principal) -> str:
    """Return the `Version.claimed_by` value for a digest that the person claims.

    A claim made with an access key belongs to that key, not to its whole account.
    """
    return get_key_id(person) or person.account_id


def is_trusted(claimed_by: str, person: Principal | None) -> bool:
    """Return whether the person may rely on a digest with this `Version.claimed_by` value."""
    if not claimed_by:
        return True
    # A link visitor has the owner's account ID, but no email address.
    return person is not None and person.email != "" and claimed_by in {person.account_id, get_key_id(person)}


def trusted_digest(version: Version, owners_key: str, person: Principal | None) -> str:
    """Return a version's decrypted digest, or "" if the person must not rely on it or its key is damaged."""
    if not is_trusted(version.claimed_by, person):
        return ""
    return sealing.decrypt_digest_or_empty(owners_key, version.wrapped_key, version.digest)


def have_same_content(version: Version, other: Version, owners_key: str, person: Principal | None) -> bool:
    """Return whether two versions with the same owner are known to have identical content."""
    digest = trusted_digest(version, owners_key, person)
    if digest and digest == trusted_digest(other, owners_key, person):
        return True
    # Each upload has its own data key, so only copies of the same upload share a key.
    return version.wrapped_key == other.wrapped_key != "" and version.digest == other.digest
