"""Test that shared caches can't reuse private responses, and that plain HTTP is reserved for trusted proxies."""

from __future__ import annotations

import asyncio
import re

import pytest
import requests
from starlette.responses import Response

from cloudgrpc.core.nodes.peers import TrustedProxies
from cloudgrpc.gateway.api.http.reverse_proxy import PlainHttpMiddleware
from support.clients.cookie_client import CookieClient
from support.clients.file_transfers import new_user
from support.processes.program import HOST, ROOT


def list_paths():
    """Return every URL path in the source of the HTTP routes, with a photo's name for each parameter."""
    source = "".join(
        path.read_text(encoding="utf-8") for path in (ROOT / "cloudgrpc" / "gateway" / "api").rglob("*.py")
    )
    return sorted({re.sub(r"\{.*?\}", "a.jpg", path) for path in re.findall(r'"(/[\w./{}:-]*)"', source)})


def is_kept_private(response):
    vary = response.headers.get("Vary", "")
    return "Cache-Control" in response.headers and (vary == "*" or vary.endswith("Cookie, Authorization"))


def test_every_route_varies_by_credentials(idle_cluster):
    user = new_user(idle_cluster)
    file_id = user.upload("a.jpg", b"private").file_id
    browser, key = CookieClient(user), user.add_key().key
    base = f"http://{HOST}:{idle_cluster.settings['web_port']}"
    content_paths = [f"/files/{file_id}/a.jpg", f"/zip?id={file_id}", "/account.json"]
    assert all(browser.get(path).ok for path in content_paths)
    paths = [*list_paths(), *content_paths, "/dav/a.jpg", "/remote.php/webdav/a.jpg"]
    assert len(paths) > 40
    for path in paths:
        for response in (browser.get(path), requests.get(base + path), requests.get(base + path, auth=("", key))):
            assert is_kept_private(response), path


def test_files_from_keys_and_links_are_never_stored_but_versioned_assets_are_public(idle_cluster):
    user = new_user(idle_cluster)
    file_id = user.upload("a.jpg", b"private").file_id
    base = f"http://{HOST}:{idle_cluster.settings['web_port']}"
    for response in (
        requests.get(f"{base}/dav/a.jpg", auth=("", user.add_key().key)),
        requests.get(user.link(file_id).url),
    ):
        assert (response.status_code, response.headers["Vary"]) == (200, "*")
    script = re.search(r"/static/app\.js\?v=\w+", requests.get(base).text)[0]
    assert requests.get(base + script).headers["Vary"] == "Accept-Encoding"


@pytest.mark.parametrize(
    ("scheme", "sender", "status"),
    [
        ("http", "172.18.0.2", 200),
        ("http", "127.0.0.1", 200),
        ("http", "172.19.0.2", 403),
        ("https", "172.19.0.2", 200),
    ],
)
def test_plain_http_is_served_only_to_listed_proxies_and_this_machine(scheme, sender, status):
    app = PlainHttpMiddleware(Response(), TrustedProxies.from_settings(["172.18.0.0/16"], behind_proxy=False))
    sent = asyncio.Queue()
    asyncio.run(app({"type": "http", "scheme": scheme, "client": (sender, 1)}, None, sent.put))
    assert sent.get_nowait()["status"] == status
