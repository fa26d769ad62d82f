"""Test the web app behind Caddy, nginx and Traefik with their default limits."""

from __future__ import annotations

from contextlib import ExitStack

import pytest

from support.clients.file_transfers import MIB, content, new_user
from support.clusters.settings import IDLE
from support.processes.program import free_port
from support.servers.reverse_proxies import MINIMAL_SITES, PROXY_NAMES, proxy_settings, run_proxy

pytestmark = pytest.mark.release


@pytest.fixture
def proxied(make_cluster):
    return make_cluster(nodes=2, **proxy_settings(), **IDLE)


def write_file(path, size_bytes):
    path.write_bytes(content(size_bytes))
    return path


def send_through_link(visit, owner, proxy, path, bytes_per_s=0):
    """Start sending a file from a new link's page, and return the tab and the link's folder."""
    folder = owner.mkdir(f"{path.stem} {proxy.address.replace(':', ' ')}")
    url = owner.link(folder, access="drop").url.replace(owner.cluster.settings["web_public_url"], proxy.url)
    guest = visit(owner.cluster, url, "phone", ignore_https_errors=True)
    guest.field("Your name").fill("Jean")
    guest.field("Files").set_input_files(path)
    guest.throttle(100, bytes_per_s * 8)
    guest.press("Send")
    return guest, folder


def download_all(user, folder=""):
    return [user.download(file.file_id) for file in user.ls(folder).files]


def test_slow_upload_finishes_behind_each_proxy(visit, proxied, tmp_path):
    film = write_file(tmp_path / "film.bin", 6_000_000)
    # At 12 KB/s, Traefik cuts off the first attempt at sending this.
    photo = write_file(tmp_path / "photo.bin", 900_000)
    owner = new_user(proxied)
    with ExitStack() as stack:
        proxies = {
            name: stack.enter_context(run_proxy(name, proxied, MINIMAL_SITES[name], free_port()))
            for name in PROXY_NAMES
        }
        uploads = [*((name, film, 50_000) for name in PROXY_NAMES), ("traefik", photo, 12_000)]
        tabs = []
        for number, (name, path, bytes_per_s) in enumerate(uploads):
            tab = visit(proxied, "/", "phone", base_url=proxies[name].url, ignore_https_errors=True)
            tab.enrol(f"user{number}@example.org")
            tab.throttle(100, bytes_per_s * 8)
            tab.give(path)
            tabs.append(tab)
        guest, folder = send_through_link(visit, owner, proxies["traefik"], film, 50_000)

        stored_count = len(uploads) + 1
        proxied.wait(lambda: proxied.rows("SELECT count(*) FROM version") == [(stored_count,)], 400, "the uploads")
        guest.sees("1 file sent.")
        for tab in tabs:
            tab.sees("1 file uploaded")
    assert download_all(owner, folder) == [film.read_bytes()]
    for number, (_, path, _) in enumerate(uploads):
        assert download_all(proxied.login(f"user{number}@example.org")) == [path.read_bytes()]


def test_fast_upload_shrinks_pieces_to_size_limit_of_nginx(visit, proxied, tmp_path):
    film, photo = write_file(tmp_path / "film.bin", 20 * MIB), write_file(tmp_path / "photo.bin", 3 * MIB)
    owner = new_user(proxied)
    with run_proxy("nginx", proxied, MINIMAL_SITES["nginx"]) as proxy:
        tab = visit(proxied, base_url=proxy.url, ignore_https_errors=True)
        tab.enrol("aicha@example.org")
        tab.give(film, photo)
        tab.sees("2 files uploaded")
        guest, folder = send_through_link(visit, owner, proxy, photo)
        guest.sees("1 file sent.")
    assert download_all(proxied.login("aicha@example.org")) == [film.read_bytes(), photo.read_bytes()]
    assert download_all(owner, folder) == [photo.read_bytes()]
