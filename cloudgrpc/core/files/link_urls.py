"""Locate the token in a link's URL."""

PATH = "/s/"

# Browsers don't send the fragment, so an invitation token never reaches a log, proxy or referrer.
JOIN_PATH = "/join#"


def extract_token(address: str) -> str:
    """Return the token from the URL of a link or of a file under it, or "" for any other URL."""
    return address.strip().partition(JOIN_PATH if JOIN_PATH in address else PATH)[2].partition("/")[0].partition("?")[0]
