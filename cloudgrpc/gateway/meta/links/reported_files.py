"""Work out exactly which content to block when a link is taken down.

Hours can pass between a report and the admin's decision, during which the owner can overwrite, move or delete the file.
So each report takes a snapshot of the sizes and digests at the reported path. A takedown blocks that snapshot, plus
every version that the files at those paths have had since the link was created.

Paths are relative to the link, as in its URLs. In an album, the first path segment is the member number.
"""

from __future__ import annotations

from collections import defaultdict
from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.errors import InvalidField
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.db import rows
from cloudgrpc.gateway.meta.files import tree
from cloudgrpc.gateway.meta.files.kept_items import HAS_REPLACED_VERSIONS
from cloudgrpc.gateway.meta.files.models import Entry, Version
from cloudgrpc.gateway.meta.links import albums, takedowns
from cloudgrpc.gateway.meta.links.models import Link, ReportedFile
from cloudgrpc.gateway.meta.links.takedowns import TakedownContent
from cloudgrpc.gateway.meta.models import new_id

if TYPE_CHECKING:
    from collections.abc import Collection, Sequence

WHOLE_LINK = "/"

# Anyone can send a report, so the folder snapshots for each link are capped. A takedown still finds the remaining
# files, unless they have left the folder by then.
MAX_SNAPSHOT_FILES = 1000


@dataclass(frozen=True)
class _Target:
    """A path within a link, in the owner's spelling, and the entries that are currently there."""

    path: str
    entry_ids: list[str]


def remember(link: Link, path: str) -> None:
    """Take the snapshot for a report.

    The snapshot contains the size and digest of the newest version of each file at or under `path`, except those
    already recorded by an earlier report of that path. A path that doesn't exist is treated as the whole link, so it
    reveals nothing. An upload-only ("drop") link shows no files, so it gets no snapshot.
    """
    if link.access == "drop":
        return
    target = _resolve_path(link, path) or _build_link_target(link)
    earlier = _load_snapshot(link.link_id)
    known = {(row.entry_id, _to_content(row)) for row in earlier if row.path == target.path}

    # Even over the limit, each report adds one file, so that reporting a single file always works.
    limit = max(1, MAX_SNAPSHOT_FILES - len(earlier))
    newest_ids = tree.select_entries(tree.subtree_cte(Entry.entry_id.in_(target.entry_ids)), Entry.version_id)
    for version in list(Version.select().where(Version.version_id.in_(newest_ids)).limit(limit)):
        content = takedowns.identify_content(link.account_id, version)
        if (version.entry_id, content) not in known:
            ReportedFile.create(
                reported_id=new_id(),
                account=link.account_id,
                link_id=link.link_id,
                path=target.path,
                entry_id=version.entry_id,
                size_bytes=content.size_bytes,
                digest=content.digest,
            )


def delete_snapshot(link_id: str) -> None:
    ReportedFile.delete().where(ReportedFile.link_id == link_id).execute()


def list_paths_by_link(link_ids: Sequence[str]) -> dict[str, list[str]]:
    """Return the sorted reported paths by link ID. Any other link maps to an empty list."""
    query = ReportedFile.select(ReportedFile.link_id, ReportedFile.path).where(ReportedFile.link_id.in_(link_ids))
    paths = defaultdict(list)
    for link_id, path in sorted(rows(query.distinct())):
        paths[link_id].append(path)
    return paths


def find_contents_to_block(link_id: str, link: Link | None, chosen_paths: Sequence[str]) -> set[TakedownContent]:
    """Return the content at the paths the admin chose, falling back to the reported paths, then to all files.

    `link` is None if the owner has disabled it. Raises: InvalidField for an unknown path, or if no content is known.
    """
    snapshot = _load_snapshot(link_id)
    if link is None and not snapshot:
        raise InvalidField(
            field="link",
            reason="has been disabled, so its content is unknown; dismiss the report or suspend the owner's links",
        )
    if link and link.access == "drop":
        return set()

    reported_paths = {row.path for row in snapshot}
    paths = {"/" + path.strip("/") for path in chosen_paths} or reported_paths or {WHOLE_LINK}
    file_ids = {row.entry_id for row in snapshot if row.path in paths or WHOLE_LINK in paths}
    for path in paths:
        target = _resolve_path(link, path) if link else None
        if target:
            file_ids |= _find_file_ids_below(target.entry_ids)
        elif path not in {*reported_paths, WHOLE_LINK}:
            raise InvalidField(field="paths", reason=f"the link doesn't contain a file or folder at {path}")

    contents = {_to_content(row) for row in snapshot if row.entry_id in file_ids}
    if link:
        contents |= _list_contents_since_creation(link, file_ids)
    return contents


def _load_snapshot(link_id: str) -> list[ReportedFile]:
    return list(ReportedFile.select().where(ReportedFile.link_id == link_id))


def _to_content(row: ReportedFile) -> TakedownContent:
    return TakedownContent(row.size_bytes, row.digest)


def _build_link_target(link: Link) -> _Target:
    return _Target(WHOLE_LINK, takedowns.get_linked_entry_ids(link))


def _resolve_path(link: Link, path: str) -> _Target | None:
    """Return what is at a path within the link, even if the link's folder is in the trash.

    Return None if nothing is there. The returned path is normalised, so that reports of the same file match.
    """
    names = [name for name in tree.replace_nul(path).split("/") if name]
    if not names:
        return _build_link_target(link)

    entry_id: str | None = link.entry_id
    segments = []
    if link.album_id:
        number = names.pop(0)
        entry_id = albums.resolve_member(link.album_id, number)
        segments.append(number.lstrip("0"))
    if entry_id is None:
        return None

    for name in names:
        child = tree.find_live_child(entry_id, name)
        if child is None:
            return None
        entry_id = child.entry_id
        segments.append(child.name)
    return _Target("/" + "/".join(segments), [entry_id])


def _find_file_ids_below(entry_ids: Sequence[str]) -> set[str]:
    file_ids = set()
    for batch in tree.split_batches(entry_ids):
        below = tree.subtree_cte(Entry.entry_id.in_(batch))
        files = tree.select_entries(below, Entry.entry_id).where(Entry.kind == "file")
        file_ids |= {file_id for (file_id,) in rows(files)}
    return file_ids


def _list_contents_since_creation(link: Link, file_ids: Collection[str]) -> set[TakedownContent]:
    """Return everything these files have contained since the link was created, including at its creation."""
    at_creation: dict[str, Version] = {}
    later = []
    for batch in tree.split_batches(list(file_ids)):
        # A removed account's rows remain for a while, but its key is gone.
        versions = Version.select().join(Account, on=(Account.account_id == Version.owner_id))
        # The owner can still restore the versions that a backup key has replaced.
        holders = Entry.select(Entry.entry_id, Entry.replaced_file_id).where(HAS_REPLACED_VERSIONS)
        file_id_by_holder = dict(rows(holders.where(Entry.replaced_file_id.in_(batch))))
        found = [
            version
            for entry_ids in tree.split_batches([*batch, *file_id_by_holder])
            for version in versions.where(Version.entry.in_(entry_ids), Account.root_id != "")
        ]
        for version in sorted(found, key=lambda version: version.number):
            if version.created_at < link.created_at:
                at_creation[file_id_by_holder.get(version.entry_id, version.entry_id)] = version
            else:
                later.append(version)
    # If the link's folder was transferred after the report, the reported files are in the former owner's drive.
    return {takedowns.identify_content(version.owner_id, version) for version in [*at_creation.values(), *later]}
