"""Check whether an import fits in the account's quota, and whether the nodes have space for all its copies."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.client.uploads import unfinished_uploads
from cloudgrpc.core.replication.pool import compute_uploadable_bytes, compute_zone_safe_bytes
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from cloudgrpc.client.admin.client import AdminClient
    from cloudgrpc.client.session import Session
    from cloudgrpc.client.transfers.merge_plan import MergePlan


@dataclass(frozen=True)
class ImportSpace:
    """The space needed and available for an import. Sizes are file sizes, before replication."""

    needed_bytes: int
    quota_free_bytes: int
    nodes_free_bytes: int
    # How much more data fits with all its copies. This can be less than `nodes_free_bytes`, because uploads may still
    # be accepted once a small node is full.
    replicable_bytes: int
    copies: int

    @property
    def fits(self) -> bool:
        return self.needed_bytes <= min(self.quota_free_bytes, self.nodes_free_bytes)


def measure(client: AdminClient, session: Session, plan: MergePlan) -> ImportSpace:
    storage = session.call(session.gateway.storage.GetStorageInfo, pb.StorageInfoRequest(session_token=session.token))
    # Uploads from an interrupted import have already reserved their quota and stored some chunks.
    folder_ids = {folder.folder_id for folder in plan.tree.folders}
    resumed = [upload for upload in unfinished_uploads(session) if upload.parent_folder_id in folder_ids]
    copies = max(1, client.status().chunks.copies_wanted)
    stored_bytes = sum(upload.stored_bytes for upload in resumed)
    nodes = sorted((node for node in client.nodes() if not node.draining_since), key=lambda node: node.registered_at)
    usage = [(node.storage_used, node.storage_capacity) for node in nodes]
    # Copies must be on different nodes, so treat each node as a separate zone.
    free = [(node.node_id, max(0, node.storage_capacity - node.storage_used)) for node in nodes]
    return ImportSpace(
        needed_bytes=plan.added_bytes,
        quota_free_bytes=storage.available_bytes + sum(upload.file_size for upload in resumed),
        nodes_free_bytes=compute_uploadable_bytes(usage, [node.size_bytes for node in nodes], copies) + stored_bytes,
        replicable_bytes=compute_zone_safe_bytes(free, copies) + stored_bytes,
        copies=copies,
    )
