"""Replace the x265 encoder with a stub library, so that the executable contains no GPL code.

The pillow-heif wheel includes x265, and its libheif won't load without it. CloudGrpc only decodes HEIC, which libde265
handles. The stub therefore has the same file name as x265, and each of its functions returns a null pointer, which
tells libheif that there is no encoder. Building the stub needs `nm`, `as` and `ld` from binutils, but no compiler.
"""

from __future__ import annotations

import platform
import re
import subprocess
import sys
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from pathlib import Path

# The instructions that make a function return a null pointer, for each architecture.
RETURN_NULL = {"x86_64": "xor %eax, %eax; ret", "aarch64": "mov x0, #0; ret"}

# Functions that libheif is known not to need for decoding. The number is x265's API version. The last name comes from
# the C++ runtime inside the x265 library: it only marks a version of that runtime, and is never called.
DISPENSABLE = re.compile(r"x265_api_get_\d+|x265_cleanup|_ZSt21ios_base_library_initv")


def is_replaceable() -> bool:
    """Return whether a stub can be built for this system. If not, the executable keeps x265."""
    return sys.platform == "linux" and platform.machine() in RETURN_NULL


def make_stub(x265: Path, others: list[Path], folder: Path) -> Path:
    """Build a stub in `folder` that exports what the other libraries need from x265, and return its path.

    `others` lists pillow-heif's remaining libraries. Exit if they need anything that isn't in `DISPENSABLE`.
    """
    # Some C++ runtime functions are defined in both x265 and libde265. The stub must not shadow libde265's.
    unresolved = _list_symbols(others, "--undefined-only") - _list_symbols(others, "--defined-only")
    functions = unresolved & _list_symbols([x265], "--defined-only")
    unknown = sorted(name for name in functions if not DISPENSABLE.fullmatch(name))
    if unknown:
        sys.exit(
            f"error: libheif now imports {', '.join(unknown)} from x265. "
            "If decoding does not need that, add it to DISPENSABLE in scripts/x265.py."
        )

    instructions = RETURN_NULL[platform.machine()]
    assembly = "".join(
        f".globl {name}\n.type {name}, %function\n{name}: {instructions}\n" for name in sorted(functions)
    )
    assembled = folder / "x265-stub.o"
    subprocess.run(["as", "-o", assembled], input=assembly, text=True, check=True)
    stub = folder / x265.name
    # Without noexecstack, the library would request an executable stack, which newer C libraries reject.
    subprocess.run(["ld", "-shared", "-z", "noexecstack", "-soname", x265.name, "-o", stub, assembled], check=True)
    return stub


def _list_symbols(libraries: list[Path], selection: str) -> set[str]:
    """Return the unversioned names of the dynamic symbols selected by the given `nm` option."""
    names = set()
    for library in libraries:
        command = ["nm", "--dynamic", "--format=posix", selection, str(library)]
        listing = subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True).stdout
        names.update(re.findall(r"(?m)^[^\s@]+", listing))
    return names
