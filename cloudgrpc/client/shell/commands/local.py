"""The shell's commands for this computer: lcd, lpwd, and !COMMAND."""

from __future__ import annotations

import os
import subprocess
import sys
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING

from cloudgrpc.client.terminal import render
from cloudgrpc.client.terminal.completion_hints import LOCAL_FOLDER
from cloudgrpc.client.terminal.home_paths import expand_home
from cloudgrpc.client.terminal.parser import Command, CommandParser
from cloudgrpc.common.system import console
from cloudgrpc.errors import LocalCommandFailed, LocalFile, UsageWrong

if TYPE_CHECKING:
    import argparse


def _build_lcd_parser() -> CommandParser:
    parser = CommandParser(
        "lcd",
        "Change the local folder used by upload, download, sync and !COMMAND.",
        """
        lcd ~/photos
        lcd -            back to the previous folder
        lcd              to your home folder
        """,
    )
    LOCAL_FOLDER.apply_to(
        parser.add_argument("path", metavar="FOLDER", nargs="?", help="folder to change to (default: your home folder)")
    )
    return parser


class LocalCommands:
    def __init__(self) -> None:
        self._previous = "."

    def build_commands(self) -> list[Command]:
        summary = "Show the current folder on this computer."
        return [
            Command("Change the current folder on this computer.", _build_lcd_parser(), self._lcd),
            Command(summary, CommandParser("lpwd", f"{summary} Use !ls to list its contents.", "lpwd"), self._lpwd),
        ]

    def _lcd(self, args: argparse.Namespace) -> None:
        target = {None: expand_home("~"), "-": self._previous}.get(args.path, args.path)
        before = self._previous
        # The user must be able to leave a folder that was deleted.
        with suppress(LocalFile):
            before = _get_current_folder()
        try:
            os.chdir(target)
        except OSError as error:
            raise LocalFile(path=target, reason=error.strerror or error) from error
        self._previous = before
        print(f"The local folder is now {render.printable(_get_current_folder())}")

    def _lpwd(self, _: argparse.Namespace) -> None:
        print(render.printable(_get_current_folder()))


def run_local(command: str, *, is_prompting: bool) -> None:
    """Run a command in the system shell. At the prompt, an empty command opens that shell.

    Raises: UsageWrong, LocalFile; LocalCommandFailed in a script, so that the script stops.
    """
    words = command.split()
    if words[:1] == ["cd"] and set(command).isdisjoint(";&|"):
        raise UsageWrong(reason="!cd has no lasting effect; use lcd to change the local folder")
    if not words and not is_prompting:
        raise UsageWrong(reason="! must be followed by a command")
    # The command mustn't consume the rest of the script from standard input.
    stdin = None if is_prompting else subprocess.DEVNULL
    process = start_local(command if words else "", stdin, is_prompting=is_prompting)
    if is_prompting:
        wait_at_prompt(process)
    elif process.wait():
        raise LocalCommandFailed(returncode=process.returncode)


def start_local(command: str, stdin: int | None, *, is_prompting: bool) -> subprocess.Popen[bytes]:
    """Start a command in the system shell. Raises: LocalFile."""
    shell_command = console.build_shell_command(command, is_interactive=is_prompting)
    sys.stdout.flush()
    try:
        return subprocess.Popen(shell_command, stdin=stdin)  # noqa: S603 - the user typed it
    except OSError as error:
        raise LocalFile(path=error.filename or "System shell", reason=error.strerror or error) from error


def wait_at_prompt(process: subprocess.Popen[bytes]) -> None:
    while process.returncode is None:
        # Ctrl-C is meant for the command, which may keep running (an editor, for example).
        with suppress(KeyboardInterrupt):
            process.wait()


def _get_current_folder() -> str:
    try:
        return str(Path.cwd())
    except OSError as error:
        raise LocalFile(path="Local folder", reason=error.strerror or error) from error
