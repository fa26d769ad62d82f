"""Decide what a public link allows, and how to name the files that visitors upload."""

from __future__ import annotations

import unicodedata
from dataclasses import dataclass, fields
from typing import TYPE_CHECKING, Any

from cloudgrpc.core import faults
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.files import paths
from cloudgrpc.errors import InvalidField, LinkTooLong

if TYPE_CHECKING:
    from collections.abc import Mapping

# Maps an invitation link's access level to the permission of the share that it creates.
JOINS = {"join_read": "read", "join_write": "write"}

ACCESS = {
    "read": "download",
    "upload": "download and upload",
    "drop": "upload only",
    "join_read": "join to view",
    "join_write": "join to view and edit",
}
LABEL_LETTERS = 200
SENDER_BYTES = 80


@dataclass(frozen=True)
class LinkTerms:
    """The link settings chosen by the owner. The fields are columns of the `link` table."""

    access: str
    label: str
    password_hash: str
    max_downloads: int
    max_upload_bytes: int
    notify: bool
    until_at: int | None
    hide_position: bool = False

    @classmethod
    def from_row(cls, row: Mapping[str, Any]) -> LinkTerms:
        return cls(**{field.name: row[field.name] for field in fields(cls)})

    @property
    def may_read(self) -> bool:
        return self.access in {"read", "upload"}

    @property
    def may_upload(self) -> bool:
        return self.access in {"upload", "drop"}

    @property
    def is_invitation(self) -> bool:
        return self.access in JOINS

    def check(self, *, is_folder: bool, is_album: bool = False) -> None:
        """Check that the settings are compatible with each other and the link's target. Raises: InvalidField.

        The expiry time is checked separately, by `LinkPolicy.check_end`. An invitation link shares the folder with a
        signed-in visitor, so the protections for public downloads don't apply to it.
        """
        if self.access not in ACCESS:
            raise InvalidField(field="access", reason="must be read, upload, drop, join_read or join_write")
        if self.is_invitation and not is_folder:
            raise InvalidField(field="access", reason="invitation links are only available for folders")
        if self.is_invitation and (self.password_hash or self.max_downloads or self.hide_position):
            reason = "an invitation link can't have a password, limit downloads or hide locations"
            raise InvalidField(field="access", reason=reason)
        if self.may_upload and not (is_folder or is_album):
            raise InvalidField(field="access", reason="only links to folders or albums can accept uploads")
        if len(self.label) > LABEL_LETTERS or any(unicodedata.category(letter) == "Cc" for letter in self.label):
            raise InvalidField(field="label", reason=faults.NotOneLine(maximum=LABEL_LETTERS))
        if self.max_downloads < 0:
            raise InvalidField(field="max_downloads", reason=faults.Negative())
        if self.max_upload_bytes <= 0:
            raise InvalidField(field="max_upload_bytes", reason=faults.NotPositive())


@dataclass(frozen=True)
class LinkPolicy:
    """The link policy set by the admin. 0 days means no expiry."""

    default_days: int
    max_days: int
    upload_bytes: int

    def defaults(self, now: int) -> LinkTerms:
        days = min(filter(None, [self.default_days, self.max_days]), default=0)
        return LinkTerms("read", "", "", 0, self.upload_bytes, True, now + days * DAY_US if days else None)

    def check_end(self, until_at: int | None, now: int) -> None:
        """Validate the expiry time chosen by the owner. Raises: InvalidField, LinkTooLong."""
        if until_at is not None and until_at <= now:
            raise InvalidField(field="until", reason=faults.NotInFuture())
        if self.max_days and (until_at is None or until_at > now + self.max_days * DAY_US):
            raise LinkTooLong(days=self.max_days)


def check_album_name(name: str) -> str:
    """Validate an album name and return it without surrounding spaces. Raises: InvalidField."""
    name = name.strip()
    paths.check_name(archive_name(name), "name")
    return name


def archive_name(album_name: str) -> str:
    return album_name.replace("/", "-")


def dropped_name(sender: str, name: str) -> str:
    """Return the name for a file that a visitor uploads, such as "Jean - bill.pdf". Raises: InvalidField.

    `sender` is the name that the visitor entered, and may be empty. `_plain` replaces a leading dot or dash, so that a
    visitor's file can't act as a hidden settings file or a command-line option once it's downloaded.
    """
    paths.check_name(name, "name")
    sender_part = _fit_for_name(sender)
    if not sender_part:
        return _plain(name)
    sender_part = _cut(_plain(sender_part), SENDER_BYTES)
    whole = unicodedata.normalize("NFC", f"{sender_part} - {name}")

    # Adding the sender may make the name too long. If so, truncate it before the extension so that the file keeps its
    # type.
    stem, dot, ending = unicodedata.normalize("NFC", name).rpartition(".")
    has_ending = bool(stem) and len(ending) <= paths.ENDING_LETTERS
    suffix = dot + ending if has_ending else ""
    shortened = _cut(whole.removesuffix(suffix), paths.NAME_BYTES - len(suffix.encode()))
    return paths.check_name(shortened + suffix, "name")


def _fit_for_name(text: str) -> str:
    """Replace slashes and unprintable characters with spaces, and collapse whitespace."""
    letters = [letter if letter.isprintable() and letter != "/" else " " for letter in text]
    words = "".join(letters).split()
    return " ".join(words)


def _plain(name: str) -> str:
    """Replace a leading dot or dash, so that programs don't treat the file as settings or as an option."""
    return f"_{name[1:]}" if name.startswith((".", "-")) else name


def _cut(text: str, max_bytes: int) -> str:
    return text.encode()[:max_bytes].decode(errors="ignore")
