"""Run one drive behind Caddy from any checkout, each time on a fresh copy of the same customers and files."""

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

from bench.http_load import Server
from bench.machines import Site
from bench.ops import CAPACITY_MB, MIB

# isort: split
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support import media_files
from support.clients.admin_cli import admin_key
from support.clients.grpc_user import CALL_S, small_file
from support.cluster import CHUNK_FILE
from support.servers import caddy

if TYPE_CHECKING:
    from collections.abc import Coroutine, Sequence
    from contextlib import ExitStack

    from support.clients.grpc_user import User
    from support.faults.namespaces import Host

T = TypeVar("T")

PORT = 8443
SOURCES = range(10, 250)  # the last bytes of the customers' addresses
FILM_BYTES = 32 * MIB
# thumbnails on a phone's screen, and screens of an account
SCREEN = 12
SCREENS = 2
PREVIEWS_S = 300
# Only in its own mounts, the gateway reads that it has 1 GB. It sizes its budgets by that, and nothing enforces it.
AS_SMALL_SERVER = """mount -t tmpfs tmpfs /sys/fs/cgroup; mkdir /sys/fs/cgroup/memory
echo 1073741824 | tee /sys/fs/cgroup/memory.max > /sys/fs/cgroup/memory/memory.limit_in_bytes; exec "$@"
"""


@dataclass(frozen=True)
class Customers:
    """Keys for apps, and sessions for pages. `link`: the path of a link to a photo of `link_bytes`."""

    desktops: list[str]
    phones: list[str]
    late_phones: list[str]
    pages: list[User]
    scrollers: list[User]
    watchers: list[str]
    bystanders: list[User]
    visitors: int
    link: str
    link_bytes: int


def photo_like(photo: bytes) -> bytes:
    """Return the same picture with other bytes, so that nothing is stored or decoded only once."""
    return photo + os.urandom(16)


class CrowdDrive:
    """`checkout`: the program that creates the data. Later ones migrate it."""

    def __init__(self, folder: Path, closing: ExitStack, checkout: Path, accounts: int) -> None:
        site = Site(folder, closing)
        self.site = site
        cluster = site.cluster
        self.cluster = cluster
        self.photo = media_files.jpeg(size=media_files.CAMERA, grain=media_files.CAMERA_GRAIN)
        self._small = media_files.jpeg(size=(400, 300), grain=media_files.CAMERA_GRAIN)
        self._numbers = itertools.count()
        self._kept = folder / "kept"
        cluster.settings |= caddy.proxied(site.front.address, PORT) | {
            "web_host": "127.0.0.1",
            "drive_new_account_mb": 1024,
        }
        cluster.settings["upkeep_backup_s"] = 0  # the backup of each hour would fall into every measurement
        site.front.inside.prefix += ["unshare", "--mount", "sh", "-ec", AS_SMALL_SERVER, "sh"]
        self._network = site.client.address.rpartition(".")[0]
        site.client.inside.sh("ip -batch -", "".join(f"address add {self._network}.{n}/24 dev wan\n" for n in SOURCES))
        self._start(checkout, site.storage, previews_background_workers=2)
        self.customers = self._populate(accounts)
        self.stop()
        cluster.data.rename(self._kept)
        proxy = caddy.in_front_of(cluster, (site.certificate, site.key), site.front.inside.prefix, check="/healthz")
        self._caddy = psutil.Process(closing.enter_context(proxy).pid)

    def start(self, checkout: Path, storage: Sequence[Host] = ()) -> None:
        """Start on a fresh copy of the data. `storage`: the nodes' machines, if not the site's."""
        self.stop()
        shutil.rmtree(self.cluster.data, ignore_errors=True)
        shutil.copytree(self._kept, self.cluster.data, copy_function=_copy)
        self._start(checkout, storage or self.site.storage)
        self.run(self.server().browser().request("GET", "/status.php"))  # held until Caddy has seen the gateway

    def stop(self) -> None:
        self.cluster.kill(*self.cluster.programs)

    def server(self) -> Server:
        sources = itertools.cycle(f"{self._network}.{number}" for number in SOURCES)
        return Server(self.site.front.address, PORT, ssl.create_default_context(cafile=self.cluster.ca), sources)

    def run(self, load: Coroutine[object, object, T]) -> T:
        """Run a load on the customers' machine, which reaches only the site."""
        return self.site.client.inside.call(lambda: uvloop.run(load))

    def cpu_s(self) -> dict[str, float]:
        """Return the CPU time so far of the gateway, its decoders, Caddy, the nodes, and this process."""
        gateway = psutil.Process(self.cluster.gateway.pid)
        own = os.times()
        times = gateway.cpu_times()
        return {
            "gateway": times.user + times.system,
            "decoders": sum(times[2:4]) + sum(map(_cpu_s, gateway.children(recursive=True))),
            "caddy": _cpu_s(self._caddy),
            "nodes": sum(_cpu_s(psutil.Process(pid)) for pid in self._node_pids()),
            "load": own.user + own.system,
        }

    def peak_mb(self) -> dict[str, float]:
        """Return the highest memory of the gateway, and of its decoders and Caddy together."""
        gateway = psutil.Process(self.cluster.gateway.pid)
        others = sum(map(_peak_mb, gateway.children(recursive=True))) + self._caddy.memory_info().rss / 1e6
        return {"gateway": _peak_mb(gateway), "others": others}

    def node_bytes(self) -> int:
        """Return how many bytes the nodes' machines have sent."""
        lines = (line for pid in self._node_pids() for line in Path(f"/proc/{pid}/net/dev").read_text().splitlines())
        return sum(int(line.partition(":")[2].split()[8]) for line in lines if line.strip().startswith("wan:"))

    def new_user(self, screens: int = 0) -> User:
        user = self.cluster.enroll(f"customer{next(self._numbers)}@example.org")
        if screens:
            user.upload_small(*(small_file(f"{n}.jpg", photo_like(self._small)) for n in range(screens * SCREEN)))
        return user

    def wait_for_previews(self) -> None:
        waiting = "SELECT 1 FROM media WHERE state = 'waiting' LIMIT 1"
        self.cluster.wait(lambda: not self.cluster.rows(waiting), PREVIEWS_S, "the previews")

    def _start(self, checkout: Path, storage: Sequence[Host], **settings: object) -> None:
        self.cluster.checkout = checkout
        self.cluster.start_gateway(None, **settings)  # type: ignore[arg-type]
        names = [f"node{number}" for number in range(1, len(storage) + 1)]
        for name, host in zip(names, storage, strict=True):
            self.cluster.add_node(name, host, capacity_gb=CAPACITY_MB // 1024, ready=False)
        for name in names:
            self.cluster.wait_joined(name)

    def _populate(self, accounts: int) -> Customers:
        def share(of_thousand: int) -> range:
            return range(max(1, of_thousand * accounts // 1000))

        scrollers = [self.new_user(SCREENS) for _ in share(20)]
        bystanders = [self.new_user(1) for _ in range(2)]
        pages = [self.new_user() for _ in share(50)]
        watchers = [self.new_user() for _ in share(10)]
        for user in watchers:
            user.upload("film.bin", os.urandom(FILM_BYTES))
        link = pages[0].link(pages[0].upload("wedding.jpg", self.photo).file_id).url
        counts = [len(share(count)) for count in (300, 30, 100)]
        silent = max(0, accounts - sum(counts) - sum(map(len, (scrollers, bystanders, pages, watchers))))
        with ThreadPoolExecutor(8) as threads:
            desktops, phones, late = ([*threads.map(self._new_account, [True] * count)] for count in counts)
            list(threads.map(self._new_account, [False] * silent))
        self.wait_for_previews()
        keys = [user.add_key().key for user in watchers]
        path = link[link.index("/s/") :]
        visitors = len(share(100))
        return Customers(desktops, phones, late, pages, scrollers, keys, bystanders, visitors, path, len(self.photo))

    def _new_account(self, has_key: bool) -> str:
        admin = self.cluster.admin
        key = admin_key(self.cluster)
        email = f"customer{next(self._numbers)}@example.org"
        admin.CreateUser(pb.CreateUserRequest(admin_key=key, email=email, full_name="Customer"), timeout=CALL_S)
        request = pb.AddUserKeyRequest(admin_key=key, user=email, options=pb.AccessKeyOptions(name="app"))
        return str(admin.AddUserKey(request, timeout=CALL_S).key) if has_key else ""

    def _node_pids(self) -> list[int]:
        return [program.pid for name, program in self.cluster.programs.items() if name != "gateway"]


def _copy(source: str, target: str) -> None:
    """Link chunks, which never change."""
    (os.link if CHUNK_FILE.match(Path(source).name) else shutil.copy2)(source, target)


def _cpu_s(process: psutil.Process) -> float:
    try:
        return float(sum(process.cpu_times()[:4]))
    except psutil.NoSuchProcess:
        return 0


def _peak_mb(process: psutil.Process) -> float:
    try:
        return int(Path(f"/proc/{process.pid}/status").read_text().split("VmHWM:")[1].split()[0]) * 1024 / 1e6
    except (OSError, IndexError):  # it has just ended
        return 0
