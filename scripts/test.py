"""`python3 scripts/test.py`: sets everything up, then runs the checks and the tests.

    scripts/test.py --quick         for each edit: the checks, and the tests that need no cluster and no PostgreSQL
    scripts/test.py                 the checks, every topic, both engines, a story in the browser, a crash of each kind
    scripts/test.py --release       what CI runs: also the slow tests, and those of the executable, which it builds
    scripts/test.py --soak          also the slow tests and the long runs, one test at a time

    scripts/test.py TOPIC…          all tests of these topics but the long runs, without the checks
    scripts/test.py PATH… -k WORD   the same for paths in the checkout, with any arguments of pytest

A test that needs a program such as Chromium or rclone is skipped without it, unless the variable CI is set. The output
of a check appears only if it fails. The last line is `N passed, N failed`, for checks and tests together, and the exit
code is 1 if anything failed. However the run ends, its processes end with it.
"""

from __future__ import annotations

import os
import re
import subprocess
import sys
import tempfile
import textwrap
import time
import xml.etree.ElementTree as ET
from collections import Counter
from concurrent.futures import ThreadPoolExecutor, as_completed
from contextlib import closing
from itertools import pairwise
from pathlib import Path

import environment
from environment import ROOT

sys.path.insert(0, str(ROOT / "tests"))

from support.reaper import Reaper

BIN = environment.VENV / "bin"
EXECUTABLE_TESTS = ROOT / "tests" / "executable"
# Rules of buf's standard set that the proto file breaks. They are excluded, because the API must not change.
BUF_LINT = """{"version": "v2", "lint": {"use": ["STANDARD"], "except": [
    "PACKAGE_DIRECTORY_MATCH", "PACKAGE_VERSION_SUFFIX", "RPC_REQUEST_STANDARD_NAME", "RPC_RESPONSE_STANDARD_NAME"]}}"""
# What runs on Windows. The modules that it imports from the servers' side are not reported.
WINDOWS_TYPES = """--platform win32 --cache-dir .mypy_cache/win32 --follow-imports silent -m environment -m run
    -p cloudgrpc.client -p cloudgrpc.shell -p cloudgrpc.library -p cloudgrpc.admin -p cloudgrpc.terminal
    -m cloudgrpc.cli -m cloudgrpc.trust.private_files -m cloudgrpc.setup.service_user -m cloudgrpc.network.rpc
    -m cloudgrpc.system.files -m cloudgrpc.system.console -m cloudgrpc.system.windows -m cloudgrpc.system.flushing
    -m cloudgrpc.system.shared_flush -m cloudgrpc.system.buffers"""
# Tests wait half of the time, so each core can run two workers. Each has its own PostgreSQL and its own clusters.
WORKERS = min(2 * (os.cpu_count() or 1), 4)
# The tests of one file share a cluster, so one worker runs all of them. The slow files are listed first and start
# first.
SIDE_BY_SIDE = ["-n", str(WORKERS), "--dist", "loadfile", "--no-loadscope-reorder"]

LINES_OF_A_MODULE = 600  # longer modules are reported, because they may have two jobs


def checks() -> dict[str, list[str]]:
    """Return the command of each check by its name."""
    buf = str(BIN / "buf")
    proto = str(ROOT / "proto")
    deno = str(BIN / "deno")
    page = ["--quiet", "-c", "cloudgrpc/web/deno.json"]
    scripts = [path.stem for path in ROOT.glob("scripts/*.py") if path.stem != "bench"]
    return {
        "ruff format": [str(BIN / "ruff"), "format", "--check"],
        "ruff check": [str(BIN / "ruff"), "check"],
        "form": [str(environment.PYTHON), "scripts/form.py"],
        "mypy": [str(BIN / "mypy"), "-p", "cloudgrpc", "-p", "bench", *(f"-m{name}" for name in scripts)],
        "mypy, Windows": [str(BIN / "mypy"), *WINDOWS_TYPES.split()],
        # This also compiles the tests, which every worker would otherwise do at the same time.
        "test collection": [str(environment.PYTHON), "-m", "pytest", "--collect-only", "-qq"],
        "import laws": [str(BIN / "lint-imports"), "--no-logo"],
        "generated code": [str(environment.PYTHON), "scripts/generate.py", "--check"],
        "page bundle": [str(environment.PYTHON), "scripts/page.py", "--check"],
        "page types": [deno, "check", *page, "cloudgrpc/web/src"],
        "page layers": [str(environment.PYTHON), "scripts/page_layers.py"],
        "page lint": [deno, "lint", *page],
        "page format": [deno, "fmt", "--check", *page],
        "page tests": [deno, "test", "--no-check", *page],  # "page types" checks them, too
        "buf lint": [buf, "lint", proto, "--config", BUF_LINT],
        "dependencies": [str(environment.PYTHON), "-m", "deptry", "."],
        "lock files": [str(environment.PYTHON), "scripts/lock.py", "--check"],
    }


def run_checks() -> Counter[str]:
    results: Counter[str] = Counter()
    # Run two checks at the same time, because most of them use only one core.
    with ThreadPoolExecutor(2) as pool:
        running = [pool.submit(run_check, name, command) for name, command in checks().items()]
        for check in as_completed(running):
            passed, words = check.result()
            results["passed" if passed else "failed"] += 1
            print(words, flush=True)
    if long := long_modules():
        print(f"hint   past {LINES_OF_A_MODULE} lines: {', '.join(long)}", flush=True)
    return results


def long_modules() -> list[str]:
    """Return the modules over `LINES_OF_A_MODULE` lines, with their lengths. They may have two jobs."""
    written = {*(ROOT / "cloudgrpc").rglob("*.py"), *(ROOT / "scripts").rglob("*.py")}
    lengths = {path: len(path.read_text(encoding="utf-8").splitlines()) for path in sorted(written)}
    return [
        f"{path.relative_to(ROOT)} ({lines})"
        for path, lines in lengths.items()
        if lines > LINES_OF_A_MODULE and path.parent.name != "pb"
    ]


def run_check(name: str, command: list[str]) -> tuple[bool, str]:
    started = time.perf_counter()
    # buf reads its configuration from the working folder, and also searches it for proto files.
    folder = ROOT / "proto" if "--config" in command else ROOT
    ran = subprocess.run(
        command,
        cwd=folder,
        env=environment.tool_environment(),
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        errors="replace",
        check=False,
    )
    line = f"{'FAILED' if ran.returncode else 'ok':6} {name:16} {time.perf_counter() - started:6.1f} s"
    return not ran.returncode, f"{line}\n{ran.stdout}" if ran.returncode else line


def needs_executable(word: str) -> bool:
    path = (ROOT / word.partition("::")[0]).resolve()
    return EXECUTABLE_TESTS.is_relative_to(path) or path.is_relative_to(EXECUTABLE_TESTS)


def build_executable() -> Counter[str]:
    """Build the executable for tests/executable, unless it exists and was built from the current sources."""
    passed, words = run_check("executable", [sys.executable, "scripts/build.py", "--both", "--if-needed"])
    print(words, flush=True)
    return Counter(["passed" if passed else "failed"])


def run_pytest(words: list[str], folder: Path) -> Counter[str]:
    report = folder / "report.xml"
    command = [str(environment.PYTHON), "-m", "pytest", f"--junitxml={report}", "--durations=25", "-rfEs", *words]
    exit_code = _wait(subprocess.Popen(command, cwd=ROOT, env=environment.tool_environment()))
    results = read_report(report)
    # A bad exit code without a failed test is a failure, too: pytest found no test, got a wrong argument, or crashed.
    if exit_code and not results["failed"]:
        print(f"pytest ended with exit code {exit_code}")
        results["failed"] += 1
    return results


def _wait(process: subprocess.Popen[bytes]) -> int:
    """Wait until pytest has ended, even after Ctrl-C.

    Ctrl-C reaches pytest as well, which then stops its tests and prints its report. A second Ctrl-C ends pytest at
    once.
    """
    try:
        return process.wait()
    except KeyboardInterrupt:
        return process.wait()


def read_report(report: Path) -> Counter[str]:
    """Count the results in pytest's JUnit file. Return an empty counter if pytest did not write the file."""
    if not report.exists():
        return Counter()
    # The file was written by pytest, so it is safe to parse.
    cases = list(ET.parse(report).iter("testcase"))  # noqa: S314
    return Counter(_outcome(case) for case in cases)


def _outcome(case: ET.Element) -> str:
    found = {child.tag for child in case}
    if found & {"failure", "error"}:
        return "failed"
    return "skipped" if "skipped" in found else "passed"


def verdict(results: Counter[str]) -> str:
    skipped = f", {results['skipped']} skipped" if results["skipped"] else ""
    return f"{results['passed']} passed, {results['failed']} failed{skipped}"


def topics() -> list[str]:
    return sorted({path.parent.name for path in ROOT.glob("tests/*/test_*.py")})


def with_paths(words: list[str]) -> list[str]:
    """Replace each topic by its folder."""
    return [
        f"tests/{word}" if word in topics() and before not in {"-k", "-m"} else word
        for before, word in pairwise(["", *words])
    ]


def main(words: list[str]) -> int:
    if {"-h", "--help"} & set(words):
        print(re.sub(r"``?", "", __doc__ or ""))
        print(textwrap.fill(f"Topics: {', '.join(topics())}", 120))
        return 0
    environment.ensure("dev")
    with closing(Reaper(environment.PYTHON)) as reaper, tempfile.TemporaryDirectory() as folder:
        reaper.remove_if_killed(Path(folder))
        results = run(with_paths(words), Path(folder))
    if not words:
        print("The slow tests were left out. --release runs them, and so does a topic's name.")
    print(verdict(results))
    return 1 if results["failed"] else 0


def run(words: list[str], folder: Path) -> Counter[str]:
    everything = not set(words) - {"--soak", "--release", "--quick"}
    results: Counter[str] = Counter()
    if everything:
        results += run_checks()
    if "--release" in words or any(map(needs_executable, words)):
        built = build_executable()
        results += built
        if built["failed"]:
            words = [*words, f"--ignore={EXECUTABLE_TESTS}"]
    # Run one test at a time in two cases: long runs measure speed, and the output of selected tests must stay in order.
    return results + run_pytest(words if "--soak" in words or not everything else [*words, *SIDE_BY_SIDE], folder)


if __name__ == "__main__":
    try:
        sys.exit(main(sys.argv[1:]))
    except KeyboardInterrupt:
        sys.exit(130)
