"""Run a node that reads a different boot ID, as if it were on another machine."""

from __future__ import annotations

from pathlib import Path

from cloudgrpc import cli

if __name__ == "__main__":
    read = Path.read_bytes
    Path.read_bytes = lambda self: b"elsewhere" if self.name == "boot_id" else read(self)  # type: ignore[method-assign]
    cli.main()
