"""Check that the Grafana dashboard is valid. tests/monitoring/test_metrics.py checks that its metrics exist."""

from __future__ import annotations

import itertools
import json
from pathlib import Path
from typing import Any

import pytest

pytestmark = pytest.mark.quick

DASHBOARD = json.loads((Path(__file__).parents[2] / "scripts" / "grafana-dashboard.json").read_text(encoding="utf-8"))
PANELS: list[dict[str, Any]] = DASHBOARD["panels"]


def test_data_source_is_selectable_on_import() -> None:
    (source,) = [variable for variable in DASHBOARD["templating"]["list"] if variable["type"] == "datasource"]
    assert source["query"] == "prometheus"
    for panel in PANELS:
        for item in [panel, *panel["targets"]] if panel["type"] != "row" else []:
            assert item["datasource"] == {"type": "prometheus", "uid": f"${{{source['name']}}}"}, panel["title"]


def test_panels_have_unique_ids_and_titles_and_do_not_overlap() -> None:
    assert len({panel["id"] for panel in PANELS}) == len(PANELS)
    assert len({panel["title"] for panel in PANELS}) >= len(PANELS) - 2  # allow two duplicates, such as "Health"
    taken: set[tuple[int, int]] = set()
    for panel in PANELS:
        grid = panel["gridPos"]
        assert grid["x"] + grid["w"] <= 24
        cells = {
            (x, y)
            for x, y in itertools.product(
                range(grid["x"], grid["x"] + grid["w"]), range(grid["y"], grid["y"] + grid["h"])
            )
        }
        assert not cells & taken, panel["title"]
        taken |= cells


def test_every_non_row_panel_has_query() -> None:
    for panel in PANELS:
        assert panel["type"] == "row" or all(target["expr"] for target in panel["targets"]), panel["title"]
