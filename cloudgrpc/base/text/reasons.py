"""Build translatable error reasons in layers that don't know which language the command uses."""

from __future__ import annotations

import errno
import os
from typing import TYPE_CHECKING, Any

from cloudgrpc.base.languages import Phrase, TranslatableText

if TYPE_CHECKING:
    from collections.abc import Sequence

SYSTEM_REASONS = {
    errno.ENOENT: TranslatableText("No such file or directory"),
    errno.ENOTDIR: TranslatableText("Not a directory"),
    errno.EACCES: TranslatableText("Permission denied"),
    errno.EROFS: TranslatableText("Read-only file system"),
    errno.ENOSPC: TranslatableText("No space left on device"),
    errno.EIO: TranslatableText("Input/output error"),
}


def describe_os_error(error: OSError) -> str:
    """Return the reason for an operating system error, without the error number or path."""
    # Windows and some libraries give more specific messages for the same error numbers.
    if error.errno in SYSTEM_REASONS and error.strerror == os.strerror(error.errno):
        return SYSTEM_REASONS[error.errno]
    return error.strerror or str(error)


def format_setting_error(setting: str, reason: str) -> Phrase:
    """Return a message that names a setting or flag and says what is wrong with it."""
    return Phrase("{setting}: {reason}", setting=setting, reason=reason)


def join_reasons(reasons: Sequence[str]) -> Phrase:
    """Join reasons with line breaks, keeping each one translatable."""
    facts: dict[str, Any] = {f"line{number}": reason for number, reason in enumerate(reasons)}
    return Phrase("\n".join(f"{{{name}}}" for name in facts), **facts)
