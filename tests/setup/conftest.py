"""Fixtures for the tests that run `setup` on machines made of namespaces."""

from __future__ import annotations

from contextlib import ExitStack

import pytest

from support.servers.world import World


@pytest.fixture
def world(tmp_path):
    with ExitStack() as stack:
        yield World(stack, tmp_path)
