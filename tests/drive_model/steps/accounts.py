"""Steps that disable, close and erase accounts."""

from __future__ import annotations

from typing import TYPE_CHECKING

from drive_model.history import step
from drive_model.model import CLOSED_ACCOUNT_S, NEVER

if TYPE_CHECKING:
    from drive_model.history import History


@step(0.05, focused=1.5)
def disable(history: History) -> None:
    account = history.model.accounts[history.pick(history.model.active())]
    history.say(f"the operator disables {account.name}")
    history.drive.operate("SetUserDisabled", user=account.email, disabled=True, reason="Unpaid")
    account.is_disabled = True
    history.check()


@step(4, focused=4)
def enable(history: History) -> None:
    account = history.pick([one for one in history.model.accounts.values() if one.is_disabled])
    history.say(f"the operator enables {account.name}")
    history.drive.operate("SetUserDisabled", user=account.email, disabled=False)
    account.is_disabled = False
    history.users[account.name] = history.drive.sign_in(account.email)
    history.check()


@step(0.05, focused=1.5)
def close(history: History) -> None:
    account = history.model.accounts[history.pick(history.model.active())]
    history.say(f"{account.name} closes the account")
    history.call(account.name, "CloseAccount", verification_token=history.drive.prove(account.email))
    account.erased_at_s = history.drive.now_s + CLOSED_ACCOUNT_S
    history.check()


@step(2, focused=2)
def reopen(history: History) -> None:
    account = history.pick([one for one in history.model.accounts.values() if one.erased_at_s != NEVER])
    history.say(f"{account.name} reopens the account")
    history.users[account.name] = history.drive.sign_in(account.email)
    history.call(account.name, "ReopenAccount")
    account.erased_at_s = NEVER
    history.check()


@step(0.03, focused=1)
def erase(history: History) -> None:
    account = history.pick(list(history.model.accounts.values()))
    history.say(f"the operator erases {account.name}, and a newcomer enrols")
    history.drive.operate("RemoveUser", user=account.email, confirmation=account.email)
    history.model.erase(account.name)
    history.enrol_newcomers()
    history.check()
