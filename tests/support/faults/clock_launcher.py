"""Run the program with a wall clock that is ahead by the seconds in the file `ahead` of the working folder."""

from __future__ import annotations

import time
from pathlib import Path

from cloudgrpc import cli

real_ns = time.time_ns
time.time_ns = lambda: real_ns() + int(Path("ahead").read_text()) * 1_000_000_000

if __name__ == "__main__":
    cli.main()
