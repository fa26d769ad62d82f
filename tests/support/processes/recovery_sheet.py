"""Copy a recovery code from a terminal, as an admin would."""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    import pexpect

CODE_PATTERN = r"\w{5}(?:  \w{5}){6}"
GROUP_PROMPT = r"groupe? (\d) [^\r\n]*: "


def copy_code(screen: pexpect.spawn[str]) -> str:
    """Wait for the recovery sheet, then confirm and return its code."""
    screen.expect(CODE_PATTERN)
    return confirm_code(screen)


def confirm_code(screen: pexpect.spawn[str]) -> str:
    """Confirm and return the recovery code that `screen` has just matched."""
    code = str(screen.after)
    screen.expect(r"(Enter|Entrée)\. ")
    screen.sendline("")
    for _ in range(2):
        screen.expect(GROUP_PROMPT)
        number = int(str(screen.after).split()[1])
        screen.sendline(code.split()[number - 1].lower())
    return code
