"""Count and log how each request to a gateway or node ended."""

from __future__ import annotations

import logging
import secrets
from typing import TYPE_CHECKING

from cloudgrpc.common.system import clock
from cloudgrpc.errors import CloudError, Internal, NotOffered

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from cloudgrpc.common.system.meters import ProcessMetrics

    OnError = Callable[[str, CloudError], None]
    AdaptAdvice = Callable[[CloudError], Awaitable[None]]


log = logging.getLogger(__name__)

# The prefix of every full method name, as in /cloudstorage.FileService/ListFiles.
PREFIX = "/cloudstorage."
NODE_SERVICE = f"{PREFIX}NodeService/"


def count(metrics: ProcessMetrics, method: str, started: float, status: str) -> None:
    """Record metrics for a finished request.

    `started` comes from `clock.monotonic`, and `status` is the name of a gRPC status code.
    """
    metrics.count_request(method.removeprefix("/"), status, clock.monotonic() - started)


def report_error(method: str, error: Exception, on_error: OnError) -> CloudError:
    """Log an exception and return the error to send to the client.

    `on_error(method, error)` is called for every CloudError. Other exceptions could reveal internal details, so they're
    replaced by Internal, with a reference to the log entry.
    """
    # The generated servicers raise this for unimplemented methods.
    if isinstance(error, NotImplementedError):
        return NotOffered(method=method.rpartition("/")[2])
    if isinstance(error, CloudError):
        log.debug("%s: %s: %s", method, error.code, error)
        on_error(method, error)
        return error
    reference = secrets.token_hex(4)
    log.error("%s failed, reference %s", method, reference, exc_info=error)
    return Internal(reference=reference)
