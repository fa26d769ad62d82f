"""A model of what the server has promised its users, as plain data that imports nothing from the program.

The model doesn't predict error codes or duplicate any algorithm. It tracks who owns which content, who was given access
to it, and what was paid for. The limits and durations come from the manual.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from enum import Enum
from pathlib import PurePosixPath

HOUR_S = 3600
DAY_S = 24 * HOUR_S
TRASH_S = 30 * DAY_S
KEPT_ITEM_S = 7 * DAY_S
REWIND_S = 30 * DAY_S
CLOSED_ACCOUNT_S = 30 * DAY_S
OFFER_S = 14 * DAY_S
PLAYER_S = 8 * HOUR_S
KEPT_VERSIONS = 10
NEVER = float("inf")

# The ID that every user uses for their own root folder.
TOP_FOLDER = ""

# A file's extension never changes, so neither does its type. A BMP has no metadata tags, so every link serves it
# unchanged.
PHOTO_EXTENSION = ".bmp"
SIDECAR_EXTENSION = ".xmp"
TEXT_EXTENSION = ".txt"
# A word that's in every file's content, and in no name.
COMMON_WORD = "memo"


@dataclass
class Version:
    """A confirmed version of a file.

    `is_promised` becomes False once a documented rule allows the server to delete the version. `is_by_member` is
    True if someone other than the owner uploaded it.
    """

    number: int
    content: bytes
    is_promised: bool = True
    is_by_member: bool = False


@dataclass
class Entry:
    """A file, or a folder if it has no versions.

    For an entry in the trash, `parent_id` is the folder it was deleted from.
    """

    entry_id: str
    owner: str
    parent_id: str
    name: str
    versions: list[Version] = field(default_factory=list)  # oldest first
    trashed_at_s: float | None = None
    is_hidden: bool = False
    # The folder in which a backup key created this file.
    backup_parent_id: str | None = None

    @property
    def is_backup_file(self) -> bool:
        return self.backup_parent_id == self.parent_id

    @property
    def ending(self) -> str:
        return "" if self.is_folder else PurePosixPath(self.name).suffix

    @property
    def is_folder(self) -> bool:
        return not self.versions

    @property
    def content(self) -> bytes:
        return self.versions[-1].content if self.versions else b""

    def add_version(self, number: int, content: bytes, *, is_by_member: bool = False) -> None:
        self.versions.append(Version(number, content, is_by_member=is_by_member))
        self.apply_version_limit()

    def apply_version_limit(self) -> None:
        for version in self.versions[:-KEPT_VERSIONS]:
            version.is_promised = False


@dataclass
class KeptItem:
    """What a backup key deleted or replaced.

    `entries` are the deleted entry followed by its contents, or one file that has the replaced version of
    `replaced_file_id`. `is_promised` becomes False once a documented rule allows the server to erase the item.
    """

    entries: list[Entry]
    kept_at_s: float
    key_folder_id: str
    replaced_file_id: str = ""
    is_promised: bool = True

    @property
    def top(self) -> Entry:
        return self.entries[0]

    @property
    def size_bytes(self) -> int:
        return sum(len(version.content) for entry in self.entries for version in entry.versions)


@dataclass(frozen=True)
class BackupWrite:
    """An upload by a backup key that is limited to `key_folder_id`."""

    step_number: int
    key_folder_id: str
    file_id: str
    content: bytes


@dataclass
class ModelPurchase:
    """Purchased storage, valid from `begins_at_s` until `ends_at_s`."""

    payment_id: str
    storage_bytes: int
    begins_at_s: float
    ends_at_s: float
    is_refunded: bool = False


@dataclass
class ModelAccount:
    name: str
    email: str
    base_quota_bytes: int
    purchases: list[ModelPurchase] = field(default_factory=list)
    is_disabled: bool = False
    erased_at_s: float = NEVER  # set while the account is closed
    are_links_suspended: bool = False
    has_auto_free: bool = False

    @property
    def is_active(self) -> bool:
        return not self.is_disabled and self.erased_at_s == NEVER


class GrantKind(Enum):
    """How an owner gives others access to an entry."""

    SHARE = "share"
    INVITATION = "share by invitation"
    LINK = "link"
    PLAYER = "player's address"


@dataclass(frozen=True)
class ModelLinkReport:
    """What a visitor saw when they reported a link. `names` is the path from the link's entry to the file."""

    file_id: str
    content: bytes
    names: tuple[str, ...]


@dataclass
class ModelGrant:
    """Permission to read an entry.

    `reader` is a member's name, or the URL that visitors open. `handle` is the ID used to disable a link. `is_lost`
    means the grant is newer than a restored backup, so the server may or may not honour it. `may_be_suspended` means a
    recovery may have suspended this link, and `is_suspended` means it must have. A grant follows its entry through a
    folder transfer, and the fields that name a transfer record what a restore to before it undoes.
    """

    number: int
    way: GrantKind
    owner: str
    entry_id: str
    reader: str
    handle: str = ""
    may_write: bool = False
    ends_at_s: float = NEVER
    is_ended: bool = False
    is_lost: bool = False
    reported: ModelLinkReport | None = None
    is_taken_down: bool = False
    may_be_suspended: bool = False
    is_suspended: bool = False
    hides_position: bool = False
    invitation_url: str = ""
    transfer_count: int = 0
    is_ended_by_transfer: bool = False
    # The folder that its reader received in that transfer.
    received_folder_id: str | None = None
    is_taken_down_by_transfer: bool = False

    def withholds(self, file: Entry) -> bool:
        return self.hides_position and file.ending == SIDECAR_EXTENSION

    @property
    def is_for_member(self) -> bool:
        return self.way in {GrantKind.SHARE, GrantKind.INVITATION}

    def __str__(self) -> str:
        return f"{self.way.value} {self.number}"


@dataclass
class ModelOffer:
    """An offer of a folder to one of its editors.

    `may_be_ended` means that it was invalid for a while, such as when its folder was in the trash. `recovery_count` is
    the number of recoveries before it was made.
    """

    number: int
    offer_id: str
    folder_id: str
    owner: str
    recipient: str
    is_by_admin: bool
    ends_at_s: float
    recovery_count: int = 0
    is_accepted: bool = False
    is_ended: bool = False
    may_be_ended: bool = False

    def __str__(self) -> str:
        return f"offer {self.number}"


@dataclass(frozen=True)
class ModelTransfer:
    """A finished folder transfer, with the folder's IDs in the former and the new owner's drive."""

    step_number: int
    original_id: str
    folder_id: str
    # The parent ID, name and content that each entry in the new folder arrived with, by its ID.
    arrived: dict[str, tuple[str, str, bytes]]


@dataclass
class ClusterModel:
    """Everything the server has promised its users.

    `given` has every (reader, file ID, content) that an owner has ever intended to share. `blocked` has each (owner,
    content) that visitors must never get. `suspect` has the contents that a takedown is allowed to block for visitors,
    in any drive.
    """

    now_s: float
    accounts: dict[str, ModelAccount] = field(default_factory=dict)
    entries: dict[str, Entry] = field(default_factory=dict)
    grants: list[ModelGrant] = field(default_factory=list)
    given: set[tuple[str, str, bytes]] = field(default_factory=set)
    blocked: set[tuple[str, bytes]] = field(default_factory=set)
    suspect: set[bytes] = field(default_factory=set)
    offers: list[ModelOffer] = field(default_factory=list)
    transfers: list[ModelTransfer] = field(default_factory=list)
    kept: list[KeptItem] = field(default_factory=list)  # oldest first
    backup_writes: list[BackupWrite] = field(default_factory=list)

    def active_users(self) -> list[str]:
        """Return the names of the users whose accounts are active."""
        return [name for name, account in self.accounts.items() if account.is_active]

    # File tree

    def ancestry(self, entry: Entry) -> list[Entry]:
        """Return the entry and its ancestors, stopping below the root or at the first one that was trashed."""
        if entry.trashed_at_s is not None or entry.parent_id == TOP_FOLDER:
            return [entry]
        return [entry, *self.ancestry(self.entries[entry.parent_id])]

    def is_live(self, entry: Entry) -> bool:
        return self.ancestry(entry)[-1].trashed_at_s is None

    def is_within(self, entry: Entry, top_id: str) -> bool:
        return any(ancestor.entry_id == top_id for ancestor in self.ancestry(entry))

    def path(self, entry: Entry) -> str:
        return "".join(f"/{ancestor.name}" for ancestor in reversed(self.ancestry(entry)))

    def folder_path(self, folder_id: str) -> str:
        return "" if folder_id == TOP_FOLDER else self.path(self.entries[folder_id])

    def owned_entries(self, owner: str) -> list[Entry]:
        return [entry for entry in self.entries.values() if entry.owner == owner]

    def live_entries(self, owner: str) -> list[Entry]:
        return [entry for entry in self.owned_entries(owner) if self.is_live(entry)]

    def files(self, owner: str) -> list[Entry]:
        return [entry for entry in self.live_entries(owner) if not entry.is_folder]

    def visible_photos(self, owner: str) -> list[Entry]:
        photos = [file for file in self.files(owner) if file.ending == PHOTO_EXTENSION]
        return [photo for photo in photos if not any(ancestor.is_hidden for ancestor in self.ancestry(photo))]

    def folder_ids(self, owner: str) -> list[str]:
        return [TOP_FOLDER, *(entry.entry_id for entry in self.live_entries(owner) if entry.is_folder)]

    def trash(self, owner: str) -> list[Entry]:
        return [entry for entry in self.owned_entries(owner) if entry.trashed_at_s is not None]

    def expired_trash(self, owner: str) -> list[Entry]:
        return [entry for entry in self.trash(owner) if (entry.trashed_at_s or 0) + TRASH_S <= self.now_s]

    def subtree(self, top: Entry) -> list[Entry]:
        """Return the entry and all its descendants."""
        return [entry for entry in self.owned_entries(top.owner) if self.is_within(entry, top.entry_id)]

    def child(self, owner: str, folder_id: str, name: str) -> Entry | None:
        for entry in self.owned_entries(owner):
            if (entry.parent_id, entry.name, entry.trashed_at_s) == (folder_id, name, None):
                return entry
        return None

    def purge(self, top: Entry) -> None:
        """Permanently delete an entry, along with the versions that backup keys have replaced in it."""
        for entry in self.subtree(top):
            del self.entries[entry.entry_id]
            for item in self.kept:
                if item.replaced_file_id == entry.entry_id:
                    item.is_promised = False

    def empty_trash(self, owner: str) -> None:
        for entry in self.trash(owner):
            self.purge(entry)
        self.kept = [item for item in self.kept if item.top.owner != owner]

    def erase(self, owner: str) -> None:
        del self.accounts[owner]
        for entry in self.owned_entries(owner):
            del self.entries[entry.entry_id]

    # Kept items

    def kept_items(self, owner: str) -> list[KeptItem]:
        return [item for item in self.kept if item.top.owner == owner]

    def keep(self, top: Entry, key_folder_id: str) -> None:
        """Record that a backup key has deleted an entry."""
        entries = [top, *(entry for entry in self.subtree(top) if entry is not top)]
        self.kept.append(KeptItem(entries, self.now_s, key_folder_id))
        for entry in entries:
            del self.entries[entry.entry_id]

    def purge_kept(self, item: KeptItem) -> None:
        self.revive(item)
        self.purge(item.top)

    def revive(self, item: KeptItem) -> None:
        """Turn a kept item into an item in the trash, which a restore then adopts."""
        self.kept.remove(item)
        self.entries.update((entry.entry_id, entry) for entry in item.entries)
        item.top.trashed_at_s = item.kept_at_s

    def return_versions(self, item: KeptItem) -> None:
        """Put the versions that a backup key replaced back into their file."""
        self.kept.remove(item)
        file = self.entries[item.replaced_file_id]
        file.versions = sorted([*item.top.versions, *file.versions], key=lambda version: version.number)

    def apply_kept_limits(self, owner: str, incoming_bytes: int = 0) -> None:
        """Stop promising the kept items that don't fit in the unused quota. The oldest go first."""
        _, max_bytes = self.used_bytes(owner)
        unused_bytes = self.quota_bytes(owner) - max_bytes - incoming_bytes
        for item in reversed(self.kept_items(owner)):
            unused_bytes -= item.size_bytes
            if unused_bytes < 0:
                item.is_promised = False

    # Storage

    def quota_bytes(self, owner: str) -> int:
        account = self.accounts[owner]
        current = [
            purchase for purchase in account.purchases if purchase.begins_at_s <= self.now_s < purchase.ends_at_s
        ]
        return account.base_quota_bytes + sum(
            purchase.storage_bytes for purchase in current if not purchase.is_refunded
        )

    def used_bytes(self, owner: str) -> tuple[int, int]:
        """Return the minimum and maximum storage usage. The gap is the versions that the server may delete."""
        versions = [version for entry in self.owned_entries(owner) for version in entry.versions]
        min_bytes = sum(len(version.content) for version in versions if version.is_promised)
        max_bytes = sum(len(version.content) for version in versions)
        return min_bytes, max_bytes

    def surely_fits(self, owner: str, size_bytes: int) -> bool:
        _, max_bytes = self.used_bytes(owner)
        return max_bytes + size_bytes <= self.quota_bytes(owner)

    # Access

    def is_open(self, grant: ModelGrant) -> bool:
        """Return whether a grant currently allows any access."""
        owner = self.accounts.get(grant.owner)
        if owner is None or not owner.is_active:
            return False
        if grant.is_for_member and grant.reader not in self.active_users():
            return False
        if grant.is_ended or grant.is_taken_down or grant.is_suspended or grant.ends_at_s <= self.now_s:
            return False
        return grant.way is GrantKind.SHARE or not owner.are_links_suspended

    def covered_files(self, grant: ModelGrant) -> list[Entry]:
        """Return the files at or below a grant's entry, or an empty list if that entry is deleted."""
        top = self.entries.get(grant.entry_id)
        if top is None or not self.is_live(top):
            return []
        return [entry for entry in self.subtree(top) if not entry.is_folder]

    def take_down(self, link: ModelGrant) -> None:
        """Record a takedown, which must block the reported content.

        It may also block the file's other versions, and the versions of any file that now has the same URL.
        """
        assert link.reported
        link.is_taken_down = True
        self.blocked.add((link.owner, link.reported.content))
        self.suspect.add(link.reported.content)
        self.suspect.update(content for _, file_id, content in self.given if file_id == link.reported.file_id)
        for file in (self.entries.get(link.reported.file_id), self.resolve_link_path(link, link.reported.names)):
            if file:
                self.suspect.update(version.content for version in file.versions)

    def relative_path(self, link: ModelGrant, file: Entry) -> tuple[str, ...]:
        """Return the path components from a link's entry to a file that the link covers."""
        depth = len(self.ancestry(self.entries[link.entry_id]))
        return tuple(ancestor.name for ancestor in reversed(self.ancestry(file)))[depth:]

    def resolve_link_path(self, link: ModelGrant, names: tuple[str, ...]) -> Entry | None:
        """Return the entry now at this path below a link, even if the link's folder is in the trash."""
        entry = self.entries.get(link.entry_id)
        for name in names:
            if entry:
                entry = self.child(link.owner, entry.entry_id, name)
        return entry

    def record_shared_content(self) -> None:
        """Record that the owners intend to share everything their grants currently cover."""
        for grant in self.grants:
            if not grant.is_ended and not grant.is_taken_down and grant.ends_at_s > self.now_s:
                self.given.update((grant.reader, file.entry_id, file.content) for file in self.covered_files(grant))

    def may_read(self, grant: ModelGrant, file: Entry, content: bytes) -> bool:
        """Return whether a grant that covers a file allows reading this version of it."""
        if not self.is_open(grant) or (grant.reader, file.entry_id, content) not in self.given:
            return False
        if grant.withholds(file) or (grant.way is not GrantKind.SHARE and (grant.owner, content) in self.blocked):
            return False
        return grant.is_for_member or content == file.content

    def was_shared(self, reader: str, file: Entry) -> bool:
        return any((reader, file.entry_id, version.content) in self.given for version in file.versions)

    def shares_covering(self, entry: Entry, member: str) -> list[ModelGrant]:
        """Return a member's shares of a live entry and its ancestors, including inactive shares."""
        shares = [grant for grant in self.grants if grant.reader == member]
        return [grant for grant in shares if self.is_live(entry) and self.is_within(entry, grant.entry_id)]

    # Time

    def deadlines_s(self) -> list[float]:
        """Return the times at which grants, offers, closed accounts, purchases and deleted entries expire."""
        return [
            *(grant.ends_at_s for grant in self.grants),
            *(offer.ends_at_s for offer in self.offers),
            *(account.erased_at_s for account in self.accounts.values()),
            *(purchase.ends_at_s for account in self.accounts.values() for purchase in account.purchases),
            *(entry.trashed_at_s + TRASH_S for entry in self.entries.values() if entry.trashed_at_s is not None),
            *(item.kept_at_s + KEPT_ITEM_S for item in self.kept),
        ]
