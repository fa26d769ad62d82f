"""Connect the routes of the sync apps to the gateway's components."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.api.apps.login import Login
from cloudgrpc.api.apps.server_facts import ServerFacts
from cloudgrpc.api.webdav.chunking import Chunking

if TYPE_CHECKING:
    from starlette.routing import Route

    from cloudgrpc.api.webdav.key_calls import KeyCalls
    from cloudgrpc.api.webdav.methods import Methods
    from cloudgrpc.config import Config
    from cloudgrpc.servers.gateway.components import GatewayComponents


def app_routes(config: Config, components: GatewayComponents, keys: KeyCalls, dav: Methods) -> list[Route]:
    """Return the routes below /remote.php, /index.php and /ocs. `KeyCalls.route` and `ocs.route` make them."""
    return [
        *Login(components.device_sign_in, components.access_keys, config.web.public_url).routes(keys),
        *ServerFacts(config, components.site, components.files).routes(keys),
        *Chunking(components.part_uploads, dav, config.web.public_url).routes(keys),
    ]
