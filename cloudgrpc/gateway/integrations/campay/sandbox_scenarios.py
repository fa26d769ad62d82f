"""Define what the sandbox does for each test phone number. The sandbox prints this table when it starts."""

from __future__ import annotations

from dataclasses import dataclass
from enum import StrEnum

# Prefixes of the test numbers. Two more digits follow.
MTN_TEST_PREFIX = "2376700000"

ORANGE_TEST_PREFIX = "2376900000"
SUCCESSFUL = "SUCCESSFUL"
FAILED = "FAILED"
PENDING = "PENDING"


class SandboxReply(StrEnum):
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
class SandboxStep:
    """A change in a transaction's status.

    `after_s`: seconds since the transaction was created. `rings`: how many times the webhook is called after the
    change.
    """

    after_s: float
    status: str
    rings: int


@dataclass(frozen=True)
class SandboxScenario:
    """The sandbox's behaviour for a test phone number.

    `is_made`: whether a transaction is created. `extra_xaf`: how much the transaction exceeds the requested amount by.
    """

    words: str
    steps: tuple[SandboxStep, ...] = ()
    reply: SandboxReply = SandboxReply.TOLD
    is_made: bool = True
    extra_xaf: int = 0


IMMEDIATE_SUCCESS = SandboxScenario("succeeds immediately", (SandboxStep(0, SUCCESSFUL, 1),))
DEFAULT_SCENARIO = SandboxScenario("pending for 5 s, then succeeds", (SandboxStep(5, SUCCESSFUL, 1),))

# Keyed by the last two digits of the test number.
SCENARIOS: dict[int, SandboxScenario] = {
    **dict.fromkeys(range(1, 11), IMMEDIATE_SUCCESS),
    11: SandboxScenario("fails after 2 s: declined on the phone", (SandboxStep(2, FAILED, 1),)),
    12: SandboxScenario("stays pending forever"),
    13: SandboxScenario("succeeds late, after 20 s", (SandboxStep(20, SUCCESSFUL, 1),)),
    14: SandboxScenario("succeeds immediately; the webhook is called twice", (SandboxStep(0, SUCCESSFUL, 2),)),
    15: SandboxScenario("succeeds after 3 s; the webhook is never called", (SandboxStep(3, SUCCESSFUL, 0),)),
    16: SandboxScenario(
        "/collect/ responds after your timeout; succeeds 1 s later, without a webhook",
        (SandboxStep(1, SUCCESSFUL, 0),),
        SandboxReply.LATE,
    ),
    17: SandboxScenario("/collect/ returns 500; no transaction is created", reply=SandboxReply.ERROR, is_made=False),
    18: SandboxScenario(
        "/collect/ returns 500, but the payment succeeds after 1 s, without a webhook",
        (SandboxStep(1, SUCCESSFUL, 0),),
        SandboxReply.ERROR,
    ),
    19: SandboxScenario(
        "fails after 2 s, then succeeds after 20 s", (SandboxStep(2, FAILED, 1), SandboxStep(20, SUCCESSFUL, 1))
    ),
    20: SandboxScenario("rejected: insufficient balance (ER301)", reply=SandboxReply.REFUSED, is_made=False),
    21: SandboxScenario(
        "succeeds immediately, but for 1 XAF more than requested", (SandboxStep(0, SUCCESSFUL, 1),), extra_xaf=1
    ),
    22: SandboxScenario(
        "/collect/ disconnects without responding; succeeds after 1 s, with a webhook",
        (SandboxStep(1, SUCCESSFUL, 1),),
        SandboxReply.CUT,
    ),
    23: SandboxScenario("rejected: too many requests for this number", reply=SandboxReply.THROTTLED, is_made=False),
}


def get_scenario(phone: str) -> SandboxScenario:
    """Return the scenario for a phone number, given as 237 followed by nine digits."""
    prefix = phone[:-2]
    suffix = phone[-2:]
    return (
        SCENARIOS.get(int(suffix), DEFAULT_SCENARIO)
        if prefix in (MTN_TEST_PREFIX, ORANGE_TEST_PREFIX)
        else DEFAULT_SCENARIO
    )


def format_table() -> list[str]:
    """Return the lines of a readable table of the test numbers and their scenarios.

    The first few numbers all succeed immediately, so they share a line.
    """
    numbers = sorted(SCENARIOS)
    first = numbers[0]
    last_immediate = max(number for number in numbers if SCENARIOS[number] is IMMEDIATE_SUCCESS)
    rows = [(f"{first:02}-{last_immediate:02}", IMMEDIATE_SUCCESS.words)]
    rows += [
        (f"{number:02}", SCENARIOS[number].words) for number in numbers if SCENARIOS[number] is not IMMEDIATE_SUCCESS
    ]
    return [
        f"  MTN {MTN_TEST_PREFIX}NN, Orange {ORANGE_TEST_PREFIX}NN, where NN is",
        *(f"    {digits:<6} {description}" for digits, description in rows),
        f"  any other number: {DEFAULT_SCENARIO.words}",
    ]
