"""Test that scripts/pictures.py can still refresh the manual's sample output."""

from __future__ import annotations

import pytest

from screenshots import transcripts
from support.docs.manual import PAGES


def test_refresh_replaces_only_marked_blocks_and_keeps_indentation():
    marker = transcripts.MARKER.format(name="check")
    page = f"1. Run it.\n\n   {marker}\n   ```text\n   old\n   ```\n\n```text\npasted\n```\n"
    assert transcripts.fill_blocks(page, {"check": "one\ntwo\n"}) == page.replace("old", "one\n   two")


@pytest.mark.release
def test_recording_produces_every_marked_block(tmp_path):
    marked = {block["name"] for page in PAGES.values() for block in transcripts.MARKED_BLOCK.finditer(page)}
    assert set(transcripts.record(tmp_path)) == marked
