"""Write the rows of new versions, for uploads and for copies.

The columns come from the model, so that no path can leave one out. A copy is made inside the database, by INSERT …
SELECT: only new IDs and keys are sent, and the copy shares the chunks of its original.
"""

from __future__ import annotations

from dataclasses import dataclass, fields
from typing import TYPE_CHECKING, Any

from peewee import Value, ValuesList, chunked, fn

from cloudgrpc.meta import prepared
from cloudgrpc.meta.files import provenance
from cloudgrpc.meta.files.models import Entry, Extent, Version
from cloudgrpc.meta.models import fields_of
from cloudgrpc.meta.photos import captions, media
from cloudgrpc.meta.photos.models import Media, StoredCaption

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

# How many copies one statement inserts.
TWINS_AT_ONCE = 100


@dataclass(frozen=True)
class Twin:
    """The copy of a version, of an entry, or of both. The fields `like_…` belong to the original."""

    entry_id: str
    # A folder has no version, so both of these are None for it.
    like_version_id: str | None
    version_id: str | None
    # The content's data key, wrapped with the key of the copy's owner.
    wrapped_key: str
    # Both of these are None if the entry exists already, and only gets a version.
    like_id: str | None = None
    parent_id: str | None = None
    # These three replace the original's present name.
    name: str | None = None
    name_key: str | None = None
    sort_key: str | None = None


_COLUMNS = [field.name for field in fields(Twin)]


@prepared.change
def add_uploaded(
    *,
    version_id: str,
    entry_id: str,
    owner_id: str,
    number: int,
    size_bytes: int,
    digest: str,
    mime_type: str,
    created_at: int,
    made_by: str,
    wrapped_key: str,
    modified_ns: int | None,
    creation_s: int | None,
    mode: int | None,
    link_target: str,
    is_foreign: bool,
    claimed_by: str,
    checksums: str,
    is_extra: bool,
) -> Any:
    """Insert a version. This fails if the model has a column that is no parameter."""
    values = locals()
    return Version.insert({field: values[field.column_name] for field in fields_of(Version)})


def add_copies(
    twins: Sequence[Twin], owner_id: str, made_by: str, moment: int, *, number: int = 1, is_foreign: bool
) -> None:
    """Insert copies with their versions, extents, media and captions. Parents must come before their children.

    Each `Twin` names an original and the IDs of its copy. `made_by` is the author's address, and `number` the number of
    the new versions. `is_foreign` marks modes and link targets that the new owner did not choose.
    """
    # A prepared statement has a fixed number of parameters, so there are only two sizes of batches.
    batch_size = 1 if len(twins) == 1 else TWINS_AT_ONCE
    for batch in chunked(twins, batch_size):
        ids = [getattr(twin, column) for twin in batch for column in _COLUMNS]

        # A short batch is filled with rows of NULL, which match no original.
        ids += [None] * (batch_size * len(_COLUMNS) - len(ids))
        for statement in _STATEMENTS:
            statement(owner_id, made_by, moment, number, is_foreign, *ids)
    media.queue_new([twin.version_id for twin in twins if twin.version_id], moment)


def _copy_statement(key: Any) -> Callable[[str, str, int, int, bool, *tuple[str | None, ...]], int]:
    """Return the statement that copies those rows of one table whose column `key` names an original."""
    table = key.model

    @prepared.change
    def build(owner_id: str, made_by: str, moment: int, number: int, is_foreign: bool, *ids: str | None) -> Any:
        twin = ValuesList(list(chunked(ids, len(_COLUMNS)))).cte("twin", columns=_COLUMNS)
        values_by_table = {
            Entry: _entry_values(twin, owner_id, moment, is_foreign=is_foreign),
            Version: _version_values(twin, owner_id, made_by, moment, number, is_foreign=is_foreign),
            Extent: _unchanged(fields_of(Extent)) | {Extent.version: twin.c.version_id},
            Media: media.copied(twin.c.version_id, owner_id),
            StoredCaption: captions.copied(twin.c.entry_id, owner_id),
        }
        values = values_by_table[table]
        original_id = twin.c.like_id if table in {Entry, StoredCaption} else twin.c.like_version_id
        originals = table.select(*values.values()).join(twin, on=(original_id == key)).with_cte(twin)
        return table.insert_from(originals, list(values))

    return build


def _entry_values(twin: Any, owner_id: str, moment: int, *, is_foreign: bool) -> dict[Any, Any]:
    """Return the values of an entry's copy by column. The other columns get their defaults."""
    kept = [Entry.kind, Entry.modified_ns, Entry.mode, Entry.is_hidden]
    return _unchanged(kept) | {
        Entry.entry_id: twin.c.entry_id,
        Entry.account: owner_id,
        Entry.parent: twin.c.parent_id,
        Entry.name: fn.COALESCE(twin.c.name, Entry.name),
        Entry.name_key: fn.COALESCE(twin.c.name_key, Entry.name_key),
        Entry.sort_key: fn.COALESCE(twin.c.sort_key, Entry.sort_key),
        Entry.version_id: twin.c.version_id,
        Entry.created_at: moment,
        Entry.modified_at: moment,
        Entry.is_foreign: provenance.is_copy_foreign(Entry) | is_foreign,
    }


def _version_values(
    twin: Any, owner_id: str, made_by: str, moment: int, number: int, *, is_foreign: bool
) -> dict[Any, Any]:
    """Return the values of a version's copy by column."""
    return _unchanged(fields_of(Version)) | {
        Version.version_id: twin.c.version_id,
        Version.entry: twin.c.entry_id,
        Version.owner_id: owner_id,
        Version.number: number,
        Version.created_at: moment,
        Version.made_by: made_by,
        Version.wrapped_key: twin.c.wrapped_key,
        Version.is_foreign: Version.is_foreign | is_foreign,
        Version.is_extra: Value(False),
    }


def _unchanged(columns: Sequence[Any]) -> dict[Any, Any]:
    """Return values that give each of these columns what the original has in it."""
    return {column: column for column in columns}


# Foreign keys decide this order.
_STATEMENTS = [
    _copy_statement(key)
    for key in (Entry.entry_id, Version.version_id, Extent.version, Media.version, StoredCaption.entry)
]
