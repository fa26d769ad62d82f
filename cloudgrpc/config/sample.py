"""`cloudgrpc config`: print a config.toml with every setting's description and default."""

from __future__ import annotations

from pathlib import Path

# In a checkout, this is a symlink to the top-level config.toml. Wheels and executables contain a copy.
FILE = Path(__file__).with_name("config.toml")


def run(_load: object, _args: object) -> None:
    print(FILE.read_text(encoding="utf-8"), end="")
