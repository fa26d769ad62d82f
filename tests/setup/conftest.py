"""Fixtures for tests that run `setup` on machines, which are either simulated with namespaces or booted."""

from __future__ import annotations

from contextlib import ExitStack

import pytest

from support.servers.world import BootedWorld, World


@pytest.fixture
def world(tmp_path):
    with ExitStack() as stack:
        yield World(stack, tmp_path)


@pytest.fixture
def booted_world(tmp_path):
    with ExitStack() as stack:
        yield BootedWorld(stack, tmp_path)
