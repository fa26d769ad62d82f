"""Run one drive behind Caddy from any checkout, each time on a fresh copy of the same customers and files.

The oldest program of a comparison creates the data once, and that snapshot is kept. Each measurement starts from a copy
of it, which a newer program migrates as it would in an upgrade.
"""

from __future__ import annotations

import itertools
import os
import shutil
import ssl
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, TypeVar

import psutil
import uvloop

from bench import releases
from bench.http_load import Server
from bench.machines import Site
from bench.ops import CAPACITY_MB

# isort: split
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support import media_files
from support.clients.admin_cli import admin_key
from support.clients.grpc_user import CALL_S, small_file
from support.cluster import CHUNK_FILE
from support.servers import caddy

if TYPE_CHECKING:
    import argparse
    from collections.abc import Coroutine, Sequence
    from contextlib import ExitStack

    from support.clients.grpc_user import User
    from support.faults.namespaces import Host

T = TypeVar("T")

PORT = 8443
THUMBNAILS_PER_SCREEN = 12
PREVIEWS_TIMEOUT_S = 300
BYSTANDERS = 2
ACCOUNTS_CREATED_AT_ONCE = 8

# The customers call from many IP addresses, because the gateway limits each address. These are their last bytes.
SOURCES = range(10, 250)

# The column of /proc/net/dev that counts sent bytes, after the name of the interface.
SENT_BYTES_COLUMN = 8

# Only in its own mounts, the gateway reads that it has 1 GB. It sizes its budgets by that, and nothing enforces it.
AS_SMALL_SERVER = """mount -t tmpfs tmpfs /sys/fs/cgroup; mkdir /sys/fs/cgroup/memory
echo 1073741824 | tee /sys/fs/cgroup/memory.max > /sys/fs/cgroup/memory/memory.limit_in_bytes; exec "$@"
"""


@dataclass(frozen=True)
class Customers:
    """The customers by what they do. An app is given by its access key, and a browser by its signed-in user."""

    # Desktop apps and open pages ask for changes.
    desktops: list[str]
    pages: list[User]

    # Phones back up photos. The late ones all begin at the same moment.
    phones: list[str]
    late_phones: list[str]

    # Scrollers browse their photos, and watchers stream a film.
    scrollers: list[User]
    watchers: list[str]

    # The calls of bystanders are timed.
    bystanders: list[User]

    # Visitors open the path `link`, which leads to a photo of `link_bytes`.
    visitors: int
    link: str
    link_bytes: int


def photo_like(photo: bytes) -> bytes:
    """Return the same picture with other bytes, so that nothing is stored or decoded only once."""
    return photo + os.urandom(16)


class CrowdDrive:
    """A drive with its customers. `checkout`: the program that creates the data. `options`: the crowd's sizes."""

    def __init__(self, folder: Path, closing: ExitStack, checkout: Path, options: argparse.Namespace) -> None:
        self.site = Site(folder, closing)
        self.cluster = self.site.cluster
        self.photo = media_files.jpeg(size=options.photo_pixels, grain=media_files.CAMERA_GRAIN)
        self._small_photo = media_files.jpeg(size=(400, 300), grain=media_files.CAMERA_GRAIN)
        self._account_numbers = itertools.count()
        self._snapshot = folder / "snapshot"
        self._settings = {
            **self.cluster.settings,
            **caddy.proxied(self.site.front.address, PORT),
            "web_host": "127.0.0.1",
            "drive_new_account_mb": 1024,
            # The hourly backup would fall into every measurement.
            "upkeep_backup_s": 0,
        }
        self.site.front.inside.prefix += ["unshare", "--mount", "sh", "-ec", AS_SMALL_SERVER, "sh"]
        self._sources = self._add_source_addresses()

        self._start(checkout, self.site.storage, previews_background_workers=2)
        self.customers = self._populate(options)
        self.stop()
        self.cluster.data.rename(self._snapshot)

        certificate = (self.site.certificate, self.site.key)
        proxy = caddy.in_front_of(self.cluster, certificate, self.site.front.inside.prefix, check="/healthz")
        self._caddy = psutil.Process(closing.enter_context(proxy).pid)

    def start(self, checkout: Path, storage: Sequence[Host] = ()) -> None:
        """Start on a fresh copy of the data. `storage`: the nodes' machines, if they are not the site's."""
        self.stop()
        shutil.rmtree(self.cluster.data, ignore_errors=True)
        shutil.copytree(self._snapshot, self.cluster.data, copy_function=_link_or_copy)
        self._start(checkout, storage or self.site.storage)

        # Caddy holds this request until its health check has seen the gateway.
        self.run(self.server().browser().request("GET", "/status.php"))

    def stop(self) -> None:
        self.cluster.kill(*self.cluster.programs)

    def server(self) -> Server:
        tls = ssl.create_default_context(cafile=self.cluster.ca)
        return Server(self.site.front.address, PORT, tls, itertools.cycle(self._sources))

    def run(self, load: Coroutine[object, object, T]) -> T:
        """Run a load on the customers' machine, which reaches only the site."""
        return self.site.client.inside.call(lambda: uvloop.run(load))

    def cpu_s(self) -> dict[str, float]:
        """Return the CPU time so far of the gateway, its decoders, Caddy, the nodes, and this process."""
        gateway = psutil.Process(self.cluster.gateway.pid)
        gateway_times = gateway.cpu_times()
        ended_decoders_s = gateway_times.children_user + gateway_times.children_system
        running_decoders_s = sum(_cpu_s(decoder) for decoder in gateway.children(recursive=True))
        own_times = os.times()
        return {
            "gateway": gateway_times.user + gateway_times.system,
            "decoders": ended_decoders_s + running_decoders_s,
            "caddy": _cpu_s(self._caddy),
            "nodes": sum(_cpu_s(psutil.Process(pid)) for pid in self._node_pids()),
            "load": own_times.user + own_times.system,
        }

    def peak_mb(self) -> dict[str, float]:
        """Return the highest memory of the gateway, and of its decoders and Caddy together."""
        gateway = psutil.Process(self.cluster.gateway.pid)
        decoders_mb = sum(_peak_mb(decoder) for decoder in gateway.children(recursive=True))

        # Caddy is not restarted between measurements, so its peak may belong to an earlier one.
        caddy_mb = self._caddy.memory_info().rss / 1e6
        return {"gateway": _peak_mb(gateway), "others": decoders_mb + caddy_mb}

    def node_bytes(self) -> int:
        """Return how many bytes the nodes' machines have sent."""
        return sum(_sent_bytes(pid) for pid in self._node_pids())

    def new_user(self, screens: int = 0) -> User:
        """Enroll a customer who has this many screens of photos."""
        user = self.cluster.enroll(self._new_email())
        names = [f"{number}.jpg" for number in range(screens * THUMBNAILS_PER_SCREEN)]
        if names:
            user.upload_small(*(small_file(name, photo_like(self._small_photo)) for name in names))
        return user

    def wait_for_previews(self) -> None:
        waiting = "SELECT 1 FROM media WHERE state = 'waiting' LIMIT 1"
        self.cluster.wait(lambda: not self.cluster.rows(waiting), PREVIEWS_TIMEOUT_S, "the previews")

    def _add_source_addresses(self) -> list[str]:
        """Give the customers' machine its further IP addresses, and return them."""
        client = self.site.client
        network, _, _ = client.address.rpartition(".")
        addresses = [f"{network}.{last_byte}" for last_byte in SOURCES]
        commands = "".join(f"address add {address}/24 dev wan\n" for address in addresses)
        client.inside.sh("ip -batch -", commands)
        return addresses

    def _start(self, checkout: Path, storage: Sequence[Host], **more_settings: object) -> None:
        self.cluster.checkout = checkout
        self.cluster.settings = releases.known_settings(checkout, self._settings | more_settings)
        self.cluster.start_gateway()
        hosts = {f"node{number}": host for number, host in enumerate(storage, start=1)}
        for name, host in hosts.items():
            self.cluster.add_node(name, host, capacity_gb=CAPACITY_MB // 1024, ready=False)
        for name in hosts:
            self.cluster.wait_joined(name)

    def _populate(self, options: argparse.Namespace) -> Customers:
        """Create the accounts and their files. Each kind of customer has a fixed share, and at least one account."""

        def count(per_thousand: int) -> int:
            return max(1, int(per_thousand * options.accounts // 1000))

        scrollers = [self.new_user(options.screens) for _ in range(count(per_thousand=20))]
        bystanders = [self.new_user(screens=1) for _ in range(BYSTANDERS)]
        pages = [self.new_user() for _ in range(count(per_thousand=50))]
        watchers = [self.new_user() for _ in range(count(per_thousand=10))]
        for watcher in watchers:
            watcher.upload("film.bin", os.urandom(options.film_bytes))

        photographer = pages[0]
        shared_photo = photographer.upload("wedding.jpg", self.photo)
        link_url = photographer.link(shared_photo.file_id).url

        with ThreadPoolExecutor(ACCOUNTS_CREATED_AT_ONCE) as threads:

            def app_keys(accounts: int) -> list[str]:
                return list(threads.map(self._add_key, self._new_accounts(threads, accounts)))

            desktops = app_keys(count(per_thousand=300))
            phones = app_keys(count(per_thousand=30))
            late_phones = app_keys(count(per_thousand=100))

            # The remaining accounts do nothing this evening.
            active = (scrollers, bystanders, pages, watchers, desktops, phones, late_phones)
            self._new_accounts(threads, options.accounts - sum(len(kind) for kind in active))

        self.wait_for_previews()
        return Customers(
            desktops=desktops,
            pages=pages,
            phones=phones,
            late_phones=late_phones,
            scrollers=scrollers,
            watchers=[watcher.add_key().key for watcher in watchers],
            bystanders=bystanders,
            visitors=count(per_thousand=100),
            link=link_url[link_url.index("/s/") :],
            link_bytes=len(self.photo),
        )

    def _new_email(self) -> str:
        return f"customer{next(self._account_numbers)}@example.org"

    def _new_accounts(self, threads: ThreadPoolExecutor, count: int) -> list[str]:
        """Create accounts as an operator does, which needs no sign-in codes. Return their addresses."""
        emails = [self._new_email() for _ in range(count)]
        list(threads.map(self._create_account, emails))
        return emails

    def _create_account(self, email: str) -> None:
        request = pb.CreateUserRequest(admin_key=admin_key(self.cluster), email=email, full_name="Customer")
        self.cluster.admin.CreateUser(request, timeout=CALL_S)

    def _add_key(self, email: str) -> str:
        options = pb.AccessKeyOptions(name="app")
        request = pb.AddUserKeyRequest(admin_key=admin_key(self.cluster), user=email, options=options)
        return str(self.cluster.admin.AddUserKey(request, timeout=CALL_S).key)

    def _node_pids(self) -> list[int]:
        return [program.pid for name, program in self.cluster.programs.items() if name != "gateway"]


def _link_or_copy(source: str, target: str) -> None:
    """Link a chunk, because chunks never change. Copy any other file."""
    if CHUNK_FILE.match(Path(source).name):
        os.link(source, target)
    else:
        shutil.copy2(source, target)


def _cpu_s(process: psutil.Process) -> float:
    """Return the CPU time of a process and of its ended children, or 0 if it has just ended."""
    try:
        times = process.cpu_times()
    except psutil.NoSuchProcess:
        return 0
    return float(times.user + times.system + times.children_user + times.children_system)


def _peak_mb(process: psutil.Process) -> float:
    """Return the highest resident memory of a process, or 0 if it has just ended."""
    try:
        status = Path(f"/proc/{process.pid}/status").read_text()
    except OSError:
        return 0
    for line in status.splitlines():
        if line.startswith("VmHWM:"):
            _, peak_kib, _ = line.split()
            return int(peak_kib) * 1024 / 1e6
    return 0


def _sent_bytes(pid: int) -> int:
    """Return how many bytes the machine of a process has sent on its line."""
    for line in Path(f"/proc/{pid}/net/dev").read_text().splitlines():
        interface, _, counters = line.partition(":")
        if interface.strip() == "wan":
            return int(counters.split()[SENT_BYTES_COLUMN])
    return 0
