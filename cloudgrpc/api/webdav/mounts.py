"""Tell the prefixes apart under which the same files are served: /dav, and those that the sync apps expect."""

from __future__ import annotations

import re
from dataclasses import dataclass
from functools import lru_cache
from typing import TYPE_CHECKING
from urllib.parse import unquote

from cloudgrpc.errors import Missing

if TYPE_CHECKING:
    from starlette.types import Scope

    from cloudgrpc.meta.accounts.accounts import Caller

DAV = "/dav"
# The apps find albums below this path.
PHOTOS = "/remote.php/dav/photos"
_PREFIX = re.compile(r"(?:/dav|/+remote\.php/+(?:webdav|dav/+files/(?P<user>[^/]*)))(?=/|\Z)")


@dataclass(frozen=True)
class Mount:
    """`root`: the prefix as it stands in addresses. `user`: the account that it names, or ""."""

    root: str
    user: str = ""

    @property
    def is_for_apps(self) -> bool:
        return self.root != DAV


def files_of(user: str) -> Mount:
    return Mount(f"/remote.php/dav/files/{user}".rstrip("/"), unquote(user))


# The cache helps, because each request asks several times.
@lru_cache(256)
def split(path: str) -> tuple[Mount, str] | None:
    """Return the mount of an encoded path and the rest of the path, or None if it is under none."""
    found = _PREFIX.match(path)
    if found is None:
        return None
    mount = Mount(re.sub("/+", "/", found[0])) if found["user"] is None else files_of(found["user"])
    return mount, path[found.end() :]


def mount_of(scope: Scope) -> Mount | None:
    found = split(scope["raw_path"].decode("latin-1"))
    return found[0] if found else None


def check_user(user: str, caller: Caller) -> None:
    """Check the account in an address. With the key of another, an app would replace its files. Raises: Missing."""
    if user.lower() not in {"", caller.account_id, caller.email}:
        raise Missing(what=f"The drive for {user[:100]}")
