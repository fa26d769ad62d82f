"""Decide who may rely on a version's digest.

The gateway doesn't see the bytes of a direct upload, so it stores the digest that the uploader claims. That digest is
only trusted for the uploader until `actions.transfers.checksums` has read the content.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.meta.encryption import sealing
from cloudgrpc.meta.files.tree import key_id_of

if TYPE_CHECKING:
    from cloudgrpc.meta.files.models import Version
    from cloudgrpc.meta.files.tree import Person


def sender_id(person: Person) -> str:
    """Return the `Version.claimed_by` value for a digest that the person claims.

    A claim made with an access key belongs to that key, not to its whole account.
    """
    return key_id_of(person) or person.account_id


def is_trusted(claimed_by: str, person: Person | None) -> bool:
    """Return whether the person may rely on a digest with this `Version.claimed_by` value."""
    if not claimed_by:
        return True
    # A link visitor has the owner's account ID, but no email address.
    return person is not None and person.email != "" and claimed_by in {person.account_id, key_id_of(person)}


def trusted_digest(version: Version, owners_key: str, person: Person | None) -> str:
    """Return a version's decrypted digest, or "" if the person must not rely on it or its key is damaged."""
    if not is_trusted(version.claimed_by, person):
        return ""
    return sealing.listed_digest(owners_key, version.wrapped_key, version.digest)


def have_same_bytes(one: Version, other: Version, owners_key: str, person: Person | None) -> bool:
    """Return whether two versions with the same owner are known to have identical content."""
    digest = trusted_digest(one, owners_key, person)
    if digest and digest == trusted_digest(other, owners_key, person):
        return True
    # Each upload has its own data key, so only copies of the same upload share a key.
    return one.wrapped_key == other.wrapped_key != "" and one.digest == other.digest
