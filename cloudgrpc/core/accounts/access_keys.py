"""The form of access keys, and what one allows."""

from __future__ import annotations

from msgspec import Struct

from cloudgrpc.core import faults
from cloudgrpc.errors import InvalidField
from cloudgrpc.text.letters import is_one_line

# This prefix lets people and secret scanners recognise a key.
PREFIX = "cgk_"

# A key is written in hexadecimal digits, which are safe in URLs and can be typed on a phone.
KEY_BYTES = 16

SESSION_TOKEN_LETTERS = 43
NAME_LETTERS = 60

# The owner has this long to allow a device, and the device has as long again to use its key.
FIRST_USE_US = 30 * 60 * 1_000_000


class KeyScope(Struct, frozen=True):
    """The access key with which a call is made. `is_confined`: to one folder, which is the caller's root."""

    key_id: str
    name: str
    is_confined: bool
    is_read_only: bool
    is_for_backups: bool = False
    is_for_device: bool = False


class KeyTerms(Struct, frozen=True):
    """What a new key allows. `folder`: the names on the path of its folder, none for the whole drive."""

    name: str
    folder: tuple[str, ...] = ()
    is_read_only: bool = False
    until_at: int | None = None
    # What the key deletes or replaces goes neither to the trash nor into an older version.
    is_for_backups: bool = False
    # The key is for a sync app. It may also manage links, and it ends unless it is used soon.
    is_for_device: bool = False


def is_access_key(token: str) -> bool:
    """Return whether a token is meant as an access key. That of a session may have the prefix by chance."""
    return token.startswith(PREFIX) and len(token) != SESSION_TOKEN_LETTERS


def check_key_name(typed: str) -> str:
    """Return the name in its stored form. Raises: InvalidField."""
    name = typed.strip()
    if not name or len(name) > NAME_LETTERS or not is_one_line(name):
        raise InvalidField(field="name", reason=faults.BadText(maximum=NAME_LETTERS))
    return name
