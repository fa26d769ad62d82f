"""Let a command access both the admin's files and the server's files, which may belong to different users."""

from __future__ import annotations

from contextlib import AbstractContextManager, nullcontext
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Callable


@dataclass(frozen=True)
class Invocation:
    """How the admin started a command. The defaults apply unless they used sudo on another user's server."""

    # The folder the admin ran the command from.
    folder: Path = Path()
    # A context manager that runs its block with the service user's permissions. Import modules before entering it.
    as_service: Callable[[], AbstractContextManager[None]] = nullcontext
    # The service user's home or data folder, if the process has kept root privileges.
    service_home: Path | None = None
    # The user and group IDs of the user who ran sudo.
    owner: tuple[int, int] | None = None

    def permissions_for(self, path: Path) -> AbstractContextManager[None]:
        """Return a context manager that applies the right permissions for accessing `path`.

        Root must not follow symlinks that the service user could have planted.
        """
        if self.service_home and path.absolute().is_relative_to(self.service_home):
            return self.as_service()
        return nullcontext()
