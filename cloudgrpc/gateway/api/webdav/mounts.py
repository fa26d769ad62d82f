"""Recognise the URL prefixes that serve the same files: /dav, and the ones that the sync apps expect."""

from __future__ import annotations

import re
from dataclasses import dataclass
from functools import lru_cache
from typing import TYPE_CHECKING
from urllib.parse import unquote

from cloudgrpc.errors import Missing

if TYPE_CHECKING:
    from starlette.types import Scope

    from cloudgrpc.gateway.meta.accounts.accounts import Caller

DAV = "/dav"
# The path under which the apps look for albums.
PHOTOS = "/remote.php/dav/photos"
_PREFIX = re.compile(r"(?:/dav|/+remote\.php/+(?:webdav|dav/+files/(?P<user>[^/]*)))(?=/|\Z)")


@dataclass(frozen=True)
class DavMount:
    """A WebDAV URL prefix. `root` is the prefix as it appears in URLs, and `user` is the account named in it, or ""."""

    root: str
    user: str = ""

    @property
    def is_for_apps(self) -> bool:
        return self.root != DAV


def for_user(user: str) -> DavMount:
    return DavMount(f"/remote.php/dav/files/{user}".rstrip("/"), unquote(user))


# Cached because this is called several times per request.
@lru_cache(256)
def split(path: str) -> tuple[DavMount, str] | None:
    """Split a URL-encoded path into its mount and the remainder. Return None if no mount matches."""
    match = _PREFIX.match(path)
    if match is None:
        return None
    mount = DavMount(re.sub("/+", "/", match[0])) if match["user"] is None else for_user(match["user"])
    return mount, path[match.end() :]


def find_mount(scope: Scope) -> DavMount | None:
    mount_and_path = split(scope["raw_path"].decode("latin-1"))
    return mount_and_path[0] if mount_and_path else None


def check_user(user: str, caller: Caller) -> None:
    """Check that the account in the URL is the caller's. Raises: Missing.

    Without this check, an app set up for one account but given another account's key would sync with the wrong drive
    and replace files.
    """
    if user.lower() not in {"", caller.account_id, caller.email}:
        raise Missing(what=f"The drive for {user[:100]}")
