"""Load an access key from a file or the environment."""

from __future__ import annotations

import os
from pathlib import Path

from cloudgrpc.base.text import text_files
from cloudgrpc.core.accounts.access_keys import PREFIX, is_access_key
from cloudgrpc.errors import InvalidField, LocalFile

KEY_VARIABLE = "CLOUDGRPC_KEY"
FILE_VARIABLE = "CLOUDGRPC_KEY_FILE"


def load_key(file: str | Path | None = None) -> str:
    """Return the key from `file`, CLOUDGRPC_KEY or CLOUDGRPC_KEY_FILE, in that order, or "" if none is set.

    An empty variable is an error: a script meant for one folder must not fall back to a session, whose root is the
    whole drive.

    Raises: LocalFile, InvalidField.
    """
    if file is None and KEY_VARIABLE in os.environ:
        return _validate_key(os.environ[KEY_VARIABLE], KEY_VARIABLE)
    file = os.environ.get(FILE_VARIABLE) if file is None else file
    if file is None:
        return ""
    if not file:
        raise InvalidField(field="key file", reason="the file name is empty")
    try:
        return _validate_key(text_files.read(Path(file).expanduser()), str(file))
    except OSError as error:
        raise LocalFile(path=file, reason=error.strerror or error) from error
    except (ValueError, RuntimeError) as error:
        # Expanding ~ raises RuntimeError for a user without a home folder.
        raise LocalFile(path=file, reason=error) from error


def _validate_key(text: str, source: str) -> str:
    key = text.strip()
    if not (is_access_key(key) and key.isascii() and key.removeprefix(PREFIX).isalnum()):
        raise InvalidField(field=source, reason=f"must contain only an access key, which starts with {PREFIX}")
    return key
