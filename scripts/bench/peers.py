"""Run the systems that CloudGrpc is compared with on a site's machines: SeaweedFS, MinIO, and nginx for curl."""

from __future__ import annotations

import secrets
import time
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from bench.machines import BenchSite
    from support.faults.namespaces import NetworkHost

PROGRAMS = ("weed", "minio")
BUCKET = "bench"
REGION = "us-east-1"
KEY_ID = "bench"
SECRET = secrets.token_hex(16)
KEYS = {"AWS_ACCESS_KEY_ID": KEY_ID, "AWS_SECRET_ACCESS_KEY": SECRET}
MINIO_SETTINGS = {
    "MINIO_ROOT_USER": KEY_ID,
    "MINIO_ROOT_PASSWORD": SECRET,
    "MINIO_STORAGE_CLASS_STANDARD": "EC:1",
    **dict.fromkeys(["MINIO_UPDATE", "MINIO_CALLHOME_ENABLE", "MINIO_BROWSER"], "off"),
    # Allow MinIO to use drives on the system disk.
    "MINIO_CI_CD": "on",
}
START_TIMEOUT_S = 45.0

# The number of small files transferred concurrently.
CONCURRENCY = 16


class ObjectStore:
    """An S3 server accessed with curl, which does no hashing and so leaves the most CPU time for the servers."""

    def __init__(self, site: BenchSite, url: str, pids: list[int]) -> None:
        self.pids = pids
        self._site = site
        self._url = f"{url}/{BUCKET}"
        _retry_until_ready(lambda: self._request(site.client, [f"request = PUT\nurl = {self._url}"]))
        _retry_until_ready(lambda: self.upload(site.client, site.certificate, "warm"))

    def prepare(self, folder: str) -> None:
        pass

    def upload(self, host: NetworkHost, source: Path, folder: str) -> None:
        url = f"{self._url}/{folder}"
        self._request(host, [f"upload-file = {file}\nurl = {url}/{file.name}" for file in _list_files(source)])

    def download(self, host: NetworkHost, source: Path, folder: str, out: Path) -> None:
        url = f"{self._url}/{folder}"
        self._request(host, [f"output = {out / file.name}\nurl = {url}/{file.name}" for file in _list_files(source)])

    def _request(self, host: NetworkHost, requests: list[str]) -> None:
        config_file = self._site.folder / "requests"
        config_file.write_text("\n".join(requests))
        self._site.curl(host, *build_curl_flags(KEY_ID, SECRET, CONCURRENCY), "-K", config_file)


def build_curl_flags(key_id: str, secret: str, connections: int) -> list[str]:
    """Return the flags that make curl sign its S3 requests, and spread them over this many connections."""
    signing = ["--aws-sigv4", f"aws:amz:{REGION}:s3", "-u", f"{key_id}:{secret}"]
    headers = ["-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD", "-H", "Expect:"]
    parallel = ["--http1.1", "--fail-early", "--parallel", "--parallel-immediate", "--parallel-max", str(connections)]
    return [*signing, *headers, *parallel]


def start_seaweedfs(site: BenchSite) -> ObjectStore:
    """Start a master, filer and S3 endpoint on the front machine, plus three volume servers.

    Only the client's connection uses TLS.
    """
    front = site.front.address
    master = f"-master={site.front.address}:9333"
    args = ["weed", "master", f"-ip={front}", "-mdir=.", "-peers=none", "-defaultReplication=001", "-telemetry=false"]
    pids = [site.serve(site.front, "weed-master", args)]
    for number, host in enumerate(site.storage):
        args = ["weed", "volume", f"-ip={host.address}", "-dir=.", "-max=100", master]
        pids.append(site.serve(host, f"weed-volume{number}", args))
    s3 = ["-s3", f"-s3.cert.file={site.certificate}", f"-s3.key.file={site.key}", "-s3.port.iceberg=0"]
    sockets = ["-localSocket=filer.sock", "-s3.localSocket=s3.sock"]
    pids.append(site.serve(site.front, "weed-filer", ["weed", "filer", f"-ip={front}", master, *s3, *sockets], KEYS))
    store = ObjectStore(site, f"https://{front}:8333", pids)
    flushing = f"fs.configure -locationPrefix=/buckets/{BUCKET}/ -fsync -apply\n"
    site.run(site.front, ["weed", "shell", master, f"-filer={front}:8888"], text=flushing)
    return store


def start_minio(site: BenchSite) -> ObjectStore:
    """Start three servers with one parity shard, which, like two replicas, survives losing one machine."""
    drives = [f"https://{host.address}:9000{site.folder}/minio{n}/drive" for n, host in enumerate(site.storage)]
    args = ["minio", "server", "--certs-dir", site.certs, *drives]
    pids = [site.serve(host, f"minio{number}", args, MINIO_SETTINGS) for number, host in enumerate(site.storage)]
    return ObjectStore(site, f"https://{site.storage[0].address}:9000", pids)


def start_nginx(site: BenchSite) -> str:
    """Start a plain file server for uploads and downloads on the front machine, and return its URL."""
    kinds = ("client_body", "proxy", "fastcgi", "uwsgi", "scgi")
    settings = site.folder / "nginx.conf"
    settings.write_text(
        "daemon off; master_process off; user root; pid nginx.pid; error_log stderr; events {}\n"
        f"http {{ access_log off; client_max_body_size 0; {''.join(f'{kind}_temp_path tmp; ' for kind in kinds)}\n"
        "server { listen 443 ssl; ssl_protocols TLSv1.3; root .; dav_methods PUT;\n"
        f'ssl_certificate "{site.certificate}"; ssl_certificate_key "{site.key}"; }} }}\n'
    )
    site.serve(site.front, "nginx", ["nginx", "-p", site.folder / "nginx", "-c", settings])
    url = f"https://{site.front.address}"
    _retry_until_ready(lambda: site.curl(site.client, "-T", settings, f"{url}/"))
    return url


def _list_files(source: Path) -> list[Path]:
    return sorted(source.iterdir()) if source.is_dir() else [source]


def _retry_until_ready(request: Callable[[], None]) -> None:
    deadline = time.monotonic() + START_TIMEOUT_S
    while True:
        try:
            return request()
        except RuntimeError:
            if time.monotonic() > deadline:
                raise
            time.sleep(0.5)
