"""Save the address of the gateway that the nodes on this machine have joined, and read it at every start.

<data folder>/certs/joined.json
"""

from __future__ import annotations

import os
from typing import TYPE_CHECKING

import msgspec
from msgspec import Struct

from cloudgrpc.errors import SettingsWrong
from cloudgrpc.trust import private_files

if TYPE_CHECKING:
    from pathlib import Path

FILE = "joined.json"
LOOPBACK = "127.0.0.1"
# `setup` puts this variable into the service of each node that it creates on the gateway's machine.
IS_LOCAL = "NODE_IS_LOCAL"


class Use(Struct, frozen=True):
    """The use of a join code: digests of the code, and of the public key that it was used for."""

    code: str
    key: str


class JoinRecord(Struct, frozen=True):
    """The gateway that nodes on this machine have joined.

    `host`, `port`: its main port, for users. `cluster_host`, `cluster_port`: its cluster port, for nodes.
    `uses`: by node ID, the use of the node's newest join code.
    """

    cluster_id: str
    host: str
    port: int
    cluster_host: str
    cluster_port: int
    uses: dict[str, Use] = {}


def read_joined(folder: Path) -> JoinRecord | None:
    """Return the record in `folder`, which is certs/, or None if no node has joined from here.

    A local node gets the loopback address instead of its join code's, which the router may since have taken away.
    Raises: SettingsWrong, LocalFile.
    """
    content = private_files.read(folder / FILE, is_secret=False)
    if content is None:
        return None
    try:
        joined = msgspec.json.decode(content, type=JoinRecord)
    except (msgspec.MsgspecError, UnicodeDecodeError) as error:
        raise SettingsWrong(
            faults=f"{folder / FILE}: file is damaged: {error}; join the node to the cluster again"
        ) from error
    return _renamed(joined, joined.host, LOOPBACK) if IS_LOCAL in os.environ else joined


def rename_gateway(folder: Path, former: str, host: str) -> None:
    """Replace a host name in the record. Raises: SettingsWrong, LocalFile."""
    with private_files.changing(folder):
        if joined := read_joined(folder):
            write_joined(folder, _renamed(joined, former, host))


def _renamed(joined: JoinRecord, former: str, host: str) -> JoinRecord:
    names = {field: host for field in ("host", "cluster_host") if getattr(joined, field) == former}
    return msgspec.structs.replace(joined, **names)


def write_joined(folder: Path, joined: JoinRecord) -> None:
    """Save the record in `folder`, which is certs/. Raises: LocalFile."""
    private_files.write(folder / FILE, msgspec.json.format(msgspec.json.encode(joined)) + b"\n")
