"""Write the rows of new versions. The columns come from the model, so that no path can leave one out."""

from __future__ import annotations

from dataclasses import dataclass, fields
from typing import TYPE_CHECKING, Any

from peewee import Value, ValuesList, chunked

from cloudgrpc.meta import prepared
from cloudgrpc.meta.files.models import Entry, Extent, Version
from cloudgrpc.meta.models import fields_of
from cloudgrpc.meta.photos import media
from cloudgrpc.meta.photos.models import Media

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

TWINS_AT_ONCE = 100  # how many copies one statement inserts


@dataclass(frozen=True)
class Twin:
    """The copy of a version, of an entry, or of both. The fields `like_…` belong to the original."""

    entry_id: str
    like_version_id: str | None  # None for a folder
    version_id: str | None
    wrapped_key: str  # the content's data key, wrapped with the key of the copy's owner
    like_id: str | None = None  # None if the entry exists already
    parent_id: str | None = None


_COLUMNS = [field.name for field in fields(Twin)]


@prepared.change
def add_uploaded(
    *,
    version_id: str,
    entry_id: str,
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
    """Insert copies, parents before their children. Only IDs and keys go to the database, which copies the rest."""
    count = 1 if len(twins) == 1 else TWINS_AT_ONCE
    for batch in chunked(twins, count):
        ids = [getattr(twin, column) for twin in batch for column in _COLUMNS]
        ids += [None] * (count * len(_COLUMNS) - len(ids))  # unused rows match nothing
        for statement in _STATEMENTS:
            statement(owner_id, made_by, moment, number, is_foreign, *ids)
    media.queue_new([twin.version_id for twin in twins if twin.version_id], moment)


def _copying(key: Any) -> Callable[[str, str, int, int, bool, *tuple[str | None, ...]], int]:
    """Return the statement that copies the rows whose column `key` names an original."""

    @prepared.change
    def build(owner_id: str, made_by: str, moment: int, number: int, is_foreign: bool, *ids: str | None) -> Any:
        twin = ValuesList(list(chunked(ids, len(_COLUMNS)))).cte("twin", columns=_COLUMNS)
        values = _copied(twin, owner_id, made_by, moment, number, is_foreign=is_foreign)[key.model]
        like_id = twin.c.like_id if key.model is Entry else twin.c.like_version_id
        query = key.model.select(*values.values()).join(twin, on=(like_id == key)).with_cte(twin)
        return key.model.insert_from(query, list(values))

    return build


def _copied(twin: Any, owner_id: str, made_by: str, moment: int, number: int, *, is_foreign: bool) -> dict[Any, Any]:
    """Return the values of a copy, by table and column."""
    kept = Entry.kind, Entry.name, Entry.name_key, Entry.sort_key, Entry.modified_ns, Entry.mode
    entry = {field: field for field in kept} | {
        Entry.entry_id: twin.c.entry_id,
        Entry.account: owner_id,
        Entry.parent: twin.c.parent_id,
        Entry.version_id: twin.c.version_id,
        Entry.created_at: moment,
        Entry.modified_at: moment,
        Entry.is_foreign: Entry.is_foreign | is_foreign,
    }
    version = {field: field for field in fields_of(Version)} | {
        Version.version_id: twin.c.version_id,
        Version.entry: twin.c.entry_id,
        Version.number: number,
        Version.created_at: moment,
        Version.made_by: made_by,
        Version.wrapped_key: twin.c.wrapped_key,
        Version.is_foreign: Version.is_foreign | is_foreign,
        Version.is_extra: Value(False),
    }
    extent = {field: field for field in fields_of(Extent)} | {Extent.version: twin.c.version_id}
    return {Entry: entry, Version: version, Extent: extent, Media: media.copied(twin.c.version_id, owner_id)}


_STATEMENTS = [_copying(key) for key in (Entry.entry_id, Version.version_id, Extent.version, Media.version)]
