"""Choose a demo cluster's folder and ports, and the environment variables for its processes."""

from __future__ import annotations

import contextlib
import secrets
import socket
from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.common.network import rpc
from cloudgrpc.config import Cluster, Links, Upkeep, Web
from cloudgrpc.errors import CloudError, UsageWrong
from cloudgrpc.host.demo import credentials

if TYPE_CHECKING:
    import argparse
    from pathlib import Path

    from cloudgrpc.config import Config

HOST = "127.0.0.1"
MAX_NODES = 50
FIRST_NODE_PORT = 9001

# The cluster port (for nodes) is the gateway's port + 4. HTTP uses + 1, and the payment sandbox + 2.
CLUSTER_OFFSET = 4

# A node's HTTP port is its gRPC port + 100, such as 9101 for 9001.
NODE_HTTP_OFFSET = 100

# Intervals that a demo cluster shortens from minutes to seconds, unless the user has configured them.
DEMO_INTERVALS = {("upkeep", "repair_delay_s"): 10.0, ("links", "digest_s"): 5.0, ("cluster", "proof_s"): 60.0}
SELF_TEST_INTERVALS = {
    ("cluster", "heartbeat_s"): 1.0,
    ("cluster", "offline_after_s"): 3.0,
    ("upkeep", "round_s"): 1.0,
    ("upkeep", "repair_delay_s"): 2.0,
}


@dataclass(frozen=True)
class DemoPlan:
    """A demo cluster's data folder and ports."""

    folder: Path
    gateway_port: int
    node_ports: dict[str, int]
    http_port: int
    # The web app's port, or 0 if the web app is disabled.
    web_port: int
    node_http_ports: dict[str, int]
    # None if no sandbox runs, in which case the settings determine how payments work.
    sandbox_port: int | None
    # The gateway's port for nodes with certificates, or None if the cluster uses plaintext.
    cluster_port: int | None

    @property
    def webhook(self) -> str:
        return f"http://{HOST}:{self.http_port}/webhooks/campay"

    @property
    def gateway(self) -> str:
        return f"{HOST}:{self.gateway_port}"


def build_plan(config: Config, args: argparse.Namespace, folder: Path) -> DemoPlan:
    """Choose all ports, and check that they are free. Raises: UsageWrong, PortInUse."""
    if not 1 <= args.nodes <= MAX_NODES:
        raise UsageWrong(reason=f"--nodes must be between 1 and {MAX_NODES}")
    if args.self_test and args.nodes <= config.cluster.replication_factor:
        raise UsageWrong(
            reason=f"--self-test kills a node, so it needs more than {config.cluster.replication_factor} nodes"
        )
    # A self-test uses random free ports so that it can run alongside another cluster.
    any_port = bool(args.self_test)
    gateway_port = args.gateway_port or (_find_free_port() if any_port else config.gateway.port)
    first = args.node_port or FIRST_NODE_PORT
    names = [f"node{number}" for number in range(1, args.nodes + 1)]
    ports = {
        name: _find_free_port() if any_port and not args.node_port else first + offset
        for offset, name in enumerate(names)
    }
    for name, port, flag in [
        ("gateway", gateway_port, "--gateway-port"),
        *((n, p, "--node-port") for n, p in ports.items()),
    ]:
        if not 1 <= port <= 65535:
            raise UsageWrong(reason=f"{flag}: {name} would use port {port}, which is out of range")
        rpc.check_port(HOST, port, flag)
    if len({gateway_port, *ports.values()}) <= len(ports):
        raise UsageWrong(reason="--gateway-port conflicts with a node's port")
    # Users never have to type the remaining ports, so any free port will do if the usual one is taken.
    taken = {gateway_port, *ports.values()}
    http_port = config.http.port or _pick_port(gateway_port + 1, taken)
    has_sandbox = not config.campay.mode and (config.campay.allow_sandbox or not config.database.host)
    taken.add(http_port)
    web_port = 0 if any_port else config.web.port
    if web_port == Web().port:
        web_port = _pick_port(web_port, taken)
    taken.add(web_port)
    sandbox_port = _pick_port(gateway_port + 2, taken) if has_sandbox else None
    taken |= {sandbox_port} if sandbox_port else set()
    node_http_ports = {}
    for name, port in ports.items():
        node_http_ports[name] = _pick_port(port + NODE_HTTP_OFFSET, taken)
        taken.add(node_http_ports[name])
    return DemoPlan(
        folder,
        gateway_port,
        ports,
        http_port,
        web_port,
        node_http_ports,
        sandbox_port,
        _pick_cluster_port(args, folder, gateway_port + CLUSTER_OFFSET, taken),
    )


def _pick_cluster_port(args: argparse.Namespace, folder: Path, usual: int, taken: set[int]) -> int | None:
    """Return the gateway's port for nodes with certificates, or None for plaintext.

    Nodes store this port when they join, so it must not change afterwards.

    Raises: PortInUse, SettingsWrong.
    """
    if not credentials.is_tls_enabled(args.tls, folder):
        return None
    port = credentials.read_cluster_port(folder)
    if port is None:
        return _pick_port(usual, taken)
    rpc.check_port(HOST, port, "--data-dir")
    return port


def _pick_port(wanted: int, taken: set[int]) -> int:
    """Return the preferred port if it's available, or else any free port."""
    if wanted not in taken and wanted <= 65535:
        with contextlib.suppress(CloudError):
            rpc.check_port(HOST, wanted, "")
            return wanted
    return _find_free_port()


def _find_free_port() -> int:
    with socket.socket() as probe:
        probe.bind((HOST, 0))
        return int(probe.getsockname()[1])


def build_environment(config: Config, plan: DemoPlan, is_self_test: bool) -> dict[str, str]:
    """Return the environment variables that set the child processes' ports and shortened intervals.

    An interval is only shortened if the user has left it at its default.
    """
    defaults = {"cluster": Cluster(), "links": Links(), "upkeep": Upkeep()}
    overrides = {**DEMO_INTERVALS, **(SELF_TEST_INTERVALS if is_self_test else {})}
    variables = {
        f"CLOUDGRPC_{section}_{key}".upper(): str(value)
        for (section, key), value in overrides.items()
        if getattr(getattr(config, section), key) == getattr(defaults[section], key)
    }
    variables["CLOUDGRPC_HTTP_PORT"] = str(plan.http_port)
    variables["CLOUDGRPC_WEB_PORT"] = str(plan.web_port)
    if is_self_test:
        # Disable the cache, because the self-test has to prove that the files are on the nodes.
        variables["CLOUDGRPC_CACHE_SIZE_MB"] = "0"
        # The self-test signs up with a printed code in a temporary cluster, even if the settings have a public URL.
        variables |= {"CLOUDGRPC_MAIL_PRINT_CODES": "true", "CLOUDGRPC_SITE_JOIN": "open"}
    if plan.cluster_port:
        variables["CLOUDGRPC_CLUSTER_LISTEN"] = f"{HOST}:{plan.cluster_port}"
    return variables | _build_sandbox_environment(plan)


def _build_sandbox_environment(plan: DemoPlan) -> dict[str, str]:
    """Return environment variables with random credentials for the gateway and sandbox to share in this run."""
    if not plan.sandbox_port:
        return {}
    return {
        "CAMPAY_BASE_URL": f"http://{HOST}:{plan.sandbox_port}/api",
        "CAMPAY_APP_USERNAME": "demo-cluster",
        "CAMPAY_APP_PASSWORD": secrets.token_urlsafe(16),
        "CLOUDGRPC_CAMPAY_WEBHOOK_KEY": secrets.token_urlsafe(32),
    }
