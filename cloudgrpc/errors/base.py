"""Base classes for all errors: one for each kind of failure, with its gRPC status and exit code."""

from __future__ import annotations

from enum import StrEnum
from os import PathLike
from typing import Any, ClassVar, Self

from cloudgrpc.base.catalogue import Entry, Shown
from cloudgrpc.base.deployment import BY_HAND

Place = str | PathLike[str]
Cause = str | Exception


class Status(StrEnum):
    """The gRPC status codes used by errors, with the same names as in gRPC."""

    INVALID_ARGUMENT = "INVALID_ARGUMENT"
    DEADLINE_EXCEEDED = "DEADLINE_EXCEEDED"
    NOT_FOUND = "NOT_FOUND"
    ALREADY_EXISTS = "ALREADY_EXISTS"
    RESOURCE_EXHAUSTED = "RESOURCE_EXHAUSTED"
    FAILED_PRECONDITION = "FAILED_PRECONDITION"
    ABORTED = "ABORTED"
    UNIMPLEMENTED = "UNIMPLEMENTED"
    INTERNAL = "INTERNAL"
    UNAVAILABLE = "UNAVAILABLE"
    DATA_LOSS = "DATA_LOSS"
    UNAUTHENTICATED = "UNAUTHENTICATED"
    PERMISSION_DENIED = "PERMISSION_DENIED"


class Exit:
    """The program's exit codes."""

    OK = 0
    FAILED = 1
    USAGE = 2
    # MISSING and LOST are health report results, not errors.
    MISSING = 3
    LOST = 4
    UNAVAILABLE = 10
    NOT_SIGNED_IN = 11
    NOT_FOUND = 12
    EXISTS = 13
    BAD_INPUT = 14
    NOT_NOW = 15
    CONFLICT = 16
    TOO_SLOW = 17
    DATA_LOSS = 18
    NOT_ALLOWED = 19
    LIMIT = 20
    INTERRUPTED = 130


class CloudError(Entry, Exception):
    """Base class for all user-facing errors."""

    shown_in = Shown.PAGE

    status: ClassVar[Status]
    exit_code: ClassVar[int]
    # True if the error was created by `with_message`.
    is_told = False
    __str__ = Exception.__str__
    __repr__ = Exception.__repr__

    def __init__(self, **facts: object) -> None:
        super().__init__(**facts)
        self.args = (Entry.__str__(self),)

    def __reduce__(self) -> tuple[object, ...]:
        """Support pickling errors in worker processes. The default would call the constructor incorrectly."""
        return type(self).with_message, (str(self),), vars(self) | {"is_told": self.is_told}

    @property
    def facts(self) -> dict[str, Any]:
        """The error's parameters ("facts") that were set, as JSON-compatible values.

        A parameter that is a `catalogue.Entry` is included twice: as text, and as `NAME_coded` for translation.
        """
        values = {name.rstrip("_"): fact for name in self.fact_names if (fact := vars(self).get(name)) is not None}
        coded = {f"{name}_coded": fact.serialize() for name, fact in values.items() if isinstance(fact, Entry)}
        return {name: fact if isinstance(fact, int | float) else str(fact) for name, fact in values.items()} | coded

    @property
    def public_advice(self) -> str:
        """The advice for HTTP clients, whose commands mustn't reveal the server's folders."""
        return self.fill(self.fitting_hint, installation=BY_HAND)

    @classmethod
    def with_message(cls, message: str, facts: dict[str, object] | None = None) -> Self:
        """Create this error with a custom message, such as one reported by another process."""
        error = cls.__new__(cls, message)
        vars(error).update({name: fact for name, fact in (facts or {}).items() if name in cls.fact_names}, is_told=True)
        return error


class BadInput(CloudError):
    status = Status.INVALID_ARGUMENT
    exit_code = Exit.BAD_INPUT


class Missing(CloudError):
    code = "not_found"
    words = "{what} doesn't exist."
    status = Status.NOT_FOUND
    exit_code = Exit.NOT_FOUND
    hint = "To list your files, run: cloudgrpc shell ls"
    customer_words = "This item no longer exists, or you don't have access. If it isn't yours, ask its owner."
    console_words = ("This file or folder no longer exists.",)
    # Optional, because most subclasses use other facts instead.
    what: str = ""
    # Set if the entry is still shared with the caller, and will open again once its owner's account is enabled.
    is_unavailable: bool | None = None


class Exists(CloudError):
    status = Status.ALREADY_EXISTS
    exit_code = Exit.EXISTS


class Limit(CloudError):
    status = Status.RESOURCE_EXHAUSTED
    exit_code = Exit.LIMIT
    more: ClassVar[tuple[str, ...]] = (
        "[ Items shared with you count towards their owner's storage ({owner}), not yours.]",
        "[{has_no_shop:if} The admin can increase the storage limit.]",
        "[ Contact: {contact}.]",
    )
    # Whether a larger quota would raise this limit.
    is_of_quota: ClassVar[bool] = False
    # The drive's owner, if that isn't the caller.
    owner: str | None = None
    # Both set by `suggest_asking_admin`.
    has_no_shop: bool | None = None
    contact: str | None = None

    def suggest_asking_admin(self, contact: str) -> None:
        """Suggest asking the admin instead of buying storage. `contact` is the admin's contact details, or "".

        The advice is added to the message, because most WebDAV clients never show the gateway's hint.
        """
        self.has_no_shop = True
        self.contact = contact or None
        self.args = (Entry.__str__(self),)

    @property
    def fitting_hint(self) -> str:
        if self.owner:
            return "Ask the owner to free up[{has_no_shop:unless} or buy] some storage."
        return self.hint


class TooManyItems(Limit):
    """The drive has as many items of one kind as its quota allows."""

    is_of_quota = True
    most: int | Entry


class TooMany(Limit):
    """A rate limit was exceeded. `seconds` is the retry delay, which is also sent in the trailing metadata."""

    hint = "Try again later."
    seconds: float


class NotNow(CloudError):
    status = Status.FAILED_PRECONDITION
    exit_code = Exit.NOT_NOW


class NotAllowed(CloudError):
    status = Status.PERMISSION_DENIED
    exit_code = Exit.NOT_ALLOWED


class Conflict(CloudError):
    status = Status.ABORTED
    exit_code = Exit.CONFLICT


class TooSlow(CloudError):
    status = Status.DEADLINE_EXCEEDED
    exit_code = Exit.TOO_SLOW


class NotSignedIn(CloudError):
    status = Status.UNAUTHENTICATED
    exit_code = Exit.NOT_SIGNED_IN


class Unavailable(CloudError):
    status = Status.UNAVAILABLE
    exit_code = Exit.UNAVAILABLE
