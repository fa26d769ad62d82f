"""Begin and commit the usual batch of small uploads with a few statements: new files in the sender's own drive.

Both functions leave the same rows as `uploads` does, which needs two dozen statements for each file. For any other
batch they change nothing and return None. The caller must have locked the drive.
"""

from __future__ import annotations

from collections import defaultdict
from typing import TYPE_CHECKING

from cloudgrpc.core.encryption.sealing import TAG_BYTES
from cloudgrpc.core.files.paths import name_key
from cloudgrpc.errors import CloudError
from cloudgrpc.meta.accounts import key_holders
from cloudgrpc.meta.accounts.accounts import check_enabled
from cloudgrpc.meta.db import now
from cloudgrpc.meta.encryption import sealing
from cloudgrpc.meta.events import events
from cloudgrpc.meta.files import tree
from cloudgrpc.meta.models import Chunk, Copy, Entry, Extent, Node, Upload, UploadChunk
from cloudgrpc.meta.prepared import SOME, Prepared, blank, inserted_together, some
from cloudgrpc.meta.transfers import upload_queries as queries
from cloudgrpc.meta.transfers import uploads
from cloudgrpc.meta.transfers.upload_targets import Reaching, target_in
from cloudgrpc.meta.transfers.uploads import Answer, Opened, OpenUpload

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.meta.files.tree import Limits, Person
    from cloudgrpc.meta.transfers.small_uploads import PlannedUpload, Sent
    from cloudgrpc.meta.transfers.upload_targets import Target
    from cloudgrpc.meta.transfers.uploads import UploadRequest


class _Unusual(Exception):
    """The batch needs the general way."""


def begin(wanted: Sequence[PlannedUpload], lease_us: int, limits: Limits) -> list[Opened] | None:
    requests = [one.wish for one in wanted]
    request_ids = [one.stored_request_id for one in requests if one.request_id]
    try:
        _require(len(wanted) <= SOME and len(set(request_ids)) == len(request_ids))
        _require(len({(one.person.account_id, tree.key_id_of(one.person)) for one in requests}) == 1)
        owner_id, targets = requests[0].person.account_id, _new_targets(requests[0].person, requests)
        for target in targets:
            target.check_place(limits)
        _require(not request_ids or not _REPEATED.all(actor_id=owner_id, ids=request_ids))
        owners_key = sealing.wrapped_of(owner_id)
        _require(owners_key or not sealing.seals_new())
        keys = [sealing.new_data_key(owner_id, owners_key) for _ in wanted]
        _require(queries.RESERVE.run(account_id=owner_id, size_bytes=sum(one.size_bytes for one in requests)))
    except (_Unusual, CloudError):
        return None
    moment = now()
    with inserted_together(queries.OPEN, queries.PLAN):
        for one, (wrapped_key, _) in zip(wanted, keys, strict=True):
            queries.OPEN.run(
                **uploads.new_row(one.upload_id, one.wish, owner_id, moment, lease_us), wrapped_key=wrapped_key
            )
            uploads.plan(one.upload_id, one.planned)
    return [Opened(seal) for _, seal in keys]


def commit(sent: Sequence[Sent]) -> list[Answer] | None:
    moment, upload_ids = now(), [one.upload_id for one in sent]
    try:
        opened = _open_uploads(upload_ids, moment)
        _require_stored(sent, opened)
        person: Person = key_holders.find_by_id(opened[0].key_id) if opened[0].key_id else opened[0]
        targets = _new_targets(person, opened)
        digests = [uploads.digest_to_store(upload, one.digest) for upload, one in zip(opened, sent, strict=True)]
    except (_Unusual, CloudError):
        return None
    answers = []
    with inserted_together(queries.NEW_FILE, queries.NEW_VERSION, _CHUNK, _COPY, _EXTENT, events.RECORD):
        for one, upload, target, digest in zip(sent, opened, targets, digests, strict=True):
            entry_id, number, version_id = uploads.add_empty_version(upload, target, digest, moment)
            _add_chunk(one, version_id, moment, is_sealed=bool(upload.wrapped_key))
            answers.append(Answer(entry_id, len(one.stored), one.digest, number))
            uploads.record_uploaded(person, target, answers[-1], upload.size_bytes)
            queries.COMMITTED.run(
                upload_id=one.upload_id, entry_id=entry_id, chunks_stored=len(one.stored), digest=digest, version=number
            )
    _FORGET_CHUNKS.run(ids=upload_ids)
    queries.CHARGE.run(account_id=person.account_id, size_bytes=sum(upload.size_bytes for upload in opened))
    return answers


def _require(condition: object) -> None:
    if not condition:
        raise _Unusual


def _new_targets(person: Person, files: Sequence[UploadRequest | OpenUpload]) -> list[Target]:
    """Return where the files go, if all their names are free."""
    reaching, targets, names = Reaching(), [], defaultdict[str, list[str]](list)
    for file in files:
        folder = reaching(person, file.parent_id).check_writable()
        _require(folder.is_folder and folder.is_own and not file.link_id and not file.expected_version)
        names[folder.entry_id].append(name_key(file.name))
        targets.append(target_in(folder, file.name))
    for folder_id, keys in names.items():
        _require(len(set(keys)) == len(keys) and not _TAKEN.all(folder_id=folder_id, keys=keys))
    return targets


def _open_uploads(upload_ids: Sequence[str], moment: int) -> list[OpenUpload]:
    _require(0 < len(upload_ids) <= SOME)
    found = {}
    for *columns, disabled_at, disabled_reason in _TO_COMMIT.all(ids=upload_ids, now=moment):
        check_enabled(disabled_at, disabled_reason)
        upload = found[columns[0]] = OpenUpload(*columns)
        _require(upload.owner_id == upload.account_id and not upload.credit_bytes and not upload.link_target)
    _require(len(found) == len(upload_ids) and len({(one.account_id, one.key_id) for one in found.values()}) == 1)
    return [found[upload_id] for upload_id in upload_ids]


def _require_stored(sent: Sequence[Sent], opened: Sequence[OpenUpload]) -> None:
    """Require that each upload is empty, or has the one chunk that was planned, on enough nodes that still exist."""
    chunks = {(one.upload_id, 0, chunk.chunk_id) for one in sent for chunk in one.stored}
    _require(chunks == set(_PLANNED.all(ids=[one.upload_id for one in sent])))
    nodes = {node_id for (node_id,) in _NODES.all()}
    for one, upload in zip(sent, opened, strict=True):
        _require(sum(chunk.length for chunk in one.stored) == upload.size_bytes)
        _require(all(len(chunk.node_ids) >= one.quorum and nodes.issuperset(chunk.node_ids) for chunk in one.stored))


def _add_chunk(sent: Sent, version_id: str, moment: int, *, is_sealed: bool) -> None:
    for chunk in sent.stored:
        length = chunk.length + (TAG_BYTES if is_sealed else 0)
        _CHUNK.run(chunk_id=chunk.chunk_id, length=length, checksum=chunk.checksum, is_sealed=is_sealed, now=moment)
        _EXTENT.run(version_id=version_id, chunk_id=chunk.chunk_id, length=chunk.length)
        for node_id in chunk.node_ids:
            _COPY.run(chunk_id=chunk.chunk_id, node_id=node_id, now=moment)


_REPEATED = Prepared(
    lambda: Upload.select(Upload.upload_id).where(
        Upload.actor_id == blank("actor_id"), Upload.request_id.in_(some("ids"))
    )
)
_TAKEN = Prepared(
    lambda: Entry.select(Entry.name_key).where(
        Entry.parent == blank("folder_id"), Entry.name_key.in_(some("keys")), Entry.trashed_at.is_null()
    )
)
_TO_COMMIT = Prepared(lambda: queries.to_commit(Upload.upload_id.in_(some("ids"))))
_PLANNED = Prepared(
    lambda: UploadChunk.select(UploadChunk.upload, UploadChunk.position, UploadChunk.chunk_id).where(
        UploadChunk.upload.in_(some("ids"))
    )
)
_NODES = Prepared(lambda: Node.select(Node.node_id))
_CHUNK = Prepared(
    lambda: Chunk.insert(
        chunk_id=blank("chunk_id"),
        length=blank("length"),
        checksum=blank("checksum"),
        created_at=blank("now"),
        is_sealed=blank("is_sealed"),
    )
)
_COPY = Prepared(
    lambda: Copy.insert(chunk=blank("chunk_id"), node=blank("node_id"), state="good", created_at=blank("now"))
)
_EXTENT = Prepared(
    lambda: Extent.insert(version=blank("version_id"), position=0, chunk=blank("chunk_id"), length=blank("length"))
)
_FORGET_CHUNKS = Prepared(lambda: UploadChunk.delete().where(UploadChunk.upload.in_(some("ids"))))
