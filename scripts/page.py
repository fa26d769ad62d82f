"""Build the web app from cloudgrpc/web/src into cloudgrpc/web/static. With `--check`, only report outdated files.

The bundle is committed, so users don't need deno or node. deno.lock pins the web app's packages.
"""

from __future__ import annotations

import argparse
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
LATER = SOURCES / "app" / "later.ts"

# The styles of later layers override those of earlier ones.
STYLED_LAYERS = ("ui", "features", "app")

# The folders whose styles a first visit needs. All others go into later.css, which loads with later.js.
FIRST_STYLES = ("ui", "features/files/browse", "features/transfers", "app")
BUNDLES = {
    "admin.js": "src/admin/app/main.tsx",
    "markdown.js": "src/features/files/preview/markdown.ts",
    "help.js": "src/features/help/guide.ts",
    "word.js": "src/features/files/office/word.ts",
    "sheets.js": "src/features/files/office/sheets.ts",
    "slides.js": "src/features/files/office/slides.ts",
    "qr.js": "src/lib/qr.ts",
    "drop.js": "src/features/transfers/visitor_uploads.ts",
    "video.js": "src/features/links/video_player.ts",
    "pdf.js": "src/features/links/pdf_viewer.ts",
    "worker.js": "src/features/transfers/contents/worker.ts",
    "sw.js": "src/app/service_worker.ts",
}
BUNDLE = ("bundle", "--quiet", "--frozen", "--platform", "browser", "--minify")
DENO = environment.VENV / "bin" / "deno"


def run_deno(*words: str, text: str | None = None) -> str:
    """Run deno in the web app's folder, and return its output."""
    env = {**os.environ, "NO_COLOR": "1", "DENO_NO_UPDATE_CHECK": "1"}
    result = subprocess.run(
        [str(DENO), *words], cwd=WEB, env=env, input=text, capture_output=True, text=True, check=False
    )
    if result.returncode:
        print(result.stdout + result.stderr, file=sys.stderr)
        raise SystemExit(result.returncode)
    return result.stdout


def build(target: Path) -> None:
    """Write everything that the gateway serves under /static to `target`."""
    target.mkdir(parents=True, exist_ok=True)
    _bundle_web_app(target)
    for name, source in BUNDLES.items():
        run_deno(*BUNDLE, source, "-o", str(target / name))
    _write_translations(target)
    for name, paths in _collect_styles().items():
        (target / name).write_text(_join_css(paths), encoding="utf-8")
    for path in (SOURCES / "public").iterdir():
        shutil.copyfile(path, target / path.name)
    (target / "licences.txt").write_text(_collect_licences(), encoding="utf-8")


def _write_translations(target: Path) -> None:
    """Write the translation modules next to the bundles, and remove those of deleted languages."""
    for path in target.glob("messages-*.js"):
        path.unlink()
    command = [str(environment.PYTHON), str(ROOT / "scripts" / "page_translations.py"), str(target)]
    subprocess.run(command, env=environment.tool_environment(), check=True)


def _collect_licences() -> str:
    """Return the licences of the web app and its libraries, since the bundler strips their own notices."""
    command = [
        str(environment.PYTHON),
        "-c",
        "from cloudgrpc.cli.about import licences; print(licences.collect_web_app_licences())",
    ]
    env = {**environment.tool_environment(), "PYTHONUTF8": "1"}
    return subprocess.run(command, env=env, capture_output=True, encoding="utf-8", check=True).stdout


def _collect_styles() -> dict[str, list[Path]]:
    """Return each stylesheet's source files, ordered by layer and then by path."""
    app, admin = (
        [path for layer in STYLED_LAYERS for path in sorted((folder / layer).rglob("*.css"))]
        for folder in (SOURCES, SOURCES / "admin")
    )
    first = [path for path in app if any(path.is_relative_to(SOURCES / folder) for folder in FIRST_STYLES)]
    first = [path for path in first if path.name != "later.css"]
    return {"style.css": first, "later.css": [path for path in app if path not in first], "admin.css": admin}


def _join_css(paths: list[Path]) -> str:
    """Concatenate CSS files, stripping comments and putting one rule on each line."""
    text = re.sub(r"/\*.*?\*/", "", "".join(path.read_text(encoding="utf-8") for path in paths), flags=re.DOTALL)
    return (
        re.sub(r" ?([{};]) ?", r"\1", " ".join(text.split())).replace(": ", ":").replace(";}", "}").replace("}", "}\n")
    )


def _bundle_web_app(target: Path) -> None:
    """Write app.js, later.js (loaded on demand) and common.js (the modules that both import)."""
    with tempfile.TemporaryDirectory() as folder:
        run_deno(*BUNDLE, "--code-splitting", "--outdir", folder, "src/app/main.tsx", "src/app/later.ts")
        outputs = _read_files(Path(folder))
    entries = {"app.js": outputs.pop("main.js"), "later.js": outputs.pop("later.js")}
    [(chunk_name, common)] = outputs.items()
    (target / "common.js").write_bytes(common)
    # Must match the URL that `StaticFiles.address` writes into index.html.
    url = f"common.js?v={hashlib.sha256(common).hexdigest()[:16]}"
    for name, content in entries.items():
        (target / name).write_bytes(content.replace(chunk_name.encode(), url.encode()))


def types() -> str:
    """Return the RPC types. They're generated in a subprocess, because this process may lack the packages."""
    command = [str(environment.PYTHON), str(ROOT / "scripts" / "page_types.py")]
    result = subprocess.run(command, env=environment.tool_environment(), capture_output=True, text=True, check=True)
    return run_deno("fmt", "--ext", "ts", "-", text=result.stdout)


def generate_later_entry() -> str:
    """Return the entry module for later.js, which exports each feature's lazily loaded code."""
    features = sorted(path.parent.name for path in SOURCES.glob("features/*/later.ts"))
    return (
        "/** The bundle later.js: what a first visit does not need. Generated by scripts/page.py. */\n"
        'export { address } from "../lib/router.ts";\n'
    ) + "".join(f'export * from "../features/{name}/later.ts";\n' for name in features)


def generated() -> dict[Path, str]:
    """Return the content of each generated source file."""
    return {TYPES: types(), LATER: generate_later_entry()}


def find_stale_files() -> list[str]:
    """Return the names of files that are missing, left over, or different from a fresh build."""
    with tempfile.TemporaryDirectory() as folder:
        build(Path(folder))
        fresh = _read_files(Path(folder))
        committed = _read_files(STATIC)
    stale = [name for name in fresh.keys() | committed.keys() if fresh.get(name) != committed.get(name)]
    return sorted(stale + [path.name for path, text in generated().items() if path.read_text("utf-8") != text])


def _read_files(folder: Path) -> dict[str, bytes]:
    return {path.name: path.read_bytes() for path in folder.iterdir()}


def build_parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="page.py", description=(__doc__ or "").partition("\n")[0])
    parser.add_argument("--check", action="store_true", help="fail if the build is out of date; don't change any files")
    return parser


def main(words: list[str]) -> int:
    options = build_parser().parse_args(words)
    environment.ensure("dev")
    if not options.check:
        for path, text in generated().items():
            path.write_text(text, encoding="utf-8")
        build(STATIC)
        return 0
    if stale := find_stale_files():
        print(f"out of date: {', '.join(stale)}; run: python3 scripts/page.py")
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
