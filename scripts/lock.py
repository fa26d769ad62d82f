"""Pin the dependencies from pyproject.toml, for all platforms, in scripts/locks.

    scripts/lock.py              keep the versions that still meet the requirements
    scripts/lock.py --upgrade    use the newest versions that meet the requirements
    scripts/lock.py --check      only report whether the files match pyproject.toml; works offline

scripts/environment.py installs run.txt, build.txt and dev.txt from there, and verifies their hashes. Each file includes
the packages of the previous ones. The files don't specify a package index, so each machine uses its own.
msword.txt has only the optional .doc reader, which some supported systems can't install.
"""

from __future__ import annotations

import argparse
import hashlib
import subprocess
import sys
import tomllib
from typing import Any

import environment
from environment import FLAVOURS, OPTIONAL_EXTRA, ROOT, lock_path

HEADER = "# Made by scripts/lock.py of these requirements, sha256 {digest}\n"


def make_header(flavour: str) -> str:
    """Return the expected first line of a flavour's lock file, which contains a digest of the requirements."""
    project = _read_project()
    requirements = [project["requires-python"], *project["dependencies"]]
    for extra in _extras(flavour):
        requirements += project["optional-dependencies"][extra]
    return HEADER.format(digest=hashlib.sha256("\n".join(requirements).encode()).hexdigest())


def _read_project() -> Any:
    return tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))["project"]


def _extras(flavour: str) -> tuple[str, ...]:
    return (flavour,) if flavour == OPTIONAL_EXTRA else FLAVOURS[1 : FLAVOURS.index(flavour) + 1]


def lock(flavour: str, *, upgrade: bool) -> None:
    path = lock_path(flavour)
    path.parent.mkdir(exist_ok=True)
    command = [str(environment.VENV / "bin" / "uv"), "pip", "compile", "--quiet", "--no-header"]
    command += ["--universal", "--python-version", oldest_python(), "--generate-hashes", "--output-file", str(path)]
    command += ["--upgrade"] if upgrade else []
    if flavour == OPTIONAL_EXTRA:
        requirements = "\n".join(_read_project()["optional-dependencies"][flavour])
        subprocess.run([*command, "-"], input=requirements, text=True, cwd=ROOT, check=True)
    else:
        command += [f"--extra={extra}" for extra in _extras(flavour)]
        # Use the versions of the smaller flavours, so that a package has the same version in all of them.
        command += [f"--constraint={lock_path(smaller)}" for smaller in _previous_flavours(flavour)]
        subprocess.run([*command, "pyproject.toml"], cwd=ROOT, check=True)
    pinned = "".join(line for line in path.read_text(encoding="utf-8").splitlines(True) if not line.startswith("#"))
    path.write_text(make_header(flavour) + pinned, encoding="utf-8")


def _previous_flavours(flavour: str) -> tuple[str, ...]:
    return FLAVOURS[: FLAVOURS.index(flavour)][-1:]


def oldest_python() -> str:
    return ".".join(map(str, environment.MIN_PYTHON))


def find_stale_files() -> list[str]:
    """Return the names of the lock files that do not match the requirements in pyproject.toml."""
    return [
        lock_path(flavour).name
        for flavour in (*FLAVOURS, OPTIONAL_EXTRA)
        if not lock_path(flavour).is_file()
        or not lock_path(flavour).read_text("utf-8").startswith(make_header(flavour))
    ]


def build_parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="lock.py", description=(__doc__ or "").partition("\n")[0])
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("--upgrade", action="store_true", help="use the newest versions that meet the requirements")
    mode.add_argument("--check", action="store_true", help="only report whether the lock files match pyproject.toml")
    return parser


def main(words: list[str]) -> int:
    options = build_parser().parse_args(words)
    if options.check:
        if names := find_stale_files():
            print(f"out of sync with pyproject.toml: {', '.join(names)}; run: python3 scripts/lock.py")
        return 1 if names else 0
    environment.ensure("dev")
    for flavour in (*FLAVOURS, OPTIONAL_EXTRA):
        lock(flavour, upgrade=options.upgrade)
        print(f"{lock_path(flavour).relative_to(ROOT)}: {_count_packages(flavour)} packages")
    return 0


def _count_packages(flavour: str) -> int:
    return sum("==" in line for line in lock_path(flavour).read_text(encoding="utf-8").splitlines())


if __name__ == "__main__":
    try:
        sys.exit(main(sys.argv[1:]))
    except subprocess.CalledProcessError as error:
        sys.exit(error.returncode)
    except KeyboardInterrupt:
        sys.exit(130)
