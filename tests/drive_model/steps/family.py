"""Steps for a home server: the admin hands out sign-in links, sells nothing, and lets quotas track disk space."""

from __future__ import annotations

from contextlib import suppress
from dataclasses import dataclass
from datetime import datetime
from typing import TYPE_CHECKING

from grpc import StatusCode

from drive_model.drive import LIFETIME_TIER, NODE_IDS
from drive_model.history import ModelStep, StepNotApplicable, step
from drive_model.invariants import require
from drive_model.steps import files, sharing, trash
from drive_model.steps.payments import PAYING_PHONE

if TYPE_CHECKING:
    from drive_model.history import ModelHistory

GIB = 1 << 30
EVERYDAY_STEPS = [
    one for topic in (files, sharing, trash) for one in vars(topic).values() if isinstance(one, ModelStep)
]
EVERYDAY_STEP_COUNT = 8

# A link isn't required to work this close to its expiry, because waiting for a rate limit advances the clock.
EXPIRY_MARGIN_S = 900


@dataclass
class ModelSignInLink:
    name: str
    email: str
    code: str
    expires_at_s: float
    # The owner's session when the link was created. Disabling the account or recovering the server invalidates both the
    # session and the link.
    session: str
    is_spent: bool = False


@step(0.3, focused=5)
def make_sign_in_link(history: ModelHistory) -> None:
    account = history.model.accounts[history.pick(history.model.active_users())]
    history.say(f"the operator makes a sign-in link for {account.name}")
    response = history.drive.call_as_admin("MakeSignInLink", email=account.email)
    links = history.memory.setdefault("sign-in links", [])
    for earlier in links:
        if earlier.name == account.name:
            earlier.is_spent = True
    expires_at_s = datetime.fromisoformat(response.expires_at).timestamp()
    links.append(
        ModelSignInLink(account.name, account.email, response.code, expires_at_s, history.users[account.name].token)
    )
    history.check()


@step(0.3, focused=10)
def use_sign_in_link(history: ModelHistory) -> None:
    link = history.pick(
        [candidate for candidate in history.memory.get("sign-in links", []) if _is_surely_valid(history, candidate)]
    )
    other = history.model.accounts[history.pick_other_user(link.name)]
    history.say(f"{other.name} tries the sign-in link of {link.name}, who then uses it")
    require(_is_rejected(history, other.email, link), 2, "a sign-in link opened another account")
    history.users[link.name] = history.drive.sign_in_by_link(link.email, link.code)
    link.is_spent = True
    history.check()


@step(0.3, focused=4)
def use_invalid_sign_in_link(history: ModelHistory) -> None:
    """Check that a used, replaced or expired sign-in link is rejected, even after a recovery."""
    link = history.pick(
        [candidate for candidate in history.memory.get("sign-in links", []) if _is_surely_invalid(history, candidate)]
    )
    history.say(f"somebody tries an ended sign-in link of {link.name}")
    require(_is_rejected(history, link.email, link), 2, "an ended sign-in link opened an account")
    history.check()


def _is_surely_valid(history: ModelHistory, link: ModelSignInLink) -> bool:
    is_undisturbed = link.name in history.model.active_users() and history.users[link.name].token == link.session
    return is_undisturbed and not link.is_spent and history.drive.now_s < link.expires_at_s - EXPIRY_MARGIN_S


def _is_surely_invalid(history: ModelHistory, link: ModelSignInLink) -> bool:
    account = history.model.accounts.get(link.name)
    return account is None or account.is_disabled or link.is_spent or history.drive.now_s > link.expires_at_s + 1


def _is_rejected(history: ModelHistory, email: str, link: ModelSignInLink) -> bool:
    user = history.attempt(lambda: history.drive.sign_in_by_link(email, link.code), StatusCode.FAILED_PRECONDITION)
    return user is None


@step(0.05, focused=3)
def pause_sales(history: ModelHistory) -> None:
    """Turn off sales, and check that no one can buy storage but everyone keeps what they've bought."""
    customer = history.pick(history.model.active_users())
    history.say(f"the drive stops selling, and {customer} tries to buy")
    history.drive.call_as_admin("SetSite", settings={"sells": False}, change=["sells"])
    require(not history.call(customer, "GetStorageTiers").tiers, 3, "a drive that sells nothing offers storage")
    history.drive.wait_for_payment_limit()
    user = history.users[customer]
    payment = history.attempt(lambda: user.buy(PAYING_PHONE, LIFETIME_TIER["tier_id"]), StatusCode.FAILED_PRECONDITION)
    require(payment is None, 3, "a drive that sells nothing began a payment")
    history.check(is_full=True)
    _run_everyday_steps(history)
    history.say("the drive sells again")
    history.drive.call_as_admin("SetSite", reset=["sells"])
    history.check()


@step(0, focused=8)
def use_shared_space(history: ModelHistory) -> None:
    """Check that a relative's quota tracks node capacity, while quotas set by the admin stay unchanged."""
    drive = history.drive
    history.skip_unless("has shared its space" not in history.memory)
    history.memory["has shared its space"] = True
    drive.restart_gateway(site_sells="false", drive_shared_space="true", drive_new_account_mb=0)
    email = f"relative.{history.seed}@example.org"
    drive.call_as_admin("MakeSignInLink", email=email)
    for box_bytes in (GIB // 4, GIB // 2):
        history.say(f"the drive sells nothing, and shares three boxes of {box_bytes} bytes")
        _set_node_limits(history, box_bytes)
        drive.cluster.run_round("shared quotas")
        quota_bytes = drive.call_as_admin("GetUserDetails", user_id=email).user.storage_allocated
        require(quota_bytes == len(NODE_IDS) * box_bytes // 2, 3, f"a quota of {quota_bytes} did not follow the boxes")
        history.check(is_full=True)
        _run_everyday_steps(history)
    history.say("the relative leaves, and the drive sells again")
    drive.call_as_admin("RemoveUser", user=email, confirmation=email, permanent=True)
    _set_node_limits(history, limit_bytes=0)
    drive.restart_gateway()
    history.check(is_full=True)


def _set_node_limits(history: ModelHistory, limit_bytes: int) -> None:
    for box in NODE_IDS:
        history.drive.call_as_admin("ChangeNode", node_id=box, limit_bytes=limit_bytes)


def _run_everyday_steps(history: ModelHistory) -> None:
    weights = [everyday_step.weight for everyday_step in EVERYDAY_STEPS]
    for chosen in history.dice.choices(EVERYDAY_STEPS, weights, k=EVERYDAY_STEP_COUNT):
        with suppress(StepNotApplicable):
            chosen.take(history)
