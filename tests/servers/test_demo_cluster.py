"""Test `cloudgrpc demo-cluster`: its output, restarting failed processes, and leaving no processes behind."""

from __future__ import annotations

import json
import re
import shutil
import signal
import socket
import sqlite3
import subprocess
import sys
from contextlib import ExitStack, closing, suppress
from typing import TYPE_CHECKING

import psutil
import pytest
import requests

from cloudgrpc.config import Web
from cloudgrpc.errors import Exit
from support.processes.environment import clean_environment
from support.processes.program import HOST, PATIENCE_S, free_port, free_ports
from support.runs.waiting import wait_until

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from pathlib import Path

pytestmark = pytest.mark.slow

NODES = 2
CHILD_COUNT = NODES + 2  # nodes, gateway and sandbox


class DemoClusterRun:
    """A running demo-cluster. `close` stops every process that it started."""

    def __init__(self, folder: Path, port: int, node_port: int, nodes: int = NODES, web_port: int = 0) -> None:
        self.folder, self.data, self.port, self.node_port = folder, folder / "data", port, node_port
        self.out, self.err, self.nodes = folder / "demo.out", folder / "demo.err", nodes
        self._web_port = web_port
        self._seen: set[psutil.Process] = set()
        self._process: subprocess.Popen[bytes] | None = None

    def start(self, *extra_args: str, ready: bool = True) -> DemoClusterRun:
        args = ["demo-cluster", "--data-dir", str(self.data), "--nodes", str(self.nodes), *extra_args]
        args += ["--gateway-port", str(self.port), "--node-port", str(self.node_port)]
        output_offset = self.out.stat().st_size if self.out.exists() else 0
        with self.out.open("ab") as out, self.err.open("ab") as err:
            self._process = subprocess.Popen(
                [sys.executable, "-m", "cloudgrpc", *args],
                cwd=self.folder,
                env=self.environment,
                stdin=subprocess.DEVNULL,
                stdout=out,
                stderr=err,
                start_new_session=True,
            )
        if ready:
            wait(lambda: "Press Ctrl-C to stop" in self.screen[output_offset:], "the screen", self)
            self.remember()
        return self

    @property
    def environment(self) -> dict[str, str]:
        home = str(self.folder)
        quick = {"CLOUDGRPC_NODE_DISK_RESERVE_MB": "1", "CLOUDGRPC_CLUSTER_HEARTBEAT_S": "1"}
        page = {"CLOUDGRPC_WEB_PORT": str(self._web_port)}
        return {**clean_environment(), "HOME": home, "XDG_CONFIG_HOME": home, **quick, **page}

    @property
    def screen(self) -> str:
        return self.out.read_text()

    @property
    def process(self) -> subprocess.Popen[bytes]:
        assert self._process is not None
        return self._process

    def children(self) -> list[psutil.Process]:
        return psutil.Process(self.process.pid).children(recursive=True)

    def wait_for_child(self, name: str) -> psutil.Process:
        """Wait for the named child process and return it. A new process briefly has no command line."""
        args = {"gateway": ["gateway"], "node1": ["node", "node1"], "node2": ["node", "node2"]}[name]
        matches: list[psutil.Process] = []

        def is_there() -> bool:
            with suppress(psutil.NoSuchProcess):  # the process may have exited in the meantime
                matches[:] = [child for child in self.children() if child.cmdline()[3 : 3 + len(args)] == args]
            return bool(matches)

        wait(is_there, f"{name} among the children", self)
        return matches[0]

    def surviving_children(self) -> list[psutil.Process]:
        """Return the children recorded by `remember` that are still running."""
        return [child for child in self._seen if child.is_running() and child.status() != psutil.STATUS_ZOMBIE]

    def remember(self) -> None:
        """Record the current children, so that `surviving_children` can later check whether they've exited."""
        self._seen |= set(self.children())

    def shell(self, *words: str) -> subprocess.CompletedProcess[str]:
        return self.run("shell", *words)

    def run(self, role: str, *words: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run(
            [sys.executable, "-m", "cloudgrpc", role, "--gateway", f"{HOST}:{self.port}", *words],
            cwd=self.folder,
            env=self.environment,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=60,
            check=False,
        )

    def stop(self) -> None:
        self.process.send_signal(signal.SIGINT)
        assert self.process.wait(PATIENCE_S) == Exit.OK

    def close(self) -> None:
        if self._process is not None and self._process.poll() is None:
            self._process.send_signal(signal.SIGINT)
            self._process.wait(PATIENCE_S)
        for child in self.surviving_children():
            child.kill()


@pytest.fixture(scope="module")
def demo(tmp_path_factory: pytest.TempPathFactory) -> Iterator[DemoClusterRun]:
    demo = DemoClusterRun(tmp_path_factory.mktemp("demo"), free_port(), free_ports(NODES), web_port=Web().port)
    try:
        with ExitStack() as taken:
            with suppress(OSError):  # another program may already be using the port
                taken.enter_context(closing(socket.create_server((HOST, Web().port))))
            demo.start()
        yield demo
    finally:
        demo.close()


@pytest.fixture(scope="module")
def alice(demo: DemoClusterRun) -> str:
    """Sign Alice up, upload kept.txt to her drive, and return the sign-in code that she used."""
    process = start_shell(demo, "enroll", "alice@example.com", "Alice")
    wait(lambda: "OTP code for alice@example.com: " in demo.screen, "the code", demo)
    code = demo.screen.partition("OTP code for alice@example.com: ")[2][:6]
    output, _ = process.communicate(f"{code}\n", timeout=60)
    assert process.returncode == Exit.OK, output
    (demo.folder / "kept.txt").write_text("kept over restarts")
    assert demo.shell("upload", "kept.txt").returncode == Exit.OK
    return code


def test_demo_prints_addresses_and_example_commands(demo: DemoClusterRun) -> None:
    for expected in (f"{HOST}:{demo.port}", f"{HOST}:{demo.node_port}", f"{HOST}:{demo.node_port + 1}", str(demo.data)):
        assert expected in demo.screen
    command = re.search(r"^  (\S.* shell --gateway \S+) ls$", demo.screen, re.MULTILINE)
    assert command
    assert f"--gateway {HOST}:{demo.port}" in command[1]
    assert len(demo.children()) == CHILD_COUNT


def test_web_app_uses_free_port_when_default_port_is_taken(demo: DemoClusterRun) -> None:
    (address,) = re.findall(rf"^  web +(http://{HOST}:\d+) ", demo.screen, re.MULTILINE)
    assert not address.endswith(f":{Web().port}")
    assert "<title>CloudGrpc</title>" in requests.get(address, timeout=PATIENCE_S).text


def test_data_folder_is_accessible_only_to_its_owner(demo: DemoClusterRun) -> None:
    assert demo.data.stat().st_mode & 0o077 == 0


def test_sign_in_code_is_printed_but_not_logged(demo: DemoClusterRun, alice: str) -> None:
    assert f"OTP code for alice@example.com: {alice} (valid 5 minutes)\n" in demo.screen
    assert all(alice not in log.read_text() for log in (demo.data / "logs").iterdir())


@pytest.mark.usefixtures("alice")
def test_other_emails_are_printed(demo: DemoClusterRun) -> None:
    assert demo.shell("share", "bob@example.com", "kept.txt", "--notify").returncode == Exit.OK
    wait(lambda: "To open it, sign in with your email address." in demo.screen, "the mail", demo)
    assert "alice@example.com" in demo.screen.partition("Mail for bob@example.com")[2]


@pytest.mark.usefixtures("alice")
def test_user_can_buy_storage_with_test_phone_number(demo: DemoClusterRun) -> None:
    tier, phone = re.findall(r"pay --gateway \S+ buy --tier (\w+) --phone (\d+)", demo.screen)[0]
    bought = demo.shell("pay", "buy", "--tier", tier, "--phone", phone, "--yes", "--json")
    assert bought.returncode == Exit.OK, bought.stderr
    assert json.loads(bought.stdout)["quota_bytes"] == (1024 + 250) << 20


@pytest.mark.usefixtures("alice")
@pytest.mark.parametrize("name", ["node1", "gateway"])
def test_killed_child_is_reported_with_log_tail_and_restarted(demo: DemoClusterRun, name: str) -> None:
    killed, log = demo.wait_for_child(name), demo.data / "logs" / f"{name}.log"
    log_before = log.read_text()
    killed.kill()
    wait(lambda: f"Restarting {name}" in demo.screen, f"{name} started again", demo)
    report = re.search(
        rf"^{name} stopped \(killed by SIGKILL\)\. Last lines of (\S+):\n((?:    .*\n)*)",
        demo.screen,
        re.MULTILINE,
    )
    assert report
    assert report[1] == str(log)
    log_lines = [line.removeprefix("    ") for line in report[2].splitlines()]
    assert set(log_lines) <= set(log.read_text().splitlines())
    assert log_lines or not log_before
    assert demo.wait_for_child(name).pid != killed.pid
    demo.remember()
    wait(lambda: demo.shell("ls").returncode == Exit.OK, "the cluster answering", demo)


@pytest.mark.parametrize(("taken", "flag"), [("gateway", "--gateway-port"), ("node", "--node-port")])
def test_port_in_use_is_reported_with_its_flag_and_nothing_starts(tmp_path: Path, taken: str, flag: str) -> None:
    demo = DemoClusterRun(tmp_path, free_port(), free_ports(NODES))
    port = demo.port if taken == "gateway" else demo.node_port + 1
    with closing(socket.create_server((HOST, port))):
        demo.start(ready=False)
        assert demo.process.wait(PATIENCE_S) == Exit.NOT_NOW
    assert str(port) in demo.err.read_text()
    assert flag in demo.err.read_text()
    assert "Traceback" not in demo.err.read_text()
    assert not demo.data.exists() or not list(demo.data.glob("logs/*"))


@pytest.mark.usefixtures("alice")
def test_ctrl_c_stops_all_children_and_files_survive_restart(demo: DemoClusterRun) -> None:
    demo.remember()
    # The recorded processes may also include the decoders that read the uploaded file.
    assert len(psutil.Process(demo.process.pid).children()) == CHILD_COUNT
    demo.stop()
    assert demo.surviving_children() == []
    assert "Traceback" not in demo.err.read_text()

    demo.start()
    assert demo.shell("download", "kept.txt", "again.txt").returncode == Exit.OK
    assert (demo.folder / "again.txt").read_text() == "kept over restarts"


@pytest.mark.usefixtures("alice")
def test_removed_node_is_reported_once_and_not_restarted(demo: DemoClusterRun) -> None:
    message = "node2 was removed by an admin and won't be restarted.\nTo add it"
    with closing(sqlite3.connect(demo.data / "metadata.sqlite3", timeout=10)) as metadata:
        metadata.execute("INSERT INTO removed_node SELECT instance_id, node_id, 1, 0 FROM node WHERE node_id = 'node2'")
        metadata.execute("DELETE FROM copy WHERE node_id = 'node2'")
        metadata.execute("DELETE FROM node WHERE node_id = 'node2'")
        metadata.commit()
    wait(lambda: message in demo.screen, "the removal told", demo)
    demo.remember()
    demo.stop()
    assert demo.surviving_children() == []
    output_offset = len(demo.screen)
    demo.start()
    assert message in demo.screen[output_offset:]
    assert f"{HOST}:{demo.node_port + 1}" not in demo.screen[output_offset:]
    assert len(demo.children()) == CHILD_COUNT - 1
    assert demo.screen.count(message) == 2
    assert "Restarting node2" not in demo.screen
    assert demo.shell("download", "kept.txt", "once more.txt").returncode == Exit.OK


def test_children_exit_when_demo_is_killed(demo: DemoClusterRun) -> None:
    demo.remember()
    assert len(demo.surviving_children()) >= CHILD_COUNT - 1  # an earlier test may have removed node2
    demo.process.kill()
    demo.process.wait()
    wait(lambda: not demo.surviving_children(), "every child ending", demo)


def test_tls_nodes_join_and_removed_node_rejoins_after_its_folder_is_deleted(tmp_path: Path) -> None:
    demo = DemoClusterRun(tmp_path, free_port(), free_ports(1), nodes=1)
    try:
        demo.start("--tls")
        assert "with TLS" in demo.screen
        assert f"--ca {demo.data / 'certs' / 'ca.crt'}" in demo.screen
        assert certificate_states(demo) == ["good"]
        result = demo.run("admin", "--data-dir", str(demo.data), "node", "remove", "node1", "--yes")
        assert result.returncode == Exit.OK, result.stderr
        wait(lambda: "node1 was removed by an admin" in demo.screen, "the removal told", demo)
        demo.stop()
        assert not list((demo.data / "certs").glob("*.code"))
        shutil.rmtree(demo.data / "node_storage_node1")
        demo.start()  # TLS is enabled automatically when the folder contains certificates
        assert demo.screen.count("with TLS") == 2
        assert certificate_states(demo) == ["revoked", "good"]
    finally:
        demo.close()


def certificate_states(demo: DemoClusterRun) -> list[str]:
    """Return each certificate's state: "good", "revoked" or "over" (expired)."""
    result = demo.run("certs", "--data-dir", str(demo.data), "list", "--all", "--json")
    assert result.returncode == Exit.OK, result.stderr
    entries = json.loads(result.stdout)["certificates"]
    return ["revoked" if entry["revoked_at"] else "good" if entry["is_good"] else "over" for entry in entries]


@pytest.mark.soak
def test_self_test_passes(tmp_path: Path) -> None:
    result = subprocess.run(
        [sys.executable, "-m", "cloudgrpc", "demo-cluster", "--self-test", "--data-dir", str(tmp_path / "data")],
        cwd=tmp_path,
        env={**clean_environment(), "HOME": str(tmp_path)},
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        timeout=300,
        check=False,
    )
    assert result.returncode == Exit.OK, result.stdout + result.stderr
    # The nodes also store change log segments, which may be deleted while the self-test is waiting for repair.
    with closing(sqlite3.connect(tmp_path / "data" / "metadata.sqlite3")) as database:
        [(file_chunks,)] = database.execute("SELECT count(*) FROM chunk")
    assert f"all {file_chunks} chunks are back" in result.stdout


def start_shell(demo: DemoClusterRun, *words: str) -> subprocess.Popen[str]:
    """Start a shell command that reads the sign-in code from its standard input."""
    return subprocess.Popen(
        [sys.executable, "-m", "cloudgrpc", "shell", "--gateway", f"{HOST}:{demo.port}", *words],
        cwd=demo.folder,
        env=demo.environment,
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    )


def wait(predicate: Callable[[], object], what: str, demo: DemoClusterRun) -> None:
    def describe() -> str:
        processes = demo.children() if demo.process.poll() is None else []
        children = [child.as_dict(["pid", "status", "cmdline"]) for child in processes]
        return f"{children}\n{demo.screen}\n{demo.err.read_text()}"

    wait_until(predicate, what, PATIENCE_S, describe)
