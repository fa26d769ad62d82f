"""Test the wording of `admin sales`."""

from __future__ import annotations

import pytest

from cloudgrpc.client.admin.commands import sales
from cloudgrpc.pb import cloud_storage_pb2 as pb

pytestmark = pytest.mark.quick


def test_sales_report_does_not_call_every_other_account_paying(capsys):
    sales._show(pb.ShopReportResponse(paying=pb.AccountGroup(accounts=3)))
    assert "Other (paid, refunded or given storage): 3 accounts" in capsys.readouterr().out
