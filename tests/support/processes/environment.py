"""The environment that tests use to run the program from this checkout."""

from __future__ import annotations

import os
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]

# Containers often set this variable. We remove it, because otherwise each of hundreds of processes would spend 0.4 s
# recompiling every module.
WITHOUT_BYTECODE = "PYTHONDONTWRITEBYTECODE"


def clean_environment() -> dict[str, str]:
    """Return the environment without the developer's own CloudGrpc settings.

    In this environment, `-m cloudgrpc` runs this checkout. The web server is disabled, because several gateways on one
    machine would compete for the same port.
    """
    names = ("CLOUDGRPC_", "DB_", "GRPC_", "GMAIL_", "CAMPAY_", "ADMIN_KEY", "COV_", WITHOUT_BYTECODE)
    kept = {key: value for key, value in os.environ.items() if not key.startswith(names)}
    # Tests expect English output, whatever language the developer's machine uses.
    kept["LANGUAGE"] = "en"
    # PYTHONUNBUFFERED: the log must contain everything that a process printed before it was killed.
    return {**kept, "PYTHONPATH": str(ROOT), "PYTHONSAFEPATH": "1", "PYTHONUNBUFFERED": "1", "CLOUDGRPC_WEB_PORT": "0"}
