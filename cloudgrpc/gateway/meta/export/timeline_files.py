"""Decide which of a timeline's files are missing from another timeline, with a three-way comparison.

Versions are compared by ID rather than by time, because the clocks of the two timelines may disagree.
"""

# ruff: noqa: S608 - the statements only include constants

from __future__ import annotations

from dataclasses import dataclass, replace
from functools import cached_property, partial
from typing import TYPE_CHECKING, ClassVar, NamedTuple

from blake3 import blake3

from cloudgrpc.core.accounts.mailboxes import hash_email
from cloudgrpc.core.accounts.smoke_test_account import is_smoke_test_address
from cloudgrpc.core.encryption.sealing import SEALED_PREFIX
from cloudgrpc.errors import KeyDamaged, MasterKeyMissing
from cloudgrpc.gateway.meta.backups.revocation_replay import REMOVED_REASON
from cloudgrpc.gateway.meta.export.snapshot import COLUMNS, ExportSnapshot, StoredEntry
from cloudgrpc.gateway.meta.links import takedowns

if TYPE_CHECKING:
    from collections.abc import Iterator

    from cloudgrpc.core.encryption.sealing import ContentCipher, Keyring
    from cloudgrpc.gateway.meta.export.snapshot import SnapshotAccount

# The entries that are in the trash or being permanently deleted, and since when.
DELETED = """
    WITH RECURSIVE deleted (entry_id, deleted_at) AS (
        SELECT entry_id, IFNULL(trashed_at, purged_at) FROM entry
            WHERE parent_id IS NULL AND IFNULL(trashed_at, purged_at) IS NOT NULL
        UNION SELECT entry.entry_id, deleted_at FROM deleted JOIN entry ON entry.parent_id = deleted.entry_id)
    SELECT entry_id, deleted_at FROM deleted
"""


class PathPart(NamedTuple):
    entry_id: str
    name: str
    is_hidden: bool | None
    is_foreign: bool
    is_locked: bool = False


class VersionOrigin(NamedTuple):
    mime_type: str
    made_by: str
    # Encrypted, as it's stored.
    s3_metadata: str
    is_foreign: bool
    is_hidden_on_arrival: bool
    is_from_visitor: bool


@dataclass(frozen=True)
class TimelineFile:
    """A live file. `folders` leads from below the root folder to its parent."""

    owner: SnapshotAccount
    folders: tuple[StoredEntry, ...]
    entry: StoredEntry

    @property
    def recovered_version_id(self) -> str:
        """The version ID of a recovered copy, which identifies it even after its owner has edited or trashed it."""
        return blake3(f"recovered {self.entry.version_id}".encode()).hexdigest(16)

    def get_seal(self, keyring: Keyring) -> ContentCipher | None:
        """Raises: MasterKeyMissing, KeyDamaged."""
        return keyring.seal(self.owner.wrapped_key, self.entry.wrapped_key) if self.entry.wrapped_key else None

    def get_verified_digest(self, keyring: Keyring) -> str:
        """Return the digest, or "" if it's unreadable or was only claimed by the uploader."""
        return self.decrypt(keyring, "" if self.entry.claimed_by else self.entry.digest)

    def decrypt(self, keyring: Keyring, stored: str) -> str:
        """Return the plain text of the version's digest or S3 metadata, or "" if it's unreadable."""
        try:
            cipher = self.get_seal(keyring)
            return cipher.decrypt_digest(stored) if cipher and stored.startswith(SEALED_PREFIX) else stored
        except MasterKeyMissing, KeyDamaged:
            return ""


class TimelineSnapshot(ExportSnapshot):
    """The files at one point of a timeline."""

    columns: ClassVar = {
        "account": f"{COLUMNS['account']}, disabled_at, disabled_reason",
        "entry": f"{COLUMNS['entry']}, is_foreign",
        "version": ", ".join([COLUMNS["version"], *VersionOrigin._fields]),
        "extent": COLUMNS["extent"],
        "chunk": COLUMNS["chunk"],
        "copy": "chunk_id, node_id, state",
        "node": "node_id, is_online",
        "taken_down": "account_id, size_bytes, digest",
        "revocation": "subject, kind, recorded_at",
        "recovered_version": "version_id",
        "erased_account": "account_id, email_hash",
    }

    @cached_property
    def erased_accounts(self) -> dict[str, str]:
        """The hashed email addresses of the accounts that were erased here, by account ID."""
        return dict(self._db.execute("SELECT account_id, email_hash FROM erased_account"))

    @cached_property
    def deletion_times(self) -> dict[str, int]:
        return dict(self._db.execute(DELETED))

    def iter_files(self, owner: SnapshotAccount) -> Iterator[TimelineFile]:
        pending: list[tuple[StoredEntry, ...]] = [()]
        while pending:
            folders = pending.pop()
            for entry in self.iter_entries(folders[-1].entry_id if folders else owner.root_id):
                if entry.version_id:
                    yield TimelineFile(owner, folders, entry)
                else:
                    pending.append((*folders, entry))

    def has_version(self, version_id: str) -> bool:
        return self._exists("version WHERE version_id = ?", version_id)

    def has_recovered(self, file: TimelineFile) -> bool:
        """Return whether another timeline's file was recovered here, even if the copy has since been deleted."""
        is_recorded = self._exists("recovered_version WHERE version_id = ?", file.entry.version_id)
        return is_recorded or self.has_version(file.recovered_version_id)

    def has_account(self, account_id: str) -> bool:
        return self._exists("account WHERE account_id = ?", account_id)

    def get_revoked_at(self, account_id: str) -> int:
        """Return when an account was last disabled, enabled, readdressed, closed or removed, or 0."""
        query = "SELECT IFNULL(MAX(recorded_at), 0) FROM revocation WHERE subject = ? AND kind = 'account'"
        return int(self._db.execute(query, [account_id]).fetchone()[0])

    def knows_account(self, account_id: str) -> bool:
        """Return whether an account exists or may have been removed."""
        return self.has_account(account_id) or bool(self.get_revoked_at(account_id))

    def get_disabled_reason(self, account_id: str) -> str | None:
        """Return why an account is disabled, or None if it's enabled."""
        query = "SELECT disabled_reason FROM account WHERE account_id = ? AND disabled_at IS NOT NULL"
        return next((reason for (reason,) in self._db.execute(query, [account_id])), None)

    def is_unreachable(self, version_id: str) -> bool:
        """Return whether a chunk has no good copy on an online node. An offline node may be dead."""
        online_copies = "copy JOIN node ON node.node_id = copy.node_id AND is_online"
        good_copy = f"SELECT 1 FROM {online_copies} WHERE copy.chunk_id = extent.chunk_id AND state = 'good'"
        return self._exists(f"extent WHERE version_id = ? AND position >= 0 AND NOT EXISTS ({good_copy})", version_id)

    def list_blocked_digests(self, file: TimelineFile) -> list[str]:
        query = "SELECT digest FROM taken_down WHERE account_id = ? AND size_bytes = ?"
        return [digest for (digest,) in self._db.execute(query, [file.owner.account_id, file.entry.size_bytes])]

    def get_origin(self, version_id: str) -> VersionOrigin:
        query = f"SELECT {', '.join(VersionOrigin._fields)} FROM version WHERE version_id = ?"
        mime_type, made_by, s3_metadata, *marks = self._db.execute(query, [version_id]).fetchone()
        return VersionOrigin(mime_type, made_by or "", s3_metadata or "", *map(bool, marks))

    def describe_entry(self, entry: StoredEntry) -> PathPart:
        """Describe an entry. A `.nomedia` file becomes a mark on its folder, because it may not be recovered."""
        query = "SELECT is_hidden, is_foreign, is_locked FROM entry WHERE rowid = ?"
        mark, is_foreign, is_locked = self._db.execute(query, [entry.row]).fetchone()
        if mark is None and self._exists("entry WHERE parent_id = ? AND name = '.nomedia'", entry.entry_id):
            mark = True
        is_hidden = None if mark is None else bool(mark)
        return PathPart(entry.entry_id, entry.name, is_hidden, bool(is_foreign), bool(is_locked))

    def _exists(self, rows: str, value: str) -> bool:
        return self._db.execute(f"SELECT 1 FROM {rows}", [value]).fetchone() is not None


def iter_missing(
    source: TimelineSnapshot,
    target: TimelineSnapshot,
    shared: TimelineSnapshot | None,
    keyring: Keyring,
    split_at: int = 0,
) -> Iterator[TimelineFile]:
    """Yield the files that `target` lacks, and that were saved or restored on `source` after the two split.

    `shared` is the last state of both timelines that is still on the nodes. If they split later than that, `split_at`
    says when. Erased accounts, blocked files and files whose verified content can be read in the same drive are left
    out. If an owner signed up on both timelines, their files have the ID of their account on `target`.
    """
    is_new = partial(_is_new, target=target, shared=shared, split_at=split_at)
    target_owners = {owner.account_id: owner for owner in target.owners()}
    newcomers = {owner.email: owner for owner in target_owners.values() if not source.knows_account(owner.account_id)}
    for owner in source.owners():
        # `serve` stores a test file at every start, which is also when timelines tend to split.
        if is_smoke_test_address(owner.email):
            continue
        target_owner = target_owners.get(owner.account_id)
        if target_owner is None and _was_erased(owner, source, target, shared):
            continue
        # A third timeline erased it, and the replay could only disable it.
        if target.get_disabled_reason(owner.account_id) == REMOVED_REASON:
            continue
        # Signing up again mustn't unlock a disabled account's files.
        if target_owner is None and source.get_disabled_reason(owner.account_id) is None:
            target_owner = newcomers.get(owner.email)
        sizes = {file.entry.size_bytes for file in filter(is_new, source.iter_files(owner))}
        if not sizes:
            continue
        live_digests = {
            file.get_verified_digest(keyring)
            for file in (target.iter_files(target_owner) if target_owner else ())
            if file.entry.size_bytes in sizes and not target.is_unreachable(file.entry.version_id)
        }
        live_digests.discard("")
        recipient = owner._replace(account_id=(target_owner or owner).account_id)
        for original in filter(is_new, source.iter_files(owner)):
            file = replace(original, owner=recipient)
            digest = file.get_verified_digest(keyring)
            blocked_digests = [*source.list_blocked_digests(original), *target.list_blocked_digests(file)]
            if digest not in live_digests and not takedowns.matches(digest, blocked_digests):
                yield file


def _is_new(file: TimelineFile, *, target: TimelineSnapshot, shared: TimelineSnapshot | None, split_at: int) -> bool:
    """Return whether a file was saved, or restored from the trash, without `target` knowing."""
    known = [target, shared] if shared else [target]
    entry = file.entry
    if any(state.has_recovered(file) for state in known):
        return False
    if not any(state.has_version(entry.version_id) for state in known):
        return True
    deleted_at = target.deletion_times.get(entry.entry_id)
    if deleted_at is None and target.has_version(entry.version_id):
        return False
    # A deletion from before the split has been undone since. A later one is the owner's last word.
    is_in_shared_trash = shared is not None and entry.entry_id in shared.deletion_times
    return is_in_shared_trash or (deleted_at is not None and deleted_at < split_at)


def _was_erased(
    owner: SnapshotAccount, source: TimelineSnapshot, target: TimelineSnapshot, shared: TimelineSnapshot | None
) -> bool:
    """Return whether `target` lacks an account because it was removed, rather than created after the split."""
    account_id = owner.account_id
    once_existed = target.has_account(account_id) or (shared is not None and shared.has_account(account_id))
    # Revocations are replayed across timelines, so one that `source` has too may only have disabled the account.
    has_later_revocation = target.get_revoked_at(account_id) > source.get_revoked_at(account_id)
    owner_hash = hash_email(owner.email)
    is_recorded = any(
        erased_id == account_id or (email_hash == owner_hash and erased_id not in source.erased_accounts)
        for erased_id, email_hash in target.erased_accounts.items()
    )
    is_removal_replayed = source.get_disabled_reason(account_id) == REMOVED_REASON
    return once_existed or has_later_revocation or is_recorded or is_removal_replayed
