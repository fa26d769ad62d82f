"""Keep each release of the program in a folder of its own, and switch between them by replacing a link atomically.

    ROOT/releases/DIGEST/cloudgrpc   a release, in a folder that is named after its content
    ROOT/current, ROOT/previous      links to such folders
    ROOT/bin/cloudgrpc               a link to current/cloudgrpc, which the services start

A folder is complete if it has the file `cloudgrpc`. That name appears last, when all else is on the disk, and is
deleted first. So a crash never leaves a link to half a release.
"""

from __future__ import annotations

import hashlib
import os
import shutil
import subprocess
import zipfile
from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.errors import SetupFailed
from cloudgrpc.terminal.language import tr
from cloudgrpc.trust import private_files

if TYPE_CHECKING:
    from pathlib import Path

# A release has its program under the first name, and the files that boxes fetch in a folder with the second.
NAME = "cloudgrpc"
OFFERED = "offered"

# This file of a wheel lists the tested versions of its packages, with their digests.
LOCK = "cloudgrpc/setup/files/packages.txt"

# The system's Python is asked, because a 32-bit Raspberry Pi OS often runs on a kernel that reports 64 bits.
REQUIRE_64_BITS = "import sys; sys.maxsize > 2**32 or sys.exit('it needs a 64-bit system, and this one has 32 bits')"


@dataclass(frozen=True)
class Releases:
    """The releases under one folder.

    Every method can be repeated after a crash. They raise OSError, LocalFile and SetupFailed.
    """

    root: Path

    def linked(self, name: str = "current") -> Path | None:
        """Return the folder of the current release, or of the "previous" one. Return None if there is none."""
        link = self.root / name
        return link.readlink() if (link / NAME).exists() else None

    def folder_for(self, source: Path) -> Path:
        """Return where `add` puts a release, or where it lies if it is installed already."""
        store = self.root / "releases"
        if source.is_relative_to(store):
            return store / source.relative_to(store).parts[0]
        return store / _digest_of(source)

    def add(self, source: Path) -> Path:
        """Install a .tar.gz, its unpacked folder, a wheel or a single program. Return the folder. Run none of it."""
        folder = self.folder_for(source)
        if (folder / NAME).exists():
            return folder
        staging = self.root / "releases/.new"
        for unfinished in (folder, staging):
            shutil.rmtree(unfinished, ignore_errors=True)
        staging.mkdir(parents=True)
        try:
            if source.suffix == ".whl":
                # A virtual environment cannot be moved, so it is built in its final place.
                _install_wheel(source, folder)
            else:
                _unpack(source, staging)
                private_files.rename(staging, folder)
        finally:
            shutil.rmtree(staging, ignore_errors=True)
        return folder

    def switch(self, folder: Path, previous: Path | None = None) -> None:
        """Make a release the current one. Running processes keep theirs. `previous`: the one to go back to."""
        if previous:
            _link(self.root / "previous", previous)
        _link(self.root / "current", folder)
        _link(self.root / "bin" / NAME, self.root / "current" / NAME)

    def prune(self) -> None:
        """Delete all releases but the current and the previous one."""
        kept = {self.linked(), self.linked("previous")}
        for folder in set(self.root.glob("releases/*")) - kept:
            # Without its program, a half-deleted folder does not count as a release.
            (folder / NAME).unlink(missing_ok=True)
            shutil.rmtree(folder)


def _digest_of(source: Path) -> str:
    """Return a short digest of a file, or of all files in a folder, which names the folder of that release.

    Releases look up each other's folders, so every release must compute the same digest.
    """
    digest = hashlib.sha256()
    paths = sorted(source.rglob("*")) if source.is_dir() else [source]
    for path in paths:
        if not path.is_file():
            continue
        with path.open("rb") as file:
            # pip writes the same script for each release, so only its time tells two installations apart.
            is_script = path == source and file.peek(2).startswith(b"#!")
            if is_script:
                digest.update(str(path.stat().st_mtime_ns).encode())
            digest.update(hashlib.file_digest(file, "sha256").digest())
    return digest.hexdigest()[:16]


def _install_wheel(wheel: Path, folder: Path) -> None:
    """Install a wheel and its locked packages into a new virtual environment in the folder."""
    # Without -I, root would import modules from the current folder.
    _run("python3", "-I", "-c", REQUIRE_64_BITS)
    lock = _lock_of(wheel)
    _run("python3", "-I", "-m", "venv", folder / "venv")
    # With --only-binary, pip reports a package that has no wheel for this machine, instead of starting a compiler.
    install = (folder / "venv/bin/python", "-I", "-m", "pip", "install", "--quiet", "--only-binary=:all:")
    if lock is None:
        _run(*install, wheel)
    else:
        requirements = folder / "packages.txt"
        requirements.write_bytes(lock)
        _run(*install, "--no-deps", "--require-hashes", "--requirement", requirements)
        _run(*install, "--no-deps", wheel)
    os.sync()
    _link(folder / NAME, folder / "venv/bin" / NAME)


def _lock_of(wheel: Path) -> bytes | None:
    """Return the wheel's list of locked packages, or None for a release before 0.5.0, which has none."""
    try:
        with zipfile.ZipFile(wheel) as archive:
            return archive.read(LOCK) if LOCK in archive.namelist() else None
    except zipfile.BadZipFile as error:
        raise SetupFailed(reason=tr("{file} isn't a CloudGrpc release", file=wheel)) from error


def _unpack(source: Path, folder: Path) -> None:
    """Put an archive, a folder or a single program into an empty folder, and flush it.

    `os.sync` puts everything on the disk before the caller renames the folder into place, so that a crash leaves no
    half release. Raises: SetupFailed if the result has no program.
    """
    if source.is_dir():
        shutil.copytree(source, folder, symlinks=True, dirs_exist_ok=True)
    elif source.name.endswith(".tar.gz"):
        _run("tar", "-xzf", source, "-C", folder, "--strip-components=1", "--no-same-owner")
    else:
        shutil.copy2(source, folder / NAME)
    if not (folder / NAME).is_file():
        raise SetupFailed(reason=tr("{file} isn't a CloudGrpc release", file=source))
    # The services' user must be able to run it.
    for path in (folder, folder / NAME):
        path.chmod(0o755)
    os.sync()


def _link(path: Path, target: Path) -> None:
    """Create or replace a link in one step, by renaming a new one over it."""
    path.parent.mkdir(exist_ok=True)
    new_link = path.with_name(f".{path.name}.new")
    new_link.unlink(missing_ok=True)
    new_link.symlink_to(target)
    private_files.rename(new_link, path)


def _run(*words: str | Path) -> None:
    done = subprocess.run(words, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)  # noqa: S603
    if done.returncode:
        last_words = done.stderr.strip()[-500:].rstrip(".")
        raise SetupFailed(reason=tr("couldn't install the release: {reason}", reason=last_words))
