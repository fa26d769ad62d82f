"""Let PyInstaller bundle a Python that has no shared library, such as conda-forge's or a default build from source.

PyInstaller's loader runs Python by loading libpython. In its place, it gets libpython.c, which replaces the process
with a bundled copy of the interpreter. That runs start.py, which does the rest of the loader's work. Unpacking and
cleaning up are unaffected, because the loader does them in a parent process.
"""

from __future__ import annotations

import subprocess
import sys
import sysconfig
from pathlib import Path

HERE = Path(__file__).parent
LIBRARY_NAME = "libpython{}.{}.so.1.0".format(*sys.version_info)
# The interpreter's path in the bundle. Its name is what `top` shows. It's in a subfolder because it may search ../lib
# for libraries, which would otherwise be /tmp/lib, where anyone can write.
INTERPRETER = "bin/cloudgrpc"
START_SCRIPT = "bin/start.py"
# The same module search path as PyInstaller's loader sets, relative to the interpreter.
SEARCH_PATH = ("../base_library.zip", "../python{}.{}/lib-dynload".format(*sys.version_info), "..")


def is_needed() -> bool:
    """Return whether this Python lacks a shared library of its own."""
    folders = (Path(sysconfig.get_config_var("LIBDIR") or sys.base_prefix), Path(sys.base_prefix, "lib"))
    return sys.platform == "linux" and not any((folder / LIBRARY_NAME).exists() for folder in folders)


def make_library(folder: Path) -> Path:
    """Compile the replacement for libpython in `folder`, and return its path."""
    library = folder / LIBRARY_NAME
    paths = [f'-DINTERPRETER="{INTERPRETER}"', f'-DSTART_SCRIPT="{START_SCRIPT}"']
    subprocess.run(["gcc", "-shared", "-fPIC", "-O2", *paths, "-o", library, "libpython.c"], cwd=HERE, check=True)
    return library


def make_data_files(folder: Path) -> list[tuple[str, str, str]]:
    """Write the files that the interpreter starts from into `folder`, and return PyInstaller's entries for them."""
    # A ._pth file next to the interpreter stops it from looking for the Python installation that it came from.
    search_path = folder / "search-path"
    search_path.write_text("".join(f"{line}\n" for line in SEARCH_PATH), "utf-8")
    return [(f"{INTERPRETER}._pth", str(search_path), "DATA"), (START_SCRIPT, str(HERE / "start.py"), "DATA")]
