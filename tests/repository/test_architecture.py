"""Check the repository's structure: module docstrings, folder sizes and top-level files."""

from __future__ import annotations

import subprocess
from collections import Counter
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
PACKAGE = ROOT / "cloudgrpc"
MAX_FOLDER_SHARE = 1 / 3  # maximum share of the code in one folder; we aim for a fifth
TOP_LEVEL = {
    ".ci",
    ".dockerignore",
    ".gitattributes",
    ".github",
    ".gitignore",
    ".python-version",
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


def handwritten_modules(folder: Path = PACKAGE) -> list[Path]:
    """Return all modules except generated ones."""
    return [path for path in sorted(folder.rglob("*.py")) if PACKAGE / "pb" not in path.parents]


def count_lines(path: Path) -> int:
    return len(path.read_text(encoding="utf-8").splitlines())


def test_top_level_contains_only_expected_files() -> None:
    # Use git to list the files, so that anything in .gitignore is skipped.
    command = ["git", "ls-files", "--cached", "--others", "--exclude-standard"]
    listed = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=True)
    assert {line.partition("/")[0] for line in listed.stdout.splitlines()} <= TOP_LEVEL


def test_every_module_has_a_docstring() -> None:
    def opening(path: Path) -> str:
        return path.read_text(encoding="utf-8").lstrip()[:3]

    written = [path for path in handwritten_modules() if count_lines(path)]
    assert [str(path.relative_to(ROOT)) for path in written if opening(path) != '"""'] == []


def test_no_folder_exceeds_its_share_of_the_code() -> None:
    lines: Counter[str] = Counter()
    for path in handwritten_modules():
        parts = path.relative_to(PACKAGE).parts
        # The gateway is half of the product, so each of its folders counts separately.
        lines["/".join(parts[:2]) if parts[0] == "gateway" else parts[0]] += count_lines(path)
    limit = lines.total() * MAX_FOLDER_SHARE
    assert [f"{name}: {count} of {lines.total()}" for name, count in lines.items() if count > limit] == []
