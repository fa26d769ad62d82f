"""Benchmark a realistic CloudGrpc deployment against SeaweedFS and MinIO.

Run it with `python3 scripts/bench.py`. It reads /proc, so it only works on Linux. docs/developing/benchmarks.md
explains the options and what each part needs.
"""

from __future__ import annotations

import argparse
import json
import os
import re
import shutil
import signal
import sys
import tempfile
from contextlib import contextmanager
from dataclasses import asdict
from pathlib import Path
from typing import TYPE_CHECKING

import environment
from bench import releases
from bench.sizes import MAIN_TABLE, get_sizes

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

UNITS = {"": 1, "KIB": 1 << 10, "MIB": 1 << 20, "GIB": 1 << 30}
STEP_BYTES = 32 << 20
RAM_DISK = Path("/dev/shm")  # noqa: S108 - only private folders are created in it

# The parts of the main table.
PARTS = ("near", "peers", "zip", "far")

CROWD_PARTS = ("evening", "units", "home")
SCALE_PARTS = ("gateways", "upkeep", "views")
LOG_PARTS = ("saves", "day", "recovery")
DATABASE_PARTS = ("sqlite", "postgres")
S3_PARTS = ("transfers", *DATABASE_PARTS)
RELEASE_0_5_0 = "ab349c22"
DEFAULT_BASELINES = {
    MAIN_TABLE: "",
    "app-upload": "",
    "latency": "",
    "large": "",
    "crowd": RELEASE_0_5_0,
    "dav": RELEASE_0_5_0,
    "restore": "",
}
MAX_ACCOUNTS = 5000
MAX_SECONDS = 600

# More gateways would exhaust PostgreSQL's default limit of 100 connections.
MAX_GATEWAYS = 4


def parse_size(text: str) -> int:
    match = re.fullmatch(r"(\d+)\s*([KMG]iB)?", text, flags=re.IGNORECASE)
    size = int(match[1]) * UNITS[(match[2] or "").upper()] if match else 0
    if size < STEP_BYTES or size % STEP_BYTES:
        raise argparse.ArgumentTypeError(f"{text}: must be a multiple of 32MiB, such as 256MiB or 1GiB")
    return size


def parse_positive_int(text: str) -> int:
    if not text.isdecimal() or not int(text):
        raise argparse.ArgumentTypeError(f"{text}: must be a number above 0")
    return int(text)


def build_parser() -> argparse.ArgumentParser:
    others = [name for name in BENCHMARKS if name != MAIN_TABLE]
    parser = argparse.ArgumentParser(prog="bench.py", description=(__doc__ or "").partition("\n")[0])
    parser.add_argument("--only", choices=others, default=MAIN_TABLE, help="measure this instead of the main table")
    parser.add_argument("--tiny", action="store_true", help="only check that it runs; the figures mean nothing")
    parser.add_argument("--size", type=parse_size, help="large file size (1GiB; s3: 512MiB)")
    parser.add_argument("--files", type=parse_positive_int, help="small file count (1000)")
    parser.add_argument("--rounds", type=parse_positive_int, help="runs to take the median of (3; dav: 1)")
    parser.add_argument("--disk", type=Path, default=default_disk(), help="folder for node storage (%(default)s)")
    parser.add_argument("--peers", type=Path, help="a folder with weed, minio and curl 8, if they are not in PATH")
    all_parts = PARTS + CROWD_PARTS + SCALE_PARTS + LOG_PARTS + S3_PARTS
    parser.add_argument(
        "--parts",
        nargs="+",
        choices=all_parts,
        help="parts of a benchmark that has them (all)",
    )
    parser.add_argument(
        "--rows",
        type=parse_positive_int,
        help="file count for --only scale, calls, large, export, log, s3, search (100000), restore (200000)",
    )
    parser.add_argument(
        "--moves-only",
        action="store_true",
        help="for --only large: measure only the move between drives and the folder transfer",
    )
    parser.add_argument(
        "--copy-only", action="store_true", help="for --only large: measure only the copy, and emptying its trash"
    )
    parser.add_argument(
        "--lists-only",
        action="store_true",
        help="for --only large: measure only the WebDAV listing, S3 deletions, rewinds and sharing with a list",
    )
    parser.add_argument(
        "--baseline",
        metavar="COMMIT",
        help="commit to compare against (default: 0.5.0 for crowd and dav, otherwise none)",
    )
    parser.add_argument(
        "--no-baseline",
        dest="baseline",
        action="store_const",
        const="",
        help="measure crowd or dav with this checkout only",
    )
    parser.add_argument(
        "--gateways",
        type=int,
        choices=range(1, MAX_GATEWAYS + 1),
        help="run the crowd benchmark with this many gateways on PostgreSQL, instead of one on SQLite",
    )
    parser.add_argument(
        "--accounts", type=parse_positive_int, help=f"accounts to simulate, up to {MAX_ACCOUNTS} (1000)"
    )
    parser.add_argument(
        "--seconds",
        type=parse_positive_int,
        help=f"duration of crowd's evening part (30), idle (300) or idle-box (600), up to {MAX_SECONDS}",
    )
    parser.add_argument("--with-scans", action="store_true", help="run crowd's evening part with a backlog for OCR")
    parser.add_argument("--backup", type=Path, help="for restore: keep the generated backup in this file, or reuse it")
    parser.add_argument("--json", action="store_true", help="print the figures as JSON")
    return parser


def parse_options(words: list[str]) -> argparse.Namespace:
    """Parse the command line, using the benchmark's default for any size that isn't set by a flag."""
    parser = build_parser()
    options = parser.parse_args(words)
    if (options.accounts or 0) > MAX_ACCOUNTS or (options.seconds or 0) > MAX_SECONDS:
        parser.error(f"--accounts must be at most {MAX_ACCOUNTS}, and --seconds at most {MAX_SECONDS}")
    crowd_options = ["accounts", "gateways"]
    if options.only not in DEFAULT_BASELINES:
        crowd_options.append("baseline")
    if options.only != "crowd" and any(getattr(options, name) != parser.get_default(name) for name in crowd_options):
        parser.error(
            "--accounts, --baseline, --no-baseline and --gateways need --only crowd;"
            " the main table, app-upload, dav, large, latency and restore also take a baseline"
        )
    if options.with_scans and options.only != "crowd":
        parser.error("--with-scans needs --only crowd")
    large_groups = [group for group in ("moves", "copy", "lists") if getattr(options, f"{group}_only")]
    if large_groups and options.only != "large":
        parser.error(f"--{large_groups[0]}-only needs --only large")
    if options.baseline is None:
        options.baseline = DEFAULT_BASELINES.get(options.only, "")
    parts_by_benchmark = {
        "crowd": CROWD_PARTS,
        "scale": SCALE_PARTS,
        "log": LOG_PARTS,
        "restore": DATABASE_PARTS,
        "large": DATABASE_PARTS,
        "latency": DATABASE_PARTS,
        "s3": S3_PARTS,
        "search": DATABASE_PARTS,
    }
    parts = parts_by_benchmark.get(options.only, PARTS)
    options.parts = options.parts or parts
    if not set(options.parts) <= set(parts):
        parser.error(f"--parts: choose from {', '.join(parts)}")
    for name, value in get_sizes(options.only, is_tiny=options.tiny).items():
        if getattr(options, name, None) is None:
            setattr(options, name, value)
    return options


def default_disk() -> Path:
    """Return /var/tmp if it exists, or the system's temporary folder otherwise.

    On many machines the temporary folder is in memory, where flushing is free, so the results would be unrealistically
    good.
    """
    var_tmp = Path("/var/tmp")  # noqa: S108 - only a private folder is created in it
    return var_tmp if var_tmp.is_dir() else Path(tempfile.gettempdir())


def main(words: list[str]) -> int:
    options = parse_options(words)
    if sys.platform != "linux":
        return fail("the benchmark only runs on Linux, because it reads /proc")
    for folder in (options.disk, options.peers):
        if folder and not folder.is_dir():
            return fail(f"{folder}: no such folder")
    if options.baseline and not releases.has_commit(options.baseline):
        return fail(f"this clone has no commit {options.baseline}; fetch it, or add --no-baseline")
    # These two run their own code inside the baseline's gateway modules.
    if options.baseline and options.only in {"large", "restore"} and not releases.has_role_folders(options.baseline):
        return fail(f"{options.baseline} has no cloudgrpc/gateway folder; choose a later baseline")
    if options.peers:
        os.environ["PATH"] = f"{options.peers.resolve()}{os.pathsep}{os.environ['PATH']}"
    return BENCHMARKS[options.only](options)


def measure_transfers(options: argparse.Namespace) -> int:
    # Estimate the disk space needed. Each round uploads its file by up to four methods (about 14 for S3), and each
    # upload is stored twice. Small files take up whole disk blocks.
    size = options.size or 0
    count = options.files or 0
    copies = 8
    if options.only == "s3":
        copies = 30 if "transfers" in options.parts else 2
    needed = 1 << 30 if options.only == "photos" else (size * copies + count * 131_072) * options.rounds
    in_memory = RAM_DISK.is_dir() and shutil.disk_usage(RAM_DISK).free > size * 3
    needed += 0 if in_memory else size * 3
    if shutil.disk_usage(options.disk).free < needed * 1.2:
        return fail(f"{options.disk} needs {needed * 1.2 / (1 << 30):.1f} GiB free; free up space or use --disk")
    with temp_folder(options.disk) as disk, temp_folder(RAM_DISK if in_memory else options.disk) as files:
        measure = measure_deployed if options.only == MAIN_TABLE else measure_http
        return measure(options, disk, files)


def measure_calls(options: argparse.Namespace) -> int:
    from bench import calls

    with temp_folder(options.disk) as disk:
        figures = calls.measure(disk, options.rows, options.repeats)
    print(json.dumps(figures) if options.json else calls.table(figures, options.rows))
    return 0


def measure_large(options: argparse.Namespace) -> int:
    from bench import large

    with temp_folder(options.disk) as disk:
        figures = large.measure(disk, options)
    print(json.dumps({"figures": [asdict(fig) for fig in figures]}) if options.json else large.table(figures))
    return 0


def measure_scale(options: argparse.Namespace) -> int:
    from bench import scale

    with temp_folder(options.disk) as disk:
        figures = scale.measure(disk, options)
    print(json.dumps(asdict(figures)) if options.json else figures)
    return 0


def measure_files(options: argparse.Namespace) -> int:
    from bench import app_upload, change_log, database_latency, export, restore, scans, search, statements

    benchmarks = {
        "app-upload": app_upload,
        "export": export,
        "latency": database_latency,
        "log": change_log,
        "restore": restore,
        "scans": scans,
        "search": search,
        "statements": statements,
    }
    benchmark = benchmarks[options.only]
    with temp_folder(options.disk) as disk:
        figures = benchmark.measure(disk, options)
    print(json.dumps({"figures": [asdict(fig) for fig in figures]}) if options.json else "\n".join(map(str, figures)))
    return 0


def measure_lines(options: argparse.Namespace) -> int:
    from bench import slow_connections

    if os.geteuid():
        return fail("slow connections are simulated with network namespaces; run this as root")
    with temp_folder(options.disk) as disk:
        figures = slow_connections.measure(disk, options.cases, options.round_trip_ms)
    print(json.dumps({"figures": [asdict(fig) for fig in figures]}) if options.json else "\n".join(map(str, figures)))
    return 0


def measure_idle(options: argparse.Namespace) -> int:
    from bench import idle

    with temp_folder(options.disk) as disk:
        figures = idle.measure(
            disk, files=options.files, warm_up_s=options.warm_up_s, seconds=options.seconds, steps=options.steps
        )
    print(json.dumps(asdict(figures)) if options.json else figures)
    return 0


def measure_idle_remote_node(options: argparse.Namespace) -> int:
    from bench import idle_remote_node

    if os.geteuid():
        return fail("remote nodes are simulated with network namespaces; run this as root")
    with temp_folder(options.disk) as disk:
        figures = idle_remote_node.measure(disk, options.seconds)
    print(json.dumps({"figures": [asdict(fig) for fig in figures]}) if options.json else "\n".join(map(str, figures)))
    return 0


def measure_month(options: argparse.Namespace) -> int:
    from bench import seller_month

    with temp_folder(options.disk) as disk:
        figures = seller_month.measure(disk, options.customers, options.days)
    print(json.dumps({"figures": [asdict(fig) for fig in figures]}) if options.json else "\n".join(map(str, figures)))
    return 0


def measure_crowd(options: argparse.Namespace) -> int:
    from bench import crowd, crowd_table

    if os.geteuid() or not shutil.which("caddy") or not shutil.which("ffmpeg"):
        return fail("the crowd benchmark needs caddy, ffmpeg, and root for network namespaces")
    with temp_folder(options.disk) as disk:
        results = crowd.measure(disk, options)
    figures = results.figures(crowd_table.ROWS)
    if options.json:
        print(json.dumps({"figures": figures}))
    elif any(figures.values()):
        print(crowd_table.format_tables(figures, options.accounts, options.baseline, options.gateways or 1))
    return fail("\n".join(results.failures)) if results.failures else 0


def measure_start(options: argparse.Namespace) -> int:
    import build
    from bench import startup

    if stale_kinds := [kind for kind in ("file", "folder") if not build.is_up_to_date(kind)]:
        build.build(stale_kinds)
    environment.say(f"measuring startup times, {options.rounds} rounds …")
    starts = startup.measure(options.rounds)
    sizes = startup.measure_sizes()
    if options.json:
        print(json.dumps({"seconds": {result.what: result.seconds for result in starts}, "bytes": sizes}))
    else:
        startup.show(starts, sizes)
    return 0


def measure_http(options: argparse.Namespace, disk: Path, files: Path) -> int:
    from bench import dav, photos, s3, web

    if options.only == "dav":
        figures = dav.measure(disk, files, options)
    elif options.only == "s3":
        figures = s3.measure(disk, files, options)
    elif options.only == "photos":
        figures = photos.measure(disk, files, options)
    else:
        figures = web.measure(disk, files, options)
    print(json.dumps({"figures": [asdict(fig) for fig in figures]}) if options.json else "\n".join(map(str, figures)))
    return 0


def measure_deployed(options: argparse.Namespace, disk: Path, files: Path) -> int:
    from bench import deployed, peers

    if os.geteuid():
        return fail("machines are simulated with network namespaces; run this as root")
    if "peers" in options.parts and not all(map(shutil.which, peers.PROGRAMS)):
        return fail(
            "can't find weed or minio; run `micromamba create -p DIR -c conda-forge seaweedfs minio-server curl`,"
            " and add --peers DIR/bin"
        )
    results = deployed.measure(disk, files, options)
    print(json.dumps({"figures": results.figures()}) if options.json else deployed.table(results, options))
    return fail("\n".join(results.failures)) if results.failures else 0


# Each benchmark also needs an entry in sizes.py. The tests run every benchmark listed here.
BENCHMARKS: dict[str, Callable[[argparse.Namespace], int]] = {
    MAIN_TABLE: measure_transfers,
    "crowd": measure_crowd,
    "start": measure_start,
    "web": measure_transfers,
    "dav": measure_transfers,
    "s3": measure_transfers,
    "app-upload": measure_files,
    "scale": measure_scale,
    "calls": measure_calls,
    "large": measure_large,
    "photos": measure_transfers,
    "statements": measure_files,
    "export": measure_files,
    "latency": measure_files,
    "log": measure_files,
    "restore": measure_files,
    "search": measure_files,
    "scans": measure_files,
    "lines": measure_lines,
    "idle": measure_idle,
    "idle-box": measure_idle_remote_node,
    "month": measure_month,
}


@contextmanager
def temp_folder(parent: Path) -> Iterator[Path]:
    with tempfile.TemporaryDirectory(prefix="cloudgrpc-bench-", dir=parent, ignore_cleanup_errors=True) as folder:
        yield Path(folder)


def fail(words: str) -> int:
    environment.say(f"error: {words}")
    return 1


def interrupt(_number: int, _frame: object) -> None:
    """Handle SIGTERM like Ctrl-C, so that processes are stopped and folders are removed."""
    raise KeyboardInterrupt


def run(words: list[str]) -> int:
    signal.signal(signal.SIGTERM, interrupt)
    try:
        return main(words)
    except KeyboardInterrupt:
        environment.say("\nstopped")
        return 130
