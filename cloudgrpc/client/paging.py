"""Fetch a list from the gateway page by page."""

from __future__ import annotations

from itertools import islice
from typing import TYPE_CHECKING, Any

from cloudgrpc.client.session import CALL_TIMEOUT_S, Reply, Request

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    import grpc

    from cloudgrpc.client.session import Gateway, Session


def iter_pages(
    caller: Gateway | Session,
    method: grpc.UnaryUnaryMultiCallable[Request, Reply],
    request: Request,
    timeout_s: float = CALL_TIMEOUT_S,
) -> Iterator[Reply]:
    """Yield each response of an RPC that is paginated with `page_token` and `next_page_token`."""
    paged_request: Any = request
    while True:
        page: Any = caller.call(method, request, timeout_s)
        yield page
        if not page.next_page_token:
            return
        paged_request.page_token = page.next_page_token


def limit_items[T](lists: Iterable[Iterable[T]], wanted: int) -> Iterator[list[T]]:
    """Yield the lists, truncated to `wanted` items in total. 0 means no limit."""
    remaining = wanted or None
    for items in lists:
        yield (page := list(islice(items, remaining)))
        if (remaining := remaining and remaining - len(page)) == 0:
            return
