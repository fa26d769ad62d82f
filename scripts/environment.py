"""Create or repair .venv, the virtual environment next to pyproject.toml, and install the packages.

    .venv/cloudgrpc-setup.json   records the lock files and packages; if it's up to date, nothing is installed
    .venv/cloudgrpc-unfinished   exists while pip is running; if it's found at start-up, .venv is recreated

There are three sets of packages, called flavours. "run" is what CloudGrpc itself needs, "build" adds the tools for
building the executable, and "dev" adds those for checks and tests. The files in scripts/locks, written by
scripts/lock.py, list the packages and their hashes.

The project itself isn't installed: it runs from the checkout, through PYTHONPATH. This module only uses the standard
library, because it runs before .venv exists.
"""

from __future__ import annotations

import contextlib
import hashlib
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Iterator

ROOT = Path(__file__).resolve().parent.parent
VENV = ROOT / ".venv"
IS_WINDOWS = sys.platform == "win32"
PYTHON = VENV / "Scripts" / "python.exe" if IS_WINDOWS else VENV / "bin" / "python"
SETUP_RECORD = VENV / "cloudgrpc-setup.json"
UNFINISHED = VENV / "cloudgrpc-unfinished"
MIN_PYTHON = (3, 15)

# Each flavour includes the packages of the previous ones.
FLAVOURS = ("run", "build", "dev")
# The extra that's added to every flavour on systems that it has a wheel for.
OPTIONAL_EXTRA = "msword"

# Containers often set this variable. We unset it for the tests, which start hundreds of processes that would each spend
# 0.4 s recompiling every module.
NO_BYTECODE_VAR = "PYTHONDONTWRITEBYTECODE"
DOWNLOADERS = 3

# If an installation fails with less free space than this, a full disk is reported as the cause.
MIN_FREE_BYTES = 32 << 20


def ensure(flavour: str) -> None:
    """Install the packages for `flavour` and update the generated code. Exit on failure."""
    require_python()
    if not _is_ready(flavour):
        with _lock() as lock:
            # Another process may have installed the packages while this one waited for the lock.
            if not _is_ready(flavour):
                try:
                    _set_up(flavour, lock)
                except OSError as error:
                    _fail(f"couldn't set up {VENV}: {error.strerror or error}.{_diagnose(str(error))}")
    if is_generated_stale():
        regenerate()


def require_python() -> None:
    """Start this script again with a supported Python if `python3` is older, as it is under sudo. Exit without one."""
    if sys.version_info < MIN_PYTHON:
        if not IS_WINDOWS and (newer := shutil.which("python{}.{}".format(*MIN_PYTHON))):
            os.execv(newer, [newer, *sys.argv])
        current = ".".join(map(str, sys.version_info[:3]))
        _fail(
            f"CloudGrpc needs Python {MIN_PYTHON[0]}.{MIN_PYTHON[1]} or newer, but found {current} ({sys.executable}). "
            "To install it, see the Install section of docs/running/upgrading.md."
        )
    # Several packages have no 32-bit wheels. Check Python rather than the kernel, because 32-bit Raspberry Pi OS often
    # runs on a 64-bit kernel.
    if sys.maxsize < 2**32:
        _fail(
            f"CloudGrpc needs a 64-bit system and Python, but {sys.executable} is 32-bit. "
            "On a Raspberry Pi 3 or newer, install Raspberry Pi OS (64-bit)."
        )


def program_environment() -> dict[str, str]:
    """Return an environment in which `python -m cloudgrpc` runs this checkout from any working directory."""
    # PYTHONSAFEPATH stops Python from importing a folder named cloudgrpc or grpc from the working directory.
    return {**os.environ, "PYTHONPATH": _join_python_path(ROOT), "PYTHONSAFEPATH": "1"}


def tool_environment() -> dict[str, str]:
    """Return the environment for checks, tests and the benchmark, which also import modules from scripts/."""
    kept = {key: value for key, value in os.environ.items() if key != NO_BYTECODE_VAR}
    return {**kept, "PYTHONPATH": _join_python_path(ROOT, ROOT / "scripts")}


def _join_python_path(*paths: Path) -> str:
    return os.pathsep.join([*map(str, paths), *filter(None, [os.environ.get("PYTHONPATH")])])


def is_generated_stale() -> bool:
    """Return whether the proto file has changed since cloudgrpc/pb was generated from it."""
    init_file = ROOT / "cloudgrpc" / "pb" / "__init__.py"
    return not init_file.exists() or proto_digest() not in init_file.read_text(encoding="utf-8")


def proto_digest() -> str:
    digest = hashlib.sha256()
    for proto in sorted((ROOT / "proto").rglob("*.proto")):
        digest.update(proto.read_bytes())
    return digest.hexdigest()


def regenerate() -> None:
    with _lock() as lock:
        if not _is_ready("dev"):
            _set_up("dev", lock)
        say("The proto file has changed. Regenerating cloudgrpc/pb...")
        _run([str(PYTHON), str(ROOT / "scripts" / "generate.py")], "couldn't generate cloudgrpc/pb", lock)


def say(words: str) -> None:
    """Print to stderr, because stdout belongs to the program that starts afterwards."""
    print(words, file=sys.stderr, flush=True)


def _is_ready(flavour: str) -> bool:
    record = _read_record()
    return "packages" in record and _is_intact() and _expected_setup(flavour).items() <= record.items()


def _read_record() -> dict[str, str]:
    try:
        return dict(json.loads(SETUP_RECORD.read_text(encoding="utf-8")))
    except (OSError, ValueError):
        return {}


def _is_intact() -> bool:
    """Return whether .venv has Python, pip and every package that we installed.

    Another tool, such as `uv sync`, may have removed or replaced some. Packages that it only added can stay.
    """
    packages = _list_packages()
    has_pip = any(package.startswith("pip-") for package in packages)
    has_ours = packages.issuperset(_read_record().get("packages", "").split())
    return not UNFINISHED.exists() and PYTHON.exists() and has_pip and has_ours


def _list_packages() -> set[str]:
    """Return the packages in .venv, each as "name-version"."""
    folder = "Lib/site-packages" if IS_WINDOWS else "lib/python*/site-packages"
    return {path.stem for path in VENV.glob(f"{folder}/*.dist-info")}


def _expected_setup(flavour: str) -> dict[str, str]:
    """Return the expected cloudgrpc-setup.json: the lock file digests, and the paths of .venv and its Python."""
    return {
        **{name: _digest(lock_path(name)) for name in FLAVOURS[: FLAVOURS.index(flavour) + 1]},
        **({OPTIONAL_EXTRA: _digest(lock_path(OPTIONAL_EXTRA))} if lock_path(OPTIONAL_EXTRA).exists() else {}),
        # The scripts in .venv contain this path, so a moved checkout needs a new .venv.
        "venv": str(VENV),
        "python": os.path.realpath(PYTHON),
    }


def _digest(path: Path) -> str:
    return hashlib.sha256(path.read_bytes()).hexdigest()


def lock_path(flavour: str) -> Path:
    """Return the path of a flavour's lock file, which lists every package with its version and hashes."""
    return ROOT / "scripts" / "locks" / f"{flavour}.txt"


def _set_up(flavour: str, lock: int) -> None:
    say("Setting up .venv. This one-time step takes about a minute.")
    if not _is_intact() or _is_outdated():
        _make_venv(lock)
    installed = {pin for name in FLAVOURS if _is_ready(name) for pin in pins(name)}
    # If the following steps are interrupted, `UNFINISHED` is left behind and the next run recreates .venv.
    UNFINISHED.touch()
    SETUP_RECORD.unlink(missing_ok=True)
    # -I ignores PYTHONPATH. Otherwise pip would treat the packages in it as installed.
    pip = [str(PYTHON), "-I", "-m", "pip", "--disable-pip-version-check", "--no-input"]
    # The lock file lists every package, so pip has nothing to resolve.
    pinned = ["install", "--quiet", "--no-deps", "--require-hashes", "-r", str(lock_path(flavour))]
    if flavour == "dev":
        # Compiling takes half of pip's time, and the tests import few of these modules.
        pinned.append("--no-compile")
    with tempfile.TemporaryDirectory(dir=VENV) as wheels:
        if _fetch_wheels(pip, [pin for pin in pins(flavour) if pin not in installed], Path(wheels), lock):
            pinned += ["--no-index", "--find-links", wheels]
        _run([*pip, *pinned], "pip couldn't install the dependencies", lock)
    _install_optional(pip, lock)
    _run([*pip, "check"], f"{lock_path(flavour).relative_to(ROOT)} isn't compatible with this Python", lock)
    record = {**_expected_setup(flavour), "packages": " ".join(sorted(_list_packages()))}
    SETUP_RECORD.write_text(json.dumps(record, indent=1), encoding="utf-8")
    UNFINISHED.unlink()


def _install_optional(pip: list[str], lock: int) -> None:
    path = lock_path(OPTIONAL_EXTRA)
    if not path.exists():
        return
    command = [*pip, "install", "--no-deps", "--require-hashes", "--only-binary=:all:", "-r", str(path)]
    if subprocess.run(command, capture_output=True, pass_fds=_inherited_fds(lock), check=False).returncode:
        say("Couldn't install office-oxide, so search won't read .doc files.")


def pins(flavour: str) -> list[str]:
    """Return the requirements in a flavour's lock file, each with its hashes."""
    return re.findall(r"(?m)^\w.*", lock_path(flavour).read_text(encoding="utf-8").replace("\\\n", ""))


def _fetch_wheels(pip: list[str], wanted: list[str], folder: Path, lock: int) -> bool:
    """Download wheels with several pip processes, and return whether all downloads succeeded.

    A single pip spends most of its time reading the index on one core. If a download fails, the installation falls back
    to the index and reports the error itself.
    """
    from concurrent.futures import ThreadPoolExecutor

    if len(wanted) < 2 * DOWNLOADERS:
        return False
    download = [*pip, "download", "--no-deps", "--require-hashes", "--only-binary=:all:", "--retries=1", f"-d{folder}"]

    def fetch(number: int) -> bool:
        share = folder / f"{number}.txt"
        share.write_text("\n".join(wanted[number::DOWNLOADERS]), encoding="utf-8")
        return not subprocess.run(
            [*download, f"-r{share}"], capture_output=True, pass_fds=_inherited_fds(lock), check=False
        ).returncode

    with ThreadPoolExecutor(DOWNLOADERS) as threads:
        return all(threads.map(fetch, range(DOWNLOADERS)))


def _is_outdated() -> bool:
    """Return whether .venv was set up for a different path, Python or set of lock files.

    If so, .venv must be recreated, because pip wouldn't remove packages that are no longer in the lock files. Return
    False if cloudgrpc-setup.json is missing.
    """
    record = _read_record()
    record.pop("packages", None)
    return not record.items() <= _expected_setup(FLAVOURS[-1]).items()


def _make_venv(lock: int) -> None:
    if VENV.is_symlink() or VENV.is_file():
        VENV.unlink()
    shutil.rmtree(VENV, ignore_errors=True)
    VENV.mkdir(exist_ok=True)
    UNFINISHED.touch()
    # When running inside another virtual environment, use its base Python so that .venv doesn't depend on that
    # environment.
    command = [_base_python(), "-m", "venv", str(VENV)]
    _run(command, "python -m venv failed", lock)


def _inherited_fds(lock: int) -> list[int]:
    return [] if IS_WINDOWS else [lock]


def _base_python() -> str:
    return getattr(sys, "_base_executable", sys.executable) or sys.executable


def _run(command: list[str], failure: str, lock: int) -> None:
    """Run a command, and exit if it fails.

    The command inherits the lock, so even if this process is killed, the next run waits for the command to finish.
    """
    result = subprocess.run(
        command,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        errors="replace",
        env=tool_environment(),
        pass_fds=_inherited_fds(lock),
        check=False,
    )
    if result.returncode:
        tail = "\n".join("  " + line for line in result.stdout.strip().splitlines()[-15:])
        _fail(f"{failure}. Last lines of output:\n{tail}\n{_diagnose(result.stdout)}Run the command again to retry.")


def _diagnose(output: str) -> str:
    """Return the cause of a failed installation and how to fix it, or "" if the cause is unknown."""
    full = [folder for folder in (str(ROOT), tempfile.gettempdir()) if shutil.disk_usage(folder).free < MIN_FREE_BYTES]
    if full or "No space left on device" in output:
        return f"The disk is full. Free up 1 GB in {' and in '.join(full) or ROOT}.\n"
    if re.search(r"ensurepip is not\s+available|No module named '?(venv|ensurepip)", output):
        name = "python{}.{}-venv".format(*sys.version_info)
        return f"This Python has no venv module. Install it (Debian, Ubuntu: apt install {name}).\n"
    if re.search(r"(Connection|Timeout|ProxyError|SSLError)\w*\(|Name or service not known", output):
        return "Couldn't reach the package index. Check your connection, or set PIP_INDEX_URL to use another index.\n"
    return ""


@contextlib.contextmanager
def _lock() -> Iterator[int]:
    """Hold a lock, so that only one process installs packages at a time.

    We lock the checkout folder, because .venv may be deleted and a separate lock file would be left behind. Windows
    can't lock a folder, so there we lock a byte far beyond the end of this file.
    """
    lock = os.open(__file__ if IS_WINDOWS else ROOT, os.O_RDONLY)
    try:
        if not _try_lock(lock):
            say("Waiting for another process to finish setting up .venv...")
            while not _try_lock(lock):
                time.sleep(0.1)
        yield lock
    finally:
        os.close(lock)


def _try_lock(lock: int) -> bool:
    try:
        if sys.platform == "win32":
            import msvcrt

            os.lseek(lock, 1 << 30, os.SEEK_SET)
            msvcrt.locking(lock, msvcrt.LK_NBLCK, 1)
        else:
            import fcntl

            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except (BlockingIOError, PermissionError):
        return False
    return True


def _fail(words: str) -> None:
    say(f"error: {words}")
    sys.exit(1)
