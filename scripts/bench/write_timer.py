"""Run a gateway that logs the CPU time of each slow write transaction to the file named by WRITE_TIMES.

Unlike wait time, CPU time is barely affected by other load on the machine.
"""

from __future__ import annotations

import os
import time
from pathlib import Path
from typing import TYPE_CHECKING

from cloudgrpc import cli
from cloudgrpc.gateway.meta.lanes import Lane

if TYPE_CHECKING:
    from collections.abc import Callable

    from cloudgrpc.gateway.meta.lanes import Call

MIN_LOGGED_S = 0.005

_init_lane = Lane.__init__


def init_timed_lane(
    self: Lane, name: str, threads: int, batch: int, serve: Callable[[list[Call]], list[Call] | None]
) -> None:
    def timed_serve(calls: list[Call]) -> list[Call] | None:
        began_s = time.thread_time()
        remaining = serve(calls)
        cpu_s = time.thread_time() - began_s
        if cpu_s >= MIN_LOGGED_S and not calls[0].is_read:
            with Path(os.environ["WRITE_TIMES"]).open("a", encoding="ascii") as log:
                log.write(f"{cpu_s}\n")
        return remaining

    _init_lane(self, name, threads, batch, timed_serve)


if __name__ == "__main__":
    Lane.__init__ = init_timed_lane  # type: ignore[method-assign]
    cli.main()
