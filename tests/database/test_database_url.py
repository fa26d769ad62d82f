"""Tests for parsing the database URLs that users enter."""

from __future__ import annotations

import pytest

from cloudgrpc.core.database_url import DatabaseAddress, parse
from cloudgrpc.errors import UsageWrong

pytestmark = pytest.mark.quick


@pytest.mark.parametrize(
    ("url", "place"),
    [
        ("postgresql://ann@db.example.org/drive", DatabaseAddress("db.example.org", 5432, "drive", "ann", "")),
        ("postgres://ann:p%40ss%2Fw@10.0.0.1:6000/drive", DatabaseAddress("10.0.0.1", 6000, "drive", "ann", "p@ss/w")),
        ("postgresql://db/a%20b", DatabaseAddress("db", 5432, "a b", "", "")),
        ("postgresql://ann@[::1]:5433/drive", DatabaseAddress("::1", 5433, "drive", "ann", "")),
        ("postgresql://ann@/drive?host=/run/postgresql", DatabaseAddress("/run/postgresql", 5432, "drive", "ann", "")),
        ("postgresql:///drive?host=/run/pg&port=6543", DatabaseAddress("/run/pg", 6543, "drive", "", "")),
    ],
)
def test_url_is_parsed_like_libpq(url: str, place: DatabaseAddress) -> None:
    assert parse(url) == place


@pytest.mark.parametrize(
    ("url", "reason"),
    [
        ("", "must start with postgresql://"),
        ("drive", "must start with postgresql://"),
        ("mysql://ann@db/drive", "must start with postgresql://"),
        ("postgresql://ann@db", "database name"),
        ("postgresql://ann@db/", "database name"),
        ("postgresql://ann@db/a/b", "database name"),
        ("postgresql://ann@/drive", "?host="),
        ("postgresql://ann@db:99999/drive", "ort"),
        ("postgresql://ann@db:x/drive", "ort"),
        ("postgresql://ann@db/drive?port=0", "port"),
        ("postgresql://ann@db/drive?sslcert=mine", "PGSSLCERT"),
        ("postgresql://ann@db/drive?sslmode=yes", "verify-full"),
        ("postgresql://ann@db/drive#1", "%23"),
        ("postgresql://ann:secret-word@[::1/drive", "--to"),
    ],
)
def test_invalid_url_error_gives_reason_without_revealing_password(url: str, reason: str) -> None:
    with pytest.raises(UsageWrong) as raised:
        parse(url)
    assert reason in str(raised.value)
    assert "secret-word" not in str(raised.value)
