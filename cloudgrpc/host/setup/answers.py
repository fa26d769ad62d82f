"""Get each `setup` answer from a flag, an interactive prompt, or the default."""

from __future__ import annotations

import getpass
from contextlib import contextmanager
from typing import TYPE_CHECKING

from cloudgrpc.base.text.invisible_characters import trim
from cloudgrpc.client.terminal import terminal, yes_no
from cloudgrpc.common.language import tr
from cloudgrpc.errors import SetupFailed
from cloudgrpc.host.setup import machine

if TYPE_CHECKING:
    import argparse
    from collections.abc import Iterator

# The answer that clears a value, since pressing Enter keeps it.
NONE = "-"


class SetupAnswers:
    """The source of answers for `setup`. `is_asking` means it's interactive, so answers can be corrected.

    Each flag is only used once, so retrying a topic prompts the user instead of failing on the same value again.
    """

    def __init__(self, args: argparse.Namespace, *, is_asking: bool) -> None:
        self.flags = dict(vars(args))
        self.is_asking = is_asking

    def get(self, flag: str, question: str, default: str) -> str:
        """Return the flag's value, falling back to a prompt and then the default. An answer of `NONE` gives ""."""
        if self.flags[flag] is None and self.is_asking:
            self.flags[flag] = ask(_format_prompt(f"{question} [{default}]" if default else question)) or None
        return self.get_flag(flag, default)

    def get_flag(self, flag: str, default: str) -> str:
        """Return the flag's value or the default, like `get` but without prompting."""
        answer = self.flags[flag]
        self.flags[flag] = None
        if answer is None:
            return default
        return "" if answer == NONE else trim(str(answer))

    def secret(self, flag: str, question: str, *, is_set: bool) -> str:
        """Read a secret from the flag's file, or prompt for it without echo. "" means keep the current secret."""
        file = self.flags[flag]
        self.flags[flag] = None
        if file:
            return machine.decode(file.read_bytes(), file).strip()
        if is_set:
            question = tr("{question} [unchanged]", question=question)
        return getpass.getpass(_format_prompt(question)).strip() if self.is_asking else ""

    def has_any(self, *flags: str) -> bool:
        return any(self.flags[flag] not in {None, "", NONE} for flag in flags)

    @contextmanager
    def without_prompts(self) -> Iterator[None]:
        """Disable prompts within the block."""
        was_asking = self.is_asking
        self.is_asking = False
        try:
            yield
        finally:
            self.is_asking = was_asking


def _format_prompt(question: str) -> str:
    return tr("{question}: ", question=question)


def ask(question: str) -> str:
    try:
        return terminal.StdinPrompts().ask(question)
    except EOFError:
        raise KeyboardInterrupt from None


def is_yes(answer: str, flag: str) -> bool:
    """Parse a yes or no answer in any language. Raises: SetupFailed."""
    meaning = yes_no.read(answer)
    if meaning is None:
        raise SetupFailed(reason=tr("{flag} must be yes or no", flag=flag))
    return meaning
