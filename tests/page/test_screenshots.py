"""Tests that scripts/pictures.py can still take screenshots of the web app."""

from __future__ import annotations

import pytest

import pictures
from screenshots import demo, guide, manual, readme

pytestmark = pytest.mark.release


def test_screenshot_script_reproduces_every_committed_screenshot(chromium, tmp_path):
    with demo.run_cluster(tmp_path) as customer:
        taken = readme.take(chromium, customer) | guide.take(chromium, customer, "fr")
    committed = [*pictures.DOCS.glob("*.webp"), *pictures.WEB.glob("static/help-*-fr.webp")]
    assert set(taken) == {path.name for path in committed}


def test_screenshot_script_reproduces_every_screenshot_in_manual(chromium, tmp_path):
    with demo.run_cluster(tmp_path) as customer:
        taken = manual.take(chromium, customer)
    assert set(taken) == {path.name for path in pictures.DOCS.glob("manual/*.webp")}
