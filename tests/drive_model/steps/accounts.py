"""Steps that disable, close, remove and erase accounts."""

from __future__ import annotations

from typing import TYPE_CHECKING

from drive_model.history import step
from drive_model.model import CLOSED_ACCOUNT_S, NEVER, GrantKind

if TYPE_CHECKING:
    from drive_model.history import ModelHistory
    from drive_model.model import ModelAccount


@step(0.05, focused=1.5)
def disable(history: ModelHistory) -> None:
    disable_account(history, history.model.accounts[history.pick(history.model.active_users())])


def disable_account(history: ModelHistory, account: ModelAccount) -> None:
    history.say(f"the operator disables {account.name}")
    history.drive.call_as_admin("SetUserDisabled", user=account.email, disabled=True, reason="Unpaid")
    account.is_disabled = True
    history.check()


@step(4, focused=4)
def enable(history: ModelHistory) -> None:
    account = history.pick([candidate for candidate in history.model.accounts.values() if candidate.is_disabled])
    _enable_account(history, account)


def _enable_account(history: ModelHistory, account: ModelAccount) -> None:
    history.say(f"the operator enables {account.name}")
    history.drive.call_as_admin("SetUserDisabled", user=account.email, disabled=False)
    account.is_disabled = False
    for grant in history.model.grants:
        if grant.owner == account.name and grant.way is GrantKind.LINK:
            grant.is_suspended = True
    history.users[account.name] = history.drive.sign_in(account.email)
    history.check()


@step(0.03, focused=1)
def remove_and_undo(history: ModelHistory) -> None:
    account = history.model.accounts[history.pick(history.model.active_users())]
    history.say(f"the operator removes {account.name} by mistake")
    history.drive.call_as_admin("RemoveUser", user=account.email, confirmation=account.email)
    account.is_disabled = True
    history.check()
    _enable_account(history, account)


@step(0.05, focused=1.5)
def close(history: ModelHistory) -> None:
    account = history.model.accounts[history.pick(history.model.active_users())]
    history.say(f"{account.name} closes the account")
    history.call(account.name, "CloseAccount", verification_token=history.drive.verify_email(account.email))
    account.erased_at_s = history.drive.now_s + CLOSED_ACCOUNT_S
    history.check()


@step(2, focused=2)
def reopen(history: ModelHistory) -> None:
    account = history.pick(
        [candidate for candidate in history.model.accounts.values() if candidate.erased_at_s != NEVER]
    )
    history.say(f"{account.name} reopens the account")
    history.users[account.name] = history.drive.sign_in(account.email)
    history.call(account.name, "ReopenAccount")
    account.erased_at_s = NEVER
    history.check()


@step(0.03, focused=1)
def erase(history: ModelHistory) -> None:
    erase_account(history, history.pick(list(history.model.accounts.values())))


def erase_account(history: ModelHistory, account: ModelAccount) -> None:
    history.say(f"the operator erases {account.name}, and a newcomer enrols")
    history.drive.call_as_admin("RemoveUser", user=account.email, confirmation=account.email, permanent=True)
    history.model.erase(account.name)
    history.enrol_missing_users()
    history.check()
