"""Upload and download errors."""

from cloudgrpc.base.catalogue import Shown
from cloudgrpc.errors.base import (
    BadInput,
    CloudError,
    Conflict,
    Exit,
    Limit,
    Missing,
    NotNow,
    Status,
    TooSlow,
    Unavailable,
)


class UploadSizeWrong(BadInput):
    code = "upload_size_wrong"
    words = "Expected {announced} bytes (file_size), but received {received} bytes. Nothing was saved."
    hint = "Upload the file again, and don't change it while it's uploading."
    customer_words = "The file wasn't saved because it changed or was damaged while uploading. Upload it again."
    announced: int
    received: int


class ChecksumWrong(BadInput):
    code = "checksum_wrong"
    words = "{name} doesn't match its {algorithm} checksum. Nothing was saved."
    hint = "Upload the file again, and don't change it while it's uploading."
    customer_words = "The file wasn't saved because it changed or was damaged while uploading. Upload it again."
    name: str
    algorithm: str


class PartSizeWrong(BadInput):
    code = "part_size_wrong"
    words = "Expected {announced} bytes for these chunks, but received {received} bytes."
    hint = "Resume the upload. Chunks that finished uploading have been saved."
    customer_words = "Part of the file didn't reach the server. Try again to finish uploading it."
    announced: int
    received: int


class PartsMissing(BadInput):
    code = "parts_missing"
    words = "The uploaded parts don't add up to the complete file {name}."
    hint = "Upload the missing parts, then finish the upload."
    customer_words = "Part of the file didn't reach the server. Try again to finish uploading it."
    name: str


class UploadUnknown(Missing):
    code = "upload_unknown"
    words = "Upload {upload_id} doesn't exist."
    hint = "List your unfinished uploads with: cloudgrpc shell uploads"
    customer_words = "This upload has expired or was cancelled. Upload the file again."
    upload_id: str


class ArchiveTooLarge(Limit):
    code = "archive_too_large"
    words = "You've selected more than {most} files and folders, which is the limit for one archive."
    hint = "Download fewer items at a time."
    customer_words = "You can download up to {most} files and folders at a time. Select fewer items."
    most: int


class ServerFull(Unavailable):
    code = "server_full"
    words = "The server's own disk is too full to handle this request."
    hint = "Try again later, or ask the admin to free up space on the server."
    customer_words = "The server is full. Try again later, or contact the admin."


class TooManySlow(Limit):
    code = "too_many_slow"
    words = "Too many slow uploads are in progress."
    hint = "Upload fewer files at a time, or try again later."
    customer_words = "Too many slow uploads are in progress. Upload fewer files at a time, or try again later."


class SyncClash(NotNow):
    code = "sync_clash"
    words = "Sync incomplete: {count} skipped because something else already exists at the same path."
    hint = (
        "Move the conflicting items and sync again. --delete replaces files and folders, but not symbolic links that "
        "point outside the folder."
    )
    shown_in = Shown.IN_ENGLISH
    count: str


class UploadUnfinished(NotNow):
    code = "upload_unfinished"
    words = "{name} is incomplete: {missing} of its {total} chunks are missing."
    hint = "Upload the missing chunks, then finish the upload."
    customer_words = "Part of the file didn't reach the server. Try again to finish uploading it."
    name: str
    missing: int
    total: int


class UploadEnded(Conflict):
    code = "upload_ended"
    words = "This upload is no longer active. It expired, was discarded, or was replaced by a newer attempt."
    hint = "Upload the file again."
    customer_words = "This upload has expired or was cancelled. Upload the file again."


class UploadBusy(Conflict):
    code = "upload_busy"
    words = "This upload can't be finished yet because data is still being sent."
    hint = "Wait until all the data has been sent, then finish the upload again."
    customer_words = "This file is already being uploaded. Wait a moment, then try again."


class UploadMoved(Conflict):
    code = "upload_moved"
    words = "This upload must resume at byte {offset}, not {sent}."
    hint = "Resume the upload from the correct offset."
    customer_words = "Part of the file didn't reach the server. Try again to finish uploading it."
    offset: int
    sent: int


class UploadInUse(Conflict):
    code = "upload_in_use"
    words = "This file is already being uploaded over another connection."
    hint = "Wait for that upload to finish, or stop it."
    customer_words = "This file is already being uploaded. Wait a moment, then try again."


class PeerSilent(TooSlow):
    code = "peer_silent"
    words = "The transfer timed out after {seconds:g} seconds of inactivity."
    hint = "Check your connection and start the transfer again."
    customer_words = "The connection timed out. Check your connection and try again."
    seconds: float


class NodesTooFew(Unavailable):
    code = "nodes_too_few"
    words = "Only {online} of the {quorum} required storage nodes are online. Nothing was saved."
    hint = "Try again when the nodes are back online, or contact the admin."
    customer_words = (
        "Couldn't save this file because some of the server's disks are offline. Keep your copy and try again "
        "later, or contact the admin."
    )
    online: int
    quorum: int


class NodesDistrusted(NodesTooFew):
    code = "nodes_distrusted"
    words = (
        "Only {online} of the {quorum} required storage nodes can accept files, because another node lost data and is "
        "no longer trusted. Nothing was saved."
    )
    hint = "Ask the admin to replace that node's disk or mark the node as trusted again."
    customer_words = (
        "Couldn't save this file because one of the server's disks has a problem. Keep your copy, and contact the "
        "admin."
    )


class NodesUnwritable(NodesTooFew):
    code = "nodes_unwritable"
    words = (
        "Only {online} of the {quorum} required storage nodes can accept files, because another node can't write to "
        "its disk. Nothing was saved."
    )
    hint = "Ask the admin to check that disk."
    customer_words = (
        "Couldn't save this file because one of the server's disks has a problem. Keep your copy, and contact the "
        "admin."
    )


class QuorumMissed(Unavailable):
    code = "quorum_missed"
    words = "Only {stored} of the {quorum} required copies could be written, so nothing was saved."
    hint = "Try again in a moment."
    customer_words = "The server couldn't save this file. Keep your copy, and try again in a moment."
    stored: int
    quorum: int


class CopiesUnreachable(Unavailable):
    code = "copies_unreachable"
    words = "{name} can't be read right now because the nodes that store it are offline."
    hint = "Try again when the nodes are back online. No data has been lost."
    customer_words = (
        "“{name}” is unavailable because the server disks that store it are offline. Try again later, or contact the "
        "admin."
    )
    name: str


class DataLost(CloudError):
    code = "data_lost"
    words = "{name} can't be read because one of its chunks has no intact copy."
    status = Status.DATA_LOSS
    exit_code = Exit.DATA_LOSS
    hint = "If you have another copy, upload it to repair the file. If not, the admin may be able to recover it."
    customer_words = (
        "“{name}” can't be opened because part of it is damaged or missing on the server. If you have another copy, "
        "upload it to repair the file. If not, the admin may be able to recover it."
    )
    name: str


class KeyDamaged(CloudError):
    code = "key_damaged"
    words = "The key for {what} can't be decrypted because the metadata is damaged or has been modified."
    status = Status.DATA_LOSS
    exit_code = Exit.DATA_LOSS
    hint = (
        "Contact the admin. They can run {cloudgrpc:admin check} to see what's damaged, and recover the keys from a "
        "backup."
    )
    customer_words = (
        "This file can't be opened because its encryption key is damaged. Contact the admin, who may be able to "
        "restore the key from a backup."
    )
    console_words = ("An encryption key is damaged. To see what's affected, run: {cloudgrpc:admin check}",)
    what: str


class ContentDiffers(CloudError):
    code = "content_differs"
    words = "{name} doesn't match its checksum. The downloaded data was discarded."
    status = Status.DATA_LOSS
    exit_code = Exit.DATA_LOSS
    hint = "Download it again."
    shown_in = Shown.IN_ENGLISH
    name: str


class UploadDiffers(CloudError):
    code = "upload_differs"
    words = "{name} was damaged on its way to the gateway: its checksum doesn't match."
    status = Status.DATA_LOSS
    exit_code = Exit.DATA_LOSS
    hint = "Upload it again to replace the damaged file."
    customer_words = "“{name}” was damaged while uploading. Upload it again."
    name: str


class TransferStopped(CloudError):
    code = "transfer_stopped"
    words = "Interrupted; {kept}."
    status = Status.ABORTED
    exit_code = Exit.INTERRUPTED
    hint = "Resume with: cloudgrpc shell {command}"
    shown_in = Shown.IN_ENGLISH
    kept: str
    command: str
