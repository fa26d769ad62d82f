"""Store version checksums, and confirm or correct claimed digests once the gateway has read the content."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from peewee import SQL, ModelSelect, fn

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.jobs import DIGEST
from cloudgrpc.core.transfers.checksums import is_complete
from cloudgrpc.errors import Missing
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.encryption import sealing
from cloudgrpc.gateway.meta.events import events
from cloudgrpc.gateway.meta.files import tree
from cloudgrpc.gateway.meta.files.models import Entry, Version
from cloudgrpc.gateway.meta.jobs import queue
from cloudgrpc.gateway.meta.jobs.models import Job
from cloudgrpc.gateway.meta.sharing.models import Share

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.core.encryption.sealing import ContentCipher


@dataclass(frozen=True)
class StoredContent:
    """The details needed to read a version's content."""

    name: str
    size_bytes: int
    seal: ContentCipher | None = field(repr=False)


@dataclass(slots=True)
class _ChecksumRow:
    version_id: str
    number: int
    size_bytes: int
    digest: str
    claimed_by: str
    checksums: str
    wrapped_key: str
    file_id: str
    name: str
    owner_id: str
    owners_key: str


def get_stored(version_ids: Sequence[str]) -> dict[str, str]:
    """Return the checksums of the given versions, omitting versions that have none. Raises: MasterKeyMissing."""
    rows = (row for row in _select_rows(version_ids) if row.checksums)
    decrypted = {
        row.version_id: sealing.decrypt_digest_or_empty(row.owners_key, row.wrapped_key, row.checksums) for row in rows
    }
    return {version_id: text for version_id, text in decrypted.items() if text}


def get_complete(version_ids: Sequence[str]) -> dict[str, str]:
    """Like `get_stored`, but also omit versions whose MD5 was deferred."""
    return {version_id: text for version_id, text in get_stored(version_ids).items() if is_complete(text)}


def get_content(version_id: str) -> StoredContent:
    """Look up a version, regardless of who owns it. Raises: Missing, KeyDamaged, MasterKeyMissing."""
    row = _get_row(version_id)
    return StoredContent(row.name, row.size_bytes, sealing.get_seal(row.owners_key, row.wrapped_key))


def list_claims_to_verify() -> list[str]:
    """Return the versions whose claimed digests may be needed by someone besides the uploader, newest first.

    An owner's own uploads aren't verified until the owner shares something. Until then, their bytes never pass through
    the gateway. Versions whose job is running, or is waiting to retry after a failure, are omitted.
    """
    return _select_claims_to_verify(now())


def start_verification(version_id: str) -> queue.JobAttempt | None:
    """Start an attempt to verify a claim. Return None if another attempt is running or failed too recently.

    Sharing a folder can make thousands of claims worth verifying, so a claim's job isn't created until the first
    attempt.

    Raises: Missing.
    """
    queue.add(DIGEST, version_id, account_id=_get_row(version_id).owner_id, version_id=version_id)
    return queue.claim(DIGEST, version_id)


def store_computed(version_id: str, digest: str, checksums: str) -> None:
    """Store the digest and checksums that the gateway computed from a version's content.

    A claim is a digest that a client reported for a direct upload, whose bytes the gateway didn't see. A false claim is
    corrected and reported to the owner. The version is kept, because it may contain someone's work.

    `digest` and `checksums` (for WebDAV) are passed in unencrypted, and are stored encrypted if the
    version is encrypted.

    Raises: Missing, KeyDamaged, MasterKeyMissing.
    """
    row = _get_row(version_id)
    cipher = sealing.get_seal(row.owners_key, row.wrapped_key)
    stored_digest, stored_checksums = (sealing.encrypt_digest(cipher, text) for text in (digest, checksums))
    # In the meantime, another gateway may have verified the version or given it a key.
    is_unchanged = (Version.wrapped_key == row.wrapped_key) & (Version.claimed_by == row.claimed_by)
    update = Version.update(
        checksums=stored_checksums, claimed_by="", digest=stored_digest if row.claimed_by else row.digest
    )
    is_changed = update.where((Version.version_id == version_id) & is_unchanged).execute()
    queue.remove(DIGEST, version_id)
    if is_changed and row.claimed_by and stored_digest != row.digest and tree.is_retained(row.file_id):
        event = kinds.VersionCorrected(path=tree.get_owner_path(row.file_id), file_id=row.file_id, version=row.number)
        events.record(event, account_id=row.owner_id, by="")


def _get_row(version_id: str) -> _ChecksumRow:
    rows = _select_rows([version_id])
    if not rows:
        raise Missing(what="The version")
    return rows[0]


@prepared.rows(str)
def _select_claims_to_verify(moment: int) -> ModelSelect[Version]:
    """Return the versions with a claimed digest that a member uploaded, or whose owner shares anything."""
    # Written exactly as in the partial index. SQLite won't match the index if a parameter is used.
    is_claimed = Version.claimed_by != SQL("''")
    is_sharing = fn.EXISTS(Share.select(Share.share_id).where(Share.account == Entry.account))
    is_version_job = (Job.kind == DIGEST.name) & (Job.subject == Version.version_id)
    is_deferred = fn.EXISTS(Job.select(Job.kind).where(is_version_job, Job.due_at > moment))
    return (
        Version.select(Version.version_id)
        .join(Entry)
        .where(is_claimed, Entry.purged_at.is_null(), (Version.claimed_by != Entry.account) | is_sharing, ~is_deferred)
        .order_by(Version.created_at.desc())
    )


@prepared.rows(_ChecksumRow)
def _select_rows(ids: Sequence[str]) -> ModelSelect[Version]:
    return (
        Version.select(
            Version.version_id,
            Version.number,
            Version.size_bytes,
            Version.digest,
            Version.claimed_by,
            Version.checksums,
            Version.wrapped_key,
            Entry.entry_id.alias("file_id"),
            Entry.name,
            Entry.account.alias("owner_id"),
            sealing.owner_key_subquery(Entry.account).alias("owners_key"),
        )
        .join(Entry)
        .where(Version.version_id.in_(ids))
    )
