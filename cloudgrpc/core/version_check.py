"""The oldest release whose programs this one works with, and what happens to older ones.

    an older shell or library   is rejected by the gateway, with a message that says to upgrade it
    an older node               keeps serving its chunks and can fetch its upgrade, and the admin gets a warning

The shell and the library reject any gateway older than themselves, because it would ignore fields it doesn't know.

No other code knows what an older program sends or lacks. A third-party program names no version, and isn't checked.
"""

import re

from cloudgrpc import __version__
from cloudgrpc.errors import ClientOutdated, NotOffered

MINIMUM = "0.11.0"

# `upgrade` calls these on a gateway of any release, to check on it and back it up.
UPGRADE_RPCS = frozenset({"GetSystemStatus", "ListAllNodes", "ListNodeBackups", "BackupMetadata", "ReconcileCluster"})


def is_outdated(version: str) -> bool:
    """Return whether `version` is a release before `MINIMUM`."""
    numbers = _parse(version)
    return bool(numbers) and numbers < _parse(MINIMUM)


def check_client(version: str, rpc_name: str) -> None:
    """Reject a request from an outdated shell or library. Raises: ClientOutdated."""
    if is_outdated(version) and rpc_name not in UPGRADE_RPCS:
        raise ClientOutdated(version=version, minimum=MINIMUM)


def check_gateway(version: str, address: str) -> None:
    """Reject a gateway that's older than this program, or too old to name its version. Raises: NotOffered."""
    if _parse(version) < _parse(__version__):
        message = f"The gateway at {address} is too old. It needs CloudGrpc {__version__} or later."
        raise NotOffered.with_message(message)


def _parse(version: str) -> tuple[int, ...]:
    match = re.match(r"([0-9]{1,9})\.([0-9]{1,9})\.([0-9]{1,9})", version)
    return tuple(map(int, match.groups())) if match else ()
