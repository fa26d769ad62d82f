"""Run the Campay sandbox, or any other ASGI app, on a real port in a thread of the test process."""

from __future__ import annotations

import asyncio
import threading
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any

from cloudgrpc.common.servers.http_listener import HttpListener
from cloudgrpc.config import Campay
from cloudgrpc.gateway.integrations.campay.sandbox import TOKEN_LIFETIME_S, CampaySandbox
from support.processes.program import HOST, PATIENCE_S

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterator
    from pathlib import Path

    from starlette.types import ASGIApp

USERNAME = "app-username"
PASSWORD = "app-pass-Word"
WEBHOOK_KEY = "the-webhook-key-of-this-test-app"


@contextmanager
def serving(
    app: ASGIApp,
    port: int = 0,
    *,
    begin: Callable[[], None] = lambda: None,
    end: Callable[[], Awaitable[None]] | None = None,
    **options: Any,
) -> Iterator[int]:
    """Serve an app in a separate thread, and yield the port. `begin` and `end` run in the app's event loop."""
    ready: list[tuple[asyncio.AbstractEventLoop, asyncio.Event, int]] = []
    is_up = threading.Event()

    async def serve() -> None:
        listener, stop = HttpListener(app, HOST, port, "a test", **options), asyncio.Event()
        ready.append((asyncio.get_running_loop(), stop, await listener.start()))
        begin()
        is_up.set()
        await stop.wait()
        if end is not None:
            await end()
        await listener.stop()

    thread = threading.Thread(target=lambda: asyncio.run(serve()), name="serving")
    thread.start()
    try:
        assert is_up.wait(PATIENCE_S), "no server came up"
        loop, stop, bound_port = ready[0]
        yield bound_port
    finally:
        if is_up.is_set():
            loop.call_soon_threadsafe(stop.set)
        thread.join(PATIENCE_S)


class SandboxServer:
    """A context manager that runs the Campay sandbox. `settings` returns the client settings for it."""

    def __init__(self, webhook_url: str = "", pace: float = 0.02, journal: Path | None = None, port: int = 0) -> None:
        self.told: list[str] = []
        self.sandbox = CampaySandbox(
            USERNAME, PASSWORD, WEBHOOK_KEY, webhook_url, pace=pace, journal=journal, tell=self.told.append
        )
        self.port = port

    def __enter__(self) -> SandboxServer:
        sandbox = self.sandbox
        self._serving = serving(sandbox.app, self.port, begin=sandbox.resume, end=sandbox.close)
        self.port = self._serving.__enter__()
        return self

    def __exit__(self, *_: object) -> None:
        self._serving.__exit__(None, None, None)

    def reset(self) -> None:
        """Reset the sandbox, so that several tests can share it."""
        sandbox = self.sandbox
        for transaction in list(sandbox.transactions.values()):
            transaction.steps_done = 1000  # cancel the payment's remaining steps
        sandbox.revoke_tokens()
        for records in (sandbox.transactions, sandbox.requests, self.told):
            records.clear()
        sandbox.webhook_method, sandbox.token_s = "GET", TOKEN_LIFETIME_S

    def settings(self, **changes: Any) -> Campay:
        """Return the client settings for this sandbox."""
        defaults: dict[str, Any] = {
            "base_url": f"http://{HOST}:{self.port}/api",
            "username": USERNAME,
            "password": PASSWORD,
            "webhook_key": WEBHOOK_KEY,
            "timeout_s": 10.0,
        }
        return Campay(**{**defaults, **changes})

    def variables(self, **changes: Any) -> dict[str, object]:
        """Return the same settings as arguments for a cluster: `make_cluster(**campay.variables())`."""
        campay = self.settings(**changes)
        return {f"campay_{key}": value for key in campay.__struct_fields__ if (value := getattr(campay, key))}
