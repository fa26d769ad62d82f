"""Run a cluster on one machine until Ctrl-C: a gateway, its nodes and a Campay sandbox as child processes.

<data folder>/
  logs/gateway.log, logs/node1.log …      stderr of the children
  metadata.sqlite3, secrets/              files of the gateway
  node_storage_node1/ …                   files of the nodes
  campay_sandbox.jsonl                    files of the sandbox
"""

from __future__ import annotations

import contextlib
import queue
import re
import shutil
import signal
import tempfile
import threading
import time
from pathlib import Path
from typing import TYPE_CHECKING, NoReturn

from cloudgrpc import __version__
from cloudgrpc.base.deployment import detect_launch_command
from cloudgrpc.common.system.executable import debounce_signal
from cloudgrpc.common.trust.secrets import ensure_cluster_secret
from cloudgrpc.config import Gateway
from cloudgrpc.errors import CallTooSlow, ChildFailed, CloudError, Exit, NodeRemoved
from cloudgrpc.host.child_process import ChildProcess
from cloudgrpc.host.demo.credentials import DemoCertificates
from cloudgrpc.host.demo.plan import HOST, build_environment, build_plan
from cloudgrpc.host.supervisor import EMAIL_PREFIXES, GATEWAY_READY, POLL_INTERVAL_S, Supervisor

if TYPE_CHECKING:
    import argparse
    from collections.abc import Callable, Iterator

    from cloudgrpc.config import Config
    from cloudgrpc.host.demo.plan import DemoPlan

NODE_GB = 2
# The first start also compiles every module, which is slow on a busy machine.
READY_TIMEOUT_S = 120.0

# The prefix of the line in which the gateway prints the web app's URL.
PAGE = "  web"

CONSOLE_PREFIX = "  console"

# The prefix of the line that the sandbox prints when it's ready.
SANDBOX_READY = "Campay sandbox"

OTP_LINE = re.compile(r"OTP code for (\S+): ([0-9]{6}) ")


class DemoCluster:
    """The child processes of a demo cluster."""

    def __init__(
        self,
        plan: DemoPlan,
        common_args: list[str],
        environment: dict[str, str],
        report: Callable[[str], None],
        *,
        certificates: DemoCertificates | None,
    ) -> None:
        self.plan = plan
        self.trust = certificates
        # The (email address, sign-in code) pairs printed by the gateway.
        self.codes: queue.Queue[tuple[str, str]] = queue.Queue()
        # Nodes that an admin has removed from the cluster. They aren't restarted.
        self.left: list[str] = []
        # The web app's URL, as printed by the gateway.
        self.page = ""
        self.console = ""
        self._report = report
        self._ready: queue.Queue[str] = queue.Queue()
        self._reported_ready: set[str] = set()
        logs = plan.folder / "logs"
        # Create each folder separately, because `mkdir` only applies the mode to the last path component.
        for folder in (plan.folder, logs):
            folder.mkdir(mode=0o700, parents=True, exist_ok=True)

        def create_child(name: str, *words: str) -> ChildProcess:
            return ChildProcess(
                name,
                [*words, *common_args],
                logs / f"{name}.log",
                environment,
                lambda line: self._handle_line(name, line),
            )

        self.gateway = create_child("gateway", "gateway", "--host", HOST, "--port", str(plan.gateway_port))
        self.nodes = {
            name: create_child(
                name,
                *_build_node_args(plan, name),
                "--host",
                HOST,
                "--gateway",
                plan.gateway,
                *_join_args(certificates, name),
            )
            for name in plan.node_ports
        }
        self.sandbox = None
        if plan.sandbox_port:
            args = ("pay", "sandbox", "--port", str(plan.sandbox_port), "--webhook", plan.webhook)
            self.sandbox = create_child("sandbox", *args)
        self.supervisor = Supervisor(self.gateway, report, self._was_removed)

    def start(self) -> None:
        """Start all children, and wait until the gateway has registered every node.

        Raises: CallTooSlow, ChildFailed, and the gateway's errors.
        """
        if self.sandbox:
            self.supervisor.start(self.sandbox)
        self.supervisor.start(self.gateway)
        # With TLS, the nodes need join codes, and only a running gateway can issue them.
        if self.trust:
            self._wait_until_ready({self.gateway.name})
            self.trust.invite(self.plan.gateway, list(self.nodes))
        for child in self.nodes.values():
            self.supervisor.start(child)
        self._wait_until_ready({*self.nodes, *([self.sandbox.name] if self.sandbox else [])})

    def _wait_until_ready(self, waiting: set[str]) -> None:
        """Wait until all the named children have reported that they are ready. Raises: CallTooSlow, ChildFailed."""
        deadline = time.monotonic() + READY_TIMEOUT_S
        while waiting - self._reported_ready:
            with contextlib.suppress(queue.Empty):
                self._reported_ready.add(self._ready.get(timeout=POLL_INTERVAL_S))
            for child in self.supervisor.children:
                if self._was_removed(child):
                    waiting.discard(child.name)
                elif child.is_wanted and child.exit_reason:
                    raise ChildFailed(obituary=child.describe_failure())
            if time.monotonic() > deadline:
                raise CallTooSlow(peer=", ".join(sorted(waiting - self._reported_ready)))

    def close(self) -> None:
        """Stop all children and wait for them to exit."""
        self.supervisor.close()
        if self.trust:
            self.trust.delete_join_codes()

    def _was_removed(self, child: ChildProcess) -> bool:
        """Return whether this node has just exited because an admin removed it from the cluster.

        If so, report the removal and leave the node stopped.
        """
        if not child.is_wanted or child.exit_reason != f"exit code {NodeRemoved.exit_code}":
            return False
        # The log may mention an earlier removal, so only check the last message, which is followed by a one-line hint.
        if child.read_log_tail()[-2:-1] != [str(NodeRemoved(node_id=child.name))]:
            return False
        child.terminate()
        self.left.append(child.name)
        folder = self.plan.folder / f"node_storage_{child.name}"
        self._report(
            f"{child.name} was removed by an admin and won't be restarted.\n"
            f"To add it back as a new, empty node, move {folder} somewhere else and restart the demo cluster."
        )
        return True

    def _handle_line(self, name: str, line: str) -> None:
        """Handle one line of a child's standard output.

        Show sign-in codes and emails to the user, save the web app and admin console URLs for the startup message, and
        notify `_wait_until_ready` when the child reports that it's ready.
        """
        code = OTP_LINE.match(line)
        if code:
            self._report(line)
            self.codes.put((code[1], code[2]))
        elif line.startswith(EMAIL_PREFIXES):
            self._report(line)
        elif line.startswith(PAGE):
            self.page = line.removeprefix(PAGE).strip()
        elif line.startswith(CONSOLE_PREFIX):
            self.console = line.removeprefix(CONSOLE_PREFIX).strip()
        elif line.startswith((f"{name} joined", SANDBOX_READY, GATEWAY_READY)):
            self._ready.put(name)


def _build_node_args(plan: DemoPlan, name: str) -> list[str]:
    http_port = str(plan.node_http_ports[name])
    return ["node", name, str(plan.node_ports[name]), str(NODE_GB), "--http-port", http_port]


def _join_args(certificates: DemoCertificates | None, name: str) -> list[str]:
    code = certificates.find_code_file(name) if certificates else None
    return ["--join", str(code)] if code else []


def run(config: Config, args: argparse.Namespace) -> int:
    """Run `cloudgrpc demo-cluster`.

    `args` provides nodes, gateway_port, node_port, tls, data_dir, config, log_level and self_test.
    """
    for signum in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(signum, debounce_signal(_interrupt))
    with _use_data_folder(config, args) as folder:
        plan = build_plan(config, args, folder)
        certificates = DemoCertificates(_with_folder(config, folder)) if plan.cluster_port else None
        environment = build_environment(config, plan, args.self_test)
        cluster = DemoCluster(plan, _build_common_args(args, folder), environment, _print, certificates=certificates)
        try:
            cluster.start()
            threading.Thread(target=cluster.supervisor.watch, name="watch", daemon=True).start()
            if args.self_test:
                # Imported here, because an ordinary demo doesn't need the client library.
                from cloudgrpc.host.demo import self_test

                return self_test.run(cluster, ensure_cluster_secret(_with_folder(config, folder)))
            _print(_format_startup_message(plan, certificates, cluster))
            while True:
                # Keep each sleep short, because a signal won't interrupt it if the signal arrives just beforehand or is
                # delivered to another thread.
                time.sleep(POLL_INTERVAL_S)
        except KeyboardInterrupt:
            if args.self_test:
                raise
            _print("\nStopping… Your files will still be here next time.")
            return Exit.OK
        finally:
            cluster.close()


@contextlib.contextmanager
def _use_data_folder(config: Config, args: argparse.Namespace) -> Iterator[Path]:
    """Yield the data folder.

    A self-test without --data-dir uses a temporary folder, which is kept only if the test fails.
    """
    if not args.self_test or args.data_dir:
        yield config.data_folder
        return
    folder = Path(tempfile.mkdtemp(prefix="cloudgrpc-self-test-"))
    try:
        yield folder
    except BaseException:
        _print(f"Data and logs from this run are saved in {folder}")
        raise
    shutil.rmtree(folder, ignore_errors=True)


def _with_folder(config: Config, folder: Path) -> Config:
    import msgspec

    return msgspec.structs.replace(config, data=msgspec.structs.replace(config.data, folder=str(folder)))


def _build_common_args(args: argparse.Namespace, folder: Path) -> list[str]:
    argv = ["--data-dir", str(folder)]
    if args.config:
        argv += ["--config", str(args.config.absolute())]
    if args.log_level:
        argv += ["--log-level", args.log_level]
    return argv


def _is_other_gateway_default(plan: DemoPlan) -> bool:
    """Return whether the last sign-in was to a different gateway, which a shell without --gateway would use."""
    from cloudgrpc.client.session import SessionStore, config_folder

    try:
        return SessionStore(config_folder()).last_address() not in {"", plan.gateway}
    except CloudError, RuntimeError:
        # RuntimeError is raised if the user has no home folder.
        return False


def _format_startup_message(plan: DemoPlan, certificates: DemoCertificates | None, cluster: DemoCluster) -> str:
    """Return the running cluster's addresses, and some commands for the user to try next."""
    gateway_flag = (
        f" --gateway {plan.gateway}" if plan.gateway_port != Gateway().port or _is_other_gateway_default(plan) else ""
    )
    shell = f"{detect_launch_command()} shell{gateway_flag}"
    pay = f"{detect_launch_command()} pay{gateway_flag}"
    # Only the first command needs --ca, because the shell remembers the CA after a successful connection.
    first = f"{shell} --ca {plan.folder / 'certs' / 'ca.crt'}" if certificates else shell
    is_sandbox = plan.sandbox_port is not None
    node_ports = {name: port for name, port in plan.node_ports.items() if name not in cluster.left}
    nodes = [f"  {name:<9} {HOST}:{port}   stores up to {NODE_GB} GB" for name, port in node_ports.items()]
    node_metrics = ", ".join(str(plan.node_http_ports[name]) for name in node_ports)
    sandbox_hint = "     (this test number pays immediately)" if is_sandbox else ""
    return "\n".join(
        [
            f"CloudGrpc {__version__}: local demo cluster",
            "",
            *([f"  web       {cluster.page}   open in your browser"] if cluster.page else []),
            *([f"  S3        {cluster.page.rstrip('/')}   endpoint for access keys"] if cluster.page else []),
            *(
                [f"  console   {cluster.console}   key: secrets/admin.key in the data folder"]
                if cluster.console
                else []
            ),
            f"  gateway   {plan.gateway}" + ("   with TLS" if certificates else ""),
            *([f"  nodes at  {HOST}:{plan.cluster_port}   each with a certificate"] if certificates else []),
            *nodes,
            *_format_payment_lines(plan),
            f"  metrics   http://{HOST}:{plan.http_port}/metrics   (nodes: port {node_metrics})",
            f"  data      {plan.folder}",
            f"  logs      {plan.folder / 'logs'}",
            "",
            "Next, in a browser or another terminal:" if cluster.page else "Next, in another terminal:",
            "",
            f'  {first} enroll you@example.com "Your Name"     (the code will appear here)',
            f"  {shell} upload FILE",
            f"  {shell} ls",
            f"  {shell}     (opens the interactive shell; try help)",
            f"  {pay} tiers",
            f"  {pay} buy --tier starter --phone 237670000001{sandbox_hint}",
            "",
            "Try killing a node to see that no data is lost. Press Ctrl-C to stop the cluster.",
            "",
        ]
    )


def _format_payment_lines(plan: DemoPlan) -> list[str]:
    http = f"  http      {HOST}:{plan.http_port}   for Campay webhooks"
    if not plan.sandbox_port:
        return [http]
    return [http, f"  sandbox   {HOST}:{plan.sandbox_port}   simulates Campay; no money is charged"]


def _print(text: str) -> None:
    print(text, flush=True)


def _interrupt(_number: int, _frame: object) -> NoReturn:
    """Handle SIGTERM and SIGHUP like Ctrl-C, so that the children are always stopped."""
    raise KeyboardInterrupt
