"""Read everything stored about a user as rows for a data export."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from cloudgrpc.core.photos import dates
from cloudgrpc.core.units import format_rfc3339
from cloudgrpc.gateway.meta.accounts import access_keys, oidc_links, passkeys, terms
from cloudgrpc.gateway.meta.accounts.models import Account, Session
from cloudgrpc.gateway.meta.encryption import sealing
from cloudgrpc.gateway.meta.events import history
from cloudgrpc.gateway.meta.files import authors, favourites
from cloudgrpc.gateway.meta.files.ancestry import Ancestry
from cloudgrpc.gateway.meta.files.digests import get_trusted_digest
from cloudgrpc.gateway.meta.files.models import Entry, Version
from cloudgrpc.gateway.meta.files.tree import Principal, split_batches
from cloudgrpc.gateway.meta.links import links
from cloudgrpc.gateway.meta.links.models import Album, AlbumMember
from cloudgrpc.gateway.meta.payments import payment_lists
from cloudgrpc.gateway.meta.photos import on_this_day
from cloudgrpc.gateway.meta.photos.models import Media, StoredCaption
from cloudgrpc.gateway.meta.sharing import sharing
from cloudgrpc.gateway.meta.transfers.models import Original

Row = dict[str, Any]

# A pagination cursor: the position that a page starts after, or None for the first page.
Cursor = Any

# A page's rows and the cursor for the next page, which is None if there are no more pages.
Page = tuple[list[Row], Cursor]

Section = Callable[[Principal, Cursor, int], Page]


def read_profile(account_id: str) -> Row:
    """Return the account with its accepted terms, sessions, passkeys, linked identity and access keys."""
    account = Account.get_by_id(account_id)
    sessions = Session.select().where(Session.account == account_id).order_by(Session.created_at)
    oidc_link = oidc_links.find(account_id)
    return {
        "account": {
            "id": account_id,
            "email": account.email,
            "full_name": account.full_name,
            "quota_bytes": account.quota_bytes,
            "used_bytes": account.used_bytes,
            "auto_free": account.auto_free,
            "language": account.language,
            "time_zone": account.time_zone,
            "wants_sms": account.wants_sms,
            "shows_on_this_day": account.shows_on_this_day,
            "hides_screenshots": account.hides_screenshots,
            "hidden_days": [day.isoformat() for day in on_this_day.get_preferences(account_id).hidden_days],
            "created_at": format_rfc3339(account.created_at),
            "last_login_at": format_rfc3339(account.last_login_at),
            "closes_at": format_rfc3339(account.closes_at),
        },
        "accepted_terms": terms.list_accepted(account_id),
        "sessions": [
            {
                "id": session.session_id,
                "created_at": format_rfc3339(session.created_at),
                "last_used_at": format_rfc3339(session.last_used_at),
                "expires_at": format_rfc3339(session.expires_at),
                "from": session.peer,
                "client": session.client,
            }
            for session in sessions
        ],
        "passkeys": [
            {
                "id": passkey.passkey_id,
                "host": passkey.host,
                "client": passkey.client,
                "created_at": format_rfc3339(passkey.created_at),
                "last_used_at": format_rfc3339(passkey.last_used_at),
            }
            for passkey in passkeys.list_all(account_id)
        ],
        "oidc_link": oidc_link
        and {
            "issuer": oidc_link.issuer,
            "subject": oidc_link.subject,
            "email": oidc_link.email,
            "created_at": format_rfc3339(oidc_link.created_at),
            "last_used_at": format_rfc3339(oidc_link.last_used_at),
        },
        "access_keys": [
            {
                "id": key.key_id,
                "name": key.name,
                "folder": key.folder,
                "read_only": key.is_read_only,
                "for_backups": key.is_for_backups,
                "for_device": key.is_for_device,
                "created_at": format_rfc3339(key.created_at),
                "until": format_rfc3339(key.until_at),
                "last_used_at": format_rfc3339(key.last_used_at),
                "from": key.peer,
                "client": key.client,
            }
            for key in access_keys.list_all(account_id)
        ],
    }


def list_entries(principal: Principal, after: Cursor, limit: int) -> Page:
    """Return all folders and files ordered by ID, including those in the trash.

    An entry with no parent is either the root folder or was itself moved to the trash. Only the latter has
    `trashed_at`.
    """
    query = Entry.select().where((Entry.account == principal.account_id) & (Entry.entry_id > (after or "")))
    page = list(query.order_by(Entry.entry_id).limit(limit))
    ancestry = Ancestry()
    ancestry.load(entry.entry_id for entry in page)
    exported = [
        {
            "id": entry.entry_id,
            "parent_id": entry.parent_id,
            "kind": entry.kind,
            "name": entry.name,
            "version_id": entry.version_id,
            "created_at": format_rfc3339(entry.created_at),
            "modified_at": format_rfc3339(entry.modified_at),
            "modified_ns": entry.modified_ns,
            "mode": entry.mode,
            "is_hidden": entry.is_hidden,
            "trashed_at": format_rfc3339(entry.trashed_at),
            "trashed_from_id": entry.trashed_from_id,
            "trashed_from": entry.trashed_path,
        }
        for entry in page
        if not ancestry.is_purged(entry.entry_id)
    ]
    return exported, page[-1].entry_id if page else None


def list_versions(principal: Principal, after: Cursor, limit: int) -> Page:
    """Return the versions of all files, ordered by file ID and version number."""
    query = Version.select(Version, Entry).join(Entry).where(Entry.account == principal.account_id)
    if after:
        file_id, number = after
        # The first condition is redundant, but the database can't use an index without it.
        query = query.where((Entry.entry_id >= file_id) & ((Entry.entry_id > file_id) | (Version.number > number)))
    page = list(query.order_by(Entry.entry_id, Version.number).limit(limit))
    # Rows for permanently deleted files remain for a while, so filter them out by their ancestry.
    ancestry = Ancestry()
    ancestry.load({version.entry_id for version in page})
    owners_key = sealing.get_wrapped_key(principal.account_id)
    photos = {photo.version_id: photo for photo in _find_photos([version.version_id for version in page])}
    exported = [
        {
            "id": version.version_id,
            "file_id": version.entry_id,
            "number": version.number,
            "size_bytes": version.size_bytes,
            "mime_type": version.mime_type,
            # The checksum is "" if it's only a client's claim that this user shouldn't rely on.
            "checksum": get_trusted_digest(version, owners_key, principal),
            "created_at": format_rfc3339(version.created_at),
            "made_by": authors.get_visible_email(version.made_by, principal),
            "modified_ns": version.modified_ns,
            "creation_s": version.creation_s,
            "mode": version.mode,
            "link_target": version.link_target,
            **_build_photo_date_fields(photos.get(version.version_id)),
        }
        for version in page
        if not ancestry.is_purged(version.entry_id)
    ]
    return exported, (page[-1].entry_id, page[-1].number) if page else None


def _find_photos(version_ids: list[str]) -> list[Media]:
    photos = Media.select().where(Media.kind != "pdf")
    return [photo for batch in split_batches(version_ids) for photo in photos.where(Media.version.in_(batch))]


def _build_photo_date_fields(photo: Media | None) -> Row:
    """Return when a photo was taken, in local time, and whether its owner corrected the date."""
    if photo is None:
        return {}
    return {"taken_at": dates.format_iso(photo.taken_at), "is_date_corrected": photo.dated_by == "owner"}


def list_originals(principal: Principal, after: Cursor, limit: int) -> Page:
    """Return the records kept about backed-up photos, including deleted ones.

    An original's `mark` is a keyed digest that a device uses to recognise its file. Here it's only used for pagination.
    """
    query = Original.select().where(Original.account == principal.account_id, Original.mark > (after or ""))
    page = list(query.order_by(Original.mark).limit(limit))
    return [
        {
            "size_bytes": original.size_bytes,
            "version_id": original.version_id,
            "created_at": format_rfc3339(original.created_at),
        }
        for original in page
    ], page[-1].mark if page else None


def list_shares(principal: Principal, after: Cursor, limit: int) -> Page:
    """Return what the user has shared with others, newest first."""
    # An empty entry ID selects the shares of all entries.
    page, cursor = sharing.list_owned(principal, "", after, limit)
    return [
        {
            "id": share.share_id,
            "entry_id": share.entry_id,
            "path": share.path,
            "email": share.email,
            "permission": share.terms.permission,
            "created_at": format_rfc3339(share.created_at),
            "until": format_rfc3339(share.terms.until_at),
        }
        for share in page
    ], cursor


def list_shared_with_me(principal: Principal, after: Cursor, limit: int) -> Page:
    """Return what others have shared with the user, newest first."""
    page, cursor = sharing.list_received(principal, after, limit)
    return [
        {
            "id": share.share_id,
            "entry_id": share.entry_id,
            "name": share.name,
            "owner": share.owner_email,
            "permission": share.terms.permission,
            "created_at": format_rfc3339(share.created_at),
            "until": format_rfc3339(share.terms.until_at),
        }
        for share in page
    ], cursor


def list_favourites(principal: Principal, after: Cursor, limit: int) -> Page:
    """Return the favourites that the user can access, ordered by ID."""
    page, cursor = favourites.list_accessible(principal, after or "", limit)
    return [{"entry_id": favourite.entry_id, "path": favourite.seen_path} for favourite in page], cursor or None


def list_captions(principal: Principal, after: Cursor, limit: int) -> Page:
    """Return the captions of the user's photos and the names of the people in them, ordered by file ID."""
    is_next = (StoredCaption.account_id == principal.account_id) & (StoredCaption.entry > (after or ""))
    page = list(StoredCaption.select().where(is_next).order_by(StoredCaption.entry).limit(limit))
    ancestry = Ancestry()
    ancestry.load(caption.entry_id for caption in page)
    exported = [
        {"file_id": caption.entry_id, "text": caption.text, "people": caption.people.splitlines()}
        for caption in page
        if not ancestry.is_purged(caption.entry_id)
    ]
    return exported, page[-1].entry_id if page else None


def list_albums(principal: Principal, after: Cursor, _limit: int) -> Page:
    """Return the user's next album or selection with its member IDs, of which there may be thousands."""
    is_next = (Album.account == principal.account_id) & (Album.album_id > (after or ""))
    album = Album.select().where(is_next).order_by(Album.album_id).first()
    if album is None:
        return [], None
    members = AlbumMember.select().where(AlbumMember.album == album.album_id).order_by(AlbumMember.number)
    return [
        {
            "id": album.album_id,
            "name": album.name,
            "is_selection": album.is_selection,
            "created_at": format_rfc3339(album.created_at),
            "entry_ids": [member.entry_id for member in members],
        }
    ], album.album_id


def list_public_links(principal: Principal, after: Cursor, limit: int) -> Page:
    """Return the user's public links, newest first, without the URLs that would give access to the files."""
    page, cursor = links.list_own(principal, "", after, limit)
    return [
        {
            "id": link.link_id,
            "entry_id": link.entry_id,
            "album_id": link.album_id,
            "path": link.path,
            "state": link.state,
            "access": link.terms.access,
            "label": link.terms.label,
            "has_password": bool(link.terms.password_hash),
            "max_downloads": link.terms.max_downloads,
            "max_upload_bytes": link.terms.max_upload_bytes,
            "notify": link.terms.notify,
            "hide_position": link.terms.hide_position,
            "created_at": format_rfc3339(link.created_at),
            "until": format_rfc3339(link.terms.until_at),
            "last_used_at": format_rfc3339(link.last_used_at),
            "visits": link.visits,
            "downloads": link.downloads,
            "uploads": link.uploads,
            "uploaded_bytes": link.uploaded_bytes,
            "sent_bytes": link.sent_bytes,
        }
        for link in page
    ], cursor


def list_payments(principal: Principal, after: Cursor, limit: int) -> Page:
    """Return the user's payments, newest first."""
    page, cursor = payment_lists.get_page(
        payment_lists.PaymentListFilter(account_id=principal.account_id), after, limit
    )
    return [
        {
            "id": payment.payment_id,
            "tier": payment.tier_name,
            "storage_bytes": payment.storage_bytes,
            "price_xaf": payment.price_xaf,
            "amount_xaf": payment.amount_xaf,
            "price": payment.price_xaf,
            "amount": payment.amount_xaf,
            "currency": payment.currency,
            "mode": payment.mode,
            "provider": payment.provider,
            "phone": payment.phone,
            "status": payment.state,
            "reference": payment.reference,
            "transaction_id": payment.operator_reference,
            "payer": payment.payer,
            "created_at": format_rfc3339(payment.created_at),
            "completed_at": format_rfc3339(payment.completed_at),
            "refunded_at": format_rfc3339(payment.refunded_at),
            "days": payment.days,
            "quantity": payment.quantity,
            "valid_from": format_rfc3339(payment.from_at),
            "valid_until": format_rfc3339(payment.until_at),
            "receipt_number": payment.receipt_number,
            "is_gift": payment.is_gift,
            "seller": payment.seller,
        }
        for payment in page
    ], cursor


def events(principal: Principal, after: Cursor, limit: int) -> Page:
    """Return the events that the user is allowed to see, newest first."""
    page, cursor = history.list_events(principal, after or history.MAX_EVENT_ID, limit)
    return [
        {
            "id": event.event_id,
            "at": format_rfc3339(event.at),
            "kind": event.kind,
            "message": event.message,
            "details": event.details,
            "by": event.by_email,
        }
        for event in page
    ], cursor


SECTIONS: dict[str, Section] = {
    "entries": list_entries,
    "versions": list_versions,
    "originals": list_originals,
    "shares": list_shares,
    "shared_with_me": list_shared_with_me,
    "favourites": list_favourites,
    "captions": list_captions,
    "albums": list_albums,
    "links": list_public_links,
    "payments": list_payments,
    "events": events,
}
