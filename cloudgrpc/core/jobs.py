"""Declare the kinds of background jobs, and decide when a job is tried again: exponential backoff with a cap.

An attempt that does not finish its job ends in one of three ways:

| outcome   | example                                 | next attempt                     | leads to giving up   |
|-----------|-----------------------------------------|----------------------------------|----------------------|
| postponed | a node is offline, so nothing was read  | after `postponement_us`          | never                |
| failed    | a node's line broke during the download | after the backoff of its kind    | never                |
| fault     | the gateway died, or a chunk is lost    | the same, or as the caller says  | after `max_faults`   |

So trouble with nodes or other services never ends a job, however long it lasts, and it costs less with each attempt.
If the attempts keep failing for days, the operator is warned.
"""

from __future__ import annotations

from dataclasses import dataclass

from cloudgrpc.core.clock import DAY_US

MINUTE_US = 60_000_000
HOUR_US = 60 * MINUTE_US

MAX_DELAY_US = DAY_US
MAX_LEASE_US = 4 * MINUTE_US

# A postponed attempt costs only a few queries, so it may be repeated soon.
MIN_POSTPONEMENT_US = MINUTE_US
MAX_POSTPONEMENT_US = 30 * MINUTE_US

# For this long, a job that was given up cannot be added again, and the operator is warned of it.
GIVEN_UP_US = DAY_US

# The operator is warned of a job that has failed this often and is still being tried. For the kinds that download a
# file, that takes more than a day. The index `job_failing` has the same number.
WARNING_ATTEMPTS = 5

# The reason of a fault that left no error: the gateway or its decoder died, or took too long.
CRASHED = "crashed"
# The reason for giving up a job that is too old to be of use.
EXPIRED = "expired"


@dataclass(frozen=True)
class JobKind:
    """The rules for the jobs of one kind.

    `name` is stored. The delay after the first failed attempt is `first_delay_us`, and each further one multiplies it
    by `growth`. With `max_faults` None, only the code that does the job gives it up.
    """

    name: str
    first_delay_us: int
    growth: int = 2
    max_faults: int | None = None
    lease_us: int = MAX_LEASE_US

    def delay_us(self, failed_attempts: int) -> int:
        """Return the time between the last of this many failed attempts and the next attempt."""
        delay_us: int = self.first_delay_us * self.growth ** (failed_attempts - 1)
        return min(delay_us, MAX_DELAY_US)

    def is_exhausted(self, faults: int) -> bool:
        """Return whether a job with this many faults is given up."""
        return self.max_faults is not None and faults >= self.max_faults


# Each attempt of the next three downloads the original again over somebody's home line. Their delays are 5 minutes,
# 40 minutes, 5 hours and then a day, so no 24 hours have more than four attempts.
PREVIEW = JobKind("preview", first_delay_us=5 * MINUTE_US, growth=8, max_faults=4)
VIDEO_COPY = JobKind("video_copy", first_delay_us=5 * MINUTE_US, growth=8, max_faults=3)
# This verifies a digest that a client has claimed. It is never given up, because a false claim must not stay.
DIGEST = JobKind("digest", first_delay_us=5 * MINUTE_US, growth=8)

SIDE_FILE = JobKind("side_file", first_delay_us=5 * MINUTE_US, max_faults=3)

# Mails and SMS are given up by their age instead, because a late one is of no use.
MAIL = JobKind("mail", first_delay_us=MINUTE_US, lease_us=MINUTE_US)
# An attempt without an answer may still cost money.
SMS = JobKind("sms", first_delay_us=2 * HOUR_US, lease_us=MINUTE_US)

# A rewind whose client has gone away.
REWIND = JobKind("rewind", first_delay_us=MINUTE_US, max_faults=8, lease_us=MINUTE_US)
# The count of what a device has deleted or overwritten. It is never given up, because only it ends the device's hold.
MASS_CHANGE = JobKind("mass_change", first_delay_us=MINUTE_US, lease_us=MINUTE_US)

# The rest of a large operation, see `actions.large_operations`. These are never given up, because the drive would be
# left inconsistent.
CONTINUATION = JobKind("continuation", first_delay_us=MINUTE_US, lease_us=MINUTE_US)
COPY = JobKind("copy", first_delay_us=MINUTE_US, lease_us=MINUTE_US)
DELETION = JobKind("deletion", first_delay_us=MINUTE_US, lease_us=MINUTE_US)

# Each failed attempt of these costs a download. Mails and SMS that wait have warnings of their own.
DOWNLOADING_KINDS = (PREVIEW, VIDEO_COPY, DIGEST)

KINDS = {
    kind.name: kind
    for kind in (PREVIEW, VIDEO_COPY, DIGEST, SIDE_FILE, MAIL, SMS, REWIND, MASS_CHANGE, CONTINUATION, COPY, DELETION)
}


def postponement_us(age_us: int) -> int:
    """Return how long a job of this age waits after a postponement. Waiting for its age doubles the age each time."""
    return min(max(age_us, MIN_POSTPONEMENT_US), MAX_POSTPONEMENT_US)
