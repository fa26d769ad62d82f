"""Embed language information in the web app's HTML, so that its script doesn't have to request it first."""

from __future__ import annotations

import html
from typing import TYPE_CHECKING

from cloudgrpc import languages
from cloudgrpc.api.http.visitor_language import of_browser
from cloudgrpc.core.accounts.locales import Locale
from cloudgrpc.languages import tag_of

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from starlette.requests import Request


def with_languages(page: str, request: Request, parts: Sequence[str], address_of: Callable[[str], str]) -> str:
    """Add the language list to a page, and preload the browser's language alongside the script.

    `parts` are the translation bundles that this page loads, starting with the one it needs immediately.
    """
    expected = of_browser(request)

    head = ""
    for code in languages.available():
        own_parts = () if code == languages.ENGLISH else parts
        addresses = {part: address_of(f"messages-{tag_of(code)}-{part}.js") for part in own_parts}
        digests = "".join(f' data-{part}="{address.partition("?v=")[2]}"' for part, address in addresses.items())
        name = html.escape(languages.name_of(code))
        head += f'<meta name="language" lang="{tag_of(code)}" content="{name}"{digests}>'
        if addresses and code == expected:
            head += f'<link rel="modulepreload" href="{addresses[parts[0]]}">'
    return page.replace("<!-- languages -->", head).replace("<!-- old browsers -->", _for_old_browsers(expected))


def _for_old_browsers(code: str) -> str:
    """Return the HTML shown by browsers that can't run the web app."""
    locale = Locale(code)
    too_old = locale.tr(
        "If this page doesn't load, your browser is out of date or in data-saving mode. Open the page in a recent "
        "version of Chrome, Firefox or Safari."
    )
    no_script = locale.tr("CloudGrpc requires JavaScript.")
    return (
        f'<div class="too-old" lang="{tag_of(code)}"><p>{html.escape(too_old)}</p></div>'
        f"<noscript>{html.escape(no_script)}</noscript>"
    )
