"""`python3 scripts/bench.py`: measures CloudGrpc as it is deployed, beside SeaweedFS and MinIO.

It reads /proc, so it runs on Linux only. docs/running/performance.md explains the options and what each part needs.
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

if TYPE_CHECKING:
    from collections.abc import Iterator

UNITS = {"": 1, "KIB": 1 << 10, "MIB": 1 << 20, "GIB": 1 << 30}
STEP_BYTES = 32 << 20
MEMORY = Path("/dev/shm")  # noqa: S108 - only private folders are created in it
PARTS = ("near", "peers", "zip", "far")  # of the main table
CROWD_PARTS = ("evening", "units", "home")
OTHERS = ("crowd", "start", "web", "dav", "scale", "calls", "photos", "lines")


def size_of(word: str) -> int:
    found = re.fullmatch(r"(\d+)\s*([KMG]iB)?", word, flags=re.IGNORECASE)
    size = int(found[1]) * UNITS[(found[2] or "").upper()] if found else 0
    if size < STEP_BYTES or size % STEP_BYTES:
        raise argparse.ArgumentTypeError(f"{word}: give a multiple of 32MiB, such as 256MiB or 1GiB")
    return size


def positive(word: str) -> int:
    if not word.isdecimal() or not int(word):
        raise argparse.ArgumentTypeError(f"{word}: must be a number above 0")
    return int(word)


def arguments(words: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="bench.py", description=(__doc__ or "").partition("\n")[0])
    parser.add_argument("--size", type=size_of, default=size_of("1GiB"), help="of the big file (1GiB)")
    parser.add_argument("--files", type=positive, default=1000, help="how many small files (1000)")
    parser.add_argument("--rounds", type=positive, help="of which the median counts (3; for dav 1)")
    parser.add_argument("--disk", type=Path, default=default_disk(), help="where the nodes' chunks lie (%(default)s)")
    parser.add_argument("--peers", type=Path, help="a folder with weed, minio and curl 8, if they are not in PATH")
    parser.add_argument("--parts", nargs="+", choices=PARTS + CROWD_PARTS, help="of the main table or the crowd (all)")
    parser.add_argument("--only", choices=OTHERS, help="measure this instead of the main table")
    parser.add_argument(
        "--rows", type=positive, default=100_000, help="generated files of --only scale and calls (100000)"
    )
    parser.add_argument("--baseline", default="67a93f1", help="the commit that the crowd also meets (%(default)s)")
    parser.add_argument("--accounts", type=positive, default=1000, help="of the crowd, at most 5000 (1000)")
    parser.add_argument("--seconds", type=positive, default=30, help="of the crowd's evening, at most 600 (30)")
    parser.add_argument("--json", action="store_true", help="print the figures as JSON")
    options = parser.parse_args(words)
    if options.accounts > 5000 or options.seconds > 600:
        parser.error("--accounts may be at most 5000, and --seconds at most 600")
    parts = CROWD_PARTS if options.only == "crowd" else PARTS
    options.parts = options.parts or parts
    if not set(options.parts) <= set(parts):
        parser.error(f"--parts: choose from {', '.join(parts)}")
    options.rounds = options.rounds or (1 if options.only == "dav" else 3)
    return options


def default_disk() -> Path:
    """Return /var/tmp if it exists, else the system's folder for temporary files.

    On many machines, the folder for temporary files is in memory. Flushing costs nothing there, so the results would be
    too good.
    """
    lasting = Path("/var/tmp")  # noqa: S108 - only a private folder is created in it
    return lasting if lasting.is_dir() else Path(tempfile.gettempdir())


def main(words: list[str]) -> int:
    options = arguments(words)
    if sys.platform != "linux":
        return refuse("the bench reads /proc, so it runs on Linux only")
    if options.only == "start":
        return start_up(options.rounds, is_json=options.json)
    if not options.disk.is_dir():
        return refuse(f"{options.disk}: no such folder")
    if options.peers:
        os.environ["PATH"] = f"{options.peers.resolve()}{os.pathsep}{os.environ['PATH']}"
    others = {"calls": measure_calls, "lines": measure_lines, "scale": measure_scale, "crowd": measure_crowd}
    return others.get(options.only, transfers)(options)


def transfers(options: argparse.Namespace) -> int:
    # Each round stores its file twice, in up to three ways. Small files occupy whole disk blocks.
    needed = 1 << 30 if options.only == "photos" else (options.size * 6 + options.files * 131_072) * options.rounds
    in_memory = MEMORY.is_dir() and shutil.disk_usage(MEMORY).free > options.size * 3
    needed += 0 if in_memory else options.size * 3
    if shutil.disk_usage(options.disk).free < needed * 1.2:
        return refuse(f"{options.disk} has not the {needed * 1.2 / (1 << 30):.1f} GiB free that this takes; see --disk")
    with folder_in(options.disk) as disk, folder_in(MEMORY if in_memory else options.disk) as files:
        return (measure_http if options.only else measure_deployed)(options, disk, files)


def measure_calls(options: argparse.Namespace) -> int:
    from bench import calls

    with folder_in(options.disk) as disk:
        figures = calls.measure(disk, options.rows)
    print(json.dumps(figures) if options.json else calls.table(figures, options.rows))
    return 0


def measure_scale(options: argparse.Namespace) -> int:
    from bench import scale

    with folder_in(options.disk) as disk:
        figures = scale.measure(disk, options.rows, seconds=options.rounds)
    print(json.dumps(asdict(figures)) if options.json else figures)
    return 0


def measure_lines(options: argparse.Namespace) -> int:
    from bench import lines

    if os.geteuid():
        return refuse("slow lines are made of network namespaces, which need root")
    with folder_in(options.disk) as disk:
        figures = lines.measure(disk)
    print(json.dumps({"figures": [asdict(one) for one in figures]}) if options.json else "\n".join(map(str, figures)))
    return 0


def measure_crowd(options: argparse.Namespace) -> int:
    from bench import crowd

    if os.geteuid() or not shutil.which("caddy") or not shutil.which("ffmpeg"):
        return refuse("the crowd needs caddy, ffmpeg, and root for network namespaces")
    with folder_in(options.disk) as disk:
        results = crowd.measure(disk, options)
    figures = results.figures(crowd.ROWS)
    print(json.dumps({"figures": figures}) if options.json else crowd.tables(figures, options))
    return refuse("\n".join(results.failures)) if results.failures else 0


def start_up(rounds: int, *, is_json: bool) -> int:
    import build
    from bench import start

    if wanted := [kind for kind in ("file", "folder") if not build.is_fresh(kind)]:
        build.build(wanted)
    environment.say(f"measuring starts, {rounds} rounds …")
    starts = start.measure(rounds)
    sizes = start.sizes()
    if is_json:
        print(json.dumps({"seconds": {each.what: each.seconds for each in starts}, "bytes": sizes}))
    else:
        start.show(starts, sizes)
    return 0


def measure_http(options: argparse.Namespace, disk: Path, files: Path) -> int:
    from bench import dav, photos, web

    if options.only == "dav":
        figures = dav.measure(disk, files, options.size, options.files, options.rounds)
    elif options.only == "photos":
        figures = photos.measure(disk, files, options.rounds)
    else:
        figures = web.measure(disk, files, options.size, options.rounds)
    print(json.dumps({"figures": [asdict(one) for one in figures]}) if options.json else "\n".join(map(str, figures)))
    return 0


def measure_deployed(options: argparse.Namespace, disk: Path, files: Path) -> int:
    from bench import deployed, peers

    if os.geteuid():
        return refuse("the machines are network namespaces, which need root")
    if "peers" in options.parts and not all(map(shutil.which, peers.PROGRAMS)):
        return refuse(
            "the peers are missing; run `micromamba create -p DIR -c conda-forge seaweedfs minio-server curl`,"
            " and add --peers DIR/bin"
        )
    size = options.size
    count = options.files
    results = deployed.measure(disk, files, size=size, count=count, rounds=options.rounds, parts=options.parts)
    print(json.dumps({"figures": results.figures()}) if options.json else deployed.table(results, size, count))
    return refuse("\n".join(results.failures)) if results.failures else 0


@contextmanager
def folder_in(parent: Path) -> Iterator[Path]:
    with tempfile.TemporaryDirectory(prefix="cloudgrpc-bench-", dir=parent, ignore_cleanup_errors=True) as folder:
        yield Path(folder)


def refuse(words: str) -> int:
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
