"""Format the load test's results next to their targets, and estimate the server size for more customers."""

from __future__ import annotations

import math
from typing import NamedTuple

from bench.results import MINIO, OURS

BEFORE = "before"

# The longest that anyone waits for a screen of photos or a video.
MAX_WAIT_S = 15

# The planned utilisation of each core, and the memory reserved for the operating system.
TARGET_UTILISATION = 0.6
SYSTEM_MB = 300

# Above this CPU usage, on the machine or on a gateway's core, requests queue up and the customers generate less load
# than intended.
SATURATED_PERCENT = 90

# The share of the baseline's throughput that we must reach. This catches transfers that hang until the test ends, which
# don't count as failures.
MIN_THROUGHPUT_SHARE = 0.9

CUSTOMERS = (500, 1000, 2000, 5000, 10_000)


class CrowdTableRow(NamedTuple):
    """A row of the results table.

    `limit` is the target. It applies to our figure or, if `compared_with` names a system, to the ratio of our figure to
    that system's.

    If `needs_equal_work` is set, the target only applies when both systems served the full load, because a stalled
    gateway uses little CPU time.
    """

    title: str
    digits: int
    limit: float | None = None
    compared_with: str = ""
    needs_equal_work: bool = False


ROWS = {
    "gateway_cores": CrowdTableRow(
        "the evening: cores of the gateways", digits=2, limit=1, compared_with=BEFORE, needs_equal_work=True
    ),
    "busiest_cores": CrowdTableRow("of these, the busiest gateway", digits=2),
    "answer_ms": CrowdTableRow("the gateways' CPU ms for an answer", digits=2),
    "whole_cores": CrowdTableRow("cores of gateways, database, decoders, Caddy and nodes", digits=2),
    "database_cores": CrowdTableRow(
        "of these, PostgreSQL", digits=2, limit=1 / 3, compared_with=BEFORE, needs_equal_work=True
    ),
    "decoders_cores": CrowdTableRow("of these, decoders", digits=2),
    "caddy_cores": CrowdTableRow("of these, Caddy", digits=2),
    "nodes_cores": CrowdTableRow("of these, nodes", digits=2),
    "load_cores": CrowdTableRow("apart from these, the load generator", digits=2),
    "empty_cores": CrowdTableRow("an evening with only the bystanders: cores of all but the nodes", digits=2),
    "empty_gateway_cores": CrowdTableRow("of that evening, the gateways", digits=2),
    "empty_database_cores": CrowdTableRow("of that evening, PostgreSQL", digits=2),
    "largest_cores": CrowdTableRow(f"cores for {CUSTOMERS[-1]:,} customers", digits=1, limit=15, needs_equal_work=True),
    "busy_percent": CrowdTableRow("all cores of the machine were busy, %", digits=0),
    "answers_s": CrowdTableRow("answers a second, with each thumbnail as one", digits=0),
    "mbit_s": CrowdTableRow("Mbit/s to and from customers", digits=0),
    "failures": CrowdTableRow("requests that failed or were refused", digits=0, limit=0),
    "calm_failures": CrowdTableRow("of these, before a tenth of all accounts begin a photo at once", digits=0),
    "calm_listing": CrowdTableRow("a bystander's listing, s, nine times in ten", digits=2),
    "calm_thumbnail": CrowdTableRow("her thumbnail, s longer than the listing", digits=2),
    "calm_save": CrowdTableRow("her save of 4 kB, likewise", digits=2),
    "burst_listing": CrowdTableRow("her listing while a tenth of all accounts begin a photo at once", digits=2),
    "burst_thumbnail": CrowdTableRow("her thumbnail meanwhile, s longer", digits=2),
    "burst_save": CrowdTableRow("her save meanwhile, s longer", digits=2),
    "log_lag_s": CrowdTableRow("the oldest change that the nodes lacked, s", digits=1, limit=10),
    "log_kb_s": CrowdTableRow("change log to one node, kB/s", digits=1),
    "gateway_mb": CrowdTableRow("the gateways' memory at most, MB", digits=0),
    "database_mb": CrowdTableRow("memory of PostgreSQL, MB", digits=0),
    "others_mb": CrowdTableRow("memory of decoders and Caddy, MB", digits=0),
    "slow_bytes": CrowdTableRow("bytes from the nodes for a slow download, times the file", digits=2),
    "link_bytes": CrowdTableRow("the same for all visitors of one link", digits=2),
    "fast_ms": CrowdTableRow("a fast photo, ms of the gateway's CPU", digits=0),
    "slow_photo": CrowdTableRow("a slow photo, times that", digits=2),
    "copy_ms": CrowdTableRow(
        "photo up and down by WebDAV, servers' CPU ms for each stored copy", digits=0, limit=1, compared_with=MINIO
    ),
    "home_screen": CrowdTableRow(
        "nodes at home: first screen of Photos beside a download, s longer than with fast nodes", digits=2
    ),
    "home_video": CrowdTableRow(f"the same for a recent video's first byte; {MAX_WAIT_S} means that or more", digits=2),
}


def format_tables(figures: dict[str, dict[str, float]], accounts: int, baseline: str, gateways: int) -> str:
    """Return the results as Markdown tables.

    `figures` is keyed by row and then by system. `baseline` is "" if there is no baseline.
    """
    names = {OURS: OURS, BEFORE: baseline, MINIO: MINIO}
    columns = {system: name for system, name in names.items() if name}
    ours = {key: by_system[OURS] for key, by_system in figures.items() if OURS in by_system}
    caveat = _explain_unequal_work(figures, ours, columns)
    rows = []
    for key, row in ROWS.items():
        by_system = figures[key]
        if by_system:
            cells = [_format_cell(by_system.get(system), row.digits) for system in columns]
            rows.append([row.title, *cells, _format_target(row, by_system, columns, caveat)])
    comparison = _format_markdown([f"{accounts:,} accounts", *columns.values(), "aim"], rows)

    if "gateway_cores" not in ours:
        return comparison
    return f"{comparison}\n\n{_format_server_table(ours, accounts, gateways)}"


def _format_cell(value: float | None, digits: int) -> str:
    if value is None:
        return ""
    if math.isinf(value):
        return "failed"
    return f"{value:,.{digits}f}"


def _explain_unequal_work(figures: dict[str, dict[str, float]], ours: dict[str, float], columns: dict[str, str]) -> str:
    """Return the reason why the runs' CPU times aren't comparable, or "" if they are."""
    failed = [columns[system] for system, count in figures["failures"].items() if count]
    if failed:
        return f"requests to {' and '.join(failed)} failed"
    if "gateway_cores" not in ours:
        return ""
    if saturated := _find_bottleneck(ours):
        return f"{saturated} was saturated"
    if ours["mbit_s"] < figures["mbit_s"].get(BEFORE, 0) * MIN_THROUGHPUT_SHARE:
        return f"{OURS} moved less data"
    return ""


def _find_bottleneck(ours: dict[str, float]) -> str:
    """Return the component that was short of CPU during our run, or "" if there was none."""
    if ours["busy_percent"] > SATURATED_PERCENT:
        return "the machine"
    busiest_cores = ours.get("busiest_cores", ours["gateway_cores"])
    return "a gateway" if busiest_cores * 100 > SATURATED_PERCENT else ""


def _format_target(row: CrowdTableRow, by_system: dict[str, float], columns: dict[str, str], caveat: str) -> str:
    """Format a row's target, noting if our figure misses it.

    `columns` maps each system to its display name. `caveat` is the reason why the systems didn't do equal work, or
    "".
    """
    if row.limit is None:
        return ""
    target = f"≤ {row.limit:.3g}"
    if row.compared_with:
        target += f" of {columns.get(row.compared_with, 'the baseline')}"

    if row.needs_equal_work and caveat:
        return f"{target}, **not shown**, because {caveat}"
    lacks_other = row.compared_with and not by_system.get(row.compared_with)
    if OURS not in by_system or lacks_other:
        return f"{target}, not measured"
    value = by_system[OURS]
    if row.compared_with:
        value /= by_system[row.compared_with]
        target += f": {value:.2f}"
    return target if value <= row.limit else f"{target}, **missed**"


def _format_server_table(ours: dict[str, float], accounts: int, gateways: int) -> str:
    """Return the server sizing table with its caveats, or the reason why this run can't provide one."""
    if ours["failures"]:
        return "Requests failed, so this evening does not tell which server a crowd needs."
    rows = [_estimate_server(customers, ours, accounts, gateways) for customers in CUSTOMERS]
    headings = ["customers", "cores", "memory"]
    notes = []
    if "database_cores" in ours:
        headings.append("of these, PostgreSQL")
    else:
        notes.append("The rows with PostgreSQL lack its share; measure it with --gateways.")
    if saturated := _find_bottleneck(ours):
        notes.append(
            f"{saturated.capitalize()} was saturated, so these servers may be too small; measure fewer --accounts."
        )
    return "\n\n".join([_format_markdown(headings, rows), *notes])


def estimate_cores(customers: int, evening: dict[str, float], accounts: int) -> float:
    """Estimate the cores needed for `customers` from a run with `accounts` accounts, excluding the nodes."""
    return _scale_cores(evening["whole_cores"] - evening["nodes_cores"], evening["empty_cores"], customers / accounts)


def _scale_cores(full_cores: float, empty_cores: float, scale: float) -> float:
    """Return the cores needed, with headroom, for `scale` times as many customers.

    `empty_cores` is the load with no customers. Only the load above that is scaled.
    """
    return (empty_cores + max(0, full_cores - empty_cores) * scale) / TARGET_UTILISATION


def _estimate_server(customers: int, ours: dict[str, float], accounts: int, measured_gateways: int) -> list[str]:
    """Return a table row with the server size needed for `customers`, excluding the nodes."""
    scale = customers / accounts
    is_on_postgres = "database_cores" in ours

    # Each gateway uses at most one core and gets at least 1 GB.
    gateways = math.ceil(_scale_cores(ours["gateway_cores"], ours["empty_gateway_cores"], scale))
    cores = math.ceil(estimate_cores(customers, ours, accounts))

    # Memory grows with the number of gateways, because each has its own decoders and PostgreSQL connections.
    # PostgreSQL's memory is never scaled down, because it still needs its shared buffers with fewer gateways than were
    # measured.
    memory_scale = gateways / measured_gateways
    database_mb = ours.get("database_mb", 0) * max(1, memory_scale)
    memory_mb = (ours["gateway_mb"] + ours["others_mb"]) * memory_scale + database_mb + SYSTEM_MB
    memory_gb = max(math.ceil(memory_mb / 1000), gateways)

    software = ""
    if gateways > 1:
        software = f", with PostgreSQL and {gateways} gateways"
    elif is_on_postgres:
        software = ", with PostgreSQL"
    cells = [f"{customers:,}", f"{cores}{software}", f"{memory_gb} GB"]
    if is_on_postgres:
        database_cores = _scale_cores(ours["database_cores"], ours["empty_database_cores"], scale)
        cells.append(f"{database_cores:.1f} cores, {database_mb:,.0f} MB")
    return cells


def _format_markdown(headings: list[str], rows: list[list[str]]) -> str:
    rule = ["---"] * len(headings)
    return "\n".join(f"| {' | '.join(cells)} |" for cells in (headings, rule, *rows))
