"""Run one migration's data change on a database that already has today's schema."""

from __future__ import annotations

import importlib

from cloudgrpc.meta.models import DATABASE


def run_fill(database, migration):
    module = importlib.import_module(f"cloudgrpc.meta.migrations.{migration}")
    database.run(lambda: module.fill(DATABASE.obj))
