"""Work out what `serve` was asked to run, from its flags, the environment and the container's mounts."""

from __future__ import annotations

import os
import re
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING

from cloudgrpc.base import deployment
from cloudgrpc.base.text.invisible_characters import trim
from cloudgrpc.client.terminal import render
from cloudgrpc.common.language import tr
from cloudgrpc.config.rejected_values import add_rejected_value
from cloudgrpc.config.rules import EMAIL_PATTERN
from cloudgrpc.config.settings import is_this_machine
from cloudgrpc.config.urls import parse_server_url
from cloudgrpc.errors import ServeFailed, UsageWrong
from cloudgrpc.host.setup import address, disks

if TYPE_CHECKING:
    import argparse


@dataclass(frozen=True)
class ServeOptions:
    """The options for `serve`. Empty values fall back to the saved ones. An `export_to` of "-" disables the export."""

    data_folder: Path
    url: str
    owner: str
    folders: list[Path]
    export_to: str
    assignments: list[str]


def read_options(args: argparse.Namespace, data_folder: Path) -> ServeOptions:
    """Read and validate the options. Raises: UsageWrong."""
    url = trim(args.url or os.environ.get("CLOUDGRPC_URL", ""))
    owner = (args.owner or os.environ.get("CLOUDGRPC_OWNER", "")).strip().lower()
    if owner and not re.fullmatch(EMAIL_PATTERN, owner):
        raise UsageWrong(reason=tr("the owner must be an email address, such as anna@example.org"))
    folders = args.disks
    export_to = args.export_to or ""
    if deployment.is_container():
        folders = folders or sorted(filter(os.path.isdir, deployment.CONTAINER_DISKS.glob("*")))
        is_mounted = is_outside_container(deployment.CONTAINER_EXPORT)
        export_to = export_to or (str(deployment.CONTAINER_EXPORT) if is_mounted else "-")
    if export_to not in {"", "-"}:
        export_to = os.path.realpath(export_to)
    real_folders = list(dict.fromkeys(Path(os.path.realpath(folder)) for folder in folders))
    return ServeOptions(data_folder, url and parse_url(url), owner, real_folders, export_to, args.set)


def parse_url(typed: str) -> str:
    """Validate and normalise the server's URL. Raises: UsageWrong."""
    url = parse_server_url(typed)
    if not (url and url.scheme and url.ascii_host):
        reason = tr("the URL must look like https://drive.example.org or http://192.168.1.20:8080")
        raise UsageWrong(reason=add_rejected_value(reason, typed))
    host = url.ascii_host
    if url.scheme == "http" and not (address.is_home_host(host) or is_this_machine(host)):
        raise UsageWrong(
            reason=tr(
                "{host} isn't on a home network, and plain HTTP would expose your files to the internet", host=host
            )
        )
    return f"{url.scheme}://{url.format_host_port(url.scheme)}"


def is_outside_container(folder: Path) -> bool:
    """Return whether a folder is on a mount, and so outlives the container."""
    return disks.find_mount(folder).point != disks.ROOT


def check_persistent(folder: Path) -> None:
    """Reject a folder that would be deleted with the container. Raises: ServeFailed."""
    if deployment.is_container() and not is_outside_container(folder):
        raise ServeFailed(
            reason=tr(
                "{folder} isn't mounted, so its contents would be deleted with the container; add a volume for it",
                folder=folder,
            )
        )


def report(message: str) -> None:
    # A single write, so that lines from other threads and processes don't end up in the middle.
    print("".join(f"{render.printable(line)}\n" for line in message.split("\n")), end="", flush=True)
