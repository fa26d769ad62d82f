"""Record uploads whose parts have any size and order. `core.transfers.multipart` explains how they fit together.

Such an upload is a resumable one whose reservation grows with its parts. Its target may be unknown until the end. So
`finish` begins an ordinary upload to the final target, hands it the chunks, and commits that one.

Clients choose the names of their uploads. Each access key has names of its own.
"""

from __future__ import annotations

from dataclasses import asdict, dataclass, field, fields, replace
from typing import TYPE_CHECKING, Any

from peewee import JOIN, SQL, fn

from cloudgrpc.core.accounts import items
from cloudgrpc.core.transfers import multipart as rules
from cloudgrpc.core.transfers.chunking import DIRECT_BYTES
from cloudgrpc.core.transfers.content import ids_digest
from cloudgrpc.core.transfers.multipart import Part
from cloudgrpc.errors import CloudError, TooManyParts, UploadBusy, UploadEnded, UploadUnknown
from cloudgrpc.meta import prepared
from cloudgrpc.meta.accounts import quota
from cloudgrpc.meta.db import locked, now
from cloudgrpc.meta.encryption import sealing
from cloudgrpc.meta.files import tree
from cloudgrpc.meta.files.chunk_lists import Holder, Piece
from cloudgrpc.meta.models import new_id
from cloudgrpc.meta.nodes.models import Node
from cloudgrpc.meta.replication import unused
from cloudgrpc.meta.transfers import beginning, committing, uploads
from cloudgrpc.meta.transfers.models import Receipt, Upload, UploadChunk, UploadPart
from cloudgrpc.meta.transfers.reservations import IS_BY_OWNER
from cloudgrpc.meta.transfers.upload_targets import find_target
from cloudgrpc.meta.transfers.uploads import UploadRequest, UploadRow, attempt, only

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.core.encryption.sealing import Seal
    from cloudgrpc.core.transfers.content import Content
    from cloudgrpc.core.transfers.multipart import Cut
    from cloudgrpc.meta.files.tree import Limits, Person
    from cloudgrpc.meta.transfers.uploads import Answer

# The part with this number receives the chunks that are put together from other parts.
JOINED = -1


@dataclass(frozen=True)
class Multipart:
    """An upload with its whole parts, in order."""

    upload_id: str
    parent_id: str
    # This is the name of the file.
    name: str
    # This is 0 if the size of the file is unknown.
    announced_bytes: int
    parts: Sequence[Part]
    # The answer is None until the upload is finished.
    answer: Answer | None
    seal: Seal | None = field(repr=False, compare=False)


@dataclass(frozen=True)
class Layout:
    """Where the chunks of the file are."""

    joined: Part
    # This list has an item for each position. It is None for a chunk that must still be put together.
    ready: list[Piece | None]
    # This list has an item for each position, too.
    cuts: list[list[Cut]]
    # The keys are slots.
    pieces: dict[int, Piece]


def begin(name: str, request: UploadRequest, lease_us: int, limits: Limits) -> None:
    """Open an upload under the client's `name` for it, unless it is open already.

    An earlier upload of that name is replaced if it has finished, has expired or has lost its target.
    `request.size_bytes` is 0 if the size is unknown.

    Raises: as `beginning.begin`.
    """
    request = replace(request, request_id=_request_id(name))
    named = _named(request.person, name)
    earlier = _by_name(*named)
    tree.lock([tree.reach(request.person, request.parent_id).owner_id, *([earlier.account_id] if earlier else [])])
    if earlier := _by_name(*named):
        if earlier.state == "open" and earlier.lease_until_at > now() and _has_target(request.person, earlier):
            return
        uploads.abandon(earlier.upload_id)
        prepared.update_row(Upload.upload_id, earlier.upload_id, request_id=None)
    upload_id = new_id()
    only(beginning.begin_all([beginning.PlannedUpload(upload_id, request, is_resumable=True)], lease_us, limits))
    prepared.update_row(Upload.upload_id, upload_id, next_slot=0, announced_bytes=request.size_bytes)


def find(person: Person, name: str) -> Multipart:
    """Return one of the person's uploads, finished or not. Raises: UploadUnknown, MasterKeyMissing, KeyDamaged."""
    row = _by_name(*_named(person, name))
    if row is None or (row.state == "open" and row.lease_until_at <= now()):
        raise UploadUnknown(upload_id=name)
    whole = [part for part in _parts(row.upload_id) if part.is_whole]
    seal = sealing.seal_of(row.owners_key, row.wrapped_key)
    return Multipart(row.upload_id, row.parent_id, row.name, row.announced_bytes, whole, row.answer(), seal)


def begin_part(
    person: Person, upload: Multipart, number: int, name: str, size_bytes: int, *, keep: int
) -> tuple[Part, Piece | None]:
    """Reserve quota and slots for a part, and return it with its lead. This ends a running try to send the same part.

    A slot is the number under which the upload records a chunk until its position in the file is certain. The part's
    offset is guessed from the other parts. If it lies inside a chunk, the lead is the last, incomplete chunk of the
    part before, with whose bytes this part's first chunk begins. `keep` is how many versions a file may have.

    Raises: UploadEnded, Missing (the folder), ReadOnlyShare, QuotaExceeded, TooManyParts.
    """
    row = _lock(upload.upload_id)
    parts = _parts(row.upload_id)
    # The sender has not noticed that `set_aside` dropped its earlier parts.
    if row.refused_bytes and number > 1 and not parts:
        raise UploadEnded
    running = [part for part in parts if part.number == number and not part.is_whole]
    _drop(row.upload_id, running)
    others = [part for part in parts if part not in running]
    # Other people's parts must not use up the owner's limit.
    count_parts = _parts_of_owner if row.actor_id == row.account_id else _parts_of_drive
    if count_parts(row.account_id) >= (limit := quota.limit_of(row.account_id, items.PARTS)):
        raise TooManyParts(most=limit, owner=quota.whose(row.account_id, row.actor_id))
    start_bytes = rules.guess_start(number, size_bytes, others)
    slot = rules.lead_slot(start_bytes, size_bytes, others)
    lead = None if slot is None else _pieces(upload, range(slot, slot + 1)).get(slot)
    part = Part(number, name, size_bytes, start_bytes, lead.chunk_id if lead else "", row.next_slot or 0)
    _reserve(person, row, [*others, part], keep)
    _add(row.upload_id, part)
    return part, lead and replace(lead, position=part.positions.start)


def set_aside(upload_id: str, refused_part_bytes: int, lease_us: int) -> None:
    """Drop all parts of an upload that does not fit into the quota, and free its reservation.

    The upload stays open, and remembers the size at which it was refused: its parts plus `refused_part_bytes`. Its next
    part must reserve that much, so the client cannot send everything again until it would fit.

    Raises: UploadEnded.
    """
    row = _lock(upload_id)
    parts = _all_parts(upload_id)
    refused_bytes = max(row.refused_bytes, rules.held_bytes(_parts(upload_id)) + refused_part_bytes)
    _drop(upload_id, parts)
    quota.unreserve(row.account_id, row.size_bytes)
    prepared.update_row(
        Upload.upload_id,
        upload_id,
        size_bytes=0,
        credit_bytes=0,
        refused_bytes=refused_bytes,
        lease_until_at=now() + lease_us,
    )


def check_part(upload_id: str, part: Part) -> None:
    """Check that no newer try has dropped a part. Raises: UploadEnded."""
    if not UploadPart.select().where(_is_part(upload_id, part)).exists():
        raise UploadEnded


def end_part(person: Person, upload_id: str, part: Part, *, is_whole: bool, keep: int) -> None:
    """Finish the attempt to send a part. If it arrived whole, it replaces the earlier part with its number.

    Otherwise the part itself is dropped. Raises: UploadEnded, also if a newer attempt has dropped this one.
    """
    row = _lock(upload_id)
    parts = _parts(upload_id)
    if part not in parts:
        raise UploadEnded
    if is_whole:
        dropped = [other for other in parts if other.number == part.number and other.is_whole]
    else:
        dropped = [part]
    _drop(upload_id, dropped)
    # If the part has just been dropped, this changes no row.
    UploadPart.update(is_whole=True).where(_is_part(upload_id, part)).execute()
    remaining = [other for other in parts if other not in dropped]
    _reserve(person, row, remaining, keep)


def lay_out(upload: Multipart, parts: Sequence[Part], quorum: int) -> Layout:
    """Plan the chunks of the file that consists of these parts, and find those that are already stored.

    What an earlier call has put together is used again. Raises: UploadEnded, UploadBusy if a part has been replaced.

    Chunks are recorded by slot, a number that is unique in the upload. A chunk that no part has exactly must be put
    together from cuts of others, and is stored in the special part JOINED. A chunk counts with `quorum` copies.
    """
    row = _lock(upload.upload_id)
    present = _all_parts(row.upload_id)
    stored = _pieces(upload, range(unused.LAST_POSITION))
    if not set(parts) <= set(present):
        raise UploadBusy

    # The keys are slots, as in all dictionaries below.
    pieces: dict[int, Piece] = {}
    for part in parts:
        pieces |= _of_part(part, stored)

    # The joined part is named after its sources, so that a repeated call finds it only if they are still the same.
    name = ids_digest(piece.chunk_id for piece in pieces.values()).hex()
    joined = next((part for part in present if part.number == JOINED and part.name == name), None)
    if joined is None:
        _drop(row.upload_id, [part for part in present if part.number == JOINED])
        size_bytes = sum(part.size_bytes for part in parts)
        joined = Part(JOINED, name, size_bytes, start_bytes=0, lead_id="", first_slot=row.next_slot or 0)
        _add(row.upload_id, joined)
    pieces |= _of_part(joined, stored)

    usable = {slot: piece for slot, piece in pieces.items() if len(piece.holders) >= quorum}
    # A file of this size can be downloaded with tickets, which need uncompressed chunks. It can have compressed ones
    # only if it was announced as shorter.
    if joined.size_bytes > DIRECT_BYTES:
        for slot in _compressed(row.upload_id):
            usable.pop(slot, None)

    # A chunk of the file is ready if an earlier call has put it together, or if a part has exactly its bytes.
    arranged = rules.arrange(parts, {slot: piece.chunk_id for slot, piece in pieces.items()})
    ready = []
    for slot, chunk in zip(joined.slots, arranged, strict=True):
        in_part = None if chunk.ready_slot is None else usable.get(chunk.ready_slot)
        ready.append(usable.get(slot) or in_part)
    return Layout(joined, ready, [chunk.cuts for chunk in arranged], pieces)


def finish(
    upload: Multipart,
    parts: Sequence[Part],
    request: UploadRequest,
    content: Content,
    *,
    quorum: int,
    lease_us: int,
    limits: Limits,
) -> Answer:
    """Make the parts the newest version of the requested file, and drop all others.

    Raises: as `lay_out`, `beginning.begin` and `committing.commit`. UploadBusy if `content` covers other chunks.
    """
    owner_id = tree.reach(request.person, request.parent_id).owner_id
    tree.lock([owner_id, unused.owner_of(upload.upload_id).account_id])
    row = _lock(upload.upload_id)
    layout = lay_out(upload, parts, quorum)
    chunks = [piece for piece in layout.ready if piece]
    if len(chunks) < len(layout.ready) or not content.is_of(piece.chunk_id for piece in chunks):
        raise UploadBusy
    # An ordinary upload to the final target takes over the quota, the chunks, the data key and the request ID. With
    # that ID, a client that repeats its request finds the reply.
    quota.unreserve(row.account_id, row.size_bytes)
    prepared.update_row(Upload.upload_id, row.upload_id, state="abandoned", request_id=None)
    final_id = new_id()
    beginning.begin(final_id, replace(request, size_bytes=layout.joined.size_bytes), [], lease_us, limits)
    # The chunks are encrypted already, with a key that may be wrapped for another drive.
    wrapped_key = row.wrapped_key and sealing.rewrapped(row.wrapped_key, row.owners_key, sealing.account_key(owner_id))
    prepared.update_row(
        Upload.upload_id, final_id, wrapped_key=wrapped_key, request_id=row.request_id, next_slot=0, is_resumable=True
    )
    for piece in chunks:
        prepared.update_row(UploadChunk.chunk_id, piece.chunk_id, upload=final_id, position=piece.position)
    unused.discard(row.upload_id)
    Upload.delete().where(Upload.upload_id == row.upload_id).execute()
    return committing.commit(final_id, [], content.digest, quorum, limits.keep_versions, checksums=content.checksums)


def _has_target(person: Person, row: UploadRow) -> bool:
    return not isinstance(attempt(find_target, person, row.parent_id, row.name), CloudError)


def _request_id(name: str) -> str:
    return f"\N{SECTION SIGN}parts {name}"


def _named(person: Person, name: str) -> tuple[str, str]:
    request_id = UploadRequest(person, "", "", 0, "", _request_id(name)).stored_request_id
    return person.account_id, request_id


def _lock(upload_id: str) -> UploadRow:
    uploads.lock_drive(upload_id)
    row = _open(upload_id, now())
    if row is None:
        raise UploadEnded
    return row


def _reserve(person: Person, row: UploadRow, parts: Sequence[Part], keep: int) -> None:
    """Make the upload's reservation fit these parts. Raises: QuotaExceeded, and as `find_target`.

    It is the largest of the announced size, the size at which the upload was once refused, and the size of the parts.
    To grow, it is released and made again, because its credit must be computed again. The credit is the size of the old
    versions beyond `keep` that the commit will push out.
    """
    size_bytes = max(row.announced_bytes, row.refused_bytes, rules.held_bytes(parts))
    if size_bytes < row.size_bytes:
        quota.unreserve(row.account_id, row.size_bytes - size_bytes)
        prepared.update_row(
            Upload.upload_id, row.upload_id, size_bytes=size_bytes, credit_bytes=min(size_bytes, row.credit_bytes)
        )
    elif size_bytes > row.size_bytes:
        quota.unreserve(row.account_id, row.size_bytes)
        prepared.update_row(Upload.upload_id, row.upload_id, credit_bytes=0, entry_id=None)
        target = find_target(person, row.parent_id, row.name)
        if target.owner_id != row.account_id:
            raise UploadEnded
        request = UploadRequest(person, row.parent_id, row.name, size_bytes, "", "")
        claim = only(quota.reserve([beginning.claim_for(request, target, keep)]))
        credited_id = beginning.credited_id(target, claim)
        prepared.update_row(
            Upload.upload_id,
            row.upload_id,
            size_bytes=size_bytes,
            credit_bytes=claim.credit_bytes,
            entry_id=credited_id,
        )


def _parts(upload_id: str) -> list[Part]:
    return [part for part in _all_parts(upload_id) if part.number != JOINED]


def _add(upload_id: str, part: Part) -> None:
    if part.slots.stop >= unused.LAST_POSITION or part.positions.stop >= unused.LAST_POSITION:
        raise UploadEnded
    UploadPart.insert(upload=upload_id, **asdict(part)).execute()
    # An empty part needs a slot of its own, too.
    prepared.update_row(Upload.upload_id, upload_id, next_slot=part.slots.stop + 1)


def _drop(upload_id: str, parts: Sequence[Part]) -> None:
    for part in parts:
        unused.discard(upload_id, part.first_slot, part.slots.stop - 1)
        UploadPart.delete().where(_is_part(upload_id, part)).execute()


def _is_part(upload_id: str, part: Part) -> Any:
    return (UploadPart.upload == upload_id) & (UploadPart.first_slot == part.first_slot)


def _pieces(upload: Multipart, slots: range) -> dict[int, Piece]:
    """Return the stored chunks by slot. Their positions are their slots."""
    found: dict[int, Piece] = {}
    for slot, chunk_id, length, checksum, node_id in _stored(upload.upload_id, first=slots.start, stop=slots.stop):
        holders = found[slot].holders if slot in found else ()
        holders += (Holder(node_id, is_good=True),) if node_id else ()
        found[slot] = Piece(slot, chunk_id, length, checksum, holders, upload.seal)
    return found


def _of_part(part: Part, stored: dict[int, Piece]) -> dict[int, Piece]:
    places = zip(part.slots, part.positions, strict=True)
    return {slot: replace(stored[slot], position=position) for slot, position in places if slot in stored}


_IN_PARTS = Upload.next_slot.is_null(False)
_IS_OPEN = Upload.state == SQL("'open'")


@prepared.row(UploadRow)
def _by_name(actor_id: str, request_id: str) -> Any:
    return uploads.select_rows().where(Upload.actor_id == actor_id, Upload.request_id == request_id, _IN_PARTS)


@prepared.row(UploadRow)
def _open(upload_id: str, moment: int) -> Any:
    return locked(uploads.select_rows().where(Upload.upload_id == upload_id, _IS_OPEN, Upload.lease_until_at > moment))


@prepared.rows(Part)
def _all_parts(upload_id: str) -> Any:
    query = UploadPart.select(*(getattr(UploadPart, one.name) for one in fields(Part)))
    return query.where(UploadPart.upload == upload_id).order_by(UploadPart.number)


@prepared.number
def _parts_of_drive(owner_id: str) -> Any:
    return _count_parts(owner_id)


@prepared.number
def _parts_of_owner(owner_id: str) -> Any:
    return _count_parts(owner_id).where(IS_BY_OWNER)


def _count_parts(owner_id: str) -> Any:
    return UploadPart.select(fn.COUNT(SQL("*"))).join(Upload).where(Upload.account == owner_id, _IS_OPEN)


@prepared.rows(tuple[int, str, int, str, str | None])
def _stored(upload_id: str, first: int, stop: int) -> Any:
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
def _compressed(upload_id: str) -> Any:
    return UploadChunk.select(UploadChunk.position).where(UploadChunk.upload == upload_id, UploadChunk.saved_bytes > 0)
