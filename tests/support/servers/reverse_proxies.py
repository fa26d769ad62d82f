"""Put a cluster behind a real Caddy, nginx or Traefik, configured with the manual's snippet or a minimal site.

Only the addresses and the certificate in a snippet are replaced. For the site that `setup` writes, see `caddy.py`.
"""

from __future__ import annotations

import json
import os
import re
import subprocess
import tempfile
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING

import requests

from support.clusters.tls_cluster import TlsCluster
from support.docs.manual import PAGES, code_blocks
from support.processes.installed_programs import TRAEFIK, installed, search_path
from support.processes.program import HOST, PATIENCE_S, free_port
from support.servers.smtp import SelfSignedCertificate

if TYPE_CHECKING:
    from collections.abc import Iterator

    from support.clusters.cluster import LocalCluster

PROXY_NAMES = ("caddy", "nginx", "traefik")
MANUAL_PAGE = "docs/running/reverse-proxy.md"

# Sites that only forward the web port, and leave every limit and timeout at its default.
MINIMAL_SITES = {
    "caddy": "drive.example.org {\n\treverse_proxy 127.0.0.1:8080\n}\n",
    "nginx": """server {
        listen 443 ssl;
        ssl_certificate /etc/ssl/drive/fullchain.pem;
        ssl_certificate_key /etc/ssl/drive/privkey.pem;
        location / { proxy_pass http://127.0.0.1:8080; }
    }""",
    "traefik": """http:
  routers: {drive: {rule: "Host(`drive.example.org`)", tls: {}, service: drive}}
  services: {drive: {loadBalancer: {servers: [{url: "http://127.0.0.1:8080"}]}}}
""",
}

# A proxy host with the structure and defaults of Nginx Proxy Manager 2.15, with "Websockets Support" turned on. nginx
# rejects a custom block that repeats some of these directives.
PROXY_MANAGER_SITE = """
gzip on;
client_max_body_size 2000m;
proxy_connect_timeout 90s;
proxy_read_timeout 90s;
server {
    set $forward_scheme http;
    set $upstream "127.0.0.1:8080";
    listen 443 ssl http2;
    ssl_certificate /etc/ssl/drive/fullchain.pem;
    ssl_certificate_key /etc/ssl/drive/privkey.pem;
    proxy_set_header Upgrade $http_upgrade;
    proxy_set_header Connection $http_connection;
    proxy_http_version 1.1;
    access_log proxy-host_access.log;
    error_log proxy-host_error.log warn;
    CUSTOM_BLOCK
    location / {
        proxy_set_header Upgrade $http_upgrade;
        proxy_set_header Connection $http_connection;
        proxy_http_version 1.1;
        add_header X-Served-By $host;
        proxy_set_header Host $host;
        proxy_set_header X-Forwarded-Proto $scheme;
        proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for;
        proxy_set_header X-Real-IP $remote_addr;
        proxy_pass $forward_scheme://$upstream$request_uri;
    }
}
"""


@dataclass(frozen=True)
class ReverseProxy:
    """A running proxy. `ca` is the certificate file that clients use to trust it."""

    url: str
    ca: str

    @property
    def address(self) -> str:
        return self.url.removeprefix("https://")


def proxy_settings() -> dict[str, object]:
    """Return the cluster settings that the manual asks for."""
    return {
        "gateway_trusted_proxies": json.dumps([HOST]),
        "web_public_url": f"https://{HOST}:{free_port()}",
        "web_port": free_port(),
    }


def get_snippets(language: str) -> list[str]:
    return [block for found, block in code_blocks(PAGES[MANUAL_PAGE]) if found == language]


@contextmanager
def run_proxy(name: str, cluster: LocalCluster, site: str = "", port: int = 0) -> Iterator[ReverseProxy]:
    """Run a proxy in front of a running cluster that has `proxy_settings`.

    `site` replaces the manual's snippets. `port` defaults to the one in the cluster's public URL.
    """
    folder = Path(tempfile.mkdtemp(prefix=name, dir=cluster.folder))
    port = port or int(str(cluster.settings["web_public_url"]).rpartition(":")[2])
    certificate = SelfSignedCertificate.make(folder)
    configure = {"caddy": _configure_caddy, "nginx": _configure_nginx, "traefik": _configure_traefik}[name]
    command, files = configure(site, port, certificate, has_certificates=isinstance(cluster, TlsCluster))
    upstreams = {"8080": f"{HOST}:{cluster.settings['web_port']}", "50051": cluster.address}
    for filename, text in files.items():
        (folder / filename).write_text(re.sub(r"127\.0\.0\.1:(8080|50051)\b", lambda found: upstreams[found[1]], text))
    proxy = ReverseProxy(f"https://{HOST}:{port}", str(certificate.file))
    log = folder / "log"
    environment = {"HOME": str(folder), "PATH": search_path()}
    with (
        log.open("wb") as out,
        subprocess.Popen(command, cwd=folder, env=environment, stdout=out, stderr=out) as process,
    ):
        try:
            cluster.wait(lambda: process.poll() is not None or _is_forwarding(proxy), what=name)
            assert process.poll() is None, log.read_text()
            yield proxy
        finally:
            process.kill()


def _is_forwarding(proxy: ReverseProxy) -> bool:
    try:
        return requests.get(proxy.url, verify=proxy.ca, timeout=PATIENCE_S).ok
    except requests.ConnectionError:
        return False


def _configure_caddy(
    site: str, port: int, certificate: SelfSignedCertificate, *, has_certificates: bool
) -> tuple[list[str], dict[str, str]]:
    site = site or get_snippets("caddyfile")[0]
    if not has_certificates:
        site = re.sub(r"(?s)https://(\S+) \{.*?\n\t\}", r"h2c://\1", site)
    opening = f'https://{HOST}:{port} {{\n\tbind {HOST}\n\ttls "{certificate.file}" "{certificate.key}"'
    options = "{\n\tadmin off\n\tauto_https off\n\tocsp_stapling off\n"
    # A Caddyfile can only have one block of global options.
    site = site.removeprefix("{") if site.startswith("{") else "}\n" + site
    files = {"Caddyfile": options + site.replace("drive.example.org {", opening)}
    return [installed("caddy"), "run", "--config", "Caddyfile"], files


def _configure_nginx(
    site: str, port: int, certificate: SelfSignedCertificate, *, has_certificates: bool
) -> tuple[list[str], dict[str, str]]:
    site = (
        (site or get_snippets("nginx")[0])
        .replace("listen 443", f"listen {HOST}:{port}")
        .replace("/etc/ssl/drive/fullchain.pem", str(certificate.file))
        .replace("/etc/ssl/drive/privkey.pem", str(certificate.key))
        .replace("grpcs://", "grpcs://" if has_certificates else "grpc://")
    )
    folders = "".join(f"{kind}_temp_path {kind};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    # Otherwise, nginx gives its temporary folders to a user who can't reach them.
    user = "user root;" if os.geteuid() == 0 else ""
    main = f"{user} daemon off; master_process off; pid pid; events {{}} http {{ access_log off; {folders}\n{site} }}"
    return [installed("nginx"), "-p", str(certificate.file.parent), "-c", "nginx.conf", "-e", "stderr"], {
        "nginx.conf": main
    }


def _configure_traefik(
    site: str, port: int, certificate: SelfSignedCertificate, *, has_certificates: bool
) -> tuple[list[str], dict[str, str]]:
    dynamic, static = (site, 'entryPoints: {websecure: {address: ":443"}}\n') if site else get_snippets("yaml")
    dynamic = dynamic.replace("drive.example.org", HOST)
    if not has_certificates:
        dynamic = dynamic.replace("https://", "h2c://")
    default = {"defaultCertificate": {"certFile": str(certificate.file), "keyFile": str(certificate.key)}}
    files = {
        "dynamic.yaml": f"{dynamic}tls: {json.dumps({'stores': {'default': default}})}\n",
        "static.yaml": static.replace('":443"', f'"{HOST}:{port}"')
        + "global: {checkNewVersion: false, sendAnonymousUsage: false}\n"
        + "providers: {file: {filename: dynamic.yaml, watch: false}}\n",
    }
    return [installed("traefik", TRAEFIK), "--configFile=static.yaml"], files
