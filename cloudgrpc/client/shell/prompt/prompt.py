"""The shell's interactive prompt. cmd2 edits, stores and completes the lines, and `Shell.run_line` runs them."""

from __future__ import annotations

import logging
import os
import shlex
from typing import TYPE_CHECKING, Any

import cmd2
from cmd2.exceptions import Cmd2ShlexError, EmptyStatement
from cmd2.parsing import StatementParser

from cloudgrpc import __version__
from cloudgrpc.client.shell.line_parser import LOCAL_PREFIX, find_redirection, split_words
from cloudgrpc.client.shell.prompt.completer import Completer
from cloudgrpc.common.system.executable import debounce_signal

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

    from cloudgrpc.client.shell.prompt.line_history import CommandHistory
    from cloudgrpc.client.shell.shell import Shell
    from cloudgrpc.client.terminal.parser import Command

log = logging.getLogger(__name__)

# The maximum number of completions to list in a single column with descriptions.
MAX_SINGLE_COLUMN_ITEMS = 7


class ParsedCommand(cmd2.Statement):
    """An input line, split into words using POSIX shell rules.

    cmd2's own parser would break up words that contain a quote, `>`, `|` or `;`.
    """

    @property
    def argv(self) -> list[str]:
        return [LOCAL_PREFIX] if self.command == LOCAL_PREFIX else _split_command(self.raw)


class CommandLineParser(StatementParser):
    def parse(self, line: str) -> ParsedCommand:
        if line.lstrip().startswith(LOCAL_PREFIX):
            return ParsedCommand("", raw=line, command=LOCAL_PREFIX)
        try:
            words = _split_command(line)
        except ValueError as error:
            raise Cmd2ShlexError(str(error)) from error
        if not words:
            raise EmptyStatement
        return ParsedCommand(shlex.join(words[1:]), raw=line, command=words[0])


class PromptCommandSet(cmd2.CommandSet["ShellPrompt"]):
    """A group of shell commands, adapted for cmd2.

    cmd2 only accepts one instance of each type, so `_replace_commands` creates a subclass for every group.
    """

    def __init__(self, commands: Sequence[Command], run: Callable[[cmd2.Statement], bool | None]) -> None:
        super().__init__()
        for command in commands:
            setattr(self, f"do_{command.name}", _make_handler(command, run))


class ShellPrompt(cmd2.Cmd):
    # Remove these cmd2 methods because the shell has its own commands with the same names. `_replace_commands` disables
    # the rest of cmd2's commands.
    for _name in ("do_help", "do_history", "do_quit"):
        delattr(cmd2.Cmd, _name)

    def __init__(self, shell: Shell, history: CommandHistory) -> None:
        super().__init__(
            allow_cli_args=False,
            allow_clipboard=False,
            allow_redirection=False,
            intro="\n".join(_format_greeting(shell)),
            shortcuts={},
        )
        self._shell = shell
        self._history = history
        # In a packaged executable, the loader forwards signals, so they can arrive twice. `debounce_signal` drops the
        # duplicate.
        self.sigint_handler = debounce_signal(self.sigint_handler)  # type: ignore[method-assign]
        self.termination_signal_handler = debounce_signal(self.termination_signal_handler)  # type: ignore[method-assign]
        self._completer = Completer(shell.commands, lambda: shell.places(waits_for_connection=False))
        self.statement_parser = CommandLineParser()
        self._refresh_prompt_text()
        self._replace_commands()
        for line in history.read():
            self.main_session.history.append_string(line)

    def default(self, statement: cmd2.Statement) -> bool | None:
        """Run a line. cmd2 calls this method for every line except Ctrl-D, even if the command does not exist."""
        if statement.command in self._shell.commands:
            self._history.add(statement.raw.rstrip())
        should_exit = self._shell.run_line(statement.raw)
        self._refresh_prompt_text()
        return should_exit

    def do__eof(self, _: cmd2.Statement | str) -> bool:
        """Exit the shell. cmd2 calls this method on Ctrl-D."""
        print()
        return True

    def complete(self, text: str, line: str, begidx: int, endidx: int, custom_settings: Any = None) -> cmd2.Completions:
        """Return the completions for `text`, which is line[begidx:endidx].

        This overrides cmd2's method, which splits the line differently.
        """
        del begidx, custom_settings
        try:
            candidates = self._completer.complete(line[:endidx])
        except Exception:
            # A bug in tab completion must not discard the line that the user is typing.
            log.debug("tab completion failed unexpectedly", exc_info=True)
            candidates = []
        # Take the type from the session instead of importing it: prompt_toolkit is a dependency of cmd2, not of
        # CloudGrpc.
        style = type(self.active_session.complete_style)
        self.active_session.complete_style = style(
            "COLUMN" if len(candidates) <= MAX_SINGLE_COLUMN_ITEMS else "MULTI_COLUMN"
        )
        items = [
            cmd2.CompletionItem(text + item.rest, display=item.name, display_meta=item.meaning) for item in candidates
        ]
        return cmd2.Completions(items, is_sorted=True, allow_finalization=False)

    def _replace_commands(self) -> None:
        """Replace cmd2's built-in commands, which are meant for programmers, with the shell's commands."""
        for name in self.get_all_commands():
            if name != "_eof":
                setattr(self, f"do_{name}", None)
        for title, commands in self._shell.commands.groups().items():
            group = type("Group", (PromptCommandSet,), {"DEFAULT_CATEGORY": title})
            self.register_command_set(group(commands, self.default))

    def _refresh_prompt_text(self) -> None:
        who = self._shell.who
        where = self._shell.where
        if "NO_COLOR" in os.environ:
            self.prompt = f"{who} {where}> " if where else f"{who}> "
        else:
            self.prompt = f"\x1b[32m{who}\x1b[0m \x1b[1;34m{where}\x1b[0m> " if where else f"{who}> "


def _split_command(line: str) -> list[str]:
    """Return the words before any redirection, since the system shell has its own rules. Raises: ValueError."""
    span = find_redirection(line)
    return (span and split_words(line[: span[0]])) or split_words(line)


def _format_greeting(shell: Shell) -> Iterator[str]:
    yield f"CloudGrpc {__version__} at {shell.gateway.address}."
    yield "Type help to list all commands, or exit to quit. Press Tab to autocomplete."
    if not shell.where:
        yield "To get started, type: login EMAIL   or: enroll EMAIL NAME"


def _make_handler(command: Command, run: Callable[[cmd2.Statement], bool | None]) -> Callable[[cmd2.Statement], Any]:
    """Return the method that cmd2 calls for a command.

    cmd2 reads the command's name from `__name__`, and its help text from `__doc__`.
    """

    def handle(statement: cmd2.Statement) -> bool | None:
        return run(statement)

    handle.__name__ = f"do_{command.name}"
    handle.__doc__ = command.summary
    return handle
