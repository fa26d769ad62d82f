"""Run a gateway like `sandbox_launcher`, but with audit ranges of only two rows.

The audit then keeps per-range totals, as it does for a large cluster, even with just a few files.
"""

from __future__ import annotations

import runpy
from pathlib import Path

from cloudgrpc.gateway.actions.replication import audit as pace
from cloudgrpc.gateway.meta.replication import audit

audit.RANGE_ROWS = 2
pace.MAX_OVERDUE_RANGES = 200

if __name__ == "__main__":
    runpy.run_path(str(Path(__file__).with_name("sandbox_launcher.py")), run_name="__main__")
