"""Build a CloudGrpc executable that runs on machines without Python.

    scripts/build.py              dist/cloudgrpc, a single file that unpacks itself every time it starts
    scripts/build.py --onedir     dist/cloudgrpc-VERSION-SYSTEM-MACHINE, a fast-starting folder, and its .tar.gz
    scripts/build.py --both       both of the above
    scripts/build.py --release    the .tar.gz, a wheel, and SHA256SUMS
    --if-needed                   skip anything already built from the same sources and system libraries

The executable needs the same processor architecture as the build machine, and the same or a newer C library.
scripts/locks pins the bundled packages, and build.spec defines how they're assembled. Building on Linux requires
binutils, and also gcc if Python has no shared library.
"""

from __future__ import annotations

import argparse
import gzip
import hashlib
import json
import os
import platform
import re
import shutil
import subprocess
import sys
import tarfile
from pathlib import Path

import environment
import static_python
import system_libraries
import x265
from environment import ROOT

DIST = ROOT / "dist"
BUILD = ROOT / "build"
FILE = DIST / "cloudgrpc"

# The digests of the sources and system libraries that each kind of executable ("file" or "folder") was built from.
BUILD_INPUTS = BUILD / "made-of.json"

SOURCES = (
    "cloudgrpc",
    "build.spec",
    "scripts/build.py",
    "scripts/static_python",
    "scripts/system_libraries.py",
    "scripts/x265.py",
    "scripts/locks",
    "config.toml",
    "LICENSE",
    "pyproject.toml",
)

# The notices at the top of LICENCES.txt. The LGPL requires the first one.
LGPL_NOTICE = """\
This executable uses the libraries below, which are under the GNU LGPL. You may replace them with versions of your own,
and reverse engineer the program to debug such a change. Their native code is in shared libraries in the folder
_internal. To replace Python code, build the executable from the source of CloudGrpc with scripts/build.py.

  libheif           https://github.com/strukturag/libheif (the licence of pillow_heif names the version)
  libde265          https://github.com/strukturag/libde265 (likewise)
  psycopg2-binary   https://github.com/psycopg/psycopg2
  keyutils          https://git.kernel.org/pub/scm/linux/kernel/git/dhowells/keyutils.git
  libxcrypt         https://github.com/besser82/libxcrypt

The source of each Python package, including those under the MPL, is at https://pypi.org under its name and version.

"""
STUB_NOTICE = """\
The licence of pillow_heif also names x265 and the GPL, but this executable contains no code of x265. The file with that
name is an empty replacement, which scripts/x265.py of CloudGrpc has made.

"""
GPL_NOTICE = "This executable contains x265. Pass it on only under the GNU GPL, with the source.\n\n"

# Tools for stripping the libraries, which halves their size, and for building the x265 stub.
BINUTILS = ("strip", "nm", "as", "ld")
# The start of 1980, the oldest date that every archive format supports.
OLDEST_DATE = 315_532_800
COMPLETIONS = {"bash": "cloudgrpc.bash", "zsh": "_cloudgrpc", "fish": "cloudgrpc.fish"}


def folder() -> Path:
    return DIST / f"cloudgrpc-{version()}-{platform.system().lower()}-{platform.machine()}"


def archive() -> Path:
    return folder().with_name(f"{folder().name}.tar.gz")


def version() -> str:
    # Read the file instead of importing it, because this runs before .venv exists.
    match = re.search(r'^__version__ = "(.+)"$', (ROOT / "cloudgrpc" / "__init__.py").read_text("utf-8"), re.MULTILINE)
    assert match  # noqa: S101 - a test checks that the line exists
    return match[1]


def is_up_to_date(kind: str) -> bool:
    """Return whether this kind of executable exists and was built from the current sources and system libraries."""
    results = [FILE] if kind == "file" else [folder(), archive()]
    try:
        inputs = json.loads(BUILD_INPUTS.read_text("utf-8")).get(kind)
        libraries = system_libraries.current_digest()
    except (OSError, ValueError):
        return False
    return all(result.exists() for result in results) and inputs == [sources_digest(), libraries]


def sources_digest() -> str:
    digest = hashlib.sha256(f"{platform.python_version()} {platform.platform()}".encode())
    for source in SOURCES:
        path = ROOT / source
        for file in [path] if path.is_file() else sorted(path.rglob("*")):
            if file.is_file() and "__pycache__" not in file.parts:
                digest.update(f"{file.relative_to(ROOT)} {_sha256(file)}\n".encode())
    return digest.hexdigest()


def build(kinds: list[str]) -> None:
    """Build the given kinds of executable, and exit on failure.

    The old executables are only replaced once all the new ones are complete.
    """
    sources = sources_digest()
    missing = [name for name in BINUTILS if not shutil.which(name)]
    if sys.platform == "linux" and missing:
        _fail(f"the build needs {', '.join(missing)} (on Debian: apt install binutils)")
    if static_python.is_needed() and not shutil.which("gcc"):
        _fail("the build needs gcc, because this Python has no shared library (on Debian: apt install gcc libc6-dev)")
    staging = BUILD / "fresh"
    shutil.rmtree(staging, ignore_errors=True)
    _freeze(kinds, staging)
    DIST.mkdir(exist_ok=True)
    if "folder" in kinds:
        _add_extra_files(staging / "folder")
        _pack(staging / "folder", staging / archive().name)
        shutil.rmtree(folder(), ignore_errors=True)
        (staging / "folder").rename(folder())
        (staging / archive().name).replace(archive())
    if "file" in kinds:
        (staging / "cloudgrpc").replace(FILE)
    inputs = [sources, system_libraries.recorded_digest()]
    recorded = json.loads(BUILD_INPUTS.read_text("utf-8")) if BUILD_INPUTS.exists() else {}
    BUILD_INPUTS.write_text(json.dumps({**recorded, **dict.fromkeys(kinds, inputs)}), "utf-8")


def _freeze(kinds: list[str], target: Path) -> None:
    environment.say("Building CloudGrpc. This takes about a minute.")
    # Delete the previous build, but keep build/cache for PyInstaller to reuse.
    shutil.rmtree(BUILD / "work", ignore_errors=True)
    BUILD.mkdir(exist_ok=True)
    # Record the commit and the licences now, because the executable can't look them up at run time.
    describe = [str(environment.PYTHON), "-m", "cloudgrpc.cli.about.bundle"]
    if x265.is_replaceable():
        describe.append("--without-x265")
    bundle = _run(describe, "couldn't collect the licences")
    (BUILD / "bundle.json").write_bytes(bundle)
    command = [str(environment.PYTHON), "-m", "PyInstaller", str(ROOT / "build.spec"), "--noconfirm"]
    command += ["--distpath", str(target), "--workpath", str(BUILD / "work"), "--log-level", "WARN", "--", *kinds]
    _run(command, "PyInstaller failed")


def _run(command: list[str], failure: str) -> bytes:
    result = subprocess.run(command, cwd=ROOT, env=_make_environment(), capture_output=True, check=False)
    if result.returncode:
        lines = result.stderr.decode(errors="replace").strip().splitlines()[-15:]
        _fail(f"{failure}. Last lines of output:\n" + "\n".join(lines))
    return result.stdout


def _make_environment() -> dict[str, str]:
    """Return an environment without the developer's own variables, so that builds are reproducible."""
    return {
        "PATH": os.environ.get("PATH", os.defpath),
        "HOME": str(BUILD),
        "LC_ALL": "C.UTF-8",
        "PYTHONPATH": str(ROOT),
        "PYTHONSAFEPATH": "1",
        "PYTHONDONTWRITEBYTECODE": "1",
        # A fixed seed keeps the order of sets in compiled code the same from build to build.
        "PYTHONHASHSEED": "0",
        "SOURCE_DATE_EPOCH": str(source_date()),
        "PYINSTALLER_CONFIG_DIR": str(BUILD / "cache"),
    }


def source_date() -> int:
    """Return the Unix timestamp of the latest commit.

    Without git or a repository, as in a downloaded ZIP file, return `OLDEST_DATE`.
    """
    if not shutil.which("git"):
        return OLDEST_DATE
    result = subprocess.run(["git", "log", "-1", "--format=%ct"], cwd=ROOT, capture_output=True, text=True, check=False)
    return int(result.stdout) if not result.returncode and result.stdout.strip() else OLDEST_DATE


def _add_extra_files(target: Path) -> None:
    """Add the licences, the settings file, the completion scripts and the man page to the folder."""
    # The man page includes the executable's modification date, so make that date reproducible.
    os.utime(target / "cloudgrpc", (source_date(), source_date()))
    for name in ("LICENSE", "config.toml"):
        shutil.copy(ROOT / name, target)
    (target / "completion").mkdir()
    for shell, name in COMPLETIONS.items():
        (target / "completion" / name).write_bytes(_run_executable(target, "completion", shell))
    notices = LGPL_NOTICE + (STUB_NOTICE if x265.is_replaceable() else GPL_NOTICE)
    (target / "LICENCES.txt").write_bytes(notices.encode() + _run_executable(target, "version", "--licences"))
    (target / "cloudgrpc.1").write_bytes(_run_executable(target, "man"))


def _run_executable(target: Path, *words: str) -> bytes:
    # Use an empty environment, because the executable must work on a machine without Python.
    result = subprocess.run([str(target / "cloudgrpc"), *words], cwd=target, env={}, capture_output=True, check=False)
    if result.returncode or not result.stdout:
        _fail(f"the new build failed to run `cloudgrpc {' '.join(words)}`:\n{result.stderr.decode(errors='replace')}")
    return result.stdout


def _pack(source: Path, target: Path) -> None:
    """Archive a folder reproducibly: the bytes don't depend on who creates the archive, or when."""
    with (
        target.open("wb") as raw,
        # Python's default level, 9, takes several times as long and saves less than 1 %.
        gzip.GzipFile(filename="", mode="wb", compresslevel=6, fileobj=raw, mtime=source_date()) as packed,
        tarfile.open(fileobj=packed, mode="w", format=tarfile.PAX_FORMAT) as tar,
    ):
        for path in [source, *sorted(source.rglob("*"))]:
            name = Path(folder().name, path.relative_to(source))
            tar.add(path, arcname=str(name), recursive=False, filter=_normalise_entry)


def _normalise_entry(entry: tarfile.TarInfo) -> tarfile.TarInfo:
    entry.uid = 0
    entry.gid = 0
    entry.uname = ""
    entry.gname = ""
    entry.mtime = source_date()
    entry.mode = 0o755 if entry.isdir() or entry.mode & 0o100 else 0o644
    return entry


def _sha256(path: Path) -> str:
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()


def complete_release() -> None:
    """Build the wheel, and write checksums for this version's files, including those built on other machines."""
    # Build from a copy of the sources, because setuptools would reuse leftovers from an earlier build.
    source = BUILD / "wheel"
    shutil.rmtree(source, ignore_errors=True)
    shutil.copytree(ROOT / "cloudgrpc", source / "cloudgrpc", ignore=shutil.ignore_patterns("__pycache__"))
    for name in ("pyproject.toml", "README.md", "LICENSE"):
        shutil.copy(ROOT / name, source)
    pip = [str(environment.PYTHON), "-I", "-m", "pip", "wheel", "--no-deps", "--no-build-isolation", "--no-index"]
    _run([*pip, "--wheel-dir", str(DIST), str(source)], "couldn't build the wheel")
    files = sorted(path for path in DIST.glob(f"cloudgrpc-{version()}-*") if path.is_file())
    (DIST / "SHA256SUMS").write_text("".join(f"{_sha256(path)}  {path.name}\n" for path in files), "utf-8")


def print_summary(kinds: list[str]) -> None:
    built = [FILE] if "file" in kinds else []
    built += [archive()] if "folder" in kinds else []
    for path in built:
        print(f"{_relative(path)}   {path.stat().st_size / 1e6:.1f} MB\n  sha256 {_sha256(path)}\n")
    program = FILE if "file" in kinds else folder() / "cloudgrpc"
    print(f"Try it (runs from any folder):   {_relative(program)} demo-cluster")


def _relative(path: Path) -> str:
    here = Path.cwd()
    return str(path.relative_to(here) if path.is_relative_to(here) else path)


def _fail(words: str) -> None:
    environment.say(f"error: {words}")
    sys.exit(1)


def build_parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="build.py", description=(__doc__ or "").partition("\n")[0])
    parser.add_argument("--onedir", action="store_true", help="build as a folder, which starts faster, and a .tar.gz")
    parser.add_argument("--both", action="store_true", help="build both the single file and the folder")
    parser.add_argument("--release", action="store_true", help="same as --onedir, plus a wheel and checksums")
    parser.add_argument("--if-needed", action="store_true", help="only rebuild if sources or libraries have changed")
    return parser


def main(words: list[str]) -> int:
    options = build_parser().parse_args(words)
    if options.both:
        kinds = ["file", "folder"]
    elif options.onedir or options.release:
        kinds = ["folder"]
    else:
        kinds = ["file"]
    environment.ensure("build")
    if to_build := [kind for kind in kinds if not (options.if_needed and is_up_to_date(kind))]:
        build(to_build)
    if options.release:
        complete_release()
    print_summary(kinds)
    return 0


if __name__ == "__main__":
    try:
        sys.exit(main(sys.argv[1:]))
    except KeyboardInterrupt:
        sys.exit(130)
