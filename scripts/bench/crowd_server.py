"""Run a cluster from any checkout behind Caddy, always on a fresh copy of the same customers and files.

The oldest version in a comparison creates the data once, and this is kept as a snapshot. Each measurement starts from a
copy of the snapshot, which a newer version migrates as it would during an upgrade. The cluster has either one gateway
on SQLite or any number of gateways on PostgreSQL.
"""

from __future__ import annotations

import itertools
import os
import resource
import shutil
import ssl
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, TypeVar

import psutil

from bench import releases
from bench.http_load import LoadTarget, run_load
from bench.machines import BenchSite
from bench.ops import COPIES

# isort: split
# The tests folder is only on `sys.path` after the imports above.
from bench.crowd_database import DeployedPostgres
from cloudgrpc import config
from cloudgrpc.gateway.process import proxy_readiness
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin_key
from support.clients.grpc_user import CALL_S, small_file
from support.clusters.cluster import CHUNK_FILE
from support.files import media_files
from support.processes.program import ClusterProcess
from support.servers import caddy

if TYPE_CHECKING:
    import argparse
    from collections.abc import Coroutine, Sequence
    from contextlib import ExitStack

    from support.clients.grpc_user import GrpcUser
    from support.faults.namespaces import NetworkHost

T = TypeVar("T")

PORT = 8443
THUMBNAILS_PER_SCREEN = 12
PREVIEWS_TIMEOUT_S = 300
BYSTANDERS = 2
ACCOUNT_CREATION_THREADS = 8
QUOTA_GB = 1
START_TIMEOUT_S = 120

# The last octets of the customers' IP addresses. Many are needed, because the gateway's limits apply per IP address.
SOURCE_IP_OCTETS = range(10, 250)

# Releases that contain this module send a whole screen of thumbnails in one response.
THUMBNAIL_BATCHES = "cloudgrpc/**/api/http/thumbnail_batches.py"
# Releases that contain this package index the files' contents in the background.
CONTENT_SEARCH = "cloudgrpc/**/actions/search"

# The index of the sent-bytes column in /proc/net/dev, counting from after the interface name.
SENT_BYTES_COLUMN = 8

# A script that fakes a cgroup memory limit of 1 GB per gateway, in a private mount namespace. Each gateway sizes its
# budgets from its share of the limit, but the kernel doesn't enforce it.
FAKE_MEMORY_LIMIT_SCRIPT = """mount -t tmpfs tmpfs /sys/fs/cgroup; mkdir /sys/fs/cgroup/memory
echo {memory_bytes} | tee /sys/fs/cgroup/memory.max > /sys/fs/cgroup/memory/memory.limit_in_bytes; exec "$@"
"""


@dataclass(frozen=True)
class CrowdCustomers:
    """The simulated customers, grouped by activity.

    An app is represented by its access key, and a browser by its signed-in user.
    """

    # Desktop apps and open browser tabs poll for changes.
    desktops: list[str]
    pages: list[GrpcUser]

    # Phones back up photos. The late phones all start at the same time.
    phones: list[str]
    late_phones: list[str]

    # Scrollers browse their photos, and watchers stream a film.
    scrollers: list[GrpcUser]
    watchers: list[str]

    # The customers whose requests are timed.
    bystanders: list[GrpcUser]

    # Visitors open `link`, the URL path of a shared photo whose size is `link_bytes`.
    visitors: int
    link: str
    link_bytes: int


def unique_photo(photo: bytes) -> bytes:
    """Return the same image with different bytes, so that every copy is stored and decoded separately."""
    return photo + os.urandom(16)


class CrowdServer:
    """A cluster populated with simulated customers.

    `checkout` is the version that creates the data, and `options` sets the size of the load.
    """

    def __init__(self, folder: Path, cleanup: ExitStack, checkout: Path, options: argparse.Namespace) -> None:
        self.site = BenchSite(folder, cleanup)
        self.cluster = self.site.cluster
        self.photo = media_files.jpeg(size=options.photo_pixels, grain=media_files.CAMERA_GRAIN)
        self._small_photo = media_files.jpeg(size=(400, 300), grain=media_files.CAMERA_GRAIN)
        self._account_numbers = itertools.count()
        self._snapshot = folder / "snapshot"
        self._gateway_count: int = options.gateways or 1

        # Make each node big enough for all replicas of every quota, so that the cluster never rejects an account.
        self._capacity_gb = options.accounts * QUOTA_GB * COPIES
        self._settings = {
            **self.cluster.settings,
            **caddy.proxied(self.site.front.address, PORT),
            "web_host": "127.0.0.1",
            "drive_new_account_mb": QUOTA_GB * 1024,
            "cluster_listen": f"0.0.0.0:{self.cluster.cluster_port}",
            "gateway_processes": self._gateway_count,
        }
        limit_script = FAKE_MEMORY_LIMIT_SCRIPT.format(memory_bytes=self._gateway_count * config.GIB)
        self.site.front.inside.prefix += ["unshare", "--mount", "sh", "-ec", limit_script, "sh"]
        self._sources = self._add_source_addresses()
        _raise_open_file_limit()

        self._postgres = DeployedPostgres.started(cleanup) if options.gateways else None
        self._database_snapshot = self._postgres.fresh_database() if self._postgres else None
        self.cluster.database = self._database_snapshot

        # The nodes join through a single gateway's own port, because they wouldn't trust this Caddy's certificate.
        self._start(checkout, self.site.storage, gateway_processes=1, previews_background_workers=2)
        self.customers = self._populate(options)
        self.stop()
        self._analyze()
        self.cluster.data.rename(self._snapshot)
        self._caddy = self._start_caddy(checkout, cleanup)

    def start(self, checkout: Path, storage: Sequence[NetworkHost] = ()) -> None:
        """Start on a fresh copy of the data. `storage` overrides the site's machines for the nodes."""
        self.stop()
        shutil.rmtree(self.cluster.data, ignore_errors=True)
        shutil.copytree(self._snapshot, self.cluster.data, copy_function=_link_or_copy)
        if self._postgres:
            self.cluster.database = self._postgres.fresh_database(template=self._database_snapshot)
        self._start(checkout, storage or self.site.storage)
        for number in range(2, self._gateway_count + 1):
            self._start_extra_gateway(number)

        if not storage and any(checkout.glob(CONTENT_SEARCH)):
            self._index_existing_files()

        # Caddy delays this request until its health check has found a gateway.
        self.run(self.server().browser().request("GET", "/status.php"))

    def stop(self) -> None:
        self.cluster.kill(*self.cluster.programs)

    def server(self) -> LoadTarget:
        tls = ssl.create_default_context(cafile=self.cluster.ca)
        batches_thumbnails = any(self.cluster.checkout.glob(THUMBNAIL_BATCHES))
        return LoadTarget(
            self.site.front.address,
            PORT,
            tls,
            itertools.cycle(self._sources),
            batches_thumbnails=batches_thumbnails,
        )

    def run(self, load: Coroutine[object, object, T]) -> T:
        """Run a load on the customers' machine, which can only reach the site."""
        return run_load(load, self.site.client.inside.call)

    def cpu_s(self) -> dict[str, float]:
        """Return the CPU time used by the gateways, decoders, Caddy, nodes, PostgreSQL and this process."""
        gateways_s = sum(self.gateway_cpu_s())
        own_times = os.times()
        cpu_s = {
            "gateway": gateways_s,
            "decoders": sum(_descendants_cpu_s(gateway) for gateway in self._gateways()),
            "caddy": _cpu_s(self._caddy),
            "nodes": sum(_cpu_s(psutil.Process(pid)) for pid in self._node_pids()),
            "load": own_times.user + own_times.system,
        }
        if self._postgres:
            parent = self._postgres.process
            cpu_s["database"] = _own_cpu_s(parent) + _descendants_cpu_s(parent)
        return cpu_s

    def gateway_cpu_s(self) -> list[float]:
        """Return the CPU time used by each gateway, excluding its decoders."""
        return [_own_cpu_s(gateway) for gateway in self._gateways()]

    def peak_mb(self) -> dict[str, float]:
        """Return the peak memory of the gateways and decoders, and the current memory of Caddy and PostgreSQL."""
        gateways = self._gateways()
        decoders = [decoder for gateway in gateways for decoder in gateway.children(recursive=True)]

        # Caddy isn't restarted between measurements, so its peak could be from an earlier one.
        caddy_mb = self._caddy.memory_info().rss / 1e6
        peak_mb = {"gateway": sum(map(_peak_mb, gateways)), "others": sum(map(_peak_mb, decoders)) + caddy_mb}
        if self._postgres:
            peak_mb["database"] = self._postgres.memory_mb()
        return peak_mb

    def node_bytes(self) -> int:
        """Return how many bytes the nodes' machines have sent."""
        return sum(_sent_bytes(pid) for pid in self._node_pids())

    def new_user(self, screens: int = 0) -> GrpcUser:
        """Enrol a customer with `screens` screens of photos."""
        user = self.cluster.enroll(self._new_email())
        names = [f"{number}.jpg" for number in range(screens * THUMBNAILS_PER_SCREEN)]
        if names:
            user.upload_small(*(small_file(name, unique_photo(self._small_photo)) for name in names))
        return user

    def wait_for_previews(self) -> None:
        waiting = "SELECT 1 FROM media WHERE state = 'waiting' LIMIT 1"
        self.cluster.wait(lambda: not self.cluster.rows(waiting), PREVIEWS_TIMEOUT_S, "the previews")

    def _index_existing_files(self) -> None:
        """Wait for the search index, because building it would count as the load of a server without customers."""
        cluster = self.cluster
        key = admin_key(cluster)
        cluster.wait(lambda: cluster.rows("SELECT 1 FROM search_index"), START_TIMEOUT_S, "content search to start")
        cluster.admin.StartSearchDownloads(pb.StartSearchDownloadsRequest(admin_key=key), timeout=CALL_S)

        def is_done() -> bool:
            if cluster.rows("SELECT 1 FROM job WHERE kind = 'indexing' LIMIT 1"):
                return False
            progress = cluster.admin.GetSearchIndex(pb.GetSearchIndexRequest(admin_key=key), timeout=CALL_S)
            return not progress.pending_files

        cluster.wait(is_done, PREVIEWS_TIMEOUT_S, "the search index")

    def _add_source_addresses(self) -> list[str]:
        """Add extra IP addresses to the customers' machine and return them."""
        client = self.site.client
        network, _, _ = client.address.rpartition(".")
        addresses = [f"{network}.{last_byte}" for last_byte in SOURCE_IP_OCTETS]
        commands = "".join(f"address add {address}/24 dev wan\n" for address in addresses)
        client.inside.sh("ip -batch -", commands)
        return addresses

    def _start(self, checkout: Path, storage: Sequence[NetworkHost], **more_settings: object) -> None:
        self.cluster.checkout = checkout
        self.cluster.settings = releases.filter_known_settings(checkout, self._settings | more_settings)
        gateway = self.cluster.start_gateway(ready=False)
        self.cluster.wait_ready(gateway, self.cluster.port, START_TIMEOUT_S)
        hosts = {f"node{number}": host for number, host in enumerate(storage, start=1)}
        for name, host in hosts.items():
            self.cluster.add_node(name, host, capacity_gb=self._capacity_gb, ready=False)
        for name in hosts:
            self.cluster.wait_joined(name)

    def _start_extra_gateway(self, number: int) -> None:
        """Start a gateway the way its service would, and wait until Caddy routes requests to it."""
        cluster = self.cluster
        first = cluster.gateway
        gateway = ClusterProcess(
            f"gateway{number}", first.words, cluster.environment(gateway_number=number), cluster.logs
        )
        gateway.prefix = first.prefix
        gateway.may_fork = False
        cluster.programs[gateway.name] = gateway
        gateway.start()

        settings = config.load(None, cluster.environment(), None, cluster.logs)

        def is_in_service() -> bool:
            return number not in self.site.front.inside.call(lambda: proxy_readiness.idle_gateways(settings))

        cluster.wait(is_in_service, START_TIMEOUT_S, f"gateway {number} in service")
        time.sleep(proxy_readiness.PROXY_DETECTION_S)

    def _start_caddy(self, checkout: Path, cleanup: ExitStack) -> psutil.Process:
        """Start Caddy with the configuration that `setup` writes for all gateways.

        `checkout` is the oldest version that will run behind Caddy.
        """
        self.cluster.settings = releases.filter_known_settings(checkout, self._settings)

        # The health check that `setup` configures was added along with multi-gateway support. Earlier releases don't
        # serve its path.
        check = proxy_readiness.IN_SERVICE_PATH if releases.can_run_several_gateways(checkout) else "/healthz"
        certificate = (self.site.certificate, self.site.key)
        proxy = caddy.in_front_of(self.cluster, certificate, self.site.front.inside.prefix, check)
        return psutil.Process(cleanup.enter_context(proxy).pid)

    def _analyze(self) -> None:
        """Collect the statistics that PostgreSQL would have on a server that has been running for a while."""
        if self._postgres:
            with self.cluster.transaction("rw") as cursor:
                cursor.execute("ANALYZE")

    def _populate(self, options: argparse.Namespace) -> CrowdCustomers:
        """Create the accounts and their files.

        Each customer type gets a fixed share of the accounts, and at least one.
        """

        def count(per_thousand: int) -> int:
            return max(1, int(per_thousand * options.accounts // 1000))

        with ThreadPoolExecutor(ACCOUNT_CREATION_THREADS) as threads:

            def users(accounts: int, screens: int = 0) -> list[GrpcUser]:
                return list(threads.map(self.new_user, [screens] * accounts))

            def app_keys(accounts: int) -> list[str]:
                return list(threads.map(self._add_key, self._new_accounts(threads, accounts)))

            scrollers = users(count(per_thousand=20), options.screens)
            bystanders = users(BYSTANDERS, screens=1)
            pages = users(count(per_thousand=50))
            watchers = users(count(per_thousand=10))
            desktops = app_keys(count(per_thousand=300))

            # Only device keys get notifications. A key created as a device key expires unless it's used soon, so create
            # normal keys for the desktops and mark them afterwards.
            with self.cluster.transaction("rw") as cursor:
                cursor.execute("UPDATE access_key SET is_for_device = TRUE")

            phones = app_keys(count(per_thousand=30))
            late_phones = app_keys(count(per_thousand=100))

            # The remaining accounts stay idle during the test.
            active = (scrollers, bystanders, pages, watchers, desktops, phones, late_phones)
            self._new_accounts(threads, options.accounts - sum(len(kind) for kind in active))

        for watcher in watchers:
            watcher.upload("film.bin", os.urandom(options.film_bytes))

        photographer = pages[0]
        shared_photo = photographer.upload("wedding.jpg", self.photo)
        link_url = photographer.link(shared_photo.file_id).url

        self.wait_for_previews()
        return CrowdCustomers(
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
        """Create accounts as an admin, which avoids sign-in codes, and return their email addresses."""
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

    def _gateways(self) -> list[psutil.Process]:
        return [psutil.Process(pid) for pid in self._get_pids("gateway")]

    def _node_pids(self) -> list[int]:
        return self._get_pids("node")

    def _get_pids(self, role: str) -> list[int]:
        return [program.pid for program in self.cluster.programs.values() if program.words[0] == role]


def _raise_open_file_limit() -> None:
    """Raise the open file limit. The usual 1,024 isn't enough for the connections of 2,000 accounts."""
    _, hard_limit = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard_limit, hard_limit))


def _link_or_copy(source: str, target: str) -> None:
    """Hard-link chunks, which never change, and copy all other files."""
    if CHUNK_FILE.match(Path(source).name):
        os.link(source, target)
    else:
        shutil.copy2(source, target)


def _cpu_s(process: psutil.Process) -> float:
    """Return the CPU time of a process and its finished children, or 0 if it has just exited."""
    try:
        times = process.cpu_times()
    except psutil.NoSuchProcess:
        return 0
    return float(times.user + times.system + times.children_user + times.children_system)


def _own_cpu_s(process: psutil.Process) -> float:
    times = process.cpu_times()
    return float(times.user + times.system)


def _descendants_cpu_s(process: psutil.Process) -> float:
    """Return the CPU time of all descendants of a process, whether running or finished."""
    times = process.cpu_times()
    running_s = sum(_cpu_s(child) for child in process.children(recursive=True))
    return float(times.children_user + times.children_system + running_s)


def _peak_mb(process: psutil.Process) -> float:
    """Return the peak resident memory of a process, or 0 if it has just exited."""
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
    """Return how many bytes a process's machine has sent on its WAN interface."""
    for line in Path(f"/proc/{pid}/net/dev").read_text().splitlines():
        interface, _, counters = line.partition(":")
        if interface.strip() == "wan":
            return int(counters.split()[SENT_BYTES_COLUMN])
    return 0
