"""Find the files of the release that this server offers to nodes."""

from __future__ import annotations

import functools
import hashlib
import importlib.metadata
import io
import shlex
import zipfile
from pathlib import Path
from typing import TYPE_CHECKING

from cloudgrpc import __version__
from cloudgrpc.core.nodes.offer import PATH, SCRIPT, Offer
from cloudgrpc.servers.gateway.page_address import page_address
from cloudgrpc.trust import private_files

if TYPE_CHECKING:
    from cloudgrpc.config import Config
    from cloudgrpc.servers.gateway.credentials import GatewayTrust

INSTALLED = Path("/opt/cloudgrpc/current/offered")  # `setup` and `upgrade` fill it
TEMPLATE = Path(__file__).parents[2] / "setup/files" / SCRIPT


def files(config: Config) -> list[Path]:
    found = sorted(INSTALLED.glob("cloudgrpc-*-*"))
    return found if any(path.suffix == ".whl" for path in found) else [*found, *_own_wheel(config.data_folder)]


def offer(config: Config, trust: GatewayTrust | None) -> Offer:
    found = files(config) if config.web.port and trust else None
    if not (found and trust):
        return Offer()
    url = page_address(config, trust).rstrip("/") + PATH
    # No machine knows the cluster's own authority before it joins. The digests protect the files.
    wget = "wget -nv" if config.web.public_url else "wget -nv --no-check-certificate"
    sums = "\n".join(f"{_digest(path, path.stat().st_mtime_ns)} {path.name}" for path in found)
    values = {"URL": url, "WGET": wget, "SUMS": sums}
    head = "".join(f"{name}={shlex.quote(value)}\n" for name, value in values.items())
    return Offer(found[0].name.split("-")[1], head + TEMPLATE.read_text(encoding="utf-8"), url, wget)


@functools.cache
def _digest(path: Path, _modified_ns: int) -> str:
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()


@functools.cache
def _own_wheel(folder: Path) -> list[Path]:
    """Pack this program again if pip installed it. Every gateway gets the same bytes."""
    installed = next(iter(importlib.metadata.distributions(name="cloudgrpc", path=[str(TEMPLATE.parents[3])])), None)
    parts = [part for part in (installed and installed.files) or () if part.parts[0] != ".." and part.suffix != ".pyc"]
    if not {"cli.py", "WHEEL"} <= {part.name for part in parts}:
        return []
    with zipfile.ZipFile(packed := io.BytesIO(), "w") as wheel:
        for part in parts:
            wheel.writestr(zipfile.ZipInfo(str(part)), part.read_binary(), zipfile.ZIP_DEFLATED)
    private_files.write(path := folder / f"cloudgrpc-{__version__}-py3-none-any.whl", packed.getvalue())
    return [path]
