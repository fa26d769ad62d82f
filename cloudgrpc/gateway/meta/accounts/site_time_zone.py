"""Look up the server's time zone, which is used for customers whose own time zone is unknown."""

from __future__ import annotations

from datetime import datetime
from typing import TYPE_CHECKING

from cloudgrpc.core.accounts.site import from_config
from cloudgrpc.gateway.meta.accounts import locales, site
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.models import Cluster

if TYPE_CHECKING:
    from datetime import tzinfo

    from cloudgrpc.config import Config


def get_current(config: Config) -> tzinfo:
    """Return the time zone from the site settings, falling back to the fixed `[web] utc_offset_h` offset."""
    return locales.get_zone(site.get_current(from_config(config)).time_zone, config.web.zone)


def store_offset(config: Config) -> None:
    """Store the time zone's current UTC offset for photo dating and archives, which can't see the settings."""
    local_now = datetime.fromtimestamp(now() // 1_000_000, get_current(config))
    offset = local_now.utcoffset()
    offset_s = round(offset.total_seconds()) if offset else 0
    Cluster.update(utc_offset_s=offset_s).where(Cluster.utc_offset_s != offset_s).execute()


def read_offset_s() -> int:
    """Return the offset that `store_offset` stored when a gateway last started or the site settings last changed."""
    return int(Cluster.select(Cluster.utc_offset_s).scalar())
