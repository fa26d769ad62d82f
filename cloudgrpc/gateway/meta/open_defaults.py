"""Look up whether this server keeps open sign-up and unlimited link traffic as its defaults."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.models import Cluster

if TYPE_CHECKING:
    from peewee import ModelSelect


@prepared.exists
def are_kept() -> ModelSelect[Cluster]:
    return Cluster.select(Cluster.cluster_id).where(Cluster.has_open_defaults)
