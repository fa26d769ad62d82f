"""Check this machine's Python version, memory, open file limit and clock."""

from __future__ import annotations

import contextlib
import platform
import resource
import sys
import time
from pathlib import Path
from typing import TYPE_CHECKING

from cloudgrpc.common.language import size_words, tr
from cloudgrpc.common.system.machine_clocks import TIME_ERROR, kernel_clock
from cloudgrpc.config import MIB
from cloudgrpc.host.doctor.checks_build import check_build
from cloudgrpc.host.doctor.findings import make_note, make_ok, make_problem

if TYPE_CHECKING:
    from collections.abc import Iterator

    from cloudgrpc.config import Config
    from cloudgrpc.host.doctor.findings import DoctorFinding


# Warning thresholds. A gateway opens 20 connections to the database and 2 to each node.
MIN_OPEN_FILES = 256
RECOMMENDED_OPEN_FILES = 1024
# Warning thresholds. During transfers, a gateway needs at least 150 MiB and a node needs 100 MiB.
MIN_MEMORY = 64 * MIB
RECOMMENDED_MEMORY = 300 * MIB
CGROUP = Path("/sys/fs/cgroup")

# The maximum clock skew. Any more invalidates sign-in codes and new certificates.
MAX_SKEW_S = 30.0


def run_checks(config: Config) -> Iterator[DoctorFinding]:
    yield _check_python()
    yield from check_build()
    yield from _check_memory()
    yield _check_open_files()
    yield from _check_clock(config)


def check_clock_skew(ahead_s: float, service: str) -> DoctorFinding:
    """Report whether this machine's clock matches another service's clock.

    `ahead_s`: how far ahead this machine's clock is. `service`: the other service's name, such as "Campay".
    """
    seconds = max(1, round(abs(ahead_s)))
    if abs(ahead_s) <= MAX_SKEW_S:
        return make_ok("clock", tr("within {seconds} s of {service}'s clock", seconds=seconds, service=service))
    if ahead_s > 0:
        message = tr(
            "{seconds} s ahead of {service}'s clock; codes, sessions and certificates depend on accurate time",
            seconds=seconds,
            service=service,
        )
    else:
        message = tr(
            "{seconds} s behind {service}'s clock; codes, sessions and certificates depend on accurate time",
            seconds=seconds,
            service=service,
        )
    return make_problem(
        "clock",
        message,
        tr("Synchronise both clocks. {remedy:sync_clock}"),
    )


def _check_python() -> DoctorFinding:
    name = f"{platform.python_implementation()} {platform.python_version()}"
    bits = sys.maxsize.bit_length() + 1
    message = tr("{name}, {bits}-bit", name=name, bits=bits)
    return make_ok("python", message)


def _check_memory() -> Iterator[DoctorFinding]:
    """Check the currently available memory. Yield nothing if the system doesn't report it."""
    free = _read_free_memory()
    if free is None:
        return
    message = tr("{free} available", free=size_words(free))
    if free < MIN_MEMORY:
        yield make_problem(
            "memory", message, tr("Stop other programs or add more memory. A gateway needs at least 150 MB.")
        )
    elif free < RECOMMENDED_MEMORY:
        yield make_note(
            "memory", message, tr("During transfers, a gateway needs at least 150 MB and a node needs 100 MB.")
        )
    else:
        yield make_ok("memory", message)


def _read_free_memory() -> int | None:
    """Return the bytes available to new processes, allowing for any container limit, or None if unknown."""
    with contextlib.suppress(OSError, ValueError):
        lines = Path("/proc/meminfo").read_text(encoding="ascii").splitlines()
        free = next(int(line.split()[1]) * 1024 for line in lines if line.startswith("MemAvailable:"))
        # We may not be in a container, or the container may have no limit.
        with contextlib.suppress(OSError, ValueError):
            limit, used = ((CGROUP / name).read_text(encoding="ascii") for name in ("memory.max", "memory.current"))
            free = min(free, int(limit) - int(used))
        return free
    return None


def _check_open_files() -> DoctorFinding:
    """Check the soft limit on open files, which also counts client, node and database connections."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    if soft == resource.RLIM_INFINITY:
        return make_ok("open files", tr("unlimited"))
    message = tr("limited to {limit} per process", limit=soft)
    suggested = min(hard, 65536) if hard > 0 else 65536
    advice = tr("Increase the limit, for example: ulimit -n {limit}", limit=suggested)
    if soft < MIN_OPEN_FILES:
        return make_problem("open files", message, advice)
    if soft < RECOMMENDED_OPEN_FILES:
        return make_note(
            "open files",
            tr("limited to {limit} per process, which may be too low if you have many clients", limit=soft),
            advice,
        )
    return make_ok("open files", message)


def _check_clock(config: Config) -> Iterator[DoctorFinding]:
    """Check whether the clock has been set back, and whether the kernel reports it as synchronised.

    A modification time in the future means the clock was set back.
    """
    for path in (config.data_folder / "metadata.sqlite3", config.data_folder / "gateway.lock"):
        with contextlib.suppress(OSError):
            ahead_s = path.stat().st_mtime - time.time()
            if ahead_s > MAX_SKEW_S:
                yield make_problem(
                    "clock",
                    tr(
                        "{file} was last modified {seconds} s in the future, so the clock must have been set back",
                        seconds=f"{ahead_s:.0f}",
                        file=path.name,
                    ),
                    tr("{remedy:sync_clock}"),
                )
    if (state := kernel_clock()[0]) == TIME_ERROR:
        yield make_note(
            "clock",
            tr("not synchronised, according to the kernel"),
            tr("{remedy:sync_clock}"),
        )
    elif state is not None:
        yield make_ok("clock", tr("synchronised, according to the kernel"))
