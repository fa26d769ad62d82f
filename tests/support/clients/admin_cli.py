"""Run `cloudgrpc admin` commands with the admin key of a test cluster."""

from __future__ import annotations

import io
import json
from contextlib import redirect_stderr, redirect_stdout
from typing import TYPE_CHECKING, Any

from cloudgrpc import cli
from cloudgrpc.errors import Exit

if TYPE_CHECKING:
    from support.cluster import Cluster


def admin_key(cluster: Cluster) -> str:
    return (cluster.data / "secrets" / "admin.key").read_text().strip()


def admin_words(cluster: Cluster, *words: object) -> list[str]:
    """Return the arguments for an admin command that reads the admin key from the cluster's data folder."""
    return ["admin", "--gateway", cluster.address, "--data-dir", str(cluster.data), *map(str, words)]


def admin(cluster: Cluster, *words: object, exit_code: int = Exit.OK) -> str:
    """Run an admin command, check its exit code, and return its output.

    The command runs in this process, which is faster than starting the program.
    """
    told = io.StringIO()
    with redirect_stdout(told), redirect_stderr(told):
        left = cli.run(admin_words(cluster, *words))
    assert left == exit_code, f"{left} instead of {exit_code}:\n{told.getvalue()}"
    return told.getvalue()


def exit_code_of(cluster: Cluster, *words: str) -> int:
    with redirect_stdout(io.StringIO()), redirect_stderr(io.StringIO()):
        return cli.run(admin_words(cluster, *words))


def admin_json(cluster: Cluster, *words: object, exit_code: int = Exit.OK) -> Any:
    return json.loads(admin(cluster, *words, "--json", exit_code=exit_code))


def warning_codes(cluster: Cluster) -> set[str]:
    """Return the warning codes from `admin --status`, regardless of its exit code."""
    with redirect_stdout(io.StringIO()) as told:
        cli.run(admin_words(cluster, "--status", "--json"))
    return set(json.loads(told.getvalue())["warning_codes"])
