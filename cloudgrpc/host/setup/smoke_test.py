"""Smoke test a release while customers can't reach it, before bringing the server back online.

Customers can't write anything during the test, so rolling back after a failure doesn't lose any of their data. The test
only requires what worked before the upgrade, so a server that's sold out, full or short of nodes can still be upgraded.
"""

from __future__ import annotations

import json
import os
import secrets
from functools import partial
from http import HTTPStatus
from typing import TYPE_CHECKING, Any

from cloudgrpc.common.language import tr
from cloudgrpc.core.accounts import smoke_test_account
from cloudgrpc.errors import SetupFailed
from cloudgrpc.gateway.actions.nodes.reachability import RUNS_PER_IDLE_PROBE
from cloudgrpc.gateway.integrations.http_transport import HttpFailure, HttpResponse, HttpTransport
from cloudgrpc.gateway.process.data_folder import UPGRADE_TEST_MARKER
from cloudgrpc.host.setup import gateways, machine, recovery
from cloudgrpc.host.setup.service_user import PROGRAM, as_user, build_process_options

if TYPE_CHECKING:
    from collections.abc import Callable

    from cloudgrpc.config import Config

# The proxy doesn't forward to these ports, so customers can't reach a gateway that's listening on them.
WEB_PORT = 19052
PORTS = {"CLOUDGRPC_GATEWAY_PORT": "19051", "CLOUDGRPC_WEB_PORT": str(WEB_PORT), "CLOUDGRPC_HTTP_PORT": "19053"}
DROP_INS = [machine.UNITS / f"{unit}.d/trial.conf" for unit in (gateways.FIRST_UNIT, gateways.TEMPLATE_UNIT)]

# The time allowed for the nodes to connect to the restarted gateway.
NODES_TIMEOUT_S = 120
REQUEST_TIMEOUT_S = 30.0
FILE_BYTES = 10_000
MAX_RESPONSE_BYTES = 1 << 20

# The output of `admin --nodes --json`, and the two keys in it that show a node is alive.
NodeListing = list[dict[str, Any]]
LIVENESS_KEYS = ("last_heartbeat", "last_answer")


def can_store_files(config: Config) -> bool:
    """Return whether the running server accepts files, in which case the new release must accept them too."""
    _wait_for_node_status(config)
    status = recovery.get_status()
    return status.get("mode") == "open" and bool(status.get("can_write"))


def _wait_for_node_status(config: Config) -> None:
    """Wait until each node is offline, or has sent a heartbeat and answered a probe since this call started.

    A node still appears to be online for a few seconds after it dies, and for two minutes after it becomes unreadable.
    """
    earlier = _list_nodes()
    # The longest it takes to mark a silent node as offline. It's doubled because a gateway that has just started waits
    # for an extra `offline_after_s`.
    silence_s = 2 * (config.cluster.offline_after_s + config.upkeep.round_s)
    timeout_s = min(silence_s, NODES_TIMEOUT_S) + min(RUNS_PER_IDLE_PROBE * config.upkeep.round_s, NODES_TIMEOUT_S)
    machine.wait_for(
        tr("Waiting for all nodes to respond…"), lambda: have_all_reported(earlier, _list_nodes()), timeout_s
    )


def have_all_reported(earlier: NodeListing, later: NodeListing) -> bool:
    """Return whether each online node in `later` has sent a heartbeat and answered a probe since `earlier`."""
    return not _collect_liveness_timestamps(earlier) & _collect_liveness_timestamps(later)


def _collect_liveness_timestamps(listing: NodeListing) -> set[tuple[str, str, str]]:
    """Return (node ID, key, timestamp) for each online node's last heartbeat and last probe response."""
    online = [node for node in listing if node["status"] != "offline"]
    return {(node["node_id"], key, node[key]) for node in online for key in LIVENESS_KEYS if node.get(key)}


def _list_nodes() -> NodeListing:
    """Return the nodes. Listing them also makes the gateway probe them in its next maintenance run."""
    return list(json.loads(machine.try_run_cli("admin", "--nodes", "--json") or "[]"))


def close(config: Config) -> None:
    """Make the gateways use ports that the proxy doesn't forward to, from their next start.

    This takes the server offline for customers. The ports are set by systemd drop-in files, and the cluster port for
    nodes doesn't change. The `UPGRADE_TEST_MARKER` file tells the gateway that its database may still be rolled back,
    so maintenance mustn't change anything else in the meantime.
    """
    host, port = config.cluster_endpoint
    variables = {**PORTS, "CLOUDGRPC_WEB_HOST": "127.0.0.1", "CLOUDGRPC_CLUSTER_LISTEN": f"{host}:{port}"}
    assignments = " ".join(f"{name}={value}" for name, value in variables.items())
    for path in DROP_INS:
        machine.write(path, f"[Service]\nEnvironment={assignments}\n".encode())
    with as_user():
        machine.write(config.data_folder / UPGRADE_TEST_MARKER, b"")


def use_normal_ports(config: Config) -> None:
    """Make the gateways serve customers again from their next start."""
    with as_user():
        (config.data_folder / UPGRADE_TEST_MARKER).unlink(missing_ok=True)
    for path in DROP_INS:
        path.unlink(missing_ok=True)


def _run_admin_command(*words: str) -> str:
    """Run an `admin` subcommand against the gateway under test. Raises: SetupFailed."""
    options = build_process_options()
    options["env"] |= PORTS
    return machine.run(str(PROGRAM), "admin", *words, **options)


def start_gateways(config: Config, timeout_s: float) -> None:
    """Start the gateways one by one, waiting for each to serve the web app. Raises: SetupFailed.

    The first gateway migrates the database.
    """
    services = [gateways.FIRST_UNIT, *gateways.list_additional_services(config)]
    for service, host in zip(services, config.gateway.hosts, strict=True):
        machine.run("systemctl", "start", service)
        if not machine.wait_for_service(service, partial(_is_web_app_up, host), timeout_s):
            raise SetupFailed(
                reason=tr(
                    "{service} isn't serving the web app; for details, run: sudo journalctl -u {service}",
                    service=service,
                )
            )


def check_files(
    config: Config, *, is_testing_upgrade: bool = True, should_retry: Callable[[], bool] = lambda: True
) -> bool:
    """Upload a file through each gateway using a temporary account, and read it back. Raises: SetupFailed.

    Return False if the nodes are full. If `is_testing_upgrade` is false, the gateways are expected on their usual
    ports. While a gateway is unavailable, `should_retry` can end the wait early.
    """
    run_admin = _run_admin_command if is_testing_upgrade else partial(machine.run_cli, "admin")
    port = WEB_PORT if is_testing_upgrade else config.web.port
    email = f"check-{secrets.token_hex(4)}@{smoke_test_account.DOMAIN}"
    run_admin("user", "add", email, "Server check", "--quota", "1MB", "--no-mail", "--yes")
    try:
        key = json.loads(run_admin("access-key", "add", email, "check", "--json"))["key"]
        urls = [f"http://{host}:{port}/dav/{host}" for host in config.gateway.hosts]
        return all(_check_gateway(config, url, (email, key), should_retry) for url in urls)
    finally:
        run_admin("user", "remove", email, "--permanent", "--yes")


def _check_gateway(config: Config, url: str, credentials: tuple[str, str], should_retry: Callable[[], bool]) -> bool:
    """Upload random bytes to `url` over WebDAV, then download and compare them.

    `credentials` are the temporary account's email address and access key. The upload is retried while the nodes are
    still connecting. Return False if the nodes are full, since that isn't the release's fault. Raises: SetupFailed.
    """
    content = os.urandom(FILE_BYTES)
    # Roughly the longest a gateway waits for deleted chunks to free up space before reporting that the nodes are full.
    freeing_s = config.drive.silence_s + 5 * config.cluster.heartbeat_s

    def upload() -> int | None:
        """Upload the file and return the HTTP status, or None while the nodes are unavailable."""
        response = _request("PUT", url, timeout_s=REQUEST_TIMEOUT_S + freeing_s, auth=credentials, data=content)
        status = HTTPStatus.SERVICE_UNAVAILABLE if response is None else response.status
        return None if status == HTTPStatus.SERVICE_UNAVAILABLE and should_retry() else status

    status = machine.wait_for(tr("Waiting for the nodes…"), upload, NODES_TIMEOUT_S + config.cluster.offline_after_s)
    if status == HTTPStatus.INSUFFICIENT_STORAGE:
        print(tr("Skipping the file test because the nodes are full."))
        return False
    download = _request("GET", url, auth=credentials)
    if download is None or download.body != content:
        raise SetupFailed(reason=tr("the server couldn't store and read back a test file"))
    return True


def _is_web_app_up(host: str) -> bool:
    response = _request("GET", f"http://{host}:{WEB_PORT}/")
    return response is not None and response.status < HTTPStatus.BAD_REQUEST


def _request(method: str, url: str, timeout_s: float = REQUEST_TIMEOUT_S, **options: Any) -> HttpResponse | None:
    """Send a request to a gateway on this machine. Return None if it doesn't respond."""
    # A proxy configured in the environment wouldn't be able to reach the loopback address.
    transport = HttpTransport(timeout_s=timeout_s, max_response_bytes=MAX_RESPONSE_BYTES, use_proxy=False)
    try:
        return transport.send(method, url, **options)
    except HttpFailure:
        return None
