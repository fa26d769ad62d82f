"""The address of the gateway that this machine's nodes have joined, which they read at every startup.

It is stored in <data folder>/certs/joined.json.
"""

from __future__ import annotations

import os
from typing import TYPE_CHECKING

import msgspec
from msgspec import Struct

from cloudgrpc.common.trust import private_files
from cloudgrpc.errors import SettingsWrong

if TYPE_CHECKING:
    from pathlib import Path

FILE = "joined.json"
LOOPBACK = "127.0.0.1"
# An environment variable that `setup` sets in the service of each node it creates on the gateway's machine.
IS_LOCAL_ENV_VAR = "NODE_IS_LOCAL"


class JoinCodeUse(Struct, frozen=True):
    """A record of a used join code: the digests of the code and of the public key it was used for."""

    code: str
    key: str


class JoinRecord(Struct, frozen=True):
    """The gateway that this machine's nodes have joined.

    `host` and `port` are its main address, for users. `cluster_host` and `cluster_port` are its cluster address, for
    nodes. `uses` maps each node ID to the record of that node's most recent join code.
    """

    cluster_id: str
    host: str
    port: int
    cluster_host: str
    cluster_port: int
    uses: dict[str, JoinCodeUse] = {}


def read_join_record(folder: Path) -> JoinRecord | None:
    """Read the join record from `folder` (certs/), or return None if no node has joined from here.

    For a local node, the address from the join code is replaced with the loopback address, because the router may have
    reassigned it since.

    Raises: SettingsWrong, LocalFile.
    """
    content = private_files.read(folder / FILE, is_secret=False)
    if content is None:
        return None
    try:
        record = msgspec.json.decode(content, type=JoinRecord)
    except (msgspec.MsgspecError, UnicodeDecodeError) as error:
        raise SettingsWrong(
            faults=f"{folder / FILE}: file is damaged: {error}; join the node to the cluster again"
        ) from error
    return _replace_host(record, record.host, LOOPBACK) if IS_LOCAL_ENV_VAR in os.environ else record


def rename_gateway(folder: Path, old_host: str, host: str) -> None:
    """Change the gateway's hostname in the join record. Raises: SettingsWrong, LocalFile."""
    with private_files.lock_folder(folder):
        if record := read_join_record(folder):
            write_join_record(folder, _replace_host(record, old_host, host))


def _replace_host(record: JoinRecord, old_host: str, host: str) -> JoinRecord:
    changes = {field: host for field in ("host", "cluster_host") if getattr(record, field) == old_host}
    return msgspec.structs.replace(record, **changes)


def write_join_record(folder: Path, record: JoinRecord) -> None:
    """Save the join record in `folder` (certs/). Raises: LocalFile."""
    private_files.write(folder / FILE, msgspec.json.format(msgspec.json.encode(record)) + b"\n")
