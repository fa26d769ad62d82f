"""Serve the web app on the [web] port: static files, the JSON API, and the upload and download routes."""

from __future__ import annotations

from typing import TYPE_CHECKING
from urllib.parse import urlsplit

from starlette.applications import Starlette
from starlette.datastructures import Headers, MutableHeaders
from starlette.requests import HTTPConnection
from starlette.responses import RedirectResponse, Response
from starlette.routing import Route

from cloudgrpc import __version__
from cloudgrpc.config.settings import is_home_url
from cloudgrpc.core.accounts.email_topics import UNSUBSCRIBE_PATH
from cloudgrpc.core.files import link_urls
from cloudgrpc.core.payments.incoming import forwarder
from cloudgrpc.errors import CrossSite
from cloudgrpc.gateway.api.http import branding, json_calls, origins
from cloudgrpc.gateway.api.http.http_calls import build_error_response
from cloudgrpc.gateway.api.http.page_requests import build_unsigned_response, guard_page
from cloudgrpc.gateway.api.http.static_files import SERVICE_WORKER, StaticFiles
from cloudgrpc.gateway.integrations.webauthn import get_passkey_host

if TYPE_CHECKING:
    from collections.abc import Sequence

    from starlette.requests import Request
    from starlette.routing import BaseRoute
    from starlette.types import ASGIApp, Message, Receive, Scope, Send

    from cloudgrpc.gateway.actions.accounts.site import SiteAdmin
    from cloudgrpc.gateway.api.calls import GuardedRpc
    from cloudgrpc.gateway.api.http.device_cookie import DeviceCookie
    from cloudgrpc.gateway.api.http.http_calls import HttpRequestRunner

# The Content-Security-Policy for pages. default-src is 'self' because Firefox before 132 applies it to the icons.
# There is no stricter object-src because Safari applies a page's object-src to a PDF in its frame.
PAGE_POLICY = (
    "default-src 'self'; script-src 'self'; style-src 'self'; img-src 'self' blob: data:; media-src 'self' blob:;"
    " form-action 'self'; base-uri 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'"
)
# Web workers aren't allowed to load anything. One computes hashes with WebAssembly, and the others parse Office files.
WORKERS = frozenset({"worker.js", "word.js", "sheets.js", "slides.js"})
WORKER_POLICY = "default-src 'none'; script-src 'wasm-unsafe-eval'"
# Default headers. A response can set its own values, as those that contain users' files do.
HEADERS = {
    "Content-Security-Policy": PAGE_POLICY,
    "X-Content-Type-Options": "nosniff",
    "Referrer-Policy": "same-origin",
    "Cross-Origin-Opener-Policy": "same-origin",
    "Cross-Origin-Resource-Policy": "same-origin",
}
# Headers for everything under a public link's URL, which must stay secret.
LINK_HEADERS = {
    "Referrer-Policy": "no-referrer",
    "X-Robots-Tag": "noindex, nofollow",
    "Cache-Control": "private, no-store",
}

# The Cache-Control value for gallery images. Unlike the rest of a public link, they're cached briefly so that
# navigating back doesn't use any data.
CACHE_BRIEFLY = "private, max-age=600"

HSTS = "max-age=31536000"
ROOT_FILES = ("favicon.ico", "robots.txt")


def build_app(
    runner: HttpRequestRunner,
    rpcs: Sequence[GuardedRpc],
    *,
    site: SiteAdmin,
    new_account_bytes: int,
    app_color: str = "",
    public_url: str = "",
    has_home_url: bool = False,
    oidc_name: str = "",
    has_tls: bool = False,
    routes: Sequence[BaseRoute] = (),
) -> ASGIApp:
    """Build the ASGI app that serves the web app.

    `rpcs` are the RPCs that the web app can call. `public_url` is the [web] setting. `has_tls` is True if browsers only
    reach this gateway over HTTPS. `routes` are extra routes from `HttpRequestRunner.build_route`. `app_color` is ""
    if apps are disabled. `oidc_name` is the identity provider's name, or "" if there is none.
    """
    files = StaticFiles()

    async def serve_static(request: Request) -> Response:
        response = files.respond(request, request.path_params["name"])
        if request.path_params["name"] in WORKERS:
            response.headers["Content-Security-Policy"] = WORKER_POLICY
        return response

    async def serve_service_worker(request: Request) -> Response:
        return files.serve_service_worker(request)

    async def serve_root_file(request: Request) -> Response:
        return files.respond(request, request.url.path.removeprefix("/"))

    async def serve_index(request: Request) -> Response:
        initial_data = {
            "isSignedIn": bool(runner.cookie.get_token(request)),
            "signedOutCookie": runner.cookie.signed_out_name,
            "newAccountBytes": str(new_account_bytes),
            "version": __version__,
            "passkeyHost": get_passkey_host(public_url),
            "oidc": {"name": oidc_name, "url": public_url} if oidc_name else None,
            "hasNoCodes": not site.gives_codes,
            "isAtHome": is_home_url(public_url),
            "appColor": app_color,
            "termsVersion": (await site.terms()).version,
            "site": branding.build_public_settings(await site.get_cached()),
        }
        if has_home_url:
            initial_data["hasHomeUrl"] = True
            if public_url.startswith("https:") and is_home_url(origins.OTHER_URL.get()):
                initial_data["remoteUrl"] = public_url.rstrip("/")
        response = files.index(request, initial_data)
        runner.cookie.renew(request, response)
        return response

    app = Starlette(
        routes=[
            # Starlette tries routes in order, and JSON API requests are the most frequent.
            *json_calls.build_routes(runner, rpcs),
            *routes,
            *branding.build_routes(runner, site),
            Route("/static/{name}", serve_static),
            *(Route(f"/{name}", serve_root_file) for name in ROOT_FILES),
            Route(f"/{SERVICE_WORKER}", serve_service_worker),
            Route("/share", _handle_missed_share, methods=["POST"]),
            Route("/clear-cache", _clear_cache, methods=["POST"]),
            Route("/{address:path}", guard_page(serve_index)),
        ]
    )
    app.router.redirect_slashes = False
    return SecurityMiddleware(app, runner.devices, urlsplit(public_url).netloc, has_tls=has_tls)


async def _handle_missed_share(_request: Request) -> Response:
    """Handle files shared from another app (Web Share Target) that our service worker didn't intercept.

    This can happen after signing out, for example.
    """
    return RedirectResponse("/save?missed", 303)


async def _clear_cache(_request: Request) -> Response:
    return Response(status_code=204, headers={"Clear-Site-Data": '"cache"'})


class SecurityMiddleware:
    """Middleware that rejects cross-site write requests and adds the headers that every response or page needs."""

    def __init__(self, app: ASGIApp, devices: DeviceCookie, public_host: str, *, has_tls: bool) -> None:
        self._app = app
        self._devices = devices
        self._public_host = public_host
        self._has_tls = has_tls

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        is_link = scope["path"].startswith(link_urls.PATH)

        async def send_with_headers(message: Message) -> None:
            if message["type"] == "http.response.start":
                headers = MutableHeaders(scope=message)
                for name, value in HEADERS.items():
                    headers.setdefault(name, value)
                if origins.is_secure(at_public_url=self._has_tls):
                    headers.setdefault("Strict-Transport-Security", HSTS)
                if is_link:
                    caching = headers.get("cache-control", "")
                    headers.update(LINK_HEADERS | ({"Cache-Control": caching} if "max-age" in caching else {}))
                is_page = headers.get("content-type", "").startswith("text/html")
                # Set the device cookie on a browser's first page load, so that rate limits can distinguish devices that
                # share an IP address.
                cookie = self._devices.header_if_missing(HTTPConnection(scope)) if is_page else None
                if cookie:
                    headers.append("Set-Cookie", cookie)
            await send(message)

        # Public links, unsubscribe requests and the SMS forwarder skip the same-origin check. They don't use a session
        # that another site could exploit, and their requests don't include an origin.
        is_sessionless = is_link or scope["path"] == UNSUBSCRIBE_PATH or scope["path"].startswith(forwarder.PATH)
        if is_sessionless or scope["method"] in {"GET", "HEAD"} or self._is_same_origin(Headers(scope=scope)):
            await self._app(scope, receive, send_with_headers)
        elif scope["method"] == "PUT" and "origin" not in Headers(scope=scope):
            # Browsers always send an origin with PUT, so this is probably an S3 program without its key.
            await build_unsigned_response()(scope, receive, send_with_headers)
        else:
            await build_error_response(CrossSite())(scope, receive, send_with_headers)

    def _is_same_origin(self, headers: Headers) -> bool:
        """Return whether the browser's headers show that the request came from one of our own pages."""
        site = headers.get("sec-fetch-site")
        if site is not None:
            return site in {"same-origin", "none"}
        # Browsers omit Sec-Fetch-Site over plain HTTP, but still send Origin.
        origin = urlsplit(headers.get("origin", "")).netloc
        return bool(origin) and origin in {headers.get("host"), self._public_host}
