"""Fixtures for tests that run `setup` on machines, which are either simulated with namespaces or booted."""

from __future__ import annotations

from contextlib import ExitStack

import pytest

from support.servers.world import BootedSetupEnvironment, SetupEnvironment


@pytest.fixture
def world(tmp_path):
    with ExitStack() as stack:
        yield SetupEnvironment(stack, tmp_path)


@pytest.fixture
def booted_world(tmp_path):
    with ExitStack() as stack:
        yield BootedSetupEnvironment(stack, tmp_path)
