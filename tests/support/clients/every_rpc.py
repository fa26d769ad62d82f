"""A table of every gRPC method, with the credentials it needs and a request that succeeds.

There are also helpers for calling methods with arbitrary bytes. A test fails if a method in the proto file is missing
from `RPCS`, so tests that cover all methods can't miss a new one.
"""

from __future__ import annotations

import secrets
import threading
import time
from dataclasses import dataclass, field
from datetime import UTC, datetime
from enum import Enum
from typing import TYPE_CHECKING, Any

import grpc

from cloudgrpc.common.chunks.base import compute_checksum
from cloudgrpc.common.network import rpc
from cloudgrpc.core.accounts import server_proof
from cloudgrpc.core.accounts.device_links import Challenge, DeviceLinks, DeviceRequest
from cloudgrpc.core.accounts.email_topics import SHARES
from cloudgrpc.core.accounts.oidc import OidcIdentity, OidcTicket
from cloudgrpc.core.accounts.teams import make_team_token
from cloudgrpc.core.payments import voucher_codes
from cloudgrpc.gateway.actions.accounts.notification_lists import NotificationLists
from cloudgrpc.pb import cloud_storage_pb2 as pb
from cloudgrpc.pb.cloud_storage_pb2_grpc import TeamServiceStub
from support.clients.authenticator import Authenticator
from support.clients.grpc_user import CALL_S, GrpcUser, upload_messages

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

    from google.protobuf.message import Message

    from support.clusters.cluster import LocalCluster

METHODS = {
    f"{service.name}/{method.name}": method
    for service in pb.DESCRIPTOR.services_by_name.values()
    for method in service.methods
}

# Who may call each RPC, and what effect it has. This is deliberately written independently of the options in the proto
# file, and the two must agree.
_RULES = {
    ("ANYBODY", "MANAGES"): "SetShareMails SendOTP VerifyOTP FinishOidc",
    ("ANYBODY", "READS"): "BeginPasskey BeginOidc GetTerms",
    ("PROOF", "MANAGES"): "Login Logout Join Rejoin",
    ("PROOF", "WRITES"): "Enroll",
    ("ANYBODY_OR_SESSION", "READS"): "GetStorageTiers",
    ("ANY_SESSION_OR_KEY", "READS"): "WhoAmI",
    ("ANY_SESSION", "READS"): "ListNotices ListSessions ExportAccount",
    ("ANY_SESSION", "MANAGES"): "ReadNotices SetNoticeChoices EndSession AcceptTerms",
    ("ANY_SESSION", "WRITES"): "ChangeName CloseAccount ReopenAccount",
    (
        "SESSION",
        "READS",
    ): """ListAccessKeys GetDeviceRequest ListHistory ListShares PreviewTeamMove GetInvitation ListAlbums
        ListOnThisDay GetOnThisDayChoices ListLargestFiles ListDuplicates ListHidden
        ListBlocked ListEndedShares OpenAlbum CheckPaymentStatus GetPaymentHistory PreviewVoucher ListPasskeys
        ListHousehold ReportTime PreviewSharing GetAudience PreviewAccessChange GetOidcLink
        PreviewFolderTransfer ListFolderOffers FindTransferredFolder ListDownloads""",
    ("SESSION", "MANAGES"): "DismissMassChange EndAccessKey MakePairingCode RemovePasskey RemoveOidcLink",
    ("SESSION_OR_KEY", "MANAGES"): "EndLink",
    ("SESSION", "WRITES"): """ChangeEmail AddAccessKey AllowDevice SetAutoFree ShareFile UnshareFile ShareWithList
        AnswerShares RemoveEndedShare SetOnThisDayChoices TrashDuplicate
        SetHidden SetScreenshotsHidden ImportPhotoMarks
        JoinFolder ChangeLink CreateAlbum ChangeAlbum DeleteAlbum CheckBackup RecordBackup InitiatePayment
        CancelPayment ClaimPayment IssueGiftVoucher RedeemVoucher AddPasskey AddOidcLink
        OfferFolder AnswerFolderOffer CreateTeam MoveFolderToTeam ResumeAccessKey""",
    ("SESSION_OR_KEY", "READS"): """DownloadFile DownloadFiles ListFiles GetFileMetadata ResolvePath SearchFiles
        GetSharedFiles ListPhotoMonths ListPhotos ListRecentFiles ListFavourites FindContents OpenShare ListTrash
        ListVersions PreviewRewind PreviewDeletion GetPhotoDetails ListLinks ListTeams
        GetUpload ListUploads GetStorageInfo GetStorageUsage ListDirectNodes GetDownloadTickets""",
    ("SESSION_OR_KEY", "WRITES"): """UploadFile UploadFiles CreateFolder DeleteFile DeleteFolder MoveFile RenameFile
        SetCaptions CopyFile SetAttributes SetFavourite RestoreFile RestoreSince EmptyTrash RestoreVersion DeleteVersion
        DeleteOlderVersions CopyContent BeginUpload PutChunks FinishUpload CancelUpload GetUploadTickets
        RecordReceipts Rewind SetPhotoDate CreateLink""",
    ("VIEW_ROLE", "READS"): """GetSystemStatus StreamSystemEvents ListAllUsers ListAllNodes GetUserDetails ListAllLinks
        ListReports GetSearchIndex
        ListUserKeys GetSite ListInvitations ListPayments GetPaymentTotals GetPaymentStats GetAllPayments ListVouchers
        GetShopReport ListAdminKeys ListMasterKeys ListCertificates CheckCluster ListNodeBackups ReconcileCluster
        ReviewRestoredAccess ListClaims GetPaymentPlaces ListTransactions GetForwarder
        GetRetention ListAllTeams GetTeam ListTeamDownloads""",
    ("OPERATE_ROLE", "WRITES"): "AddTeam",
    ("OWN_ROLE", "WRITES"): "MoveUserFiles",
    ("OPERATE_ROLE", "READS"): "ExportChunks",
    ("OPERATE_ROLE", "MANAGES"): """ReconcilePayment SetPaymentReference RefundPayment ClosePayment CreateVouchers
        ConfirmPayment RefusePayment AnnounceExport ImportTransactions KeepPayment DisconnectForwarder ConfirmBalance
        ExcludeTransaction RemoveSmsLayout ConfirmRetention MarkMoneyReturned
        RevokeVoucher SetQuota SetUserDisabled CreateUser RenameUser RemoveUser InviteUsers RevokeInvitation SetSite
        EndUserKey EndLinks DrainNode RemoveNode StartRepair StartScrub ReclaimSpace ConfirmClock BackupMetadata
        MoveDrive RestoreMetadata InviteNode RevokeNode RetryPreviews ChangeNode Announce HandleReport
        RestoreNewerState RecoverFiles StartSearchDownloads""",
    ("OWN_ROLE", "MANAGES"): """AddAdminKey RevokeAdminKey AddUserKey SetPaymentPlaces MakeSignInLink BeginImport
        SetForwarder CreateRecoveryCode ConfirmRecoveryCode OfferUserFolder SetTeamRole""",
    ("NODE", "MANAGES"): "RegisterNode Heartbeat RenewCertificate Tunnel",
    ("MACHINE", "READS"): "RetrieveChunk",
    ("GATEWAY", "READS"): "RetrieveChunks ListChunks GetDirectAccess GetUpkeepLimits ShareMemory",
    ("GATEWAY", "MANAGES"): "StoreChunk StoreChunks DeleteChunk DeleteChunks CopyChunk VerifyChunks",
}
_FULL_NAMES = {method.name: name for name, method in METHODS.items()}
RULES = {_FULL_NAMES[name]: rule for rule, listed in _RULES.items() for name in listed.split()}

# Rate limits have their own tests, and would only interfere with these.
UNLIMITED: dict[str, object] = {
    "limits_resend_s": 0.001,
    "limits_codes_per_hour": 1_000_000_000,
    "limits_peer_codes_per_hour": 1_000_000_000,
    "limits_tries_per_hour": 1_000_000_000,
    "limits_peer_tries_per_hour": 1_000_000_000,
    "limits_calls_per_second": 1_000_000,
    "limits_peer_calls_per_second": 1_000_000,
    "limits_admin_tries_per_hour": 1_000_000_000,
    # Links can't be created without the web app's URL. With a public one, users couldn't pay in the sandbox.
    "web_public_url": "http://localhost",
}

UNKNOWN_ID = "00000000000000000000000000000000"  # an ID that does not exist
CONTENT = b"what is in it"
# How long to keep the request stream open when cancelling a call, so that the cancellation arrives before the stream
# ends.
LINGER_S = 0.05


class RequiredCredentials(Enum):
    """The credentials that a method requires."""

    NOTHING = "nothing"
    PROOF = "a verified address"
    SESSION = "a session"
    ADMIN_KEY = "the admin key"
    MAIL_TOKEN = "the token of a mail"
    JOIN_CODE = "a join code"
    SECRET_OF_GATEWAY = "the cluster's secret, at a gateway"
    SECRET_OF_NODE = "the cluster's secret, at a node"


@dataclass
class SeededUser:
    """A user who owns one item of each kind.

    All names begin with `name`, so that tests can find them in replies and in the database.
    """

    user: GrpcUser
    name: str
    file_id: str = ""
    inner_id: str = ""  # a file in the folder `folder_id`
    folder_id: str = ""
    trashed_id: str = ""
    root_id: str = ""
    version_id: str = ""
    chunk_id: str = ""
    chunk_checksum: str = ""
    upload_id: str = ""  # an upload of one chunk, which was not sent
    whole_upload_id: str = ""  # an upload of an empty file, which can be finished
    share_token: str = ""  # shares `folder_id` with an address that has no account
    given_token: str = ""  # shares another user's folder with this user
    given_id: str = ""
    invitation: str = ""  # the URL of a link that lets anyone join another user's folder
    offered_id: str = ""  # a folder that `editor_email` can edit, and has been offered
    editor_email: str = ""
    offer_id: str = ""
    team: str = ""  # the short name of a team that the user manages
    movable_id: str = ""  # an empty folder that can be moved to that team
    link_id: str = ""  # a public link to `folder_id`
    album_id: str = ""  # an album that contains `file_id`
    access_key_id: str = ""
    session_id: str = ""  # a different session from the one that `user` uses
    payment_id: str = ""  # an open payment
    key_name: str = ""  # name of an admin key
    request_id: str = ""
    proof: str = ""  # a verification token for the email address
    more_tokens: list[str] = field(default_factory=list)

    @property
    def cluster(self) -> LocalCluster:
        return self.user.cluster

    @property
    def token(self) -> str:
        return self.user.token

    @property
    def email(self) -> str:
        return self.user.email

    @property
    def ids(self) -> dict[str, str]:
        """All IDs that only this user may know, keyed by a description."""
        return {
            "a file": self.file_id,
            "a file in a folder": self.inner_id,
            "a folder": self.folder_id,
            "a trashed file": self.trashed_id,
            "the root folder": self.root_id,
            "a version": self.version_id,
            "a chunk": self.chunk_id,
            "an upload": self.upload_id,
            "a whole upload": self.whole_upload_id,
            "a share": self.share_token,
            "a share with them": self.given_token,
            "what is shared with them": self.given_id,
            "a link": self.link_id,
            "a folder offer": self.offer_id,
            "an album": self.album_id,
            "an access key": self.access_key_id,
            "a session": self.session_id,
            "a payment": self.payment_id,
            "the account": self.user.user_id,
        }

    @property
    def words(self) -> list[str]:
        """Everything that no other user may see: IDs, tokens and the prefix of all names."""
        return [*self.ids.values(), self.request_id, self.token, *self.more_tokens, self.proof, self.name]


def create_person(cluster: LocalCluster, name: str, sharer: GrpcUser) -> SeededUser:
    """Create a user who owns one item of each kind. `sharer`: the user who shares a folder with them."""
    user = cluster.enroll(f"{name}@example.org", f"{name} Person")
    person = SeededUser(user, name, request_id=f"{name}-request")
    person.given_id = sharer.mkdir(f"{name}-given")
    person.given_token = sharer.share(person.given_id, user.email)
    person.invitation = sharer.link(sharer.mkdir(secrets.token_hex(8)), access="join_read").url
    person.editor_email = sharer.email
    person.offered_id = user.mkdir(secrets.token_hex(8))
    user.share(person.offered_id, sharer.email, "write")
    person.offer_id = user.offer_folder(person.offered_id, sharer.email).offer_id
    person.folder_id = user.mkdir(f"{name}-folder")
    person.inner_id = user.upload(f"{name}-inner", CONTENT, folder=person.folder_id).file_id
    person.share_token = user.share(person.folder_id, f"friend-of-{name}@example.org")
    person.file_id = user.upload(f"{name}-file", CONTENT, request_id=person.request_id).file_id
    user.upload(f"{name}-file", CONTENT)  # creates the second version
    person.upload_id = user.begin(f"{name}-upload", len(CONTENT))
    person.whole_upload_id = user.begin(f"{name}-whole", 0)
    person.trashed_id = user.upload(f"{name}-trashed", CONTENT).file_id
    user.delete(person.trashed_id)
    add_session(person)
    person.root_id = str(cluster.rows(f"SELECT root_id FROM account WHERE account_id = '{user.user_id}'")[0][0])
    person.version_id = str(cluster.rows(f"SELECT version_id FROM entry WHERE entry_id = '{person.file_id}'")[0][0])
    cluster.change(  # mark the file as a photo that no decoder will process during the test
        "INSERT INTO media (version_id, account_id, kind, taken_at, changed_at, state, needs) SELECT version_id,"
        " account_id, 'picture', 0, modified_at, 'unsupported', 'nothing'"
        f" FROM entry WHERE entry_id = '{person.file_id}'"
    )
    person.chunk_id = cluster.chunks_of(person.file_id)[0]
    query = f"SELECT checksum FROM chunk WHERE chunk_id = '{person.chunk_id}'"
    person.chunk_checksum = str(cluster.rows(query)[0][0])
    person.proof = cluster.verify_email(user.email)
    add_vouchers(person)
    add_open_payment(person)
    add_admin_key(person)
    person.link_id = user.link(person.folder_id, label=f"{name}-link").link_id
    person.album_id = user.album(f"{name}-album", person.file_id).album_id
    person.access_key_id = user.add_key(f"{name}-key").info.key_id
    create_team = TeamServiceStub(cluster.channel).CreateTeam
    person.team = create_team(pb.CreateTeamRequest(session_token=user.token, name=secrets.token_hex(8))).team.team
    person.movable_id = user.mkdir(secrets.token_hex(8))
    return person


def add_vouchers(person: SeededUser) -> None:
    """Create two vouchers worth one byte each, and redeem the one whose code is the person's name."""
    for code in (person.name, f"{person.name}-unused"):
        digest = voucher_codes.hash_code(code)
        person.cluster.change(
            "INSERT INTO voucher (digest, tier_id, tier_name, storage_bytes, days, price_xaf, amount_xaf, note,"
            f" created_at, payment_id, is_revoked) VALUES ('{digest}', 'gift', 'Gift', 1, 0, 1, 0, '', 1, '', FALSE)"
        )
    person.cluster.payments.RedeemVoucher(pb.RedeemVoucherRequest(session_token=person.token, code=person.name))


def add_open_payment(person: SeededUser) -> None:
    """Create an open payment that an admin can close, and store its ID in `payment_id`."""
    person.payment_id = secrets.token_hex(16)
    values = {
        "payment_id": person.payment_id,
        "account_id": person.user.user_id,
        "email": person.email,
        "tier_id": f"tier-{person.payment_id}",
        "tier_name": f"{person.name}-tier",
        "mode": "sandbox",
        "provider": "mtn_momo",
        "phone": "23767*****12",
        "state": "processing",
        "reference": f"{person.name}-{person.payment_id}",
        "attention": f"{person.name}-attention",
    }
    literals = ", ".join(f"'{value}'" for value in values.values())
    person.cluster.change(
        f"INSERT INTO payment ({', '.join(values)}, storage_bytes, price_xaf, amount_xaf, created_at)"
        f" VALUES ({literals}, 1, 500, 10, 1)"
    )


def add_admin_key(person: SeededUser) -> None:
    """Create an admin key, and store its name in `key_name`. The key itself is unknown."""
    person.key_name = f"{person.name}-{secrets.token_hex(8)}"
    person.cluster.change(
        "INSERT INTO admin_key (name, role, digest, created_at, created_by)"
        f" VALUES ('{person.key_name}', 'operate', '{secrets.token_hex(32)}', 1, 'a test')"
    )


def add_session(person: SeededUser) -> None:
    """Create another session, and store its ID in `session_id`."""
    person.more_tokens.append(person.cluster.login(person.email).token)
    newest = f"account_id = '{person.user.user_id}' ORDER BY created_at DESC LIMIT 1"
    person.session_id = str(person.cluster.rows(f"SELECT session_id FROM session WHERE {newest}")[0][0])


@dataclass(frozen=True)
class RpcCase:
    """A gRPC method.

    `ask` returns the request messages for a successful call.

    `to_others`: the status when another user sends the same messages with their own session. It's "OK" if the request
    doesn't refer to a specific item, because the response is then about the caller.
    """

    needs: RequiredCredentials
    ask: Callable[[SeededUser], list[Message]]
    to_others: str = "OK"


def _now_iso() -> str:
    return datetime.now(UTC).isoformat()


def _session(make: Callable[[SeededUser], Message], to_others: str = "OK") -> RpcCase:
    return RpcCase(RequiredCredentials.SESSION, lambda person: [make(person)], to_others)


def _owner_rpc(make: Callable[[SeededUser], Message]) -> RpcCase:
    """Return an entry for a method that accesses one of the user's items. Other users get NOT_FOUND."""
    return _session(make, "NOT_FOUND")


def _export_proof(person: SeededUser) -> str:
    return server_proof.for_export((person.cluster.data / "secrets/digest.key").read_text().strip())


def _admin_rpc(make: Callable[[SeededUser], Any]) -> RpcCase:
    """Return an entry for a method that needs the admin key. The key is added to the request."""

    def build_messages(person: SeededUser) -> list[Message]:
        request = make(person)
        request.admin_key = admin_key(person.cluster)
        return [request]

    return RpcCase(RequiredCredentials.ADMIN_KEY, build_messages)


def _gateway_rpc(make: Callable[[SeededUser], Message]) -> RpcCase:
    return RpcCase(RequiredCredentials.SECRET_OF_GATEWAY, lambda person: [make(person)])


def _node_rpc(make: Callable[[SeededUser], Message]) -> RpcCase:
    return RpcCase(RequiredCredentials.SECRET_OF_NODE, lambda person: [make(person)])


def _email_token(person: SeededUser) -> str:
    key = (person.cluster.data / "secrets" / "digest.key").read_text().strip()
    return NotificationLists(None, None, key, "").make_unsubscribe_token(person.email, SHARES)


def _device_links(person: SeededUser) -> DeviceLinks:
    return DeviceLinks((person.cluster.data / "secrets" / "digest.key").read_text().strip())


def _new_passkey(person: SeededUser) -> Message:
    challenge = _device_links(person).token(Challenge(person.user.user_id, "", time.time_ns() // 1000))
    passkey = Authenticator(person.name, str(UNLIMITED["web_public_url"])).create_credential(challenge.encode())
    return pb.AddPasskeyRequest(session_token=person.token, passkey=passkey)


def _new_oidc_link(person: SeededUser) -> Message:
    # The issuer is "" because these clusters have no provider.
    identity = OidcIdentity("", person.user.user_id, person.email, is_email_verified=True)
    ticket = OidcTicket(identity, person.user.user_id, secrets.token_hex(16), time.time_ns() // 1000, is_fresh=True)
    return pb.AddOidcLinkRequest(session_token=person.token, oidc_token=_device_links(person).token(ticket))


def _device_link(person: SeededUser) -> dict[str, str]:
    request = DeviceRequest(secrets.token_hex(32), "a laptop", "", time.time_ns() // 1000)
    return {"session_token": person.token, "token": _device_links(person).token(request)}


RPCS: dict[str, RpcCase] = {
    "AuthService/SendOTP": RpcCase(RequiredCredentials.NOTHING, lambda person: [pb.SendOTPRequest(email=person.email)]),
    "AuthService/VerifyOTP": RpcCase(
        RequiredCredentials.NOTHING, lambda p: [pb.VerifyOTPRequest(email=p.email, otp="000000")]
    ),
    "AuthService/Enroll": RpcCase(
        RequiredCredentials.PROOF,
        lambda p: [pb.EnrollRequest(email=p.email, full_name=f"{p.name} Person", verification_token=p.proof)],
    ),
    "AuthService/Login": RpcCase(
        RequiredCredentials.PROOF, lambda p: [pb.LoginRequest(email=p.email, verification_token=p.proof)]
    ),
    "AuthService/BeginPasskey": RpcCase(RequiredCredentials.NOTHING, lambda _: [pb.BeginPasskeyRequest()]),
    "AuthService/GetTerms": RpcCase(RequiredCredentials.NOTHING, lambda _: [pb.GetTermsRequest()]),
    "AuthService/AcceptTerms": _session(lambda p: pb.AcceptTermsRequest(session_token=p.token)),
    "AuthService/ListPasskeys": _session(lambda p: pb.ListPasskeysRequest(session_token=p.token)),
    "AuthService/AddPasskey": _session(_new_passkey, "FAILED_PRECONDITION"),
    "AuthService/RemovePasskey": _session(
        lambda p: pb.RemovePasskeyRequest(session_token=p.token, passkey_id=UNKNOWN_ID)
    ),
    "AuthService/BeginOidc": RpcCase(RequiredCredentials.NOTHING, lambda _: [pb.BeginOidcRequest()]),
    "AuthService/FinishOidc": RpcCase(
        RequiredCredentials.NOTHING, lambda _: [pb.FinishOidcRequest(query="error=access_denied")]
    ),
    "AuthService/GetOidcLink": _session(lambda p: pb.GetOidcLinkRequest(session_token=p.token)),
    "AuthService/AddOidcLink": _session(_new_oidc_link, "FAILED_PRECONDITION"),
    "AuthService/RemoveOidcLink": _session(lambda p: pb.RemoveOidcLinkRequest(session_token=p.token)),
    "AuthService/Logout": _session(lambda p: pb.LogoutRequest(session_token=p.token)),
    "AuthService/WhoAmI": _session(lambda p: pb.WhoAmIRequest(session_token=p.token)),
    "AuthService/ListSessions": _session(lambda p: pb.ListSessionsRequest(session_token=p.token)),
    "AuthService/MakePairingCode": _session(lambda p: pb.MakePairingCodeRequest(session_token=p.token)),
    "AuthService/EndSession": _owner_rpc(
        lambda p: pb.EndSessionRequest(session_token=p.token, session_id=p.session_id)
    ),
    "AuthService/ListHousehold": _session(lambda p: pb.ListHouseholdRequest(session_token=p.token)),
    "AuthService/ReportTime": _session(
        lambda p: pb.ReportTimeRequest(session_token=p.token, time=datetime.now(UTC).isoformat())
    ),
    "AuthService/ChangeName": _session(lambda p: pb.ChangeNameRequest(session_token=p.token, full_name="Another Name")),
    "AuthService/ChangeEmail": _session(
        # Use the account's current email address, because other tests depend on it.
        lambda p: pb.ChangeEmailRequest(
            session_token=p.token, verification_token=p.proof, new_email=p.email, new_verification_token=p.proof
        ),
        "UNAUTHENTICATED",
    ),
    "AuthService/ExportAccount": _session(lambda p: pb.ExportAccountRequest(session_token=p.token)),
    "AuthService/CloseAccount": _session(
        lambda p: pb.CloseAccountRequest(session_token=p.token, verification_token=p.proof), "UNAUTHENTICATED"
    ),
    "AuthService/ReopenAccount": _session(lambda p: pb.ReopenAccountRequest(session_token=p.token)),
    "AuthService/AddAccessKey": _session(
        lambda p: pb.AddAccessKeyRequest(session_token=p.token, options={"name": secrets.token_hex(8)})
    ),
    "AuthService/ListAccessKeys": _session(lambda p: pb.ListAccessKeysRequest(session_token=p.token)),
    "AuthService/ResumeAccessKey": _owner_rpc(
        lambda p: pb.ResumeAccessKeyRequest(session_token=p.token, key_id=p.access_key_id)
    ),
    "AuthService/EndAccessKey": _owner_rpc(
        lambda p: pb.EndAccessKeyRequest(session_token=p.token, key_id=p.access_key_id)
    ),
    "AuthService/GetDeviceRequest": _session(lambda p: pb.GetDeviceRequestRequest(**_device_link(p))),
    "AuthService/AllowDevice": _session(lambda p: pb.AllowDeviceRequest(**_device_link(p))),
    "FileService/UploadFile": RpcCase(
        RequiredCredentials.SESSION,
        lambda p: list(upload_messages(p.token, "new", CONTENT, folder=p.folder_id, request_id="new")),
        "NOT_FOUND",
    ),
    "FileService/UploadFiles": _session(
        lambda p: pb.UploadFilesRequest(
            session_token=p.token,
            files=[
                pb.SmallFile(
                    metadata=pb.FileMetadata(filename="small", file_size=len(CONTENT), parent_folder_id=p.folder_id),
                    content=CONTENT,
                )
            ],
        )
    ),
    "FileService/DownloadFile": _owner_rpc(lambda p: pb.DownloadFileRequest(session_token=p.token, file_id=p.file_id)),
    "FileService/DownloadFiles": _owner_rpc(
        lambda p: pb.DownloadFilesRequest(session_token=p.token, file_ids=[p.file_id])
    ),
    "FileService/ListFiles": _owner_rpc(
        lambda p: pb.ListFilesRequest(session_token=p.token, folder_id=p.folder_id, page_size=1)
    ),
    "FileService/DeleteFile": _owner_rpc(
        lambda p: pb.DeleteFileRequest(session_token=p.token, file_id=p.file_id, permanent=True)
    ),
    "FileService/GetFileMetadata": _owner_rpc(
        lambda p: pb.FileMetadataRequest(session_token=p.token, file_id=p.file_id)
    ),
    "FileService/CreateFolder": _owner_rpc(
        lambda p: pb.CreateFolderRequest(session_token=p.token, folder_name="made", parent_folder_id=p.folder_id)
    ),
    "FileService/ShareFile": _owner_rpc(
        lambda p: pb.ShareFileRequest(
            session_token=p.token, file_id=p.file_id, share_with_email="x@example.org", permission="read"
        )
    ),
    "FileService/GetSharedFiles": _session(lambda p: pb.GetSharedFilesRequest(session_token=p.token)),
    "FileService/ResolvePath": _owner_rpc(
        lambda p: pb.ResolvePathRequest(session_token=p.token, path=f"/{p.name}-folder/{p.name}-inner")
    ),
    "FileService/MoveFile": _owner_rpc(
        lambda p: pb.MoveFileRequest(session_token=p.token, file_id=p.file_id, target_folder_id=p.folder_id)
    ),
    "FileService/RenameFile": _owner_rpc(
        lambda p: pb.RenameFileRequest(session_token=p.token, file_id=p.file_id, new_name="renamed", expected_version=2)
    ),
    "FileService/SetAttributes": _owner_rpc(
        lambda p: pb.SetAttributesRequest(
            session_token=p.token, file_id=p.file_id, attributes=pb.FileAttributes(modified_ns=1, mode=0o600)
        )
    ),
    "FileService/CopyFile": _owner_rpc(
        lambda p: pb.CopyFileRequest(session_token=p.token, file_id=p.folder_id, new_name="copy")
    ),
    "FileService/DeleteFolder": _owner_rpc(
        lambda p: pb.DeleteFolderRequest(session_token=p.token, folder_id=p.folder_id, recursive=True)
    ),
    "FileService/SearchFiles": _owner_rpc(
        lambda p: pb.SearchFilesRequest(session_token=p.token, folder_id=p.folder_id, name="*inner")
    ),
    "FileService/ListPhotoMonths": _owner_rpc(
        lambda p: pb.ListPhotoMonthsRequest(session_token=p.token, folder_id=p.folder_id)
    ),
    "FileService/ListPhotos": _owner_rpc(lambda p: pb.ListPhotosRequest(session_token=p.token, folder_id=p.folder_id)),
    "FileService/GetPhotoDetails": _owner_rpc(
        lambda p: pb.GetPhotoDetailsRequest(session_token=p.token, file_id=p.file_id)
    ),
    "FileService/SetCaptions": _session(
        lambda p: pb.SetCaptionsRequest(session_token=p.token, captions=[pb.PhotoCaption(file_id="0" * 32, text="a")])
    ),
    "FileService/ListOnThisDay": _session(lambda p: pb.ListOnThisDayRequest(session_token=p.token, today="2026-01-01")),
    "FileService/GetOnThisDayChoices": _session(lambda p: pb.GetOnThisDayChoicesRequest(session_token=p.token)),
    "FileService/SetOnThisDayChoices": _session(
        lambda p: pb.SetOnThisDayChoicesRequest(session_token=p.token, hide_day="2019-02-14")
    ),
    "FileService/SetHidden": _owner_rpc(
        lambda p: pb.SetHiddenRequest(session_token=p.token, file_ids=[p.file_id], is_hidden=True)
    ),
    "FileService/SetScreenshotsHidden": _session(
        lambda p: pb.SetScreenshotsHiddenRequest(session_token=p.token, is_hidden=True)
    ),
    "FileService/ListHidden": _session(lambda p: pb.ListHiddenRequest(session_token=p.token)),
    "FileService/ImportPhotoMarks": _session(
        lambda p: pb.ImportPhotoMarksRequest(
            session_token=p.token, photos=[pb.PhotoMarks(file_id=p.file_id, is_favourite=True)]
        )
    ),
    "FileService/ListRecentFiles": _session(lambda p: pb.ListRecentFilesRequest(session_token=p.token)),
    "FileService/ListFavourites": _session(lambda p: pb.ListFavouritesRequest(session_token=p.token)),
    "FileService/SetPhotoDate": _owner_rpc(
        lambda p: pb.SetPhotoDateRequest(session_token=p.token, file_id=p.file_id, taken_at="2019-02-14T12:00:00Z")
    ),
    "FileService/SetFavourite": _owner_rpc(
        lambda p: pb.SetFavouriteRequest(session_token=p.token, file_id=p.file_id, is_favourite=True)
    ),
    "HistoryService/ListNotices": _session(lambda p: pb.ListNoticesRequest(session_token=p.token)),
    "HistoryService/ReadNotices": _session(lambda p: pb.ReadNoticesRequest(session_token=p.token, numbers=[1])),
    "HistoryService/SetNoticeChoices": _session(
        lambda p: pb.SetNoticeChoicesRequest(session_token=p.token, wants_sms=False)
    ),
    "HistoryService/SetShareMails": RpcCase(
        RequiredCredentials.MAIL_TOKEN, lambda p: [pb.SetShareMailsRequest(mail_token=_email_token(p), enabled=True)]
    ),
    "HistoryService/ListTrash": _session(lambda p: pb.ListTrashRequest(session_token=p.token)),
    "HistoryService/RestoreFile": _owner_rpc(
        lambda p: pb.RestoreFileRequest(session_token=p.token, file_id=p.trashed_id)
    ),
    "HistoryService/RestoreSince": _session(
        lambda p: pb.RestoreSinceRequest(session_token=p.token, since="2020-01-01T00:00:00Z")
    ),
    "HistoryService/PreviewRewind": _session(
        lambda p: pb.PreviewRewindRequest(session_token=p.token, moment=_now_iso())
    ),
    "HistoryService/Rewind": _session(lambda p: pb.RewindRequest(session_token=p.token, moment=_now_iso())),
    "HistoryService/DismissMassChange": _session(lambda p: pb.DismissMassChangeRequest(session_token=p.token)),
    "HistoryService/PreviewDeletion": _owner_rpc(
        lambda p: pb.PreviewDeletionRequest(session_token=p.token, older_versions_of=p.file_id)
    ),
    "HistoryService/EmptyTrash": _session(lambda p: pb.EmptyTrashRequest(session_token=p.token)),
    "HistoryService/ListVersions": _owner_rpc(
        lambda p: pb.ListVersionsRequest(session_token=p.token, file_id=p.file_id)
    ),
    "HistoryService/RestoreVersion": _owner_rpc(
        lambda p: pb.RestoreVersionRequest(session_token=p.token, file_id=p.file_id, version=1, reveal=True)
    ),
    "HistoryService/DeleteVersion": _owner_rpc(
        lambda p: pb.DeleteVersionRequest(session_token=p.token, file_id=p.file_id, version=1)
    ),
    "HistoryService/DeleteOlderVersions": _owner_rpc(
        lambda p: pb.DeleteOlderVersionsRequest(session_token=p.token, file_id=p.file_id)
    ),
    "HistoryService/ListHistory": _session(lambda p: pb.ListHistoryRequest(session_token=p.token)),
    "SharingService/ListShares": _owner_rpc(lambda p: pb.ListSharesRequest(session_token=p.token, file_id=p.folder_id)),
    "SharingService/ShareWithList": _owner_rpc(
        lambda p: pb.ShareWithListRequest(session_token=p.token, file_id=p.folder_id, addresses="y@example.org")
    ),
    "SharingService/GetInvitation": _session(
        lambda p: pb.GetInvitationRequest(session_token=p.token, link=p.invitation)
    ),
    "SharingService/JoinFolder": _session(lambda p: pb.JoinFolderRequest(session_token=p.token, link=p.invitation)),
    "SharingService/UnshareFile": _owner_rpc(
        lambda p: pb.UnshareFileRequest(session_token=p.token, share_token=p.share_token)
    ),
    "SharingService/AnswerShares": _session(
        lambda p: pb.AnswerSharesRequest(session_token=p.token, owner_email="y@example.org", answer="block")
    ),
    "SharingService/ListBlocked": _session(lambda p: pb.ListBlockedRequest(session_token=p.token)),
    "SharingService/ListEndedShares": _session(lambda p: pb.ListEndedSharesRequest(session_token=p.token)),
    "SharingService/RemoveEndedShare": _session(
        lambda p: pb.RemoveEndedShareRequest(session_token=p.token, owner_email="y@example.org", share_name="a")
    ),
    "SharingService/OpenShare": _owner_rpc(
        lambda p: pb.OpenShareRequest(session_token=p.token, share_token=p.given_token)
    ),
    "SharingService/PreviewFolderTransfer": _owner_rpc(
        lambda p: pb.PreviewFolderTransferRequest(
            session_token=p.token, folder_id=p.offered_id, recipient_email=p.editor_email
        )
    ),
    "TeamService/CreateTeam": _session(lambda p: pb.CreateTeamRequest(session_token=p.token, name="Sales")),
    "TeamService/ListTeams": _session(lambda p: pb.ListTeamsRequest(session_token=p.token)),
    "TeamService/ListDownloads": _session(
        lambda p: pb.ListDownloadsRequest(session_token=make_team_token(p.team, p.token)), "PERMISSION_DENIED"
    ),
    "TeamService/PreviewTeamMove": _session(
        lambda p: pb.PreviewTeamMoveRequest(session_token=p.token, team=p.team, folder_id=p.movable_id),
        "PERMISSION_DENIED",
    ),
    "TeamService/MoveFolderToTeam": _session(
        lambda p: pb.MoveFolderToTeamRequest(session_token=p.token, team=p.team, folder_id=p.movable_id),
        "PERMISSION_DENIED",
    ),
    "SharingService/OfferFolder": _owner_rpc(
        lambda p: pb.OfferFolderRequest(session_token=p.token, folder_id=p.offered_id, recipient_email=p.editor_email)
    ),
    "SharingService/ListFolderOffers": _session(
        lambda p: pb.ListFolderOffersRequest(session_token=p.token, with_dependent_folders=True)
    ),
    "SharingService/FindTransferredFolder": _session(
        lambda p: pb.FindTransferredFolderRequest(session_token=p.token, path="/Clients")
    ),
    "SharingService/AnswerFolderOffer": _owner_rpc(
        lambda p: pb.AnswerFolderOfferRequest(session_token=p.token, offer_id=p.offer_id, answer="withdraw")
    ),
    "SharingService/CreateLink": _owner_rpc(lambda p: pb.CreateLinkRequest(session_token=p.token, file_id=p.folder_id)),
    "SharingService/ListLinks": _owner_rpc(lambda p: pb.ListLinksRequest(session_token=p.token, file_id=p.folder_id)),
    "SharingService/PreviewSharing": _owner_rpc(
        lambda p: pb.PreviewSharingRequest(session_token=p.token, file_ids=[p.folder_id], with_withheld=True)
    ),
    "SharingService/GetAudience": _owner_rpc(
        lambda p: pb.GetAudienceRequest(session_token=p.token, file_ids=[p.folder_id])
    ),
    "SharingService/PreviewAccessChange": _owner_rpc(
        lambda p: pb.PreviewAccessChangeRequest(session_token=p.token, action="move", file_ids=[p.folder_id])
    ),
    "SharingService/ChangeLink": _owner_rpc(
        lambda p: pb.ChangeLinkRequest(session_token=p.token, link_id=p.link_id, options=pb.LinkOptions(access="drop"))
    ),
    "SharingService/EndLink": _owner_rpc(lambda p: pb.EndLinkRequest(session_token=p.token, link_id=p.link_id)),
    "SharingService/CreateAlbum": _owner_rpc(
        lambda p: pb.CreateAlbumRequest(session_token=p.token, name="another", file_ids=[p.file_id])
    ),
    "SharingService/ListAlbums": _session(lambda p: pb.ListAlbumsRequest(session_token=p.token)),
    "SharingService/OpenAlbum": _owner_rpc(lambda p: pb.OpenAlbumRequest(session_token=p.token, album_id=p.album_id)),
    "SharingService/ChangeAlbum": _owner_rpc(
        lambda p: pb.ChangeAlbumRequest(session_token=p.token, album_id=p.album_id, name="renamed")
    ),
    "SharingService/DeleteAlbum": _owner_rpc(
        lambda p: pb.DeleteAlbumRequest(session_token=p.token, album_id=p.album_id)
    ),
    "UploadService/BeginUpload": _owner_rpc(
        lambda p: pb.BeginUploadRequest(
            metadata=pb.FileMetadata(session_token=p.token, filename="begun", parent_folder_id=p.folder_id)
        )
    ),
    "UploadService/PutChunks": RpcCase(
        RequiredCredentials.SESSION,
        lambda p: [
            pb.PutChunksRequest(header=pb.PutChunksHeader(session_token=p.token, upload_id=p.upload_id, count=1)),
            pb.PutChunksRequest(chunk_data=CONTENT),
        ],
        "NOT_FOUND",
    ),
    "UploadService/GetUpload": _owner_rpc(lambda p: pb.GetUploadRequest(session_token=p.token, upload_id=p.upload_id)),
    "UploadService/FindContents": _session(
        lambda p: pb.FindContentsRequest(session_token=p.token, contents=[pb.LocalContent(size=1)])
    ),
    "UploadService/CopyContent": _session(
        lambda p: pb.CopyContentRequest(
            session_token=p.token, metadata=pb.FileMetadata(filename="known", file_size=1), checksum=f"blake3:{0:064}"
        )
    ),
    "UploadService/CheckBackup": _session(
        lambda p: pb.CheckBackupRequest(session_token=p.token, files=[pb.DeviceFile(mark="mark", size=1)])
    ),
    "UploadService/RecordBackup": _session(lambda p: pb.RecordBackupRequest(session_token=p.token)),
    "UploadService/ListUploads": _session(lambda p: pb.ListUploadsRequest(session_token=p.token)),
    "DirectService/ListDirectNodes": _session(lambda p: pb.ListDirectNodesRequest(session_token=p.token)),
    "DirectService/GetDownloadTickets": _owner_rpc(
        lambda p: pb.GetDownloadTicketsRequest(session_token=p.token, file_id=p.file_id, length=1)
    ),
    "DirectService/GetUploadTickets": _owner_rpc(
        lambda p: pb.GetUploadTicketsRequest(session_token=p.token, upload_id=p.upload_id, count=1)
    ),
    "DirectService/RecordReceipts": _owner_rpc(
        lambda p: pb.RecordReceiptsRequest(session_token=p.token, upload_id=p.upload_id)
    ),
    "UploadService/FinishUpload": _owner_rpc(
        lambda p: pb.FinishUploadRequest(session_token=p.token, upload_id=p.whole_upload_id)
    ),
    "UploadService/CancelUpload": _owner_rpc(
        lambda p: pb.CancelUploadRequest(session_token=p.token, upload_id=p.upload_id)
    ),
    "StorageService/GetStorageInfo": _session(lambda p: pb.StorageInfoRequest(session_token=p.token)),
    "StorageService/SetAutoFree": _session(lambda p: pb.SetAutoFreeRequest(session_token=p.token, enabled=True)),
    "StorageService/ListLargestFiles": _session(lambda p: pb.ListLargestFilesRequest(session_token=p.token)),
    "StorageService/ListDuplicates": _session(lambda p: pb.ListDuplicatesRequest(session_token=p.token)),
    "StorageService/TrashDuplicate": _owner_rpc(
        lambda p: pb.TrashDuplicateRequest(session_token=p.token, file_id=p.file_id, kept_file_id=p.inner_id)
    ),
    "StorageService/GetStorageUsage": _session(lambda p: pb.StorageUsageRequest(session_token=p.token)),
    "PaymentService/GetStorageTiers": RpcCase(RequiredCredentials.NOTHING, lambda p: [pb.GetStorageTiersRequest()]),
    "PaymentService/InitiatePayment": _session(
        lambda p: pb.InitiatePaymentRequest(
            session_token=p.token, tier_id="basic", provider="mtn_momo", phone_number="237670000012", request_id="buy"
        ),
        "UNAVAILABLE",  # for every caller, because these clusters have no Campay account
    ),
    "PaymentService/CheckPaymentStatus": _owner_rpc(
        lambda p: pb.CheckPaymentStatusRequest(session_token=p.token, payment_id=p.payment_id)
    ),
    "PaymentService/GetPaymentHistory": _session(lambda p: pb.GetPaymentHistoryRequest(session_token=p.token, limit=9)),
    "PaymentService/ClaimPayment": _owner_rpc(
        lambda p: pb.ClaimPaymentRequest(session_token=p.token, payment_id=p.payment_id, text="SGH7K2LM9P")
    ),
    "PaymentService/IssueGiftVoucher": _owner_rpc(
        lambda p: pb.IssueGiftVoucherRequest(session_token=p.token, payment_id=p.payment_id)
    ),
    "PaymentService/CancelPayment": _owner_rpc(
        lambda p: pb.CancelPaymentRequest(session_token=p.token, payment_id=p.payment_id)
    ),
    "PaymentService/PreviewVoucher": _session(
        lambda p: pb.PreviewVoucherRequest(session_token=p.token, code=p.name), "FAILED_PRECONDITION"
    ),
    "PaymentService/RedeemVoucher": _session(
        lambda p: pb.RedeemVoucherRequest(session_token=p.token, code=p.name), "FAILED_PRECONDITION"
    ),
    "JoinService/Join": RpcCase(
        RequiredCredentials.JOIN_CODE,
        lambda p: [pb.JoinRequest(secret=p.name, node_id="node9", csr=b"no request for a certificate")],
    ),
    "JoinService/Rejoin": RpcCase(
        RequiredCredentials.JOIN_CODE, lambda _: [pb.RejoinRequest(certificate=b"no certificate")]
    ),
    "NodeService/RenewCertificate": _gateway_rpc(
        lambda p: pb.RenewCertificateRequest(node_id="node1", csr=b"no request for a certificate")
    ),
    "NodeService/RegisterNode": _gateway_rpc(
        lambda p: pb.RegisterNodeRequest(
            node_id="stranger", host="127.0.0.1", port=1, storage_capacity=1, cpu_cores=1, instance_id=UNKNOWN_ID
        )
    ),
    "NodeService/Heartbeat": _gateway_rpc(
        lambda p: pb.HeartbeatRequest(node_id="node1", storage_used=1, instance_id=_instance_id(p.cluster))
    ),
    "NodeService/Tunnel": _gateway_rpc(lambda p: pb.TunnelRequest(instance_id=UNKNOWN_ID)),
    "NodeService/StoreChunk": _node_rpc(lambda p: _new_chunk()),
    "NodeService/RetrieveChunk": _node_rpc(lambda p: pb.RetrieveChunkRequest(chunk_id=p.chunk_id)),
    "NodeService/DeleteChunk": _node_rpc(lambda p: pb.DeleteChunkRequest(chunk_id=p.chunk_id)),
    "NodeService/ListChunks": _node_rpc(lambda p: pb.ListChunksRequest(page_size=1)),
    "NodeService/RetrieveChunks": _node_rpc(lambda p: pb.RetrieveChunksRequest(chunk_ids=[p.chunk_id])),
    "NodeService/StoreChunks": _node_rpc(lambda p: pb.StoreChunksRequest(chunks=[_new_chunk()])),
    "NodeService/DeleteChunks": _node_rpc(lambda p: pb.DeleteChunksRequest(chunk_ids=[p.chunk_id])),
    "NodeService/VerifyChunks": _node_rpc(
        lambda p: pb.VerifyChunksRequest(chunks=[pb.ChunkClaim(chunk_id=p.chunk_id, checksum=p.chunk_checksum)])
    ),
    "NodeService/ShareMemory": _node_rpc(lambda p: pb.ShareMemoryRequest()),
    "NodeService/GetUpkeepLimits": _node_rpc(lambda p: pb.GetUpkeepLimitsRequest()),
    "NodeService/GetDirectAccess": _node_rpc(lambda p: pb.GetDirectAccessRequest()),
    "NodeService/CopyChunk": _node_rpc(
        lambda p: pb.CopyChunkRequest(
            chunk_id=p.chunk_id,
            checksum=p.chunk_checksum,
            source_host="127.0.0.1",
            source_port=p.cluster.node_port("node1"),
        )
    ),
    "AdminService/GetSystemStatus": _admin_rpc(lambda p: pb.SystemStatusRequest()),
    "AdminService/StreamSystemEvents": _admin_rpc(lambda p: pb.StreamEventsRequest(user=p.email, stop_at_end=True)),
    "AdminService/ListAllUsers": _admin_rpc(lambda p: pb.ListUsersRequest(search=p.email, page_size=1)),
    "AdminService/ListAllNodes": _admin_rpc(lambda p: pb.ListNodesRequest()),
    "AdminService/ListPayments": _admin_rpc(lambda p: pb.ListPaymentsRequest(user=p.email, page_size=1)),
    "AdminService/GetPaymentTotals": _admin_rpc(lambda p: pb.PaymentTotalsRequest(user=p.email)),
    "AdminService/GetPaymentStats": _admin_rpc(lambda p: pb.PaymentStatsRequest()),
    "AdminService/GetAllPayments": _admin_rpc(lambda p: pb.GetAllPaymentsRequest(limit=1)),
    "AdminService/ReconcilePayment": _admin_rpc(lambda p: pb.ReconcilePaymentRequest(payment_id=p.payment_id)),
    "AdminService/SetPaymentReference": _admin_rpc(
        lambda p: pb.SetPaymentReferenceRequest(payment_id=p.payment_id, transaction_ref="a-reference")
    ),
    "AdminService/ListClaims": _admin_rpc(lambda p: pb.ListClaimsRequest()),
    "AdminService/ConfirmPayment": _admin_rpc(
        lambda p: pb.ConfirmPaymentRequest(payment_id=p.payment_id, transaction_id="SGH7K2LM9P", received_amount=10)
    ),
    "AdminService/RefusePayment": _admin_rpc(lambda p: pb.RefusePaymentRequest(payment_id=p.payment_id)),
    "AdminService/ImportTransactions": _admin_rpc(
        lambda p: pb.ImportTransactionsRequest(statement=b"ID,Paid In\nTGH7K2LM9P,10")
    ),
    "AdminService/ListTransactions": _admin_rpc(lambda p: pb.ListTransactionsRequest()),
    "AdminService/ConfirmBalance": _admin_rpc(lambda _: pb.ConfirmBalanceRequest(sms_id="5d41402abc4b")),
    "AdminService/KeepPayment": _admin_rpc(lambda p: pb.KeepPaymentRequest(payment_id=p.payment_id)),
    "AdminService/ExcludeTransaction": _admin_rpc(lambda p: pb.ExcludeTransactionRequest(transaction_id="VGH7K2LM9P")),
    "AdminService/RemoveSmsLayout": _admin_rpc(lambda p: pb.RemoveSmsLayoutRequest(layout_id=UNKNOWN_ID)),
    "AdminService/GetForwarder": _admin_rpc(lambda p: pb.GetForwarderRequest()),
    "AdminService/SetForwarder": _admin_rpc(lambda p: pb.SetForwarderRequest(senders=["MPESA"])),
    "AdminService/DisconnectForwarder": _admin_rpc(lambda p: pb.DisconnectForwarderRequest()),
    "AdminService/GetPaymentPlaces": _admin_rpc(lambda p: pb.GetPaymentPlacesRequest()),
    "AdminService/SetPaymentPlaces": _admin_rpc(lambda p: pb.SetPaymentPlacesRequest()),
    "AdminService/ClosePayment": _admin_rpc(
        lambda p: pb.ClosePaymentRequest(payment_id=p.payment_id, reason="nothing came")
    ),
    "AdminService/MarkMoneyReturned": _admin_rpc(lambda p: pb.MarkMoneyReturnedRequest(payment_id=p.payment_id)),
    "AdminService/RefundPayment": _admin_rpc(
        lambda p: pb.RefundPaymentRequest(payment_id=p.payment_id, reason="paid twice")
    ),
    # Do not start a drain, because the other tests need the node.
    "AdminService/ChangeNode": _admin_rpc(lambda p: pb.ChangeNodeRequest(node_id="node1", limit_bytes=0)),
    "AdminService/DrainNode": _admin_rpc(lambda p: pb.DrainNodeRequest(node_id="node1", undrain=True)),
    "AdminService/RemoveNode": _admin_rpc(lambda p: pb.RemoveNodeRequest(node_id="node1", dry_run=True)),
    "AdminService/StartRepair": _admin_rpc(lambda p: pb.StartRepairRequest(now=True)),
    "AdminService/StartScrub": _admin_rpc(lambda p: pb.StartScrubRequest(node_id="node1")),
    "AdminService/GetSearchIndex": _admin_rpc(lambda p: pb.GetSearchIndexRequest()),
    "AdminService/StartSearchDownloads": _admin_rpc(lambda p: pb.StartSearchDownloadsRequest()),
    "AdminService/RetryPreviews": _admin_rpc(lambda p: pb.RetryPreviewsRequest()),
    "AdminService/GetRetention": _admin_rpc(lambda p: pb.GetRetentionRequest()),
    "AdminService/ConfirmRetention": _admin_rpc(lambda p: pb.ConfirmRetentionRequest()),
    "AdminService/ConfirmClock": _admin_rpc(lambda p: pb.ConfirmClockRequest(time=datetime.now(UTC).isoformat())),
    "AdminService/ReclaimSpace": _admin_rpc(lambda p: pb.ReclaimSpaceRequest(dry_run=True)),
    "AdminService/CheckCluster": _admin_rpc(lambda p: pb.CheckClusterRequest()),
    "AdminService/AnnounceExport": _admin_rpc(lambda p: pb.AnnounceExportRequest(proof=_export_proof(p))),
    "AdminService/ExportChunks": _admin_rpc(
        lambda p: pb.ExportChunksRequest(proof=_export_proof(p), chunk_ids=["0" * 32])
    ),
    "AdminService/BackupMetadata": _admin_rpc(lambda p: pb.BackupMetadataRequest()),
    "AdminService/RestoreMetadata": _admin_rpc(lambda p: pb.RestoreMetadataRequest(data=CONTENT)),
    "AdminService/CreateVouchers": _admin_rpc(lambda p: pb.CreateVouchersRequest(tier_id="starter", count=1)),
    "AdminService/ListVouchers": _admin_rpc(lambda p: pb.ListVouchersRequest()),
    "AdminService/RevokeVoucher": _admin_rpc(
        lambda p: pb.RevokeVoucherRequest(voucher_id=voucher_codes.hash_code(f"{p.name}-unused")[:12])
    ),
    "AdminService/GetShopReport": _admin_rpc(lambda p: pb.ShopReportRequest()),
    "AdminService/ListNodeBackups": _admin_rpc(lambda p: pb.ListNodeBackupsRequest()),
    "AdminService/MoveDrive": _admin_rpc(lambda p: pb.MoveDriveRequest(action="cancel")),
    "AdminService/ReconcileCluster": _admin_rpc(lambda p: pb.ReconcileClusterRequest()),
    "AdminService/RecoverFiles": _admin_rpc(lambda p: pb.RecoverFilesRequest(timeline="unknown")),
    "AdminService/RestoreNewerState": _admin_rpc(lambda p: pb.RestoreNewerStateRequest()),
    "AdminService/ReviewRestoredAccess": _admin_rpc(lambda p: pb.ReviewRestoredAccessRequest()),
    "AdminService/GetUserDetails": _admin_rpc(lambda p: pb.UserDetailsRequest(user_id=p.user.user_id)),
    "AdminService/AddAdminKey": _admin_rpc(
        lambda p: pb.AddAdminKeyRequest(name=f"key-{secrets.token_hex(8)}", role="view")
    ),
    "AdminService/ListAdminKeys": _admin_rpc(lambda p: pb.ListAdminKeysRequest()),
    "AdminService/RevokeAdminKey": _admin_rpc(lambda p: pb.RevokeAdminKeyRequest(name=p.key_name)),
    # These clusters have no certificate authority, so nodes cannot be invited and have no certificates.
    "AdminService/InviteNode": _admin_rpc(lambda p: pb.InviteNodeRequest(node_id="node9")),
    "AdminService/RevokeNode": _admin_rpc(lambda p: pb.RevokeNodeRequest(node_id="node9")),
    "AdminService/ListCertificates": _admin_rpc(lambda p: pb.ListCertificatesRequest()),
    "AdminService/ListMasterKeys": _admin_rpc(lambda p: pb.ListMasterKeysRequest()),
    "AdminService/CreateRecoveryCode": _admin_rpc(lambda p: pb.CreateRecoveryCodeRequest()),
    # This request is rejected on purpose, because CreateRecoveryCode would fail once a code is confirmed.
    "AdminService/ConfirmRecoveryCode": _admin_rpc(lambda p: pb.ConfirmRecoveryCodeRequest(code="no")),
    "AdminService/SetQuota": _admin_rpc(lambda p: pb.SetQuotaRequest(user=p.email, quota_bytes=1 << 30)),
    "AdminService/CreateUser": _admin_rpc(
        lambda p: pb.CreateUserRequest(email=f"{secrets.token_hex(8)}@example.org", full_name="New", quota_bytes=1)
    ),
    "AdminService/BeginImport": _admin_rpc(lambda p: pb.BeginImportRequest(user=p.email, folder_name="Photos")),
    "AdminService/MakeSignInLink": _admin_rpc(lambda p: pb.MakeSignInLinkRequest(email=p.email)),
    "AdminService/RenameUser": _admin_rpc(lambda p: pb.RenameUserRequest(user=p.email, full_name=f"{p.name} Person")),
    # This request is rejected on purpose, because other tests need the account.
    "AdminService/RemoveUser": _admin_rpc(lambda p: pb.RemoveUserRequest(user=p.email, confirmation="no")),
    # This one is rejected for the same reason: the account would have to be disabled.
    "AdminService/OfferUserFolder": _admin_rpc(
        lambda p: pb.OfferUserFolderRequest(user=p.email, folder=p.offered_id, recipient_email=p.editor_email)
    ),
    "AdminService/ListAllTeams": _admin_rpc(lambda p: pb.ListAllTeamsRequest()),
    "AdminService/GetTeam": _admin_rpc(lambda p: pb.GetTeamRequest(team=p.team)),
    "AdminService/ListTeamDownloads": _admin_rpc(lambda p: pb.ListTeamDownloadsRequest(team=p.team)),
    "AdminService/AddTeam": _admin_rpc(lambda p: pb.AddTeamRequest(name="Accounts")),
    "AdminService/SetTeamRole": _admin_rpc(
        lambda p: pb.SetTeamRoleRequest(team=p.team, email="colleague@example.org", role="viewer")
    ),
    "AdminService/MoveUserFiles": _admin_rpc(lambda p: pb.MoveUserFilesRequest(user=p.email, team=p.team)),
    "AdminService/InviteUsers": _admin_rpc(lambda p: pb.InviteUsersRequest(emails=["invited@example.org"])),
    "AdminService/ListInvitations": _admin_rpc(lambda p: pb.ListInvitationsRequest()),
    "AdminService/RevokeInvitation": _admin_rpc(lambda p: pb.RevokeInvitationRequest(email="invited@example.org")),
    "AdminService/GetSite": _admin_rpc(lambda p: pb.GetSiteRequest()),
    "AdminService/Announce": _admin_rpc(lambda _: pb.AnnounceRequest(english="A stop")),
    "AdminService/SetSite": _admin_rpc(
        lambda p: pb.SetSiteRequest(
            settings=pb.SiteSettings(name="A drive"), change=["name", "text", "terms_url", "logo"]
        )
    ),
    # This request is rejected because the user has signed in.
    "AdminService/AddUserKey": _admin_rpc(lambda p: pb.AddUserKeyRequest(user=p.email, options={"name": "robot"})),
    "AdminService/ListUserKeys": _admin_rpc(lambda p: pb.ListUserKeysRequest(user=p.email)),
    "AdminService/EndUserKey": _admin_rpc(lambda p: pb.EndUserKeyRequest(user=p.email, key_id=p.access_key_id)),
    "AdminService/ListAllLinks": _admin_rpc(lambda p: pb.ListAllLinksRequest(user=p.user.user_id)),
    "AdminService/ListReports": _admin_rpc(lambda p: pb.ListReportsRequest(user=p.email)),
    "AdminService/HandleReport": _admin_rpc(lambda p: pb.HandleReportRequest(link=p.link_id, action="dismiss")),
    "AdminService/EndLinks": _admin_rpc(lambda p: pb.EndLinksRequest(user=p.user.user_id)),
    "AdminService/SetUserDisabled": _admin_rpc(
        # Enables the account, because `disabled` is not set.
        lambda p: pb.SetUserDisabledRequest(user=p.user.user_id, reason="no reason")
    ),
}


def methods_needing(*needs: RequiredCredentials) -> list[str]:
    """Return the names of the methods that need one of these credentials."""
    return [name for name, row in RPCS.items() if row.needs in needs]


def methods_by_rule(*callers: str, effect: str = "") -> set[str]:
    """Return the names of the methods that have these callers and this effect in `RULES`.

    Both filters are optional.
    """
    return {name for name, (who, does) in RULES.items() if (who in callers or not callers) and effect in {does, ""}}


def with_fields(messages: Sequence[Message], **values: Any) -> list[Message]:
    """Return copies of the messages with these fields set to new values, including in nested messages."""
    copies = []
    for message in messages:
        copy = type(message)()
        copy.CopyFrom(message)
        _set_fields(copy, values)
        copies.append(copy)
    return copies


def _set_fields(message: Any, values: dict[str, Any]) -> None:
    for name in set(message.DESCRIPTOR.fields_by_name) & set(values):
        setattr(message, name, values[name])
    for descriptor, value in message.ListFields():
        if descriptor.message_type and not descriptor.is_repeated:
            _set_fields(value, values)


def _new_chunk() -> pb.StoreChunkRequest:
    return pb.StoreChunkRequest(chunk_id=UNKNOWN_ID, chunk_data=CONTENT, checksum=compute_checksum(CONTENT))


def _instance_id(cluster: LocalCluster) -> str:
    return str(cluster.rows("SELECT instance_id FROM node WHERE node_id = 'node1'")[0][0])


def admin_key(cluster: LocalCluster) -> str:
    return (cluster.data / "secrets" / "admin.key").read_text().strip()


def cluster_secret(cluster: LocalCluster) -> str:
    return (cluster.data / "secrets" / "cluster.key").read_text().strip()


@dataclass(frozen=True)
class RpcOutcome:
    """The result of a call.

    `status`: the gRPC status. `code`: the error code, or "". `words`: the error message. `replies`: all responses
    received before the call ended.
    """

    status: str
    code: str
    words: str
    replies: tuple[bytes, ...]

    @property
    def received_bytes(self) -> bytes:
        """Everything that the caller received, as bytes."""
        return b"\n".join([self.words.encode(), *self.replies])


def call(
    channel: grpc.Channel,
    name: str,
    messages: Sequence[Message | bytes],
    metadata: Sequence[tuple[str, str]] = (),
    *,
    take: int | None = None,
    leave: Callable[[Any], None] | None = None,
    timeout_s: float = CALL_S,
) -> RpcOutcome:
    """Call a method with these messages, which may be arbitrary bytes, and return the result.

    `take`: cancel the call after this many responses.

    `leave`: a callback that receives the running call once all messages have been sent. If the request is a stream,
    it's still open at that point.
    """
    if leave is None and not (METHODS[name].client_streaming or METHODS[name].server_streaming):
        return _call_and_wait(channel, name, messages[0], metadata, timeout_s)
    sent = threading.Event()
    active_call = _start_call(
        channel, name, _request_stream(messages, sent, stays_open=leave is not None), metadata, timeout_s
    )
    if leave is not None:
        active_call.add_done_callback(lambda _: sent.set())  # the server may respond before all messages are sent
        sent.wait(timeout_s)
        leave(active_call)
    replies: list[bytes] = []
    try:
        for reply in active_call if METHODS[name].server_streaming else _unary_reply(active_call):
            replies.append(reply)
            if take is not None and len(replies) >= take:
                active_call.cancel()
    except grpc.FutureCancelledError:
        return RpcOutcome("CANCELLED", "", "", ())
    except grpc.RpcError:
        return _error_outcome(active_call, replies)
    return RpcOutcome("OK", "", "", tuple(replies))


def _call_and_wait(
    channel: grpc.Channel, name: str, message: Message | bytes, metadata: Sequence[tuple[str, str]], timeout_s: float
) -> RpcOutcome:
    """Make a blocking unary call. Using a future would make gRPC start a thread."""
    packed = message if isinstance(message, bytes) else message.SerializeToString()
    try:
        reply: bytes = channel.unary_unary(f"/cloudstorage.{name}")(packed, timeout_s, tuple(metadata))
    except grpc.RpcError as failure:
        return _error_outcome(failure, [])
    return RpcOutcome("OK", "", "", (reply,))


def _error_outcome(ended: Any, replies: Sequence[bytes]) -> RpcOutcome:
    code = next((str(value) for key, value in ended.trailing_metadata() or () if key == rpc.ERROR_KEY), "")
    return RpcOutcome(ended.code().name, code, ended.details() or "", tuple(replies))


def _start_call(
    channel: grpc.Channel,
    name: str,
    messages: Iterator[bytes],
    metadata: Sequence[tuple[str, str]],
    timeout_s: float,
) -> Any:
    """Start a call and return it. Its responses are raw bytes."""
    method, path = METHODS[name], f"/cloudstorage.{name}"
    options: dict[str, Any] = {"metadata": tuple(metadata), "timeout": timeout_s}
    if method.client_streaming and method.server_streaming:
        return channel.stream_stream(path)(messages, **options)
    if method.client_streaming:
        return channel.stream_unary(path).future(messages, **options)
    only = next(messages)
    next(messages, None)  # lets the generator `_request_stream` report that the message was sent
    if method.server_streaming:
        return channel.unary_stream(path)(only, **options)
    return channel.unary_unary(path).future(only, **options)


def _unary_reply(active_call: Any) -> Iterator[bytes]:
    yield active_call.result()


def _request_stream(messages: Sequence[Message | bytes], sent: threading.Event, *, stays_open: bool) -> Iterator[bytes]:
    for message in messages:
        yield message if isinstance(message, bytes) else message.SerializeToString()
    sent.set()
    if stays_open:
        time.sleep(LINGER_S)
