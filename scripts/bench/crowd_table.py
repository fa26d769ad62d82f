"""Print the figures of the crowd beside their aims, and derive from them which server more customers need."""

from __future__ import annotations

import math
from typing import NamedTuple

from bench.results import MINIO, OURS

BEFORE = "before"

# Nobody waits longer than this for a screen or a video.
MAX_WAIT_S = 15

# A server should plan to use this share of each core, and needs this much memory for its system.
BUSY_SHARE = 0.6
SYSTEM_MB = 300

CUSTOMERS = (500, 1000, 2000, 5000, 10_000)


class Row(NamedTuple):
    """`limit`: the aim. It applies to our figure, or to its ratio to the figure of the system `compared_with`."""

    title: str
    digits: int
    limit: float | None = None
    compared_with: str = ""


ROWS = {
    "gateway_cores": Row("the evening: cores of the gateway", digits=2, limit=1 / 3, compared_with=BEFORE),
    "whole_cores": Row("cores of gateway, decoders, Caddy and nodes", digits=2, limit=1 / 2, compared_with=BEFORE),
    "decoders_cores": Row("of these, decoders", digits=2),
    "caddy_cores": Row("Caddy", digits=2),
    "nodes_cores": Row("nodes", digits=2),
    "load_cores": Row("apart from these, the load generator", digits=2),
    "answers_s": Row("answers a second", digits=0),
    "mbit_s": Row("Mbit/s to and from customers", digits=0),
    "failures": Row("requests that failed or were refused", digits=0),
    "calm_listing": Row("a bystander's listing, s, nine times in ten", digits=2),
    "calm_thumbnail": Row("her thumbnail, s longer than the listing", digits=2, limit=0.2),
    "calm_save": Row("her save of 4 kB, likewise", digits=2, limit=0.2),
    "burst_listing": Row("her listing while a tenth of all accounts begin a photo at once", digits=2),
    "burst_thumbnail": Row("her thumbnail meanwhile, s longer", digits=2, limit=0.2),
    "burst_save": Row("her save meanwhile, s longer", digits=2, limit=0.2),
    "gateway_mb": Row("the gateway's memory at most, MB", digits=0, limit=400),
    "others_mb": Row("memory of decoders and Caddy, MB", digits=0),
    "slow_bytes": Row("bytes from the nodes for a slow download, times the file", digits=2, limit=1.1),
    "link_bytes": Row("the same for all visitors of one link", digits=2, limit=1.1),
    "fast_ms": Row("a fast photo, ms of the gateway's CPU", digits=0),
    "slow_photo": Row("a slow photo, times that", digits=2, limit=1.5),
    "copy_ms": Row(
        "photo up and down by WebDAV, servers' CPU ms for each stored copy", digits=0, limit=1, compared_with=MINIO
    ),
    "home_screen": Row(
        "nodes at home: first screen of Photos beside a download, s longer than with fast nodes", digits=2, limit=1
    ),
    "home_video": Row(f"the same for a recent video's first byte; {MAX_WAIT_S} means that or more", digits=2, limit=1),
}


def tables(figures: dict[str, dict[str, float]], accounts: int, baseline: str) -> str:
    """Return the tables in Markdown. `figures`: by the row's key, and then by system."""
    rows = []
    for key, row in ROWS.items():
        by_system = figures[key]
        if by_system:
            cells = [_cell(by_system.get(system), row.digits) for system in (OURS, BEFORE, MINIO)]
            rows.append([row.title, *cells, _verdict(row, by_system, baseline)])
    comparison = _markdown([f"{accounts:,} accounts", OURS, baseline, MINIO, "aim"], rows)

    ours = {key: by_system[OURS] for key, by_system in figures.items() if OURS in by_system}
    if "gateway_cores" not in ours:
        return comparison
    servers = [_server_for(customers, ours, accounts) for customers in CUSTOMERS]
    return f"{comparison}\n\n{_markdown(['customers', 'cores', 'memory'], servers)}"


def _cell(value: float | None, digits: int) -> str:
    if value is None:
        return ""
    if math.isinf(value):
        return "failed"
    return f"{value:,.{digits}f}"


def _verdict(row: Row, by_system: dict[str, float], baseline: str) -> str:
    """Return the aim of a row, and say if our figure misses it."""
    if row.limit is None:
        return ""
    aim = f"≤ {row.limit:.3g}"
    if row.compared_with:
        other_name = baseline if row.compared_with == BEFORE else row.compared_with
        aim += f" of {other_name}"

    lacks_other = row.compared_with and not by_system.get(row.compared_with)
    if OURS not in by_system or lacks_other:
        return f"{aim}, not measured"
    value = by_system[OURS]
    if row.compared_with:
        value /= by_system[row.compared_with]
        aim += f": {value:.2f}"
    return aim if value <= row.limit else f"{aim}, **missed**"


def _server_for(customers: int, ours: dict[str, float], accounts: int) -> list[str]:
    """Return the server that so many customers need, in proportion to the evening. The nodes are elsewhere."""
    scale = customers / accounts / BUSY_SHARE

    # One gateway uses at most one core, and gets at least 1 GB.
    gateways = math.ceil(ours["gateway_cores"] * scale)
    cores = math.ceil((ours["whole_cores"] - ours["nodes_cores"]) * scale)
    memory_mb = gateways * (ours["gateway_mb"] + ours["others_mb"]) + SYSTEM_MB
    memory_gb = max(math.ceil(memory_mb / 1000), gateways)
    several = f", with PostgreSQL and {gateways} gateways" if gateways > 1 else ""
    return [f"{customers:,}", f"{cores}{several}", f"{memory_gb} GB"]


def _markdown(headings: list[str], rows: list[list[str]]) -> str:
    rule = ["---"] * len(headings)
    return "\n".join(f"| {' | '.join(cells)} |" for cells in (headings, rule, *rows))
