"""Serve the site's name, logo and terms for use in web pages."""

from __future__ import annotations

import json
from typing import TYPE_CHECKING

from starlette.responses import PlainTextResponse
from starlette.routing import Route

from cloudgrpc.base import languages
from cloudgrpc.base.languages import to_tag
from cloudgrpc.core.accounts.locales import Locale
from cloudgrpc.core.accounts.site import LOGO_PATH, detect_logo_type, hash_logo
from cloudgrpc.gateway.api.http import conditional
from cloudgrpc.gateway.api.http.content_headers import build_content_headers
from cloudgrpc.gateway.api.http.static_files import CACHE_FOREVER, CACHE_REVALIDATE, CONTENT_TYPES, STATIC

if TYPE_CHECKING:
    from starlette.requests import Request
    from starlette.responses import Response

    from cloudgrpc.core.accounts.site import SiteSettings
    from cloudgrpc.gateway.actions.accounts.site import SiteAdmin
    from cloudgrpc.gateway.api.http.http_calls import HttpRequestRunner

MANIFEST = "manifest.webmanifest"


def build_routes(runner: HttpRequestRunner, site: SiteAdmin) -> list[Route]:
    async def serve_logo(request: Request) -> Response:
        picture = await site.logo()
        caching = CACHE_FOREVER if request.query_params.get("v") == hash_logo(picture) else CACHE_REVALIDATE
        headers = {**build_content_headers("logo", detect_logo_type(picture)), "Cache-Control": caching}
        return conditional.from_memory(request, picture, headers)

    async def serve_manifest(request: Request) -> Response:
        title = (await site.get_cached()).title
        named = json.loads((STATIC / MANIFEST).read_bytes()) | {"name": title, "short_name": title}
        headers = {"Content-Type": CONTENT_TYPES[".webmanifest"], "Cache-Control": CACHE_REVALIDATE}
        return conditional.from_memory(request, json.dumps(named).encode(), headers)

    async def serve_plain_terms(request: Request) -> Response:
        """Return the terms as plain text for link visitors, whose browsers may not run JavaScript."""
        language = languages.best_match([request.query_params.get("lang", "")])
        _, text = await site.get_localised_terms(Locale(language))
        return PlainTextResponse(text, 200 if text else 404, {"Cache-Control": CACHE_REVALIDATE})

    return [
        runner.build_route(LOGO_PATH, serve_logo, "AdminService/GetSite"),
        Route(f"/{MANIFEST}", serve_manifest),
        Route("/terms.txt", serve_plain_terms),
    ]


def build_public_settings(site: SiteSettings) -> dict[str, object]:
    """Return the public site settings. Domains are left out because they may identify the admin's customers."""
    return {
        "name": site.name,
        "logo": site.logo_path,
        "text": site.text,
        "textTranslations": {to_tag(code): text for code, text in site.text_translations.items()},
        "termsUrl": site.terms_link,
        "join": site.join,
        "hasNoShop": not site.sells,
        "currency": site.currency,
        "email": site.contact_email,
        "phone": site.contact_phone,
        "whatsapp": site.contact_whatsapp,
    }
