"""The reasons why a node may not accept new chunks.

Each reason is a catalogue entry: a code with parameters, which is only turned into a message when it's displayed.
"""

import functools

import msgspec

from cloudgrpc.base.catalogue import Entry, Shown
from cloudgrpc.core import units
from cloudgrpc.core.nodes.node_registration import sanitise_line


def _format_age(age_s: float) -> str:
    """Format an age using the largest unit that gives a value of at least 2."""
    for length_s, unit in ((86400, "days"), (3600, "hours"), (60, "min")):
        if age_s >= 2 * length_s:
            return f"{age_s / length_s:.0f} {unit}"
    return f"{age_s:.0f} s"


class NodeProblem(Entry):
    formats = units.FORMATS | {"duration": _format_age}
    shown_in = Shown.CONSOLE


class OfflineProblem(NodeProblem):
    code = "offline"
    words = "offline: its last heartbeat was {age_s:duration} ago"
    age_s: float


class UnreachableProblem(NodeProblem):
    code = "unreachable"
    words = "unreachable: it's sending heartbeats, but no gateway can read from it"


class CutOffProblem(NodeProblem):
    code = "cut_off"
    words = "this gateway can't read from the node"


class DrainInProgress(NodeProblem):
    code = "draining"
    words = "draining: its copies are being moved to other nodes"


class DistrustedProblem(NodeProblem):
    code = "distrusted"
    words = "distrusted: it couldn't return chunks it should have stored"


class StalledReads(NodeProblem):
    code = "stalling"
    words = (
        "distrusted: it didn't return chunks in time, so it will only receive new chunks if there aren't enough other "
        "nodes"
    )


class LateHeartbeat(NodeProblem):
    code = "late_heartbeat"
    words = "its last heartbeat was {age_s:.0f} s ago"
    age_s: float


class CapacityNearlyReached(NodeProblem):
    code = "almost_full"
    words = "almost full: {free_bytes:size} of {capacity_bytes:size} free"
    free_bytes: int
    capacity_bytes: int


class FailingRequests(NodeProblem):
    code = "failing_calls"
    words = "{percent}% of recent requests to the node failed"
    percent: int


class HighLatency(NodeProblem):
    code = "slow"
    words = "it takes {latency_s:.1f} s to respond to a small request"
    latency_s: float


class LowScore(NodeProblem):
    code = "low_score"
    words = "low health score ({score:.2f})"
    score: float


class CapacityReached(NodeProblem):
    code = "full"
    words = "full: {used_bytes:size} of {capacity_bytes:size} used"
    used_bytes: int
    capacity_bytes: int


class ReserveReached(NodeProblem):
    code = "reserve_reached"
    words = "its disk has {free_bytes:size} free, and {reserve_bytes:size} must be kept in reserve"
    free_bytes: int
    reserve_bytes: int


class NoInodes(NodeProblem):
    code = "no_inodes"
    words = "its disk has run out of inodes, so it can't create files even though it has free space"


class SpaceUnknown(NodeProblem):
    code = "space_unknown"
    words = "its free disk space can't be determined: {error}"
    error: str


class ReadFailed(NodeProblem):
    code = "read_failed"
    words = "its disk can't be read: {error}"
    error: str


class ReadOnlyMount(NodeProblem):
    code = "mounted_read_only"
    words = "its file system is mounted read-only"


class WriteFailed(NodeProblem):
    code = "write_failed"
    words = "a write failed {age_s} s ago: {error}"
    age_s: int
    error: str


class NoSpace(NodeProblem):
    code = "no_space"
    words = "a {size_bytes:size} chunk was rejected {age_s} s ago: not enough space"
    size_bytes: int
    age_s: int


class StoreRejectsWrites(NodeProblem):
    code = "store_refuses"
    words = "its object store is rejecting writes: {error}"
    error: str


class ReadOnlyProblem(NodeProblem):
    code = "read_only"
    words = "the node reports that it's read-only"


class ReportedProblem(NodeProblem):
    """The node sent only a message, or a code that this version doesn't recognise."""

    code = "reported"
    words = "{sentence}"
    sentence: str


OUT_OF_SPACE = (CapacityNearlyReached, CapacityReached, NoSpace, ReserveReached)

# Problems that prevent a node from writing even if it has free space.
UNWRITABLE = (ReadOnlyMount, ReadFailed, SpaceUnknown, StoreRejectsWrites, WriteFailed)


def dump(code: str, facts: str, sentence: str) -> str:
    """Serialise a problem reported by a node, for storing in the database.

    The result is the problem's code followed by its parameters as JSON. If this version can't parse those, the node's
    own message is stored instead.
    """
    encoded = sanitise_line(f"{code} {facts}")
    if isinstance(load(encoded), ReportedProblem):
        return sanitise_line(sentence)
    return encoded


# Cached because every chunk placement looks up the problem of each read-only node.
@functools.lru_cache(maxsize=64)
def load(stored: str) -> NodeProblem:
    """Deserialise a problem that was written by `dump`."""
    if not stored:
        return ReadOnlyProblem()
    return _decode(stored) or ReportedProblem(sentence=stored)


def _decode(stored: str) -> NodeProblem | None:
    """Parse a stored "CODE JSON" string. Return None if the code is unknown or its parameters don't match.

    The parameters come from an untrusted node, so the message is formatted once here to check that it produces a
    printable line.
    """
    code, _, facts_json = stored.partition(" ")
    try:
        kind = NodeProblem.entries()[code]
        facts = msgspec.json.decode(facts_json, type=dict[str, int | str])
        problem = kind(**{name: facts[name] for name in kind.fact_names})
        message = str(problem)
    except KeyError, TypeError, ValueError, msgspec.DecodeError:
        return None
    return problem if message.isprintable() else None
