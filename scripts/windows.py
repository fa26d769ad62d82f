"""Install Python for Windows and the locked packages into build/windows, for tests/windows.

The tests run this Python under Wine. This script needs micromamba, and `ld` from binutils for x86-64.
"""

from __future__ import annotations

import argparse
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import environment

FOLDER = environment.ROOT / "build" / "windows"
# Rust-based packages get random numbers from this DLL. Wine 8 only provides the function under an older name.
RANDOM_DLL_DEF = "LIBRARY bcryptprimitives.dll\nEXPORTS\nProcessPrng = advapi32.SystemFunction036\n"


def build_parser() -> argparse.ArgumentParser:
    return argparse.ArgumentParser(prog="windows.py", description=(__doc__ or "").partition("\n")[0])


def main() -> None:
    build_parser().parse_args()
    if not shutil.which("micromamba"):
        sys.exit("error: this script needs micromamba to install Python for Windows from conda-forge")
    environment.ensure("dev")
    shutil.rmtree(FOLDER, ignore_errors=True)
    pins = [pin for pin in environment.pins("run") if "!= 'win32'" not in pin]
    pins += [pin for pin in environment.pins("dev") if pin.startswith("fsspec==")]
    version = "{}.{}".format(*environment.MIN_PYTHON)
    with tempfile.TemporaryDirectory() as scratch:
        Path(scratch, "pins.txt").write_text("\n".join(pins), encoding="utf-8")
        Path(scratch, "random.def").write_text(RANDOM_DLL_DEF, encoding="utf-8")
        conda = ["micromamba", "create", "-qy", "--platform=win-64", "-c", "conda-forge", "-r", scratch]
        pip = [str(environment.PYTHON), "-I", "-m", "pip", "install", "-q", "--no-deps", "--no-compile"]
        pip += ["--platform=win_amd64", f"--python-version={version}", "--only-binary=:all:"]
        for command in (
            [*conda, "--always-copy", "-p", str(FOLDER), f"python={version}"],
            [*pip, "--target", str(FOLDER / "packages"), "-r", "pins.txt"],
            ["ld", "-m", "i386pep", "--shared", "-e", "0", "-o", str(FOLDER / "bcryptprimitives.dll"), "random.def"],
        ):
            subprocess.run(command, cwd=scratch, check=True)


if __name__ == "__main__":
    main()
