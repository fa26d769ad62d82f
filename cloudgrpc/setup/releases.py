"""Keep each release of the program in a folder of its own, and choose one by a link.

ROOT/releases/DIGEST/cloudgrpc   a release; complete if this name exists, and on the disk before a link names it
ROOT/current, ROOT/previous      links to such folders
ROOT/bin/cloudgrpc               a link to current/cloudgrpc, which the services start
"""

from __future__ import annotations

import hashlib
import os
import shutil
import subprocess
from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.errors import SetupFailed
from cloudgrpc.trust import private_files

if TYPE_CHECKING:
    from pathlib import Path

NAME = "cloudgrpc"
OFFERED = "offered"


@dataclass(frozen=True)
class Releases:
    """Every method can be repeated after a crash. They raise OSError, LocalFile and SetupFailed."""

    root: Path

    def linked(self, name: str = "current") -> Path | None:
        """Return the folder of the current release, or of the "previous" one."""
        return (self.root / name).readlink() if (self.root / name / NAME).exists() else None

    def folder_for(self, source: Path) -> Path:
        """Return where `add` puts a release."""
        store = self.root / "releases"
        if source.is_relative_to(store):
            return store / source.relative_to(store).parts[0]
        digest = hashlib.sha256()
        for path in sorted(source.rglob("*")) if source.is_dir() else [source]:
            if path.is_file():
                with path.open("rb") as file:
                    if file.peek(2).startswith(b"#!") and path == source:  # pip writes the same script for each release
                        digest.update(str(path.stat().st_mtime_ns).encode())
                    digest.update(hashlib.file_digest(file, "sha256").digest())
        return store / digest.hexdigest()[:16]

    def add(self, source: Path) -> Path:
        """Install a .tar.gz, its unpacked folder, a wheel or a single program. Return the folder. Run none of it."""
        folder = self.folder_for(source)
        aside = self.root / "releases/.new"
        if (folder / NAME).exists():
            return folder
        for unfinished in (folder, aside):
            shutil.rmtree(unfinished, ignore_errors=True)
        aside.mkdir(parents=True)
        try:
            if source.suffix == ".whl":  # a venv cannot be moved
                _run("python3", "-I", "-m", "venv", folder / "venv")  # or root would import from the current folder
                _run(folder / "venv/bin/python", "-I", "-m", "pip", "install", "--quiet", source)
                os.sync()
                _link(folder / NAME, folder / "venv/bin" / NAME)
                return folder
            if source.is_dir():
                shutil.copytree(source, aside, symlinks=True, dirs_exist_ok=True)
            elif source.name.endswith(".tar.gz"):
                _run("tar", "-xzf", source, "-C", aside, "--strip-components=1", "--no-same-owner")
            else:
                shutil.copy2(source, aside / NAME)
            if not (aside / NAME).is_file():
                raise SetupFailed(reason=f"{source} is no release of CloudGrpc")
            for path in (aside, aside / NAME):
                path.chmod(0o755)
            os.sync()
            private_files.rename(aside, folder)
            return folder
        finally:
            shutil.rmtree(aside, ignore_errors=True)

    def switch(self, folder: Path, previous: Path | None = None) -> None:
        """Make a release the current one. Running processes keep theirs. `previous`: the one to go back to."""
        if previous:
            _link(self.root / "previous", previous)
        _link(self.root / "current", folder)
        _link(self.root / "bin" / NAME, self.root / "current" / NAME)

    def prune(self) -> None:
        """Delete all releases but the current and the previous one."""
        for folder in set(self.root.glob("releases/*")) - {self.linked(), self.linked("previous")}:
            (folder / NAME).unlink(missing_ok=True)
            shutil.rmtree(folder)


def _link(path: Path, target: Path) -> None:
    path.parent.mkdir(exist_ok=True)
    (aside := path.with_name(f".{path.name}.new")).unlink(missing_ok=True)
    aside.symlink_to(target)
    private_files.rename(aside, path)


def _run(*words: str | Path) -> None:
    done = subprocess.run(words, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)  # noqa: S603
    if done.returncode:
        raise SetupFailed(reason=f"the release cannot be installed: {done.stderr.strip()[-500:].rstrip('.')}")
