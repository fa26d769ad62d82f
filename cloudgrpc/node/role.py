"""Run a storage node: open its store, serve chunks, and stay registered with the gateway."""

from __future__ import annotations

import asyncio
import os
import time
from functools import partial
from typing import TYPE_CHECKING

from cloudgrpc.common.chunks.remote import RemoteStore
from cloudgrpc.common.network import rpc
from cloudgrpc.common.network.shared_memory import SharedMemoryServer
from cloudgrpc.common.servers.grpc_connections import GrpcConnections
from cloudgrpc.common.servers.health import HealthReporter, full_service_names
from cloudgrpc.common.servers.identities import ALLOWED_ON_NODES, CertificateInterceptor
from cloudgrpc.common.servers.interceptors import ClusterSecretInterceptor, ErrorInterceptor, RequestMeter
from cloudgrpc.common.servers.process import create_stop_event, run_async, run_until_stopped, stop_on_parent_exit
from cloudgrpc.common.servers.rejected_requests import RejectedRequestLog
from cloudgrpc.common.servers.renewal import keep_renewed, make_node_renewer, renew_if_due
from cloudgrpc.common.system.meters import ProcessMetrics
from cloudgrpc.common.trust.credentials import CERTS_FOLDER
from cloudgrpc.common.trust.identity import node_identity
from cloudgrpc.common.trust.join_record import read_join_record, rename_gateway
from cloudgrpc.common.trust.secrets import ensure_cluster_secret
from cloudgrpc.config import GIB
from cloudgrpc.core.nodes.node_registration import MAX_BYTES, NODE_ID, ZONE, ZONE_RULE
from cloudgrpc.core.units import format_size
from cloudgrpc.errors import CertificateRevoked, NodeRemoved, PapersExpired, UsageWrong
from cloudgrpc.node import joining, rejoining, storage
from cloudgrpc.node.direct_server import DirectServer
from cloudgrpc.node.membership import ClusterMembership, NodeProfile, NodeTrustState
from cloudgrpc.node.node_disk import NodeDisk
from cloudgrpc.node.service import NodeReadyInterceptor, add_node_disk
from cloudgrpc.node.tunnel_dialer import TunnelDialer

if TYPE_CHECKING:
    import argparse
    from collections.abc import Callable

    import grpc

    from cloudgrpc.common.servers.http_listener import HttpListener
    from cloudgrpc.common.trust.credentials import Credentials
    from cloudgrpc.config import Config
    from cloudgrpc.core.encryption.rotation import AnySecret
    from cloudgrpc.core.nodes.upgrades import Upgrader
    from cloudgrpc.node.stores.base import NodeStore

SHUTDOWN_GRACE_S = 1.0


def run(config: Config, args: argparse.Namespace, upgrader: Upgrader | None = None) -> None:
    """Run `cloudgrpc node`.

    `args` contains node_id, port, capacity_gb, host, cpus (None for all of this machine's cores), zone and http_port
    (None to use the settings), join (where to read the join code from, or None to skip joining), store and
    exit_with_parent.
    """
    rpc.tune_allocator()
    cpus = args.cpus or os.cpu_count() or 1
    with_parent = bool(getattr(args, "exit_with_parent", False))
    zone = config.node.zone if args.zone is None else args.zone
    http_port = config.node.http_port if args.http_port is None else args.http_port
    code = joining.read_code(args.join) if args.join else None
    role = serve(
        config,
        args.node_id,
        args.port,
        args.capacity_gb,
        args.host,
        cpus=cpus,
        zone=zone,
        http_port=http_port,
        code=code,
        store_url=args.store,
        exit_with_parent=with_parent,
        upgrader=upgrader,
    )
    run_async(role)


async def serve(
    config: Config,
    node_id: str,
    port: int,
    capacity_gb: float,
    host: str,
    *,
    cpus: int,
    zone: str = "",
    http_port: int = 0,
    code: str | None = None,
    store_url: str | None = None,
    exit_with_parent: bool = False,
    upgrader: Upgrader | None = None,
) -> None:
    """Run the node until a signal stops it.

    A `port` of 0 picks any free port, and an `http_port` of 0 disables HTTP. If `code` is given, use it to join the
    cluster first. `store_url` is the object store for chunks, or None to use the data folder.

    Raises: errors from `joining.join`, PapersExpired, UsageWrong, PlaintextRefused, PortInUse, FolderForeign,
    FolderInUse, ClusterSecretWrong, NodeForeign, NodeRemoved.
    """
    _check_usage(node_id, port, capacity_gb, zone, http_port)
    await storage.wait_for_disk(config, node_id, store_url)
    if code is not None:
        await joining.join(config, node_id, code)
    credentials = joining.load_credentials(config, node_id)
    trust = NodeTrustState(credentials, RejectedRequestLog()) if credentials else None
    _check_plaintext(config, host, http_port, trust)
    secret = ensure_cluster_secret(config)
    stop = create_stop_event()
    if credentials and credentials.expires_at < time.time():
        await run_until_stopped(stop, _rejoin(config, credentials))
    store = await storage.open_store(config, node_id, store_url, int(capacity_gb * GIB), stop)
    if store is None:
        return
    try:
        readiness = NodeReadyInterceptor(node_id)
        metrics = ProcessMetrics()
        health = HealthReporter(readiness.check_readiness, full_service_names("NodeService"))
        direct = DirectServer(store, config.node, metrics, trust.tls if trust else None)
        connections = GrpcConnections()
        shared_memory = SharedMemoryServer()
        server = _build_server(
            store,
            readiness,
            secret,
            config,
            metrics,
            trust=trust,
            direct=direct,
            connections=connections,
            shared_memory=shared_memory,
        )
        health.add_to(server)
        port = _listen(server, direct, host, port, trust)
        shared_memory.port = port
        http = _build_http_listener(metrics, store, readiness, host, http_port) if http_port else None
        if http is not None:
            await http.start()
        await server.start()
        gateway = config.node.gateways or rpc.address(*_get_gateway_address(config, trust))
        http_address = rpc.address(host, http_port) if http_port else ""
        _print_startup_summary(
            store, rpc.address(host, port), gateway, http_address, (await store.usage()).read_only_reason
        )
        profile = NodeProfile(
            host,
            port,
            cpus,
            zone,
            http_port,
            config.node.address,
            storage.reserve_bytes(config, store),
            storage.get_disk_share(config, store),
            stores_on_disk=storage.is_disk(store),
            given_bytes=int(capacity_gb * GIB),
        )
        dialer = TunnelDialer(
            (node_id, store.identity.instance_id), (host, port), gateway, secret, trust.tls if trust else None
        )

        def on_joined(pool_bytes: int) -> None:
            readiness.open()
            print(
                f"{node_id} joined the gateway at {gateway}; the pool size is now {format_size(pool_bytes)}",
                flush=True,
            )

        membership = ClusterMembership(
            store,
            profile,
            gateway,
            secret,
            on_joined,
            trust=trust,
            dialer=dialer,
            on_renamed=_make_rename_callback(config, trust),
            upgrader=upgrader,
        )
        try:
            # This event is never set, so that tunnels stay open while the node waits for the last segment.
            await run_until_stopped(
                asyncio.Event(),
                _wait_until_free_to_stop(stop, membership, exit_with_parent=exit_with_parent),
                membership.run(),
                dialer.run(),
                health.run(),
                connections.run(port),
                *storage.create_background_work(store, config),
                *([_keep_renewed(config, credentials, membership, secret)] if credentials else []),
                direct.run(),
                *([upgrader.run()] if upgrader else []),
            )
        finally:
            await health.stop()
            if http is not None:
                await http.stop()
            await server.stop(SHUTDOWN_GRACE_S)
            await shared_memory.stop()
    finally:
        store.close()


async def _wait_until_free_to_stop(
    stop: asyncio.Event, membership: ClusterMembership, *, exit_with_parent: bool
) -> None:
    await (stop_on_parent_exit(stop) if exit_with_parent else stop.wait())
    await membership.wait_for_last_segment()


async def _rejoin(config: Config, credentials: Credentials) -> None:
    """Replace an expired certificate, retrying as needed.

    Raises: PapersExpired, CertificateRevoked, NodeRemoved.
    """
    rejoin = partial(rejoining.rejoin, config, credentials)
    await renew_if_due(credentials, rejoin, final=(PapersExpired, CertificateRevoked, NodeRemoved))


async def _keep_renewed(
    config: Config, credentials: Credentials, membership: ClusterMembership, secret: AnySecret
) -> None:
    rejoin = partial(rejoining.rejoin, config, credentials)
    await keep_renewed(credentials, make_node_renewer(credentials, lambda: membership.gateway, secret, rejoin))


def _check_plaintext(config: Config, host: str, http_port: int, trust: NodeTrustState | None) -> None:
    """Reject listening on a non-loopback address without TLS, unless the settings allow it."""
    if trust is None:
        rpc.check_listen(host, config.cluster.allow_plaintext)
    if http_port:
        rpc.check_http(host, config.cluster.allow_plaintext)


def _check_usage(node_id: str, port: int, capacity_gb: float, zone: str, http_port: int) -> None:
    if not NODE_ID.match(node_id):
        raise UsageWrong(
            reason=(
                f"node ID {node_id!r} must be 1 to 63 characters long, contain only a-z, 0-9 and hyphens, and not "
                "start with a hyphen"
            )
        )
    if not 0 <= port <= 65535:
        raise UsageWrong(reason=f"port {port} must be between 0 and 65535")
    if not 0 <= http_port <= 65535:
        raise UsageWrong(reason=f"--http-port {http_port} must be between 0 and 65535")
    if not 0 < capacity_gb * GIB <= MAX_BYTES:
        raise UsageWrong(
            reason=f"capacity {capacity_gb} GB must be greater than 0 and no more than {MAX_BYTES // GIB} GB"
        )
    if not ZONE.match(zone):
        raise UsageWrong(reason=f"zone {zone!r} {ZONE_RULE}")


def _build_server(
    store: NodeStore,
    readiness: NodeReadyInterceptor,
    secret: AnySecret,
    config: Config,
    metrics: ProcessMetrics,
    *,
    trust: NodeTrustState | None,
    direct: DirectServer,
    connections: GrpcConnections,
    shared_memory: SharedMemoryServer,
) -> grpc.aio.Server:
    """Build the gRPC server that serves chunks to gateways and other nodes. `trust` is None for plaintext."""
    interceptors = [
        RequestMeter(metrics),
        ErrorInterceptor(trust.refusals.record) if trust else ErrorInterceptor(),
        *([CertificateInterceptor(ALLOWED_ON_NODES, trust.check_revoked)] if trust else []),
        ClusterSecretInterceptor(secret),
        readiness,
    ]
    server = connections.create_server(interceptors, rpc.cluster_options() if trust else rpc.SERVER_OPTIONS)

    # Used to fetch a chunk from another node when a gateway asks this node to make a copy.
    def connect_to_node(node_id: str, host: str, port: int) -> RemoteStore:
        tls, expected = (trust.tls, node_identity(node_id).host) if trust else (None, "")
        return RemoteStore(
            node_id, host, port, secret, config.cluster.node_timeout_s, current_tls=tls, expected=expected
        )

    add_node_disk(NodeDisk(store, connect_to_node, config.node), server, metrics, direct.access, shared_memory)
    return server


def _listen(server: grpc.aio.Server, direct: DirectServer, host: str, port: int, trust: NodeTrustState | None) -> int:
    """Open the cluster port and the direct client port, and return the cluster port."""
    credentials = rpc.server_credentials(trust.tls, demand=True) if trust else None
    port = rpc.listen(server, host, port, "the PORT in: cloudgrpc node ID PORT CAPACITY_GB", credentials)
    direct.listen(host)
    return port


def _build_http_listener(
    metrics: ProcessMetrics, store: NodeStore, readiness: NodeReadyInterceptor, host: str, port: int
) -> HttpListener:
    # Imported here, so that nodes without an HTTP port start faster.
    from cloudgrpc.common.servers.http_listener import HttpListener
    from cloudgrpc.common.servers.monitoring_routes import build_app
    from cloudgrpc.node.metrics import NodeMetrics

    return HttpListener(build_app(NodeMetrics(metrics, store, readiness.check_readiness)), host, port, "--http-port")


def _print_startup_summary(
    store: NodeStore, address: str, gateway: str, http_address: str, read_only_reason: str
) -> None:
    print(
        f"{store.name} listens on {address}, stores up to {format_size(store.capacity_bytes)} in {store.path}\n  "
        f"using {format_size(store.used_bytes)} in {store.chunk_count} chunks; joining the gateway at {gateway}"
        + (f"\n  metrics at http://{http_address}/metrics" if http_address else "")
        + (f"\n  not accepting new chunks: {read_only_reason}" if read_only_reason else ""),
        flush=True,
    )


def _make_rename_callback(config: Config, trust: NodeTrustState | None) -> Callable[[str, str], None] | None:
    """Return a callback that saves the gateway's new hostname, or None if the settings specify the gateway."""
    return partial(rename_gateway, config.data_folder / CERTS_FOLDER) if trust and not config.node.gateways else None


def _get_gateway_address(config: Config, trust: NodeTrustState | None) -> tuple[str, int]:
    """Return the host and port of the gateway that this node connects to.

    A node with a certificate received these when it joined, and keeps using them until it joins again.
    """
    if trust is None:
        return config.gateway.host, config.gateway.port
    joined = read_join_record(config.data_folder / CERTS_FOLDER)
    return (joined.cluster_host, joined.cluster_port) if joined else config.cluster_endpoint
