"""Test that programs still work with the client library's old import paths, and get a deprecation warning."""

from __future__ import annotations

import dataclasses
import importlib
import pkgutil
import subprocess
import sys
import warnings
from typing import TYPE_CHECKING

import pytest

from support.processes.program import PATIENCE_S

if TYPE_CHECKING:
    from pathlib import Path

    from support.clusters.cluster import LocalCluster

pytestmark = pytest.mark.slow

PROGRAM = """
import sys
from pathlib import Path

import cloudgrpc.clients.session as sessions
from cloudgrpc import rpc
from cloudgrpc.clients import render
from cloudgrpc.clients.progress import Unwatched
from cloudgrpc.clients.session import Gateway, Session, SessionStore, SignIn
from cloudgrpc.clients.transfer import Transfers
from cloudgrpc.config import Config
from cloudgrpc.errors import CloudError, Missing
from cloudgrpc.pb import cloud_storage_pb2 as pb

address, email, code, folder = sys.argv[1:]
rpc.check_call(address, allow_plaintext=False)
with Gateway(address) as gateway:
    proof = gateway.call(gateway.auth.VerifyOTP, pb.VerifyOTPRequest(email=email, otp=code))
    login = pb.LoginRequest(email=email, verification_token=proof.verification_token)
    store = SessionStore(Path(folder))
    store.remember(address, SignIn(email, gateway.call(gateway.auth.Login, login).session_token))
    session = Session(gateway, store.signed_in(address).session_token)

    letter = Path(folder, "letter.txt")
    letter.write_text("Dear Bob")
    uploaded = Transfers(session).upload_file(letter, "", Unwatched())
    listed = session.call(gateway.files.ListFiles, pb.ListFilesRequest(session_token=session.token))
    for file in listed.files:
        print(render.shown(file.filename))
        Transfers(session).download_file(file.file_id, Path(folder, "back.txt"))
    try:
        Transfers(session).download_file("0" * 32, Path(folder, "nothing"))
    except Missing as error:
        assert isinstance(error, CloudError)
        print("missing")
assert sessions.Session is Session
assert Config().logging.level
"""

# Every public name that these modules had in version 0.1.0, before they were moved.
NAMES = {
    "clients": "",
    "clients.address": "SHARED ID WILD Address ROOT SHARED_LIST address_of is_pattern matcher literal_start",
    "clients.batches": "TIMEOUT_S Parcel pack Batch",
    "clients.calls": "T RETRY_PAUSES_S AWAY AWAY_OR_SLOW Live Stopped Calls",
    "clients.flags": "VALUED ALONE add_trust_flags flags_among",
    "clients.local_files": """
        opened checksum_of has_content fingerprint destination mime_type check_local_name check_regular local_fault
        flush_folder
    """,
    "clients.local_tree": "LocalEntry LocalFolder LocalTree plan left_out_words walk",
    "clients.long_upload": "FINISH_TIMEOUT_S ASK_TIMEOUT_S HOPELESS Kept LongUpload gaps",
    "clients.many": "TOGETHER_BYTES WORKERS BATCHES LARGE_WORKERS HOPELESS Sized Item T Many Outcome Crew",
    "clients.parts": "NAME MOST_BYTES FLAGS Part part_of aside forget_others is_part",
    "clients.places": "PAGE UNTOLD NO_NAMES Place ROOT_PLACE WorkingFolder Places",
    "clients.progress": "WINDOW_S LEAST_S Meter Unwatched metered Pace",
    "clients.ranges": "FORM Range read_range",
    "clients.receiving": "LITTER_BYTES Downloaded Reader FileDownload Extent copy_out",
    "clients.remote_tree": "RemoteEntry RemoteTree tree_into walk TreeDownload",
    "clients.render": """
        JOINERS PIPE_WIDTH BOLD DIM FOLDER NOT_ASCII shown when count span pace styled print_failure print_json
        print_json_list print_table console_on path_words
    """,
    "clients.search": "PAGE search path_from",
    "clients.self_test": """
        BIG_BYTES SMALL_BYTES BLOCK_BYTES COPIES CODE_S REPAIR_S LOOK_S Child Plan Trust Cluster run
    """,
    "clients.sending": "Reply SMALL_TIMEOUT_S Uploaded Sender",
    "clients.session": """
        CALL_TIMEOUT_S TREE_TIMEOUT_S MAIL_TIMEOUT_S KEEPALIVE ONE_THREAD AHEAD Request Reply SignIn Gateway Session
        SessionStore write_private client_words config_folder
    """,
    "clients.shared_by_me": "PAGE shared_by_me",
    "clients.shared_with_me": "PAGE Share Shares shared_with_me by_owner",
    "clients.source": "FIRST_PIECE_BYTES LEAST_PIECE_BYTES QUICK_S SLOW_S Source Pieces source_of",
    "clients.sync": "Up Down compared doubts Deletions delete",
    "clients.sync_sides": "LocalSide DriveSide",
    "clients.transfer": "LONG_BYTES PAGE UNWATCHED Unfinished Transfers unfinished_uploads standing_upload",
    "clients.tree": "PAGE TreeUpload standing_file",
    "clients.trusting": "OWN_CA KnownGateways connected",
    "config": """
        Port Seconds Rate MibPerSecond Days Text Texts MIB GIB Data Gateway Database Cluster Encryption Tls Node Drive
        Mail Http Admin Limits Upkeep Logging Config Key Raw load sections
    """,
    "errors": """
        Status Exit CloudError BadInput InvalidField UploadSizeWrong PartSizeWrong RequestIdReused ChunkRefused
        TooDeep PathTooLong PhoneWrong OperatorWrong AmountRefused CodeWrong JoinCodeUnreadable Missing AccountUnknown
        UserUnknown NotInTrash FolderUnknown VersionUnknown UploadUnknown ShareUnknown SessionUnknown TierUnknown
        PaymentUnknown ChunkMissing NodeUnknown SecretUnknown AuthorityUnknown CertificateUnknown AdminKeyUnknown
        Exists NameTaken AlreadyEnrolled ReferenceTaken AdminKeyTaken NodeIdTaken Limit QuotaExceeded CopyTooLarge
        PoolPromised SoldOut PoolFull DiskFull ListTooLong TooMany TooManyCodes TooManyTries TooManyCertificates
        TooManyPayments TooManyCalls TooManySlow TooManyFollowers NotNow CodeSpent PaymentEnded PaymentRefused
        NotRefundable NotClosable ReferenceWrong ReferenceKnown AccountClosed SecretInUse SecretsConfigured
        SecretsThere SecretsBackupWrong AuthorityInUse AuthorityMissing PapersRefused JoinCodeElsewhere PapersExpired
        NodeForeign NodeRemoved NodeNotEmpty LastNode NodeNotOffline GatewayNotEmpty BackupUnreadable NotRestored
        NotReconciled FolderForeign FolderInUse DatabaseInUse DatabaseNotEmpty DatabaseUnfit DatabasePrecious
        CopyUnfinished RowNotCopied MasterKeyMissing MasterKeyElsewhere SchemaNewer PlaintextRefused PlaintextCall
        HttpInPlaintext Disagreed TlsExpected PlaintextExpected CertificateUntrusted CertificateExpired
        CertificateElsewhere CertificateRefused AddressUnusable PortInUse FolderCycle FolderNotEmpty PlaceGone
        VersionNewest SyncClash UploadUnfinished NotAllowed AccountDisabled AdminRoleTooLow ReadOnlyShare OwnerOnly
        OtherDrive Conflict VersionMoved PriceChanged QuotaMoved UploadEnded UploadBusy TooSlow PeerSilent CallTooSlow
        PaymentPending PaymentUnclear NotSignedIn SessionEnded ProofMissing AdminKeyWrong AdminKeyMissing
        ClusterSecretWrong IdentityWrong CertificateRevoked CertificateOver HandshakeRefused JoinCodeUnknown
        JoinCodeExpired JoinCodeUsed JoinCodeForOther SignInLeft Unavailable DriveRestored NodesTooFew QuorumMissed
        NodeUnavailable CopiesUnreachable MailFailed PaymentsOff MobileMoneyDown CampayDown PaymentLost DiskFailed
        GatewayStopping DatabaseUnavailable GatewayUnreachable DataLost ChunkCorrupt KeyDamaged ContentDiffers
        RowDiffers UploadDiffers NotOffered Internal SettingsWrong UsageWrong SeveralInTrash CommandUnknown Unexpected
        LocalFile FileChanged TransferStopped PaymentLeft CareLeft CopyLeft ChildFailed SelfTestFailed CATALOGUE
    """,
    "pb": "",
    "pb.cloud_storage_pb2": "DESCRIPTOR",
    "pb.cloud_storage_pb2_grpc": """
        AuthServiceStub FileServiceStub HistoryServiceStub SharingServiceStub UploadServiceStub StorageServiceStub
        PaymentServiceStub NodeServiceStub JoinServiceStub AdminServiceStub
    """,
    "rpc": """
        ERROR_KEY CLIENT_KEY WAIT_KEY EVENT_KEY SECRET_KEY PIECE_BYTES MESSAGE_BYTES MESSAGE_SLACK BATCH_FILES
        BATCH_BYTES SMALL_FILE_BYTES WORDS_BYTES OPTIONS SERVER_OPTIONS CONNECTION_S cluster_options CHANNEL_OPTIONS
        SYSTEM_ROOTS Tls tune_allocator is_loopback check_listen check_http check_call listen server_credentials
        channel_credentials system_roots as_named check_port address status_of trailers_of short error_of told_error
    """,
}
# The names that 0.8.0 or 0.9.0 added, and that have since been renamed or moved.
LATER_NAMES = {
    "clients.local_files": "name_fault",
    "clients.parts": "place_link part_name",
    "clients.places": "members_of",
    "clients.search": "place_of",
    "clients.source": "spooled pieces_of",
    "clients.sync": "left_out_words Done would_empty SyncResult plan_sync list_files_to_read",
    "clients.sync_sides": "WITHIN RELATIVE_ROOT",
    "rpc": "client_keepalive server_keepalive addresses",
}


def test_program_using_old_import_paths_signs_in_and_transfers_files(cluster: LocalCluster, tmp_path: Path) -> None:
    cluster.enroll("alice@example.org")
    args = [cluster.address, "alice@example.org", cluster.send_code("alice@example.org"), str(tmp_path)]
    result = subprocess.run(
        [sys.executable, "-W", "always::DeprecationWarning", "-c", PROGRAM, *args],
        env=cluster.environment(),
        capture_output=True,
        text=True,
        timeout=PATIENCE_S,
        check=False,
    )
    assert (result.returncode, result.stdout) == (0, "letter.txt\nmissing\n"), result.stderr
    assert (tmp_path / "back.txt").read_text() == "Dear Bob"
    assert "cloudgrpc.clients.session.Session is now cloudgrpc.client.session.Session" in result.stderr


@pytest.mark.parametrize("module", NAMES)
def test_old_modules_still_export_every_name(module: str) -> None:
    with warnings.catch_warnings():
        warnings.simplefilter("ignore", DeprecationWarning)
        old = importlib.import_module(f"cloudgrpc.{module}")
        names = f"{NAMES[module]} {LATER_NAMES.get(module, '')}".split()
        assert [name for name in names if not hasattr(old, name)] == []


@pytest.mark.filterwarnings("ignore::DeprecationWarning")
def test_released_record_types_are_still_dataclasses() -> None:
    released = """
        address.Address batches.Parcel local_tree.LocalEntry local_tree.LocalFolder local_tree.LocalTree
        long_upload.Kept many.Outcome places.Place ranges.Range receiving.Downloaded receiving.Extent
        remote_tree.RemoteEntry remote_tree.RemoteTree sending.Uploaded shared_with_me.Share sync.Deletions
    """
    records = [pkgutil.resolve_name(f"cloudgrpc.clients:{name}") for name in released.split()]
    assert [record for record in records if not dataclasses.is_dataclass(record)] == []


def test_unknown_names_in_old_modules_still_raise() -> None:
    from cloudgrpc.clients import session

    with pytest.raises(AttributeError, match=r"cloudgrpc\.clients\.session.*no attribute 'Sesion'"):
        session.Sesion  # noqa: B018 - asking for it is the test
    with pytest.raises(ModuleNotFoundError):
        importlib.import_module("cloudgrpc.clients.sesion")
