"""Restore an export's albums, favourites, captions and dates on the imported files. Every step is idempotent."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from cloudgrpc.client import paging
from cloudgrpc.client.transfers.folder_upload import existing_file
from cloudgrpc.client.transfers.retries import HOPELESS
from cloudgrpc.errors import CloudError
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from cloudgrpc.client.session import Session
    from cloudgrpc.client.transfers.merge_plan import MergePlan
    from cloudgrpc.core.files.exported_account import ExportedAccount, ExportedAlbum, ExportedCaption


class MetadataImporter:
    def __init__(self, session: Session, plan: MergePlan) -> None:
        self._session = session
        self._gateway = session.gateway
        self._token = session.token
        self._plan = plan
        self._folder_ids = {folder.path: folder.folder_id for folder in plan.tree.folders}
        self._files = {file.path for file in plan.tree.files}
        # Album names aren't unique, so each existing album may be matched to only one exported album.
        self._used_album_ids: set[str] = set()

    def restore(self, exported: ExportedAccount) -> list[CloudError]:
        """Restore any missing metadata and return the failures. Files that weren't imported are skipped."""
        steps = [
            *(
                (path, partial(self._set_hidden, path, is_hidden=is_hidden, locks=path in exported.locked))
                for path, is_hidden in exported.hidden.items()
            ),
            *((path, partial(self._set_date, path, date)) for path, date in exported.corrected_dates.items()),
            *((path, partial(self._set_caption, path, caption)) for path, caption in exported.captions.items()),
            *((path, partial(self._set_favourite, path)) for path in exported.favourites),
            *((day, partial(self._hide_day, day)) for day in exported.hidden_days),
            *((album.name, partial(self._fill_album, album)) for album in exported.albums),
        ]
        if exported.hides_screenshots:
            steps.append((exported.address, partial(self._hide_screenshots)))
        failures = []
        for subject, step in steps:
            try:
                step()
            except CloudError as error:
                failures.append(error.with_message(f"{subject}: {error}", error.facts))
                if isinstance(error, HOPELESS):
                    break
        return failures

    def _set_date(self, path: str, date: str) -> None:
        if file_id := self._find_entry_id(path):
            request = pb.SetPhotoDateRequest(
                session_token=self._token, file_id=file_id, taken_at=date, keeps_correction=True
            )
            self._session.call(self._gateway.files.SetPhotoDate, request, is_repeatable=True)

    def _set_caption(self, path: str, exported: ExportedCaption) -> None:
        if file_id := self._find_entry_id(path):
            caption = pb.PhotoCaption(file_id=file_id, text=exported.text, people=exported.people)
            request = pb.SetCaptionsRequest(session_token=self._token, captions=[caption], keeps_existing=True)
            self._session.call(self._gateway.files.SetCaptions, request, is_repeatable=True)

    def _set_favourite(self, path: str) -> None:
        if entry_id := self._find_entry_id(path):
            request = pb.SetFavouriteRequest(session_token=self._token, file_id=entry_id, is_favourite=True)
            self._session.call(self._gateway.files.SetFavourite, request, is_repeatable=True)

    def _set_hidden(self, path: str, *, is_hidden: bool, locks: bool) -> None:
        if entry_id := self._find_entry_id(path):
            request = pb.SetHiddenRequest(
                session_token=self._token, file_ids=[entry_id], is_hidden=is_hidden, keeps_choice=True, locks=locks
            )
            self._session.call(self._gateway.files.SetHidden, request, is_repeatable=True)

    def _hide_screenshots(self) -> None:
        request = pb.SetScreenshotsHiddenRequest(session_token=self._token, is_hidden=True)
        self._session.call(self._gateway.files.SetScreenshotsHidden, request, is_repeatable=True)

    def _hide_day(self, day: str) -> None:
        request = pb.SetOnThisDayChoicesRequest(session_token=self._token, hide_day=day)
        self._session.call(self._gateway.files.SetOnThisDayChoices, request, is_repeatable=True)

    def _fill_album(self, exported: ExportedAlbum) -> None:
        wanted_ids = [entry_id for entry_id in map(self._find_entry_id, exported.members) if entry_id]
        album, member_ids = self._get_or_create_album(exported.name, wanted_ids)
        self._used_album_ids.add(album.album_id)
        # If the owner has created a public link to this album since an earlier import, don't add to it. Only they
        # should decide what gets published.
        if album.has_link:
            return
        # The gateway sorts the entries in a single request by date, so add them one at a time to preserve the order.
        for entry_id in wanted_ids:
            if entry_id not in member_ids:
                request = pb.ChangeAlbumRequest(
                    session_token=self._token, album_id=album.album_id, added_ids=[entry_id]
                )
                self._session.call(self._gateway.sharing.ChangeAlbum, request, is_repeatable=True)

    def _get_or_create_album(self, name: str, wanted_ids: list[str]) -> tuple[pb.AlbumInfo, set[str]]:
        """Return the album that an earlier run started (or create a new one), along with its member IDs."""
        listing = pb.ListAlbumsRequest(session_token=self._token)
        pages = paging.iter_pages(self._session, self._gateway.sharing.ListAlbums, listing)
        candidates = [album for page in pages for album in page.albums if album.name == name]
        for album in reversed(candidates):
            member_ids = self._fetch_member_ids(album)
            is_resumable = not member_ids.isdisjoint(wanted_ids) if member_ids else not album.has_link
            if is_resumable and album.album_id not in self._used_album_ids:
                return album, member_ids
        request = pb.CreateAlbumRequest(session_token=self._token, name=name)
        return self._session.call(self._gateway.sharing.CreateAlbum, request).album, set()

    def _fetch_member_ids(self, album: pb.AlbumInfo) -> set[str]:
        request = pb.OpenAlbumRequest(session_token=self._token, album_id=album.album_id)
        pages = paging.iter_pages(self._session, self._gateway.sharing.OpenAlbum, request)
        return {member.file.file_id or member.folder.folder_id for page in pages for member in page.found}

    def _find_entry_id(self, relative: str) -> str | None:
        path = self._plan.top.path / relative
        if path not in self._files:
            return self._folder_ids.get(path)
        folder_id = self._folder_ids[path.parent]
        file = existing_file(self._session, folder_id, self._plan.get_target_name(path)) if folder_id else None
        return file.file_id if file else None
