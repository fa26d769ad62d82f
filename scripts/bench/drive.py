"""Run CloudGrpc on a site's machines and access it through the shell, the web app and curl."""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING

from bench.ops import CAPACITY_MB, MIB, random_file

# isort: split
from cloudgrpc.client.session import SessionStore, SignIn
from support.clients.browser_tab import BrowserTab

if TYPE_CHECKING:
    from pathlib import Path

    from playwright.sync_api import Browser

    from bench.machines import BenchSite
    from support.clusters.home_cluster import HomeCluster
    from support.faults.namespaces import NetworkHost

COOKIE = "__Host-cloudgrpc"


class Drive:
    """A running cluster with a node on each of `node_hosts`, and one user."""

    def __init__(self, site: BenchSite, cluster: HomeCluster, node_hosts: list[NetworkHost]) -> None:
        self._site = site
        self._cluster = cluster
        cluster.start()
        for number, host in enumerate(node_hosts, 1):
            cluster.add_node(f"node{number}", host, capacity_gb=CAPACITY_MB // 1024)
        self.pids = [program.pid for program in cluster.programs.values()]
        self._user = cluster.enroll("bench@example.org")
        front = cluster.hosts["gateway"]
        self._address = f"{front.address}:{cluster.port}"
        self._page = f"https://{front.address}:{cluster.settings['web_port']}"
        store = SessionStore(cluster.folder / "home" / ".config" / "cloudgrpc")
        store.remember(self._address, SignIn(self._user.email, self._user.token))
        # An untimed warm-up, so that Python has already compiled the modules that later commands import.
        warm_up = random_file(site.folder / f"{cluster.folder.name}-warm-up", 24 * MIB)
        self.prepare("warm")
        self.upload(site.client, warm_up, "warm")
        self.download(site.client, warm_up, "warm", cluster.folder)

    def prepare(self, folder: str) -> None:
        self._user.mkdir(folder)

    def upload(self, host: NetworkHost, source: Path, folder: str) -> None:
        self.shell(host, "upload", "-r", source, "--to", f"/{folder}")

    def download(self, host: NetworkHost, source: Path, folder: str, out: Path) -> None:
        self.shell(host, "download", "-r", f"/{folder}/{source.name}", "-o", out)

    def download_zip(self, host: NetworkHost, path: str, target: Path) -> None:
        url = f"{self._page}/zip?id={self._user.resolve(path).folder.folder_id}"
        self._site.curl(host, "-b", f"{COOKIE}={self._user.token}", "-H", "Sec-Fetch-Site: none", "-o", target, url)

    def open_page(self, browser: Browser, folder: str) -> BrowserTab:
        """Open a folder in a browser running on one of the site's machines."""
        tab = BrowserTab(browser, self._cluster, base_url=self._page, ignore_https_errors=True)
        tab.context.add_cookies([{"name": COOKIE, "value": self._user.token, "url": self._page, "secure": True}])
        tab.page.goto(f"/files/{folder}", wait_until="networkidle")
        return tab

    def shell(self, host: NetworkHost, *words: object) -> None:
        # Disable deduplication, because every round uploads the same files.
        env = self._cluster.environment(tls_ca_file=self._cluster.ca, deduplicate=0)
        self._site.run(host, [sys.executable, "-m", "cloudgrpc", "shell", "--gateway", self._address, *words], env)
