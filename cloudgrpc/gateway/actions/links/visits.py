"""Decide what a public link's visitors may do.

Visitors refer to files by their path within the link, never by ID, and act as a `VisitorPrincipal` whose root is the
linked entry.
"""

from __future__ import annotations

import hmac
import secrets
from contextlib import suppress
from dataclasses import dataclass
from typing import TYPE_CHECKING, cast

from cloudgrpc.common.system.fair_semaphore import ACCOUNT, visitor_queue_name
from cloudgrpc.core.accounts.anonymous_limits import build_guess_limits
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.files import paths
from cloudgrpc.core.files.link_policy import name_visitor_upload
from cloudgrpc.core.files.link_secrets import hash_token
from cloudgrpc.core.nodes.peers import CURRENT_PEER
from cloudgrpc.errors import (
    DatabaseUnavailable,
    LinkEnded,
    LinkFull,
    LinkLocked,
    LinkUsedUp,
    Missing,
    QuotaExceeded,
    TooManyItems,
)
from cloudgrpc.gateway.actions.page_tokens import read_token, write_token
from cloudgrpc.gateway.meta.files.descriptions import Folder
from cloudgrpc.gateway.meta.links import contents, reports, visitor_uploads, visits
from cloudgrpc.gateway.meta.links.visits import VisitorFingerprint
from cloudgrpc.gateway.meta.transfers.uploads import UploadRequest

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from cloudgrpc.core.files.link_downloads import DownloadPortion
    from cloudgrpc.core.files.link_secrets import LinkKey
    from cloudgrpc.core.transfers.checksums import DeclaredChecksums
    from cloudgrpc.gateway.actions.links.passwords import LinkPasswords
    from cloudgrpc.gateway.actions.transfers.upload_receiver import Read
    from cloudgrpc.gateway.actions.transfers.uploads import Uploads
    from cloudgrpc.gateway.meta.db import Database
    from cloudgrpc.gateway.meta.files.descriptions import File
    from cloudgrpc.gateway.meta.links.contents import LinkItem
    from cloudgrpc.gateway.meta.links.visits import OpenLink, VisitorPrincipal

UNLOCKED_DAYS = 7
REPORTS_PER_HOUR = 5
MAX_NOTE_CHARS = 800

# The length of the random part of a visitor's cookie, and also of its signature.
COOKIE_PART_CHARS = 32

# If a link limits downloads, a download's bytes are counted in about this many steps (fewer for a small download), each
# before it's sent. A crash or dropped connection then overcounts by one step.
COUNTING_STEPS = 64
MIN_STEP_BYTES = 1 << 20


@dataclass(frozen=True)
class LinkVisit:
    """An authorised request. `browser` is the visitor's cookie, or "" if they have none issued by this link."""

    link: OpenLink
    # The segments of the path within the link.
    names: list[str]
    entry: File | Folder
    browser: str

    @property
    def is_album(self) -> bool:
        return self.link.guest.is_of_album and not self.names

    @property
    def may_upload(self) -> bool:
        """Whether files can be uploaded here. An album accepts uploads, but the folders in it don't."""
        is_in_album = self.link.guest.is_of_album and bool(self.names)
        return self.link.terms.may_upload and isinstance(self.entry, Folder) and not is_in_album


@dataclass(frozen=True)
class VisitorFile:
    """A visitor's description of an uploaded file. `request_id` makes retries idempotent, and may be ""."""

    sender: str
    name: str
    size_bytes: int
    mime_type: str
    request_id: str = ""


class LinkVisits:
    def __init__(
        self, database: Database, key: LinkKey, passwords: LinkPasswords, uploads: Uploads, *, is_enabled: bool
    ) -> None:
        self._db = database
        self._key = key
        self._passwords = passwords
        self._uploads = uploads
        self._is_enabled = is_enabled

    async def find(self, token: str) -> OpenLink:
        """Return the link for a token, without checking its password. Raises: LinkEnded."""
        if not self._is_enabled:
            raise LinkEnded
        link_id, until_at = self._key.parse_review_token(token)
        link = await (
            self._db.quick_read(visits.find_for_review, link_id)
            if link_id
            else self._db.quick_read(visits.find, hash_token(token))
        )
        if link_id and link.asked_at > until_at:
            raise LinkEnded
        ACCOUNT.set(visitor_queue_name(link.guest.account_id))
        return link

    async def report(self, token: str, path: str, note: str) -> None:
        """Report a path within a link to the admins. No password is needed. Raises: LinkEnded, TooManyCalls."""
        line = " ".join("".join(char if char.isprintable() else " " for char in note[:MAX_NOTE_CHARS]).split())
        limits = build_guess_limits("reports", CURRENT_PEER.get(), REPORTS_PER_HOUR)
        await self._db.run(reports.add, hash_token(token), path, line, limits)

    async def choose_cover(self, visit: LinkVisit, items: list[LinkItem]) -> LinkItem | None:
        """Return the picture to use in link previews. See `contents.choose_cover`."""
        return await self._db.read(contents.choose_cover, visit.link.guest, items) if items else None

    async def filter_allowed(self, visit: LinkVisit, items: list[LinkItem]) -> list[LinkItem]:
        """Filter out the files that the link won't serve."""
        withheld = await self._db.read(contents.find_withheld, visit.link.guest, [item.entry for item in items])
        return [item for item in items if item.entry not in withheld]

    async def unlock(self, link: OpenLink, password: str) -> str:
        """Check a password and return the proof to pass to `enter`. Raises: LinkPasswordWrong, TooManyTries."""
        if link.terms.password_hash:
            await self._passwords.check(link.link_id, password, link.terms.password_hash)
        return self._make_proof(link, 0)

    async def enter(self, link: OpenLink, path: str, proof: str, browser: str) -> LinkVisit:
        """Check the visitor's access and look up the requested path. Raises: LinkLocked, Missing, InvalidField."""
        valid_proofs = (self._make_proof(link, age_days).encode() for age_days in range(UNLOCKED_DAYS + 1))
        if link.terms.password_hash and not any(
            hmac.compare_digest(proof.encode(), expected) for expected in valid_proofs
        ):
            raise LinkLocked
        names = paths.split_path(f"/{path}")
        if names and not link.terms.may_read:
            raise Missing(what=path)
        entry = await self._db.read(contents.resolve, link.guest, names)
        is_ours = hmac.compare_digest(browser.encode(), self._sign_cookie(link, browser[:COOKIE_PART_CHARS]).encode())
        return LinkVisit(link, names, entry, browser if is_ours else "")

    async def are_uploads_private(self, visit: LinkVisit) -> bool:
        return await self._db.read(visitor_uploads.are_uploads_private, visit.link.guest)

    async def list_album_page(self, visit: LinkVisit, page_token: str, limit: int) -> tuple[list[LinkItem], str]:
        """Return a page of album members and the next page's token ("" after the last). Raises: InvalidField."""
        (after,) = read_token(page_token, int) or (0,)
        items, last = await self._db.read(contents.list_album_page, visit.link.guest, after, limit)
        return items, write_token(last) if last else ""

    async def get_parent_name(self, visit: LinkVisit) -> str:
        """Return the name of the entry's parent folder, or the link's name for a top-level entry."""
        if len(visit.names) == 2 and visit.link.guest.is_of_album:
            return (await self._db.read(contents.resolve, visit.link.guest, visit.names[:1])).name
        return [visit.link.name, *visit.names][:-1][-1] if visit.names else ""

    async def find_neighbour(self, visit: LinkVisit, file: File, *, backwards: bool) -> str:
        """Return the last URL segment of the next or previous picture or video, or "" if there is none."""
        # A link to a single file doesn't expose the files next to it.
        if not visit.names:
            return ""
        return await self._db.read(contents.find_neighbour, visit.link.guest, visit.names, file, backwards=backwards)

    def issue_cookie(self, link: OpenLink) -> str:
        """Return the cookie for a new visitor."""
        return self._sign_cookie(link, secrets.token_hex(COOKIE_PART_CHARS // 2))

    async def count_visit(self, visit: LinkVisit) -> None:
        if not visit.link.guest.is_operator:
            # The count is only a statistic, so a full disk must not keep a visitor out.
            with suppress(DatabaseUnavailable):
                await self._db.run(visits.count_visit, visit.link.link_id, CURRENT_PEER.get().host)

    async def check_not_used_up(self, visit: LinkVisit) -> None:
        """Check that the link has downloads left, or that this browser already started one. Raises: LinkUsedUp."""
        link = visit.link
        if link.is_used_up and not await self._db.read(
            visits.has_recent_download, link.link_id, self._identify_downloader(visit)
        ):
            raise LinkUsedUp(most=link.terms.max_downloads)

    async def check_may_download(self, visit: LinkVisit, *, has_tag: bool) -> None:
        """Check that the link has downloads left, or that the visitor may resume one. Raises: LinkUsedUp.

        `has_tag` means that the request includes the file's ETag, which can only be known from an earlier download.
        """
        link = visit.link
        downloader = self._identify_downloader(visit, has_tag=has_tag)
        if link.is_used_up and not await self._db.read(visits.can_resume, link.link_id, downloader):
            raise LinkUsedUp(most=link.terms.max_downloads)

    async def begin_download(
        self, visit: LinkVisit, portion: DownloadPortion, *, has_tag: bool, is_preview: bool
    ) -> Callable[[int], Awaitable[None]]:
        """Count a download, and return a callback to call with each piece's length before sending it.

        Previews only count if downloads are limited. `has_tag` means that the request includes the file's ETag, so it
        may be resuming an earlier download.

        Both this method and the callback raise: LinkEnded, LinkUsedUp.
        """
        link = visit.link
        step = max(MIN_STEP_BYTES, portion.length // COUNTING_STEPS)
        limited_bytes = portion.length if link.terms.max_downloads else 0
        row_key = ""
        sent_bytes = 0
        counted_bytes = min(step, limited_bytes)
        if link.terms.max_downloads or not (is_preview or link.guest.is_operator):
            downloader = self._identify_downloader(visit, has_tag=has_tag)
            host = CURRENT_PEER.get().host
            try:
                row_key = await self._db.run(
                    visits.count_download, link.link_id, downloader, portion, host, counted_bytes
                )
            except DatabaseUnavailable:
                # Without a limit, the count is only a statistic, so a full disk must not stop the download.
                if link.terms.max_downloads:
                    raise

        async def check(piece_bytes: int) -> None:
            nonlocal sent_bytes, counted_bytes
            sent_bytes += piece_bytes
            if counted_bytes < min(sent_bytes, limited_bytes):
                more_bytes = min(max(sent_bytes, counted_bytes + step), limited_bytes) - counted_bytes
                await self._db.run(visits.count_sent, link.link_id, row_key, more_bytes, portion.size_bytes)
                counted_bytes += more_bytes

        return check

    async def check_may_upload(self, visit: LinkVisit) -> None:
        """Check that the visitor may upload here. Raises: LinkEnded, LinkUsedUp."""
        if not visit.may_upload:
            raise LinkEnded
        await self.check_not_used_up(visit)

    async def upload_file(
        self, visit: LinkVisit, file: VisitorFile, read: Read, stated: DeclaredChecksums | None = None
    ) -> None:
        """Store a visitor's file. Raises: LinkEnded, LinkFull, and see `Uploads.upload`."""
        await self.check_may_upload(visit)
        try:
            await self._uploads.upload(await self.build_upload_request(visit, file, stated), read)
        except (QuotaExceeded, TooManyItems) as error:
            raise LinkFull from error

    async def get_uploader(self, visit: LinkVisit) -> VisitorPrincipal:
        """Return the `VisitorPrincipal` that the visitor acts as when continuing an upload. Raises: LinkEnded,
        LinkUsedUp.
        """
        await self.check_may_upload(visit)
        return await self._db.read(visitor_uploads.get_uploader, visit.link.guest)

    async def build_upload_request(
        self, visit: LinkVisit, file: VisitorFile, stated: DeclaredChecksums | None
    ) -> UploadRequest:
        """Build the upload request for a visitor's file, as the link's guest and with a name from
        `name_visitor_upload`.
        """
        link = visit.link
        visitor = visit.link.guest
        name = name_visitor_upload(file.sender, file.name)
        if visit.is_album:
            visitor = await self._db.run(visitor_uploads.prepare_album_uploader, visitor, self._uploads.limits)
        # Identify a visitor who has no cookie by more than their IP address, because many people may share one and
        # choose the same `request_id`.
        sender = [visit.browser] if visit.browser else [CURRENT_PEER.get().host, file.sender, file.name]
        return UploadRequest(
            principal=visitor,
            parent_id=visitor.root_id if visit.is_album else cast("Folder", visit.entry).folder_id,
            name=name,
            size_bytes=file.size_bytes,
            mime_type=file.mime_type,
            # Signed, so that it can't refer to an upload by the owner or another visitor.
            request_id=file.request_id and self._key.sign("upload", link.link_id, *sender, file.request_id),
            link_id=link.link_id,
            stated_checksums=stated,
        )

    def _make_proof(self, link: OpenLink, age_days: int) -> str:
        day = link.asked_at // DAY_US - age_days
        return self._key.sign("unlocked", link.link_id, link.terms.password_hash, str(day))

    def _sign_cookie(self, link: OpenLink, browser_id: str) -> str:
        return browser_id + self._key.sign("visitor", link.link_id, browser_id)[:COOKIE_PART_CHARS]

    def _identify_downloader(self, visit: LinkVisit, *, has_tag: bool = False) -> VisitorFingerprint:
        content = visit.entry.folder_id if isinstance(visit.entry, Folder) else visit.entry.version_id
        identity = ("browser", visit.browser) if visit.browser else ("address", CURRENT_PEER.get().host)
        return VisitorFingerprint(
            visit.browser and self._key.sign(*identity), self._key.sign(*identity, content), content, has_tag
        )
