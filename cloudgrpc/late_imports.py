"""Import gRPC and protobuf without the parts that the shell never uses, which take a quarter of a command's time.

Both libraries get stand-ins for these modules. A stand-in imports the real module if it is used after all.
"""

from __future__ import annotations

import importlib
import sys
from types import ModuleType

UNUSED = ("asyncio", "grpc.aio", "google.protobuf.internal.python_message")


class _StandIn(ModuleType):
    def __getattr__(self, name: str) -> object:
        if name.startswith("__"):  # the import system asks for such names
            raise AttributeError(name)
        self.withdraw()
        return getattr(importlib.import_module(self.__name__), name)

    def withdraw(self) -> None:
        if sys.modules.get(self.__name__) is self:
            del sys.modules[self.__name__]


def import_grpc() -> None:
    """Call this before the process has a second thread, which could otherwise meet a stand-in."""
    stand_ins = {name: _StandIn(name) for name in UNUSED if name not in sys.modules}
    sys.modules.update(stand_ins)
    try:
        importlib.import_module("cloudgrpc.pb.cloud_storage_pb2_grpc")
    finally:
        for stand_in in stand_ins.values():
            stand_in.withdraw()
