"""Test the transfer progress bar and its speed estimate, which counts only bytes actually transferred."""

from __future__ import annotations

import io
import sys

import pytest

from cloudgrpc.client.terminal.progress_bar import MIN_WINDOW_S, WINDOW_S, SpeedMeter, show_progress

pytestmark = pytest.mark.quick


def test_progress_bar_is_hidden_when_stderr_is_not_a_terminal(monkeypatch: pytest.MonkeyPatch) -> None:
    stderr = io.StringIO()
    monkeypatch.setattr(sys, "stderr", stderr)
    with show_progress("a.txt", 100) as meter:
        meter.moved(100)
        meter.file_done()
    assert stderr.getvalue() == ""


class FakeProgressTerminal(io.StringIO):
    def isatty(self) -> bool:
        return True


def test_progress_bar_shows_name_percentage_and_size_on_stderr(monkeypatch: pytest.MonkeyPatch) -> None:
    stderr = FakeProgressTerminal()
    monkeypatch.setattr(sys, "stderr", stderr)
    monkeypatch.setenv("COLUMNS", "100")
    monkeypatch.setenv("TERM", "xterm")
    with show_progress("Uploading", 2048, files=3) as meter:
        meter.moved(4096)
        meter.moved(-3072)
        meter.kept(0)
        meter.file_done()
    assert "Uploading 1/3" in stderr.getvalue()
    assert "1.0 KB of 2.0 KB" in stderr.getvalue()
    assert "50%" in stderr.getvalue()


def test_speed_counts_only_recent_bytes() -> None:
    meter = SpeedMeter()
    assert meter.speed(0) is None
    meter.moved(1000)
    assert meter.speed(MIN_WINDOW_S / 2) is None, "a moment tells nothing"
    meter.moved(9000)
    assert meter.speed(1) == 10_000
    for second in range(2, 30):
        meter.moved(100)
        meter.speed(second)
    meter.moved(100)
    assert meter.speed(30) == 100
    assert meter.speed(30 + WINDOW_S) is None, "nothing moved"
