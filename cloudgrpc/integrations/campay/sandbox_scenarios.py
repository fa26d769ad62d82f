"""Define what the sandbox does for each test phone number. The sandbox prints this table when it starts."""

from __future__ import annotations

from dataclasses import dataclass
from enum import StrEnum

# Prefixes of the test numbers. Two more digits follow.
MTN_NUMBERS = "2376700000"

ORANGE_NUMBERS = "2376900000"
SUCCESSFUL = "SUCCESSFUL"
FAILED = "FAILED"
PENDING = "PENDING"


class Reply(StrEnum):
    """How the sandbox responds to /collect/."""

    TOLD = "told"
    # The response arrives after the client's timeout.
    LATE = "late"
    # HTTP 500.
    ERROR = "error"
    # The connection is dropped without a response.
    CUT = "cut"
    # Campay's error code ER301.
    REFUSED = "refused"
    # HTTP 400 without an error code.
    THROTTLED = "throttled"


@dataclass(frozen=True)
class Step:
    """A change in a transaction's status.

    `after_s`: seconds since the transaction was created. `rings`: how many times the webhook is called after the
    change.
    """

    after_s: float
    status: str
    rings: int


@dataclass(frozen=True)
class Scenario:
    """The sandbox's behaviour for a test phone number.

    `is_made`: whether a transaction is created. `extra_xaf`: how much the transaction exceeds the requested amount by.
    """

    words: str
    steps: tuple[Step, ...] = ()
    reply: Reply = Reply.TOLD
    is_made: bool = True
    extra_xaf: int = 0


AT_ONCE = Scenario("succeeds immediately", (Step(0, SUCCESSFUL, 1),))
ANY_OTHER = Scenario("pending for 5 s, then succeeds", (Step(5, SUCCESSFUL, 1),))

# Keyed by the last two digits of the test number.
PLAYS: dict[int, Scenario] = {
    **dict.fromkeys(range(1, 11), AT_ONCE),
    11: Scenario("fails after 2 s: declined on the phone", (Step(2, FAILED, 1),)),
    12: Scenario("stays pending forever"),
    13: Scenario("succeeds late, after 20 s", (Step(20, SUCCESSFUL, 1),)),
    14: Scenario("succeeds immediately; the webhook is called twice", (Step(0, SUCCESSFUL, 2),)),
    15: Scenario("succeeds after 3 s; the webhook is never called", (Step(3, SUCCESSFUL, 0),)),
    16: Scenario(
        "/collect/ responds after your timeout; succeeds 1 s later, without a webhook",
        (Step(1, SUCCESSFUL, 0),),
        Reply.LATE,
    ),
    17: Scenario("/collect/ returns 500; no transaction is created", reply=Reply.ERROR, is_made=False),
    18: Scenario(
        "/collect/ returns 500, but the payment succeeds after 1 s, without a webhook",
        (Step(1, SUCCESSFUL, 0),),
        Reply.ERROR,
    ),
    19: Scenario("fails after 2 s, then succeeds after 20 s", (Step(2, FAILED, 1), Step(20, SUCCESSFUL, 1))),
    20: Scenario("rejected: insufficient balance (ER301)", reply=Reply.REFUSED, is_made=False),
    21: Scenario("succeeds immediately, but for 1 XAF more than requested", (Step(0, SUCCESSFUL, 1),), extra_xaf=1),
    22: Scenario(
        "/collect/ disconnects without responding; succeeds after 1 s, with a webhook",
        (Step(1, SUCCESSFUL, 1),),
        Reply.CUT,
    ),
    23: Scenario("rejected: too many requests for this number", reply=Reply.THROTTLED, is_made=False),
}


def play_of(phone: str) -> Scenario:
    """Return the scenario for a phone number, given as 237 followed by nine digits."""
    head = phone[:-2]
    tail = phone[-2:]
    return PLAYS.get(int(tail), ANY_OTHER) if head in (MTN_NUMBERS, ORANGE_NUMBERS) else ANY_OTHER


def table() -> list[str]:
    """Return the lines of a readable table of the test numbers and their scenarios.

    The first few numbers all succeed immediately, so they share a line.
    """
    numbers = sorted(PLAYS)
    first_of_all = numbers[0]
    last_at_once = max(number for number in numbers if PLAYS[number] is AT_ONCE)
    rows = [(f"{first_of_all:02}-{last_at_once:02}", AT_ONCE.words)]
    rows += [(f"{number:02}", PLAYS[number].words) for number in numbers if PLAYS[number] is not AT_ONCE]
    return [
        f"  MTN {MTN_NUMBERS}NN, Orange {ORANGE_NUMBERS}NN, where NN is",
        *(f"    {digits:<6} {words}" for digits, words in rows),
        f"  any other number: {ANY_OTHER.words}",
    ]
