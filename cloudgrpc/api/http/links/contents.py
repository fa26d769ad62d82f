"""Send the bytes behind a link. All of them pass this module, so that none gets round the link's terms."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from cloudgrpc.actions.links.clean_downloads import clean_jpeg
from cloudgrpc.api.http import conditional
from cloudgrpc.api.http.downloads import FileDownload
from cloudgrpc.api.http.previews import picture_response
from cloudgrpc.api.http.visitor_language import locale_of
from cloudgrpc.api.http.web_app import KEPT_BRIEFLY
from cloudgrpc.api.http.zip_downloads import ALL, ZipDownload
from cloudgrpc.core.files.link_terms import archive_name
from cloudgrpc.core.transfers.preconditions import file_etags
from cloudgrpc.errors import Missing, PositionStays
from cloudgrpc.meta.files.descriptions import File
from cloudgrpc.meta.links.albums import MAX_MEMBERS

if TYPE_CHECKING:
    from starlette.requests import Request
    from starlette.responses import Response

    from cloudgrpc.actions.links.visits import Visit, Visits
    from cloudgrpc.actions.photos.previews import Previews
    from cloudgrpc.actions.transfers.archiving import Archiving
    from cloudgrpc.actions.transfers.downloads import Downloads
    from cloudgrpc.api.http.conversions import Conversions
    from cloudgrpc.api.http.http_calls import HttpCalls
    from cloudgrpc.core.photos.media import Size
    from cloudgrpc.meta.files.descriptions import Folder

# The templates write this many digits of a version's ID.
VERSION_DIGITS = 8


class LinkContents:
    """`clean`: the downloads for links that hide the position."""

    def __init__(
        self,
        calls: HttpCalls,
        visits: Visits,
        archiving: Archiving,
        previews: Previews,
        *,
        conversions: Conversions,
        whole: Downloads,
        clean: Downloads,
    ) -> None:
        self._calls = calls
        self._visits = visits
        self._archiving = archiving
        self._previews = previews
        self._whole = whole
        self._clean = clean
        self.conversions = conversions

    async def download(self, request: Request, visit: Visit) -> Response:
        """Return a file, or a folder or album as zip. Raises: Missing, PositionStays, ArchiveTooLarge."""
        guest = visit.link.guest
        entry = visit.entry
        downloads = self._downloads(visit)
        if isinstance(entry, File):
            opened = await downloads.open(guest, entry.file_id, entry.version)
            etags = etags_of(visit, opened.file)
            modified_s = opened.file.modified_at // 10**6
            return await FileDownload(self._calls, downloads).answer(request, opened, etags, modified_s)
        entry_ids = [entry.folder_id]
        name = ""
        if visit.is_album:
            items, _ = await self._visits.album_page(visit, "", MAX_MEMBERS)
            entry_ids = [_id_of(item.entry) for item in items]
            name = archive_name(visit.link.name) or ALL
        language = locale_of(request).language
        archive = await ZipDownload(self._calls, self._archiving, downloads).archive(guest, entry_ids, name, language)
        return conditional.generated(request, archive)

    async def picture(self, request: Request, visit: Visit, size: Size) -> Response:
        """Return a thumbnail or a preview. Raises: Missing, and as `Previews.of`."""
        if not (isinstance(visit.entry, File) and has_tile(visit, visit.entry)):
            raise Missing(what=f"The {size}")
        picture = await self._previews.of(visit.entry, size, conditional.is_settled(request))
        # A picture that the gateway has made itself has no metadata. Any other must be cleaned.
        if not picture.tag:
            picture = replace(picture, content=await clean_jpeg(picture.content))
        # Browsers may cache the pictures of a link without a password: for long if the address names the version, and
        # otherwise briefly.
        is_open = not visit.link.terms.password_hash
        names_version = is_open and request.query_params.get("v") == visit.entry.version_id[:VERSION_DIGITS]
        response = picture_response(request, picture, size, names_version=names_version)
        if is_open and not names_version:
            response.headers["Cache-Control"] = KEPT_BRIEFLY
        return response

    async def converted(self, request: Request, visit: Visit) -> Response:
        """Return a video's small copy, or a photo as JPEG. Raises: Missing."""
        file = visit.entry
        if not (isinstance(file, File) and has_tile(visit, file)):
            raise Missing(what="The converted copy")
        answer = self.conversions.video if file.media and file.media.kind == "video" else self.conversions.jpeg
        return await answer(request, await self._whole.open(visit.link.guest, file.file_id, file.version))

    async def is_given(self, visit: Visit, file: File) -> bool:
        """Return whether the link gives this file, which it does not if its position cannot be removed."""
        try:
            if visit.link.terms.hide_position:
                await self._clean.open(visit.link.guest, file.file_id)
        except PositionStays:
            return False
        return True

    async def beginning(self, visit: Visit, file: File, length: int) -> bytes:
        content = bytearray()
        downloads = self._downloads(visit)

        async def add(piece: memoryview) -> None:
            content.extend(piece)

        await downloads.send(await downloads.open(visit.link.guest, file.file_id, file.version, length=length), add)
        return bytes(content)

    def _downloads(self, visit: Visit) -> Downloads:
        return self._clean if visit.link.terms.hide_position else self._whole


def has_tile(visit: Visit, entry: File | Folder) -> bool:
    """Return whether visitors see pictures of an entry. With a limit, these would be downloads that nobody counts."""
    terms = visit.link.terms
    media = entry.media if isinstance(entry, File) else None
    return bool(media and media.has_tile and terms.may_read and not terms.max_downloads)


def etags_of(visit: Visit, file: File) -> tuple[str, ...]:
    """Return the entity tags of a file. A copy has its own, so that no download goes on with the other's bytes."""
    if visit.link.terms.hide_position:
        return file_etags("", f"{file.version_id}-clean")
    return file_etags(file.digest, file.version_id)


def _id_of(entry: File | Folder) -> str:
    return entry.file_id if isinstance(entry, File) else entry.folder_id
