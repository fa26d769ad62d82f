"""`python3 scripts/bench.py`: measures speed, CPU time and memory, and compares them with bare gRPC.

    --size 1GiB     size of the big file
    --files 1000    number of small files, of 4 KiB each
    --rounds 3      rounds, which alternate with bare gRPC
    --disk DIR      folder for the nodes' chunks during the run (default: /var/tmp)
    --json          print only the figures, for programs
    --only start    measure only the executable's size and start-up; builds it if necessary
    --only web      measure only the page in Chromium, and transfers by HTTP against gRPC
    --only dav      measure only WebDAV, by default in one round; needs rclone
    --only scale    measure only one gateway against two, and the metadata of --rows 100000 generated files
    --only direct   measure whole commands through the gateway and straight to the nodes, by default in one round
    --only photos   measure only what photos cost in CPU time and on a phone's line
    --only lines    measure only transfers with nodes on slow lines; needs root

It reads /proc, so it runs on Linux only. In scripts/bench, ops.py and start.py explain what is measured and how, and
roofline.py explains the comparison with bare gRPC.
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
    from collections.abc import Callable, Iterator

    from bench.ops import Row

UNITS = {"": 1, "KIB": 1 << 10, "MIB": 1 << 20, "GIB": 1 << 30}
# Sizes are rounded to whole chunks, because the comparison with bare gRPC transfers only whole chunks.
PIECE_BYTES = 4 << 20
COMPARED_BYTES, COMPARED_ROUNDS = 256 << 20, 5  # for the comparison of clusters with and without encryption at rest
MEMORY = Path("/dev/shm")  # noqa: S108 - only private folders are created in it

# The targets for a file of 1 GiB, two copies and 1,000 small files. Each has the row, the column, the comparison and
# the limit.
LIMITS = [
    ("upload", "ratio", ">=", 0.6),
    ("upload", "cpu_total", "<", 9.0),
    ("download", "ratio", ">=", 0.75),
    ("download", "cpu_total", "<", 4.5),
    ("upload-small", "files_s", ">=", 150.0),
    ("upload-sealed", "ratio", ">=", 0.95),
    ("download-sealed", "ratio", ">=", 0.95),
    *(
        (op, f"{who} MiB", "<", 200.0)
        for op in ("upload", "download", "upload-8", "download-stalled")
        for who in ("gateway", "nodes")
    ),
]


def size_of(word: str) -> int:
    found = re.fullmatch(r"(\d+)\s*([KMG]iB)?", word, flags=re.IGNORECASE)
    size = int(found[1]) * UNITS[(found[2] or "").upper()] if found else 0
    if size < 8 * PIECE_BYTES or size % (8 * PIECE_BYTES):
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
    parser.add_argument("--rounds", type=positive, help="in turns with the roofline (3; for dav and direct 1)")
    parser.add_argument("--disk", type=Path, default=default_disk(), help="where the nodes' chunks lie (%(default)s)")
    parser.add_argument(
        "--only", choices=["start", "web", "dav", "scale", "direct", "photos", "lines"], help="only this part"
    )
    parser.add_argument("--rows", type=positive, default=100_000, help="generated files of --only scale (100000)")
    parser.add_argument("--json", action="store_true", help="print the figures as JSON")
    options = parser.parse_args(words)
    options.rounds = options.rounds or (1 if options.only in {"dav", "direct"} else 3)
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
    if options.only == "lines":
        return measure_lines(options)
    return measure_scale(options) if options.only == "scale" else transfers(options)


def transfers(options: argparse.Namespace) -> int:
    # Every round stores its file on two nodes, and so do the eight parallel uploads. Small files occupy whole disk
    # blocks.
    needed = options.size * 2 * (options.rounds + 1) + options.files * options.rounds * 32_768
    needed += min(options.size, COMPARED_BYTES) * 4 * (COMPARED_ROUNDS + 1)
    needed *= {"web": 3, "dav": 2}.get(options.only, 1)  # they upload in several ways
    if options.only == "direct":  # each round deletes its clusters
        needed = options.size * 14 + options.files * 65_536
    if options.only == "photos":
        needed = 1 << 30
    in_memory = MEMORY.is_dir() and shutil.disk_usage(MEMORY).free > options.size * 2
    needed += 0 if in_memory else options.size * 2
    if shutil.disk_usage(options.disk).free < needed * 1.2:
        return refuse(f"{options.disk} has not the {needed * 1.2 / (1 << 30):.1f} GiB free that this takes; see --disk")
    with folder_in(options.disk) as disk, folder_in(MEMORY if in_memory else options.disk) as files:
        if options.only:
            return (measure_direct if options.only == "direct" else measure_http)(options, disk, files)
        rows = measure(options, disk, files)
    if options.json:
        print(json.dumps({"rows": [rounded(row) for row in rows]}))
    else:
        show(rows, options, in_memory)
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


def start_up(rounds: int, *, is_json: bool) -> int:
    import build
    from bench import start

    if wanted := [kind for kind in ("file", "folder") if not build.is_fresh(kind)]:
        build.build(wanted)
    environment.say(f"measuring starts, {rounds} rounds …")
    starts, sizes = start.measure(rounds), start.sizes()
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


def measure_direct(options: argparse.Namespace, disk: Path, files: Path) -> int:
    from bench import direct

    if not shutil.which("curl"):
        return refuse("curl is not installed, and downloads are compared with it")
    figures = direct.measure(disk, files, options.size, options.files, options.rounds)
    print(json.dumps({"figures": figures}) if options.json else direct.table(figures, options.size, options.files))
    return 0


def measure(options: argparse.Namespace, disk: Path, files: Path) -> list[Row]:
    from bench import ops

    with ops.running(disk, files) as bench:
        steps: dict[str, Callable[[], Row]] = {
            "upload": lambda: bench.upload(options.size, options.rounds),
            "download": lambda: bench.download(options.size, options.rounds),
            "upload-small": lambda: bench.upload_small(options.files, options.rounds),
            "upload-8": lambda: bench.upload_at_once(options.size),
            "download-stalled": lambda: bench.download_stalled(options.size),
        }
        rows = []
        for op, step in steps.items():
            environment.say(f"measuring {op} …")
            bench.start_afresh()
            rows.append(step())
    from bench import sealing

    environment.say("measuring what encryption at rest costs …")
    return rows + sealing.compare(disk, files, min(options.size, COMPARED_BYTES), COMPARED_ROUNDS)


@contextmanager
def folder_in(parent: Path) -> Iterator[Path]:
    with tempfile.TemporaryDirectory(prefix="cloudgrpc-bench-", dir=parent, ignore_cleanup_errors=True) as folder:
        yield Path(folder)


def rounded(row: Row) -> dict[str, object]:
    def short(value: object) -> object:
        if isinstance(value, dict):
            return {key: short(each) for key, each in value.items()}
        return round(value, 3) if isinstance(value, float) else value

    return {key: short(value) for key, value in asdict(row).items()}


def show(rows: list[Row], options: argparse.Namespace, in_memory: bool) -> None:
    from rich.console import Console
    from rich.table import Table

    table = Table(title=f"one file of {options.size >> 20} MiB, two copies; {options.files} files of 4 KiB")
    for heading in ("", "MiB/s", "files/s", "bare gRPC", "ratio"):
        table.add_column(heading, justify="right" if heading else "left")
    for heading in ("client", "gateway", "nodes", "all"):
        table.add_column(f"CPU-s/GiB\n{heading}", justify="right")
    for heading in ("gateway", "a node"):
        table.add_column(f"grew MiB\n{heading}", justify="right")
    for row in rows:
        speeds = [figure(row.mib_s, 1), figure(row.files_s, 1), figure(row.roofline_mib_s, 1), figure(row.ratio, 2)]
        costs = [figure(row.cpu_s_per_gib.get(who), 2) for who in ("client", "gateway", "nodes")]
        grown = [figure(row.rss_growth_mib.get(who), 0) for who in ("gateway", "nodes")]
        table.add_row(row.op, *speeds, *costs, figure(row.cpu_total, 2), *grown)
    console = Console(width=None if sys.stdout.isatty() else 140)
    console.print(table)
    console.print(
        "the ratio of a -sealed row is to the -plain one beside it: [encryption] at_rest on and off", markup=False
    )
    console.print(f"nodes on {options.disk}, the client's files {'in memory' if in_memory else 'beside them'}")
    for words, holds in limits(rows):
        console.print(f"  [green]holds[/]   {words}" if holds else f"  [bold red]BROKEN[/]  {words}")


def figure(value: float | None, digits: int) -> str:
    return "" if value is None else f"{value:,.{digits}f}"


def limits(rows: list[Row]) -> list[tuple[str, bool]]:
    """Return each target in words, and whether this run reached it. The targets apply to the default sizes."""
    by_op = {row.op: row for row in rows}
    judged = []
    for op, name, sign, bound in LIMITS:
        row = by_op[op]
        measured = row.rss_growth_mib[name.split()[0]] if name.endswith(" MiB") else getattr(row, name)
        holds = measured >= bound if sign == ">=" else measured < bound
        judged.append((f"{op}: {name} {measured:.2f}, promised {sign} {bound:g}", holds))
    return judged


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
