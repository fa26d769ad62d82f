"""Build the manual's website into build/manual, with a sidebar and search. With `--check`, only report problems.

The build fails if a page isn't in docs/README.md, a link is broken, or a page would load anything from another host.
"""

from __future__ import annotations

import argparse
import json
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import environment
from environment import ROOT

BIN = environment.VENV / "bin"
THEME = ROOT / "scripts" / "manual_theme"
LOGO = ROOT / "cloudgrpc" / "web" / "src" / "public" / "mark.svg"
TARGET = ROOT / "build" / "manual"
SETTINGS = {
    "site_name": "CloudGrpc manual",
    "docs_dir": "pages",
    "site_dir": "site",
    # Each page stays in its folder, so the site works at any address and on any web server.
    "use_directory_urls": False,
    "theme": {
        "custom_dir": "theme",
        # The theme's own fonts come from Google.
        "font": False,
        "logo": "assets/mark.svg",
        "favicon": "assets/mark.svg",
        "features": ["content.code.copy", "navigation.footer", "navigation.sections", "search.highlight"],
        "palette": [
            {"media": "(prefers-color-scheme: light)", "scheme": "default"},
            {"media": "(prefers-color-scheme: dark)", "scheme": "slate"},
        ],
    },
    "extra_css": ["assets/manual.css"],
    "extra_javascript": [{"path": "assets/diagrams.js", "type": "module"}],
    "markdown_extensions": ["attr_list", {"toc": {"permalink": True, "toc_depth": 3}}],
    # The generator would look for links in the Markdown, where `manual_pages` leaves none. We check the result instead.
    "validation": False,
}


def build(folder: Path, root: Path = ROOT) -> list[str]:
    """Build the manual of the checkout at `root` into `folder`/site, and return its problems."""
    import manual_checks
    import manual_pages

    navigation, problems = manual_pages.write_pages(root, folder / "pages")
    shutil.copytree(THEME / "templates", folder / "theme")
    assets = shutil.copytree(THEME / "assets", folder / "pages" / "assets")
    shutil.copyfile(LOGO, assets / "mark.svg")
    _copy_mermaid(assets / "mermaid")
    settings = folder / "settings.yml"
    settings.write_text(json.dumps({**SETTINGS, "nav": navigation}), encoding="utf-8")  # JSON is valid YAML
    _run([str(BIN / "zensical"), "build", "--strict", "--config-file", str(settings)], folder)
    # These only work at a known address, and the site can be published anywhere.
    for name in ("404.html", "sitemap.xml"):
        (folder / "site" / name).unlink()
    return problems + manual_checks.find_problems(folder / "site")


def _copy_mermaid(target: Path) -> None:
    """Copy the library that draws diagrams, and its licences. deno.lock pins its version and checksum."""
    description = json.loads(_run([str(BIN / "deno"), "info", "--frozen", "--json", "mermaid"], THEME))
    (package,) = description["npmPackages"].values()
    target.mkdir()
    for name in ("dist/mermaid.tiny.js", "LICENSE", "THIRD_PARTY_NOTICES"):
        shutil.copy(Path(package["localPath"], name), target)


def _run(command: list[str], folder: Path) -> str:
    env = {**os.environ, "NO_COLOR": "1", "DENO_NO_UPDATE_CHECK": "1"}
    result = subprocess.run(command, cwd=folder, env=env, capture_output=True, encoding="utf-8", check=False)
    if result.returncode:
        print(result.stdout + result.stderr, file=sys.stderr)
        raise SystemExit(result.returncode)
    return result.stdout


def build_parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="manual.py", description=(__doc__ or "").partition("\n")[0])
    parser.add_argument("--check", action="store_true", help="build in a temporary folder, and keep nothing")
    return parser


def main(words: list[str]) -> int:
    options = build_parser().parse_args(words)
    with tempfile.TemporaryDirectory() as folder:
        if problems := build(Path(folder)):
            print("\n".join(problems))
            return 1
        if not options.check:
            shutil.rmtree(TARGET, ignore_errors=True)
            shutil.copytree(Path(folder, "site"), TARGET)
            print(f"To read the manual, run: python3 -m http.server --bind 127.0.0.1 --directory {TARGET}")
    return 0


if __name__ == "__main__":
    if os.path.realpath(sys.prefix) != os.path.realpath(environment.VENV):
        environment.ensure("dev")
        os.execv(environment.PYTHON, [str(environment.PYTHON), *sys.argv])
    sys.exit(main(sys.argv[1:]))
