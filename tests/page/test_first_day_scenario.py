"""Scenario tests for a new customer's first day.

They run on a phone and a desktop, in both languages, and behind the reverse proxy described in the manual.
"""

from __future__ import annotations

import random
import socket
import subprocess
import zipfile
from string import Template

import pytest
from playwright.sync_api import expect

from support.clients.file_transfers import CHUNK, content
from support.clusters.settings import IDLE
from support.processes.installed_programs import installed
from support.processes.program import HOST, ROOT, free_port

pytestmark = pytest.mark.slow

FILE_COUNT = 1000


@pytest.mark.sample
@pytest.mark.parametrize(
    ("screen", "language", "scheme"),
    [
        ("phone", "fr", "dark"),
        ("desktop", "en", "light"),
        pytest.param("phone", "en", "light", marks=pytest.mark.soak),
        pytest.param("desktop", "fr", "dark", marks=pytest.mark.soak),
    ],
)
def test_folder_upload_survives_gateway_crash_and_downloads_unchanged(
    visit, make_cluster, tmp_path, screen, language, scheme
):
    files = {f"Boutique/Mois {n % 12}/reçu {n}.bin": random.Random(n).randbytes(n) for n in range(FILE_COUNT - 1)}
    files["Boutique/Clés/Notes.md"] = "# Dépenses\n\nLoyer: **45 000 XAF**\n".encode()
    for name, data in files.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_bytes(data)
    cluster = make_cluster(nodes=2, web_port=free_port(), **IDLE)
    tab = visit(cluster, "/", screen, language, color_scheme=scheme)
    tab.assert_accessible()
    tab.enrol("aicha@example.org")
    tab.assert_accessible()

    def stored():
        return cluster.rows("SELECT count(*) FROM version")[0][0]

    tab.throttle(300, 1.6e6)
    tab.give(tmp_path / "Boutique")
    cluster.wait(lambda: stored() > 100)
    cluster.kill_gateway()
    assert stored() < FILE_COUNT
    tab.sees("Waiting for connection")
    cluster.start_gateway(ready=False)
    tab.assert_accessible()
    tab.sees("{n} files uploaded", n="1,000" if language == "en" else "1\u202f000")
    assert stored() == FILE_COUNT
    tab.throttle(0, 0)
    tab.press("Close")

    tab.search("notes")
    tab.lists("Notes.md")
    tab.touch(tab.link("Notes.md"))
    expect(tab.page.get_by_role("heading", name="Dépenses")).to_be_visible()
    tab.assert_accessible()
    tab.touch(tab.page.get_by_role("link", name="Clés"))
    tab.menu("Notes.md", "Rename")
    tab.page.keyboard.type("Dépenses\n")
    tab.lists("Dépenses.md")
    tab.menu("Dépenses.md", "Delete")
    tab.sees("This folder is empty")
    tab.press("Undo")
    tab.lists("Dépenses.md")
    tab.assert_accessible()

    tab.page.goto("/")
    name, saved = tab.download(lambda: tab.menu("Boutique", "Download"))
    files["Boutique/Clés/Dépenses.md"] = files.pop("Boutique/Clés/Notes.md")
    with zipfile.ZipFile(saved) as archive:
        assert {entry.filename: archive.read(entry) for entry in archive.infolist() if not entry.is_dir()} == files
    assert name == "Boutique.zip"


@pytest.fixture
def proxied(make_cluster, tmp_path):
    """A cluster behind nginx, using the configuration in scripts/deploy."""
    nginx = installed("nginx")
    inner, outer = free_port(), free_port()
    cluster = make_cluster(
        nodes=2, web_port=inner, web_public_url=f"https://{HOST}:{outer}", gateway_behind_proxy=True, **IDLE
    )
    certify = "openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=drive -keyout privkey.pem -out fullchain.pem"
    subprocess.run(certify.split(), cwd=tmp_path, check=True, capture_output=True)
    server = (
        Template((ROOT / "scripts" / "deploy" / "nginx.conf.template").read_text())
        .safe_substitute(DRIVE_PORT=f"{HOST}:{outer}", DRIVE_GATEWAY=HOST, DRIVE_GRPC="grpc")
        .replace(":8080;", f":{inner};")
        .replace("/etc/cloudgrpc/tls/", "")
    )
    folders = "".join(f"{kind}_temp_path {kind};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    config = f"daemon off; master_process off; pid pid; events {{}} http {{ access_log off; {folders}\n{server} }}"
    (tmp_path / "nginx.conf").write_text(config)

    def listens():
        with socket.socket() as sock:
            return not sock.connect_ex((HOST, outer))

    with subprocess.Popen([nginx, "-p", tmp_path, "-c", "nginx.conf", "-e", "stderr"]) as proxy:
        try:
            cluster.wait(listens)
            yield cluster
        finally:
            proxy.kill()


def test_web_app_works_behind_nginx_and_recovers_from_bad_gateway(visit, proxied, tmp_path):
    tab = visit(proxied, base_url=proxied.settings["web_public_url"], ignore_https_errors=True)
    tab.enrol("aicha@example.org")
    cookies = {cookie["name"]: cookie["secure"] for cookie in tab.context.cookies()}
    assert cookies == {"__Host-cloudgrpc": True, "__Host-cloudgrpc-device": True}
    (tmp_path / "film.bin").write_bytes(data := content(2 * CHUNK + 1))
    proxied.kill_gateway()
    tab.give(tmp_path / "film.bin")
    tab.sees("Waiting for connection")
    proxied.start_gateway()
    tab.lists("film.bin")
    assert tab.download(lambda: tab.menu("film.bin", "Download"))[1].read_bytes() == data
