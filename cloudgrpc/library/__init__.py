"""The public Python API. Programs import its names from `cloudgrpc`; the operations themselves are in `client`."""

from cloudgrpc import late_imports

late_imports.import_grpc()
