"""The command-line options of `gateway`, `node`, `demo-cluster` and `pay sandbox`."""

from __future__ import annotations

import argparse

from cloudgrpc.base.text import numbers
from cloudgrpc.base.text.invisible_characters import trim


def add_gateway(roles: argparse._SubParsersAction[argparse.ArgumentParser], common: argparse.ArgumentParser) -> None:
    gateway = roles.add_parser(
        "gateway",
        parents=[common],
        help="run the gateway, which serves browsers, clients and nodes",
        description=(
            "Serve clients and storage nodes over gRPC, and serve the web app on [web] port (default: 8080). The web "
            "app's URL is printed at startup."
        ),
    )
    gateway.add_argument("--host", help="address to listen on (default: 127.0.0.1)")
    gateway.add_argument("--port", type=int, help="port to listen on (default: 50051)")


def add_node(roles: argparse._SubParsersAction[argparse.ArgumentParser], common: argparse.ArgumentParser) -> None:
    node = roles.add_parser(
        "node",
        parents=[common],
        help="run a storage node",
        description="""Run a storage node. The node stores chunks in DIR/node_storage_ID/ or in an
object store, and joins the cluster as soon as the gateway is reachable.""",
        epilog="""examples:
  cloudgrpc node node1 9001 2
  cloudgrpc node node4 localhost 9004 5
  cloudgrpc node node4 9004 5 --host 192.0.2.14 --join -""",
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    node.add_argument("node_id", metavar="ID", help="the node's name in the cluster, such as node1")
    node.add_argument("positional_host", metavar="HOST", nargs="?", type=_parse_host, help="same as --host")
    node.add_argument("port", metavar="PORT", type=int, help="port to listen on, such as 9001")
    node.add_argument(
        "capacity_gb", metavar="CAPACITY_GB", type=numbers.parse_decimal, help="maximum storage to use, in GB"
    )
    node.add_argument(
        "--host",
        help=(
            "address to listen on, which the gateway and other nodes use to reach this node; if the gateway can't "
            "reach it, the node uses outbound connections instead (default: 127.0.0.1)"
        ),
    )
    node.add_argument(
        "--store",
        metavar="URL",
        type=trim,
        help=(
            "store chunks in an object store: s3://BUCKET/PREFIX, gs://BUCKET/PREFIX or az://CONTAINER/PREFIX; set its "
            "endpoint and credentials in [store]"
        ),
    )
    node.add_argument("--cpus", type=int, metavar="N", help="number of CPU cores to report (default: all)")
    node.add_argument(
        "--zone",
        metavar="ZONE",
        help="failure domain, such as a rack or site; copies are spread across zones (default: this machine)",
    )
    node.add_argument(
        "--http-port",
        metavar="P",
        type=int,
        help="HTTP port for /metrics, /healthz and /readyz (default: none)",
    )
    node.add_argument(
        "--gateway",
        metavar="HOST:PORT",
        help=(
            "gateway to join, or a comma-separated list (default: 127.0.0.1:50051); if this node has a certificate, "
            "use each gateway's node port"
        ),
    )
    node.add_argument(
        "--join",
        metavar="-|FILE",
        help=(
            "join a cluster that uses certificates (only needed once). Get a join code with cloudgrpc certs invite. "
            "Use - to enter the code at a prompt or read it from standard input, or FILE to read it from a file. Don't "
            "put the code on the command line, where any local user can see it"
        ),
    )


def _parse_host(text: str) -> str:
    # Otherwise, `node node1 9001 1 500` would take the port for a host.
    if text.isdigit():
        raise argparse.ArgumentTypeError(f"{text} isn't a hostname or IP address; use ID [HOST] PORT CAPACITY_GB")
    return text


def choose_node_host(parser: argparse.ArgumentParser, args: argparse.Namespace) -> str:
    """Return the node's listening address, which can be given as either HOST or --host."""
    hosts: set[str] = {host for host in (args.positional_host, args.host) if host is not None}
    if len(hosts) > 1:
        parser.error("HOST and --host are different; use only one of them")
    return hosts.pop() if hosts else "127.0.0.1"


def add_demo_cluster(
    roles: argparse._SubParsersAction[argparse.ArgumentParser], common: argparse.ArgumentParser
) -> None:
    demo = roles.add_parser(
        "demo-cluster",
        parents=[common],
        help="try CloudGrpc with a gateway and nodes on this machine",
        description=(
            "Run a gateway and storage nodes on this machine, each as a separate process. Press Ctrl-C to stop them. "
            "Stored files are kept between runs."
        ),
    )
    demo.add_argument("--nodes", type=int, default=3, metavar="N", help="number of storage nodes (default: 3)")
    demo.add_argument("--gateway-port", type=int, metavar="P", help="gateway port (default: 50051)")
    demo.add_argument(
        "--node-port",
        type=int,
        metavar="P",
        help="port for the first node; the other nodes use consecutive ports (default: 9001)",
    )
    demo.add_argument(
        "--tls", action="store_true", help="use TLS; certificates are created and nodes join automatically"
    )
    demo.add_argument(
        "--self-test",
        action="store_true",
        help="test uploads, downloads and repair with real files, then exit with code 0 or 1",
    )


def build_sandbox_parser(common: argparse.ArgumentParser) -> argparse.ArgumentParser:
    sandbox = argparse.ArgumentParser(
        prog="cloudgrpc pay sandbox",
        parents=[common],
        description="Simulate Campay's HTTP API on this machine. No real payments are made.",
        epilog="example: cloudgrpc pay sandbox --port 50053 --webhook http://127.0.0.1:50054/webhooks/campay",
    )
    sandbox.add_argument("--port", type=int, default=50053, metavar="P", help="port to listen on (default: 50053)")
    sandbox.add_argument(
        "--webhook",
        metavar="URL",
        type=trim,
        help="URL to call when a payment finishes (default: the gateway's [http] port)",
    )
    return sandbox
