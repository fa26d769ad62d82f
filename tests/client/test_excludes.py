"""Test exclude patterns against git itself, and exclusions that are given as local paths."""

from __future__ import annotations

import os
import random
import shutil
import subprocess
from pathlib import Path

import pytest

from cloudgrpc.client.transfers.excludes import ExcludePatterns
from cloudgrpc.client.transfers.local_tree import plan
from support.files.usb_drives import mounted_stick

pytestmark = pytest.mark.quick

FOLDERS = ["", "a/", "b/", "a/a/", "a/b/", "a/b/a/", "a/b/c.jpg/", "ab/", "b/1/"]
FILES = ["c", "b.jpg", "a1", "a b", "a ", "[a]", "#a", "!a", "-", "]"]
GLOBS = [
    *["a", "b", "c", "*", "*", "**", "**", "***", "*.jpg", "a*", "*b*", "?", "a?", "a?b", "a**b", "a b", "a\\ ", "1"],
    *["[ab]", "[!a]", "[^a-b]*", "a[!x]b", "[]a]", "[a-]", "[\\]]", "*[[:digit:]]", "[[:punct:]]*", "[a", "\\[a]"],
    *["#a", "\\#a", "\\!a"],
]


def create(top, paths):
    for path in paths:
        (top / path).parent.mkdir(parents=True, exist_ok=True)
        (top / path).touch()


def list_uploads(top, patterns, sources=None):
    tree = plan(sources or [top], "/", "", is_recursive=True, excludes=ExcludePatterns(patterns))
    return {file.path.relative_to(top).as_posix() for file in tree.files}


def draw_pattern(rng):
    glob = "/".join(rng.choices(GLOBS, k=rng.choice([1, 1, 1, 2, 2, 3])))
    return rng.choice(["", "", "!"]) + rng.choice(["", "", "/"]) + glob + rng.choice(["", "", "/", " "])


@pytest.mark.skipif(not shutil.which("git") or os.name == "nt", reason="needs git and POSIX filenames")
def test_patterns_exclude_the_same_files_as_git(tmp_path, monkeypatch):
    top = tmp_path / "top"
    paths = [folder + name for folder in FOLDERS for name in FILES]
    create(top, paths)
    monkeypatch.chdir(top)
    git = ["git", f"--git-dir={tmp_path / 'git'}", f"--work-tree={top}", "-c", "core.ignoreCase=false"]
    subprocess.run([*git, "init", "-q"], check=True)
    rng = random.Random(1)
    cases = [["*", "!*/", "!*.jpg"], ["a/**", "!a/c"], ["a/", "!a/c"], ["*.jpg", "!a"], ["/*", "!/a", "/a/*", "!/a/b"]]
    cases += [[draw_pattern(rng) for _ in range(rng.randint(1, 5))] for _ in range(300)]
    for patterns in cases:
        (tmp_path / "patterns").write_text("\n".join(patterns))
        listing = subprocess.check_output([*git, "ls-files", "-oz", "-X", tmp_path / "patterns"], text=True)
        kept = set(listing.split("\0")) - {""}
        assert list_uploads(top, patterns) == kept, patterns
        excludes = ExcludePatterns(patterns)
        assert {path for path in paths if not excludes.matches(top / path, top, is_folder=False)} == kept, patterns


@pytest.fixture
def mirror(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("USERPROFILE", str(tmp_path))
    create(Path("mirror"), ["private/pay", "docs/private/plan", "mirror/private/old", "Tax [2026]/form"])
    return Path("mirror")


@pytest.mark.parametrize(
    ("patterns", "excluded"),
    [
        (["./private"], {"private/pay"}),
        (["./mirror/private/"], {"private/pay"}),
        (["mirror/private/"], {"private/pay", "mirror/private/old"}),
        (["{cwd}/mirror/private"], {"private/pay"}),
        (["~/mirror/private/"], {"private/pay"}),
        (["mirror/docs/../private/pay"], {"private/pay"}),
        (["mirror/Tax [2026]/"], {"Tax [2026]/form"}),
        (["./priv*"], {"private/pay"}),
        (["private", "!./private"], {"docs/private/plan", "mirror/private/old"}),
        (["mirror/"], {"mirror/private/old"}),
        (["{cwd}/private", "../private"], set()),
    ],
)
def test_local_path_is_anchored_to_the_folder(mirror, patterns, excluded):
    patterns = [pattern.format(cwd=Path.cwd()) for pattern in patterns]
    assert list_uploads(mirror, []) - list_uploads(mirror, patterns) == excluded


@pytest.mark.skipif(os.name == "nt", reason="needs symlinks")
def test_local_path_is_anchored_through_a_symlink(mirror):
    Path("alias").symlink_to("mirror")
    assert "private/pay" not in list_uploads(mirror, ["alias/private/"])
    assert "private/pay" not in list_uploads(Path("alias"), [str(mirror.absolute() / "private")])


def test_local_path_excludes_one_of_several_arguments(mirror):
    sources = [mirror / "private", mirror / "docs", mirror / "Tax [2026]/form"]
    assert list_uploads(mirror, ["mirror/private/", "mirror/Tax [2026]/form"], sources) == {"docs/private/plan"}
    assert list_uploads(mirror, ["mirror/*/", "*/"], sources) == {"private/pay", "Tax [2026]/form"}


def test_ignore_file_does_not_depend_on_the_current_folder(mirror):
    (mirror / ".cloudgrpcignore").write_text("mirror/private/\n./docs\n")
    assert list_uploads(mirror, []) == {".cloudgrpcignore", "private/pay", "Tax [2026]/form"}


def test_pattern_with_many_stars_is_matched_without_backtracking():
    assert not ExcludePatterns(["*a" * 40 + "b"]).matches(Path("a" * 250), Path(), is_folder=False)


def test_pattern_with_many_double_stars_is_matched_without_backtracking():
    excludes = ExcludePatterns(["**/a/" * 30 + "b"])
    assert not excludes.matches(Path("a/" * 100 + "c"), Path(), is_folder=False)
    assert excludes.matches(Path("a/" * 100 + "b"), Path(), is_folder=False)


@pytest.mark.lengthy
@pytest.mark.parametrize(
    ("patterns", "on_stick", "on_own_disk"),
    [
        (["private/"], ["IMG_1.JPG"], ["IMG_1.JPG", "salaries.csv"]),
        (["*", "!*.jpg"], ["IMG_1.JPG"], []),
        (["{top}/MIRROR/private"], ["IMG_1.JPG"], ["IMG_1.JPG", "salaries.csv"]),
    ],
)
def test_patterns_ignore_case_only_if_the_disk_does(tmp_path, patterns, on_stick, on_own_disk):
    def list_uploads(top):
        create(top / "mirror", ["Private/salaries.csv", "IMG_1.JPG"])
        excludes = ExcludePatterns([pattern.format(top=top) for pattern in patterns])
        return sorted(file.path.name for file in plan([top / "mirror"], "/", "", True, excludes).files)

    with mounted_stick(tmp_path / "stick", "exfat") as stick:
        assert list_uploads(stick) == on_stick
    assert list_uploads(tmp_path) == on_own_disk
