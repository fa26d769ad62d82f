"""Check the repository's structure: module docstrings, folder sizes and top-level files."""

from __future__ import annotations

import subprocess
from collections import Counter
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
PACKAGE = ROOT / "cloudgrpc"
SHARE_OF_A_FOLDER = 1 / 3  # maximum share of the code in one folder; we aim for a fifth
TOP_LEVEL = {
    ".ci",
    ".gitattributes",
    ".github",
    ".gitignore",
    "CHANGELOG.md",
    "LICENSE",
    "README.md",
    "build.spec",
    "cloudgrpc",
    "cloudgrpc.py",
    "config.toml",
    "docs",
    "proto",
    "pyproject.toml",
    "scripts",
    "tests",
}


def written_modules(folder: Path = PACKAGE) -> list[Path]:
    """Return all modules except generated ones."""
    return [path for path in sorted(folder.rglob("*.py")) if PACKAGE / "pb" not in path.parents]


def lines_of(path: Path) -> int:
    return len(path.read_text(encoding="utf-8").splitlines())


def test_the_top_level_holds_only_what_belongs_there() -> None:
    # Use git to list the files, so that anything in .gitignore is skipped.
    command = ["git", "ls-files", "--cached", "--others", "--exclude-standard"]
    listed = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=True)
    assert {line.partition("/")[0] for line in listed.stdout.splitlines()} <= TOP_LEVEL


def test_every_module_opens_with_a_sentence() -> None:
    def opening(path: Path) -> str:
        return path.read_text(encoding="utf-8").lstrip()[:3]

    written = [path for path in written_modules() if lines_of(path)]
    assert [str(path.relative_to(ROOT)) for path in written if opening(path) != '"""'] == []


def test_no_folder_outgrows_the_others() -> None:
    lines: Counter[str] = Counter()
    for path in written_modules():
        lines[path.relative_to(PACKAGE).parts[0]] += lines_of(path)
    limit = lines.total() * SHARE_OF_A_FOLDER
    assert [f"{name}: {count} of {lines.total()}" for name, count in lines.items() if count > limit] == []
