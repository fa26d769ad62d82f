"""Decide how a revocation made after a backup affects a link or share restored from that backup.

The restored files are older than the revocation. For example, an owner may have moved a file out of a folder before
removing the password from the folder's link. So the later terms are never simply copied: the stricter value of each
term wins.
"""

from __future__ import annotations

from dataclasses import replace
from enum import StrEnum
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from cloudgrpc.core.files.link_policy import LinkOptions


class RevocationKind(StrEnum):
    """What a revocation applies to. Summaries list the kinds in this order."""

    TAKEDOWN = "takedown"
    ACCOUNT = "account"
    LINK = "link"
    LINKED_FILE = "linked_file"
    SHARE = "share"
    SHARED_FILE = "shared_file"
    FOLDER_OFFER = "folder_offer"
    BLOCK_LIST = "block_list"
    ALBUM_MEMBER = "album_member"
    ACCESS_KEY = "access_key"
    FORWARDER = "forwarder"
    PASSKEY = "passkey"
    OIDC_LINK = "oidc_link"
    SESSION = "session"
    CERTIFICATE = "certificate"
    INVITATION = "invitation"
    # An email address that an account has given up. It revokes the address's invitation and shares.
    ADDRESS = "address"


# The kinds that summaries count together with a similar one. `ReviewRestoredAccessResponse` lists the names they use.
COUNTED_AS = {
    RevocationKind.ADDRESS: RevocationKind.ACCOUNT,
    RevocationKind.FOLDER_OFFER: RevocationKind.SHARE,
    RevocationKind.FORWARDER: RevocationKind.ACCESS_KEY,
    RevocationKind.OIDC_LINK: RevocationKind.PASSKEY,
}

# Summaries count a stricter sign-up rule under this name, alongside the kinds of revocation.
SIGN_UP_RULE = "sign_up_rule"

# And under this name, the items that were moved back to a team's Managers only folder.
MANAGERS_ONLY = "managers_only"

# The permissions that each value of `LinkOptions.access` grants.
RIGHTS = {
    "read": {"download"},
    "drop": {"upload"},
    "upload": {"download", "upload"},
    "join_read": {"join"},
    "join_write": {"join", "write"},
}


def intersect_link_options(restored: LinkOptions, later: LinkOptions) -> LinkOptions | None:
    """Return link terms that allow only what both sets of terms allow, or None if they have no overlap.

    `restored` is from the backup, and `later` is what the owner chose afterwards. A later password replaces the
    restored one, but if the password was removed later, the restored one is kept. If the result is None, the caller
    deletes the link.
    """
    common_rights = RIGHTS[restored.access] & RIGHTS[later.access]
    if not common_rights:
        return None

    # A download limit of 0 means unlimited.
    download_limits = [options.max_downloads for options in (restored, later) if options.max_downloads]
    return replace(
        restored,
        access=next(access for access, rights in RIGHTS.items() if rights == common_rights),
        password_hash=later.password_hash or restored.password_hash,
        max_downloads=min(download_limits, default=0),
        max_upload_bytes=min(restored.max_upload_bytes, later.max_upload_bytes),
        until_at=earlier_expiry(restored.until_at, later.until_at),
        hide_position=restored.hide_position or later.hide_position,
    )


def stricter_permission(restored: str, later: str) -> str:
    return "read" if "read" in {restored, later} else "write"


def earlier_expiry(restored_at: int | None, later_at: int | None) -> int | None:
    """Return the earlier of two expiry times. None means never."""
    return min((at for at in (restored_at, later_at) if at is not None), default=None)
