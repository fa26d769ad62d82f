"""Keep the old import path of `cloudgrpc.network.rpc` working, for programs that still use it."""

from __future__ import annotations

from functools import partial

from cloudgrpc.clients import resolve_moved_name

__getattr__ = partial(resolve_moved_name, "rpc")
