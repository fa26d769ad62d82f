"""Build a small internet out of network namespaces.

Its connections can be slow, have high latency, be behind NAT, be cut, or change address.

  host ---------------- backbone ---------------- router ---- host behind NAT
  10.0.N.2      10.0.N.1        10.0.M.1    10.0.M.2      192.168.1.2

The namespaces are unnamed and aren't linked to the machine's own network, so test runs can't collide. Each namespace is
kept alive by a process that exits with the test process, even after `kill -9`. The kernel then removes the namespace
and all its devices.

The addresses only exist inside the namespaces, so the test process must not connect to them. Use `Internet.forward`
instead, and start programs with `Namespace.prefix`.
"""

from __future__ import annotations

import ctypes
import fcntl
import os
import random
import select
import socket
import struct
import subprocess
import threading
import time
from collections import deque
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple, Self, TypeVar

import pytest

from support.processes.installed_programs import installed, search_path
from support.processes.program import HOST
from support.servers.tcp_proxy import TcpProxy

if TYPE_CHECKING:
    from collections.abc import Callable

T = TypeVar("T")

CLONE_NEWNET = 0x40000000
TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454CA, 0x1, 0x1000
HOME_ADDRESS, HOME_ROUTER = "192.168.1.2", "192.168.1.1"  # the same on every home network, as in real life
PHONE_ADDRESS = "192.168.1.3"

NAT_RULES = """
table ip nat {
    chain inbound { type nat hook prerouting priority -100; }
    chain outbound { type nat hook postrouting priority 100; oifname "wan" masquerade; }
    chain closed { type filter hook input priority 0; iifname "wan" drop; }
}
"""
FAULT_RULES = """
table ip faults {
    set cut { type ifname; }
    set closed { type ifname; }
    chain passing {
        type filter hook forward priority 0;
        iifname @cut drop
        oifname @cut drop
        oifname @closed tcp flags & (syn | ack) == syn drop
    }
}
"""


class Namespace:
    """A network namespace with only a loopback device."""

    def __init__(self) -> None:
        command = [installed("unshare"), "--net", "sh", "-c", "echo made; exec cat"]
        self._holder = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        assert self._holder.stdout is not None
        if not self._holder.stdout.readline():
            self.close()
            (pytest.fail if os.environ.get("CI") else pytest.skip)("needs root, to create network namespaces")
        self.pid = self._holder.pid
        self._path = Path(f"/proc/{self.pid}/ns/net")
        self.prefix = [installed("nsenter"), f"--net={self._path}"]  # prepend to a command to run it here
        self.sh("ip link set lo up")

    def sh(self, script: str, text: str = "") -> str:
        """Run shell commands in this namespace, with `text` as stdin, and return their output."""
        command, environment = [*self.prefix, "sh", "-ec", script], {**os.environ, "PATH": search_path()}
        result = subprocess.run(command, input=text, env=environment, capture_output=True, text=True, check=False)
        assert result.returncode == 0, f"{script}: {result.stderr}"
        return result.stdout

    def call(self, function: Callable[[], T]) -> T:
        """Call a function in a thread inside this namespace, so that any sockets it creates belong to it."""

        def entered() -> T:
            with self._path.open("rb") as namespace:
                if ctypes.CDLL(None, use_errno=True).setns(namespace.fileno(), CLONE_NEWNET):
                    raise OSError(ctypes.get_errno(), "setns")
            return function()

        with ThreadPoolExecutor(1) as thread:
            return thread.submit(entered).result()

    def close(self) -> None:
        self._holder.communicate()


class NetworkTraffic(NamedTuple):
    size_bytes: int
    packets: int


class NetworkHost:
    """A machine and its internet connection.

    `inside` is the namespace that runs its programs, and `address` is its public address. `edge` is the namespace that
    has that address, which is the router if the host is behind NAT.
    """

    def __init__(self, backbone: Namespace, number: int, edge: Namespace, inside: Namespace) -> None:
        self.inside = inside
        self._backbone, self._number, self.edge = backbone, number, edge
        self._device, self._last_byte = f"line{number}", 2
        backbone.sh(f"ip address add 10.0.{number}.1/24 dev {self._device}; ip link set {self._device} up")
        self._assign_address()

    @property
    def address(self) -> str:
        return f"10.0.{self._number}.{self._last_byte}"

    def limit_bandwidth(self, mbit_s: float) -> None:
        """Limit the bandwidth in each direction. Up to 300 ms of traffic is queued, as on a home router."""
        bucket = f"root tbf rate {mbit_s}mbit burst 32k latency 300ms"
        self.edge.sh(f"tc qdisc replace dev wan {bucket}")
        self._backbone.sh(f"tc qdisc replace dev {self._device} {bucket}")

    def traffic(self) -> NetworkTraffic:
        """Return the connection's total traffic so far, adding up both directions."""
        counters = [int(word) for word in self.edge.sh("grep wan: /proc/net/dev").partition(":")[2].split()]
        received, sent = counters[:8], counters[8:]
        return NetworkTraffic(size_bytes=received[0] + sent[0], packets=received[1] + sent[1])

    def cut(self) -> None:
        """Silently drop all packets in both directions."""
        self._update_fault_set("add", "cut")

    def reconnect(self) -> None:
        self._update_fault_set("delete", "cut")

    def close_inbound(self) -> None:
        """Drop new inbound connections. Existing connections and new outbound ones keep working."""
        self._update_fault_set("add", "closed")

    def open_inbound(self) -> None:
        self._update_fault_set("delete", "closed")

    def forward_port(self, public_port: int, port: int) -> None:
        """Set up port forwarding on the router of a host behind NAT."""
        self.edge.sh(f"nft add rule ip nat inbound iifname wan tcp dport {public_port} dnat to {HOME_ADDRESS}:{port}")

    def change_address(self) -> None:
        """Switch to a new public address. Open connections silently stop working."""
        self._last_byte = self._last_byte + 1 if self._last_byte < 254 else 2
        self._assign_address()

    def change_home_address(self, address: str) -> None:
        """Give a host behind NAT a new address on its home network, as its router might."""
        self.inside.sh(
            f"ip -4 address flush dev lan; ip address add {address}/24 dev lan; ip route add default via {HOME_ROUTER}"
        )

    def _assign_address(self) -> None:
        self.edge.sh(
            f"ip -4 address flush dev wan; ip address add {self.address}/24 dev wan; ip link set wan up;"
            f" ip route replace default via 10.0.{self._number}.1"
        )

    def _update_fault_set(self, verb: str, fault: str) -> None:
        element = f"element ip faults {fault} {{ {self._device} }}"
        self._backbone.sh("nft -f -", f"add {element}\n{verb} {element}\n")  # add first, so that deletes are idempotent


class Internet:
    """Hosts connected through a backbone. Without root, the test is skipped, or fails if `CI` is set."""

    def __init__(self) -> None:
        for program in ("ip", "tc", "nft"):
            installed(program)
        self._closing = ExitStack()
        self._hosts = 0
        self._backbone = self._add_router()
        self._backbone.sh("nft -f -", FAULT_RULES)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self._closing.close()

    def host(self, *, nat: bool = False, mbit_s: float = 0, round_trip_ms: float = 0, loss: float = 0) -> NetworkHost:
        """Add a host.

        `nat`: put the host behind a router that doesn't forward any ports. `mbit_s`: the bandwidth, or 0 for no limit.
        `loss`: the fraction of packets lost in each direction, which only applies if `round_trip_ms` is set.
        """
        self._hosts += 1
        device, edge = f"line{self._hosts}", self._add_router() if nat else self._add_namespace()
        if round_trip_ms:
            ends = self._backbone.call(lambda: _open_tun(device)), edge.call(lambda: _open_tun("wan"))
            self._closing.callback(_Delay(*ends, round_trip_ms / 2000, loss).close)
        else:
            self._backbone.sh(f"ip link add {device} type veth peer name wan netns {edge.pid}")
        host = NetworkHost(self._backbone, self._hosts, edge, self._add_home_network(edge) if nat else edge)
        if mbit_s:
            host.limit_bandwidth(mbit_s)
        return host

    def add_phone(self, host: NetworkHost) -> Namespace:
        """Add a second device to the home network of a host behind NAT."""
        return self._add_home_device(host.edge, PHONE_ADDRESS)

    def forward(self, port: int, host: NetworkHost) -> TcpProxy:
        """Expose a port on a host's loopback address to the test process, at the same address and port."""
        proxy = TcpProxy(port, port, connect=lambda: host.inside.call(lambda: socket.create_connection((HOST, port))))
        return self._closing.enter_context(proxy)

    def _add_namespace(self) -> Namespace:
        namespace = Namespace()
        self._closing.callback(namespace.close)
        return namespace

    def _add_router(self) -> Namespace:
        router = self._add_namespace()
        router.sh("echo 1 > /proc/sys/net/ipv4/ip_forward")
        return router

    def _add_home_network(self, router: Namespace) -> Namespace:
        router.sh(
            f"ip link add lan type bridge; ip address add {HOME_ROUTER}/24 dev lan; ip link set lan up; nft -f -",
            NAT_RULES,
        )
        return self._add_home_device(router, HOME_ADDRESS)

    def _add_home_device(self, router: Namespace, address: str) -> Namespace:
        device = self._add_namespace()
        port = f"port{address.rpartition('.')[2]}"
        router.sh(f"ip link add {port} type veth peer name lan netns {device.pid}; ip link set {port} master lan up")
        device.sh(f"ip address add {address}/24 dev lan; ip link set lan up; ip route add default via {HOME_ROUTER}")
        return device


def _open_tun(name: str) -> int:
    """Create a TUN device whose packets this process reads and writes, and return its file descriptor."""
    descriptor = os.open("/dev/net/tun", os.O_RDWR | os.O_CLOEXEC)
    fcntl.ioctl(descriptor, TUNSETIFF, struct.pack("16sH22x", name.encode(), IFF_TUN | IFF_NO_PI))
    return descriptor


class _Delay:
    """Relay packets between two devices after `delay_s`, or drop them, like netem on kernels that have it."""

    def __init__(self, first: int, other: int, delay_s: float, loss: float) -> None:
        self._peers, self._delay_s, self._loss = {first: other, other: first}, delay_s, loss
        self._dice = random.Random(1)
        self._is_closed = False
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()

    def close(self) -> None:
        self._is_closed = True
        self._thread.join()
        for descriptor in self._peers:
            os.close(descriptor)

    def _run(self) -> None:
        waiting: deque[tuple[float, int, bytes]] = deque()  # due time, target device, packet
        poll = select.poll()
        for descriptor in self._peers:
            poll.register(descriptor, select.POLLIN)
        while not self._is_closed:
            for source, _ in poll.poll(max(0.0, waiting[0][0] - time.monotonic()) * 1000 if waiting else 100):
                packet = os.read(source, 65536)
                if self._dice.random() >= self._loss:
                    waiting.append((time.monotonic() + self._delay_s, self._peers[source], packet))
            while waiting and waiting[0][0] <= time.monotonic():
                _, target, packet = waiting.popleft()
                with suppress(OSError):  # the device is not up yet
                    os.write(target, packet)
