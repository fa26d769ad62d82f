"""Build the page in cloudgrpc/web/static from cloudgrpc/web/src. With `--check`, only report whether it is up to date.

The bundle is committed, so that users need neither deno nor node. deno.lock pins the packages of the page.
"""

from __future__ import annotations

import hashlib
import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import environment
from environment import ROOT

WEB = ROOT / "cloudgrpc" / "web"
SOURCES = WEB / "src"
STATIC = WEB / "static"
TYPES = SOURCES / "lib" / "rpc_types.ts"
STYLES = ("tokens.css", "components.css", "more.css")  # in the order in which they override each other
BUNDLES = {
    "admin.js": "src/admin/app/main.tsx",
    "markdown.js": "src/features/files/preview/markdown.ts",
    "drop.js": "src/features/links/drop_form.ts",
}
BUNDLE = ("bundle", "--quiet", "--frozen", "--platform", "browser", "--minify")
DENO = environment.VENV / "bin" / "deno"


def deno(*words: str, text: str | None = None) -> str:
    """Run deno in the folder of the page, and return what it prints."""
    quiet = {**os.environ, "NO_COLOR": "1", "DENO_NO_UPDATE_CHECK": "1"}
    ran = subprocess.run(
        [str(DENO), *words], cwd=WEB, env=quiet, input=text, capture_output=True, text=True, check=False
    )
    if ran.returncode:
        print(ran.stdout + ran.stderr, file=sys.stderr)
        raise SystemExit(ran.returncode)
    return ran.stdout


def build(target: Path) -> None:
    """Write everything that the gateway serves under /static to `target`."""
    target.mkdir(parents=True, exist_ok=True)
    _bundle_drive(target)
    for name, source in BUNDLES.items():
        deno(*BUNDLE, source, "-o", str(target / name))
    joined = "".join((SOURCES / "ui" / "styles" / name).read_text(encoding="utf-8") for name in STYLES)
    (target / "style.css").write_text(re.sub(r"\s*/\*.*?\*/", "", joined, flags=re.DOTALL), encoding="utf-8")
    for path in (SOURCES / "public").iterdir():
        shutil.copyfile(path, target / path.name)


def _bundle_drive(target: Path) -> None:
    """Write app.js, later.js, which loads on demand, and common.js with the modules that both import."""
    with tempfile.TemporaryDirectory() as folder:
        deno(*BUNDLE, "--code-splitting", "--outdir", folder, "src/app/main.tsx", "src/app/later.ts")
        made = _contents(Path(folder))
    entries = {"app.js": made.pop("main.js"), "later.js": made.pop("later.js")}
    [(chunk_name, common)] = made.items()
    (target / "common.js").write_bytes(common)
    address = f"common.js?v={hashlib.sha256(common).hexdigest()[:16]}"  # as StaticFiles.address gives it to index.html
    for name, content in entries.items():
        (target / name).write_bytes(content.replace(chunk_name.encode(), address.encode()))


def types() -> str:
    """Return the types of the calls. A process of its own makes them, because this one may lack the packages."""
    command = [str(environment.PYTHON), str(ROOT / "scripts" / "page_types.py")]
    made = subprocess.run(command, env=environment.tool_environment(), capture_output=True, text=True, check=True)
    return deno("fmt", "--ext", "ts", "-", text=made.stdout)


def differences() -> list[str]:
    """Return the names of files that are missing, left over, or different from what the sources give."""
    with tempfile.TemporaryDirectory() as folder:
        build(Path(folder))
        fresh, committed = _contents(Path(folder)), _contents(STATIC)
    stale = [name for name in fresh.keys() | committed.keys() if fresh.get(name) != committed.get(name)]
    return sorted(stale + ([TYPES.name] if TYPES.read_text(encoding="utf-8") != types() else []))


def _contents(folder: Path) -> dict[str, bytes]:
    return {path.name: path.read_bytes() for path in folder.iterdir()}


def main(words: list[str]) -> int:
    if words not in ([], ["--check"]):
        print("usage: python3 scripts/page.py [--check]", file=sys.stderr)
        return 2
    environment.ensure("dev")
    if not words:
        TYPES.write_text(types(), encoding="utf-8")
        build(STATIC)
        return 0
    if stale := differences():
        print(f"stale: {', '.join(stale)}; run: python3 scripts/page.py")
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
