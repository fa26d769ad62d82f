"""Find files and folders by what a person types: a path, an ID, or a path within what others share.

The module `address` describes the paths. An ID has 32 hexadecimal digits.
"""

from __future__ import annotations

from contextlib import suppress
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

from cloudgrpc.client.address import (
    ID,
    ROOT,
    SHARED,
    SHARED_LIST,
    Address,
    address_of,
    is_pattern,
    literal_start,
    matcher,
)
from cloudgrpc.client.shared_with_me import Share, Shares, shared_with_me
from cloudgrpc.core.files.paged_lists import Passes
from cloudgrpc.core.files.paths import check_name, loose_key, name_key
from cloudgrpc.errors import InvalidField, Missing, Overloaded, UsageWrong
from cloudgrpc.pb import cloud_storage_pb2 as pb
from cloudgrpc.text.collation import sort_key

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from cloudgrpc.client.session import Session

PAGE = 1000

# A folder has this `file_count` if the gateway does not report the number.
UNTOLD = -1

# Valid names may begin with these, but a gateway refuses them as a prefix.
NO_NAMES = {".", ".."}


@dataclass(frozen=True)
class RemotePlace:
    """A file, a folder or a list of shares that exists at the gateway."""

    # The root folder has "". A list of shares has its path here, which is not an ID.
    entry_id: str
    # The root folder has the name "".
    name: str
    # This is the path as a person types it.
    path: str
    file: pb.FileEntry | None = None
    # This is None for a file, for the root folder and for lists of shares.
    folder: pb.FolderEntry | None = None
    # The permission is "own", "write" or "read".
    permission: str = "own"
    # This is "" if the gateway did not report the owner.
    owner_email: str = ""

    @property
    def is_folder(self) -> bool:
        """Whether this is a folder or a list of shares, not a file."""
        return self.file is None

    @property
    def is_deleted(self) -> bool:
        """Whether this is in the trash."""
        entry = self.file or self.folder
        return entry is not None and entry.is_deleted

    @property
    def is_shared_list(self) -> bool:
        """Whether this is `shared:` or `shared:OWNER`, which can be listed and entered but contains only shares."""
        return self.path.startswith(SHARED) and "/" not in self.path


ROOT_PLACE = RemotePlace("", "", str(ROOT))


@dataclass
class WorkingFolder:
    """The current folder of a shell, kept between commands."""

    address: Address = ROOT
    previous: Address = ROOT

    @property
    def path(self) -> str:
        """The path of the current folder."""
        return str(self.address)

    def go(self, address: Address) -> None:
        """Make `address` the current folder, and remember the previous one."""
        self.previous = self.address
        self.address = address


@dataclass
class Places:
    """Finds files and folders for the person who is signed in.

    `session`: the connection and session token to use. `working`: the folder to which relative paths refer.
    Create a new object for each command, because it reads the list of shares only once.
    """

    session: Session
    working: WorkingFolder
    # A name is also found if it differs only in its kinds of spaces or in direction marks.
    is_loose: bool = True
    # The shares are cached separately for each state of consent.
    _shares: dict[str, Shares] = field(default_factory=dict, init=False)
    # This request for a list is sent together with the next lookup.
    _listing: pb.ListFilesRequest | None = field(default=None, init=False)
    _first_page: tuple[pb.ListFilesRequest, pb.ListFilesResponse] | None = field(default=None, init=False)

    def find(self, word: str) -> RemotePlace:
        """Return what `word` names: a path or an ID.

        A word that looks like an ID is a path only if nothing has that ID.
        Raises: Missing; InvalidField if it cannot be a path.
        """
        check_word(word)
        if ID.fullmatch(word):
            with suppress(Missing):
                return self.by_id(word)
        return self.at(self.address(word))

    def folder(self, word: str) -> RemotePlace:
        """Return the folder that `word` names, if files can be stored in it.

        Raises: Missing, InvalidField; UsageWrong if it is a file or a list of shares.
        """
        found = self.find(word)
        if not found.is_folder:
            raise UsageWrong(reason=f"{found.path} is a file, not a folder")
        if found.is_shared_list:
            raise UsageWrong(reason=f"{found.path} is a list of items shared with you; choose a folder inside it")
        return found

    def new(self, word: str) -> tuple[RemotePlace, str]:
        """Return the existing folder and the name for something that is to be created at the path `word`.

        Something with that name may exist already.
        Raises: Missing, InvalidField; UsageWrong if it would lie in a file or in a list of shares.
        """
        check_word(word)
        address = self.address(word)
        last = word.rstrip("/").rpartition("/")[2]
        if last in {"", ".", ".."} or not address.names:
            raise InvalidField(field="path", reason=f"{word} isn't a valid name for a new file or folder")
        check_name(address.name, "path")
        return self._require_folder(self.at(address.parent)), address.name

    def expand(self, words: Sequence[str]) -> list[RemotePlace]:
        """Return everything that the words name, without duplicates. Any part of a path may have wildcards.

        A part is a pattern only if nothing has exactly that name, wildcards included.
        Raises: Missing, also if a pattern matches nothing; InvalidField.
        """
        found = {place.path: place for word in words for place in self._expand(word)}
        return list(found.values())

    def expect_listing(self, *, with_trash: bool, with_checksums: bool, briefly: bool) -> None:
        """Let the next lookup also bring the first of these `pages` if it finds a folder. This saves a round trip."""
        self._listing = _list_request("", PAGE, with_trash=with_trash, with_checksums=with_checksums, briefly=briefly)

    def children(
        self, folder: RemotePlace, prefix: str = "", page: int = PAGE, *, briefly: bool = False
    ) -> Iterator[RemotePlace]:
        """Yield what a folder contains, folders first, each kind in natural order.

        `prefix`: only entries whose names begin with it, in the order of code points. `page`: the number of entries per
        request. `briefly`: as in `pages`. Raises: Missing.
        """
        pages = self.pages(folder, prefix, size=page, with_checksums=not briefly, briefly=briefly)
        return (place for each in pages for place in each)

    def pages(
        self,
        folder: RemotePlace,
        prefix: str = "",
        *,
        with_trash: bool = False,
        size: int = PAGE,
        with_checksums: bool = True,
        ahead: bool = False,
        briefly: bool = False,
        with_stamps: bool = False,
    ) -> Iterator[list[RemotePlace]]:
        """Yield what a folder contains in lists of at most `size` entries. Those renamed meanwhile may come last.

        `prefix`: only entries whose names begin with it. `with_trash`: include deleted entries.
        `ahead`: request the next page while the caller works on this one.
        `briefly`: files need only ID, name, size, time of change and link target. Raises: Missing, FolderBusy.
        """
        if folder.is_shared_list:
            yield [place for place in self._shared_children(folder) if _begins(place.name, prefix)]
            return
        request = _list_request(prefix, size, with_trash=with_trash, with_checksums=with_checksums, briefly=briefly)
        request.session_token = self.session.token
        request.folder_id = folder.entry_id
        request.with_stamp = with_stamps
        # A rename between two pages can move an entry into a page that was already read. So the folder is listed
        # again if its count of renames has changed, and `passes` filters out the entries that were already yielded.
        passes = Passes(folder.path)
        while True:
            renames = []
            for page in self._replies(request, ahead=ahead):
                renames.append(page.rename_count)
                # Filter here, too: an older gateway ignores the prefix and sends all entries.
                found = members_of(folder, page)
                yield [place for place in found if _begins(place.name, prefix) and passes.is_new(place.entry_id)]
            if passes.is_complete(renames[0], renames[-1]):
                return

    def _replies(self, request: pb.ListFilesRequest, *, ahead: bool) -> Iterator[pb.ListFilesResponse]:
        """Yield the pages of one pass over a folder. `ahead`: request the next page before this one is yielded.

        The first page needs no call if the lookup of the folder has brought it along (see `expect_listing`).
        """
        method = self.session.gateway.files.ListFiles
        known = self._first_page
        self._first_page = None
        page = known[1] if known and known[0] == request else self.session.call(method, request)
        while True:
            request.page_token = page.next_page_token
            following = self.session.gateway.begin(method, request) if ahead and page.next_page_token else None
            yield page
            if not page.next_page_token:
                return
            try:
                page = following() if following else self.session.call(method, request)
            except Overloaded:
                if not following:
                    raise
                # Unlike the request that was sent ahead, this call waits until the gateway is ready.
                page = self.session.call(method, request)

    def address(self, word: str) -> Address:
        """Return the address of a path that was typed in the current folder, whether it exists or not."""
        return address_of(word, self.working.address)

    def near(self, place: RemotePlace) -> str:
        """Return the path relative to the current folder if the place lies below it, else the full path."""
        return place.path.removeprefix(f"{self.working.path.rstrip('/')}/") or place.path

    def at(self, address: Address) -> RemotePlace:
        """Return what exists at an address. Raises: Missing; InvalidField for a name that no file can have."""
        if address == ROOT:
            return ROOT_PLACE
        if address.is_shared_list:
            return self._shared_list(address)
        if not address.is_shared:
            return self._resolve(address, "", address.names)
        share = self._share(address)
        place = self._resolve(address, share.entry.file_id, address.names[2:])
        return place if address.names[2:] else replace(place, name=share.name)

    def with_details(self, place: RemotePlace) -> RemotePlace:
        """Return the place with all details that the gateway has; listings contain only some. Raises: Missing."""
        if place.is_shared_list:
            return place
        found = _place(self._resolved("", place.entry_id), place.path)
        return replace(found, name=place.name) if place.path.startswith(SHARED) else found

    def by_id(self, word: str) -> RemotePlace:
        """Return the file or folder with this ID, with the path that this person would type for it. Raises: Missing."""
        reply = self._resolved("", word.lower())
        if reply.permission == "own":
            return _place(reply, reply.path)
        # For a share the gateway's path begins with the shared folder, which may have another name in this person's
        # list.
        top, *below = address_of(reply.path).names
        shares = self._shared_by(reply.owner_email).values()
        name = next((share.name for share in shares if share.entry.share_token == reply.share_token), top)
        address = Address((reply.owner_email, name, *below), is_shared=True)
        return replace(_place(reply, str(address)), name=address.name)

    def _require_folder(self, place: RemotePlace) -> RemotePlace:
        if not place.is_folder or place.is_shared_list:
            raise UsageWrong(reason=f"can't create anything in {place.path} because it isn't a folder")
        return place

    def _resolve(self, address: Address, start_id: str, names: Sequence[str]) -> RemotePlace:
        try:
            reply = self._resolved("/" + "/".join(names), start_id)
        except Missing as error:
            if not address.is_shared:
                raise
            raise Missing(what=str(address)) from error
        return _place(reply, str(_as_stored(address, reply.path, len(names))))

    def _resolved(self, path: str, start_id: str) -> pb.ResolvePathResponse:
        """Ask the gateway what lies at `path` below the entry with the ID `start_id`, where "" is the root folder.

        With `loosely`, names also match if they differ only in kinds of spaces or in direction marks. If
        `expect_listing` has announced a listing, the reply brings the folder's first page, which is kept for
        `_replies` and saves a round trip.
        """
        listing = self._listing
        self._listing = None
        request = pb.ResolvePathRequest(
            session_token=self.session.token, path=path, folder_id=start_id, loosely=self.is_loose, listing=listing
        )
        reply = self.session.call(self.session.gateway.files.ResolvePath, request)
        if listing is not None and reply.HasField("listing"):
            listing.session_token = self.session.token
            listing.folder_id = reply.folder.folder_id
            self._first_page = listing, reply.listing
        return reply

    def _expand(self, word: str) -> list[RemotePlace]:
        """Return what one word names. Its wildcards are expanded only if nothing has exactly that path."""
        check_word(word)
        address = self.address(word)
        # The names of the current folder are never patterns, even if it no longer exists.
        typed = set(word.removeprefix(SHARED).split("/"))
        patterns = [index for index, name in enumerate(address.names) if name in typed and is_pattern(name)]
        if not patterns:
            return [self.find(word)]
        try:
            return [self.at(address)]
        except (Missing, InvalidField):
            # Nothing has exactly this name, or the pattern is not a valid name.
            found = self._matching(address, patterns[0])
        if not found:
            raise Missing.told(f"No files or folders match {word}.")
        return found

    def _matching(self, address: Address, first: int) -> list[RemotePlace]:
        """Return what matches an address. `first`: the index of its first name that may be a pattern."""
        names = list(address.names)
        try:
            found = [self.at(Address(tuple(names[:first]), address.is_shared))]
        except Missing:
            return []
        for name in names[first:]:
            found = [inner for place in found if place.is_folder for inner in self._match_in(place, name)]
        return found

    def _match_in(self, folder: RemotePlace, name: str) -> list[RemotePlace]:
        """Return what a folder contains under exactly this name, or else what matches it as a pattern."""
        with suppress(Missing, InvalidField):
            return [self.at(address_of(folder.path).child(name))]
        if not is_pattern(name):
            return []
        fits = matcher(name)
        found = (place for place in self.children(folder, sure_start(name)) if fits(place.name))
        return sorted(found, key=natural_key)

    def _shared_list(self, address: Address) -> RemotePlace:
        """Return the place of `shared:` or `shared:OWNER`. Raises: Missing if that person shares nothing with me."""
        if address != SHARED_LIST and not self._shared_by(address.name):
            raise Missing(what=str(address))
        return RemotePlace(str(address), address.name, str(address), permission="read")

    def _shared_children(self, listing: RemotePlace) -> Iterator[RemotePlace]:
        address = address_of(listing.path)
        if address == SHARED_LIST:
            for owner in sorted(self._shared(), key=sort_key):
                yield self._shared_list(address.child(owner))
            return
        shares = self._shared_by(address.name).values()
        yield from sorted((_shared_place(address.child(share.name), share) for share in shares), key=natural_key)

    def _share(self, address: Address) -> Share:
        """Return the share in which an address `shared:OWNER/NAME/...` lies. Raises: Missing.

        A name that differs only in kinds of spaces or in direction marks matches if it fits exactly one share.
        """
        owner, top, *_ = address.names
        shares = self._shared_by(owner)
        alike = [share for name, share in shares.items() if loose_key(name) == loose_key(top)]
        share = alike[0] if self.is_loose and len(alike) == 1 else shares.get(name_key(top))
        if share is None:
            raise Missing(what=str(address))
        return share

    def _shared_by(self, owner: str) -> dict[str, Share]:
        """Read the waiting shares only if needed, because strangers decide how many there are."""
        return self._shared("accepted").get(owner.lower()) or self._shared("waiting").get(owner.lower(), {})

    def _shared(self, consent: str = "") -> Shares:
        if consent not in self._shares:
            self._shares[consent] = shared_with_me(self.session, consent)
        return self._shares[consent]


def natural_key(place: RemotePlace) -> tuple[bool, str]:
    """Return a key for the order of a folder's list."""
    return not place.is_folder, sort_key(place.name)


def members_of(folder: RemotePlace, page: pb.ListFilesResponse) -> list[RemotePlace]:
    return [*(_inner_folder(folder, one) for one in page.folders), *(_inner_file(folder, one) for one in page.files)]


def check_word(word: str) -> None:
    """Refuse an empty word: a script's unset variable must not mean the current folder. Raises: InvalidField."""
    if not word:
        raise InvalidField(field="path", reason="must not be empty")
    try:
        word.encode()
    except UnicodeEncodeError as error:
        raise InvalidField(field="path", reason=f"{word} isn't valid UTF-8") from error


def sure_start(pattern: str) -> str:
    """Return a prefix to list by. It avoids spaces, of which there are many, and scripts with direction marks."""
    start = literal_start(pattern).partition(" ")[0]
    return start if start.isascii() else ""


def _list_request(
    prefix: str, size: int, *, with_trash: bool, with_checksums: bool, briefly: bool
) -> pb.ListFilesRequest:
    """Build the request for a folder's list, without the session token and the folder's ID.

    `briefly`: files need only ID, name, size, time of change and link target. A list by prefix comes in the order of
    code points instead of the natural order. The gateway refuses "." and ".." as prefixes, so the caller filters by
    those itself.
    """
    return pb.ListFilesRequest(
        include_deleted=with_trash,
        page_size=size,
        name_prefix="" if prefix in NO_NAMES else prefix,
        without_checksums=not with_checksums,
        is_brief=briefly,
        natural_order=not prefix,
    )


def _as_stored(address: Address, stored_path: str, count: int) -> Address:
    """Return the address with the stored spelling for those of its last `count` names that were found loosely."""
    names = list(address.names)
    for back, stored in enumerate(address_of(stored_path).names[::-1][:count], 1):
        if name_key(stored) != name_key(names[-back]) and loose_key(stored) == loose_key(names[-back]):
            names[-back] = stored
    return Address(tuple(names), address.is_shared)


def _begins(name: str, prefix: str) -> bool:
    return not prefix or name_key(name).startswith(name_key(prefix))


def _place(reply: pb.ResolvePathResponse, path: str) -> RemotePlace:
    """Convert the gateway's answer to a lookup into a place. `path`: the path as this person types it."""
    file = reply.file if reply.HasField("file") else None
    folder = None if file else reply.folder
    return RemotePlace(
        entry_id=file.file_id if file else reply.folder.folder_id,
        name=file.filename if file else reply.folder.folder_name,
        path=path,
        file=file,
        folder=folder,
        permission=reply.permission or "own",
        owner_email=reply.owner_email,
    )


def _inner_file(folder: RemotePlace, entry: pb.FileEntry) -> RemotePlace:
    path = f"{folder.path.rstrip('/')}/{entry.filename}"
    return RemotePlace(entry.file_id, entry.filename, path, entry, permission=folder.permission)


def _inner_folder(folder: RemotePlace, entry: pb.FolderEntry) -> RemotePlace:
    path = f"{folder.path.rstrip('/')}/{entry.folder_name}"
    return RemotePlace(entry.folder_id, entry.folder_name, path, folder=entry, permission=folder.permission)


def _shared_place(address: Address, share: Share) -> RemotePlace:
    """Build a place from the list of shares, which has fewer details than a folder's listing."""
    entry = share.entry
    path = str(address)
    if entry.is_folder:
        folder = pb.FolderEntry(folder_id=entry.file_id, folder_name=entry.filename, file_count=UNTOLD, is_shared=True)
        folder.total_bytes = entry.total_bytes
        return RemotePlace(entry.file_id, share.name, path, folder=folder, permission=entry.permission)
    file = pb.FileEntry(file_id=entry.file_id, filename=entry.filename, file_size=entry.file_size, is_shared=True)
    return RemotePlace(entry.file_id, share.name, path, file, permission=entry.permission)
