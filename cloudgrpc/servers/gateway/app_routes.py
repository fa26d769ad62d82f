"""Connect the WebDAV and sync app routes to the gateway's components."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.api.apps import empty_responses, links, pictures, streaming
from cloudgrpc.api.apps.albums import AlbumFolders
from cloudgrpc.api.apps.app import AppsApp
from cloudgrpc.api.apps.login import Login
from cloudgrpc.api.apps.notifications import AppNotifications
from cloudgrpc.api.apps.search import AppSearch
from cloudgrpc.api.apps.server_info import ServerInfo
from cloudgrpc.api.apps.trash_and_versions import TrashFolder, VersionFolders
from cloudgrpc.api.http.zip_downloads import ZipDownloadRoute
from cloudgrpc.api.webdav.app import DavApp
from cloudgrpc.api.webdav.chunking import ChunkedUploadRoutes
from cloudgrpc.api.webdav.key_calls import AccessKeyRequestRunner
from cloudgrpc.api.webdav.methods import DavMethods

if TYPE_CHECKING:
    from starlette.types import ASGIApp

    from cloudgrpc.api.http.downloads import FileDownloadRoute
    from cloudgrpc.api.http.http_calls import HttpRequestRunner
    from cloudgrpc.config import Config
    from cloudgrpc.servers.gateway.components import GatewayComponents


def with_webdav(
    web_app: ASGIApp, config: Config, components: GatewayComponents, calls: HttpRequestRunner, files: FileDownloadRoute
) -> ASGIApp:
    """Return an app that handles WebDAV and sync app requests, and passes all others to the web app."""
    keys = AccessKeyRequestRunner(calls, components.people.accounts, components.people.access_keys)
    resources = components.drive.resources
    public_url = config.web.public_url
    dav = DavMethods(
        resources,
        components.transfers.path_uploads,
        files,
        components.transfers.checksums,
        components.photos.previews,
        archives=ZipDownloadRoute(calls, components.transfers.archiving, components.transfers.downloads),
        downloads=components.transfers.downloads,
        public_url=public_url,
    )
    chunking = ChunkedUploadRoutes(components.transfers.part_uploads, dav, public_url)
    search = AppSearch(components.drive.searching, resources, dav, public_url)
    routes = [
        *Login(components.people.device_sign_in, components.people.access_keys, public_url).routes(keys),
        *ServerInfo(config, components.people.site, components.drive.files, components.public.links).routes(keys),
        *chunking.routes(keys),
        *pictures.routes(keys, resources, components.photos.previews),
        *streaming.routes(keys, components.people.stream_links, resources, files, public_url),
        *search.routes(keys),
        *AlbumFolders(components.public.albums, resources, dav, files).routes(keys),
        *TrashFolder(components.drive.trash).routes(keys),
        *VersionFolders(components.drive.versions, resources, files).routes(keys),
        *links.LinkShares(components.public.links, resources).routes(keys),
        *AppNotifications(components.people.notice_lists, public_url).routes(keys),
        *empty_responses.routes(keys),
    ]
    apps = AppsApp(web_app, routes if config.apps.enabled else [])
    return DavApp(apps, keys, dav, put=chunking.put, report=search.report, has_apps=config.apps.enabled)
