"""The real cluster for the model test: a gateway and three remote nodes with the production defaults and a movable
clock.

They run as real processes, because most bugs are in how the parts fit together. The test observes them only as people
would: through gRPC, HTTP, metrics and the nodes' disks.
"""

from __future__ import annotations

import json
import os
import time
from contextlib import closing, contextmanager
from datetime import UTC, datetime
from http.client import HTTPConnection
from typing import TYPE_CHECKING, Any
from unittest import mock

from prometheus_client.parser import text_string_to_metric_families

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin_key
from support.clients.grpc_user import CALL_S, GrpcUser
from support.clusters.cluster import LocalCluster
from support.clusters.database_snapshot import DatabaseSnapshot
from support.processes.program import FAULTS, HOST, ROOT, free_port

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from pathlib import Path

    from support.servers.campay_sandbox import SandboxServer
    from support.servers.postgres import Postgres

RPCS = {rpc.name: rpc for service in pb.DESCRIPTOR.services_by_name.values() for rpc in service.methods}

NODE_IDS = ("node1", "node2", "node3")

# The default interval between maintenance runs, and the default delay between two sign-in codes.
MAINTENANCE_INTERVAL_S = 5
RESEND_S = 30

# The default rate limits for payments per phone number, and for sign-in codes per email address.
PAYMENTS_PER_HOUR = 20
CODES_PER_HOUR = 10

# Maintenance must finish its pending work within this many runs. Repairs start after 60 runs.
MAX_MAINTENANCE_RUNS = 200

# The default tiers never expire, so the shop is also given one that does.
LIFETIME_TIER = {"tier_id": "shelf", "name": "Shelf", "storage_mb": 1, "price_xaf": 500, "days": 0}
MONTHLY_TIER = {"tier_id": "month", "name": "Month", "storage_mb": 2, "price_xaf": 300, "days": 30}


class InvariantViolation(AssertionError):
    """The server has violated one of its guarantees."""


def timestamp(time_s: float) -> str:
    return datetime.fromtimestamp(time_s, UTC).isoformat()


class Drive:
    """The cluster under test. `checkout` is the folder of the code to run, and `postgres` is None for SQLite."""

    def __init__(self, folder: Path, campay: SandboxServer, checkout: Path, postgres: Postgres | None) -> None:
        self._postgres = postgres
        # A gateway on PostgreSQL normally rejects the Campay sandbox.
        self._launcher = FAULTS / "sandbox_launcher.py" if postgres else None
        database = postgres.fresh_database() if postgres else None
        shop = {"payments_tiers": json.dumps([LIFETIME_TIER, MONTHLY_TIER]), **campay.variables()}
        self.cluster = LocalCluster(
            folder, nodes=0, capacity_gb=100, database=database, movable=True, production=True, **shop
        )
        self.cluster.checkout = checkout
        self.web_port = int(str(self.cluster.settings["web_port"]))
        self._metrics_ports = {node_id: free_port() for node_id in NODE_IDS}
        # When someone last tried a voucher that wasn't theirs.
        self.guessed_at_s = 0.0
        # How often the gateway's database has been lost or replaced.
        self.recovery_count = 0
        self._passed_s = 0.0
        # For each rate limit, the time when all calls made so far will have stopped counting against it.
        self._forgotten_at_s: dict[str, float] = {}
        self._proved_at_s: dict[str, float] = {}
        self._admin_key = ""

    def start(self) -> None:
        self.cluster.start_gateway(self._launcher)
        self._admin_key = admin_key(self.cluster)
        self.start_nodes(*NODE_IDS)

    def close(self) -> None:
        self.cluster.close()

    def await_log(self) -> None:
        """Wait until the change log has reached the nodes."""
        if self.cluster.checkout == ROOT:
            self.cluster.run_round("backups", "change log")
            return
        # Earlier releases have no named maintenance runs, but they write their journal within a few ordinary runs.
        for _ in range(4):
            self.advance()

    def await_backup_and_log(self) -> None:
        """Wait for any backup, change log segment or copy of either that is due or in progress."""
        # Earlier releases have no named maintenance runs.
        if self.cluster.checkout == ROOT:
            self.cluster.run_round("backups", "change log", "backup copies")

    def replace_server(self) -> None:
        """Kill the gateway, delete its database, and start an empty gateway with the same secrets."""
        self.cluster.kill_gateway()
        self.recovery_count += 1
        for path in self.cluster.data.glob("metadata.sqlite3*"):
            path.unlink()
        if self._postgres:
            self._postgres.drop(self.cluster.database)
            self.cluster.database = self._postgres.fresh_database()
            # Apply the moved clock to the new database.
            self.cluster.jump_clock(0)
        self.start_gateway()

    def take_snapshot(self) -> DatabaseSnapshot:
        """Kill the gateway and copy its database. Call `boot_from` or `start_gateway` afterwards."""
        self.cluster.kill_gateway()
        return DatabaseSnapshot(self.cluster, self._postgres)

    def boot_from(self, snapshot: DatabaseSnapshot) -> None:
        """Kill the gateway and restart it with the database from a snapshot."""
        self.cluster.kill_gateway()
        self.recovery_count += 1
        snapshot.restore()
        # The snapshot of a PostgreSQL database has an old clock offset. Moving the clock by zero sets the current one.
        self.cluster.jump_clock(0)
        self.start_gateway()

    def start_gateway(self) -> None:
        self.cluster.start_gateway(self._launcher)
        self.advance()

    def warning_codes(self) -> set[str]:
        return {warning.coded.code for warning in self.call_as_admin("GetSystemStatus").concerns}

    def restart_gateway(self, **settings: object) -> None:
        """Restart the gateway with these settings in addition to the usual ones."""
        self.cluster.stop_gateway()
        self.cluster.start_gateway(self._launcher, **settings)
        self.advance()

    @contextmanager
    def crash_at(self, point: str) -> Iterator[None]:
        """Run a gateway that the block kills by reaching a point in `crash_launcher.py`, then start the usual one."""
        orders = self.cluster.logs / "crash-orders"
        self.cluster.stop_gateway()
        with mock.patch.dict(os.environ, CRASH_ORDERS=str(orders)):
            self.cluster.start_gateway(FAULTS / "sandbox_crash_launcher.py")
        self.advance()
        orders.write_text(f"{point} 1")
        yield
        self.cluster.wait(lambda: not self.cluster.gateway.is_running, what="the crash")
        orders.unlink()
        self.start_gateway()

    @contextmanager
    def second_gateway(self) -> Iterator[int]:
        """Temporarily run a second gateway on the same PostgreSQL database, and yield its web port."""
        web_port = free_port()
        gateway = self.cluster.start_second_gateway(web_port=web_port, http_port=0)
        try:
            yield web_port
        finally:
            gateway.stop()

    # Calls

    def call(self, user: GrpcUser, method: str, **fields: Any) -> Any:
        """Call an RPC by name, using a user's session."""
        return self._call(method, session_token=user.token, **fields)

    def call_as_admin(self, method: str, **fields: Any) -> Any:
        """Call an RPC by name, using the admin key."""
        return self._call(method, admin_key=self._admin_key, **fields)

    def _call(self, method: str, **fields: Any) -> Any:
        rpc = RPCS[method]
        request = getattr(pb, rpc.input_type.name)(**fields)
        response_type = getattr(pb, rpc.output_type.name)
        channel = self.cluster.channel
        address = f"/{rpc.containing_service.full_name}/{method}"
        if rpc.client_streaming:
            send = channel.stream_unary(address, type(request).SerializeToString, response_type.FromString)
            return send(iter([request]), timeout=CALL_S)
        if rpc.server_streaming:
            receive = channel.unary_stream(address, type(request).SerializeToString, response_type.FromString)
            return list(receive(request, timeout=CALL_S))
        exchange = channel.unary_unary(address, type(request).SerializeToString, response_type.FromString)
        return exchange(request, timeout=CALL_S)

    def http(self, verb: str, target: str, body: bytes | None = None, **headers: str) -> tuple[int, bytes]:
        """Send a request to the gateway's web port, and return the status and the body."""
        named = {name.replace("_", "-"): value for name, value in headers.items()}
        return _request(self.web_port, verb, target, body, named)

    def new_browser_cookie(self) -> str:
        """Return a new cookie, which the gateway uses to tell apart browsers at the same IP address."""
        with closing(HTTPConnection(HOST, self.web_port, timeout=CALL_S)) as connection:
            connection.request("GET", "/")
            return connection.getresponse().headers["Set-Cookie"].partition(";")[0]

    def verify_email(self, email: str) -> str:
        """Return a verification token.
        An address can't get a second code within `RESEND_S`, so advance the clock first if needed.
        """
        if self.now_s < self._proved_at_s.get(email, 0) + RESEND_S:
            self.advance(RESEND_S)
        self._wait_for_rate_limit(email, CODES_PER_HOUR)
        token = self.cluster.verify_email(email)
        self._proved_at_s[email] = self.now_s
        return token

    def wait_for_payment_limit(self) -> None:
        """Advance the clock until the rate limit allows another payment.

        All histories (random sequences of steps) pay from the same phone numbers, so they share the limit.
        """
        self._wait_for_rate_limit("payments", PAYMENTS_PER_HOUR)

    def _wait_for_rate_limit(self, subject: str, per_hour: int) -> None:
        """Advance the clock until a rate limit allows another call.

        The limit allows a burst of one hour's calls, then spaces calls evenly.
        """
        interval_s = 3600 / per_hour
        resets_at_s = max(self._forgotten_at_s.get(subject, 0), self.now_s) + interval_s
        self._forgotten_at_s[subject] = resets_at_s
        # Leave one call of the burst unused, because the gateway reads the clock slightly later.
        allowed_at_s = resets_at_s - (per_hour - 1) * interval_s
        if allowed_at_s > self.now_s:
            self.advance(max(MAINTENANCE_INTERVAL_S, allowed_at_s - self.now_s))

    def sign_in(self, email: str) -> GrpcUser:
        return self._log_in(email, self.verify_email(email))

    def sign_in_by_link(self, email: str, code: str) -> GrpcUser:
        self._wait_for_rate_limit(email, CODES_PER_HOUR)
        return self._log_in(email, self._call("VerifyOTP", email=email, otp=code).verification_token)

    def _log_in(self, email: str, token: str) -> GrpcUser:
        session = self._call("Login", email=email, verification_token=token, stay_signed_in=True)
        return GrpcUser(self.cluster, email, session.user_id, session.session_token)

    def has_account(self, email: str) -> bool:
        return any(user.email == email for user in self.call_as_admin("ListAllUsers").users)

    # Nodes

    @property
    def running_nodes(self) -> list[str]:
        return [node_id for node_id in NODE_IDS if self.cluster.node(node_id).is_running]

    def start_nodes(self, *node_ids: str) -> None:
        for node_id in node_ids:
            self.cluster.start_node(node_id, ready=False, node_http_port=self._metrics_ports[node_id])
        for node_id in node_ids:
            self.cluster.wait_joined(node_id)

    def list_nodes(self) -> dict[str, pb.NodeInfo]:
        return {node.node_id: node for node in self.call_as_admin("ListAllNodes").nodes}

    def count_requests(self, node_id: str) -> dict[str, float]:
        """Return the number of requests that a node has served since it started, by method."""
        _, text = _request(self._metrics_ports[node_id], "GET", "/metrics", None, {})
        counters = [line for line in text.decode().splitlines() if line.startswith("cloudgrpc_requests_total")]
        calls: dict[str, float] = {}
        for family in text_string_to_metric_families("\n".join(counters)):
            for sample in family.samples:
                method = sample.labels["method"].rpartition("/")[2]
                calls[method] = calls.get(method, 0) + sample.value
        return calls

    # Time

    @property
    def now_s(self) -> float:
        return time.time() + self._passed_s

    def advance(self, seconds: float = MAINTENANCE_INTERVAL_S) -> None:
        """Advance the clock, then wait for heartbeats so that no running node appears unresponsive."""
        moved_at_s = self.now_s + seconds
        self._passed_s += seconds
        self.cluster.advance(seconds)

        def have_all_reported() -> bool:
            nodes = self.list_nodes()
            # Only accept heartbeats sent since the clock moved. One second of tolerance is safe, because a heartbeat
            # sent before the move is at least one maintenance interval older.
            max_age_s = self.now_s - moved_at_s + 1
            return all(
                node_id in nodes and nodes[node_id].heartbeat_age_s <= max_age_s for node_id in self.running_nodes
            )

        self.cluster.wait(have_all_reported, what="a heartbeat of every running box")

    def eventually(self, condition: Callable[[], object], promise: str) -> None:
        """Advance the clock one maintenance run at a time until a condition is true.

        Raises: InvariantViolation.
        """
        for _ in range(MAX_MAINTENANCE_RUNS):
            if condition():
                return
            self.advance()
        raise InvariantViolation(f"not after {MAX_MAINTENANCE_RUNS} rounds of the maintenance: {promise}")


def _request(port: int, verb: str, target: str, body: bytes | None, headers: dict[str, str]) -> tuple[int, bytes]:
    with closing(HTTPConnection(HOST, port, timeout=CALL_S)) as connection:
        connection.request(verb, target, body, headers)
        response = connection.getresponse()
        return response.status, response.read()
