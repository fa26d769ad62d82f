"""Repair lost or unreachable versions when the same content is uploaded to their drive again.

Such a version takes over the new version's chunks and data key, as if it were a copy of it. It keeps its ID and number,
so its history, links and photo details stay as they are, and sync apps have nothing to download.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from peewee import SelectBase, Value

from cloudgrpc.errors import DataLost
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.encryption import sealing
from cloudgrpc.gateway.meta.files import checksums, damage, purging, tree
from cloudgrpc.gateway.meta.files.models import IS_CONTENT, Extent, Version
from cloudgrpc.gateway.meta.jobs.models import Job
from cloudgrpc.gateway.meta.photos import previews
from cloudgrpc.gateway.meta.photos.models import Media, Thumbnail

if TYPE_CHECKING:
    from collections.abc import Iterator

# The maximum number of other files' versions to compare. Thousands of raw photos can have the same size.
MAX_COMPARED = 100


def heal_from(version_id: str) -> set[str]:
    """Repair the drive's unreachable versions that have this version's content, and return the IDs of their files.

    The caller must hold the drive lock.
    """
    unreachable_ids = _list_unreachable_with_same_size(version_id)
    if not unreachable_ids:
        return set()
    source = Version.get_by_id(version_id)
    same_content = _filter_same_content(source, unreachable_ids)
    matches = [version for version in same_content if damage.is_more_available(version_id, version.version_id)]
    for version in matches:
        _replace_content(version, source)
    return {version.entry_id for version in matches}


def store_computed_and_heal(version_id: str, digest: str, computed_checksums: str) -> None:
    """Call `checksums.store_computed`, then make the repairs that had to wait until the digest was verified."""
    is_claimed = (Version.version_id == version_id) & (Version.claimed_by != "")
    source = Version.get_or_none(is_claimed, damage.may_have_unreachable())
    if source:
        tree.lock([source.owner_id])
    checksums.store_computed(version_id, digest, computed_checksums)
    if source:
        heal_from(version_id)


def _filter_same_content(source: Version, version_ids: list[str]) -> Iterator[Version]:
    # With a false digest, someone else could put their content in the owner's file, or get that file's content.
    trusted_claims = {"", source.owner_id}
    if source.claimed_by not in trusted_claims or not tree.is_retained(source.entry_id):
        return
    owners_key = sealing.get_wrapped_key(source.owner_id)
    digest = sealing.decrypt_digest_or_empty(owners_key, source.wrapped_key, source.digest)
    for version in Version.select().where(Version.version_id.in_(version_ids)):
        is_trusted = version.claimed_by in trusted_claims or version.entry_id == source.entry_id
        is_same = digest and digest == sealing.decrypt_digest_or_empty(owners_key, version.wrapped_key, version.digest)
        if is_trusted and is_same and tree.is_retained(version.entry_id):
            yield version


def _replace_content(version: Version, source: Version) -> None:
    version_id = version.version_id
    owners_key = sealing.get_wrapped_key(source.owner_id)
    s3_metadata = sealing.decrypt_digest_or_empty(owners_key, version.wrapped_key, version.s3_metadata)
    purging.release_content(version_id)
    extents = Extent.select(Value(version_id), Extent.position, Extent.chunk, Extent.length)
    extents = extents.where(Extent.version == source.version_id, IS_CONTENT)
    Extent.insert_from(extents, [Extent.version, Extent.position, Extent.chunk, Extent.length]).execute()
    Version.update(
        wrapped_key=source.wrapped_key,
        digest=source.digest,
        checksums=source.checksums,
        claimed_by=source.claimed_by,
        s3_metadata=sealing.encrypt_digest(sealing.get_seal(owners_key, source.wrapped_key), s3_metadata),
    ).where(Version.version_id == version_id).execute()

    # These were encrypted with the old data key, so they have to be made again.
    Thumbnail.delete().where(Thumbnail.version == version_id).execute()
    Media.update(location=None).where(Media.version == version_id, Media.location != "").execute()
    previews.discard(version_id)
    Job.update(due_at=now()).where(
        Job.version == version_id, Job.reason == DataLost.code, Job.given_up_at.is_null()
    ).execute()


@prepared.rows(str)
def _list_unreachable_with_same_size(version_id: str) -> SelectBase:
    source = Version.alias()
    other = Version.alias()
    same_size = source.select(other.version_id).join(other, on=(other.size_bytes == source.size_bytes))
    same_size = same_size.where(source.version_id == version_id)
    in_file = same_size.where(other.entry == source.entry)
    in_drive = same_size.where(other.owner_id == source.owner_id).limit(MAX_COMPARED)
    unreachable = Version.select(Version.version_id).where(damage.is_unreachable())
    return unreachable.where(Version.version_id.in_(in_file)) | unreachable.where(Version.version_id.in_(in_drive))
