"""Probe and remember which of a gateway's nodes are reachable from this computer."""

from __future__ import annotations

import math
import os
import threading
import time
from contextlib import closing, suppress
from typing import TYPE_CHECKING

from cloudgrpc.common.network import rpc
from cloudgrpc.common.network.node_connections import SKIP_S
from cloudgrpc.errors import CloudError
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    import ssl
    from collections.abc import Callable

    from cloudgrpc.common.network.chunk_http import ChunkConnection

DIRECT_VARIABLE = "CLOUDGRPC_DIRECT"
CONNECT_S = 2.0

# Maximum time a transfer waits for nodes that are behind a firewall.
PROBE_WAIT_S = 0.25

PROBE_TTL_S = 600.0


class NodeConnectivity:
    """Tracks which nodes are reachable. Thread-safe. `list_nodes(token)` queries the gateway at `address`."""

    def __init__(self, address: str, list_nodes: Callable[[str], pb.ListDirectNodesResponse], *, is_tls: bool) -> None:
        self._is_local = all(rpc.is_loopback(entry.rpartition(":")[0]) for entry in address.split(","))
        # A connection to another machine is assumed to be slow until a download shows that it's fast.
        self.is_line_quick = self._is_local
        self._is_enabled = os.environ.get(DIRECT_VARIABLE, "").lower() not in {"0", "false", "no", "off"}
        self._is_tls = is_tls
        self._list_nodes = list_nodes
        self._listed = pb.ListDirectNodesResponse()
        self._context: ssl.SSLContext | None = None
        # The time until which each node is skipped.
        self._left_out: dict[tuple[str, str, int], float] = {}
        self._lock = threading.Lock()
        self._probed = threading.Event()
        self._known_until = -math.inf

    @property
    def is_worth_trying(self) -> bool:
        is_known = self._probed.is_set() and time.monotonic() < self._known_until
        return self._is_enabled and (not is_known or self.share > 0)

    @property
    def share(self) -> float:
        """The fraction of online nodes that are currently usable, from 0 to 1."""
        return sum(map(self.is_usable, self._listed.nodes)) / max(1, self._listed.online_nodes)

    @property
    def skipped_node_ids(self) -> list[str]:
        return [node.node_id for node in self._listed.nodes if not self.is_usable(node)]

    def probe_nodes(self, token: str, *, wait: bool) -> None:
        """Probe all nodes in a background thread, unless they were probed within the last `PROBE_TTL_S`.

        Transfers use the result to decide whether to bypass the gateway. `token`: the session token used to request the
        node list. `wait`: block until the result is available.
        """
        if not self._is_enabled:
            return
        with self._lock:
            if time.monotonic() >= self._known_until:
                self._known_until = time.monotonic() + PROBE_TTL_S
                self._probed.clear()
                threading.Thread(target=self._list_and_probe, args=(token,), daemon=True).start()
        if wait:
            self._probed.wait()

    def is_usable(self, node: pb.DirectNode) -> bool:
        return self._is_allowed(node) and self._left_out.get(_key(node), -math.inf) <= time.monotonic()

    def leave_out(self, node: pb.DirectNode, seconds: float = SKIP_S) -> None:
        self._left_out[_key(node)] = time.monotonic() + seconds

    def connect(self, node: pb.DirectNode) -> ChunkConnection:
        """Connect to a node, verifying its identity if TLS is used. Raises: OSError."""
        # Imported lazily because it loads ssl, which most commands don't need.
        from cloudgrpc.common.network import chunk_http

        return chunk_http.connect(node.host, node.port, self._context, node.certificate_name, CONNECT_S)

    def _is_allowed(self, node: pb.DirectNode) -> bool:
        # A node with a loopback address is on the gateway's machine, so it's only reachable if this client is too.
        if rpc.is_loopback(node.host):
            return self._is_local and (self._context is not None or not self._is_tls)
        # Connect to another machine without TLS only if the gateway is also remote and doesn't use TLS.
        return self._context is not None or not (self._is_tls or self._is_local)

    def _list_and_probe(self, token: str) -> None:
        try:
            self._probe_all(self._list_nodes(token))
        except CloudError, OSError, ValueError:
            # The transfer itself will report the error.
            self._known_until = time.monotonic() + SKIP_S
        finally:
            self._probed.set()

    def _probe_all(self, listed: pb.ListDirectNodesResponse) -> None:
        """Try to connect to all listed nodes in parallel, and wait briefly for the results.

        A new or previously failed node is skipped until its probe succeeds, which may be after this method returns.
        `listed.authorities` contains the CA certificates used to verify nodes, and is empty without TLS.
        """
        if listed.authorities:
            from cloudgrpc.common.network.chunk_http import create_client_context

            self._context = create_client_context(listed.authorities)
        nodes = [node for node in listed.nodes if self._is_allowed(node)]
        for node in nodes:
            if node not in self._listed.nodes or not self.is_usable(node):
                self.leave_out(node, math.inf)
        self._listed = listed
        probes = [threading.Thread(target=self._probe, args=(node,), daemon=True) for node in nodes]
        for probe in probes:
            probe.start()
        started_at = time.monotonic()
        for node, probe in zip(nodes, probes, strict=True):
            probe.join(started_at + (CONNECT_S if rpc.is_loopback(node.host) else PROBE_WAIT_S) - time.monotonic())

    def _probe(self, node: pb.DirectNode) -> None:
        with suppress(OSError), closing(self.connect(node)):
            self._left_out.pop(_key(node), None)


def _key(node: pb.DirectNode) -> tuple[str, str, int]:
    return node.node_id, node.host, node.port
