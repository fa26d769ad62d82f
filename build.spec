"""PyInstaller configuration for the executable.

scripts/build.py runs PyInstaller with this file. The arguments after `--` select what to build: file, folder or both.
"""

import os
import re
import sys
from importlib.metadata import packages_distributions
from pathlib import Path

from PyInstaller.depend import bindepend
from PyInstaller.utils.hooks import collect_data_files, collect_submodules, copy_metadata

sys.path.insert(0, "scripts")
import static_python
import system_libraries
import x265

BUILD_KINDS = set(sys.argv[1:]) & {"file", "folder"}
TRANSLATIONS = sorted(Path("cloudgrpc/base/languages").glob("*/*.po"))
# On macOS, stripping would break the signatures of libraries.
STRIP = sys.platform == "linux"
IS_PYTHON_STATIC = static_python.is_needed()
INTERPRETER = os.path.realpath(sys.executable)
# A marker file that identifies an unpacked folder as ours. See cloudgrpc/common/system/executable.py.
MARKER = Path(workpath) / "cloudgrpc-unpacked"
MARKER.write_text("A running cloudgrpc unpacked this folder and removes it when it ends.\nAfter a kill, the next start does.\n")


def find_unneeded_modules():
    """Yield installed modules that the program does not need, such as test tools.

    They must be excluded by name, because libraries may import them.
    """
    pins = "".join(Path(f"scripts/locks/{name}.txt").read_text() for name in ("run", "msword"))
    needed = set(re.findall(r"^([\w.-]+)==", pins, re.MULTILINE))
    # `pip install .` leaves cloudgrpc.egg-info in the clone, which makes our own package look installed.
    needed.add("cloudgrpc")
    for module, distributions in packages_distributions().items():
        if not needed & {re.sub(r"[-_.]+", "-", name).lower() for name in distributions}:
            yield module


def without_x265(binaries):
    """Return the list of libraries with x265 replaced by a stub.

    Each entry is a tuple of the name in the executable, the source and the kind.
    """
    heif_libraries = [Path(source) for name, source, kind in binaries if "pillow_heif" in name and kind != "SYMLINK"]
    (original,) = [path for path in heif_libraries if path.name.startswith("libx265")]
    others = [path for path in heif_libraries if path != original]
    stub = x265.make_stub(original, others, Path(workpath))
    return [(name, str(stub) if Path(source) == original else source, kind) for name, source, kind in binaries]


if IS_PYTHON_STATIC:
    libpython = static_python.make_library(Path(workpath))
    # PyInstaller has no option for the library's path.
    bindepend.get_python_library_path = lambda: str(libpython)

analysis = Analysis(
    ["cloudgrpc/__main__.py"],
    pathex=["."],
    binaries=[(INTERPRETER, "bin")] if IS_PYTHON_STATIC else [],
    # The program imports many of its modules by name at run time, so PyInstaller can't detect them. phonenumbers does
    # the same with each country's rules.
    hiddenimports=[*collect_submodules("cloudgrpc"), *collect_submodules("phonenumbers.data")],
    datas=[
        # Database migrations are loaded from files, in numerical order.
        ("cloudgrpc/gateway/meta/migrations/*.py", "cloudgrpc/gateway/meta/migrations"),
        *((str(path), str(path.parent)) for path in TRANSLATIONS),
        ("cloudgrpc/gateway/decoder/towns.bin", "cloudgrpc/gateway/decoder"),
        ("cloudgrpc/host/setup/files/*", "cloudgrpc/host/setup/files"),
        ("cloudgrpc/web/static/*", "cloudgrpc/web/static"),
        ("cloudgrpc/web/templates/*", "cloudgrpc/web/templates"),
        ("config.toml", "cloudgrpc/config"),  # printed by `cloudgrpc config`
        ("build/bundle.json", "cloudgrpc/cli/about"),  # written by scripts/build.py
        *collect_data_files("fido2", includes=["*.dat"]),  # read on import
        *copy_metadata("cmd2"),  # cmd2 reads its own version from its metadata
    ],
    # Standard library modules that only developers, Windows or desktop programs need. readline is also GPL-licensed.
    excludes=[*find_unneeded_modules(), "distutils", "doctest", "idlelib", "lib2to3", "pydoc_data", "readline", "tkinter", "unittest"],
)
# Sort the files so that their order doesn't depend on this machine's paths. Omit RECORD, because it contains hashes of
# files that pip generated for those paths.
#
# Omit libmvec, which x265 uses, because it's part of the C library and only works with the matching version.
binaries = sorted(entry for entry in analysis.binaries if not entry[0].startswith("libmvec."))
if x265.is_replaceable():
    binaries = without_x265(binaries)
datas = sorted(entry for entry in analysis.datas if not entry[0].endswith(".dist-info/RECORD"))
if IS_PYTHON_STATIC:
    binaries = [(static_python.INTERPRETER if source == INTERPRETER else name, source, kind) for name, source, kind in binaries]
    datas += static_python.make_data_files(Path(workpath))
system_libraries.write(source for _, source, kind in binaries if kind != "SYMLINK")
datas.append((f"cloudgrpc/host/doctor/{system_libraries.RECORD.name}", str(system_libraries.RECORD), "DATA"))
# Babel ships 30 MB of data for a thousand languages. Keep only our languages and "root", which they inherit from. For a
# code such as pt_BR, keep every region of the language, because one region may inherit from another.
kept = "|".join(["en", "root", *(re.sub(r"_.*", "(_.*)?", path.parent.name) for path in TRANSLATIONS)])
datas = [entry for entry in datas if not re.fullmatch(rf"babel.locale-data.(?!({kept})\.).*\.dat", entry[0])]
# rich depends on pygments, which has lexers for 500 languages that we don't use.
pure = [entry for entry in analysis.pure if not re.fullmatch(r"pygments\.lexers\.(?!_mapping|python).*", entry[0])]
pyz = PYZ(pure)
common = {"name": "cloudgrpc", "console": True, "strip": STRIP, "upx": False}

if "file" in BUILD_KINDS:
    # Unpack the marker file first, so that the folder is recognised even if unpacking is interrupted.
    marked = [(MARKER.name, str(MARKER), "DATA")]
    EXE(pyz, analysis.scripts, marked, binaries, datas, **common)
if "folder" in BUILD_KINDS:
    program = EXE(pyz, analysis.scripts, exclude_binaries=True, **common)
    COLLECT(program, binaries, datas, name="folder", strip=STRIP, upx=False)
