"""Define the kinds of background jobs and their retry policy (capped exponential backoff).

An attempt that doesn't finish its job has one of three outcomes:

| outcome   | example                                 | next attempt                     | job is given up      |
|-----------|-----------------------------------------|----------------------------------|----------------------|
| postponed | a node is offline, so nothing was read  | after `compute_postponement_us`  | never                |
| failed    | a node disconnected during the download | after the job kind's backoff     | never                |
| fault     | the gateway died, or a chunk is lost    | the same, or set by the caller   | after `max_faults`   |

Problems with nodes or other services therefore never cause a job to be given up, however long they last, and the
retries cost less and less over time. If attempts keep failing for days, the admin is warned.
"""

from __future__ import annotations

from dataclasses import dataclass

from cloudgrpc.core.backoff import Backoff
from cloudgrpc.core.clock import DAY_US, SECOND_US

MINUTE_US = 60_000_000
HOUR_US = 60 * MINUTE_US

MAX_DELAY_US = DAY_US
MAX_LEASE_US = 4 * MINUTE_US

# A postponed attempt only costs a few queries, so it can be retried soon.
MIN_POSTPONEMENT_US = MINUTE_US
MAX_POSTPONEMENT_US = 30 * MINUTE_US

# How long a job can't be queued again after being given up. The admin sees a warning for the same period.
GIVEN_UP_RETENTION_US = DAY_US

# The number of failed attempts after which the admin is warned about a job that's still being retried. Jobs that
# download a file take more than a day to reach it. The `job_failing` index uses the same number.
WARNING_ATTEMPTS = 5

# The reason recorded for a fault that left no error, because the gateway or its decoder died or timed out.
CRASHED = "crashed"
# The reason recorded when a job is given up because it's too old to be useful.
EXPIRED = "expired"


@dataclass(frozen=True)
class JobKind:
    """The retry policy for one kind of job.

    `name` is stored in the database. The delay is `first_delay_us` after the first failed attempt and is multiplied by
    `growth` after each further failure. If `max_faults` is None, only the job's own code can give up on it.
    """

    name: str
    first_delay_us: int
    growth: int = 2
    max_faults: int | None = None
    lease_us: int = MAX_LEASE_US

    def compute_delay_us(self, failed_attempts: int) -> int:
        """Return the delay before the next attempt, given the number of failed attempts so far."""
        backoff = Backoff(self.first_delay_us / SECOND_US, MAX_DELAY_US / SECOND_US, self.growth)
        return round(backoff.delay_s(failed_attempts) * SECOND_US)

    def is_exhausted(self, faults: int) -> bool:
        """Return whether a job with this many faults should be given up."""
        return self.max_faults is not None and faults >= self.max_faults


# For the next five kinds, every attempt downloads the original again over someone's home connection. The delays are 5
# minutes, 40 minutes, 5 hours and then a day, so there are at most four attempts in any 24 hours.
PREVIEW = JobKind("preview", first_delay_us=5 * MINUTE_US, growth=8, max_faults=4)
VIDEO_COPY = JobKind("video_copy", first_delay_us=5 * MINUTE_US, growth=8, max_faults=3)
# Reads a document for content search. Only a crash counts as a fault, and memory may just have been short.
INDEXING = JobKind("indexing", first_delay_us=5 * MINUTE_US, growth=8, max_faults=3)
# Reads the next scanned page of a file, with the same rule for faults.
OCR = JobKind("ocr", first_delay_us=5 * MINUTE_US, growth=8, max_faults=3)
# Verifies a digest claimed by a client. It's never given up, because a false claim must not be left in place.
DIGEST = JobKind("digest", first_delay_us=5 * MINUTE_US, growth=8)

SIDECAR = JobKind("side_file", first_delay_us=5 * MINUTE_US, max_faults=3)

# Emails and SMS messages are given up based on their age instead, because they're useless if they arrive late.
EMAIL = JobKind("mail", first_delay_us=MINUTE_US, lease_us=MINUTE_US)
# An attempt may cost money even if it gets no response.
SMS = JobKind("sms", first_delay_us=2 * HOUR_US, lease_us=MINUTE_US)

# Continues a rewind whose client has gone away.
REWIND = JobKind("rewind", first_delay_us=MINUTE_US, max_faults=8, lease_us=MINUTE_US)
# Counts what a device has deleted or overwritten, and then either reports a mass change or releases the hold that
# protects the old data (see `meta.files.mass_changes`). It's never given up, because nothing else releases that hold.
MASS_CHANGE = JobKind("mass_change", first_delay_us=MINUTE_US, lease_us=MINUTE_US)

# The remaining work of a large operation (see `actions.large_operations`). These jobs are retried indefinitely, because
# giving up would leave the drive inconsistent.
CONTINUATION = JobKind("continuation", first_delay_us=MINUTE_US, lease_us=MINUTE_US)
COPY = JobKind("copy", first_delay_us=MINUTE_US, lease_us=MINUTE_US)
DELETION = JobKind("deletion", first_delay_us=MINUTE_US, lease_us=MINUTE_US)

# The kinds for which every failed attempt costs a download. Delayed emails and SMS messages have their own warnings.
DOWNLOADING_KINDS = (PREVIEW, VIDEO_COPY, INDEXING, OCR, DIGEST)

# The kinds that build the search index. Like the index, they're left out of backups and the change log.
SEARCH_KIND_NAMES = (INDEXING.name, OCR.name)

# The kinds that only change the database. They have no warning of their own, so a task that runs them counts as failing
# until its failed jobs have succeeded.
DATABASE_KINDS = (REWIND, MASS_CHANGE, CONTINUATION, COPY)

KINDS = {kind.name: kind for kind in (*DOWNLOADING_KINDS, SIDECAR, EMAIL, SMS, *DATABASE_KINDS, DELETION)}


def compute_postponement_us(age_us: int) -> int:
    """Return how long to postpone a job. Within the limits, the delay equals the job's age, so the age doubles each
    time.
    """
    return min(max(age_us, MIN_POSTPONEMENT_US), MAX_POSTPONEMENT_US)
