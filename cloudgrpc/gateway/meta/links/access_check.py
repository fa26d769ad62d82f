"""Decide whether a visitor may download a file. This is the single policy enforcement point for all protocols.

A visitor is anyone the owner hasn't shared with by name. Visitors can get access in three ways:

    a public link           the visitor is a `VisitorPrincipal`
    a streaming URL         for a media player, or presigned for S3; its holder is a `PlayerPrincipal`
    an invitation link      the member is signed in and has a share with a `link_id`

Visitors can't download content that was taken down, or anything from an account whose links are suspended. Their
downloads count against the daily allowance of a `TrafficPayer`. None of this applies to the owner or to people the
owner has shared with by name.

The caller has already checked that the person has access to the file. For a guest, `visits.find` has checked the link's
state. The link's route counts entire responses, including pages and archives, so this module returns no payer for a
guest.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.errors import ContentTakenDown, InvitationStopped, LinksSuspended
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.db import now, rows
from cloudgrpc.gateway.meta.files import tree
from cloudgrpc.gateway.meta.files.models import Entry, Version
from cloudgrpc.gateway.meta.links import takedowns, traffic
from cloudgrpc.gateway.meta.links.models import Report
from cloudgrpc.gateway.meta.links.visits import VisitorPrincipal
from cloudgrpc.gateway.meta.sharing.models import Share, is_unexpired

if TYPE_CHECKING:
    from collections.abc import Sequence

    from peewee import ModelSelect

    from cloudgrpc.core.accounts.access_keys import KeyScope
    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from cloudgrpc.gateway.meta.files.descriptions import File
    from cloudgrpc.gateway.meta.files.tree import AccessibleEntry, Principal
    from cloudgrpc.gateway.meta.links.traffic import TrafficPayer


@dataclass(frozen=True)
class PlayerPrincipal:
    """The holder of a streaming URL, as a `Principal`. They have the same access as the key that requested the URL."""

    account_id: str
    email: str
    root_id: str
    key: KeyScope | None

    @classmethod
    def from_caller(cls, issuer: Caller) -> PlayerPrincipal:
        return cls(issuer.account_id, issuer.email, issuer.root_id, issuer.key)


@dataclass(frozen=True)
class TrafficCharge:
    """The size of a copy that leaves its owner's drive, and the account it counts against."""

    payer: TrafficPayer
    size_bytes: int


@dataclass(frozen=True)
class _HeldShare:
    account_id: str
    link_id: str


def is_owner(principal: Principal, file: File) -> bool:
    """Return whether the person owns the file. This needs no query, so most downloads skip the database here."""
    return principal.account_id == file.owner_id and not is_visitor(principal)


def is_visitor(principal: Principal) -> bool:
    """Return whether the person came through a public link or a streaming URL, rather than signing in."""
    return isinstance(principal, VisitorPrincipal | PlayerPrincipal)


def authorise(principal: Principal, file: File) -> TrafficPayer | None:
    """Check that the person may download a file. Return the payer, or None if the bytes aren't counted here.

    Raises: ContentTakenDown, LinksSuspended, InvitationStopped.
    """
    admitted = authorise_all(principal, [file])
    if not admitted:
        raise ContentTakenDown(name=file.name)
    return admitted[file.file_id]


def authorise_all(principal: Principal, files: Sequence[File]) -> dict[str, TrafficPayer | None]:
    """Return payers by file ID, omitting taken-down files. Raises: LinksSuspended, InvitationStopped.

    A payer is the account whose daily allowance the bytes count against. It is None for the owner, for someone the
    owner has shared with by name, and for a public link's visitor, whose bytes are counted by the link's route. For a
    player, the payer is the inviting owner if there is one, and otherwise the account that issued the streaming URL.
    """
    traffic_payers: dict[str, TrafficPayer | None] = {file.file_id: None for file in files}
    is_member = is_invited(principal)
    for file in files:
        if is_member:
            traffic_payers[file.file_id] = _get_invitation_payer(principal, file.file_id)
        if isinstance(principal, PlayerPrincipal):
            publisher = _get_streaming_payer(principal, file)
            traffic_payers[file.file_id] = traffic_payers[file.file_id] or publisher

    # An admin who is reviewing a link needs to see what was taken down.
    is_guest = isinstance(principal, VisitorPrincipal) and not principal.is_operator
    public_files = [file for file in files if is_guest or traffic_payers[file.file_id]]
    for file in takedowns.find_blocked(public_files):
        traffic_payers.pop(file.file_id, None)
    return traffic_payers


def authorise_versions(principal: Principal, entry_id: str, version_ids: Sequence[str]) -> list[str]:
    """Return the versions that `authorise` would let a signed-in user download, without a query for each.

    Their files must have the same shares with the user as `entry_id`: see `list_shared_entry_ids`.
    """
    try:
        payer = _get_invitation_payer(principal, entry_id)
    except InvitationStopped:
        return []
    blocked_ids = takedowns.find_blocked_versions(Entry.get_by_id(entry_id).account_id, version_ids) if payer else ()
    return [version_id for version_id in version_ids if version_id not in blocked_ids]


def list_shared_entry_ids(principal: Principal) -> set[str]:
    """Return the entries with a share for the person. Anything else has the same shares as its folder."""
    return {entry_id for (entry_id,) in rows(Share.select(Share.entry).where(Share.email == principal.email))}


def get_archive_payers(principal: Principal, entry_ids: Sequence[str]) -> list[TrafficPayer]:
    """Return the payers for these entries before their archive download starts. Raises: InvitationStopped."""
    if not is_invited(principal):
        return []
    traffic_payers = (_get_invitation_payer(principal, entry_id) for entry_id in entry_ids)
    return [payer for payer in traffic_payers if payer]


def check_copy(principal: Principal, source: AccessibleEntry) -> None:
    """Check that the person may copy a file or folder. Raises: InvitationStopped, ContentTakenDown."""
    if not source.is_own and _get_invitation_payer(principal, source.entry_id):
        takedowns.check_below(source.owner_id, [source.entry_id])


def get_copy_charge(principal: Principal, entry_id: str, target_folder_id: str) -> TrafficCharge | None:
    """Return the charge for copying into a folder, or None if it's free. Raises: Missing, InvitationStopped."""
    if not is_invited(principal):
        return None
    source = tree.resolve_entry(principal, entry_id)
    return get_transfer_charge(principal, source, tree.resolve_folder(principal, target_folder_id).owner_id)


def get_transfer_charge(principal: Principal, source: AccessibleEntry, target_owner_id: str) -> TrafficCharge | None:
    """Return the charge for copying into an account's drive, or None if it's free. Raises: InvitationStopped.

    Copying into another drive counts as a download, because the member could then download the copy without being
    metered.
    """
    if source.is_own or source.owner_id == target_owner_id:
        return None
    payer = _get_invitation_payer(principal, source.entry_id)
    if payer is None:
        return None
    if source.is_folder:
        return TrafficCharge(payer, Entry.get_by_id(source.entry_id).total_bytes)
    return TrafficCharge(payer, Version.get_by_id(source.version_id).size_bytes)


def is_invited(principal: Principal) -> bool:
    """Return whether the person has joined any folder through an invitation link."""
    return not isinstance(principal, VisitorPrincipal) and _has_joined_by_link(principal.email)


def _get_invitation_payer(principal: Principal, entry_id: str) -> TrafficPayer | None:
    """Return the entry's owner as the payer if the person only has access through invitation links.

    The bytes count against that owner's daily allowance. Return None if the entry isn't shared with the person, or is
    shared with them by name. One invitation that is neither suspended nor taken down is enough for access.

    Raises: InvitationStopped.
    """
    path_ids = [path_id for path_id, _ in tree.get_path_entries(entry_id)]
    shares = _list_current_shares(principal.email, now(), path_ids) if path_ids else []
    if not shares or not all(share.link_id for share in shares):
        return None
    for share in shares:
        if not _are_links_suspended(share.account_id) and not _is_taken_down(share.link_id):
            return traffic.get_payer(share.account_id, share.link_id)
    raise InvitationStopped


def _get_streaming_payer(player: PlayerPrincipal, file: File) -> TrafficPayer:
    """Return the account that issued the streaming URL. Raises: LinksSuspended."""
    if any(_are_links_suspended(account_id) for account_id in {player.account_id, file.owner_id}):
        raise LinksSuspended
    return traffic.get_payer(player.account_id, link_id="")


@prepared.exists
def _has_joined_by_link(email: str) -> ModelSelect[Share]:
    return Share.select(Share.share_id).where(Share.email == email, Share.link_id != "")


@prepared.rows(_HeldShare)
def _list_current_shares(email: str, moment: int, entry_ids: Sequence[str]) -> ModelSelect[Share]:
    is_active = ~Share.is_suspended & is_unexpired(Share.until_at, moment)
    query = Share.select(Share.account, Share.link_id)
    return query.where(Share.entry.in_(entry_ids), Share.email == email, is_active)


@prepared.exists
def _are_links_suspended(account_id: str) -> ModelSelect[Account]:
    return Account.select(Account.account_id).where(Account.account_id == account_id, Account.are_links_suspended)


@prepared.exists
def _is_taken_down(link_id: str) -> ModelSelect[Report]:
    """Return whether an admin has taken a link down.

    This checks the report rather than the link, because the owner can delete the link, while the shares that it granted
    outlive it.
    """
    return Report.select(Report.link_id).where(Report.link_id == link_id, Report.is_taken_down)
