"""The one-file executable passes its self-test without Python, settings or environment variables."""

from __future__ import annotations

import subprocess
import tempfile
from pathlib import Path

import pytest

from cloudgrpc.errors import Exit
from support.releases.executable import FILE

pytestmark = pytest.mark.executable


def test_self_test_passes_in_empty_folder_without_environment_variables(tmp_path: Path) -> None:
    process = subprocess.Popen(
        [str(FILE), "demo-cluster", "--self-test"],
        cwd=tmp_path,
        env={},
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    )
    output, _ = process.communicate(timeout=300)
    assert process.returncode == Exit.OK, output
    assert "verified every byte again" in output
    assert list(tmp_path.iterdir()) == []
    assert list(Path(tempfile.gettempdir()).glob(f"_MEI{process.pid:08x}*")) == []
