"""Store multipart uploads, whose parts can be any size and arrive in any order.

See `core.transfers.multipart` for how the parts fit together.

A multipart upload is a resumable upload whose quota reservation grows as parts arrive. Its target may not be known
until the end, so `finish` begins a regular upload to the final target, transfers the chunks to it and commits that
instead.

Clients choose the names of their uploads, and each access key has its own namespace.
"""

from __future__ import annotations

from dataclasses import asdict, dataclass, field, fields, replace
from typing import TYPE_CHECKING

from peewee import JOIN, SQL, Expression, ModelSelect, Select, fn

from cloudgrpc.core.accounts import item_limits
from cloudgrpc.core.transfers import multipart as rules
from cloudgrpc.core.transfers.chunking import DIRECT_THRESHOLD_BYTES
from cloudgrpc.core.transfers.content import hash_chunk_ids
from cloudgrpc.core.transfers.multipart import PartAttempt
from cloudgrpc.errors import CloudError, TooManyParts, UploadBusy, UploadEnded, UploadUnknown
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.accounts import quota
from cloudgrpc.gateway.meta.db import locked, now
from cloudgrpc.gateway.meta.encryption import sealing
from cloudgrpc.gateway.meta.files import tree
from cloudgrpc.gateway.meta.files.chunk_lists import ChunkReplica, VersionChunk
from cloudgrpc.gateway.meta.models import new_id
from cloudgrpc.gateway.meta.nodes.models import Node
from cloudgrpc.gateway.meta.replication import unused_chunks
from cloudgrpc.gateway.meta.transfers import upload_commit, upload_start, uploads
from cloudgrpc.gateway.meta.transfers.models import Receipt, Upload, UploadChunk, UploadPart
from cloudgrpc.gateway.meta.transfers.reservations import IS_BY_OWNER
from cloudgrpc.gateway.meta.transfers.upload_targets import find_target
from cloudgrpc.gateway.meta.transfers.uploads import UploadRequest, UploadRow, capture_result, unwrap_single

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.core.encryption.sealing import ContentCipher
    from cloudgrpc.core.transfers.content import ContentDigest
    from cloudgrpc.core.transfers.multipart import ChunkSlice
    from cloudgrpc.gateway.meta.files.tree import DriveLimits, Principal
    from cloudgrpc.gateway.meta.transfers.uploads import UploadResult

# The number of the special part that stores chunks assembled from other parts.
ASSEMBLED_PART = -1


@dataclass(frozen=True)
class MultipartUpload:
    """A multipart upload with its fully received parts, in order."""

    upload_id: str
    parent_id: str
    # The file name.
    name: str
    # 0 if the file size is unknown.
    announced_bytes: int
    # Empty if `find` was told to leave them out.
    parts: Sequence[PartAttempt]
    # None until the upload is finished.
    answer: UploadResult | None
    seal: ContentCipher | None = field(repr=False, compare=False)


@dataclass(frozen=True)
class MultipartLayout:
    """Where the data for each chunk of the final file is stored."""

    joined: PartAttempt
    # One item per position: the stored chunk, or None if it still has to be assembled.
    ready: list[VersionChunk | None]
    # One item per position: the byte ranges that make up the chunk.
    cuts: list[list[ChunkSlice]]
    # The stored chunks, by slot.
    pieces: dict[int, VersionChunk]


def begin(name: str, request: UploadRequest, lease_us: int, limits: DriveLimits) -> None:
    """Open an upload under the client's chosen `name`, unless it's already open.

    An earlier upload with the same name is replaced if it has finished, expired or lost its target.
    `request.size_bytes` is 0 if the size is unknown.

    Raises: the same errors as `upload_start.begin`.
    """
    request = replace(request, request_id=_request_id(name))
    lookup_key = _build_lookup_key(request.principal, name)
    earlier = _find_by_name(*lookup_key)
    tree.lock(
        [tree.resolve_entry(request.principal, request.parent_id).owner_id, *([earlier.account_id] if earlier else [])]
    )
    if earlier := _find_by_name(*lookup_key):
        if earlier.state == "open" and earlier.lease_until_at > now() and _has_target(request.principal, earlier):
            return
        uploads.abort(earlier.upload_id)
        prepared.update_row(Upload.upload_id, earlier.upload_id, request_id=None)
    upload_id = new_id()
    unwrap_single(
        upload_start.begin_all([upload_start.PlannedUpload(upload_id, request, is_resumable=True)], lease_us, limits)
    )
    prepared.update_row(Upload.upload_id, upload_id, next_slot=0, announced_bytes=request.size_bytes)


def find(principal: Principal, name: str, *, with_parts: bool = True) -> MultipartUpload:
    """Return one of the person's uploads, finished or not.

    There can be thousands of parts, so a request that only adds one should leave them out.

    Raises: UploadUnknown, MasterKeyMissing, KeyDamaged.
    """
    row = _find_by_name(*_build_lookup_key(principal, name))
    if row is None or (row.state == "open" and row.lease_until_at <= now()):
        raise UploadUnknown(upload_id=name)
    complete_parts = [part for part in _list_parts(row.upload_id) if part.is_whole] if with_parts else []
    cipher = sealing.get_seal(row.owners_key, row.wrapped_key)
    return MultipartUpload(
        row.upload_id, row.parent_id, row.name, row.announced_bytes, complete_parts, row.answer(), cipher
    )


def begin_part(
    principal: Principal, upload: MultipartUpload, number: int, name: str, size_bytes: int, *, keep: int
) -> tuple[PartAttempt, VersionChunk | None]:
    """Reserve quota and slots for a part, and return the part and its lead.

    This cancels any attempt to upload the same part that's still in progress. `keep` is the maximum number of versions
    per file.

    A slot is the number that the upload stores a chunk under until its position in the file is known.

    The part's offset is guessed from the other parts. If that offset falls inside a chunk, this part's first chunk
    starts with the bytes of the previous part's last, incomplete chunk. That incomplete chunk is the lead.

    Raises: UploadEnded, Missing (the folder), ReadOnlyShare, QuotaExceeded, TooManyParts.
    """
    row = _lock(upload.upload_id)
    parts = _list_current_and_previous(row.upload_id, number)
    # The client hasn't noticed that `reset_over_quota` dropped its earlier parts.
    if row.refused_bytes and number > 1 and not (parts or _list_parts(row.upload_id)):
        raise UploadEnded
    running = [part for part in parts if part.number == number and not part.is_whole]
    _drop_parts(row.upload_id, running)
    others = [part for part in parts if part not in running]
    # Other people's parts must not use up the owner's limit.
    count_parts = _count_owner_parts if row.actor_id == row.account_id else _count_drive_parts
    if count_parts(row.account_id) >= (limit := quota.get_item_limit(row.account_id, item_limits.PARTS)):
        raise TooManyParts(most=limit, owner=quota.get_owner_for_error(row.account_id, row.actor_id))
    start_bytes = rules.guess_start(number, size_bytes, others)
    slot = rules.find_lead_slot(start_bytes, size_bytes, others)
    leading_chunk = None if slot is None else _load_pieces(upload, range(slot, slot + 1)).get(slot)
    part = PartAttempt(
        number, name, size_bytes, start_bytes, leading_chunk.chunk_id if leading_chunk else "", row.next_slot or 0
    )
    _add_part(row.upload_id, part)
    _reserve(principal, row, keep)
    return part, leading_chunk and replace(leading_chunk, position=part.positions.start)


def reset_over_quota(upload_id: str, refused_part_bytes: int, lease_us: int) -> None:
    """Drop all the parts of an upload that exceeds the quota, and release its reservation.

    The upload stays open and records the size at which it was rejected: its parts plus `refused_part_bytes`. Its next
    part must reserve that much, so the client can't resend everything until there's enough space.

    Raises: UploadEnded.
    """
    row = _lock(upload_id)
    parts = _list_all_parts(upload_id)
    refused_bytes = max(row.refused_bytes, _sum_required_bytes(upload_id) + refused_part_bytes)
    _drop_parts(upload_id, parts)
    quota.unreserve(row.account_id, row.size_bytes)
    prepared.update_row(
        Upload.upload_id,
        upload_id,
        size_bytes=0,
        credit_bytes=0,
        refused_bytes=refused_bytes,
        lease_until_at=now() + lease_us,
    )


def check_part(upload_id: str, part: PartAttempt) -> None:
    """Check that a part hasn't been dropped by a newer attempt. Raises: UploadEnded."""
    if not UploadPart.select().where(_is_part(upload_id, part)).exists():
        raise UploadEnded


def finish_part(
    principal: Principal, upload_id: str, part: PartAttempt, *, is_whole: bool, keep: int, s3_metadata: str = ""
) -> None:
    """Finish an attempt to upload a part.

    A fully received part replaces any earlier part with the same number. An incomplete part is dropped.

    Raises: UploadEnded, including when a newer attempt has dropped this one.
    """
    row = _lock(upload_id)
    parts = _list_current_and_previous(upload_id, part.number)
    if part not in parts:
        raise UploadEnded
    if is_whole:
        dropped = [other for other in parts if other.number == part.number and other.is_whole]
    else:
        dropped = [part]
    _drop_parts(upload_id, dropped)
    # If the part has just been dropped, this updates no rows.
    stored_metadata = sealing.encrypt_digest(sealing.get_seal(row.owners_key, row.wrapped_key), s3_metadata)
    UploadPart.update(is_whole=True, s3_metadata=stored_metadata).where(_is_part(upload_id, part)).execute()
    _reserve(principal, row, keep)


def plan_layout(upload: MultipartUpload, parts: Sequence[PartAttempt], quorum: int) -> MultipartLayout:
    """Plan the chunks of the file made from these parts, and find the ones that are already stored.

    Chunks are recorded by slot, a number that's unique within the upload. A chunk that doesn't exactly match a stored
    one has to be assembled from byte ranges of others, and is stored in the special `ASSEMBLED_PART` part. Chunks
    assembled after an earlier call are reused. A stored chunk is only usable if it has `quorum` copies.

    Raises: UploadEnded, UploadBusy if a part has been replaced.
    """
    row = _lock(upload.upload_id)
    existing_parts = _list_all_parts(row.upload_id)
    stored = _load_pieces(upload, range(unused_chunks.LAST_POSITION))
    if not set(parts) <= set(existing_parts):
        raise UploadBusy

    # Keyed by slot, like all the dictionaries below.
    pieces: dict[int, VersionChunk] = {}
    for part in parts:
        pieces |= _get_part_chunks(part, stored)

    # Name the assembled part after its source chunks, so that a retry only finds it if they haven't changed.
    name = hash_chunk_ids(chunk.chunk_id for chunk in pieces.values()).hex()
    joined = next((part for part in existing_parts if part.number == ASSEMBLED_PART and part.name == name), None)
    if joined is None:
        _drop_parts(row.upload_id, [part for part in existing_parts if part.number == ASSEMBLED_PART])
        size_bytes = sum(part.size_bytes for part in parts)
        joined = PartAttempt(ASSEMBLED_PART, name, size_bytes, start_bytes=0, lead_id="", first_slot=row.next_slot or 0)
        _add_part(row.upload_id, joined)
    pieces |= _get_part_chunks(joined, stored)

    usable = {slot: chunk for slot, chunk in pieces.items() if len(chunk.holders) >= quorum}
    # Clients can download a file this large directly from the nodes, which requires uncompressed chunks, so don't reuse
    # compressed ones. There can only be any if the client declared a smaller size.
    if joined.size_bytes > DIRECT_THRESHOLD_BYTES:
        for slot in _list_compressed_slots(row.upload_id):
            usable.pop(slot, None)

    # A chunk is ready if it was already assembled in an earlier attempt, or if a part has a chunk with exactly its
    # bytes.
    assemblies = rules.arrange_chunks(parts, {slot: chunk.chunk_id for slot, chunk in pieces.items()})
    ready = []
    for slot, chunk in zip(joined.slots, assemblies, strict=True):
        in_part = None if chunk.ready_slot is None else usable.get(chunk.ready_slot)
        ready.append(usable.get(slot) or in_part)
    return MultipartLayout(joined, ready, [chunk.cuts for chunk in assemblies], pieces)


def finish(
    upload: MultipartUpload,
    parts: Sequence[PartAttempt],
    request: UploadRequest,
    content: ContentDigest,
    *,
    quorum: int,
    lease_us: int,
    limits: DriveLimits,
) -> UploadResult:
    """Commit the given parts as the newest version of the requested file, and drop all other parts.

    Raises: the same errors as `plan_layout`, `upload_start.begin` and `upload_commit.commit`. UploadBusy if `content`
    covers different chunks.
    """
    owner_id = tree.resolve_entry(request.principal, request.parent_id).owner_id
    tree.lock([owner_id, unused_chunks.get_upload_owner(upload.upload_id).account_id])
    row = _lock(upload.upload_id)
    layout = plan_layout(upload, parts, quorum)
    chunks = [chunk for chunk in layout.ready if chunk]
    if len(chunks) < len(layout.ready) or not content.covers_chunks(chunk.chunk_id for chunk in chunks):
        raise UploadBusy
    # A regular upload to the final target takes over the quota, chunks, data key and request ID. The request ID lets a
    # client that retries get the original response.
    quota.unreserve(row.account_id, row.size_bytes)
    prepared.update_row(Upload.upload_id, row.upload_id, state="abandoned", request_id=None)
    final_id = new_id()
    upload_start.begin(final_id, replace(request, size_bytes=layout.joined.size_bytes), [], lease_us, limits)
    # The chunks are already encrypted, with a key that may be wrapped for a different drive.
    wrapped_key = row.wrapped_key and sealing.rewrap_data_key(
        row.wrapped_key, row.owners_key, sealing.account_key(owner_id)
    )
    prepared.update_row(
        Upload.upload_id, final_id, wrapped_key=wrapped_key, request_id=row.request_id, next_slot=0, is_resumable=True
    )
    for chunk in chunks:
        prepared.update_row(UploadChunk.chunk_id, chunk.chunk_id, upload=final_id, position=chunk.position)
    unused_chunks.discard(row.upload_id)
    Upload.delete().where(Upload.upload_id == row.upload_id).execute()
    return upload_commit.commit(
        final_id,
        [],
        content.digest,
        quorum,
        limits.keep_versions,
        checksums=content.checksums,
        s3_metadata=request.get_s3_metadata(),
        rules=request.rules,
    )


def _has_target(principal: Principal, row: UploadRow) -> bool:
    return not isinstance(capture_result(find_target, principal, row.parent_id, row.name), CloudError)


def _request_id(name: str) -> str:
    return f"\N{SECTION SIGN}parts {name}"


def _build_lookup_key(principal: Principal, name: str) -> tuple[str, str]:
    request_id = UploadRequest(principal, "", "", 0, "", _request_id(name)).stored_request_id
    return principal.account_id, request_id


def _lock(upload_id: str) -> UploadRow:
    uploads.lock_drive(upload_id)
    row = _lock_open_upload(upload_id, now())
    if row is None:
        raise UploadEnded
    return row


def _reserve(principal: Principal, row: UploadRow, keep: int) -> None:
    """Resize the upload's quota reservation to fit its parts.

    The reservation is the largest of the declared size, the size at which the upload was previously rejected, and the
    total size of the parts. To grow it, we release it and reserve again, because its credit has to be recalculated. The
    credit is the size of the previous versions beyond `keep` that the commit will prune.

    Raises: QuotaExceeded, and the same errors as `find_target`.
    """
    size_bytes = max(row.announced_bytes, row.refused_bytes, _sum_required_bytes(row.upload_id))
    if size_bytes < row.size_bytes:
        quota.unreserve(row.account_id, row.size_bytes - size_bytes)
        prepared.update_row(
            Upload.upload_id, row.upload_id, size_bytes=size_bytes, credit_bytes=min(size_bytes, row.credit_bytes)
        )
    elif size_bytes > row.size_bytes:
        quota.unreserve(row.account_id, row.size_bytes)
        prepared.update_row(Upload.upload_id, row.upload_id, credit_bytes=0, entry_id=None)
        target = find_target(principal, row.parent_id, row.name)
        if target.owner_id != row.account_id:
            raise UploadEnded
        request = UploadRequest(principal, row.parent_id, row.name, size_bytes, "", "")
        claim = unwrap_single(quota.reserve([upload_start.build_quota_claim(request, target, keep)]))
        credited_id = upload_start.get_credited_file_id(target, claim)
        prepared.update_row(
            Upload.upload_id,
            row.upload_id,
            size_bytes=size_bytes,
            credit_bytes=claim.credit_bytes,
            entry_id=credited_id,
        )


def _list_parts(upload_id: str) -> list[PartAttempt]:
    return [part for part in _list_all_parts(upload_id) if part.number != ASSEMBLED_PART]


def _add_part(upload_id: str, part: PartAttempt) -> None:
    if part.slots.stop >= unused_chunks.LAST_POSITION or part.positions.stop >= unused_chunks.LAST_POSITION:
        raise UploadEnded
    UploadPart.insert(upload=upload_id, **asdict(part)).execute()
    # Even an empty part needs its own slot.
    prepared.update_row(Upload.upload_id, upload_id, next_slot=part.slots.stop + 1)


def _drop_parts(upload_id: str, parts: Sequence[PartAttempt]) -> None:
    for part in parts:
        unused_chunks.discard(upload_id, part.first_slot, part.slots.stop - 1)
        UploadPart.delete().where(_is_part(upload_id, part)).execute()


def _is_part(upload_id: str, part: PartAttempt) -> Expression:
    return (UploadPart.upload == upload_id) & (UploadPart.first_slot == part.first_slot)


def _load_pieces(upload: MultipartUpload, slots: range) -> dict[int, VersionChunk]:
    """Return the stored chunks by slot, with each chunk's position set to its slot."""
    pieces: dict[int, VersionChunk] = {}
    for slot, chunk_id, length, checksum, node_id in _list_stored_chunks(
        upload.upload_id, first=slots.start, stop=slots.stop
    ):
        replicas = pieces[slot].holders if slot in pieces else ()
        replicas += (ChunkReplica(node_id, is_good=True),) if node_id else ()
        pieces[slot] = VersionChunk(slot, chunk_id, length, checksum, replicas, upload.seal)
    return pieces


def _get_part_chunks(part: PartAttempt, stored: dict[int, VersionChunk]) -> dict[int, VersionChunk]:
    slot_positions = zip(part.slots, part.positions, strict=True)
    return {slot: replace(stored[slot], position=position) for slot, position in slot_positions if slot in stored}


_IS_MULTIPART = Upload.next_slot.is_null(False)
_IS_OPEN = Upload.state == SQL("'open'")


@prepared.row(UploadRow)
def _find_by_name(actor_id: str, request_id: str) -> ModelSelect[Upload]:
    return uploads.select_rows().where(Upload.actor_id == actor_id, Upload.request_id == request_id, _IS_MULTIPART)


@prepared.row(UploadRow)
def _lock_open_upload(upload_id: str, moment: int) -> Select:
    return locked(uploads.select_rows().where(Upload.upload_id == upload_id, _IS_OPEN, Upload.lease_until_at > moment))


@prepared.rows(PartAttempt)
def _list_all_parts(upload_id: str) -> ModelSelect[UploadPart]:
    return _select_parts(upload_id)


@prepared.rows(PartAttempt)
def _list_current_and_previous(upload_id: str, number: int) -> ModelSelect[UploadPart]:
    """Return the attempts with this number, and those with the nearest lower number."""
    other = UploadPart.alias()
    is_earlier = (other.upload == upload_id) & (other.number < number) & (other.number != ASSEMBLED_PART)
    previous = other.select(fn.MAX(other.number)).where(is_earlier)
    return _select_parts(upload_id).where((UploadPart.number == number) | (UploadPart.number == previous))


@prepared.number
def _sum_required_bytes(upload_id: str) -> Select:
    """Return the quota that an upload's parts need. A part that's being resent only counts once."""
    sizes = (
        UploadPart.select(fn.MAX(UploadPart.size_bytes).alias("size_bytes"))
        .where(UploadPart.upload == upload_id, UploadPart.number != ASSEMBLED_PART)
        .group_by(UploadPart.number)
        .alias("sizes")
    )
    return UploadPart.select(fn.SUM(sizes.c.size_bytes)).from_(sizes)


def _select_parts(upload_id: str) -> ModelSelect[UploadPart]:
    query = UploadPart.select(*(getattr(UploadPart, part_field.name) for part_field in fields(PartAttempt)))
    return query.where(UploadPart.upload == upload_id).order_by(UploadPart.number)


@prepared.number
def _count_drive_parts(owner_id: str) -> ModelSelect[UploadPart]:
    return _count_parts(owner_id)


@prepared.number
def _count_owner_parts(owner_id: str) -> ModelSelect[UploadPart]:
    return _count_parts(owner_id).where(IS_BY_OWNER)


def _count_parts(owner_id: str) -> ModelSelect[UploadPart]:
    return UploadPart.select(fn.COUNT(SQL("*"))).join(Upload).where(Upload.account == owner_id, _IS_OPEN)


@prepared.rows(tuple[int, str, int, str, str | None])
def _list_stored_chunks(upload_id: str, first: int, stop: int) -> ModelSelect[UploadChunk]:
    return (
        UploadChunk.select(
            UploadChunk.position, UploadChunk.chunk_id, UploadChunk.length, UploadChunk.checksum, Node.node_id
        )
        .join(Receipt, JOIN.LEFT_OUTER)
        .join(Node, JOIN.LEFT_OUTER, on=(Node.node_id == Receipt.node_id))
        .where(
            UploadChunk.upload == upload_id,
            UploadChunk.position >= first,
            UploadChunk.position < stop,
            UploadChunk.length.is_null(False),
        )
    )


@prepared.rows(int)
def _list_compressed_slots(upload_id: str) -> ModelSelect[UploadChunk]:
    return UploadChunk.select(UploadChunk.position).where(UploadChunk.upload == upload_id, UploadChunk.saved_bytes > 0)
