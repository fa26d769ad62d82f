"""After a restore, keep out the people whom an admin has since kept out.

The sign-up rule only becomes stricter, as links and shares do. A suspended account that is newer than the backup is
recreated, because its owner could otherwise sign up again.
"""

from __future__ import annotations

import json
from typing import TYPE_CHECKING

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.accounts.sign_up_rules import RULE_FIELDS, choose_stricter_rule, read_rule
from cloudgrpc.core.backups.revocations import RevocationKind
from cloudgrpc.gateway.meta.accounts import site
from cloudgrpc.gateway.meta.accounts.models import Account, Session, SignUpChange, SiteSetting
from cloudgrpc.gateway.meta.backups import money_replay, revocations
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.events import events
from cloudgrpc.gateway.meta.payments.models import Plan, StorageGrant

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.backups.journal import JournalRecords

# The journal's tables that this module reads.
TABLES = (Account, Plan, StorageGrant, SiteSetting, SignUpChange)


def tighten_rule(records: JournalRecords, *, unseen_after_at: int = 0) -> bool:
    """Apply the restrictions in the file's sign-up rule, and return whether the rule changed.

    A rule that an admin chose later stays, unless they hadn't seen the file's (see `revocation_replay.replay`).
    Of two undated rules, the stricter one wins.
    """
    ours = SignUpChange.get_or_none()
    theirs = next(iter(records.rows[SignUpChange].values()), None)
    our_at = ours.changed_at if ours else 0
    their_at = theirs["changed_at"] if theirs else 0
    is_unseen = 0 < unseen_after_at < their_at
    if their_at < our_at and not is_unseen:
        return False
    if theirs and their_at > our_at:
        site.store_sign_up_change(their_at, theirs["configured_rule"])

    configured = json.loads(theirs["configured_rule"]) if theirs else {}
    their_rows = records.rows[SiteSetting]
    their_overrides = {name: json.loads(their_rows[name]["value"]) for name in RULE_FIELDS if name in their_rows}
    restored = read_rule(configured | site.get_overrides())
    stricter = choose_stricter_rule(restored, read_rule(configured | their_overrides))
    changed = {
        name: getattr(stricter, name) for name in RULE_FIELDS if getattr(stricter, name) != getattr(restored, name)
    }
    for name, value in changed.items():
        site.store(name, value)
    if changed:
        events.record(kinds.SiteChanged(settings=changed), by="")
    return bool(changed)


def keep_suspension(account_id: str, records: JournalRecords) -> bool:
    """Suspend the owner of an account that only the file has, if the file does. Return whether anything changed.

    Call this after the other accounts have got their later addresses, one of which may have freed this account's.
    """
    later = records.rows[Account].get(account_id)
    if later is None or not later["root_id"]:
        return False
    if later["disabled_at"] is None and not later["are_links_suspended"]:
        return False
    if Account.get_or_none(Account.account_id == account_id):
        return False
    successor = Account.get_or_none(Account.email == later["email"])
    if successor is None:
        money_replay.recreate_account(account_id, records)
        return True

    # The owner signed up again before the file was found. An account that the file knows is someone else's.
    if successor.account_id in records.rows[Account] or successor.disabled_at is not None:
        return False
    is_successor = Account.account_id == successor.account_id
    if later["are_links_suspended"]:
        Account.update(are_links_suspended=True).where(is_successor).execute()
    if later["disabled_at"] is not None:
        Account.update(disabled_at=now(), disabled_reason=later["disabled_reason"]).where(is_successor).execute()
        Session.delete().where(Session.account == successor.account_id).execute()
    revocations.record(RevocationKind.ACCOUNT, successor.account_id)
    return True
