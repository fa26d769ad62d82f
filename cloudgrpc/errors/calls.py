"""Errors that any request can cause: invalid fields, rate limits, timeouts and server failures."""

import os
import sys
from contextlib import suppress

from cloudgrpc.base import deployment
from cloudgrpc.base.catalogue import Entry, Shown
from cloudgrpc.base.languages import Phrase
from cloudgrpc.errors.base import (
    BadInput,
    CloudError,
    Exit,
    Limit,
    NotAllowed,
    Status,
    TooMany,
    TooSlow,
    Unavailable,
)

# A gateway may fail to start on a disk with less free space than this.
_FULL_DISK_BYTES = 64 << 20


class InvalidField(BadInput):
    code = "invalid_field"
    words = "{field}: {reason}."
    hint = "Correct the value and try again."
    customer_words = "The server couldn't accept one of the values ({field}). Check what you entered and try again."
    console_words = ("The server rejected the value for {field}: {reason}.",)
    field: str
    # An entry from `core.field_errors`, or plain text for a mistake that only a program would make.
    reason: Entry | str


class RequestIdReused(BadInput):
    code = "request_id_reused"
    words = "This request_id has already been used for a different request."
    hint = "Use a unique request_id for each new request."
    customer_words = "Couldn't complete this request. Reload the page and try again."


class BodyTooLarge(BadInput):
    code = "body_too_large"
    words = "The request exceeds the size limit of {most}."
    hint = "Send less data in each request."
    customer_words = "That's too much data for one request. Try again with fewer items."
    most: Entry | str


class ListTooLong(Limit):
    code = "list_too_long"
    words = "The list exceeds the 4 MiB limit for a single response."
    hint = "Use page_size to request it one page at a time."
    customer_words = "That's too much data for one request. Try again with fewer items."


class TooManyTries(TooMany):
    code = "too_many_tries"
    words = "Too many failed attempts. Try again in {seconds} s."
    customer_words = "Too many attempts. Try again in {seconds:duration}."


class TooManyCalls(TooMany):
    code = "too_many_calls"
    words = "Too many requests. Try again in {seconds} s."
    customer_words = "Too many requests. Try again in {seconds:duration}."


class TooManyFollowers(Limit):
    code = "too_many_followers"
    words = "This gateway has reached the limit of {most} clients following its events."
    hint = "Stop one of those clients, or list events without following them: {cloudgrpc:admin --events}"
    shown_in = Shown.CONSOLE
    most: int


class CrossSite(NotAllowed):
    """Another site may have made the browser send this request with the user's cookie."""

    code = "cross_site"
    words = "The request didn't come from a page on this site."
    hint = "Open the site at its own address. If the server is behind a proxy, set [web] public_url to that address."
    customer_words = (
        "The request was blocked because it didn't come from this site. Open the site at its usual address. If this"
        " keeps happening, contact the admin."
    )


class CallTooSlow(TooSlow):
    code = "call_too_slow"
    words = "{peer} took too long to respond."
    hint = "Try again in a moment."
    customer_words = "The server took too long to respond. Try again in a moment."
    shown_in = Shown.PAGE | Shown.TERMINAL
    peer: str


class Overloaded(Unavailable):
    """The request wasn't started, so it's safe to retry. `seconds` is the retry delay, as in TooMany."""

    code = "overloaded"
    words = "The server is too busy. Try again in {seconds} s."
    hint = "If this keeps happening, contact the admin."
    customer_words = "The server is too busy. Try again in {seconds:duration}."
    seconds: float


class GatewayStopping(Unavailable):
    code = "gateway_stopping"
    words = "This gateway is shutting down."
    hint = "Use another gateway, or try again when this one is back online."
    customer_words = "The server is restarting or shutting down. Try again in a few minutes."


class GatewayUnreachable(Unavailable):
    code = "gateway_unreachable"
    words = "Can't reach a gateway at {address}."
    hint = "Specify your gateway with --gateway HOST:PORT, or start one by running: cloudgrpc demo-cluster"
    shown_in = Shown.TERMINAL
    address: str

    @property
    def advice(self) -> str:
        if deployment.get_serve_folder():
            return Phrase("Start the server, or check its log to find out why it isn't running.")
        # setup/service_user.py sets SWITCHED_TO and HOME for commands that talk to this machine's own gateway. Only for
        # those commands do we check whether the local disk is full.
        if sys.platform == "win32" or "SWITCHED_TO" not in os.environ:
            return super().advice
        home = os.environ.get("HOME", "")
        with suppress(OSError):
            disk = os.statvfs(home)
            if disk.f_bavail * disk.f_frsize < _FULL_DISK_BYTES:
                return Phrase(
                    "The disk containing {home} is full. Free up some space, then run: {cloudgrpc:setup}", home=home
                )
        return Phrase("To find out why, run: {cloudgrpc:doctor}")


class NotOffered(CloudError):
    code = "not_offered"
    words = "This gateway doesn't support {method}."
    status = Status.UNIMPLEMENTED
    exit_code = Exit.FAILED
    hint = "Ask the admin to upgrade the gateway."
    customer_words = "The server doesn't support this feature yet. Ask the admin to upgrade it."
    method: str


class ClientOutdated(NotAllowed):
    code = "client_outdated"
    # The programs that get this error don't know its code, so the advice is in the message. They add a hint that
    # depends on the status, and this one's is the only one that isn't misleading: to contact the admin.
    words = "CloudGrpc {version} is too old for this server. Upgrade CloudGrpc on this computer to {minimum} or later."
    hint = "You can use the web app in the meantime."
    shown_in = Shown.IN_ENGLISH
    version: str
    minimum: str


class Internal(CloudError):
    code = "internal"
    words = "An internal error occurred on the server (reference {reference})."
    status = Status.INTERNAL
    exit_code = Exit.FAILED
    hint = "Send this reference to the admin, who can find the details in the log."
    customer_words = (
        "Something went wrong on the server. Try again. If it keeps happening, give the admin this reference: "
        "{reference}."
    )
    reference: str
