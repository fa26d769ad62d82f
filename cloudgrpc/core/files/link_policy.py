"""Decide what a public link allows, and how to name the files that visitors upload."""

from __future__ import annotations

import unicodedata
from dataclasses import dataclass, fields, replace
from typing import TYPE_CHECKING, Any

from cloudgrpc.core import field_errors
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.files import paths
from cloudgrpc.errors import InvalidField, LinkTooLong

if TYPE_CHECKING:
    from collections.abc import Mapping

# Maps an invitation link's access level to the permission of the share that it creates.
INVITATION_PERMISSIONS = {"join_read": "read", "join_write": "write"}

ACCESS = {
    "read": "download",
    "upload": "download and upload",
    "drop": "upload only",
    "join_read": "join to view",
    "join_write": "join to view and edit",
}
MAX_LABEL_LENGTH = 200
MAX_SENDER_BYTES = 80


@dataclass(frozen=True)
class LinkOptions:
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
    def from_row(cls, row: Mapping[str, Any]) -> LinkOptions:
        return cls(**{field.name: row[field.name] for field in fields(cls)})

    @property
    def may_read(self) -> bool:
        return self.access in {"read", "upload"}

    @property
    def may_upload(self) -> bool:
        return self.access in {"upload", "drop"}

    @property
    def is_invitation(self) -> bool:
        return self.access in INVITATION_PERMISSIONS

    def check(self, *, is_folder: bool, is_album: bool = False) -> None:
        """Check that the settings are compatible with each other and the link's target. Raises: InvalidField.

        The expiry time is checked separately, by `LinkPolicy.check_expiry`. An invitation link shares the folder with a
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
        if len(self.label) > MAX_LABEL_LENGTH or any(unicodedata.category(char) == "Cc" for char in self.label):
            raise InvalidField(field="label", reason=field_errors.NotOneLine(maximum=MAX_LABEL_LENGTH))
        if self.max_downloads < 0:
            raise InvalidField(field="max_downloads", reason=field_errors.NegativeValue())
        if self.max_upload_bytes <= 0:
            raise InvalidField(field="max_upload_bytes", reason=field_errors.ValueNotPositive())


@dataclass(frozen=True)
class LinkPolicy:
    """The link policy set by the admin. 0 days means no expiry."""

    default_days: int
    max_days: int
    upload_bytes: int

    def defaults(self, now: int) -> LinkOptions:
        days = min(filter(None, [self.default_days, self.max_days]), default=0)
        return LinkOptions("read", "", "", 0, self.upload_bytes, True, now + days * DAY_US if days else None)

    def check_expiry(self, until_at: int | None, now: int) -> None:
        """Validate the expiry time chosen by the owner. Raises: InvalidField, LinkTooLong."""
        if until_at is not None and until_at <= now:
            raise InvalidField(field="until", reason=field_errors.NotInFuture())
        if self.max_days and (until_at is None or until_at > now + self.max_days * DAY_US):
            raise LinkTooLong(days=self.max_days)


def apply_overrides(before: LinkOptions, overrides: Mapping[str, Any], *, is_new: bool) -> LinkOptions:
    """Return a link's settings after a request. A link that starts to serve files hides locations by default."""
    options = replace(before, **overrides)
    starts_serving = options.may_read and (is_new or not before.may_read)
    return replace(options, hide_position=overrides.get("hide_position", True)) if starts_serving else options


def check_album_name(name: str) -> str:
    """Validate an album name and return it without surrounding spaces. Raises: InvalidField."""
    name = name.strip()
    paths.check_name(make_archive_name(name), "name")
    return name


def make_archive_name(album_name: str) -> str:
    return album_name.replace("/", "-")


def name_visitor_upload(sender: str, name: str) -> str:
    """Return the name for a file that a visitor uploads, such as "Jean - bill.pdf". Raises: InvalidField.

    `sender` is the name that the visitor entered, and may be empty. `_replace_unsafe_prefix` replaces a leading dot or
    dash, so that a visitor's file can't act as a hidden settings file or a command-line option once it's downloaded.
    """
    paths.check_name(name, "name")
    sender_part = _sanitize_name(sender)
    if not sender_part:
        return _replace_unsafe_prefix(name)
    sender_part = _truncate(_replace_unsafe_prefix(sender_part), MAX_SENDER_BYTES)
    full_name = unicodedata.normalize("NFC", f"{sender_part} - {name}")

    # Adding the sender may make the name too long. If so, truncate it before the extension so that the file keeps its
    # type.
    stem, dot, extension = unicodedata.normalize("NFC", name).rpartition(".")
    has_extension = bool(stem) and len(extension) <= paths.MAX_EXTENSION_LENGTH
    suffix = dot + extension if has_extension else ""
    shortened = _truncate(full_name.removesuffix(suffix), paths.MAX_NAME_BYTES - len(suffix.encode()))
    return paths.check_name(shortened + suffix, "name")


def _sanitize_name(text: str) -> str:
    """Replace slashes and unprintable characters with spaces, and collapse whitespace."""
    chars = [char if char.isprintable() and char != "/" else " " for char in text]
    words = "".join(chars).split()
    return " ".join(words)


def _replace_unsafe_prefix(name: str) -> str:
    """Replace a leading dot or dash, so that programs don't treat the file as settings or as an option."""
    return f"_{name[1:]}" if name.startswith((".", "-")) else name


def _truncate(text: str, max_bytes: int) -> str:
    return text.encode()[:max_bytes].decode(errors="ignore")
