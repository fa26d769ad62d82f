"""Store accounts, sign-in codes, proofs that an address was verified, and sessions.

Callers pass only keyed digests of codes and tokens, never the codes and tokens themselves.
"""

from __future__ import annotations

from dataclasses import dataclass, field, fields
from typing import TYPE_CHECKING, Any

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.accounts import otp, parties
from cloudgrpc.core.accounts.clients import IMPORT_CLIENT, is_shell
from cloudgrpc.core.accounts.otp import SentCode, Verdict
from cloudgrpc.core.accounts.rate_limit import in_seconds
from cloudgrpc.core.accounts.site import DEFAULTS, SiteSettings
from cloudgrpc.errors import (
    AccountDisabled,
    AccountUnknown,
    AlreadyEnrolled,
    ProofMissing,
    SessionEnded,
    SignInLinkWrong,
    TooManyCodes,
    TooManyTries,
)
from cloudgrpc.meta import prepared
from cloudgrpc.meta.accounts import invitations, mailboxes, overcommit, pairing, rate_limits
from cloudgrpc.meta.accounts.mail_budget import Grant
from cloudgrpc.meta.accounts.models import Account, OperatorLink, OtpChallenge, Proof, Session, UsedChallenge
from cloudgrpc.meta.clock.confirmed import confirmed_now
from cloudgrpc.meta.database import revocations
from cloudgrpc.meta.db import locked, now
from cloudgrpc.meta.events import events
from cloudgrpc.meta.files.models import Entry
from cloudgrpc.meta.models import new_id
from cloudgrpc.meta.prepared import insert_row, update_row

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from cloudgrpc.core.accounts.access_keys import KeyScope
    from cloudgrpc.core.accounts.rate_limit import RateLimit
    from cloudgrpc.core.nodes.peers import Visitor
    from cloudgrpc.meta.accounts.overcommit import OvercommitPolicy


@dataclass(frozen=True)
class Caller:
    """The signed-in person who makes a call, with the account and the session. Times are microseconds since 1970."""

    account_id: str
    email: str
    full_name: str
    root_id: str
    created_at: int
    session_id: str
    # This is None for an access key without an end.
    session_expires_at: int | None
    # The files of a closed account are deleted at this time. It is None if the account is open.
    closes_at: int | None
    # The session was checked at this time.
    read_at: int = field(default=0, compare=False)
    # With an access key, `root_id` is the key's folder, and `session_id` is "".
    key: KeyScope | None = None
    # The same as `session_id` if the shell or the library has opened the session, and otherwise "".
    shell_id: str = ""
    # The session was opened by an admin, for `admin import`.
    is_import: bool = False


@dataclass(frozen=True)
class AccountRow:
    """What decides whether the owner of a session or an access key may call, and who they are."""

    account_id: str
    email: str
    full_name: str
    root_id: str
    created_at: int
    closes_at: int | None
    disabled_at: int | None
    disabled_reason: str


@dataclass(frozen=True)
class _SessionRow(AccountRow):
    session_id: str
    expires_at: int
    client: str


ACCOUNT_COLUMNS = [getattr(Account, column.name) for column in fields(AccountRow)]


@prepared.row(OtpChallenge)
def _code(email: str) -> Any:
    return locked(OtpChallenge.select().where(OtpChallenge.email == email))


@prepared.change
def _store_code(*, email: str, digest: str, expires_at: int, attempts: int, seed: str, link_digest: str) -> Any:
    values = {
        "digest": digest,
        "expires_at": expires_at,
        "attempts": attempts,
        "seed": seed,
        "link_digest": link_digest,
    }
    return OtpChallenge.insert(email=email, **values).on_conflict(conflict_target=[OtpChallenge.email], update=values)


@prepared.change
def _forget_code(email: str) -> Any:
    return OtpChallenge.delete().where(OtpChallenge.email == email)


@prepared.row(_SessionRow)
def _session_by_digest(digest: str, moment: int) -> Any:
    return _callers(moment).where(Session.digest == digest)


@prepared.row(_SessionRow)
def _session_by_id(session_id: str, moment: int) -> Any:
    return _callers(moment).where(Session.session_id == session_id)


@dataclass(frozen=True)
class NewSession:
    """The values for a new session. `digest` is the keyed digest of its token, and `visitor` is the client."""

    digest: str
    valid_us: int
    visitor: Visitor
    # Each use lets the session last for another `valid_us`.
    is_renewed: bool = False


@dataclass(frozen=True)
class Remembered:
    """Whether a mail may be sent, and the seed of the code that it must hold."""

    grant: Grant
    seed: str


def remember_code(
    email: str,
    digest: str,
    rules: Sequence[RateLimit],
    visitor: Visitor,
    spend: Callable[[], Grant] | None = None,
    *,
    seed: str = "",
    link_digest: str = "",
) -> Remembered:
    """Store a new sign-in code for an e-mail address, or prolong the one that is still valid.

    So there is never more than one code to guess, and asking again gives no further attempts.

    `rules` are the rate limits for requesting codes. Raises: TooManyCodes if one of them is exceeded.

    `spend` takes the mail from a budget. Raises: MailBudgetSpent.
    `digest` and `link_digest` are those of the new code and of the mail's link. Both derive from the random `seed`. If
    an earlier code is still valid, its seed is returned instead, so that the caller mails that code again.
    """
    wait = rate_limits.take(rules)
    if wait:
        raise TooManyCodes(seconds=in_seconds(wait))
    grant = spend() if spend else Grant.MAIL
    if grant is Grant.NO_MAIL:
        # A code that is not mailed must match nothing. Only a guess could match it, and no limit on mails counts
        # guesses.
        digest = "unsent"
        seed = ""
        link_digest = ""
    moment = now()
    # Devices that have verified the address before have a code of their own, which strangers cannot spoil.
    subject = parties.subject(email, visitor)
    sent = _sent_code(subject)
    valid = sent if sent and sent.is_valid(moment) else None
    if valid and valid.seed:
        seed = valid.seed
        update_row(OtpChallenge.email, subject, expires_at=moment + otp.VALID_US)
    else:
        _store_code(
            email=subject,
            digest=digest,
            expires_at=moment + otp.VALID_US,
            attempts=valid.attempts if valid else 0,
            seed=seed,
            link_digest=link_digest,
        )
    events.record(kinds.CodeMade(email=email), visitor=visitor)
    return Remembered(grant, seed)


def resend_limit(subject: str) -> str:
    """Return the name of the rate limit that keeps two codes to one address apart."""
    return f"code {subject}"


def wait_with_valid_code(subject: str, rule: RateLimit) -> int:
    """Return the microseconds for which `rule` delays another code, or 0 if the last one can no longer be used."""
    is_valid = (OtpChallenge.expires_at > now()) & (OtpChallenge.attempts < otp.MAX_ATTEMPTS)
    return (
        rate_limits.wait([rule])
        if OtpChallenge.select().where((OtpChallenge.email == subject) & is_valid).exists()
        else 0
    )


def forget_code(email: str, digest: str, rule: str, visitor: Visitor) -> None:
    """Delete the code with this digest, which could not be delivered. A code from an earlier mail stays.

    Reset the rate limit `rule`, so that a new mail can be requested.
    """
    subject = parties.subject(email, visitor)
    OtpChallenge.delete().where(OtpChallenge.email == subject, OtpChallenge.digest == digest).execute()
    rate_limits.give_back(rule)
    events.record(kinds.CodeUndelivered(email=email), visitor=visitor)


def judge_code(
    email: str, digest: str, proof_digest: str, rules: Sequence[RateLimit], visitor: Visitor
) -> tuple[Verdict, int]:
    """Check a typed code, record the attempt, and return the verdict with the number of attempts left.

    A correct code is deleted. A proof that the address was verified is stored under `proof_digest`. A wrong code raises
    no exception, because that would roll back the record of the attempt.

    Raises: TooManyTries if a rate limit in `rules` is exceeded.
    """
    wait = rate_limits.take(rules)
    if wait:
        raise TooManyTries(seconds=in_seconds(wait))
    moment = now()
    # Devices that have verified the address before have a code of their own. For other callers, the subject is the
    # plain address.
    subject = parties.subject(email, visitor)
    sent = _sent_code(subject)
    verdict = otp.check_code(sent, digest, moment)
    # The code may have been requested on another device.
    if subject != email and (sent is None or verdict is Verdict.WRONG):
        other = _sent_code(email)
        if sent is None or otp.check_code(other, digest, moment) is Verdict.OK:
            subject = email
            sent = other
            verdict = otp.check_code(other, digest, moment)
    if sent and verdict is Verdict.WRONG:
        OtpChallenge.update(attempts=OtpChallenge.attempts + 1).where(OtpChallenge.email == subject).execute()
        left = otp.MAX_ATTEMPTS - sent.attempts - 1
        events.record(kinds.CodeWrong(email=email, left=left), visitor=visitor)
        return verdict, left
    if verdict is Verdict.OK:
        _accept(email, subject, proof_digest, visitor)
    return verdict, 0


def use_link(email: str, link_digest: str, proof_digest: str, visitor: Visitor) -> str:
    """Exchange a mail's link for a proof, as `judge_code` does with its code. Return the subject that it was kept for.

    A link cannot be guessed, so it has no limit on attempts, and the wrong codes of a stranger do not spoil it.

    Raises: SignInLinkWrong.
    """
    moment = now()
    # Both subjects are tried, because the link may be opened in any browser.
    for subject in (parties.on_known_devices(email), email):
        row = _code(subject)
        if row and row.link_digest == link_digest and moment < row.expires_at:
            _accept(email, subject, proof_digest, visitor)
            return subject
    raise SignInLinkWrong(email=email)


def _accept(email: str, subject: str, proof_digest: str, visitor: Visitor) -> None:
    """Replace a code and its link by the proof that the address was verified.

    `subject` is the key of the code, from `parties.subject`.
    """
    _forget_code(subject)
    # The owner may need the next code at once, for a second device.
    rate_limits.give_back(resend_limit(subject))
    add_proof(email, proof_digest, visitor)
    events.record(kinds.CodeVerified(email=email), visitor=visitor)


def add_proof(email: str, proof_digest: str, visitor: Visitor) -> None:
    """Store the proof that the visitor owns an address. For a short time, its connection may use it without a token."""
    moment = now()
    insert_row(
        Proof,
        digest=proof_digest,
        email=email,
        expires_at=moment + otp.PROOF_VALID_US,
        peer=visitor.connection,
        peer_expires_at=moment + otp.PEER_PROOF_VALID_US,
    )


def end_operator_link(account_id: str) -> None:
    """End the account's unused sign-in link, if an operator has made one."""
    OperatorLink.delete().where(OperatorLink.account == account_id).execute()


def _sent_code(subject: str) -> SentCode | None:
    row = _code(subject)
    return SentCode(row.digest, row.expires_at, row.attempts, row.seed) if row else None


def enroll(
    email: str,
    full_name: str,
    proof: str,
    session: NewSession,
    policy: OvercommitPolicy,
    *,
    site: SiteSettings = DEFAULTS,
) -> Caller:
    """Create an account with its root folder and first session.

    `proof` is the digest of the verification token. If it is "", the call must come from the connection on which the
    address was verified. `site`: the settings of the configuration.

    Raises: ProofMissing, AccountDisabled, AlreadyEnrolled, NotInvited, PoolPromised.
    """
    use_proof(email, proof, session.visitor)
    overcommit.lock_quotas()
    existing = _account(email)
    if existing is not None:
        check_enabled(*existing)
        raise AlreadyEnrolled(email=email)
    invitations.check_admitted(email, site)
    account = create(
        email, full_name, overcommit.free_storage(email, policy), follows_disks=overcommit.follows_disks(policy)
    )
    events.record(kinds.Enrolled(email=email), account_id=account.account_id, visitor=session.visitor)
    return open_session(account, session)


def create(
    email: str, full_name: str, quota_bytes: int, account_id: str = "", *, follows_disks: bool = False
) -> Account:
    """Create an account with its root folder, and use up its invitation."""
    invitations.discard(email)
    moment = now()
    account_id = account_id or new_id()
    root_id = new_id()
    account: Account = Account.create(
        account_id=account_id,
        email=email,
        full_name=full_name,
        quota_bytes=quota_bytes,
        follows_disks=follows_disks,
        root_id=root_id,
        created_at=moment,
    )
    insert_row(
        Entry,
        entry_id=root_id,
        account=account_id,
        kind="folder",
        name="",
        name_key="",
        created_at=moment,
        modified_at=moment,
    )
    # A mailbox gets free storage only once, under whichever of its addresses. This records that it has had it.
    if quota_bytes:
        mailboxes.record(email, account_id)
    return account


def log_in(email: str, proof: str, session: NewSession, site: SiteSettings = DEFAULTS) -> Caller:
    """Open a session for an existing account. `proof` and `site` have the same meaning as in `enroll`.

    Raises: ProofMissing, AccountDisabled; without an account AccountUnknown, or NotInvited if none can be created.
    """
    # Locked, or a session could begin just after a change of the address has ended all sessions.
    account = locked(Account.select().where(Account.email == email)).first()
    is_paired = account is not None and pairing.use_token(account.account_id, proof)
    if not is_paired:
        use_proof(email, proof, session.visitor)
    if account is None:
        # If the address could not enroll either, NotInvited says so instead of AccountUnknown.
        invitations.check_admitted(email, site)
        raise AccountUnknown(email=email)
    return open_session(account, session)


def change_name(caller: Caller, full_name: str, visitor: Visitor) -> None:
    Account.update(full_name=full_name).where(Account.account_id == caller.account_id).execute()
    events.record(kinds.Renamed(email=caller.email), account_id=caller.account_id, visitor=visitor)


def find_caller(digest: str) -> Caller:
    """Return the caller whose session token has this digest.

    Raises: AccountDisabled, or SessionEnded if there is no such session or it has expired.
    """
    moment = now()
    row = _session_by_digest(digest, moment)
    if row is None:
        if _of_disabled_account(digest):
            raise SessionEnded.told(SessionEnded.DISABLED, {"is_disabled": True})
        raise SessionEnded
    return _caller(row, moment)


def find_caller_again(caller: Caller) -> Caller:
    """Check a session again during a long call. Raises: as `find_caller`."""
    moment = now()
    row = _session_by_id(caller.session_id, moment)
    if row is None:
        if account := Account.get_or_none(Account.account_id == caller.account_id):
            check_enabled(account.disabled_at, account.disabled_reason)
        raise SessionEnded
    return _caller(row, moment)


def _caller(row: _SessionRow, moment: int) -> Caller:
    check_enabled(row.disabled_at, row.disabled_reason)
    return Caller(
        account_id=row.account_id,
        email=row.email,
        full_name=row.full_name,
        root_id=row.root_id,
        created_at=row.created_at,
        session_id=row.session_id,
        session_expires_at=row.expires_at,
        # The files of a closed account are deleted at this time.
        closes_at=row.closes_at,
        # Callers use this as the time of the call, without asking the database again.
        read_at=moment,
        # A session of the command-line shell or the library counts as a device, so that mass changes are traced to it.
        shell_id=row.session_id if is_shell(row.client) else "",
        is_import=row.client == IMPORT_CLIENT,
    )


@prepared.exists
def _of_disabled_account(digest: str) -> Any:
    query = Session.select(Session.digest).join(Account)
    return query.where(Session.digest == digest, Account.disabled_at.is_null(False))


def _callers(moment: int) -> Any:
    query = Session.select(*ACCOUNT_COLUMNS, Session.session_id, Session.expires_at, Session.client)
    return query.join(Account).where(Session.expires_at > moment)


def check_enabled(disabled_at: int | None, reason: str) -> None:
    """Check that an account is enabled, by its columns `disabled_at` and `disabled_reason`. Raises: AccountDisabled."""
    if disabled_at is not None:
        raise AccountDisabled(why=f": {reason}" if reason else "")


def sweep() -> None:
    """Delete expired codes, proofs, challenges, sessions and revocations, and rate limits that delay no call."""
    # This is 0 while the clock is in doubt, so that a wrong clock deletes no code and no session.
    moment = confirmed_now()
    _sweep_codes(moment)
    _sweep_proofs(moment)
    _sweep_challenges(moment)
    # The query skips the sessions that `account_admin.disable` has left as tombstones, whose `expires_at` is 0.
    for digest, account_id, email in _expired_sessions(moment):
        Session.delete().where(Session.digest == digest).execute()
        events.record(kinds.SessionExpired(email=email), account_id=account_id, by="")
    rate_limits.sweep()
    revocations.sweep()


def open_session(account: Account, session: NewSession) -> Caller:
    """Store a new session for an account whose owner has been authenticated, and return its caller.

    Raises: AccountDisabled.
    """
    update_row(Account.account_id, account.account_id, last_login_at=now())
    caller = store_session(account, session)
    events.record(kinds.SignedIn(email=account.email), account_id=account.account_id, visitor=session.visitor)
    return caller


def store_session(account: Account, session: NewSession) -> Caller:
    """Store a session, and return its caller. Raises: AccountDisabled, which rolls the transaction back."""
    moment = now()
    insert_row(
        Session,
        digest=session.digest,
        session_id=new_id(),
        account=account.account_id,
        created_at=moment,
        last_used_at=moment,
        expires_at=moment + session.valid_us,
        renewal_us=session.valid_us if session.is_renewed else 0,
        peer=session.visitor.host,
        client=session.visitor.client,
    )
    return find_caller(session.digest)


def use_proof(email: str, proof: str, visitor: Visitor) -> None:
    """Delete the proof that the caller controls the address, so that it is used only once.

    Clients of the original protocol have no verification token, and `proof` is "". For one minute, the connection on
    which they verified the address is accepted instead.

    Raises: ProofMissing.
    """
    moment = now()
    by_token = (Proof.digest == proof) & (Proof.expires_at > moment)
    by_peer = (Proof.peer == visitor.connection) & (Proof.peer != "") & (Proof.peer_expires_at > moment)
    used = Proof.delete().where((Proof.email == email) & (by_token if proof else by_peer)).execute()
    if not used:
        raise ProofMissing(email=email)


@prepared.row(tuple[int | None, str])
def _account(email: str) -> Any:
    return Account.select(Account.disabled_at, Account.disabled_reason).where(Account.email == email)


@prepared.change
def _sweep_codes(moment: int) -> Any:
    return OtpChallenge.delete().where(OtpChallenge.expires_at < moment)


@prepared.change
def _sweep_challenges(moment: int) -> Any:
    return UsedChallenge.delete().where(UsedChallenge.expires_at < moment)


@prepared.change
def _sweep_proofs(moment: int) -> Any:
    return Proof.delete().where(Proof.expires_at < moment)


@prepared.rows(tuple[str, str, str])
def _expired_sessions(moment: int) -> Any:
    query = Session.select(Session.digest, Account.account_id, Account.email)
    return locked(query.join(Account).where(Session.expires_at < moment, Session.expires_at > 0))
