"""Correct stored moments that a wrong clock wrote.

A moment may lie no further ahead than its own rule allows. docs/running/time.md lists every column.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

from peewee import SQL, Select, fn

from cloudgrpc.core.accounts import otp
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.webdav.locks import LONGEST_S
from cloudgrpc.meta.files.share_names import RESERVED_US
from cloudgrpc.meta.key_models import AccessKey
from cloudgrpc.meta.link_models import Link, LinkDownload, Notice
from cloudgrpc.meta.models import (
    DATABASE,
    Account,
    AdminKey,
    Backup,
    Chunk,
    Cluster,
    Entry,
    Invite,
    Lease,
    MailedCode,
    Node,
    OtpChallenge,
    Proof,
    Session,
    Share,
    ShareName,
    Stray,
    Upload,
)
from cloudgrpc.meta.payment_models import Payment
from cloudgrpc.meta.prepared import Prepared, blank
from cloudgrpc.meta.webdav_models import DavLock

SLACK_US = 5_000_000  # other transactions store moments while this one runs


@dataclass(frozen=True)
class Spans:
    """The longest time for which the gateway grants or postpones each thing."""

    lease_us: int
    look_us: int  # until Campay is asked about a payment again
    invite_us: int
    session_us: int
    lasting_session_us: int
    upload_us: int
    resumable_upload_us: int
    closed_account_us: int


@dataclass(frozen=True, eq=False)
class Limit:
    """How far ahead a column may lie in some rows. A later moment becomes this limit, or the present if `ends`."""

    column: Any
    span_us: int = 0
    rows: Any = True
    ends: bool = False

    def beyond(self, latest: Any) -> Any:
        return (self.column > latest + self.span_us) & self.rows

    def enforce(self, now: int) -> None:
        value = now if self.ends else now + self.span_us
        self.column.model.update({self.column: value}).where(self.beyond(now + SLACK_US)).execute()


class Moments:
    """Corrects stored moments. Call its methods inside a transaction."""

    def __init__(self, spans: Spans) -> None:
        self._waits = _waits(spans)
        self._lifetimes = _lifetimes(spans)
        self._closing = Limit(Account.closes_at, spans.closed_account_us)
        # This runs every round and hardly ever finds anything, so it is one query.
        self._exceeded = Prepared(lambda: _exceeded([*self._waits, *self._lifetimes]))

    def limit(self, now: int, *, is_confirmed: bool) -> None:
        """Bring back the moments that lie too far ahead.

        Lifetimes need a confirmed time. A clock that runs behind would shorten them all.
        """
        limits = [*self._waits, *(self._lifetimes if is_confirmed else [])]
        for limit, is_exceeded in zip(limits, self._exceeded.one(latest=now + SLACK_US), strict=False):
            if is_exceeded:
                limit.enforce(now)

    def limit_promised(self, now: int) -> None:
        """Bring back the dates that people were told. Only a clock that was ahead justifies that, no new setting."""
        self._closing.enforce(now)
        for table in (Share, Link, AccessKey):
            early = table.created_at > now + SLACK_US
            table.update(until_at=table.until_at - table.created_at + now, created_at=now).where(early).execute()

    def postpone(self, first_at: int, last_at: int, by_us: int) -> None:
        """Move lifetimes that began while the clock ran behind. They would otherwise be over when it is corrected."""
        for limit in (*self._lifetimes, self._closing):
            column = limit.column
            began_then = column.between(first_at + limit.span_us, last_at + limit.span_us) & limit.rows
            column.model.update({column: column + by_us}).where(began_then).execute()


def _waits(spans: Spans) -> list[Limit]:
    """Return the limits of moments whose early end loses nothing."""
    return [
        Limit(Lease.until_at, spans.lease_us, ends=True),
        Limit(Payment.look_at, spans.look_us, ends=True),
        Limit(Node.last_heartbeat_at),
        Limit(Node.offline_since_at),
        Limit(Node.inventory_at),
        Limit(Node.scrub_began_at),
        Limit(Cluster.repair_asked_at),
        Limit(MailedCode.sent_at),
        Limit(Notice.due_at, DAY_US, ends=True),
        Limit(LinkDownload.began_at),
        Limit(DavLock.until_at, LONGEST_S * 1_000_000),
        Limit(OtpChallenge.expires_at, otp.VALID_US),
        Limit(Proof.expires_at, otp.PROOF_VALID_US),
        Limit(Proof.peer_expires_at, otp.PEER_PROOF_VALID_US),
        Limit(Invite.expires_at, spans.invite_us),
    ]


def _lifetimes(spans: Spans) -> list[Limit]:
    """Return the limits of moments whose early end loses data, or that are records as well."""
    uploads = Upload.state.in_(("open", "committed", "abandoned"))  # all of them, but by the index
    return [
        Limit(Entry.trashed_at),
        Limit(ShareName.check_at, RESERVED_US),
        Limit(Chunk.unreferenced_at),
        Limit(Stray.first_seen_at),
        Limit(Backup.began_at),
        Limit(Backup.made_at),
        Limit(Cluster.restored_at),
        Limit(Node.registered_at),
        Limit(Node.scrubbed_at),
        Limit(AdminKey.last_used_at),
        Limit(Payment.created_at, rows=Payment.look_at.is_null(False)),
        Limit(Session.expires_at, spans.session_us, Session.renewal_us == 0),
        Limit(Session.expires_at, spans.lasting_session_us, Session.renewal_us > 0),
        Limit(Upload.lease_until_at, spans.upload_us, uploads & ~Upload.is_resumable),
        Limit(Upload.lease_until_at, spans.resumable_upload_us, uploads & Upload.is_resumable),
    ]


def _exceeded(limits: list[Limit]) -> Any:
    latest = blank("latest").cast("BIGINT")
    found = [fn.EXISTS(limit.column.model.select(SQL("1")).where(limit.beyond(latest))) for limit in limits]
    return Select(columns=found).bind(DATABASE)
