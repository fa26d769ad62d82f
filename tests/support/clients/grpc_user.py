"""A signed-in user who calls the gateway over gRPC, and an assertion for calls that must fail."""

from __future__ import annotations

from contextlib import contextmanager
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, cast

import grpc

from cloudgrpc.common.network import rpc
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from cloudgrpc.errors import CloudError
    from support.clusters.cluster import LocalCluster

CALL_S = 60.0


@dataclass
class GrpcUser:
    """A signed-in user of a test cluster, with a method for each common gRPC call."""

    cluster: LocalCluster
    email: str
    user_id: str
    token: str

    def upload(
        self,
        name: str,
        data: bytes | Iterable[bytes],
        *,
        size: int | None = None,
        folder: str = "",
        request_id: str = "",
    ) -> pb.UploadFileResponse:
        """Upload a file.

        `data`: the content, or an iterable of pieces of at most 1 MiB. `size`: required if `data` is an iterable of
        pieces. `folder`: the parent folder's ID.
        """
        messages = upload_messages(self.token, name, data, size=size, folder=folder, request_id=request_id)
        return self.cluster.files.UploadFile(messages, timeout=CALL_S)

    def upload_small(self, *files: pb.SmallFile) -> list[pb.UploadOutcome]:
        """Upload files created by `small_file` in one call. Return the result for each file."""
        request = pb.UploadFilesRequest(session_token=self.token, files=files)
        return list(self.cluster.files.UploadFiles(request, timeout=CALL_S).outcomes)

    def begin(self, name: str, size: int, folder: str = "") -> str:
        """Start a resumable upload and return its ID."""
        metadata = pb.FileMetadata(session_token=self.token, filename=name, file_size=size, parent_folder_id=folder)
        request = pb.BeginUploadRequest(metadata=metadata)
        return self.cluster.uploads.BeginUpload(request, timeout=CALL_S).upload.upload_id

    def buy(self, phone: str, tier: str = "starter", request_id: str = "") -> pb.InitiatePaymentResponse:
        request = pb.InitiatePaymentRequest(
            session_token=self.token, tier_id=tier, provider="mtn_momo", phone_number=phone, request_id=request_id
        )
        return self.cluster.payments.InitiatePayment(request, timeout=CALL_S)

    def payment(self, payment_id: str) -> pb.CheckPaymentStatusResponse:
        request = pb.CheckPaymentStatusRequest(session_token=self.token, payment_id=payment_id)
        return self.cluster.payments.CheckPaymentStatus(request, timeout=CALL_S)

    def quota(self) -> int:
        request = pb.StorageInfoRequest(session_token=self.token)
        return self.cluster.storage.GetStorageInfo(request, timeout=CALL_S).allocated_bytes

    def download(self, file_id: str, version: int = 0) -> bytes:
        return b"".join(piece.chunk_data for piece in self.pieces(file_id, version))

    def pieces(self, file_id: str, version: int = 0) -> Iterator[pb.DownloadFileResponse]:
        """Yield the messages of a download. The first one describes the file."""
        request = pb.DownloadFileRequest(session_token=self.token, file_id=file_id, version=version)
        return iter(self.cluster.files.DownloadFile(request, timeout=CALL_S))

    def ls(self, folder: str = "", *, include_deleted: bool = False) -> pb.ListFilesResponse:
        request = pb.ListFilesRequest(session_token=self.token, folder_id=folder, include_deleted=include_deleted)
        return self.cluster.files.ListFiles(request, timeout=CALL_S)

    def names(self, folder: str = "") -> list[str]:
        return [entry.filename for entry in self.ls(folder).files]

    def mkdir(self, name: str, parent: str = "") -> str:
        request = pb.CreateFolderRequest(session_token=self.token, folder_name=name, parent_folder_id=parent)
        return self.cluster.files.CreateFolder(request, timeout=CALL_S).folder_id

    def metadata(self, file_id: str) -> pb.FileMetadataResponse:
        request = pb.FileMetadataRequest(session_token=self.token, file_id=file_id)
        return self.cluster.files.GetFileMetadata(request, timeout=CALL_S)

    def delete(self, file_id: str, *, permanent: bool = False) -> None:
        request = pb.DeleteFileRequest(session_token=self.token, file_id=file_id, permanent=permanent)
        self.cluster.files.DeleteFile(request, timeout=CALL_S)

    def move(self, entry_id: str, folder: str = "", name: str = "") -> None:
        request = pb.MoveFileRequest(session_token=self.token, file_id=entry_id, target_folder_id=folder, new_name=name)
        self.cluster.files.MoveFile(request, timeout=CALL_S)

    def resolve(self, path: str, folder: str = "") -> pb.ResolvePathResponse:
        request = pb.ResolvePathRequest(session_token=self.token, path=path, folder_id=folder)
        return self.cluster.files.ResolvePath(request, timeout=CALL_S)

    def share(self, entry_id: str, email: str, permission: str = "", until: str = "") -> str:
        """Share a file or folder, and return the share token."""
        request = pb.ShareFileRequest(
            session_token=self.token, file_id=entry_id, share_with_email=email, permission=permission, until=until
        )
        return self.cluster.files.ShareFile(request, timeout=CALL_S).share_token

    def share_with_list(self, entry_id: str, addresses: str, **options: Any) -> pb.ShareWithListResponse:
        request = pb.ShareWithListRequest(session_token=self.token, file_id=entry_id, addresses=addresses, **options)
        return self.cluster.sharing.ShareWithList(request, timeout=CALL_S)

    def join(self, link: str) -> str:
        request = pb.JoinFolderRequest(session_token=self.token, link=link)
        return self.cluster.sharing.JoinFolder(request, timeout=CALL_S).folder_id

    def unshare(
        self, share_token: str = "", file_id: str = "", email: str = "", **options: Any
    ) -> pb.UnshareFileResponse:
        request = pb.UnshareFileRequest(
            session_token=self.token, share_token=share_token, file_id=file_id, shared_with_email=email, **options
        )
        return self.cluster.sharing.UnshareFile(request, timeout=CALL_S)

    def answer(self, owner_email: str, answer: str = "accept") -> None:
        request = pb.AnswerSharesRequest(session_token=self.token, owner_email=owner_email, answer=answer)
        self.cluster.sharing.AnswerShares(request, timeout=CALL_S)

    def ended_shares(self) -> list[pb.EndedShare]:
        request = pb.ListEndedSharesRequest(session_token=self.token)
        return list(self.cluster.sharing.ListEndedShares(request, timeout=CALL_S).shares)

    def remove_ended_share(self, owner_email: str, name: str) -> None:
        request = pb.RemoveEndedShareRequest(session_token=self.token, owner_email=owner_email, share_name=name)
        self.cluster.sharing.RemoveEndedShare(request, timeout=CALL_S)

    def shares(self, file_id: str = "") -> list[pb.ShareEntry]:
        request = pb.ListSharesRequest(session_token=self.token, file_id=file_id)
        return list(self.cluster.sharing.ListShares(request, timeout=CALL_S).shares)

    def preview_folder_transfer(self, folder_id: str, email: str = "") -> pb.PreviewFolderTransferResponse:
        request = pb.PreviewFolderTransferRequest(session_token=self.token, folder_id=folder_id, recipient_email=email)
        return self.cluster.sharing.PreviewFolderTransfer(request, timeout=CALL_S)

    def offer_folder(self, folder_id: str, email: str, if_match: str = "") -> pb.FolderOffer:
        request = pb.OfferFolderRequest(
            session_token=self.token, folder_id=folder_id, recipient_email=email, if_match=if_match
        )
        return self.cluster.sharing.OfferFolder(request, timeout=CALL_S).offer

    def folder_offers(self) -> pb.ListFolderOffersResponse:
        request = pb.ListFolderOffersRequest(session_token=self.token, with_dependent_folders=True)
        return self.cluster.sharing.ListFolderOffers(request, timeout=CALL_S)

    def answer_offer(self, offer_id: str, answer: str = "accept", if_match: str = "") -> pb.AnswerFolderOfferResponse:
        request = pb.AnswerFolderOfferRequest(
            session_token=self.token, offer_id=offer_id, answer=answer, if_match=if_match
        )
        return self.cluster.sharing.AnswerFolderOffer(request, timeout=CALL_S)

    def add_key(self, name: str = "program", **options: Any) -> pb.AddAccessKeyResponse:
        """Create an access key. `options`: folder, read_only, until."""
        request = pb.AddAccessKeyRequest(session_token=self.token, options=pb.AccessKeyOptions(name=name, **options))
        return self.cluster.auth.AddAccessKey(request, timeout=CALL_S)

    def revoke_key(self, name: str = "program") -> None:
        self.cluster.auth.EndAccessKey(pb.EndAccessKeyRequest(session_token=self.token, key_id=name), timeout=CALL_S)

    def link(self, entry_id: str, **options: Any) -> pb.LinkInfo:
        """Create a link. It serves the originals by default, because most tests' photos aren't real ones."""
        options.setdefault("hide_position", False)
        request = pb.CreateLinkRequest(session_token=self.token, file_id=entry_id, options=pb.LinkOptions(**options))
        return self.cluster.sharing.CreateLink(request, timeout=CALL_S).link

    def link_several(self, *entry_ids: str, album_id: str = "", **options: Any) -> pb.LinkInfo:
        options.setdefault("hide_position", False)
        request = pb.CreateLinkRequest(
            session_token=self.token, file_ids=entry_ids, album_id=album_id, options=pb.LinkOptions(**options)
        )
        return self.cluster.sharing.CreateLink(request, timeout=CALL_S).link

    def preview_sharing(self, *entry_ids: str, **options: Any) -> pb.PreviewSharingResponse:
        request = pb.PreviewSharingRequest(session_token=self.token, file_ids=entry_ids, **options)
        return self.cluster.sharing.PreviewSharing(request)

    def audience(self, *entry_ids: str, album_id: str = "") -> pb.GetAudienceResponse:
        request = pb.GetAudienceRequest(session_token=self.token, file_ids=entry_ids, album_id=album_id)
        return self.cluster.sharing.GetAudience(request)

    def preview_access(self, action: str, *entry_ids: str, to: str = "") -> pb.PreviewAccessChangeResponse:
        request = pb.PreviewAccessChangeRequest(
            session_token=self.token, action=action, file_ids=entry_ids, target_folder_id=to
        )
        return self.cluster.sharing.PreviewAccessChange(request)

    def album(self, name: str, *entry_ids: str) -> pb.AlbumInfo:
        request = pb.CreateAlbumRequest(session_token=self.token, name=name, file_ids=entry_ids)
        return self.cluster.sharing.CreateAlbum(request, timeout=CALL_S).album

    def change_album(self, album_id: str, **changes: Any) -> pb.AlbumInfo:
        request = pb.ChangeAlbumRequest(session_token=self.token, album_id=album_id, **changes)
        return self.cluster.sharing.ChangeAlbum(request, timeout=CALL_S).album

    def albums(self) -> list[pb.AlbumInfo]:
        request = pb.ListAlbumsRequest(session_token=self.token)
        return list(self.cluster.sharing.ListAlbums(request, timeout=CALL_S).albums)

    def change_link(self, link_id: str, **options: Any) -> pb.LinkInfo:
        request = pb.ChangeLinkRequest(session_token=self.token, link_id=link_id, options=pb.LinkOptions(**options))
        return self.cluster.sharing.ChangeLink(request, timeout=CALL_S).link

    def end_link(self, link_id: str) -> None:
        self.cluster.sharing.EndLink(pb.EndLinkRequest(session_token=self.token, link_id=link_id), timeout=CALL_S)

    def links(self) -> list[pb.LinkInfo]:
        return list(self.cluster.sharing.ListLinks(pb.ListLinksRequest(session_token=self.token), timeout=CALL_S).links)

    def shared_with_me(self) -> list[pb.SharedFileEntry]:
        request = pb.GetSharedFilesRequest(session_token=self.token)
        return list(self.cluster.files.GetSharedFiles(request, timeout=CALL_S).shared_files)

    def search(self, folder: str = "", **wanted: Any) -> list[str]:
        """Return the paths of all items that match the search, sorted."""
        request = pb.SearchFilesRequest(session_token=self.token, folder_id=folder, **wanted)
        paths = []
        while True:
            reply = self.cluster.files.SearchFiles(request, timeout=CALL_S)
            paths += [match.path for match in reply.found]
            if not reply.next_page_token:
                return sorted(paths)
            request.page_token = reply.next_page_token

    def history(self, folder: str = "") -> list[pb.HistoryEntry]:
        request = pb.ListHistoryRequest(session_token=self.token, page_size=1000, folder_id=folder)
        return list(self.cluster.history.ListHistory(request, timeout=CALL_S).entries)

    def storage(self) -> pb.StorageInfoResponse:
        return self.cluster.storage.GetStorageInfo(pb.StorageInfoRequest(session_token=self.token), timeout=CALL_S)


def upload_messages(
    token: str,
    name: str,
    data: bytes | Iterable[bytes],
    *,
    size: int | None = None,
    folder: str = "",
    request_id: str = "",
    mime_type: str = "application/octet-stream",
) -> Iterator[pb.UploadFileRequest]:
    """Yield the messages of an UploadFile call: the metadata, then the content.

    `size`: the declared size, which defaults to the actual size.
    """
    declared_size = len(data) if size is None and isinstance(data, bytes) else size or 0
    metadata = pb.FileMetadata(
        session_token=token,
        filename=name,
        file_size=declared_size,
        mime_type=mime_type,
        parent_folder_id=folder,
        request_id=request_id,
    )
    yield pb.UploadFileRequest(metadata=metadata)
    for piece in _split_into_pieces(data) if isinstance(data, bytes) else data:
        yield pb.UploadFileRequest(chunk_data=piece)


def small_file(name: str, data: bytes, *, size: int | None = None, folder: str = "", **fields: Any) -> pb.SmallFile:
    """Return a file for `GrpcUser.upload_small`. `size`: the declared size, which defaults to the actual size."""
    declared_size = len(data) if size is None else size
    metadata = pb.FileMetadata(filename=name, file_size=declared_size, parent_folder_id=folder, **fields)
    return pb.SmallFile(metadata=metadata, content=data)


@contextmanager
def rejected(status: str, code: str = "") -> Iterator[list[CloudError]]:
    """Expect a call to fail with this gRPC status and, if given, with this error code.

    After the block, the yielded list contains the error as a client sees it.
    """
    errors: list[CloudError] = []
    try:
        yield errors
    except grpc.RpcError as failure:
        call = cast("grpc.Call", failure)
        errors.append(rpc.error_of(call, "the gateway"))
        assert call.code().name == status, f"{call.code().name} instead of {status}: {call.details()}"
        assert not code or errors[0].code == code, f"{errors[0].code} instead of {code}: {call.details()}"
    else:
        raise AssertionError(f"the call succeeded; {status} was expected")


def _split_into_pieces(data: bytes) -> Iterator[bytes]:
    return (data[start : start + rpc.PIECE_BYTES] for start in range(0, len(data), rpc.PIECE_BYTES))
