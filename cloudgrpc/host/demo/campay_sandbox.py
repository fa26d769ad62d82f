"""Run `cloudgrpc pay sandbox`: simulate the payment provider Campay on this machine, without real money."""

from __future__ import annotations

import secrets
import time
from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.common.network import rpc
from cloudgrpc.common.servers.http_listener import HttpListener
from cloudgrpc.common.servers.process import create_stop_event, run_async, run_until_stopped, stop_on_parent_exit
from cloudgrpc.gateway.integrations.campay.sandbox import CampaySandbox
from cloudgrpc.gateway.integrations.campay.sandbox_scenarios import format_table

if TYPE_CHECKING:
    import argparse

    from cloudgrpc.config import Campay, Config

# The sandbox must never listen on any other address, because anyone who can reach it can get storage without paying.
HOST = "127.0.0.1"

WEBHOOK_PATH = "/webhooks/campay"
JOURNAL = "campay_sandbox.jsonl"


@dataclass(frozen=True)
class SandboxCredentials:
    """The credentials shared by the gateway and the sandbox. `are_new` is true if any were generated."""

    username: str
    password: str
    webhook_key: str
    are_new: bool


def run(config: Config, args: argparse.Namespace) -> None:
    """Run the sandbox until it's stopped by a signal.

    `args` provides port, webhook (a URL or None) and exit_with_parent.
    """
    run_async(serve(config, args.port, args.webhook, exit_with_parent=args.exit_with_parent))


async def serve(config: Config, port: int, webhook: str | None = None, *, exit_with_parent: bool = False) -> None:
    """Serve the sandbox until it's stopped by a signal. Pass 0 as `port` to use any free port.

    Raises: PortInUse, LocalFile.
    """
    stop = create_stop_event()
    credentials = resolve_keys(config.campay)
    webhook_url = webhook or _gateway_webhook_url(config)
    sandbox = CampaySandbox(
        credentials.username,
        credentials.password,
        credentials.webhook_key,
        webhook_url,
        journal=config.data_folder / JOURNAL,
        tell=_print_line,
    )
    listener = HttpListener(sandbox.app, HOST, port, "--port")
    port = await listener.start()
    try:
        print("\n".join(_format_startup_message(port, credentials, webhook_url, len(sandbox.transactions))), flush=True)
        sandbox.resume()
        await run_until_stopped(stop, *([stop_on_parent_exit(stop)] if exit_with_parent else []))
    finally:
        await sandbox.close()
        await listener.stop()


def resolve_keys(campay: Campay) -> SandboxCredentials:
    """Return the configured credentials, generating random values for any that are missing."""
    return SandboxCredentials(
        campay.username or f"sandbox-{secrets.token_hex(4)}",
        campay.password or secrets.token_urlsafe(18),
        campay.webhook_key or secrets.token_urlsafe(32),
        are_new=not (campay.username and campay.password and campay.webhook_key),
    )


def _gateway_webhook_url(config: Config) -> str:
    return f"http://{HOST}:{config.http.port}{WEBHOOK_PATH}" if config.http.port else ""


def _format_startup_message(
    port: int, credentials: SandboxCredentials, webhook_url: str, transaction_count: int
) -> list[str]:
    url = f"http://{rpc.address(HOST, port)}/api"
    lines = [
        f"Campay sandbox listens on {url}; no money is charged",
        f"  webhook       {webhook_url or 'none; set --webhook URL or [http] port'}",
        f"  transactions  {transaction_count} from previous runs" if transaction_count else "  transactions  none yet",
        "",
        *format_table(),
        "",
    ]
    if credentials.are_new:
        lines += [
            "Start the gateway with these environment variables:",
            "",
            f"  CAMPAY_BASE_URL={url}",
            f"  CAMPAY_APP_USERNAME={credentials.username}",
            f"  CAMPAY_APP_PASSWORD={credentials.password}",
            f"  CLOUDGRPC_CAMPAY_WEBHOOK_KEY={credentials.webhook_key}",
            "",
        ]
    return lines


def _print_line(line: str) -> None:
    print(f"{time.strftime('%H:%M:%S')} {line}", flush=True)
