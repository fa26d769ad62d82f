"""Fill and read local folders, and change things in the middle of a sync."""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path


def write_files(folder: Path, files: dict[str, str]) -> None:
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text, "utf-8")


def read_files(folder: Path | None) -> dict[str, str]:
    """Return the text of every regular file, by its path in the folder."""
    paths = (path for path in (folder.rglob("*") if folder else ()) if path.is_file() and not path.is_symlink())
    return {path.relative_to(folder).as_posix(): path.read_text("utf-8") for path in paths}


def after_planning(action: Callable[[], object]) -> Callable[[int, int], None]:
    """Return a progress callback that runs `action` once, when a sync has its plan and is about to transfer."""
    pending = [action]

    def on_progress(_done: int, _total: int) -> None:
        if pending:
            pending.pop()()

    return on_progress
