"""Test the wording of `admin --status`."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from cloudgrpc.client.admin.dashboard import header
from cloudgrpc.client.admin.views import status_view
from cloudgrpc.pb import cloud_storage_pb2 as pb

pytestmark = pytest.mark.quick


@pytest.mark.parametrize("field", ["coded", "diagnosis"])
def test_status_of_empty_server_with_missing_disk_is_not_shown_as_healthy(capsys, field):
    now = "2026-01-01T00:00:00Z"
    status = pb.SystemStatusResponse(can_write=True, total_nodes=2, online_nodes=2, asked_at=now, started_at=now)
    getattr(status.concerns.add(), field).code = "offline.disk"
    assert status_view.show(SimpleNamespace(status=lambda: status, address="gateway"), is_json=False) == 0
    output = capsys.readouterr().out
    assert "healthy" not in output
    assert "2 online (1 disk missing or failed)" in output
    assert status_view.to_json(status)["state"] == "healthy", "scripts rely on the released states"


def test_dashboard_of_empty_server_with_missing_disk_is_not_shown_as_healthy():
    status = pb.SystemStatusResponse(can_write=True)
    data = header.HeaderData("gateway", header.Link.LIVE, status, "", "")
    assert "HEALTHY" in header.format_header(data, 80).plain
    status.concerns.add().diagnosis.code = "offline.disk"
    assert "DISK PROBLEM" in header.format_header(data, 80).plain
