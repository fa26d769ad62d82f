"""Collect the licence names and full texts for all software bundled with this program."""

from __future__ import annotations

import re
import sys
import tomllib
from importlib import metadata
from pathlib import Path
from typing import TYPE_CHECKING

from msgspec import Struct, structs

import cloudgrpc
from cloudgrpc.cli.about.crates import choose_licences, describe_crate, find_crates

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

CHECKOUT = Path(cloudgrpc.__file__).parents[1]
TEXTS = Path(__file__).with_name("texts")
LICENCE_FILE_PATTERN = re.compile(r"(licen[cs]e|copying|notice|authors|copyright)", re.IGNORECASE)
PACKAGE_NAME_PATTERN = re.compile(r"[A-Za-z0-9._-]+")
# C libraries and their licences. They're bundled in Python packages (for example, libpq in psycopg2) or are part of the
# Python runtime in the executable. Each has a file in texts/.
LIBRARIES = {
    "bzip2": "bzip2-1.0.6",
    "cyrus-sasl": "BSD-4-Clause-UC",
    "expat": "MIT",
    "gcc-runtime": "GPL-3.0-or-later WITH GCC-exception-3.1",
    "hacl": "MIT",
    "keyutils": "LGPL-2.1-or-later",
    "krb5": "MIT",
    "libcom_err": "MIT",
    "libde265": "LGPL-3.0-or-later",
    "libffi": "MIT",
    "libheif": "LGPL-3.0-or-later",
    "libpq": "PostgreSQL",
    "libselinux": "public domain",
    "libuuid": "BSD-3-Clause",
    "libxcrypt": "LGPL-2.1-or-later",
    "mimalloc": "MIT",
    "mpdecimal": "BSD-2-Clause",
    "openldap": "OLDAP-2.8",
    "openssl": "Apache-2.0",
    "pcre": "BSD-3-Clause",
    "sqlite": "public domain",
    "x265": "GPL-2.0-or-later",
    "xz": "public domain",
    "zlib": "Zlib",
    "zstd": "BSD-3-Clause",
}
# Separately licensed data. Babel includes the Unicode CLDR tables, and we include GeoNames' towns.
DATA = {"geonames": "CC-BY-4.0", "unicode-cldr": "Unicode-3.0"}
# Packages whose wheels contain libraries with a stricter licence than the package declares.
HEIF_WITHOUT_X265 = "BSD-3-Clause AND LGPL-3.0-or-later"
STRICTER_LICENCES = {"pillow_heif": f"{HEIF_WITHOUT_X265} AND {LIBRARIES['x265']}"}
# Libraries in the web app's bundles.
SCRIPTS = {
    **dict.fromkeys(["fflate", "hash-wasm", "hucre", "lean-qr", "marked", "numfmt", "preact", "preact-signals"], "MIT"),
    "mammoth": "BSD-2-Clause AND MIT AND Zlib",
    "saxen": "MIT",
}
# The licences that we use Rust crates under, and their files in texts/. Wheels don't include the crates' own texts.
CRATE_LICENCES = {
    **{name: name for name in ("Apache-2.0", "BSD-2-Clause", "BSD-3-Clause", "CC0-1.0", "ISC", "MIT")},
    "Unicode-3.0": "unicode-cldr",
    "Zlib": "Zlib-licence",  # zlib.txt is the C library's, and some disks ignore case
}
# Licences whose full text is needed, because crates or other licence texts refer to them.
REFERENCED_LICENCES = CRATE_LICENCES | {name: name for name in ("GPL-2", "GPL-3", "LGPL-2.1", "LGPL-3", "MPL-2.0")}


class Licence(Struct, frozen=True):
    """One component's licence.

    `version` is the component's version, or "" if unknown. `licence` is the licence's short name, and `text` is its
    full text.
    """

    name: str
    version: str
    licence: str
    text: str


def gather() -> list[Licence]:
    """Return the licences for CloudGrpc, Python, required packages, the libraries in them and the web app's."""
    licences = [_read_own_licence(), _read_python_licence()]
    for package in sorted(find_runtime_packages(), key=lambda package: package.name.lower()):
        licences += [_read_package_licence(package), *_read_crate_licences(package)]
    licences += [Licence(name, "", licence, _read_text(TEXTS / f"{name}.txt")) for name, licence in LIBRARIES.items()]
    licences += [Licence(name, "", licence, _read_text(TEXTS / f"{name}.txt")) for name, licence in DATA.items()]
    licences += [Licence(name, "", licence, _read_text(TEXTS / f"{name}.txt")) for name, licence in SCRIPTS.items()]
    licences += [
        Licence(f"{name} (full text)", "", name, _read_text(TEXTS / f"{file}.txt"))
        for name, file in sorted(REFERENCED_LICENCES.items())
    ]
    return licences


def collect_web_app_licences() -> str:
    """Return the full licences for the web app and its bundled libraries as a single text."""
    parts = [f"CloudGrpc (MIT)\n\n{_read_own_licence().text}"]
    parts += [f"{name} ({licence})\n\n{_read_text(TEXTS / f'{name}.txt')}" for name, licence in sorted(SCRIPTS.items())]
    return f"\n\n{'=' * 72}\n".join(parts)


def without_x265(licences: list[Licence]) -> list[Licence]:
    """Return the licences that apply to an executable in which the build has replaced x265."""
    remaining = []
    for component in licences:
        if component.name == "pillow_heif":
            remaining.append(structs.replace(component, licence=HEIF_WITHOUT_X265))
        elif component.name != "x265":
            remaining.append(component)
    return remaining


def find_runtime_packages() -> Iterator[metadata.Distribution]:
    """Yield all packages that the program needs at run time, and PyInstaller if it is installed.

    PyInstaller is included because every executable contains its bootloader.
    """
    seen: set[str] = set()
    pending = [*_read_dependencies(), "office-oxide", "pyinstaller"]
    while pending:
        name = pending.pop()
        key = re.sub(r"[-_.]+", "-", name).lower()
        if key in seen:
            continue
        seen.add(key)
        try:
            package = metadata.distribution(name)
        except metadata.PackageNotFoundError:
            # This package is only needed on other platforms or Python versions.
            continue
        yield package
        # PyInstaller's own dependencies aren't included in the executable.
        if key != "pyinstaller":
            pending += _parse_requirement_names(package.requires or [])


def _read_dependencies() -> list[str]:
    project = CHECKOUT / "pyproject.toml"
    if project.is_file():
        return _parse_requirement_names(tomllib.loads(project.read_text(encoding="utf-8"))["project"]["dependencies"])
    return _parse_requirement_names(metadata.requires("cloudgrpc") or [])


def _parse_requirement_names(requirements: Iterable[str]) -> list[str]:
    required = [requirement for requirement in requirements if "extra ==" not in requirement]
    return [match[0] for requirement in required if (match := PACKAGE_NAME_PATTERN.match(requirement))]


def _read_package_licence(package: metadata.Distribution) -> Licence:
    # Match the whole path, not just the file name, to also find the texts in the `licenses` folder that are named after
    # bundled libraries.
    texts = [
        file for file in package.files or [] if LICENCE_FILE_PATTERN.search(str(file)) and ".dist-info" in file.parts[0]
    ]
    paths = [Path(str(package.locate_file(file))) for file in texts] or TEXTS.glob(f"{package.name}.txt")
    short_name = STRICTER_LICENCES.get(package.name) or _get_short_name(package.metadata)
    return Licence(package.name, package.version, short_name, "\n\n".join(map(_read_text, paths)))


def _read_crate_licences(package: metadata.Distribution) -> list[Licence]:
    """Return one entry that covers all the Rust crates in a package, or none if it has no crates."""
    crates = find_crates(package)
    if not crates:
        return []
    chosen = {name for crate in crates for name in choose_licences(crate.licence, CRATE_LICENCES)}
    introduction = (
        f"{package.name} contains these Rust crates. Each is the copyright of its authors,\n"
        "and its source has its own notices. The licences' full texts are at the end."
    )
    text = "\n".join([introduction, "", *map(describe_crate, crates)])
    return [Licence(f"{package.name} (Rust crates)", "", " AND ".join(sorted(chosen)), text)]


def _get_short_name(fields: metadata.PackageMetadata) -> str:
    """Return the short name of a package's licence, from the first metadata field that has one."""
    classifiers = [
        value.rpartition(":: ")[2] for value in fields.get_all("Classifier") or [] if value.startswith("License ::")
    ]
    candidates = [
        *(fields.get_all("License-Expression") or []),
        *(fields.get_all("License") or []),
        ", ".join(classifiers),
    ]
    return next((value for value in candidates if value and "\n" not in value), "see licence text")


def _read_own_licence() -> Licence:
    text = CHECKOUT / "LICENSE"
    if not text.is_file():
        return _read_package_licence(metadata.distribution("cloudgrpc"))
    return Licence("cloudgrpc", cloudgrpc.__version__, "MIT", _read_text(text))


def _read_python_licence() -> Licence:
    """Return Python's licence from the standard library or Debian's documentation, falling back to a link."""
    version = ".".join(map(str, sys.version_info[:3]))
    # The standard library's folder.
    library = Path(re.__file__).parents[1]
    debian_path = Path(f"/usr/share/doc/python{sys.version_info.major}.{sys.version_info.minor}/copyright")
    for path in (library / "LICENSE.txt", library / "LICENSE", debian_path):
        if path.is_file():
            return Licence("Python", version, "PSF-2.0", _read_text(path))
    return Licence("Python", version, "PSF-2.0", f"{sys.copyright}\n\nhttps://docs.python.org/3/license.html")


def _read_text(path: Path) -> str:
    return path.read_text(encoding="utf-8", errors="replace").strip()
