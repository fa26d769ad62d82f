"""Fixtures for testing the executable, which `scripts/test.py` builds."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from support.releases.executable import ExecutableDemoCluster

if TYPE_CHECKING:
    from collections.abc import Iterator


@pytest.fixture(scope="module")
def demo(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ExecutableDemoCluster]:
    """Start a demo cluster with two nodes from the one-file executable, in an empty folder."""
    demo = ExecutableDemoCluster(tmp_path_factory.mktemp("demo"))
    try:
        yield demo.launch()
    finally:
        demo.close()
