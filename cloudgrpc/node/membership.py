"""Keep a node registered: send heartbeats, and re-register if its address changes or the gateway forgets it."""

from __future__ import annotations

import asyncio
import contextlib
import logging
import secrets
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import TYPE_CHECKING

from cloudgrpc.common.network import rpc
from cloudgrpc.common.network.gateway_channels import GatewayChannels
from cloudgrpc.common.system import clock
from cloudgrpc.common.system.machine_clocks import read_clock_id
from cloudgrpc.common.trust.ca_bundle import compute_bundle_digest
from cloudgrpc.common.trust.identity import GATEWAY_IDENTITY
from cloudgrpc.core.backoff import Backoff
from cloudgrpc.core.nodes.node_registration import TUNNEL
from cloudgrpc.core.nodes.upgrades import UpgradeInstruction, Upgrader, UpgradeReport
from cloudgrpc.errors import (
    BadInput,
    CertificateRevoked,
    CloudError,
    ClusterSecretWrong,
    Disagreed,
    DiskFailed,
    IdentityWrong,
    Missing,
    NodeForeign,
    NodeIdTaken,
    NodeRemoved,
    NotNow,
    NotOffered,
)
from cloudgrpc.node.local_address import LocalAddressTracker
from cloudgrpc.node.recovery_kit_file import RecoveryKitFile
from cloudgrpc.node.storage import update_capacity
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Callable, Iterable

    from cloudgrpc.common.network.gateway_channels import NodeRpc, Request, Response
    from cloudgrpc.common.servers.rejected_requests import RejectedRequestLog
    from cloudgrpc.common.trust.credentials import Credentials
    from cloudgrpc.common.trust.identity import PresentedCertificate
    from cloudgrpc.core.encryption.rotation import AnySecret
    from cloudgrpc.node.stores.base import NodeStore
    from cloudgrpc.node.tunnel_dialer import TunnelDialer

log = logging.getLogger(__name__)

REGISTER_BACKOFF = Backoff(first_s=0.2, max_s=5.0)
CALL_TIMEOUT_S = 5.0

# Includes the time the gateway spends trying to connect back to the node.
REGISTER_TIMEOUT_S = 10.0

# How long a stopping node waits for the gateway's last changes. Docker kills a container after 10 s.
LAST_SEGMENT_TIMEOUT_S = 6.0

# Stops the node from flooding a gateway that doesn't specify an interval.
MIN_HEARTBEAT_S = 0.05

# Errors that need manual intervention. Retrying won't help, so the node stops.
FATAL_ERRORS = (ClusterSecretWrong, NodeForeign, NodeRemoved, BadInput, CertificateRevoked, IdentityWrong)


@dataclass(frozen=True)
class NodeProfile:
    """What a node reports about itself: where it listens, its failure zone and its CPU cores."""

    host: str
    port: int
    cpu_cores: int
    zone: str = ""
    # 0 if the node doesn't serve HTTP.
    http_port: int = 0
    # The HOST:PORT to advertise instead of the node's own, or "" for no override.
    address: str = ""
    # Space to keep free on the node's disk, or None if the capacity isn't limited by a disk.
    reserve_bytes: int | None = None
    # The fraction of the disk that the capacity tracks, or None if the capacity is fixed.
    disk_share: float | None = None
    # False for an object store.
    stores_on_disk: bool = True
    # The capacity that the node was started with.
    given_bytes: int = 0


@dataclass
class NodeTrustState:
    """The node's credentials, the calls it has rejected, and the revoked certificates it must reject."""

    credentials: Credentials
    refusals: RejectedRequestLog
    # Serial numbers of revoked certificates, as last reported by the gateway.
    revoked: frozenset[str] = frozenset()

    def tls(self) -> rpc.Tls:
        return self.credentials.tls

    async def check_revoked(self, presented: PresentedCertificate) -> CloudError | None:
        """Return the error to reject an unexpired certificate with, or None to accept it."""
        if presented.serial not in self.revoked:
            return None
        return CertificateRevoked(name=presented.identity.host, serial=presented.serial)


class ClusterMembership:
    """Keep a node registered with its cluster.

    `gateway_address` is a HOST:PORT, or a comma-separated list of them. `on_joined` is called after every registration
    with the cluster's total capacity in bytes. `trust` is None for plaintext, and `dialer` is None if the node doesn't
    open tunnels. `on_renamed(former, host)` saves the gateway's new hostname; without this callback, the node keeps
    using the old one.
    """

    def __init__(
        self,
        store: NodeStore,
        profile: NodeProfile,
        gateway_address: str,
        secret: AnySecret,
        on_joined: Callable[[int], None],
        *,
        trust: NodeTrustState | None = None,
        dialer: TunnelDialer | None = None,
        on_renamed: Callable[[str, str], None] | None = None,
        upgrader: Upgrader | None = None,
    ) -> None:
        self._store = store
        self._profile = profile
        self.gateway = gateway_address
        self._secret = secret
        self._on_joined = on_joined
        self._trust = trust
        self._dialer = dialer
        self._on_renamed = on_renamed
        # True while the gateway is stopped for a move to a new server.
        self._is_leaving = False
        self._upgrader = upgrader
        # An object store has no folder to keep the sealed recovery kit in.
        self._kit = RecoveryKitFile(store.path) if isinstance(store.path, Path) else None
        self._address_tracker = LocalAddressTracker(profile.host, gateway_address)
        # The node's own host at the time it registered.
        self._host = ""
        # The node's address as seen by the gateway. Behind NAT, it's the router's address.
        self._peer = ""
        self._way = ""
        self._has_joined = False
        self._process_id = secrets.randbits(64)
        self._offered_bytes = store.capacity_bytes
        # The type of the last error logged, used to suppress repeats.
        self._logged: type[CloudError] | None = None

    async def run(self) -> None:
        """Stay registered until cancelled.

        Raises: ClusterSecretWrong, NodeForeign, NodeRemoved, BadInput, CertificateRevoked, IdentityWrong. These errors
        need manual intervention.
        """
        tasks = [asyncio.create_task(self._address_tracker.keep_refreshed())]
        if self._kit:
            tasks.append(asyncio.create_task(self._kit.run()))
        try:
            while True:
                async with self._open_channel(address := self.gateway) as channel:
                    while address == self.gateway:
                        await self._heartbeat_while_registered(channel, await self._register(channel))
        finally:
            for task in tasks:
                task.cancel()

    async def wait_for_last_segment(self) -> None:
        """Tell the gateway that this node is stopping, and wait briefly until it has sent its pending changes.

        When Docker shuts down, it stops the gateway and the nodes at the same time.
        """
        if not self._has_joined:
            return
        with contextlib.suppress(CloudError, TimeoutError):
            async with asyncio.timeout(LAST_SEGMENT_TIMEOUT_S), self._open_channel(self.gateway) as channel:
                request = await self._build_heartbeat_request()
                request.is_stopping = True
                await self._call(channel, lambda stub: stub.Heartbeat, request, LAST_SEGMENT_TIMEOUT_S)

    @contextlib.asynccontextmanager
    async def _open_channel(self, gateways: str) -> AsyncIterator[GatewayChannels]:
        channel = GatewayChannels(gateways, self._trust.tls if self._trust else None, GATEWAY_IDENTITY.host)
        try:
            yield channel
        finally:
            await channel.close()

    async def _follow_gateway_move(self, current: GatewayChannels, response: pb.HeartbeatResponse) -> None:
        """Reconnect if the gateway is moving to a new server, and switch to its new hostname if that responds."""
        if response.is_stopped:
            # The gateway's hostname may point to the new server by now.
            await current.reconnect()
        host = response.new_host
        if not (host and self._on_renamed):
            return
        ((old_host, port),) = rpc.places(self.gateway)
        try:
            async with self._open_channel(address := rpc.address(host, port)) as channel:
                await self._send_heartbeat(channel)
            await asyncio.to_thread(self._on_renamed, old_host, host)
        except CloudError as error:
            log.debug("couldn't switch to the gateway's new hostname %s: %s", host, error)
            return
        log.info("the gateway's hostname changed to %s", host)
        self.gateway = address
        self._address_tracker.gateways = address
        if self._dialer:
            self._dialer.rename(address)

    async def _register(self, channel: GatewayChannels) -> float:
        """Register with the gateway, retrying until it succeeds. Return the heartbeat interval in seconds."""
        failures = 0
        while True:
            try:
                response = await self._call(
                    channel, lambda stub: stub.RegisterNode, await self._build_register_request(), REGISTER_TIMEOUT_S
                )
                # Binds the store to the cluster, or raises NodeForeign if it belongs to a different one.
                await self._store.adopt(response.cluster_id)
                self._set_revoked(response.revoked_serials)
            except FATAL_ERRORS as error:
                # Keep retrying these two errors if the node has registered before. A wrong secret means that the secret
                # is being rotated: the node rereads the secret file, and an admin may correct it. A different cluster
                # means that the gateway was set up from scratch, and may still be restored.
                if not (self._has_joined and isinstance(error, ClusterSecretWrong | NodeForeign)):
                    raise
                self._log_once(error)
            except CloudError as error:
                self._log_once(error)
            else:
                self._logged = None
                self._has_joined = True
                if self._dialer:
                    self._dialer.redial(has_moved=self._is_leaving or self._peer not in {"", response.peer})
                self._peer = response.peer
                self._way = ""
                self._is_leaving = False
                self._on_joined(response.pool_capacity_bytes)
                self._update_routes(response)
                return max(float(response.heartbeat_s), MIN_HEARTBEAT_S)
            failures += 1
            await asyncio.sleep(REGISTER_BACKOFF.delay_s(failures))

    async def _heartbeat_while_registered(self, channel: GatewayChannels, heartbeat_s: float) -> None:
        """Send heartbeats until the node needs to register again.

        That happens when the gateway no longer accepts the registration, this machine's address changes, or the gateway
        gets a new hostname. Errors in `FATAL_ERRORS` are raised, except for a wrong cluster secret, since a rotation
        may be in progress. Other errors are logged and retried.
        """
        sent_at = clock.monotonic()
        address = self.gateway
        while address == self.gateway:
            # If the last heartbeat overran the interval, send the next one immediately.
            await asyncio.sleep(sent_at + heartbeat_s - clock.monotonic())
            sent_at = clock.monotonic()
            try:
                response = await self._send_heartbeat(channel)
            except ClusterSecretWrong as error:
                self._log_once(error)
            except FATAL_ERRORS:
                raise
            except Disagreed as error:
                self._log_once(error)
            except (Missing, NotNow) as error:
                log.info("registering again: %s", error)
                return
            except CloudError as error:
                self._log_once(error)
            else:
                if self._logged:
                    log.info("the gateway at %s is responding again", self.gateway)
                # Some ISPs give each connection a different address, so a change only counts after a failed heartbeat
                # (when `_logged` is set).
                has_moved = self._logged and response.peer != self._peer
                self._logged = None
                if has_moved or self._address_tracker.host != self._host:
                    log.info("registering again: this machine's address has changed")
                    return
                self._peer = response.peer
                self._is_leaving = response.is_stopped
                self._update_routes(response)
                await self._follow_gateway_move(channel, response)

    async def _send_heartbeat(self, channel: GatewayChannels) -> pb.HeartbeatResponse:
        """Send a heartbeat, and apply the response's upgrade order, revoked certificates and trusted CAs.

        The heartbeat also reports the calls this node has rejected, for the gateway's audit log. They're only cleared
        once the gateway has responded.
        """
        rejected = self._trust.refusals.pending() if self._trust else []
        request = await self._build_heartbeat_request()
        request.refused.extend(
            pb.RefusedCall(
                error_code=rejected.error_code, message=rejected.message, method=rejected.method, peer=rejected.peer
            )
            for rejected in rejected
        )
        if self._trust:
            request.authorities_digest = compute_bundle_digest(self._trust.credentials.bundle)
        response = await self._call(channel, lambda stub: stub.Heartbeat, request)
        if self._kit and response.sealed_kit:
            self._kit.receive(response.sealed_kit)
        if self._upgrader:
            self._upgrader.receive_order(
                UpgradeInstruction(response.upgrade.step, response.upgrade.version, response.upgrade.command)
            )
        self._set_revoked(response.revoked_serials)
        if self._trust:
            self._trust.refusals.remove_reported(rejected)
            if response.authorities:
                self._trust.credentials.update_bundle(response.authorities)
        return response

    def _update_routes(self, response: pb.RegisterNodeResponse | pb.HeartbeatResponse) -> None:
        """Dial the other gateways listed in the response, and print the route to this node if it has changed.

        `way` says whether the gateway connects to the node's address or uses tunnels.
        """
        if self._dialer:
            self._dialer.update_gateways(response.other_gateways)
        if response.way not in {"", self._way}:
            self._way = response.way
            address = rpc.address(*self._get_advertised_address())
            if self._way == TUNNEL:
                route = f"can't reach it at {address}, so the node will use tunnels (outgoing connections) instead"
            else:
                route = f"connects to it at {address}"
            print(f"  route to {self._store.name}: the gateway {route}", flush=True)

    def _get_advertised_address(self) -> tuple[str, int]:
        profile = self._profile
        return rpc.places(profile.address)[0] if profile.address else (self._host, profile.port)

    def _set_revoked(self, serials: Iterable[str]) -> None:
        if self._trust:
            self._trust.revoked = frozenset(serials)

    async def _build_register_request(self) -> pb.RegisterNodeRequest:
        """Refresh this machine's address, and build the request that describes the node and its store.

        `clock_id` is the same for all processes on a machine. `instance_id` distinguishes this store from another
        with the same node ID.
        """
        await self._address_tracker.refresh()
        self._host = self._address_tracker.host
        usage = await self._store.usage()
        identity = self._store.identity
        (host, port) = self._get_advertised_address()
        http_port = self._profile.http_port
        return pb.RegisterNodeRequest(
            node_id=identity.node_id,
            host=host,
            port=port,
            storage_capacity=await self._refresh_capacity_bytes(),
            clock_id=read_clock_id(),
            cpu_cores=self._profile.cpu_cores,
            given_bytes=self._profile.given_bytes,
            instance_id=identity.instance_id,
            cluster_id=identity.cluster_id or "",
            storage_used=usage.used_bytes,
            chunk_count=usage.chunk_count,
            read_only=usage.read_only,
            read_only_reason=usage.read_only_reason,
            problem=pb.Coded(**usage.problem.serialize()) if usage.problem else None,
            zone=self._profile.zone,
            metrics_address=rpc.address(self._host, http_port) if http_port else "",
            process_id=self._process_id,
            opens_tunnels=self._dialer is not None,
            program=self._build_program_report(),
        )

    async def _build_heartbeat_request(self) -> pb.HeartbeatRequest:
        usage = await self._store.usage()
        return pb.HeartbeatRequest(
            gateway_host=rpc.places(self.gateway)[0][0],
            kit=self._kit.held if self._kit else None,
            clock_us=clock.wall_us(),
            program=self._build_program_report(),
            clock_id=read_clock_id(),
            node_id=self._store.name,
            storage_capacity=await self._refresh_capacity_bytes(),
            storage_used=usage.used_bytes,
            chunk_count=usage.chunk_count,
            instance_id=self._store.identity.instance_id,
            read_only=usage.read_only,
            read_only_reason=usage.read_only_reason,
            problem=pb.Coded(**usage.problem.serialize()) if usage.problem else None,
            stores_on_disk=self._profile.stores_on_disk,
            process_id=self._process_id,
        )

    def _build_program_report(self) -> pb.NodeProgram:
        return pb.NodeProgram(**asdict(self._upgrader.report if self._upgrader else UpgradeReport()))

    async def _refresh_capacity_bytes(self) -> int:
        """Return the capacity, capped at what the disk can fit. Update it first if it tracks the disk's space."""
        store = self._store
        if share := self._profile.disk_share:
            await update_capacity(store, share)
        if self._profile.reserve_bytes is not None:
            with contextlib.suppress(DiskFailed):
                spare_bytes = max(0, (await store.free_space()).free_bytes - self._profile.reserve_bytes)
                self._offered_bytes = min(store.capacity_bytes, max(1, store.used_bytes + spare_bytes))
        return self._offered_bytes

    async def _call(
        self,
        channel: GatewayChannels,
        method: NodeRpc[Request, Response],
        request: Request,
        timeout_s: float = CALL_TIMEOUT_S,
    ) -> Response:
        return await channel.call(method, request, self._secret.current, timeout_s)

    def _log_once(self, error: CloudError) -> None:
        """Log an error, unless the previous one had the same type. The node keeps retrying until it succeeds."""
        if type(error) is self._logged:
            return
        self._logged = type(error)
        if isinstance(error, NodeIdTaken):
            log.warning("%s Waiting for it to go offline. If it has just stopped, this will take a few seconds.", error)
        elif isinstance(error, NotOffered):
            log.warning(
                "no gateway accepts nodes at %s; use the port from the gateway's [cluster] listen setting", self.gateway
            )
        else:
            log.warning("waiting for the gateway at %s: %s", self.gateway, error)
