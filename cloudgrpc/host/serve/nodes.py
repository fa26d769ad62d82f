"""Run a node for each disk that's present, and stop it if its disk disappears."""

from __future__ import annotations

import os
import random
import time
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING

from cloudgrpc.common.language import tr
from cloudgrpc.common.network import rpc
from cloudgrpc.common.system import locks
from cloudgrpc.common.trust import private_files
from cloudgrpc.common.trust.credentials import CERTS_FOLDER, Credentials
from cloudgrpc.common.trust.identity import node_identity
from cloudgrpc.common.trust.join_record import IS_LOCAL_ENV_VAR
from cloudgrpc.core.accounts.shared_quotas import MEASURED_VARIABLE
from cloudgrpc.errors import CloudError, Exit
from cloudgrpc.host.child_process import ChildProcess
from cloudgrpc.host.serve import disks, ownership
from cloudgrpc.host.serve.options import report
from cloudgrpc.host.serve.state import edit_state
from cloudgrpc.host.setup import local_nodes
from cloudgrpc.node.stores.folder_reader import FolderReader

if TYPE_CHECKING:
    from collections.abc import Mapping
    from pathlib import Path

    from cloudgrpc.config import Config
    from cloudgrpc.host.serve.state import KnownDisk, ServerState
    from cloudgrpc.host.supervisor import Supervisor

# How long the file test waits for a node that has just been started.
JOIN_TIMEOUT_S = 60.0
# By default, Linux never uses these ports for outgoing connections, so they stay free while a node restarts.
PORTS = range(61000, 65536)
MAX_PORT_ATTEMPTS = 20


class LocalNodes:
    """The nodes on the server's own disks. `environment` contains extra environment variables for them.

    If `log` is set, the nodes write to that file instead of the terminal.
    """

    def __init__(
        self, config: Config, supervisor: Supervisor, environment: Mapping[str, str], log: Path | None = None
    ) -> None:
        self._log = log
        self._config = config
        self._supervisor = supervisor
        self._environment = environment
        # Each started node, with the folder that it was started on.
        self._started: dict[str, tuple[ChildProcess, str]] = {}
        self._missing_ids: set[str] = set()
        self._join_deadlines: dict[str, float] = {}
        # The number of times a node has registered with the gateway or lost its disk.
        self.change_count = 0

    @property
    def are_joining(self) -> bool:
        running_ids = [node_id for node_id, (child, _) in self._started.items() if not child.exit_reason]
        return any(time.monotonic() < self._join_deadlines.get(node_id, 0) for node_id in running_ids)

    def update(self, state: ServerState) -> None:
        """Start and stop nodes to match the disks. Raises: CloudError or OSError, after trying every node."""
        errors = []
        for disk in state.disks:
            try:
                self._update_node(disk, state)
            except Exception as error:  # noqa: BLE001 - one broken disk mustn't keep the others offline
                errors.append(error)
        if errors:
            raise errors[0]

    def _update_node(self, disk: KnownDisk, state: ServerState) -> None:
        is_usable = disk.is_new or disks.is_present(disk, state)
        child, folder = self._started.get(disk.node_id, (None, ""))
        if child and (not is_usable or folder != disk.folder):
            self._supervisor.stop(child)
            del self._started[disk.node_id]
            self.change_count += 1
        if not is_usable and disk.node_id not in self._missing_ids:
            self._missing_ids.add(disk.node_id)
            _report_unusable(disk, state)
        # If `serve` was killed, its previous node may still be shutting down.
        if is_usable and disk.node_id not in self._started and not locks.is_locked(disk.store / "lock"):
            self._start(disk)
            self._missing_ids.discard(disk.node_id)

    def _start(self, disk: KnownDisk) -> None:
        data_folder = self._config.data_folder
        disks.link(disk, data_folder)
        words = ["node", disk.node_id, str(self._choose_port(disk)), disk.capacity_gb]
        # The code is single-use, so its file can stay until the next start. The node reads it again if it's restarted.
        code_file = data_folder / CERTS_FOLDER / f"{disk.node_id}.code"
        code_file.unlink(missing_ok=True)
        if disk.is_new or not Credentials(code_file.parent, node_identity(disk.node_id)).has_certificate:
            cluster_id = FolderReader(disk.store).cluster_id() or ""
            code = local_nodes.create_join_code(self._config, disk.node_id, cluster_id)
            private_files.write(code_file, code.encode())
            words += ["--join", str(code_file)]
        environment = {
            **self._environment,
            IS_LOCAL_ENV_VAR: "yes",
            # These two make the capacity follow the disk's free space.
            "CAPACITY_GB": disk.capacity_gb,
            MEASURED_VARIABLE: disk.capacity_gb,
            "CLOUDGRPC_NODE_DIRECT": "false",
            "CLOUDGRPC_NODE_HTTP_PORT": "0",
        }
        child = ChildProcess(
            disk.node_id, words, self._log, environment, partial(self._handle_line, disk), folder=data_folder
        )
        self._join_deadlines[disk.node_id] = time.monotonic() + JOIN_TIMEOUT_S
        self._supervisor.start(child)
        self._started[disk.node_id] = (child, disk.folder)

    def _choose_port(self, disk: KnownDisk) -> int:
        """Return the node's previous port if it's free. On a full disk, the gateway couldn't record a new one."""
        if disk.port and _is_free(disk.port):
            return disk.port
        # Port 0 means any free port.
        port = 0
        with suppress(CloudError, OSError), edit_state(self._config.data_folder) as state:
            reserved = {known.port for known in state.disks}
            candidates = set(random.sample(PORTS, MAX_PORT_ATTEMPTS)) - reserved
            port = next(filter(_is_free, candidates), 0)
            for known in state.disks:
                if known.node_id == disk.node_id:
                    known.port = port
        return port

    def _handle_line(self, disk: KnownDisk, line: str) -> None:
        if line.startswith(f"{disk.node_id} joined"):
            if not self._log:
                report(tr("{node} is storing files in {folder}.", node=disk.node_id, folder=disk.folder))
            self.change_count += 1
            self._join_deadlines.pop(disk.node_id, None)


def _report_unusable(disk: KnownDisk, state: ServerState) -> None:
    if disks.is_forbidden(disk.store.parent, os.X_OK):
        disks.report_forbidden(disk.store.parent)
    elif reason := ownership.describe_forbidden_store(disk.store):
        report(tr("Warning: not using {folder}: {reason}.", folder=disk.folder, reason=reason))
    elif disks.find_successor_id(disk, state):
        report(disks.describe_successor(disk))
    else:
        report(disks.describe_missing(disk))


def _is_free(port: int) -> bool:
    try:
        rpc.check_port("0.0.0.0", port, flag="")
    except CloudError:
        return False
    return True


def needs_admin(child: ChildProcess) -> bool:
    """Return whether a node has exited with an error that a restart can't fix, such as having been removed."""
    if child.name == "gateway" or not child.is_wanted or child.exit_code != Exit.NOT_NOW:
        return False
    child.terminate()
    if child.log:
        report(child.describe_failure())
    report(tr("{node} has stopped and won't be restarted. See the message above.", node=child.name))
    return True
