"""Say where the token stands in the address of a link."""

PATH = "/s/"

# Browsers send no fragment, so no log, proxy or referrer gets the token of an invitation.
JOIN_PATH = "/join#"


def token_in(address: str) -> str:
    """Return the token in an address of a link, also of a file below it. Return "" if it is no such address."""
    return address.strip().partition(JOIN_PATH if JOIN_PATH in address else PATH)[2].partition("/")[0].partition("?")[0]
