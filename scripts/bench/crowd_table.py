"""Format the load test's results next to their targets, and estimate the server size for more customers."""

from __future__ import annotations

import math
from typing import NamedTuple

from bench.results import BEFORE, MINIO, OURS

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
    "gateway_cores": CrowdTableRow("gateway cores", digits=2, limit=1, compared_with=BEFORE, needs_equal_work=True),
    "busiest_cores": CrowdTableRow("busiest gateway's cores", digits=2),
    "answer_ms": CrowdTableRow("gateway CPU per response, ms", digits=2),
    "whole_cores": CrowdTableRow("gateway, database, decoder, Caddy and node cores", digits=2),
    "database_cores": CrowdTableRow(
        "PostgreSQL cores", digits=2, limit=1 / 3, compared_with=BEFORE, needs_equal_work=True
    ),
    "decoders_cores": CrowdTableRow("decoder cores", digits=2),
    "caddy_cores": CrowdTableRow("Caddy cores", digits=2),
    "nodes_cores": CrowdTableRow("node cores", digits=2),
    "load_cores": CrowdTableRow("load generator cores (not included above)", digits=2),
    "empty_cores": CrowdTableRow("timed users only: total cores, excluding nodes", digits=2),
    "empty_gateway_cores": CrowdTableRow("timed users only: gateway cores", digits=2),
    "empty_database_cores": CrowdTableRow("timed users only: PostgreSQL cores", digits=2),
    "largest_cores": CrowdTableRow(f"cores for {CUSTOMERS[-1]:,} customers", digits=1, limit=15, needs_equal_work=True),
    "busy_percent": CrowdTableRow("machine CPU usage (all cores), %", digits=0),
    "answers_s": CrowdTableRow("responses per second (each thumbnail counts as one)", digits=0),
    "mbit_s": CrowdTableRow("customer traffic, Mbit/s", digits=0),
    "failures": CrowdTableRow("failed or rejected requests", digits=0, limit=0),
    "calm_failures": CrowdTableRow("failed or rejected requests before the upload burst", digits=0),
    "calm_listing": CrowdTableRow("another customer's wait for a listing, 90th percentile, s", digits=2),
    "calm_thumbnail": CrowdTableRow("extra for a thumbnail, s", digits=2),
    "calm_save": CrowdTableRow("extra to save 4 kB, s", digits=2),
    "burst_listing": CrowdTableRow(
        "upload burst (a tenth of the accounts start together): wait for a listing, s", digits=2
    ),
    "burst_thumbnail": CrowdTableRow("upload burst: extra for a thumbnail, s", digits=2),
    "burst_save": CrowdTableRow("upload burst: extra to save 4 kB, s", digits=2),
    "log_lag_s": CrowdTableRow("maximum change log lag, s", digits=1, limit=10),
    "log_kb_s": CrowdTableRow("change log traffic per node, kB/s", digits=1),
    "gateway_mb": CrowdTableRow("peak gateway memory, MB", digits=0),
    "database_mb": CrowdTableRow("PostgreSQL memory, MB", digits=0),
    "others_mb": CrowdTableRow("decoder and Caddy memory, MB", digits=0),
    "slow_bytes": CrowdTableRow("node traffic for a slow download, relative to file size", digits=2),
    "link_bytes": CrowdTableRow("node traffic for all visitors to one link, relative to file size", digits=2),
    "fast_ms": CrowdTableRow("gateway CPU for a fast photo upload, ms", digits=0),
    "slow_photo": CrowdTableRow("gateway CPU for a slow photo upload, relative to a fast one", digits=2),
    "copy_ms": CrowdTableRow(
        "server CPU for a WebDAV photo upload and download, ms per stored copy", digits=0, limit=1, compared_with=MINIO
    ),
    "home_screen": CrowdTableRow("home nodes vs fast nodes: extra wait to open Photos during a download, s", digits=2),
    "home_video": CrowdTableRow(
        f"home nodes vs fast nodes: extra wait for a recent video's first byte, s ({MAX_WAIT_S} = timed out)", digits=2
    ),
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
    comparison = _format_markdown([f"{accounts:,} accounts", *columns.values(), "target"], rows)

    if "empty_cores" not in ours:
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
        return "Requests failed, so server sizes can't be estimated from this run."
    rows = [_estimate_server(customers, ours, accounts, gateways) for customers in CUSTOMERS]
    headings = ["customers", "cores", "memory"]
    notes = []
    if "database_cores" in ours:
        headings.append("PostgreSQL's share")
    else:
        notes.append("These estimates exclude PostgreSQL's own CPU and memory. Use --gateways to include them.")
    if saturated := _find_bottleneck(ours):
        notes.append(
            f"{saturated.capitalize()} was saturated, so these servers may be too small; try fewer --accounts."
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
