"""Fixtures for the tests of folder transfers."""

import pytest

from support.metadata.office import Office
lazy from support.metadata.meta_database import Meta


@pytest.fixture
def office(database: Meta) -> Office:
    return Office(database)
