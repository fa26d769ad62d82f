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
from support.clients.admin_cli import admin_words
from support.clients.shell_user import Person, Terminal
from support.clients.terminal_screen import Screen
from support.program import HOST, PATIENCE_S, ROOT, free_port, free_ports

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from support.cluster import Cluster

pytestmark = pytest.mark.slow

PROBE = ROOT / "tests" / "cli" / "imports_probe"
TRIES = 3
BARE: list[Told] = []  # `import grpc` runs: the fastest is used, but each retry measures again
NO_PACKAGES = ("_cython_", "_sysconfigdata_")  # depend on how Python and packages were compiled
SPEAKS = {"google", "msgspec"}  # in addition to the packages that gRPC imports
SEALS = {"_cffi_backend", "_openssl", "cryptography"}
SERVES = {"prometheus_client", "uvloop", "xxhash"}
ZSTD = {"backports"} if sys.version_info < (3, 14) else set()
KEEPS = {"peewee", "playhouse", "psycopg2"}  # peewee imports psycopg2 even when SQLite is used
PROMPT = {"attr", "cmd2", "prompt_toolkit", "pygments", "pyperclip", "rich", "rich_argparse", "wcwidth"}


@dataclass(frozen=True)
class Told:
    """The report that a process wrote at exit."""

    words: str
    packages: frozenset[str]
    cpu_s: float


class Start:
    """Runs commands and collects the packages they imported and the CPU time they used."""

    def __init__(self, cluster: Cluster, folder: Path) -> None:
        self.cluster = cluster
        self.folder = folder
        self.person = Person(cluster, folder)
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
        ran = subprocess.run(
            [sys.executable, *words],
            cwd=self.folder,
            env=self.environment,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=PATIENCE_S,
            check=False,
        )
        assert ran.returncode == exit_code, ran.stdout + ran.stderr

    def role(self, *words: str) -> None:
        self.run("-m", "cloudgrpc", *words)

    def until(self, said: str, *words: str) -> None:
        """Run a command until it prints `said`, then stop it with SIGINT as an admin would."""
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
                assert any(said in line for line in process.stdout), f"it never said {said}"
                process.send_signal(signal.SIGINT)
                process.stdout.read()
                assert process.wait(PATIENCE_S) == Exit.OK
            finally:
                process.kill()

    def told_of(self, words: str) -> Told:
        """Return and delete the report of the process whose command line contains `words`."""
        for path in self.told.glob("*.json"):
            one = json.loads(path.read_text(encoding="utf-8"))
            line = " ".join(one["words"])
            if words in line:
                path.unlink()
                packages = frozenset(name for name in one["packages"] if not name.startswith(NO_PACKAGES))
                return Told(line, packages, one["cpu_s"])
        raise AssertionError(f"no process told of {words}")


@pytest.fixture
def start(calm: Cluster, tmp_path: Path) -> Start:
    start = Start(calm, tmp_path)
    start.person.is_signed_in_as(calm.enroll(f"imports{free_port()}@example.org"))
    return start


def help_(start: Start) -> None:
    start.role("--help")


def version_flag(start: Start) -> None:
    start.role("--version")


def version(start: Start) -> None:
    start.role("version")


def completion(start: Start) -> None:
    start.role("completion", "bash")


def man(start: Start) -> None:
    start.role("man")


def shell_command(start: Start) -> None:
    start.role("shell", "--gateway", start.cluster.address, "ls")


def shell_prompt(start: Start) -> None:
    terminal = start.person.terminal()
    try:
        terminal.expect_exact("/>")
        terminal.sendline("exit")
        assert terminal.left() == Exit.OK
    finally:
        terminal._process.kill()


def pay(start: Start) -> None:
    start.role("pay", "--gateway", start.cluster.address, "tiers")


def admin_status(start: Start) -> None:
    start.role(*admin_words(start.cluster, "--status"))


def admin_dashboard(start: Start) -> None:
    words = [sys.executable, "-m", "cloudgrpc", *admin_words(start.cluster)]
    terminal = Terminal(words, start.folder, {**start.environment, "TERM": "xterm-256color"})
    try:
        Screen(terminal).wait("q Exit")
        terminal.send("q")
        assert terminal.left() == Exit.OK
    finally:
        terminal._process.kill()


def gateway(start: Start) -> None:
    where = ["--host", HOST, "--port", str(free_port()), "--data-dir", str(start.folder / f"data{free_port()}")]
    start.until("admin key", "gateway", *where)


def node(start: Start) -> None:
    name = f"n{free_port()}"
    where = ["--host", HOST, "--data-dir", str(start.folder / name), "--gateway", f"{HOST}:{free_port()}"]
    start.until("joining the gateway", "node", name, str(free_port()), "1", *where)


def demo_cluster(start: Start) -> None:
    # Reserve three ports, because HTTP and the sandbox use the two after the gateway's.
    ports = ["--gateway-port", str(free_ports(3)), "--node-port", str(free_port())]
    data = ["--data-dir", str(start.folder / f"demo{free_port()}")]
    start.until("Press Ctrl-C to stop", "demo-cluster", "--nodes", "1", *ports, *data)


def certs(start: Start) -> None:
    data = ["--data-dir", str(start.folder / f"certs{free_port()}")]
    start.role("certs", *data, "init", "--name", "drive.example.org", "--yes")


def secrets(start: Start) -> None:
    start.role("secrets", "--data-dir", str(start.cluster.data), "list")


# For each command: the function that runs it, text that identifies its command line, the packages it may import, and
# its maximum CPU time as a multiple of `import grpc`. The packages exclude the standard library and anything gRPC
# imports. The maximum is about twice the usual time.
ROLES: list[tuple[Callable[[Start], None], str, set[str], float]] = [
    (help_, "--help", set(), 1.5),
    (version_flag, "--version", set(), 1.5),
    # This command reports the OpenSSL, SQLite and schema versions.
    (version, "version", {"msgspec", "peewee", "psycopg2"} | SEALS, 5),
    (completion, "completion", SPEAKS | {"blake3"}, 6),  # needs all the shell's commands
    (man, "man", SPEAKS | {"blake3"}, 6),
    (shell_command, "ls", SPEAKS, 4),
    (shell_prompt, "shell", SPEAKS | PROMPT, 10),
    (pay, "tiers", SPEAKS | {"rich"}, 4),
    (admin_status, "--status", SPEAKS, 4),
    (admin_dashboard, "admin", SPEAKS | {"platformdirs", "rich", "textual"}, 10),
    # Babel loads the translations of the note for heirs.
    (node, "node", SPEAKS | SERVES | {"babel"}, 7),
    (gateway, "gateway", SPEAKS | SERVES | SEALS | KEEPS | ZSTD | {"blake3", "fido2", "pyotp"}, 22),
    (demo_cluster, "demo-cluster", SPEAKS, 4),
    (certs, "certs", SEALS | {"msgspec"}, 5),
    (secrets, "secrets", SEALS | {"msgspec", "rich"}, 5),
]


@pytest.mark.parametrize(
    ("begin", "words", "wanted", "maximum"), ROLES, ids=[one[0].__name__.strip("_") for one in ROLES]
)
def test_a_role_imports_what_it_needs_and_starts_quickly(
    start: Start, begin: Callable[[Start], None], words: str, wanted: set[str], maximum: float
) -> None:
    for number in range(TRIES):
        if number or not BARE:
            start.run("-c", "import grpc")
            BARE.append(start.told_of("import grpc"))
        bare = BARE[-1] if number else min(BARE, key=lambda told: told.cpu_s)
        begin(start)
        told = start.told_of(f" {words}")
        print(begin.__name__, told.cpu_s / bare.cpu_s, sorted(told.packages - bare.packages))
        if told.cpu_s <= maximum * bare.cpu_s:
            break
    else:
        pytest.fail(f"{told.words} took {told.cpu_s:.2f} s of CPU, import grpc {bare.cpu_s:.2f} s")
    assert told.packages - bare.packages - {"cloudgrpc"} == wanted


def test_what_the_shell_leaves_out_of_grpc_loads_when_it_is_used(start: Start) -> None:
    lines = [
        "import sys, cloudgrpc.system.late_imports as late; late.import_grpc()",
        "assert not sys.modules.keys() & late.UNUSED",
        "import grpc; assert grpc.aio.Channel",
        "import asyncio; asyncio.run(asyncio.sleep(0))",
    ]
    start.run("-c", "\n".join(lines))


def test_the_library_replaces_no_module_of_its_program(start: Start) -> None:
    program = """
from cloudgrpc import Drive
import grpc, types
assert type(grpc.aio) is types.ModuleType
"""
    start.run("-c", program)
