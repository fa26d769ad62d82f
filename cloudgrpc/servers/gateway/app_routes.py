"""Connect the WebDAV and sync app routes to the gateway's components."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.api.apps import empty_answers, links, pictures, streaming
from cloudgrpc.api.apps.albums import AlbumFolders
from cloudgrpc.api.apps.app import AppsApp
from cloudgrpc.api.apps.login import Login
from cloudgrpc.api.apps.notifications import Notifications
from cloudgrpc.api.apps.past import TrashFolder, VersionFolders
from cloudgrpc.api.apps.search import Search
from cloudgrpc.api.apps.server_facts import ServerFacts
from cloudgrpc.api.http.zip_downloads import ZipDownload
from cloudgrpc.api.webdav.app import DavApp
from cloudgrpc.api.webdav.chunking import Chunking
from cloudgrpc.api.webdav.key_calls import KeyCalls
from cloudgrpc.api.webdav.methods import Methods

if TYPE_CHECKING:
    from starlette.types import ASGIApp

    from cloudgrpc.api.http.downloads import FileDownload
    from cloudgrpc.api.http.http_calls import HttpCalls
    from cloudgrpc.config import Config
    from cloudgrpc.servers.gateway.components import GatewayComponents


def with_webdav(
    page: ASGIApp, config: Config, components: GatewayComponents, calls: HttpCalls, files: FileDownload
) -> ASGIApp:
    """Return an app that handles WebDAV and sync app requests, and passes all others to the web app."""
    keys = KeyCalls(calls, components.people.accounts, components.people.access_keys)
    resources = components.drive.resources
    public_url = config.web.public_url
    dav = Methods(
        resources,
        components.transfers.path_uploads,
        files,
        components.transfers.checksums,
        components.photos.previews,
        archives=ZipDownload(calls, components.transfers.archiving, components.transfers.downloads),
        downloads=components.transfers.downloads,
        public_url=public_url,
    )
    chunking = Chunking(components.transfers.part_uploads, dav, public_url)
    search = Search(components.drive.searching, resources, dav, public_url)
    routes = [
        *Login(components.people.device_sign_in, components.people.access_keys, public_url).routes(keys),
        *ServerFacts(config, components.people.site, components.drive.files, components.public.links).routes(keys),
        *chunking.routes(keys),
        *pictures.routes(keys, resources, components.photos.previews),
        *streaming.routes(keys, components.people.stream_links, resources, files, public_url),
        *search.routes(keys),
        *AlbumFolders(components.public.albums, resources, dav, files).routes(keys),
        *TrashFolder(components.drive.trash).routes(keys),
        *VersionFolders(components.drive.versions, resources, files).routes(keys),
        *links.LinkShares(components.public.links, resources).routes(keys),
        *Notifications(components.people.notice_lists, public_url).routes(keys),
        *empty_answers.routes(keys),
    ]
    apps = AppsApp(page, routes if config.apps.enabled else [])
    return DavApp(apps, keys, dav, put=chunking.put, report=search.report, has_apps=config.apps.enabled)
