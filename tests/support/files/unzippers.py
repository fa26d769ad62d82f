"""Read zip archives with commonly used programs."""

from __future__ import annotations

import subprocess
import zipfile
from pathlib import Path

from support.processes.installed_programs import installed


def verify_with_all_unzippers(path: Path) -> dict[str, int]:
    """Verify every entry with Python, unzip, bsdtar and Java, and return each entry's size."""
    with zipfile.ZipFile(path) as archive:
        assert archive.testzip() is None
        lengths = {info.filename: info.file_size for info in archive.infolist()}
    subprocess.run([installed("unzip"), "-tqq", path], check=True)
    with subprocess.Popen(["cat", path], stdout=subprocess.PIPE) as pipe:  # so bsdtar can't seek
        command = [installed("bsdtar"), "-xOf", "-"]
        subprocess.run(command, stdin=pipe.stdout, stdout=subprocess.DEVNULL, env={"LC_ALL": "C.UTF-8"}, check=True)
    with path.open("rb") as file:
        command = [installed("java"), str(Path(__file__).with_name("ReadZip.java"))]
        lines = subprocess.run(command, stdin=file, stdout=subprocess.PIPE, check=True).stdout.decode().splitlines()
    assert lines == [f"{length} {name}" for name, length in lengths.items()]
    return lengths
