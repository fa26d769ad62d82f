"""Import gRPC and protobuf without the parts that clients never use, which take a quarter of a client's startup time.

Both libraries get lazy placeholders for these modules. A placeholder imports the real module if it does get used. Only
the command-line program may do this, because it owns its process.
"""

from __future__ import annotations

import importlib
import sys
import threading
from types import ModuleType

DEFERRED_MODULES = ("asyncio", "grpc.aio", "google.protobuf.internal.python_message")


class _LazyModule(ModuleType):
    def __getattr__(self, name: str) -> object:
        # The import system looks up dunder attributes, which must not trigger the real import.
        if name.startswith("__"):
            raise AttributeError(name)
        return getattr(self._import_real(), name)

    def __setattr__(self, name: str, value: object) -> None:
        setattr(self._import_real(), name, value)

    def __delattr__(self, name: str) -> None:
        delattr(self._import_real(), name)

    def __dir__(self) -> list[str]:
        return dir(self._import_real())

    def _import_real(self) -> ModuleType:
        self.unregister()
        return importlib.import_module(self.__name__)

    def unregister(self) -> None:
        if sys.modules.get(self.__name__) is self:
            del sys.modules[self.__name__]


def import_grpc() -> None:
    """Import the gRPC stubs with placeholders for the modules in `DEFERRED_MODULES`, to speed up startup.

    The placeholders are removed afterwards, so later imports get the real modules. Do nothing if another thread is
    running, because it could import a placeholder.
    """
    if threading.active_count() > 1:
        return
    placeholders = {name: _LazyModule(name) for name in DEFERRED_MODULES if name not in sys.modules}
    sys.modules.update(placeholders)
    try:
        importlib.import_module("cloudgrpc.pb.cloud_storage_pb2_grpc")
    finally:
        for placeholder in placeholders.values():
            placeholder.unregister()
