"""Run shell commands as a script would: without a terminal, and with the default options."""

from __future__ import annotations

import tempfile
from pathlib import Path
from typing import TYPE_CHECKING

from support.clients.shell_user import ShellUser

if TYPE_CHECKING:
    from drive_model.history import ModelHistory


def run(history: ModelHistory, name: str, *words: str) -> str:
    """Run a command that must succeed, and return its output."""
    return _run(history, name, words, exit_code=0)


def run_ignoring_failure(history: ModelHistory, name: str, *words: str) -> str:
    return _run(history, name, words, exit_code=None)


def attempt(history: ModelHistory, name: str, *words: str, flag: str) -> bool:
    """Run a command, and return False if it asked for `flag`. The caller's checks notice any other failure."""
    output = run_ignoring_failure(history, name, *words)
    is_refused = f"add {flag}" in output.lower()
    if is_refused:
        history.append_to_log(f" (refused without {flag})")
    return not is_refused


def restore(history: ModelHistory, name: str, *words: str) -> bool:
    """Run a command that restores something, confirming it if necessary. Return whether that was necessary."""
    if attempt(history, name, *words, flag="--reveal"):
        return False
    run(history, name, *words, "--reveal")
    return True


def _run(history: ModelHistory, name: str, words: tuple[str, ...], exit_code: int | None) -> str:
    with tempfile.TemporaryDirectory() as folder:
        shell = ShellUser(history.drive.cluster, Path(folder))
        shell.use_session(history.users[name])
        return shell.run_in_process(*words, exit_code=exit_code)
