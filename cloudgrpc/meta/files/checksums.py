"""Keep the checksums of versions, and settle claimed digests, once the gateway has read their content."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

from peewee import SQL, fn

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.jobs import DIGEST
from cloudgrpc.errors import Missing
from cloudgrpc.meta import prepared
from cloudgrpc.meta.db import now
from cloudgrpc.meta.encryption import sealing
from cloudgrpc.meta.events import events
from cloudgrpc.meta.files import tree
from cloudgrpc.meta.files.models import Entry, Version
from cloudgrpc.meta.jobs import queue
from cloudgrpc.meta.jobs.models import Job
from cloudgrpc.meta.sharing.models import Share

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.core.encryption.sealing import Seal


@dataclass(frozen=True)
class StoredContent:
    """What is needed to read the content of a version."""

    name: str
    size_bytes: int
    seal: Seal | None = field(repr=False)


@dataclass(slots=True)
class _Row:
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


def known(version_ids: Sequence[str]) -> dict[str, str]:
    """Return the checksums of those versions that have some. Raises: MasterKeyMissing."""
    rows = (row for row in _rows(version_ids) if row.checksums)
    opened = {row.version_id: sealing.listed_digest(row.owners_key, row.wrapped_key, row.checksums) for row in rows}
    return {version_id: text for version_id, text in opened.items() if text}


def content(version_id: str) -> StoredContent:
    """Find a version, whoever owns it. Raises: Missing, KeyDamaged, MasterKeyMissing."""
    row = _row(version_id)
    return StoredContent(row.name, row.size_bytes, sealing.seal_of(row.owners_key, row.wrapped_key))


def claims_to_verify() -> list[str]:
    """Return the versions whose claimed digests others than the sender may need, the newest first.

    An owner's own uploads wait until the owner shares something. Until then, their bytes never pass the gateway.
    Versions whose job is running, or waits after a failure, are left out.
    """
    return _claims_to_verify(now())


def take_job(version_id: str) -> queue.Attempt | None:
    """Begin an attempt to verify a claim. Return None if another one is running, or has failed too recently.

    Sharing a folder can make thousands of claims worth verifying, so a claim gets its job only at the first attempt.
    Raises: Missing.
    """
    queue.add(DIGEST, version_id, account_id=_row(version_id).owner_id, version_id=version_id)
    return queue.take(DIGEST, version_id)


def settle(version_id: str, digest: str, checksums: str) -> None:
    """Record what the gateway has computed from a version's content. Raises: Missing, KeyDamaged, MasterKeyMissing.

    A false claim is corrected and reported to the owner. The version stays, because its bytes may be somebody's work.

    A claim is a digest that a client reported for a direct upload, whose bytes the gateway did not see. `digest` and
    `checksums` (SHA-1 and MD5, for WebDAV) arrive unencrypted, and are stored encrypted if the version is.
    """
    row = _row(version_id)
    seal = sealing.seal_of(row.owners_key, row.wrapped_key)
    stored_digest, stored_checksums = (seal.close_digest(text) if seal else text for text in (digest, checksums))
    # Another gateway may have settled the version meanwhile, or given it a key.
    is_as_read = (Version.wrapped_key == row.wrapped_key) & (Version.claimed_by == row.claimed_by)
    settled = Version.update(
        checksums=stored_checksums, claimed_by="", digest=stored_digest if row.claimed_by else row.digest
    )
    is_changed = settled.where((Version.version_id == version_id) & is_as_read).execute()
    queue.remove(DIGEST, version_id)
    if is_changed and row.claimed_by and stored_digest != row.digest and tree.is_kept(row.file_id):
        corrected = kinds.VersionCorrected(path=tree.visible_path(row.file_id), file_id=row.file_id, version=row.number)
        events.record(corrected, account_id=row.owner_id, by="")


def _row(version_id: str) -> _Row:
    found = _rows([version_id])
    if not found:
        raise Missing(what="The version")
    return found[0]


@prepared.rows(str)
def _claims_to_verify(moment: int) -> Any:
    """Return the versions with a claimed digest that a member sent, or whose owner shares anything."""
    # This is written as in the partial index, which SQLite does not match with a parameter.
    is_claimed = Version.claimed_by != SQL("''")
    is_sharing = fn.EXISTS(Share.select(Share.share_id).where(Share.account == Entry.account))
    is_its_job = (Job.kind == DIGEST.name) & (Job.subject == Version.version_id)
    is_held_back = fn.EXISTS(Job.select(Job.kind).where(is_its_job, Job.due_at > moment))
    return (
        Version.select(Version.version_id)
        .join(Entry)
        .where(is_claimed, Entry.purged_at.is_null(), (Version.claimed_by != Entry.account) | is_sharing, ~is_held_back)
        .order_by(Version.created_at.desc())
    )


@prepared.rows(_Row)
def _rows(ids: Sequence[str]) -> Any:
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
            sealing.owners_key(Entry.account).alias("owners_key"),
        )
        .join(Entry)
        .where(Version.version_id.in_(ids))
    )
