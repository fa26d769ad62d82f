"""Name the programs that opened a session, from what they report about themselves."""

from __future__ import annotations

from cloudgrpc.terminal.render import printable

# Most browsers also name the ones that they are compatible with, so the first that is found counts.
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


def client_name(client: str) -> str:
    """Return a name such as "Chrome, Android" for a browser, and what other programs report as it is."""
    if not client.startswith("Mozilla/"):
        return printable(client)
    parts = [next((name for mark, name in names.items() if mark in client), "") for names in (BROWSERS, SYSTEMS)]
    return ", ".join([parts[0] or "Browser", *([parts[1]] if parts[1] else [])])
