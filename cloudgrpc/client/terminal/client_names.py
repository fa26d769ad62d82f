"""Derive a display name for a session's client from its user agent."""

from __future__ import annotations

from cloudgrpc.client.terminal.render import printable

# Most browsers also list the browsers they're compatible with, so the first match wins.
BROWSERS = {
    "SamsungBrowser": "Samsung Internet",
    "OPR/": "Opera",
    "Edg": "Edge",
    "Firefox": "Firefox",
    "FxiOS": "Firefox",
    "Chrome": "Chrome",
    "CriOS": "Chrome",
    "Safari": "Safari",
}
SYSTEMS = {
    "Android": "Android",
    "iPhone": "iPhone",
    "iPad": "iPad",
    "Windows": "Windows",
    "Mac OS": "macOS",
    "CrOS": "ChromeOS",
    "Linux": "Linux",
}


def format_client_name(client: str) -> str:
    """Return a name such as "Chrome, Android" for a browser, or the user agent itself for other clients."""
    if not client.startswith("Mozilla/"):
        return printable(client)
    parts = [next((name for token, name in names.items() if token in client), "") for names in (BROWSERS, SYSTEMS)]
    return ", ".join([parts[0] or "Browser", *([parts[1]] if parts[1] else [])])
