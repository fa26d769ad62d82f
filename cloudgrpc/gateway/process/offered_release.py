"""Find the release files that this server offers to its nodes, and generate the script that installs them.

Downloads are protected by a hash chain: the command that an admin pastes contains the script's digest, and the script
contains each file's digest.
"""

from __future__ import annotations

import functools
import hashlib
import importlib.metadata
import io
import shlex
import sys
import zipfile
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING

from cloudgrpc import __version__
from cloudgrpc.base import deployment
from cloudgrpc.common.trust import private_files
from cloudgrpc.core.nodes.offered_release import PATH, SCRIPT, OfferedRelease
from cloudgrpc.gateway.process.web_url import get_web_app_url

if TYPE_CHECKING:
    from cloudgrpc.config import Config
    from cloudgrpc.gateway.process.credentials import GatewayCertificates

# The folder where `cloudgrpc setup` and `cloudgrpc upgrade` put the release files.
INSTALLED = Path("/opt/cloudgrpc/current/offered")

PACKAGE = Path(__file__).parents[2]
TEMPLATE = PACKAGE / "host/setup/files" / SCRIPT


def files(config: Config) -> list[Path]:
    """Return the release files. If there's no wheel among them, add one built from this installation."""
    # `serve` installs nothing, and anything in `INSTALLED` would belong to a different installation.
    installed = _find_beside_executable() if deployment.get_serve_folder() else sorted(INSTALLED.glob("cloudgrpc-*-*"))
    if any(path.suffix == ".whl" for path in installed):
        return installed
    return [*installed, *_build_wheel(config.data_folder)]


def _find_beside_executable() -> list[Path]:
    """Return this version's archives and wheel from the folder that `setup` would copy them from."""
    if not getattr(sys, "frozen", False):
        return []
    with suppress(OSError):
        program = Path(sys.executable).resolve()
        release = program.parent if program.with_name("_internal").is_dir() else program
        paths = sorted(release.parent.glob(f"cloudgrpc-{__version__}-*"))
        # Nodes install these files as root, and other users may be able to add files to the folder.
        owners = {0, release.stat().st_uid}
        return [path for path in paths if path.name.endswith((".tar.gz", ".whl")) and path.lstat().st_uid in owners]
    return []


def build_offer(config: Config, certificates: GatewayCertificates | None) -> OfferedRelease:
    """Describe the offered release. The offer is empty unless there's a web port, certificates and files."""
    if not config.web.port or not certificates:
        return OfferedRelease()
    release_files = files(config)
    if not release_files:
        return OfferedRelease()

    url = get_web_app_url(config, certificates).rstrip("/") + PATH
    if config.cluster.gateway_host:
        # Serve the files from `gateway_host`, because a node on another network can't reach a web app on a home
        # network. Plain HTTP is enough, because the digests protect the files.
        url = f"http://{config.cluster.gateway_host}:{config.program_port}{PATH}"
    # Without a public URL, the web app's certificate comes from the cluster's own CA, which a machine doesn't trust
    # until it has joined. The digests protect the files instead.
    wget = "wget -nv" if config.web.public_url else "wget -nv --no-check-certificate"
    # Release files are named "cloudgrpc-VERSION-...".
    version = release_files[0].name.split("-")[1]
    return OfferedRelease(version, _install_script(release_files, url, wget), url, wget)


def _install_script(release_files: list[Path], url: str, wget: str) -> str:
    """Return the script's template, preceded by the shell variables that it needs."""
    checksum_lines = [f"{_compute_digest(path, path.stat().st_mtime_ns)} {path.name}" for path in release_files]
    variables = {"URL": url, "WGET": wget, "SUMS": "\n".join(checksum_lines)}
    assignments = "".join(f"{name}={shlex.quote(value)}\n" for name, value in variables.items())
    return assignments + TEMPLATE.read_text(encoding="utf-8")


@functools.cache
def _compute_digest(path: Path, _modified_ns: int) -> str:
    """Return a file's SHA-256 digest.

    The modification time is part of the cache key, so that a changed file is hashed again.
    """
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()


@functools.cache
def _build_wheel(folder: Path) -> list[Path]:
    """Package this program as a wheel in the folder, and return a list containing its path.

    Return an empty list unless the program was installed by pip.
    """
    members = _list_installed_files()
    # An editable install doesn't list its source files, and an install that didn't come from a wheel has no WHEEL file.
    names = {member.name for member in members}
    if "__init__.py" not in names or "WHEEL" not in names:
        return []

    packed = io.BytesIO()
    with zipfile.ZipFile(packed, "w") as wheel:
        for member in members:
            # A new `ZipInfo` has a fixed date, so every gateway produces the same bytes and reports the same digest.
            wheel.writestr(zipfile.ZipInfo(str(member)), member.read_binary(), zipfile.ZIP_DEFLATED)
    path = folder / f"cloudgrpc-{__version__}-py3-none-any.whl"
    private_files.write(path, packed.getvalue())
    return [path]


def _list_installed_files() -> list[importlib.metadata.PackagePath]:
    """Return the files that pip unpacked for this program, excluding generated launchers and bytecode."""
    distributions = importlib.metadata.distributions(name="cloudgrpc", path=[str(PACKAGE.parent)])
    distribution = next(iter(distributions), None)
    if distribution is None:
        return []
    return [file for file in distribution.files or () if file.parts[0] != ".." and file.suffix != ".pyc"]
