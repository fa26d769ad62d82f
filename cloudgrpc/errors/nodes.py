"""Errors for storage nodes and the chunks they store."""

from cloudgrpc.base.catalogue import Shown
from cloudgrpc.errors.base import BadInput, Cause, CloudError, Exists, Exit, Limit, Missing, NotNow, Status, Unavailable


class ChunkRefused(BadInput):
    code = "chunk_refused"
    words = "Chunk {chunk_id} wasn't stored because it doesn't match its checksum."
    hint = "Send the chunk again."
    customer_words = "The file wasn't saved because it changed or was damaged while uploading. Upload it again."
    chunk_id: str


class ChunkMissing(Missing):
    code = "chunk_missing"
    words = "Chunk {chunk_id} isn't stored on this node."
    hint = "The gateway restores missing copies automatically."
    shown_in = Shown.IN_ENGLISH
    chunk_id: str


class NodeUnknown(Missing):
    code = "node_unknown"
    words = "Node {node_id} isn't registered."
    hint = "List the registered nodes with: {cloudgrpc:admin --nodes}"
    shown_in = Shown.CONSOLE
    node_id: str


class NodeIdTaken(Exists):
    code = "node_id_taken"
    words = "Node ID {node_id} is already in use by an online node with a different data folder."
    hint = "Choose a different ID, or stop the other node first."
    shown_in = Shown.IN_ENGLISH
    node_id: str


class DiskFull(Limit):
    code = "disk_full"
    words = "Node {node_id} is full or read-only."
    hint = "Add a storage node, or give this one more disk space."
    customer_words = (
        "The server's disks are full, so nothing new can be saved. Your existing files aren't affected. Ask the "
        "admin to free up space."
    )
    node_id: str


class NodeForeign(NotNow):
    code = "node_foreign"
    words = "Node {node_id} belongs to cluster {theirs}, but this is cluster {ours}."
    hint = (
        "Don't delete the node's folder. Point the node at its own gateway, or restore its cluster on an empty gateway."
    )
    shown_in = Shown.IN_ENGLISH
    node_id: str
    theirs: str
    ours: str


class NodeRemoved(NotNow):
    code = "node_removed"
    words = "An admin removed node {node_id} and this data folder from the cluster."
    hint = (
        "To recover its files, run: {cloudgrpc:admin node readmit ID}   To add it back as a new, empty node, move its "
        "folder elsewhere and start it again. If you use certificates, it also needs a new join code: "
        "{cloudgrpc:certs invite ID}"
    )
    shown_in = Shown.IN_ENGLISH
    node_id: str


class NodeNotRemoved(Missing):
    code = "node_not_removed"
    words = "No node named {node_id} has been removed."
    hint = "List the removed nodes with: {cloudgrpc:admin --events --type node.removed}"
    shown_in = Shown.CONSOLE
    node_id: str


class NodeNameReused(NotNow):
    code = "node_name_reused"
    words = "A different data folder now uses the name {node_id}. Drain and remove that node first."
    hint = "Drain it with: {cloudgrpc:admin node drain $node_id}"
    shown_in = Shown.CONSOLE
    node_id: str


class NodeNotEmpty(NotNow):
    code = "node_not_empty"
    words = "Node {node_id} still stores {copies} chunk copies."
    hint = (
        "Drain it first with: {cloudgrpc:admin node drain $node_id}   or, if it's lost, run: "
        "{cloudgrpc:admin node remove --lost $node_id}"
    )
    console_words = ("Node {node_id} still stores {copies} chunk copies. Drain it first.",)
    shown_in = Shown.CONSOLE
    node_id: str
    copies: str


class LastNode(NotNow):
    code = "last_node"
    words = "Node {node_id} can't be drained because no other node can store its chunks."
    hint = "Start another node first: cloudgrpc node ID PORT CAPACITY_GB"
    shown_in = Shown.CONSOLE
    node_id: str


class NodeNotOffline(NotNow):
    code = "node_not_offline"
    words = "Node {node_id} is online, so it can't be removed as a lost node."
    hint = "Drain it with: {cloudgrpc:admin node drain $node_id}   or stop it first."
    shown_in = Shown.CONSOLE
    node_id: str


class StoreForeign(NotNow):
    code = "store_foreign"
    words = "{url} belongs to {owner}."
    hint = "Give each node its own prefix, and run only one instance of each node."
    shown_in = Shown.IN_ENGLISH
    url: str
    owner: str


class StoreMismatch(NotNow):
    code = "store_mismatch"
    words = "Node {node_id} would start without its chunks: {reason}."
    hint = "Start the node with its previous settings. To use a different store, choose a new node ID."
    shown_in = Shown.IN_ENGLISH
    node_id: str
    reason: Cause


class StoreUnusable(NotNow):
    code = "store_unusable"
    words = "Can't use the object store {url}: {reason}."
    hint = "Check the bucket and the settings in [store]."
    shown_in = Shown.IN_ENGLISH
    url: str
    reason: Cause


class NodeUnavailable(Unavailable):
    code = "node_unavailable"
    words = "Can't reach node {node_id}: {reason}."
    hint = "The gateway will retry automatically."
    customer_words = "One of the server's disks isn't responding. Try again in a moment."
    node_id: str
    reason: Cause


class DiskFailed(Unavailable):
    code = "disk_failed"
    words = "The disk on node {node_id} failed: {reason}."
    hint = "Check the node's log, and replace the disk if it fails again."
    shown_in = Shown.IN_ENGLISH
    node_id: str
    reason: Cause


class ChunkCorrupt(CloudError):
    code = "chunk_corrupt"
    words = "This node's copy of chunk {chunk_id} is damaged."
    status = Status.DATA_LOSS
    exit_code = Exit.DATA_LOSS
    hint = "The gateway will automatically restore it from another copy."
    shown_in = Shown.IN_ENGLISH
    chunk_id: str


class CareLeft(CloudError):
    code = "care_left"
    words = "Interrupted, but {what} will continue."
    status = Status.ABORTED
    exit_code = Exit.INTERRUPTED
    hint = "Check its progress with: {cloudgrpc:admin --nodes}"
    shown_in = Shown.IN_ENGLISH
    what: str
