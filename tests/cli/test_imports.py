"""Test which packages each command imports and how much CPU time it takes to start.

Times are relative to the CPU time of `import grpc` in the same run, so a slow or busy machine makes little difference.
"""

from __future__ import annotations

import json
import os
import signal
import subprocess
import sys
from dataclasses import dataclass
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.errors import Exit
from support.clients.admin_cli import admin_args
from support.clients.shell_user import ShellTerminal, ShellUser
from support.clients.terminal_screen import TerminalScreen
from support.processes.program import HOST, PATIENCE_S, ROOT, free_port, free_ports

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from support.clusters.cluster import LocalCluster

pytestmark = pytest.mark.slow

PROBE = ROOT / "tests" / "cli" / "imports_probe"
MAX_ATTEMPTS = 3
BASELINES: list[ProcessImportReport] = []  # runs of `import grpc`: a first attempt uses the fastest, a retry a new one
IGNORED_PREFIXES = ("_cython_", "_sysconfigdata_")  # depend on how Python and packages were compiled
PROTOCOL = {"google", "msgspec"}  # in addition to the packages that gRPC imports
CRYPTO = {"_cffi_backend", "_openssl", "cryptography"}
DECODING = {"webencodings"}  # only if a settings file or a key is read
SERVER = {"prometheus_client", "uvloop", "xxhash"}
DATABASE = {"peewee", "playhouse", "psycopg2"}  # peewee imports psycopg2 even when SQLite is used
INTERACTIVE_SHELL = {"attr", "cmd2", "prompt_toolkit", "pygments", "pyperclip", "rich", "rich_argparse", "wcwidth"}


@dataclass(frozen=True)
class ProcessImportReport:
    """The report that a process wrote at exit."""

    words: str
    packages: frozenset[str]
    cpu_s: float


class StartupProfiler:
    """Runs commands and collects the packages they imported and the CPU time they used."""

    def __init__(self, cluster: LocalCluster, folder: Path) -> None:
        self.cluster = cluster
        self.folder = folder
        self.person = ShellUser(cluster, folder)
        self.told = folder / "told"
        self.told.mkdir()
        self.person.environment |= {
            "IMPORTS_TOLD": str(self.told),
            "PYTHONPATH": os.pathsep.join([str(PROBE), str(ROOT)]),
            "CLOUDGRPC_WEB_PORT": "0",  # the shared cluster is already using the port
            "NO_COLOR": "1",  # otherwise colour codes follow the prompt that a test waits for
        }
        self.environment = self.person.environment

    def run(self, *words: str, exit_code: int = Exit.OK) -> None:
        """Run Python with these arguments and check its exit code."""
        result = subprocess.run(
            [sys.executable, *words],
            cwd=self.folder,
            env=self.environment,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=PATIENCE_S,
            check=False,
        )
        assert result.returncode == exit_code, result.stdout + result.stderr

    def role(self, *words: str) -> None:
        self.run("-m", "cloudgrpc", *words)

    def run_until(self, expected: str, *words: str) -> None:
        """Run a command until it prints `expected`, then stop it with SIGINT as an admin would."""
        with subprocess.Popen(
            [sys.executable, "-m", "cloudgrpc", *words],
            cwd=self.folder,
            env=self.environment,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            text=True,
            start_new_session=True,
        ) as process:
            try:
                assert process.stdout
                assert any(expected in line for line in process.stdout), f"it never said {expected}"
                process.send_signal(signal.SIGINT)
                process.stdout.read()
                assert process.wait(PATIENCE_S) == Exit.OK
            finally:
                process.kill()

    def pop_report(self, words: str) -> ProcessImportReport:
        """Return and delete the report of the process whose command line contains `words`."""
        for path in self.told.glob("*.json"):
            report = json.loads(path.read_text(encoding="utf-8"))
            command_line = " ".join(report["words"])
            if words in command_line:
                path.unlink()
                packages = frozenset(name for name in report["packages"] if not name.startswith(IGNORED_PREFIXES))
                return ProcessImportReport(command_line, packages, report["cpu_s"])
        raise AssertionError(f"no process told of {words}")


@pytest.fixture
def runner(idle_cluster: LocalCluster, tmp_path: Path) -> StartupProfiler:
    start = StartupProfiler(idle_cluster, tmp_path)
    start.person.use_session(idle_cluster.enroll(f"imports{free_port()}@example.org"))
    return start


def help_(start: StartupProfiler) -> None:
    start.role("--help")


def version_flag(start: StartupProfiler) -> None:
    start.role("--version")


def version(start: StartupProfiler) -> None:
    start.role("version")


def completion(start: StartupProfiler) -> None:
    start.role("completion", "bash")


def man(start: StartupProfiler) -> None:
    start.role("man")


def shell_command(start: StartupProfiler) -> None:
    start.role("shell", "--gateway", start.cluster.address, "ls")


def shell_prompt(start: StartupProfiler) -> None:
    terminal = start.person.terminal()
    try:
        terminal.expect_exact("/>")
        terminal.sendline("exit")
        assert terminal.wait_for_exit() == Exit.OK
    finally:
        terminal._process.kill()


def pay(start: StartupProfiler) -> None:
    start.role("pay", "--gateway", start.cluster.address, "tiers")


def admin_status(start: StartupProfiler) -> None:
    start.role(*admin_args(start.cluster, "--status"))


def admin_dashboard(start: StartupProfiler) -> None:
    command = [sys.executable, "-m", "cloudgrpc", *admin_args(start.cluster)]
    terminal = ShellTerminal(command, start.folder, {**start.environment, "TERM": "xterm-256color"})
    try:
        TerminalScreen(terminal).wait("q Exit")
        terminal.send("q")
        assert terminal.wait_for_exit() == Exit.OK
    finally:
        terminal._process.kill()


def gateway(start: StartupProfiler) -> None:
    options = ["--host", HOST, "--port", str(free_port()), "--data-dir", str(start.folder / f"data{free_port()}")]
    start.run_until("admin key", "gateway", *options)


def node(start: StartupProfiler) -> None:
    name = f"n{free_port()}"
    options = ["--host", HOST, "--data-dir", str(start.folder / name), "--gateway", f"{HOST}:{free_port()}"]
    start.run_until("joining the gateway", "node", name, str(free_port()), "1", *options)


def demo_cluster(start: StartupProfiler) -> None:
    # Reserve three ports, because HTTP and the sandbox use the two after the gateway's.
    ports = ["--gateway-port", str(free_ports(3)), "--node-port", str(free_port())]
    data = ["--data-dir", str(start.folder / f"demo{free_port()}")]
    start.run_until("Press Ctrl-C to stop", "demo-cluster", "--nodes", "1", *ports, *data)


def certs(start: StartupProfiler) -> None:
    data = ["--data-dir", str(start.folder / f"certs{free_port()}")]
    start.role("certs", *data, "init", "--name", "drive.example.org", "--yes")


def secrets(start: StartupProfiler) -> None:
    start.role("secrets", "--data-dir", str(start.cluster.data), "list")


# For each command: the function that runs it, text that identifies its command line, the packages it may import, and
# its maximum CPU time as a multiple of `import grpc`. The packages exclude the standard library and anything gRPC
# imports. The maximum is about twice the usual time.
ROLES: list[tuple[Callable[[StartupProfiler], None], str, set[str], float]] = [
    (help_, "--help", set(), 1.5),
    (version_flag, "--version", set(), 1.5),
    # This command reports the OpenSSL, SQLite and schema versions.
    (version, "version", {"blake3", "msgspec", "peewee", "psycopg2"} | CRYPTO, 5),
    (completion, "completion", PROTOCOL | {"blake3", "shtab"}, 6),  # needs all the shell's commands
    (man, "man", PROTOCOL | {"blake3"}, 6),
    (shell_command, "ls", PROTOCOL, 4),
    (shell_prompt, "shell", PROTOCOL | INTERACTIVE_SHELL, 10),
    (pay, "tiers", PROTOCOL | {"rich"}, 4),
    (admin_status, "--status", PROTOCOL | DECODING, 4),
    (admin_dashboard, "admin", PROTOCOL | DECODING | {"platformdirs", "rich", "textual"}, 10),
    # The node needs Babel to translate the README that it leaves on its disk for the admin's heirs.
    (node, "node", PROTOCOL | DECODING | SERVER | {"babel"}, 7),
    (gateway, "gateway", PROTOCOL | DECODING | SERVER | CRYPTO | DATABASE | {"anycrc", "blake3", "fido2", "pyotp"}, 22),
    (demo_cluster, "demo-cluster", PROTOCOL, 4),
    (certs, "certs", CRYPTO | DECODING | {"msgspec"}, 5),
    (secrets, "secrets", CRYPTO | DECODING | {"msgspec", "rich"}, 5),
]


@pytest.mark.parametrize(
    ("begin", "words", "wanted", "maximum"), ROLES, ids=[one[0].__name__.strip("_") for one in ROLES]
)
def test_command_imports_only_what_it_needs_and_starts_quickly(
    runner: StartupProfiler, begin: Callable[[StartupProfiler], None], words: str, wanted: set[str], maximum: float
) -> None:
    for number in range(MAX_ATTEMPTS):
        if number or not BASELINES:
            runner.run("-c", "import grpc")
            BASELINES.append(runner.pop_report("import grpc"))
        baseline = BASELINES[-1] if number else min(BASELINES, key=lambda report: report.cpu_s)
        begin(runner)
        report = runner.pop_report(f" {words}")
        print(begin.__name__, report.cpu_s / baseline.cpu_s, sorted(report.packages - baseline.packages))
        if report.cpu_s <= maximum * baseline.cpu_s:
            break
    else:
        pytest.fail(f"{report.words} took {report.cpu_s:.2f} s of CPU, import grpc {baseline.cpu_s:.2f} s")
    assert report.packages - baseline.packages - {"cloudgrpc"} == wanted
