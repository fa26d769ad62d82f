"""Connect the WebDAV, sync app and S3 routes to the gateway's components."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from cloudgrpc.gateway.actions.webdav.failed_uploads import FailedUploads
from cloudgrpc.gateway.api.apps import empty_responses, links, pictures, streaming
from cloudgrpc.gateway.api.apps.albums import AlbumFolders
from cloudgrpc.gateway.api.apps.app import AppsApp
from cloudgrpc.gateway.api.apps.login import Login
from cloudgrpc.gateway.api.apps.notifications import AppNotifications
from cloudgrpc.gateway.api.apps.search import AppSearch
from cloudgrpc.gateway.api.apps.server_info import ServerInfo
from cloudgrpc.gateway.api.apps.trash_and_versions import TrashFolder, VersionFolders
from cloudgrpc.gateway.api.http.zip_downloads import ZipDownloadRoute
from cloudgrpc.gateway.api.s3.app import S3App, list_operations
from cloudgrpc.gateway.api.s3.buckets import BucketOperations
from cloudgrpc.gateway.api.s3.multipart import MultipartOperations
from cloudgrpc.gateway.api.s3.objects import ObjectOperations
from cloudgrpc.gateway.api.s3.policy import S3Policy
from cloudgrpc.gateway.api.webdav.app import DavApp
from cloudgrpc.gateway.api.webdav.chunking import ChunkedUploadRoutes
from cloudgrpc.gateway.api.webdav.key_calls import AccessKeyRequestRunner
from cloudgrpc.gateway.api.webdav.methods import DavMethods
from cloudgrpc.gateway.meta.s3 import targets
from cloudgrpc.gateway.meta.webdav.failed_uploads import find_dav_target

if TYPE_CHECKING:
    from starlette.types import ASGIApp

    from cloudgrpc.config import Config
    from cloudgrpc.gateway.api.http.downloads import FileDownloadRoute
    from cloudgrpc.gateway.api.http.http_calls import HttpRequestRunner
    from cloudgrpc.gateway.process.components import GatewayComponents


def with_webdav(
    web_app: ASGIApp, config: Config, components: GatewayComponents, runner: HttpRequestRunner, files: FileDownloadRoute
) -> ASGIApp:
    """Return an app that handles WebDAV and sync app requests, and passes all others to the web app."""
    keys = AccessKeyRequestRunner(runner, components.users.accounts, components.users.access_keys)
    resources = components.drive.dav_resources
    public_url = config.web.public_url
    find_target = partial(find_dav_target, components.users.accounts.hash_access_key)
    failed_uploads = FailedUploads(components.dependencies.database, find_target)
    dav = DavMethods(
        resources,
        components.transfers.path_uploads,
        files,
        components.transfers.checksums,
        components.photos.previews,
        zip_route=ZipDownloadRoute(runner, components.transfers.archives, components.transfers.downloads),
        downloads=components.transfers.downloads,
        listing_guard=components.database.listing_guard,
        failed_uploads=failed_uploads,
        public_url=public_url,
    )
    chunking = ChunkedUploadRoutes(components.transfers.part_uploads, dav, public_url)
    search = AppSearch(components.drive.search, resources, dav, components.database.listing_guard, public_url)
    routes = [
        *Login(components.users.device_sign_in, components.users.access_keys, public_url).build_routes(keys),
        *ServerInfo(config, components.users.site, components.drive.files, components.public_links.links).build_routes(
            keys
        ),
        *chunking.build_routes(keys),
        *pictures.build_routes(keys, resources, components.photos.previews),
        *streaming.build_routes(keys, components.users.stream_links, resources, files, public_url),
        *search.build_routes(keys),
        *AlbumFolders(components.public_links.albums, resources, dav, files).build_routes(keys),
        *TrashFolder(components.drive.trash).build_routes(keys),
        *VersionFolders(components.drive.versions, resources, files).build_routes(keys),
        *links.LinkShares(components.public_links.links, resources).build_routes(keys),
        *AppNotifications(components.users.notification_lists, public_url).build_routes(keys),
        *empty_responses.build_routes(keys),
    ]
    apps = AppsApp(web_app, routes if config.apps.enabled else [])
    return DavApp(apps, keys, dav, failed_uploads, put=chunking.put, report=search.report, has_apps=config.apps.enabled)


def with_s3(
    others: ASGIApp, config: Config, components: GatewayComponents, runner: HttpRequestRunner, files: FileDownloadRoute
) -> ASGIApp:
    """Return an app that handles signed S3 requests, whatever their path, and passes the rest to `others`."""
    objects = components.transfers.s3_objects
    failed_uploads = FailedUploads(components.dependencies.database, targets.find_failed)
    operations = list_operations(
        BucketOperations(objects),
        ObjectOperations(objects, files, failed_uploads),
        MultipartOperations(components.transfers.s3_uploads),
    )
    return S3App(
        others, runner, components.users.accounts, operations, failed_uploads, policy=S3Policy.from_config(config)
    )
