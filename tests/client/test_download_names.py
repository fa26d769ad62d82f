"""Test that a download is never written outside the chosen folder, whatever name the server sends."""

from __future__ import annotations

import os
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import TYPE_CHECKING

import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from cloudgrpc.client.transfers.local_files import check_local_name, destination
from cloudgrpc.common.system import files
from cloudgrpc.core.files.mime_types import guess_type
from cloudgrpc.errors import InvalidField, LocalFile

if TYPE_CHECKING:
    from collections.abc import Iterator

pytestmark = pytest.mark.quick

MALICIOUS_NAMES = [
    "",
    ".",
    "..",
    "../x",
    "/etc/passwd",
    "a/b",
    "a\0b",
    "..\n",
    "\u202egpj.exe",
    "x" * 256,
    "é" * 128,
    "\ud800",
]
PIECES = st.sampled_from(["..", ".", "/", "\\", "\0", "etc", "~", " ", "\n", "é", "\u202e", "\udcff"])


@pytest.fixture(scope="module")
def folder() -> Iterator[Path]:
    with TemporaryDirectory() as temp_dir:
        yield Path(temp_dir).resolve()


@given(name=st.text() | st.lists(PIECES, max_size=6).map("".join))
@example(name="../../etc/passwd")
@example(name="..")
def test_name_from_server_never_escapes_folder(folder: Path, name: str) -> None:
    try:
        path = destination(folder, name)
    except InvalidField:
        return
    assert path.parent == folder
    assert Path(os.path.normpath(path)).parent == folder
    assert os.fsencode(path.name)


@pytest.mark.parametrize("name", MALICIOUS_NAMES)
def test_malicious_name_is_rejected_with_hint(folder: Path, name: str) -> None:
    with pytest.raises(InvalidField, match="specify an output name"):
        destination(folder, name)


@pytest.mark.parametrize("name", ["a.txt", ".hidden", "-rf", "a b", "..a", "é", "👩\u200d🚀", "x" * 255])
def test_ordinary_name_is_kept(folder: Path, name: str) -> None:
    assert destination(folder, name) == folder / name


def test_name_from_server_is_ignored_if_user_names_output(folder: Path) -> None:
    assert destination(folder / "mine", "../../x") == folder / "mine"


def test_symlink_at_destination_is_replaced_not_followed(folder: Path, tmp_path: Path) -> None:
    link = folder / "link"
    link.symlink_to(tmp_path / "elsewhere")
    assert destination(folder, "link") == link


def test_non_regular_file_is_never_replaced(folder: Path) -> None:
    os.mkfifo(folder / "pipe")
    (folder / "inner").mkdir()
    for name in ("pipe", "inner"):
        with pytest.raises(LocalFile, match=name):
            destination(folder, name)
    with pytest.raises(LocalFile, match="isn't a regular file"):
        destination(Path("/dev/null"), "x")


@pytest.mark.parametrize("name", ["a\nb", os.fsdecode(b"\xff")])
def test_unsupported_local_name_is_reported_with_its_path(name: str) -> None:
    with pytest.raises(LocalFile, match=r"^/home/") as raised:
        check_local_name(Path("/home") / name, name)
    reason = "isn't valid UTF-8" if name == "\udcff" else "must not contain control characters"
    assert str(raised.value).endswith(f": can't be uploaded; its name {reason}.")


@pytest.mark.parametrize(
    ("name", "kind"),
    [("a.jpg", "image/jpeg"), ("a", "application/octet-stream"), ("a.svgz", "application/octet-stream")],
)
def test_mime_type_describes_stored_bytes(name: str, kind: str) -> None:
    assert guess_type(name) == kind


def test_download_does_not_replace_a_device_symlink(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    devices = tmp_path / "dev"
    devices.mkdir()
    monkeypatch.setattr(files, "DEVICE_FOLDER", str(devices.resolve()))
    (tmp_path / "output.log").touch()
    for folder in (devices, tmp_path):
        (folder / "stdout").symlink_to(tmp_path / "output.log")
    with pytest.raises(LocalFile, match="isn't a regular file"):
        destination(devices / "stdout", "a.txt")
    assert destination(tmp_path / "stdout", "a.txt") == tmp_path / "stdout"
