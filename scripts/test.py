"""Set everything up, then run the checks and tests.

With no arguments, this runs ruff, the quick tests on SQLite, and one scenario per topic against a real cluster. That
takes about five minutes on two cores. Use --changed before you commit, and --release before a release. Any other
arguments go to pytest: a topic, a path or -k WORD runs only those tests, including slow ones, and skips the checks.

Tests that need a program such as Chromium or rclone are skipped if it's missing, unless the CI variable is set. A
check's output is only shown if it fails. The last line is `N passed, N failed`, counting both checks and tests, and the
exit code is 1 if anything failed. All child processes are stopped, however the run ends.
"""

from __future__ import annotations

import argparse
import os
import subprocess
import sys
import tempfile
import textwrap
import time
import xml.etree.ElementTree as ET
from collections import Counter, defaultdict
from concurrent.futures import ThreadPoolExecutor, as_completed
from contextlib import closing
from dataclasses import dataclass
from itertools import pairwise
from pathlib import Path
from typing import TYPE_CHECKING

import environment
import topics
from environment import ROOT

sys.path.insert(0, str(ROOT / "tests"))

from support.runs.reaper import Reaper

if TYPE_CHECKING:
    from collections.abc import Iterable

BIN = environment.VENV / "bin"
EXECUTABLE_TESTS = ROOT / "tests" / "executable"
# Excludes the standard buf rules that the proto file breaks, because the API must not change.
BUF_LINT = """{"version": "v2", "lint": {"use": ["STANDARD"], "except": [
    "PACKAGE_DIRECTORY_MATCH", "PACKAGE_VERSION_SUFFIX", "RPC_REQUEST_STANDARD_NAME", "RPC_RESPONSE_STANDARD_NAME"]}}"""
# mypy arguments for the code that runs on Windows. Errors in the server modules that it imports aren't reported.
WINDOWS_MYPY_ARGS = """--platform win32 --cache-dir .mypy_cache/win32 --follow-imports silent -m environment -m run
    -p cloudgrpc.client -p cloudgrpc.library -m cloudgrpc.cli -m cloudgrpc.host.setup.service_user
    -m cloudgrpc.common.trust.private_files -m cloudgrpc.common.network.rpc -m cloudgrpc.common.system.files
    -m cloudgrpc.common.system.console -m cloudgrpc.common.system.windows -m cloudgrpc.common.system.flushing
    -m cloudgrpc.common.system.shared_flush -m cloudgrpc.common.system.buffers"""
# Tests spend half their time waiting, so each core can run two workers. Each worker has its own PostgreSQL and
# clusters.
WORKERS = min(2 * (os.cpu_count() or 1), 4)
# Tests in the same file share a cluster, so they all run on one worker. Slow files are listed first and start first.
PARALLEL_ARGS = ["-n", str(WORKERS), "--dist", "loadfile", "--no-loadscope-reorder"]
# Each slow `setup` test takes minutes and has its own machines, so keeping a file together would leave workers idle.
# This mode hands out one test at a time, so the longest ones, which are listed first, start on different workers.
SETUP_PARALLEL_ARGS = ["-n", str(WORKERS), "--dist", "loadgroup", "--no-loadscope-reorder"]

# The checks in the default run. CI runs the others afterwards.
FAST_CHECKS = ("ruff format", "ruff check", "test collection")

ALL_PARTS = "all"
SLOWEST_TESTS = 20
SLOWEST_FILES = 10
MAX_MODULE_LINES = 600  # longer modules are reported, as they may be doing two jobs


def list_checks() -> dict[str, list[str]]:
    """Return each check's command, keyed by name."""
    buf = str(BIN / "buf")
    proto = str(ROOT / "proto")
    deno_task = [str(BIN / "deno"), "task", "--quiet", "-c", "cloudgrpc/web/deno.json"]
    scripts = [path.stem for path in ROOT.glob("scripts/*.py") if path.stem != "bench"]
    return {
        "ruff format": [str(BIN / "ruff"), "format", "--check"],
        "ruff check": [str(BIN / "ruff"), "check"],
        "mypy": [str(BIN / "mypy"), "-p", "cloudgrpc", "-p", "bench", *(f"-m{name}" for name in scripts)],
        "mypy, Windows": [str(BIN / "mypy"), *WINDOWS_MYPY_ARGS.split()],
        # This also compiles the tests, which every worker would otherwise do at the same time.
        "test collection": [str(environment.PYTHON), "-m", "pytest", "--collect-only", "-qq"],
        "import laws": [str(BIN / "lint-imports"), "--no-logo"],
        "generated code": [str(environment.PYTHON), "scripts/generate.py", "--check"],
        "generated docs": [str(environment.PYTHON), "scripts/docs.py", "--check"],
        "manual site": [str(environment.PYTHON), "scripts/manual.py", "--check"],
        "translations": [str(environment.PYTHON), "scripts/languages.py", "--check"],
        "page bundle": [str(environment.PYTHON), "scripts/page.py", "--check"],
        "page types": [*deno_task, "check:types"],
        "page layers": [str(environment.PYTHON), "scripts/page_layers.py"],
        "page lint": [*deno_task, "check:lint"],
        "page format": [*deno_task, "check:format"],
        "page tests": [*deno_task, "test"],
        "buf lint": [buf, "lint", proto, "--config", BUF_LINT],
        "dependencies": [str(environment.PYTHON), "-m", "deptry", "."],
        "lock files": [str(environment.PYTHON), "scripts/lock.py", "--check"],
    }


def select_checks(*, is_ci: bool) -> dict[str, list[str]]:
    """Return the checks of the default run, or those that CI adds to it."""
    return {name: command for name, command in list_checks().items() if (name in FAST_CHECKS) != is_ci}


def run_checks(checks: dict[str, list[str]]) -> Counter[str]:
    print(f"Running {len(checks)} checks …", flush=True)
    results: Counter[str] = Counter()
    # Run two checks at the same time, because most of them use only one core.
    with ThreadPoolExecutor(2) as pool:
        running = [pool.submit(run_check, name, command) for name, command in checks.items()]
        for check in as_completed(running):
            passed, output = check.result()
            results["passed" if passed else "failed"] += 1
            print(output, flush=True)
    if long := find_long_modules():
        print(f"hint   modules over {MAX_MODULE_LINES} lines: {', '.join(long)}", flush=True)
    return results


def find_long_modules() -> list[str]:
    """Return the modules longer than `MAX_MODULE_LINES` lines, with their lengths."""
    paths = {*(ROOT / "cloudgrpc").rglob("*.py"), *(ROOT / "scripts").rglob("*.py")}
    lengths = {path: len(path.read_text(encoding="utf-8").splitlines()) for path in sorted(paths)}
    return [
        f"{path.relative_to(ROOT)} ({lines})"
        for path, lines in lengths.items()
        if lines > MAX_MODULE_LINES and path.parent.name != "pb"
    ]


def run_check(name: str, command: list[str]) -> tuple[bool, str]:
    started = time.perf_counter()
    # buf reads its configuration from the working directory, and also searches there for proto files.
    folder = ROOT / "proto" if "--config" in command else ROOT
    result = subprocess.run(
        command,
        cwd=folder,
        env=environment.tool_environment(),
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        errors="replace",
        check=False,
    )
    line = f"{'FAILED' if result.returncode else 'ok':6} {name:16} {time.perf_counter() - started:6.1f} s"
    return not result.returncode, f"{line}\n{result.stdout}" if result.returncode else line


def needs_executable(arg: str) -> bool:
    """Return whether this pytest argument selects any tests of the executable."""
    path = (ROOT / arg.partition("::")[0]).resolve()
    return EXECUTABLE_TESTS.is_relative_to(path) or path.is_relative_to(EXECUTABLE_TESTS)


def build_executable() -> Counter[str]:
    """Build the executable for tests/executable, unless it exists and was built from the current sources."""
    passed, output = run_check("executable", [sys.executable, "scripts/build.py", "--both", "--if-needed"])
    print(output, flush=True)
    return Counter(["passed" if passed else "failed"])


def run_pytest(words: list[str], folder: Path) -> Counter[str]:
    report = folder / "report.xml"
    # `--changed` runs pytest twice. If the second run writes no report, the first must not be counted again.
    report.unlink(missing_ok=True)
    reporting = [f"--junitxml={report}", f"--durations={SLOWEST_TESTS}", "-rfEs"]
    command = [str(environment.PYTHON), "-m", "pytest", *reporting, *words]
    exit_code = _wait(subprocess.Popen(command, cwd=ROOT, env=environment.tool_environment()))
    cases = read_report(report)
    if cases:
        print(format_file_times(cases))
        print(format_topic_times(cases), flush=True)
    results = Counter(case.outcome for case in cases)
    # A non-zero exit code with no failed tests is still a failure: pytest found no tests, got a bad argument, or
    # crashed.
    if exit_code and not results["failed"]:
        print(f"pytest exited with code {exit_code}")
        results["failed"] += 1
    return results


def _wait(process: subprocess.Popen[bytes]) -> int:
    """Wait for pytest to exit, even after Ctrl-C.

    pytest receives the Ctrl-C too, stops its tests and prints its report. A second Ctrl-C stops pytest immediately.
    """
    try:
        return process.wait()
    except KeyboardInterrupt:
        return process.wait()


@dataclass(frozen=True)
class CaseResult:
    """The result of one test. The last test of each file has the CPU time of the whole file and its processes."""

    module: str  # such as "payments.shop.test_plans"
    outcome: str
    cpu_s: float

    @property
    def topic(self) -> str:
        return self.module.partition(".")[0]


def read_report(report: Path) -> list[CaseResult]:
    """Return the results from pytest's JUnit file, or an empty list if pytest didn't write one."""
    if not report.exists():
        return []
    # The file was written by pytest, so it is safe to parse.
    elements = ET.parse(report).iter("testcase")  # noqa: S314
    return [CaseResult(_module(element), _outcome(element), _read_cpu_s(element)) for element in elements]


def _module(case: ET.Element) -> str:
    return case.get("classname", "").removeprefix("tests.")


def _read_cpu_s(case: ET.Element) -> float:
    return sum(float(item.attrib["value"]) for item in case.iter("property") if item.get("name") == "cpu_s")


def _outcome(case: ET.Element) -> str:
    tags = {child.tag for child in case}
    if tags & {"failure", "error"}:
        return "failed"
    return "skipped" if "skipped" in tags else "passed"


def format_file_times(cases: list[CaseResult]) -> str:
    """Return a table of the test files that used the most CPU time."""
    seconds = _total_seconds((case.module, case.cpu_s) for case in cases)
    rows = [f"{module:56} {total:8.1f}" for module, total in list(seconds.items())[:SLOWEST_FILES]]
    return "\n".join([f"{'file':56} {'CPU s':>8}", *rows])


def format_topic_times(cases: list[CaseResult]) -> str:
    """Return a table of each topic's CPU time, largest first, and the total."""
    counts = Counter(case.topic for case in cases)
    seconds = _total_seconds((case.topic, case.cpu_s) for case in cases)
    rows = [f"{topic:16} {counts[topic]:6} {total:8.1f}" for topic, total in seconds.items()]
    total_row = f"{'total':16} {len(cases):6} {sum(seconds.values()):8.1f}"
    return "\n".join([f"{'topic':16} {'tests':>6} {'CPU s':>8}", *rows, total_row])


def _total_seconds(times: Iterable[tuple[str, float]]) -> dict[str, float]:
    """Add up the seconds for each name, and sort the slowest first."""
    totals: defaultdict[str, float] = defaultdict(float)
    for name, seconds in times:
        totals[name] += seconds
    return dict(sorted(totals.items(), key=lambda item: item[1], reverse=True))


def format_summary(results: Counter[str]) -> str:
    skipped = f", {results['skipped']} skipped" if results["skipped"] else ""
    return f"{results['passed']} passed, {results['failed']} failed{skipped}"


def expand_topics(words: list[str]) -> list[str]:
    """Replace each topic name with its test folder."""
    known = topics.all_topics()
    return [
        f"tests/{arg}" if arg in known and before not in {"-k", "-m"} else arg for before, arg in pairwise(["", *words])
    ]


def build_parser() -> argparse.ArgumentParser:
    """Return the parser of this script's own options. All other arguments go to pytest."""
    parser = argparse.ArgumentParser(
        prog="scripts/test.py",
        usage="%(prog)s [--changed [BASE] | --release [PART]] [TOPIC | PATH | pytest argument]…",
        description=__doc__,
        epilog=textwrap.fill(f"Topics: {', '.join(topics.all_topics())}", 120),
        formatter_class=argparse.RawDescriptionHelpFormatter,
        allow_abbrev=False,
    )
    mode = parser.add_mutually_exclusive_group()
    changed = "the checks, and all tests for topics with uncommitted changes, or with any changes since BASE"
    mode.add_argument("--changed", nargs="?", const="HEAD", metavar="BASE", help=changed)
    release = f"the tests that CI leaves out, which take hours, or only one part: {', '.join(topics.RELEASE_PARTS)}"
    mode.add_argument("--release", nargs="?", const=ALL_PARTS, metavar="PART", help=release)
    # What .ci/run adds to the default run.
    mode.add_argument("--ci", action="store_true", help=argparse.SUPPRESS)
    return parser


def main(words: list[str]) -> int:
    parser = build_parser()
    options, pytest_args = parser.parse_known_args(words)
    if options.release not in {None, ALL_PARTS, *topics.RELEASE_PARTS}:
        parser.error(f"--release needs one of these parts, or none: {', '.join(topics.RELEASE_PARTS)}")
    if pytest_args and (options.release or options.ci):
        parser.error("to run only some tests, give their topic, path or -k WORD without any other option")
    try:
        changed_paths = topics.changed_paths(options.changed) if options.changed else []
    except subprocess.CalledProcessError:
        parser.error(f"--changed needs a commit or branch, but Git couldn't compare with {options.changed}")
    environment.ensure("dev")
    started = time.perf_counter()
    with closing(Reaper(environment.PYTHON)) as reaper, tempfile.TemporaryDirectory() as folder:
        reaper.remove_if_killed(Path(folder))
        if options.changed:
            results = run_changed(changed_paths, pytest_args, Path(folder))
        elif options.release:
            parts = list(topics.RELEASE_PARTS) if options.release == ALL_PARTS else [options.release]
            results = run_release(parts, Path(folder))
        elif pytest_args:
            # Selected tests run one at a time, so that their output stays in order.
            results = run_tests(expand_topics(pytest_args), Path(folder))
        else:
            results = run_checks(select_checks(is_ci=options.ci))
            results += run_tests([*PARALLEL_ARGS, "--ci" if options.ci else "--cov"], Path(folder))
    minutes, seconds = divmod(round(time.perf_counter() - started), 60)
    print(f"The run took {minutes} min {seconds} s.")
    if not words:
        print("To check types and test your changes on both databases, run: python3 scripts/test.py --changed")
    print(format_summary(results))
    return 1 if results["failed"] else 0


def run_release(parts: list[str], folder: Path) -> Counter[str]:
    """Run these parts of the release tests, one after another. CI has already run the checks."""
    results: Counter[str] = Counter()
    for part in parts:
        print(f"Release tests: {part}", flush=True)
        parallel_args = SETUP_PARALLEL_ARGS if part == "setup" else PARALLEL_ARGS
        results += run_tests(["--release", *parallel_args, *expand_topics(topics.release_part_topics(part))], folder)
    return results


def run_changed(paths: list[str], words: list[str], folder: Path) -> Counter[str]:
    """Run the checks and the affected topics, plus the default tier if a changed file has no topic."""
    touched = topics.affected_topics(paths)
    shared = [path for path in paths if not topics.topics_for_path(path)]
    print(f"Changed topics: {', '.join(touched) or 'none'}.", flush=True)
    results = run_checks(list_checks())
    if shared:
        print(f"All topics share {shared[0]}, so the default tests run too.", flush=True)
        others = [f"--ignore=tests/{topic}" for topic in touched]
        results += run_tests([*PARALLEL_ARGS, *others, *words], folder)
    if touched:
        results += run_tests([*PARALLEL_ARGS, *expand_topics(touched), *words], folder)
    return results


def run_tests(words: list[str], folder: Path) -> Counter[str]:
    results: Counter[str] = Counter()
    if any(map(needs_executable, words)):
        results += build_executable()
        if results["failed"]:
            words = [*words, f"--ignore={EXECUTABLE_TESTS}"]
    print("Collecting and running the tests …", flush=True)
    return results + run_pytest(words, folder)


if __name__ == "__main__":
    try:
        sys.exit(main(sys.argv[1:]))
    except KeyboardInterrupt:
        sys.exit(130)
