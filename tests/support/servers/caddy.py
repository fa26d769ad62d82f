"""Put a cluster behind a real Caddy server, using the site configuration that `setup` writes."""

from __future__ import annotations

import re
import subprocess
from contextlib import contextmanager
from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc import config
from cloudgrpc.gateway.process.proxy_readiness import IN_SERVICE_PATH
from cloudgrpc.host.setup import server_setup
from cloudgrpc.host.setup.proxy import with_options
from support.processes.installed_programs import installed, search_path
from support.processes.program import HOST, free_port
from support.servers.smtp import SelfSignedCertificate

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence
    from pathlib import Path

    from support.clusters.cluster import LocalCluster


@dataclass(frozen=True)
class Caddy:
    """A running Caddy server. `ca` is the certificate file that clients use to trust it."""

    url: str
    ca: str
    pid: int


def proxied(host: str = HOST, port: int = 0) -> dict[str, object]:
    """Return the cluster settings that `in_front_of` requires."""
    return {
        "gateway_behind_proxy": True,
        "web_public_url": f"https://{host}:{port or free_port()}",
        "web_port": free_port(),
        "http_port": free_port(),
    }


@contextmanager
def in_front_of(
    cluster: LocalCluster,
    certificate: tuple[Path, Path] | None = None,
    prefix: Sequence[str] = (),
    check: str = IN_SERVICE_PATH,
) -> Iterator[Caddy]:
    """Run Caddy at the cluster's public address, configured as by `setup` except for port and certificate.

    gRPC is only proxied if the cluster has certificates. `prefix` is the command that enters the gateway's namespace.
    `check` is the health check path; use "/healthz" for a gateway from an earlier release.
    """
    folder = cluster.folder / "caddy"
    folder.mkdir(exist_ok=True)
    if certificate is None:
        self_signed = SelfSignedCertificate.make(folder)
        certificate = self_signed.file, self_signed.key
    settings = config.load(None, cluster.environment(alerts_emails='["operator@example.org"]'), None, folder)
    url, log = settings.web.public_url, cluster.logs / "caddy.err"
    site, count = re.subn(
        r'(?m)^\S+ \{\n\ttls ".*\n.*\n\t\}',
        f'{url} {{\n\tbind {url.split("/")[2].rpartition(":")[0]}\n\ttls "{certificate[0]}" "{certificate[1]}"',
        server_setup.render_site(settings, "unused").replace(IN_SERVICE_PATH, check),
    )
    assert count == 1
    (folder / "Caddyfile").write_text(
        with_options(f"{{\n\tadmin off\n\tauto_https off\n\tocsp_stapling off\n}}\n{site}")
    )
    command = [*prefix, installed("caddy"), "run", "--config", "Caddyfile"]
    with (
        log.open("wb") as out,
        subprocess.Popen(
            command, cwd=folder, env={"HOME": str(folder), "PATH": search_path()}, stdout=out, stderr=out
        ) as process,
    ):
        try:
            cluster.wait(lambda: "serving initial" in log.read_text() or process.poll() is not None, what="Caddy")
            assert process.poll() is None, log.read_text()
            yield Caddy(url, str(certificate[0]), process.pid)
        finally:
            process.kill()
