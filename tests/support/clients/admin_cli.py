"""Run `cloudgrpc admin` commands with the admin key of a test cluster."""

from __future__ import annotations

import io
import json
import subprocess
import sys
from contextlib import redirect_stderr, redirect_stdout
from typing import TYPE_CHECKING, Any

from cloudgrpc import __version__, cli
from cloudgrpc.errors import Exit
from support.clients.shell_user import ShellTerminal

if TYPE_CHECKING:
    from pathlib import Path

    from support.clusters.cluster import LocalCluster


def admin_key(cluster: LocalCluster) -> str:
    return (cluster.data / "secrets" / "admin.key").read_text().strip()


def admin_args(cluster: LocalCluster, *words: object) -> list[str]:
    """Return the arguments for an admin command that reads the admin key from the cluster's data folder."""
    return ["admin", "--gateway", cluster.address, "--data-dir", str(cluster.data), *map(str, words)]


def _run(cluster: LocalCluster, *words: object) -> int:
    # This checkout's `admin` rejects the gateway of an earlier release, so that release runs its own.
    if f'__version__ = "{__version__}"' in (cluster.checkout / "cloudgrpc/__init__.py").read_text(encoding="utf-8"):
        return cli.run(admin_args(cluster, *words))
    command = [sys.executable, "-m", "cloudgrpc", *admin_args(cluster, *words)]
    result = subprocess.run(
        command, cwd=cluster.checkout, env=cluster.environment(), capture_output=True, text=True, check=False
    )
    sys.stdout.write(result.stdout)
    sys.stderr.write(result.stderr)
    return result.returncode


def admin(cluster: LocalCluster, *words: object, exit_code: int = Exit.OK) -> str:
    """Run an admin command, check its exit code, and return its output.

    The command runs in this process, which is faster than starting the program.
    """
    output = io.StringIO()
    with redirect_stdout(output), redirect_stderr(output):
        actual = _run(cluster, *words)
    assert actual == exit_code, f"{actual} instead of {exit_code}:\n{output.getvalue()}"
    return output.getvalue()


def admin_streams(cluster: LocalCluster, *words: object, exit_code: int = Exit.OK) -> tuple[str, str]:
    """Like `admin`, but return standard output and standard error separately."""
    with redirect_stdout(io.StringIO()) as stdout, redirect_stderr(io.StringIO()) as stderr:
        actual = _run(cluster, *words)
    assert actual == exit_code, f"{actual} instead of {exit_code}:\n{stdout.getvalue()}{stderr.getvalue()}"
    return stdout.getvalue(), stderr.getvalue()


def admin_exit_code(cluster: LocalCluster, *words: str) -> int:
    with redirect_stdout(io.StringIO()), redirect_stderr(io.StringIO()):
        return cli.run(admin_args(cluster, *words))


def admin_json(cluster: LocalCluster, *words: object, exit_code: int = Exit.OK) -> Any:
    stdout, _ = admin_streams(cluster, *words, "--json", exit_code=exit_code)
    return json.loads(stdout)


def confirm_lower_settings(cluster: LocalCluster) -> None:
    """Apply the lower retention settings that the gateway was restarted with."""
    # On PostgreSQL, a killed gateway's values count until its lease expires.
    cluster.wait(lambda: "retention_differs" not in warning_codes(cluster), what="the gateways to agree")
    admin_streams(cluster, "retention", "--confirm", "--yes")


def warning_codes(cluster: LocalCluster) -> set[str]:
    """Return the warning codes from `admin --status`, regardless of its exit code."""
    with redirect_stdout(io.StringIO()) as output:
        cli.run(admin_args(cluster, "--status", "--json"))
    return set(json.loads(output.getvalue())["warning_codes"])


def start_in_terminal(cluster: LocalCluster, folder: Path, *words: object) -> ShellTerminal:
    """Start a subcommand in a terminal, where it can ask for confirmation."""
    target_args = ["--gateway", cluster.address, "--data-dir", str(cluster.data)]
    command = [sys.executable, "-m", "cloudgrpc", "admin", *target_args, *map(str, words)]
    return ShellTerminal(command, folder, {**cluster.environment(), "TERM": "xterm"})
