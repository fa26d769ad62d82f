"""A benchmark takes many minutes, so it must reject unusable options immediately."""

from __future__ import annotations

import os
from typing import TYPE_CHECKING

import pytest

from bench.main import main, parse_options
from support.processes.installed_programs import installed, search_path

if TYPE_CHECKING:
    from pathlib import Path

pytestmark = pytest.mark.quick


@pytest.mark.parametrize("option", ["--gateways 2", "--accounts 600", "--baseline HEAD", "--no-baseline"])
def test_crowd_options_are_rejected_for_other_benchmarks(option: str, capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(SystemExit):
        parse_options(["--only", "scale", *option.split()])
    assert "need --only crowd" in capsys.readouterr().err


@pytest.mark.linux
def test_missing_peers_folder_is_rejected(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    missing = tmp_path / "bin"
    assert main(["--tiny", "--parts", "peers", "--peers", str(missing)]) == 1
    assert capsys.readouterr().err == f"error: {missing}: no such folder\n"


@pytest.mark.lengthy
@pytest.mark.parametrize(
    ("options", "error"),
    [
        ("--baseline nosuch", "this clone has no commit nosuch; fetch it, or add --no-baseline"),
        ("--baseline 67a93f1 --gateways 2", "67a93f1 cannot run several gateways on one server; add --no-baseline"),
    ],
)
def test_unusable_baseline_is_rejected_before_accounts_are_created(
    options: str, error: str, tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    if os.geteuid():
        pytest.skip("needs root for network namespaces")
    installed("caddy")
    installed("ffmpeg")
    monkeypatch.setenv("PATH", search_path())
    assert main(["--tiny", "--only", "crowd", "--disk", str(tmp_path), *options.split()]) == 1
    assert capsys.readouterr() == ("", f"error: {error}\n")
