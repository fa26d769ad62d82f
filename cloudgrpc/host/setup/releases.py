"""Store each release in its own folder, and switch between releases by atomically replacing a symlink.

    ROOT/releases/DIGEST/cloudgrpc   a release, in a folder named after a digest of its contents
    ROOT/current, ROOT/previous      symlinks to release folders
    ROOT/bin/cloudgrpc               a symlink to current/cloudgrpc, which the services run

A release folder is complete if it contains the file `cloudgrpc`. That file appears last, once everything else is on
disk, and is deleted first, so a crash never leaves a symlink to a partial release.
"""

from __future__ import annotations

import hashlib
import os
import re
import shutil
import subprocess
import zipfile
from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.common.language import tr
from cloudgrpc.common.trust import private_files
from cloudgrpc.errors import SetupFailed

if TYPE_CHECKING:
    from pathlib import Path

# The names of a release's executable and of its folder of downloads for remote nodes.
NAME = "cloudgrpc"
DOWNLOADS_FOLDER = "offered"

# The file in a wheel that lists the tested versions of its dependencies, with their hashes. Installed releases look
# for it at this path in newer wheels, so moving it would break their upgrades.
LOCK_FILE = "cloudgrpc/host/setup/files/packages.txt"
REQUIRES_PYTHON = re.compile(r"^Requires-Python: >=(\d+\.\d+)", re.MULTILINE)

# Ask the system's Python, because 32-bit Raspberry Pi OS often runs on a kernel that reports 64 bits.
REQUIRE_64_BITS = "import sys; sys.maxsize > 2**32 or sys.exit('it needs a 64-bit system, and this one has 32 bits')"


@dataclass(frozen=True)
class Releases:
    """The releases installed under one root folder.

    Every method is safe to retry after a crash, and may raise OSError, LocalFile or SetupFailed.
    """

    root: Path

    def resolve_link(self, name: str = "current") -> Path | None:
        """Return the folder of the "current" or "previous" release, or None if there isn't one."""
        link = self.root / name
        return link.readlink() if (link / NAME).exists() else None

    def folder_for(self, source: Path) -> Path:
        """Return the folder that `add` would install a release in, or its own folder if it's already installed."""
        store = self.root / "releases"
        if source.is_relative_to(store):
            return store / source.relative_to(store).parts[0]
        return store / _compute_digest(source)

    def add(self, source: Path) -> Path:
        """Install a .tar.gz, an unpacked folder, a wheel or an executable without running it. Return its folder."""
        folder = self.folder_for(source)
        if (folder / NAME).exists():
            return folder
        staging = self.root / "releases/.new"
        for unfinished in (folder, staging):
            shutil.rmtree(unfinished, ignore_errors=True)
        staging.mkdir(parents=True)
        try:
            if source.suffix == ".whl":
                # A virtual environment can't be moved, so build it in its final location.
                _install_wheel(source, folder)
            else:
                _unpack(source, staging)
                private_files.rename(staging, folder)
        finally:
            shutil.rmtree(staging, ignore_errors=True)
        return folder

    def switch(self, folder: Path, previous: Path | None = None) -> None:
        """Make a release current, without affecting running processes. `previous` is the release to roll back to."""
        if previous:
            _link(self.root / "previous", previous)
        _link(self.root / "current", folder)
        _link(self.root / "bin" / NAME, self.root / "current" / NAME)

    def prune(self) -> None:
        """Delete all releases except the current and previous ones."""
        kept = {self.resolve_link(), self.resolve_link("previous")}
        for folder in set(self.root.glob("releases/*")) - kept:
            # Delete the executable first, so that a partly deleted folder doesn't count as a release.
            (folder / NAME).unlink(missing_ok=True)
            shutil.rmtree(folder)


def _compute_digest(source: Path) -> str:
    """Return a short digest of a file, or of all the files in a folder, to use as the release's folder name.

    Releases look up each other's folders, so every release must compute the same digest.
    """
    digest = hashlib.sha256()
    paths = sorted(source.rglob("*")) if source.is_dir() else [source]
    for path in paths:
        if not path.is_file():
            continue
        with path.open("rb") as file:
            # pip writes the same script for every release, so only its mtime distinguishes two installations.
            is_script = path == source and file.peek(2).startswith(b"#!")
            if is_script:
                digest.update(str(path.stat().st_mtime_ns).encode())
            digest.update(hashlib.file_digest(file, "sha256").digest())
    return digest.hexdigest()[:16]


def _install_wheel(wheel: Path, folder: Path) -> None:
    """Install a wheel and its pinned dependencies into a new virtual environment in `folder`."""
    python_version, lock = _read_requirements(wheel)
    python = _find_python(python_version)
    # Without -I, root would import modules from the current folder.
    _run(python, "-I", "-c", REQUIRE_64_BITS)
    _run(python, "-I", "-m", "venv", folder / "venv")
    # With --only-binary, pip reports a package that has no wheel for this machine, instead of starting a compiler.
    install = (folder / "venv/bin/python", "-I", "-m", "pip", "install", "--quiet", "--only-binary=:all:")
    requirements = folder / "packages.txt"
    requirements.write_bytes(lock)
    _run(*install, "--no-deps", "--require-hashes", "--requirement", requirements)
    _run(*install, "--no-deps", wheel)
    os.sync()
    _link(folder / NAME, folder / "venv/bin" / NAME)


def _read_requirements(wheel: Path) -> tuple[str, bytes]:
    """Return the oldest Python that the wheel supports, and its pinned dependencies. Raises: SetupFailed."""
    try:
        with zipfile.ZipFile(wheel) as archive:
            (metadata,) = [name for name in archive.namelist() if name.endswith(".dist-info/METADATA")]
            (python_version,) = REQUIRES_PYTHON.findall(archive.read(metadata).decode())
            return python_version, archive.read(LOCK_FILE)
    except (zipfile.BadZipFile, KeyError, ValueError) as error:
        raise SetupFailed(reason=tr("{file} isn't a CloudGrpc release", file=wheel)) from error


def _find_python(version: str) -> str:
    """Return the path of a Python of this version or newer. A system's python3 is often older. Raises: SetupFailed."""
    check = f"import sys; sys.exit(sys.version_info < ({version.replace('.', ', ')}))"
    for python in filter(None, map(shutil.which, (f"python{version}", "python3"))):
        if not subprocess.run([python, "-I", "-c", check], capture_output=True, check=False).returncode:  # noqa: S603
            return python
    raise SetupFailed(
        reason=tr(
            "this release needs Python {version} or newer; install it so that python{version} is in root's PATH, and "
            "try again",
            version=version,
        )
    )


def _unpack(source: Path, folder: Path) -> None:
    """Unpack an archive, or copy a folder or executable, into an empty folder and flush it to disk.

    `os.sync` runs before the caller renames the folder into place, so that a crash can't leave a partial release.
    Raises: SetupFailed if the result has no executable.
    """
    if source.is_dir():
        shutil.copytree(source, folder, symlinks=True, dirs_exist_ok=True)
    elif source.name.endswith(".tar.gz"):
        _run("tar", "-xzf", source, "-C", folder, "--strip-components=1", "--no-same-owner")
    else:
        shutil.copy2(source, folder / NAME)
    if not (folder / NAME).is_file():
        raise SetupFailed(reason=tr("{file} isn't a CloudGrpc release", file=source))
    # The service user must be able to run the program.
    for path in (folder, folder / NAME):
        path.chmod(0o755)
    os.sync()


def _link(path: Path, target: Path) -> None:
    """Create or replace a symlink atomically, by renaming a new one over it."""
    path.parent.mkdir(exist_ok=True)
    new_link = path.with_name(f".{path.name}.new")
    new_link.unlink(missing_ok=True)
    new_link.symlink_to(target)
    private_files.rename(new_link, path)


def _run(*words: str | Path) -> None:
    result = subprocess.run(words, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)  # noqa: S603
    if result.returncode:
        stderr_tail = result.stderr.strip()[-500:].rstrip(".")
        raise SetupFailed(reason=tr("couldn't install the release: {reason}", reason=stderr_tail))
