"""Test the command line: messages, exit codes, and how gateways and nodes start and stop."""

from __future__ import annotations

import os
import re
import signal
import socket
import sqlite3
import subprocess
import sys
from contextlib import closing
from typing import TYPE_CHECKING

import pytest

from cloudgrpc import __version__, cli
from cloudgrpc.errors import Exit
from support.processes.environment import clean_environment
from support.processes.program import HOST, ROOT, free_port

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from pathlib import Path

    from support.clusters.cluster import LocalCluster

pytestmark = pytest.mark.slow

INTERRUPTS = """
import os, signal, sys
class Interrupts:
    @staticmethod
    def find_spec(name, *_):
        if name == "cloudgrpc.cli":
            os.kill(os.getpid(), signal.SIGINT)
sys.meta_path.insert(0, Interrupts)
"""


@pytest.fixture
def stopped_cluster(make_cluster: Callable[..., LocalCluster]) -> LocalCluster:
    """Return a cluster with no processes started yet."""
    return make_cluster(nodes=0, start=False)


@pytest.fixture
def taken_port() -> Iterator[int]:
    with closing(socket.create_server((HOST, 0))) as listener:
        yield int(listener.getsockname()[1])


def run_failing_gateway(cluster: LocalCluster, *words: str, **settings: object) -> subprocess.CompletedProcess[str]:
    """Run a gateway that is expected to fail at startup."""
    data_and_port = ["--data-dir", str(cluster.data), *([] if "--port" in words else ["--port", str(cluster.port)])]
    return cluster.run("gateway", *data_and_port, *words, timeout_s=60, **settings)


def assert_fails(result: subprocess.CompletedProcess[str], exit_code: int, *words: str) -> None:
    """Check the exit code, and that stderr ends with an error line followed by a hint line."""
    assert result.returncode == exit_code, result.stderr
    assert "Traceback" not in result.stderr
    error, hint = result.stderr.strip().splitlines()[-2:]
    assert error.endswith(".")
    assert hint
    for fragment in words:
        assert fragment in error


# Help and usage


def test_ctrl_c_during_import_exits_without_traceback(tmp_path: Path) -> None:
    (tmp_path / "sitecustomize.py").write_text(INTERRUPTS)
    environment = {**clean_environment(), "PYTHONPATH": f"{tmp_path}:{ROOT}"}
    command = [sys.executable, "-m", "cloudgrpc", "--version"]
    result = subprocess.run(command, env=environment, capture_output=True, text=True, check=False)
    assert (result.returncode, result.stderr) == (-signal.SIGINT, "")


def test_help_lists_every_role_and_every_exit_code(stopped_cluster: LocalCluster) -> None:
    result = stopped_cluster.run("--help")
    assert result.returncode == 0
    for role in cli.MODULES:
        assert re.search(rf"^ +{role}\b", result.stdout, re.MULTILINE), role
    _, _, codes = result.stdout.partition("exit codes:")
    assert set(re.findall(r"\d+", codes)) == {str(code) for name, code in vars(Exit).items() if name.isupper()}


@pytest.mark.parametrize("role", cli.MODULES)
def test_every_role_has_help(role: str, capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(SystemExit) as raised:
        cli.main([role, "--help"])
    assert raised.value.code == 0
    assert f"cloudgrpc {role}" in capsys.readouterr().out


@pytest.mark.parametrize(
    "words",
    [
        [],
        ["nonsense"],
        ["--nonsense"],
        ["gateway", "--nonsense"],
        ["gateway", "--port", "x"],
        ["gateway", "--log-level", "loud"],
        ["gateway", "more"],
        ["node"],
        ["node", "node1", "9001"],
        ["node", "node1", "x", "2"],
        ["node", "node1", "9001", "x"],
        ["node", "node1", "9001", "1", "500"],
        ["node", "node1", "localhost", "9001", "2", "--host", "127.0.0.2"],
    ],
    ids=" ".join,
)
def test_invalid_arguments_print_usage(words: list[str], capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(SystemExit) as raised:
        cli.main(words)
    assert raised.value.code == Exit.USAGE
    assert capsys.readouterr().err.startswith("usage: cloudgrpc")


@pytest.mark.parametrize(
    ("words", "what"),
    [
        (["Node_1", "9001", "2"], "node ID"),
        (["../x", "9001", "2"], "node ID"),
        (["node1", "70000", "2"], "port 70000"),
        (["node1", "-1", "2"], ""),
        (["node1", "9001", "0"], "capacity"),
        (["node1", "9001", "nan"], "capacity"),
        (["node1", "9001", "inf"], "capacity"),
    ],
)
def test_invalid_node_arguments_are_usage_errors(
    words: list[str], what: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    with pytest.raises(SystemExit) as raised:
        cli.main(["node", *words, "--data-dir", str(tmp_path / "data")])
    assert raised.value.code == Exit.USAGE
    assert what in capsys.readouterr().err
    assert not (tmp_path / "data").exists()


def test_launcher_works_from_any_folder(tmp_path: Path) -> None:
    environment = {key: value for key, value in clean_environment().items() if not key.startswith("PYTHON")}
    result = subprocess.run(
        [sys.executable, str(ROOT / "cloudgrpc.py"), "--version"],
        cwd=tmp_path,
        env=environment,
        capture_output=True,
        text=True,
        check=True,
    )
    assert result.stdout == f"cloudgrpc {__version__}\n"


# Settings


def test_all_settings_errors_are_reported_together_with_their_source(stopped_cluster: LocalCluster) -> None:
    config = stopped_cluster.folder / "own.toml"
    config.write_text(
        "[gateway]\nport = 70000\nprot = 1\n[cluster]\nwrite_quorum = 3\nsecret = 'short'\n"
        "[clutser]\nx = 1\n[drive]\nsilence_s = -1\n"
    )
    environment = {"upkeep_round_s": "soon", "upkeep_ronud_s": "1"}
    result = stopped_cluster.run(
        "gateway", "--config", str(config), "--data-dir", str(stopped_cluster.data / "x"), **environment
    )
    assert result.returncode == Exit.USAGE
    assert "Traceback" not in result.stderr
    for problem in (
        "own.toml: [gateway] prot",
        "own.toml: [clutser]",
        "own.toml: [drive] silence_s",
        "[cluster] write_quorum: can't be greater than replication_factor",
        "[cluster] secret",
        "CLOUDGRPC_UPKEEP_ROUND_S",
        "CLOUDGRPC_UPKEEP_RONUD_S",
    ):
        assert problem in result.stderr, problem
    assert not (stopped_cluster.data / "x").exists()
    assert "short" not in result.stderr.replace("shorter", ""), "a secret is not repeated"


def test_missing_or_invalid_config_file_is_usage_error(stopped_cluster: LocalCluster) -> None:
    broken = stopped_cluster.folder / "broken.toml"
    broken.write_text("[gateway\nport=")
    for path in (broken, stopped_cluster.folder / "missing.toml"):
        result = stopped_cluster.run("gateway", "--config", str(path))
        assert result.returncode == Exit.USAGE
        assert str(path) in result.stderr
        assert "Traceback" not in result.stderr


# Startup failures


def test_gateway_reports_port_in_use(stopped_cluster: LocalCluster, taken_port: int) -> None:
    result = run_failing_gateway(stopped_cluster, "--port", str(taken_port))
    assert_fails(result, Exit.NOT_NOW, str(taken_port), "in use")
    assert "--port" in result.stderr


def test_node_reports_port_in_use(stopped_cluster: LocalCluster, taken_port: int) -> None:
    result = stopped_cluster.run("node", "node1", str(taken_port), "1", "--data-dir", str(stopped_cluster.data))
    assert_fails(result, Exit.NOT_NOW, str(taken_port), "in use")


def test_plaintext_is_limited_to_loopback_unless_settings_allow_it(stopped_cluster: LocalCluster) -> None:
    for host in ("0.0.0.0", "192.0.2.7"):
        assert_fails(run_failing_gateway(stopped_cluster, "--host", host), Exit.NOT_NOW, "without TLS", host)
    node = stopped_cluster.run(
        "node", "node1", str(free_port()), "1", "--data-dir", str(stopped_cluster.data), "--host", "0.0.0.0"
    )
    assert_fails(node, Exit.NOT_NOW, "without TLS")
    assert not stopped_cluster.node_folder("node1").exists()
    port = str(stopped_cluster.port)
    allowed = subprocess.Popen(
        [sys.executable, "-m", "cloudgrpc", "gateway", "--host", "0.0.0.0", "--port", port],
        env=stopped_cluster.environment(cluster_allow_plaintext=True, data_folder=stopped_cluster.data),
        cwd=stopped_cluster.logs,
        stdout=subprocess.PIPE,
        text=True,
    )
    with allowed:
        try:
            assert allowed.stdout is not None
            assert "gateway" in allowed.stdout.readline()
            assert f"0.0.0.0:{port}" in allowed.stdout.readline()
        finally:
            allowed.terminate()


@pytest.mark.parametrize("name", ["data folder", "database"])
def test_unusable_data_folder_or_database_is_reported_without_traceback(
    stopped_cluster: LocalCluster, name: str
) -> None:
    path = stopped_cluster.folder / "place"
    if name == "database":
        path.mkdir()
        (path / "metadata.sqlite3").write_bytes(b"this is no database, but somebody's letter" * 100)
    else:
        path.write_text("a file")
    result = run_failing_gateway(stopped_cluster, "--data-dir", str(path))
    assert_fails(result, Exit.UNAVAILABLE if name == "database" else Exit.NOT_NOW)
    if name == "database":
        assert (path / "metadata.sqlite3").read_bytes().startswith(b"this is no database"), "nothing was touched"


def test_unreachable_postgresql_is_reported_without_traceback_or_password(stopped_cluster: LocalCluster) -> None:
    password = "a-password-nobody-sees"
    settings = {"database_host": HOST, "database_port": free_port(), "database_password": password}
    result = run_failing_gateway(stopped_cluster, database_wait_at_start=False, **settings)
    assert result.returncode == Exit.UNAVAILABLE
    assert "database is unavailable" in result.stderr
    assert "Traceback" not in result.stderr
    assert password not in result.stderr + result.stdout


def test_second_gateway_on_same_data_folder_fails_and_first_keeps_running(stopped_cluster: LocalCluster) -> None:
    stopped_cluster.start_gateway()
    result = run_failing_gateway(stopped_cluster, "--port", str(free_port()))
    assert_fails(result, Exit.NOT_NOW, "in use by another process", str(stopped_cluster.data))
    assert stopped_cluster.send_code("alice@example.org")


def test_database_from_newer_version_is_rejected_and_left_unchanged(stopped_cluster: LocalCluster) -> None:
    stopped_cluster.start_gateway()
    stopped_cluster.stop_gateway()
    path = stopped_cluster.data / "metadata.sqlite3"
    with closing(sqlite3.connect(path)) as connection, connection:
        columns = [row[1] for row in connection.execute("PRAGMA table_info(schema_step)") if row[5] == 0]
        values = ["9999_future" if column == "name" else "2099-01-01" for column in columns]
        placeholders = ", ".join("?" * len(values))
        connection.execute(f"INSERT INTO schema_step ({', '.join(columns)}) VALUES ({placeholders})", values)
    before = (
        stopped_cluster.rows("SELECT name, sql FROM sqlite_master ORDER BY name"),
        stopped_cluster.rows("SELECT * FROM schema_step"),
    )
    assert_fails(run_failing_gateway(stopped_cluster), Exit.NOT_NOW, "newer version", "9999_future")
    after = (
        stopped_cluster.rows("SELECT name, sql FROM sqlite_master ORDER BY name"),
        stopped_cluster.rows("SELECT * FROM schema_step"),
    )
    assert after == before


# Start and stop


def test_gateway_startup_prints_addresses_and_settings_but_not_admin_key(
    make_cluster: Callable[..., LocalCluster],
) -> None:
    idle = make_cluster(nodes=0, start=False, as_deployed=True)
    program = idle.start_gateway()
    output = program.out.read_text().splitlines()
    assert output[0] == f"CloudGrpc {__version__} gateway"
    lines = {line[2:13].strip(): line[14:] for line in output[1:]}
    assert lines["listens on"] == idle.address
    assert lines["database"] == f"SQLite in {idle.data / 'metadata.sqlite3'}"
    assert lines["pool"] == "0 GB, will grow as nodes join"
    assert "printed here" in lines["email"]
    assert lines["payments"] == "transfers and vouchers only (no Campay account)"
    key = idle.data / "secrets" / "admin.key"
    assert lines["admin key"] == f"in {key}"
    assert key.read_text().strip() not in program.out.read_text() + program.err.read_text()


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT])
def test_gateway_and_node_exit_cleanly_on_signal(
    make_cluster: Callable[..., LocalCluster], number: signal.Signals
) -> None:
    cluster = make_cluster(nodes=1)
    for name in ("node1", "gateway"):
        program = cluster.programs[name]
        os.kill(program.pid, number)
        assert program.wait() == Exit.OK
        assert "Traceback" not in program.err.read_text()


def test_node_started_first_creates_owner_only_data_folder(stopped_cluster: LocalCluster) -> None:
    stopped_cluster.data.rmdir()
    stopped_cluster.start_node("node1", ready=False, cluster_secret="one of the settings, not a file")
    stopped_cluster.wait(lambda: stopped_cluster.node_folder("node1").is_dir(), what="its folder")
    assert stopped_cluster.data.stat().st_mode & 0o077 == 0


def test_data_folder_and_secrets_have_owner_only_permissions(stopped_cluster: LocalCluster) -> None:
    stopped_cluster.data.rmdir()
    stopped_cluster.start_gateway()
    assert stopped_cluster.data.stat().st_mode & 0o077 == 0
    for path in (stopped_cluster.data / "secrets").iterdir():
        assert path.stat().st_mode & 0o777 == 0o600
