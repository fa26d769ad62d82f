"""Embed language information in the web app's HTML, so that its script doesn't have to request it first."""

from __future__ import annotations

import html
from typing import TYPE_CHECKING

from cloudgrpc.base import languages
from cloudgrpc.base.languages import to_tag
from cloudgrpc.core.accounts.locales import Locale
from cloudgrpc.gateway.api.http.visitor_language import get_browser_language

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from starlette.requests import Request


def embed_languages(page: str, request: Request, parts: Sequence[str], get_url: Callable[[str], str]) -> str:
    """Add the language list to a page, and preload the browser's language alongside the script.

    `parts` are the translation bundles that this page loads, starting with the one it needs immediately.
    """
    preferred = get_browser_language(request)

    head = ""
    for code in languages.list_available():
        own_parts = () if code == languages.ENGLISH else parts
        addresses = {part: get_url(f"messages-{to_tag(code)}-{part}.js") for part in own_parts}
        digests = "".join(f' data-{part}="{address.partition("?v=")[2]}"' for part, address in addresses.items())
        name = html.escape(languages.native_name(code))
        head += f'<meta name="language" lang="{to_tag(code)}" content="{name}"{digests}>'
        if addresses and code == preferred:
            head += f'<link rel="modulepreload" href="{addresses[parts[0]]}">'
    return page.replace("<!-- languages -->", head).replace("<!-- old browsers -->", _build_old_browser_html(preferred))


def _build_old_browser_html(code: str) -> str:
    """Return the HTML shown if the web app doesn't start.

    The stylesheet controls which message is visible. If it doesn't load, the problem is the server's URL rather than
    the browser.
    """
    locale = Locale(code)
    too_old = locale.tr(
        "If this page doesn't load, your browser is out of date or in data-saving mode. Open the page in a recent "
        "version of Chrome, Firefox or Safari."
    )
    not_loaded = locale.tr(
        "The web app's files couldn't be loaded. Try reloading the page. If you're the admin, check that your proxy "
        "gives the site its own hostname, such as drive.example.org. It doesn't work under a path, such as /drive."
    )
    no_script = locale.tr("CloudGrpc requires JavaScript.")
    return (
        f'<div class="too-old" lang="{to_tag(code)}">'
        f"<p>{html.escape(not_loaded)}</p><p hidden>{html.escape(too_old)}</p></div>"
        f"<noscript>{html.escape(no_script)}</noscript>"
    )
