"""List the reasons why a node takes no new chunks."""

import contextlib
import functools

import msgspec

from cloudgrpc.catalogue import Entry
from cloudgrpc.core import units
from cloudgrpc.core.nodes.node_registration import reason_line


def _age(age_s: float) -> str:
    for length_s, word in ((86400, "days"), (3600, "hours"), (60, "min")):
        if age_s >= 2 * length_s:
            return f"{age_s / length_s:.0f} {word}"
    return f"{age_s:.0f} s"


class NodeProblem(Entry):
    formats = units.FORMATS | {"duration": _age}


class Offline(NodeProblem):
    code = "offline"
    words = "offline: its last heartbeat is {age_s:duration} old"
    age_s: float


class Unreachable(NodeProblem):
    code = "unreachable"
    words = "unreachable: it sends heartbeats, but no gateway can read from it"


class CutOff(NodeProblem):
    code = "cut_off"
    words = "this gateway cannot read from it"


class Draining(NodeProblem):
    code = "draining"
    words = "draining: its copies move to other nodes"


class Distrusted(NodeProblem):
    code = "distrusted"
    words = "distrusted: it could not return chunks that it should have"


class LateHeartbeat(NodeProblem):
    code = "late_heartbeat"
    words = "its last heartbeat is {age_s:.0f} s old"
    age_s: float


class AlmostFull(NodeProblem):
    code = "almost_full"
    words = "almost full: {free_bytes:size} of {capacity_bytes:size} free"
    free_bytes: int
    capacity_bytes: int


class FailingCalls(NodeProblem):
    code = "failing_calls"
    words = "{percent}% of the calls to it failed lately"
    percent: int


class Slow(NodeProblem):
    code = "slow"
    words = "a small call to it takes {latency_s:.1f} s"
    latency_s: float


class LowScore(NodeProblem):
    code = "low_score"
    words = "health {score:.2f}"
    score: float


class Full(NodeProblem):
    code = "full"
    words = "full: {used_bytes:size} of {capacity_bytes:size} used"
    used_bytes: int
    capacity_bytes: int


class ReserveReached(NodeProblem):
    code = "reserve_reached"
    words = "{free_bytes:size} free on its disk, {reserve_bytes:size} are kept free"
    free_bytes: int
    reserve_bytes: int


class SpaceUnknown(NodeProblem):
    code = "space_unknown"
    words = "its disk does not say how much is free: {error}"
    error: str


class MountedReadOnly(NodeProblem):
    code = "mounted_read_only"
    words = "its file system is mounted read-only"


class WriteFailed(NodeProblem):
    code = "write_failed"
    words = "a write failed {age_s} s ago: {error}"
    age_s: int
    error: str


class NoSpace(NodeProblem):
    code = "no_space"
    words = "a chunk of {size_bytes:size} was refused {age_s} s ago: not enough room is left"
    size_bytes: int
    age_s: int


class StoreRefuses(NodeProblem):
    code = "store_refuses"
    words = "its object store refuses writes: {error}"
    error: str


class ReadOnly(NodeProblem):
    code = "read_only"
    words = "it says that it is read-only"


class Reported(NodeProblem):
    """The node sent only a sentence, as nodes before 0.4.0 do, or a code that this version does not know."""

    code = "reported"
    words = "{sentence}"
    sentence: str


def dump(code: str, facts: str, sentence: str) -> str:
    """Return a node's report as the database keeps it: the code and its facts if they are valid, else the sentence."""
    coded = reason_line(f"{code} {facts}")
    return reason_line(sentence) if isinstance(load(coded), Reported) else coded


@functools.lru_cache(64)  # every placement of a chunk asks
def load(stored: str) -> NodeProblem:
    code, _, text = stored.partition(" ")
    with contextlib.suppress(KeyError, TypeError, ValueError, msgspec.DecodeError):
        kind = NodeProblem.entries()[code]
        facts = msgspec.json.decode(text, type=dict[str, int | str])
        problem = kind(**{name: facts[name] for name in kind.fact_names})
        if str(problem).isprintable():
            return problem
    return Reported(sentence=stored) if stored else ReadOnly()
